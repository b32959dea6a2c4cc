/*
 * proposals: the way of every entry from its handler to the log. A busy master admits callers
 * fairly, a write waits for the readers of caches, large writes are paced (pacing.h and feeds.h),
 * and each entry gets a batch that keeps its slot short.
 */
#ifndef CHUBBY_MASTER_PROPOSALS_H
#define CHUBBY_MASTER_PROPOSALS_H

#include "master/calls/calls.h"

/* ---- propose.c: every proposal passes here, and a write waits here for its readers */
/* Fills in origin and wall time, queues the entry, and returns its number. A change may have to
 * wait for readers first. */
uint64_t propose(struct master *m, const struct moment *at, struct entry *e);
/* Does the same behind the entries of the session that wait; `session` may be NULL. */
uint64_t propose_in_order(struct master *m, const struct moment *at, struct entry *e,
			  struct lease *session);
/* Returns whether the list of entries that wait for readers has reached its limit. */
bool changes_are_full(const struct master *m);
/* Cancels the waiting Claim entries of a claim, so that its release does not overtake them. */
void changes_withdraw_claim(struct master *m, const struct moment *at,
			    const struct claim_change *claim);
/* Returns whether the entry may be given to propose_in_order(); otherwise answers the call. */
bool change_has_room(struct master *m, struct inbound *in, const struct entry *e);
/* Returns whether a guest's Change is subject to pacing and back-pressure. If so, the guest is its
 * session in propose_in_order(). */
bool guest_change_is_paced(struct master *m, const struct lease *guest, const struct entry *e);
/* As change_has_room(), for an entry that gives something back and that no other limit refuses. */
bool release_has_room(struct master *m, struct inbound *in, const struct entry *e);
/* Returns whether the entry might wait for readers, or behind an entry of its session. */
bool change_may_wait(const struct master *m, const struct inbound *in, const struct entry *e);
void change_decided(struct master *m, const struct moment *at, const struct entry *e);
/* Returns whether the node may be gone before the log comes to the session's next entry. */
bool deletion_may_come_first(const struct master *m, const struct lease *l, struct bytes path);
/* Says that entries which wait may go on. */
void changes_may_go_on(struct master *m);
/* Proposes those that need not wait any more. */
void changes_go_on(struct master *m, const struct moment *at);
void changes_forget(struct master *m, const struct moment *at);

/* ---- batches.c: how much work an entry may do, and a slot */
/* Sets the batch and the weight of an entry that goes to the log now; see rights_steps(). */
void batch_assign(struct master *m, struct entry *e, uint32_t access_steps);
/* Takes an entry of this mastership that was applied, or refused by the log. */
void batch_decided(struct batches *b, const struct entry *e);

/* ---- admission.c: which changes a busy master takes */
/* Returns the state of the caller that asks for this entry. */
struct admission *admission_of(struct master *m, const struct inbound *in, const struct entry *e);
/* Returns whether the caller's latest change has been decided. */
bool admission_is_idle(const struct admission *a, struct calls *calls);
/* Returns whether that caller may have one more pending call. */
bool admission_has_room(const struct admission *a, struct calls *calls, uint32_t limit,
			bool is_of_gateway);

#endif
