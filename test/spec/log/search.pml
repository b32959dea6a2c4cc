/*
 * Tries every order of the actions in log.h, in a cell of three replicas.
 *
 * checks.toml sets the bounds. The first CANDIDATES replicas own the BALLOTS in turn, the log has
 * SLOTS, and a grant or restart wait lasts up to LEASE ticks. With LEASE=0, no replica is ever
 * bound, as if all clocks were wrong. FAST_DISKS makes every write durable before the next step.
 * The number of restarts is not limited.
 */
#define REPLICAS 3
#define MAJORITY 2
#define LAST_SLOT (SLOTS + 0) /* Spin rejects an empty loop if its end is a plain number */
#define BALLOT byte
#define SLOT byte
#define VALUE byte
#define TIME byte
#define STATE
#include "log.h"

inline sync_all(r) {
	sync_promise(r, R.written.promised);
	for (j : 1 .. LAST_SLOT) { sync_vote(r, R.written.vote[j], j) }
	sync_learned(r, R.written.learned)
}

#define any(x, low, high) select (x : low .. high)
/* The driver's extra conditions only skip steps that would have no effect. */
#define ACTION(condition, effect) d_step { condition -> effect; skip }

active proctype cell() {
	byte r, b, s, c, q, t;

	do
	:: d_step { invariants(); skip }
#if LEASE > 0
	:: d_step { tick(1, REPLICAS); skip }
	:: d_step { MISTAKE(master_clock_stops) -> tick(1, 0); skip }
#endif
	:: atomic {
		any(r, 0, 2);
		if
		:: ACTION(can_step_down(r), step_down(r))
		:: R.leads == 0 -> any(t, 0, LEASE);
			if
			:: ACTION(can_restart(r, t), restart(r, t))
			:: else
			fi
		:: R.stands != 0 -> b = R.stands; any(q, 1, 7);
			if
			:: ACTION(can_elect(r, b, q), elect(r, b, q))
			:: else
			fi
		:: any(b, 1, BALLOTS);
			if
			:: ACTION(can_stand(r, b), stand(r, b))
			:: ACTION(can_prepare(r, b), prepare(r, b))
			:: ACTION(can_promise(r, b), promise(r, b))
			:: ACTION(r != owner(b) && OWNER.stands == b && can_answer_promise(r, b),
				answer_promise(r, b))
			:: ACTION(can_sync_promise(r, b), sync_promise(r, b))
#if LEASE > 0
			:: can_grant(r, b) -> any(t, 1, LEASE); grant(r, b, t)
			:: ACTION(R.granted == b && can_answer_grant(r, b), answer_grant(r, b))
			:: ACTION(R.bound > 0 && can_release(r, b), release(r))
#endif
#if SLOTS > 0
			:: B.elected -> any(s, 1, SLOTS);
				if
				/* Each ballot has a value of its own. */
				:: ACTION(can_propose(r, b, s), propose(r, b, s, R.leads))
				:: ACTION(can_accept(r, b, s, B.proposed[s]), accept(r, b, s))
				:: ACTION(is_open(b, s) && can_answer_accept(r, b, s),
					answer_accept(r, b, s))
				:: ACTION(can_recall(r, b, s, B.proposed[s]), recall(r, b, s))
				:: ACTION(can_sync_vote(r, b, s), sync_vote(r, b, s))
				/* The effect does not depend on which quorum is counted. */
				:: ACTION(can_choose(r, b, s, B.proposed[s], R.voters[s]),
					choose(r, s, B.proposed[s]))
				:: is_unused(r, b, s) -> any(c, 1, BALLOTS);
					if
					:: ACTION(can_recover(r, b, s, ballot[c].proposed[s], c),
						recover(r, b, s, ballot[c].proposed[s]))
					:: else
					fi
				:: else
				fi
#endif
			:: else
			fi
#if SLOTS > 0
		:: chosen[1] != 0 -> any(s, 1, SLOTS);
			if
			:: ACTION(can_learn(r, s, chosen[s]), learn(r, s))
			:: ACTION(can_sync_learned(r, s), sync_learned(r, s))
			:: ACTION(can_install(r, s), install(r, s))
			:: else
			fi
#endif
		fi;
		d_step {
#ifdef FAST_DISKS
			sync_all(r);
#endif
			r = 0; b = 0; s = 0; c = 0; q = 0; t = 0
		}
	}
	od
}
