/*
 * Follows a run of the simulator (recorder.c), and stops at a step that log.h forbids.
 * Times are in microseconds.
 */
#define REPLICAS 5
#define CANDIDATES REPLICAS
#define MAJORITY (members / 2 + 1)
#define BALLOTS 1000
#define SLOTS 16000
#define LAST_SLOT last_slot
#define BALLOT short
#define SLOT short
#define VALUE int
#define TIME int
#define STATE hidden /* there is only one path, so Spin need not store the state */
/* Recorded times are rounded. A grant with so little time left may have ended. */
#define ROUNDING 3

hidden int members, last_slot;
#include "log.h"
#include "../common/trace.h"

#define ACTION(condition, effect) allowed(condition); effect

inline round_down(r) { if :: R.bound <= ROUNDING -> release(r) :: else fi }

active proctype run_of_the_code() {
	int r, b, s, v, q, t;

	d_step {
		do
		:: read_step();
			r = arg[0]; b = arg[1]; s = arg[2]; v = arg[3]; q = arg[4]; t = arg[5];
			allowed(b <= BALLOTS && s < SLOTS); /* or the run is too long */
			last_slot = larger(last_slot, s);
			if
			:: END_OF_TRACE -> break
			:: STEP(tick) -> tick(t, REPLICAS)
			:: STEP(grant) -> ACTION(can_grant(r, b), grant(r, b, t))
			:: STEP(answer_grant) ->
				ACTION(can_answer_grant(r, b), answer_grant(r, b)); invariants()
			:: STEP(read) -> allowed(can_read(r, s)); invariants()
			:: STEP(release) -> ACTION(can_release(r, b), release(r))
			:: STEP(propose) -> ACTION(can_propose(r, b, s), propose(r, b, s, v))
			:: STEP(recover) ->
				ACTION(can_recover(r, b, s, v, arg[6]), recover(r, b, s, v))
			:: STEP(accept) -> ACTION(can_accept(r, b, s, v), accept(r, b, s))
			:: STEP(answer_accept) ->
				ACTION(can_answer_accept(r, b, s), answer_accept(r, b, s))
			:: STEP(choose) ->
				ACTION(can_choose(r, b, s, v, q), choose(r, s, v)); invariants()
			:: STEP(learn) -> ACTION(can_learn(r, s, v), learn(r, s))
			:: STEP(recall) -> ACTION(can_recall(r, b, s, v), recall(r, b, s))
			:: STEP(sync_promise) -> ACTION(can_sync_promise(r, b), sync_promise(r, b))
			:: STEP(sync_vote) -> ACTION(can_sync_vote(r, b, s), sync_vote(r, b, s))
			:: STEP(sync_learned) -> ACTION(can_sync_learned(r, s), sync_learned(r, s))
			:: STEP(stand) -> round_down(r); ACTION(can_stand(r, b), stand(r, b))
			:: STEP(prepare) -> ACTION(can_prepare(r, b), prepare(r, b))
			:: STEP(promise) -> round_down(r); ACTION(can_promise(r, b), promise(r, b))
			:: STEP(answer_promise) ->
				ACTION(can_answer_promise(r, b), answer_promise(r, b))
			:: STEP(elect) -> ACTION(members > 0 && can_elect(r, b, q), elect(r, b, q))
			:: STEP(step_down) -> ACTION(can_step_down(r), step_down(r))
			:: STEP(restart) ->
				ACTION(can_restart(r, t) && b == R.durable.promised, restart(r, t))
			:: STEP(install) -> ACTION(can_install(r, s), install(r, s))
			:: STEP(create_cell) -> ACTION(members == 0, members = count(has, q))
			:: else -> allowed(false) /* an unknown action */
			fi
		od;
		skip
	}
}
