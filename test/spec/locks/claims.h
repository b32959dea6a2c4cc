/*
 * Claims, and the claim clock on which their deadlines count. A claim gets its lock by grant, and
 * loses it by take_back. Functions are in cell/claims/entries.c, unless another file is named.
 */

/* The master reads r: claim_clock_ms() in master/claims/clock.h. This action has no effect. */
#define can_read_clock(r) is_over((r) - claim_clock)

/* Every entry about claims carries a reading of the present master: apply_claim_entry(). */
#define can_log_clock(r) is_over((r) - larger(claim_clock, former_clock))
inline log_clock(r) { logged_clock = larger(logged_clock, r) }

/* A request that arrived at reading r joins the queue: claim_create(). */
#define can_create_claim(h, r) (!C.is_live && H.mode == 0 && (r) <= logged_clock)
inline create_claim(h, r) { C.is_live = true; C.deadline = r + CLAIM_WAIT }

/*
 * A request that arrived at reading r repeats or extends the claim: renew(). A waiter gets only a
 * short life. The first request after the grant collects it, and replaces that deadline.
 */
#define can_renew_claim(h, r) (C.is_live && (r) <= logged_clock)
#define start(r) (MISTAKE(deadline_ignores_reading) -> 0 : (r))
inline renew_claim(h, r, life) {
	if
	:: H.mode == 0 ->
		C.deadline = larger(C.deadline,
			r + (MISTAKE(waiter_gets_whole_life) -> life : CLAIM_WAIT));
		/* If a waiter dies, its grant cannot block the lock for long. */
		invariant(uncollected_is_brief, is_over(C.deadline - claim_clock - CLAIM_WAIT))
	:: else ->
		C.deadline = (C.is_collected && !MISTAKE(deadline_moves_back) ->
			larger(C.deadline, start(r) + life) : start(r) + life);
		C.is_collected = true;
		C.promised = larger(C.promised, life - (claim_clock - r))
	fi
}

/* The caller is told that it holds the lock for t: claim_applied() in master/claims/replies.c. */
#define can_answer_claim(h, t) (C.is_live && H.mode != 0 && \
	(C.is_collected || MISTAKE(uncollected_is_answered)) && \
	(is_over((t) - larger(C.deadline - claim_clock, 0)) || MISTAKE(answer_precedes_entry)))
inline answer_claim(h, t) { C.promised = larger(C.promised, t) }

/* A claim lasts for its time to live, in real time, unless it is released or revoked. */
#define must_be_over(h) invariant(claim_lasts, is_over(C.promised))

inline end_claim(h) { C.is_live = false; C.is_collected = false; C.deadline = 0; C.promised = 0 }

/*
 * The deadline is compared when the entry is applied, because an extension may win: expire(). A
 * claim that is not collected can also end sooner, for example when its node is deleted.
 */
#define can_expire_claim(h) (C.is_live && \
	(C.deadline <= logged_clock || !C.is_collected || MISTAKE(expiry_ignores_deadline)))
inline expire_claim(h) { must_be_over(h); end_claim(h) }

/*
 * The caller releases the claim, or an operator revokes it: apply_unclaim(), and apply_revoke() in
 * cell/lock_ops.c.
 */
#define can_release_claim(h) (C.is_live)
inline release_claim(h) { end_claim(h) }

/* The master takes back a grant that nobody has collected, and the claim waits: mark_absent(). */
#define can_recall_grant(h, k) (holds(h, k) && is_claim(h) && C.is_live && \
	(!C.is_collected || MISTAKE(collected_is_recalled)))
inline recall_grant(h, k) { must_be_over(h); end_hold(h, k, false, false) }
