/*
 * stamps: recognizes late requests about claims, such as a copy on an abandoned connection.
 *
 * The master counts the requests about claims that it accepts, and records for each claim the count
 * of the latest one. Replies carry the current count as a stamp, which the client repeats in its
 * next request. A stamp that is at least the claim's record proves that the request was sent after
 * that latest one was accepted. So does arriving on the same stream, which keeps the order. Any
 * other request is refused with a new stamp. A sender that still wants it sends it again, whereas
 * nobody does so for a late copy.
 *
 * Many workers may renew one claim, by extending it or by repeating its request, and a distant
 * sender would then never have a current stamp. Extensions do not conflict with each other, so one
 * with a recent stamp passes those that have overtaken it. No other request passes, because its
 * sender may rely on the outcome. It is refused, and the extensions pause until it has been sent
 * again. Repeated claims pause only for a release: they would otherwise keep pausing each other.
 * The count keeps up with the clock, and so shows a stamp's age.
 *
 * A record also has the claim's fate. A request that continues a wait and finds no claim may join
 * the queue again only if the fate proves that a deletion has ended the claim, and that no release
 * has followed. test/model/claim_deletion.c is the model of that rule.
 *
 * Nothing is replicated, because a stamp is valid only in its epoch. The table has a fixed size,
 * and a forgotten record costs one more round trip, or that proof. test/model/claim_stamps.c is the
 * model of the stamps.
 */
#ifndef CHUBBY_MASTER_CLAIM_STAMPS_H
#define CHUBBY_MASTER_CLAIM_STAMPS_H

#include "master/master.h"

#define CLAIM_STAMP_SETS 16384
#define CLAIM_STAMP_WAYS 4
/* This must exceed the round-trip time of any client. */
#define CLAIM_STAMP_RECENT_NS (2 * NS_PER_S)

/* What the log has last done to a claim. */
enum claim_fate {
	CLAIM_FATE_UNKNOWN,
	CLAIM_FATE_QUEUED,
	CLAIM_FATE_DELETED, /* It has ended in the queue of a deleted node. */
	CLAIM_FATE_OTHER,   /* It was granted, released or revoked, or has expired. */
};

struct claim_stamps {
	struct epoch epoch;
	uint64_t count;
	struct claim_stamp_set *sets; /* owned; NULL until the first request */
};

/* Forgets all records, and frees their memory. */
void claim_stamps_reset(struct claim_stamps *s, struct epoch epoch);
/* Call this when a request arrives. */
void claim_stamps_advance(struct claim_stamps *s, int64_t now_ns);
struct wire_stamp claim_stamp_now(const struct claim_stamps *s);
/* Returns whether the request may take effect. That is always true without a stamp. */
bool claim_stamp_is_current(const struct claim_stamps *s, const struct claim_change *claim,
			    struct stream_id stream, struct wire_stamp stamp);
/* Returns whether the stamp is recent, and only extensions have been accepted since. */
bool claim_stamp_trails_extensions(const struct claim_stamps *s, const struct claim_change *claim,
				   struct wire_stamp stamp);
/* Follows the refusal of a request of that kind. If only renewals have overtaken its recent stamp,
 * they pause for it, at most for `limit_ns`. */
void claim_renewals_pause(struct claim_stamps *s, enum entry_kind kind,
			  const struct claim_change *claim, struct wire_stamp stamp,
			  int64_t limit_ns);
/* `kind` is ENTRY_EXTEND or ENTRY_CLAIM. */
bool claim_renewals_are_paused(const struct claim_stamps *s, enum entry_kind kind,
			       const struct claim_change *claim);
/* Returns whether this is the stamp of the latest accepted request about the claim. */
bool claim_stamp_is_latest(const struct claim_stamps *s, const struct claim_change *claim,
			   struct wire_stamp stamp);
/* Notes an accepted request, with or without a stamp. */
void claim_stamps_note(struct claim_stamps *s, enum entry_kind kind,
		       const struct claim_change *claim, struct stream_id stream);

/* Identifies the claim for the next two functions, also after it has ended. */
uint64_t claim_stamp_key(const struct claim_change *claim);
/* Call this in the order of the log. Only a queued claim becomes CLAIM_FATE_DELETED: a large
 * deletion ends its waiters in later batches, and a release may come in between. */
void claim_fate_note(struct claim_stamps *s, uint64_t key, enum claim_fate fate);
enum claim_fate claim_fate(const struct claim_stamps *s, uint64_t key);

#endif
