/*
 * claims: the master's part of locks with a time to live. cell/claims/claims.h has their state.
 *
 * The master keeps nothing for an idle claim. Each request is one log entry, which carries a
 * reading of the claim clock (clock.h) and is void in any other epoch.
 *
 * The call of a queued claim is held after its entry is applied. When the claim gets the lock, the
 * call is answered without a grant, and the caller collects the grant by repeating its request.
 * The master does not collect it on the caller's behalf, because an open call does not prove that
 * the caller is alive: a gateway's client may have disconnected, or a host may have lost power.
 * An abandoned waiter therefore blocks the lock for at most CLAIM_WAIT_MS.
 */
#ifndef CHUBBY_MASTER_CLAIMS_H
#define CHUBBY_MASTER_CLAIMS_H

#include "cell/cell.h"
#include "master/calls/calls.h"
#include "master/claims/clock.h"

#define CLAIMS_OF_ONE_MAX 50000 /* of one principal */
#define CLAIM_HELD_CALLS_MAX 16 /* of one claim */

/* The pacing of ENTRY_CLAIM_CLOCK. Times are on the session clock. */
struct claim_expiry {
	bool is_proposed; /* one such entry is undecided */
	bool is_behind;   /* the previous one has left overdue claims */
	int64_t proposed_ns, rest_until_ns;
};

struct claim_waiters {
	struct claim_waiter *by_claim; /* owned; the claims that have held calls */
	uint32_t call_count;
};

struct master_claims {
	struct claim_clock clock;
	struct claim_expiry expiry;
	struct claim_waiters waiters;
};

/* ---- requests.c: Claim, Extend and Unclaim */
void claim_request(struct master *m, struct inbound *in);
void extend_request(struct master *m, struct inbound *in);
void unclaim_request(struct master *m, struct inbound *in);
void claim_detail(const struct request *r, char text[AUDIT_DETAIL_BYTES]);

/* ---- replies.c */
extern const char claim_no_directory[];
/* Describes the claim's remaining time, without a grant. The claim may have ended. */
struct reply claim_reply(const struct master *m, const struct moment *at, const struct open_call *c,
			 struct session_id claim);
/* Tells the caller to send the request again. */
void claim_reply_retry(struct master *m, struct call_id call, enum message_kind kind,
		       const char *why);
/* Answers a Claim that is not queued, or an Extend. */
void claim_applied(struct master *m, const struct moment *at, const struct open_call *c,
		   const struct result *r);
void unclaim_applied(struct master *m, const struct moment *at, const struct open_call *c,
		     const struct result *r);

/* ---- waiters.c: the held calls of queued claims */
/* Returns true if the pending call is a Claim that is queued. It is then held or answered. */
bool claim_call_queued(struct master *m, const struct moment *at, struct open_call *c,
		       const struct result *r);
/* Takes a lock effect of a claim. Its held calls are answered in the next tick. */
void claim_effect_seen(struct master *m, const struct effect *e);
void claim_call_answer(struct master *m, const struct moment *at, struct open_call *c);
bool claim_has_held_call(const struct claim_waiters *all, struct session_id claim);
/* These two forget held calls, but do not free them. */
void claim_waiters_remove(struct claim_waiters *all, struct open_call *c);
void claim_waiters_clear(struct claim_waiters *all);

/* ---- expiry.c: logs the clock, and ends overdue claims */
void claims_begin(struct master *m);
/* Returns when claims_tick() has work to do, on the session clock. */
int64_t claims_next(const struct master *m);
void claims_tick(struct master *m, const struct moment *at);
/* Take an ENTRY_CLAIM_CLOCK of this mastership that was applied, or refused by the log. */
void claim_expiry_applied(struct master *m, const struct entry *e);
void claim_expiry_refused(struct claim_expiry *x, int64_t session_ns);
/* Takes result.instance of such an entry, before the held calls of its effects are answered. */
void claims_skip_abandoned(struct master *m, const struct moment *at, uint64_t instance);

#endif
