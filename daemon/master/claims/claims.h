/*
 * claims: the master's part of locks with a time to live. cell/claims/claims.h has their state.
 *
 * Each request is one log entry, which carries a reading of the claim clock (clock.h) and is void
 * in any other epoch. Its stamp shows that it is not a late copy (calls/stamps.h).
 *
 * The call of a queued claim is held after its entry is applied. When the claim gets the lock, the
 * call is answered without a grant, and the caller collects the grant by repeating its request.
 * The master does not collect it on the caller's behalf, because an open call does not prove that
 * the caller is alive: a gateway's client may have disconnected, or a host may have lost power.
 *
 * Waiting has one rule: the lock passes over a claim whose caller the master no longer expects.
 * The master expects a caller while it has an open call, for CLAIM_RETURN_NS after a reply that
 * tells it to come back, and for a multiple of its longest pause between requests so far.
 * A new master expects every caller that it has not seen yet.
 */
#ifndef CHUBBY_MASTER_CLAIMS_H
#define CHUBBY_MASTER_CLAIMS_H

#include "cell/cell.h"
#include "master/calls/calls.h"
#include "master/claims/clock.h"
#include "master/calls/stamps.h"

#define CLAIMS_OF_ONE_MAX 50000 /* of one principal */
#define CLAIM_HELD_CALLS_MAX 16 /* of one claim */
#define CLAIM_RETURN_NS (2 * NS_PER_S)

/* The pacing of ENTRY_CLAIM_CLOCK. Times are on the session clock. */
struct claim_expiry {
	bool is_proposed; /* one such entry is undecided */
	bool is_behind;   /* the previous one has left overdue claims */
	int64_t proposed_ns, rest_until_ns;
};

/* The caller of an uncollected claim. Times are on the session clock. */
struct claim_waiter {
	uint64_t claim;          /* key: its session number */
	uint64_t stamp_key;      /* claim_stamp_key() */
	struct open_call *calls; /* the list of its held calls */
	uint32_t call_count;
	int64_t left_ns;     /* when its last call ended; TIME_NEVER: it has a call */
	int64_t expected_ns; /* the time until which it was told to come back */
	int64_t patience_ns; /* how long it may stay without a call, to judge by its pauses */
	struct timer timer;  /* is set while it is expected without a call */
	struct claim_waiter *prev, *next; /* link it while it is overdue; otherwise NULL */
	UT_hash_handle hh;
};

struct claim_waiters {
	struct claim_waiter *by_claim; /* owned */
	uint32_t call_count;
	struct claim_waiter *overdue; /* those whose absence the log has yet to record */
	bool is_proposed;             /* such an entry is undecided */
	int64_t rest_until_ns;
};

struct master_claims {
	struct claim_clock clock;
	struct claim_expiry expiry;
	struct claim_waiters waiters;
	struct claim_stamps stamps;
};

/* ---- requests.c: Claim, Extend and Unclaim */
void claim_request(struct master *m, struct inbound *in);
void extend_request(struct master *m, struct inbound *in);
void unclaim_request(struct master *m, struct inbound *in);
void claim_detail(const struct request *r, char text[AUDIT_DETAIL_BYTES]);

/* ---- replies.c */
extern const char claim_no_directory[], claim_was_released[], claim_was_deleted[];
/* Describes the claim's remaining time, without a grant. The claim may have ended. */
struct reply claim_reply(const struct master *m, const struct moment *at, const struct open_call *c,
			 struct session_id claim);
/* Tells the caller to send the request again. */
void claim_reply_retry(struct master *m, struct call_id call, enum message_kind kind,
		       const char *why);
/* Refuses a request whose stamp is not current, and gives the caller a new one. */
void claim_reply_stale(struct master *m, struct call_id call, enum message_kind kind);
/* Answers a Claim that is not queued, or an Extend. */
void claim_applied(struct master *m, const struct moment *at, const struct open_call *c,
		   const struct result *r);
void unclaim_applied(struct master *m, const struct moment *at, const struct open_call *c,
		     const struct result *r);

/* ---- waiters.c: the held calls of queued claims */
struct claim_waiter *claim_waiter_find(const struct claim_waiters *all, struct session_id claim);
/* Takes the result of any pending call. Returns true if it is a Claim that is queued. It is then
 * held or answered. */
bool claim_call_queued(struct master *m, const struct moment *at, struct open_call *c,
		       const struct result *r);
/* Takes any applied entry, before its call is answered. */
void claim_entry_seen(struct master *m, const struct entry *e, const struct result *r);
/* Takes a lock effect of a claim. Its held calls are answered in the next tick. */
void claim_effect_seen(struct master *m, const struct effect *e);
void claim_call_answer(struct master *m, const struct moment *at, struct open_call *c);
/* Answers the claim's held calls in the next tick. */
void claim_calls_wake(struct master *m, const struct claim_waiter *w);
/* These two forget held calls, but do not free them. */
void claim_waiters_remove(struct master *m, struct open_call *c);
void claim_waiters_clear(struct master *m);

/* ---- absence.c: decides which callers are no longer expected, and logs that */
/* Notes a request of that caller. `w` may be NULL. */
void claim_caller_returns(struct master *m, struct claim_waiter *w);
/* Notes that the caller has no open call any more. */
void claim_caller_leaves(struct master *m, struct claim_waiter *w);
/* Stops the caller's timer, and withdraws its absence unless that has been proposed. */
void claim_absence_cancel(struct master *m, struct claim_waiter *w);
/* Takes the caller's timer. */
void claim_caller_overdue(struct master *m, struct claim_waiter *w);
int64_t claim_absence_next(const struct claim_waiters *all);
void claim_absence_tick(struct master *m, const struct moment *at);
/* Takes an entry with `absent` that was applied, or without a result one that the log refused. */
void claim_absence_decided(struct master *m, const struct entry *e, const struct result *r);

/* ---- expiry.c: logs the clock, and ends overdue claims */
void claims_begin(struct master *m);
/* Returns when claims_tick() has work to do, on the session clock. */
int64_t claims_next(const struct master *m);
void claims_tick(struct master *m, const struct moment *at);
/* Take an ENTRY_CLAIM_CLOCK of this mastership that was applied, or refused by the log. */
void claim_clock_applied(struct master *m, const struct moment *at, const struct entry *e,
			 const struct result *r);
void claim_clock_refused(struct master *m, const struct entry *e);

#endif
