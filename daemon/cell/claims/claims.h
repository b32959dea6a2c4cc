/*
 * Claims: locks with a time to live, which need no running client. Other layers use this header.
 *
 * A claim is a session with exactly one hold or one position in a queue, under CLAIM_HANDLE, and it
 * disappears with that hold or position. cell_session() finds it, so code that reads holders and
 * waiters needs no special case. It has no lease: cell_session_after() and cell_session_count()
 * leave it out, and it causes no EFFECT_SESSION_*. Its lock effects have `of_claim` set. The only
 * entry that accepts its number as entry.session is an operator's ENTRY_SESSION_END.
 *
 * Deadlines are times of the claim clock, cell_meta.claim_clock_ms. The four entries below have no
 * session or request number, are bound to their epoch, and take a batch. Each carries the master's
 * reading in claim.clock_ms, which raises the stored clock even if the request is refused.
 *
 * ENTRY_CLAIM acquires the lock or joins its queue. In the result, `session` is the claim,
 * `generation` its deadline, and either `grant` or `ticket` is set. A waiter's deadline is
 * CLAIM_WAIT_MS ahead, and stays when it is granted the lock. The next CLAIM or EXTEND *collects*
 * that grant: it replaces the deadline, on which no caller relies yet, by the requested life. From
 * then on the deadline never moves back. `created` says that this entry collected the grant, so a
 * grant without `created` was held already. Without `instance` and `creates`, the entry can only
 * continue an existing claim. The errors are:
 *
 *   BUSY                a refused try; an existing position, which `session` names, is not renewed
 *   ALREADY_HELD        the id is in use with the other mode
 *   HANDLE_STALE        the node is missing without `creates`, or is not covered by the checked
 *                       rights; the master must check the request again
 *   RESOURCE_EXHAUSTED  CLAIMS_MAX, `principal_max`, or a full queue
 *   NOT_FOUND, NOT_DIRECTORY, WRONG_KIND, INVALID_PATH, STORAGE_FULL: as for ENTRY_NODE_CREATE
 *
 * ENTRY_EXTEND has the same result, or LOCK_LOST. With that error, `session` names an uncollected
 * claim.
 *
 * ENTRY_UNCLAIM always succeeds. result.session is the claim that it ended, or 0.
 *
 * ENTRY_CLAIM_CLOCK ends at most `expire_count` claims whose deadline is not after its reading, the
 * earliest first, until its batch is used up. result.generation is their number. Their effects have
 * the error DEADLINE_EXCEEDED. result.instance names a lock that has lost an uncollected holder.
 * With `absent`, the entry instead marks those claims as absent, unless they are collected, and
 * takes back their grants. result.generation counts the list's elements that fitted into its batch.
 * An absent waiter keeps its position and its deadline, but the lock passes over it until its next
 * CLAIM. Masters use claim.instance only before CELL_FORMAT_ABSENCE. With that field, the entry
 * instead ends the uncollected claims at the front of that lock, as long as their number is at most
 * `token` and they have at most `life_ms` left. With `delays_through`, it also marks the
 * lock-delays up to that revision (cell/delay_marks.c).
 *
 * Invariants (checked by cell_invariants)
 *   K1  a claim holds or awaits exactly one lock, without a lock-delay, and is not a keeper
 *   K2  only a holder is collected, and an uncollected claim ends within CLAIM_WAIT_MS
 *   K3  the indexes and totals agree with the claims
 */
#ifndef CHUBBY_CELL_CLAIMS_H
#define CHUBBY_CELL_CLAIMS_H

#include "cell/cell.h"

#define CLAIM_ID_MAX_BYTES 128
#define CLAIM_REALM_MAX_BYTES 64
#define CLAIM_LIFE_MIN_MS INT64_C(1000)
#define CLAIM_LIFE_MAX_MS (INT64_C(7) * 86400 * 1000)
#define CLAIM_WAIT_MS INT64_C(10000)
#define CLAIM_CLOCK_MAX_MS (INT64_C(1) << 42) /* 139 years; it also fits as nanoseconds */
#define CLAIMS_MAX 100000
#define CLAIM_ABSENT_MAX 256u /* in one entry */
#define CLAIM_HANDLE ((struct handle_id){1})

static inline bool entry_is_of_claims(const struct entry *e)
{
	return e->kind >= ENTRY_CLAIM && e->kind <= ENTRY_CLAIM_CLOCK;
}

/* These lookups return NULL if there is none. Results are valid until the next cell_apply(). */
const struct session *cell_claim(const struct cell *c, uint64_t instance, struct bytes principal,
				 struct bytes realm, struct bytes id);
/* Returns the first claim with a session number above `after`. */
const struct session *cell_claim_after(const struct cell *c, struct session_id after);
/* Returns the claim with the earliest deadline. */
const struct session *cell_claim_earliest(const struct cell *c);
/* Returns the claim at that position among the node's holders and then its waiters, unless it is
 * collected. The node may be NULL. */
const struct session *cell_claim_uncollected_at(const struct cell *c, const struct node *n,
						uint32_t position);

/* Counts the claims whose deadline is not after that reading, up to `limit`. */
uint32_t cell_claims_overdue(const struct cell *c, int64_t clock_ms, uint32_t limit);
/* Both counts include waiting claims. */
uint64_t cell_claim_count(const struct cell *c);
uint32_t cell_claim_count_of(const struct cell *c, struct bytes principal);

#endif
