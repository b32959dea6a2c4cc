/*
 * Follows one run of the simulator, and stops at a step that the specification forbids, or that
 * violates an invariant. Times are in microseconds, and a tick is 100 of them.
 *
 * The master's clock is taken to be as fast as the drift bound of 1% allows, and the clients'
 * clocks as slow. A run must be safe even then, whatever rates the simulator has chosen.
 */
#define SLOW 99
#define EXACT 100
#define FAST 101
#define ROUNDING 300
#define MILLISECOND 1000 /* the code rounds the claim clock down to this unit */
#define CLAIM_WAIT 10000000
#define ROOM_FOR(count) 512
#define TIME int
#define TOKEN int
short SESSIONS, HOLDS, LOCKS; /* how many the run has used so far */

#include "state.h"
#include "sessions.h"
#include "locks.h"
#include "claims.h"
#include "masters.h"
#include "../common/trace.h"

/* The numbers of a step. A step of a master names its epoch, which must be the present one. */
int s, h, k, t, r, n, m, e;
int epoch;

active proctype recorded_run() {
	d_step {
		do
		:: read_step();
			s = arg[0]; h = arg[1]; k = arg[2]; t = arg[3];
			r = arg[4]; n = arg[5]; m = arg[6]; e = arg[7];
			SESSIONS = larger(SESSIONS, s + 1);
			HOLDS = larger(HOLDS, h + 1);
			LOCKS = larger(LOCKS, k + 1);
			if
			:: END_OF_TRACE -> break
			:: STEP(tick) -> tick(t, FAST, SLOW)
			:: STEP(fail_over) -> epoch = e; fail_over()

			:: STEP(create_session) ->
				allowed(can_create_session(s)); create_session(s, t)
			:: STEP(renew) -> allowed(e == epoch && can_renew(s, t)); renew(s, t)
			:: STEP(trust) -> allowed(can_trust(s, t))
			:: STEP(propose_mark) -> allowed(can_propose_mark(s, t)); propose_mark(s, t)
			:: STEP(apply_mark) -> allowed(can_apply_mark(s, t)); apply_mark(s, t)
			:: STEP(propose_unmark) -> allowed(can_propose_unmark(s)); propose_unmark(s)
			:: STEP(apply_unmark) -> allowed(can_apply_unmark(s)); apply_unmark(s)
			:: STEP(propose_expiry) -> allowed(can_propose_expiry(s)); propose_expiry(s)
			:: STEP(apply_expiry) -> allowed(can_apply_expiry(s)); apply_expiry(s)
			:: STEP(end_idle) -> allowed(can_end_idle(s)); end_idle(s)
			:: STEP(close) -> allowed(can_close(s)); close(s)
			:: STEP(report_death) -> allowed(can_report_death(s)); report_death(s, m)
			:: STEP(end_by_operator) ->
				allowed(can_end_by_operator(s)); end_by_operator(s)

			:: STEP(grant_exclusive) ->
				allowed(can_grant(h, k, s, EXCLUSIVE, n));
				grant(h, k, s, EXCLUSIVE, n, t)
			:: STEP(grant_shared) ->
				allowed(can_grant(h, k, s, SHARED, n)); grant(h, k, s, SHARED, n, t)
			:: STEP(release) -> allowed(can_release(h, k, s)); release(h, k, s)
			:: STEP(take_back) -> allowed(can_take_back(h, k)); take_back(h, k)
			:: STEP(revoke) -> allowed(can_revoke(h, k)); revoke(h, k)
			:: STEP(propose_delay_mark) ->
				/* This reading is rounded down, and then one unit is subtracted. */
				allowed(can_propose_delay_mark(k, r + 2 * MILLISECOND));
				propose_delay_mark(k, r)
			:: STEP(apply_delay_mark) ->
				allowed(can_apply_delay_mark(k)); apply_delay_mark(k)
			:: STEP(propose_delay_end) ->
				allowed(can_propose_delay_end(k)); propose_delay_end(k)
			:: STEP(apply_delay_end) ->
				allowed(can_apply_delay_end(k)); apply_delay_end(k)
			:: STEP(delete_node) -> allowed(can_delete_node(k)); delete_node(k)

			:: STEP(read_clock) ->
				/* The reading shows how far the clock has fallen behind. */
				allowed(can_read_clock(r));
				claim_clock = smaller(claim_clock, r + MILLISECOND)
			:: STEP(log_clock) -> allowed(can_log_clock(r)); log_clock(r)
			:: STEP(create_claim) -> allowed(can_create_claim(h, r)); create_claim(h, r)
			:: STEP(renew_claim) ->
				allowed(can_renew_claim(h, r)); renew_claim(h, r, t);
				allowed(C.deadline == n)
			:: STEP(answer_claim) ->
				allowed(e == epoch && can_answer_claim(h, t - MILLISECOND));
				answer_claim(h, t - MILLISECOND)
			:: STEP(expire_claim) -> allowed(can_expire_claim(h)); expire_claim(h)
			:: STEP(release_claim) -> allowed(can_release_claim(h)); release_claim(h)
			:: STEP(recall_grant) -> allowed(can_recall_grant(h, k)); recall_grant(h, k)
			fi
		od;
		skip
	}
}
