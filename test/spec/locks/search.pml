/*
 * Tries every order of the actions on one lock. checks.toml sets these bounds:
 *
 *   SESSIONS, CLAIMS  how many exist at a time; each has at most one hold
 *   TTL               the session lease
 *   DELAY             the lock-delay. With MODES=2, a holder can also ask for half of it
 *   MODES             1: exclusive holds only; 2: also shared ones
 *   MARKS             whether the master marks silent sessions
 *   REVISIONS         the largest token, which limits the grants and deletions
 *   HORIZON           the reading at which the claim clock stops
 *
 * Time, failovers, renewals and the sessions and claims that replace ended ones are not limited.
 */
#define SLOW 1
#define EXACT 2
#define FAST 3
#define ROUNDING 0
#define CLAIM_WAIT 4
#define SHORT_LIFE 2
#define LONG_LIFE 6
#define LOCKS 1
#define HOLDS (SESSIONS + CLAIMS)
#define ROOM_FOR(count) count
#define TIME short
#define TOKEN byte

#include "state.h"
#include "sessions.h"
#include "locks.h"
#include "claims.h"
#include "masters.h"

/* The parameters of the next action. */
short s, h, m, t, r;
#define k 0
#define next_token (K.mode == 0 -> larger(revision, K.token + 1) : K.token)

inline session_acts() {
	select (s : 0 .. SESSIONS - 1);
	if
	:: d_step { can_create_session(s) -> create_session(s, TTL) }
	:: d_step { can_renew(s, TTL) -> renew(s, TTL) }
	:: MARKS ->
		/* The condition refuses the shorter mark. */
		if :: t = S.master_lease :: t = S.master_lease / 2 fi;
		if :: d_step { can_propose_mark(s, t) -> propose_mark(s, t) } :: else fi
	:: d_step { can_apply_mark(s, S.proposed_mark) -> apply_mark(s, S.proposed_mark) }
	:: d_step { can_propose_unmark(s) -> propose_unmark(s) }
	:: d_step { can_apply_unmark(s) -> apply_unmark(s) }
	:: d_step { can_propose_expiry(s) -> propose_expiry(s) }
	:: d_step { can_apply_expiry(s) -> apply_expiry(s) }
	:: d_step { can_end_idle(s) -> end_idle(s) }
	:: d_step { can_close(s) -> close(s) }
	:: d_step { can_report_death(s) -> report_death(s, false) }
	:: d_step { can_report_death(s) -> report_death(s, true) }
	:: d_step { can_end_by_operator(s) -> end_by_operator(s) }
	:: else
	fi;
	/* No action reads a session that has ended and has no hold. Clearing it saves states. */
	d_step {
		if
		:: can_create_session(s) ->
			S.has_failed = false; S.is_excepted = false; S.client_lease = 0
		:: else
		fi
	}
}

inline hold_acts() {
	select (h : 0 .. HOLDS - 1);
	if
	:: H.mode == 0 ->
		if :: m = EXCLUSIVE :: MODES == 2 -> m = SHARED fi;
		if :: t = DELAY :: MODES == 2 -> t = DELAY / 2 fi;
		d_step {
			s = (h < SESSIONS -> h : NONE); t = (s == NONE -> 0 : t); r = next_token;
			if
			:: r <= REVISIONS && can_grant(h, k, s, m, r) -> grant(h, k, s, m, r, t)
			:: else
			fi
		}
	:: H.mode != 0 ->
		select (s : 0 .. SESSIONS - 1);
		if :: d_step { can_release(h, k, s) -> release(h, k, s) } :: else fi
	:: d_step { can_take_back(h, k) -> take_back(h, k) }
	:: d_step { can_revoke(h, k) -> revoke(h, k) }
	:: d_step { can_recall_grant(h, k) -> recall_grant(h, k) }
	fi
}

inline lock_acts() {
	if
	:: d_step { HORIZON > 0 && can_propose_delay_mark(k, claim_clock) ->
		propose_delay_mark(k, claim_clock) }
	:: d_step { HORIZON > 0 && can_propose_delay_mark(k, logged_clock) ->
		propose_delay_mark(k, logged_clock) }
	:: d_step { can_apply_delay_mark(k) -> apply_delay_mark(k) }
	:: d_step { can_propose_delay_end(k) -> propose_delay_end(k) }
	:: d_step { can_apply_delay_end(k) -> apply_delay_end(k) }
	:: d_step { revision < REVISIONS && can_delete_node(k) -> delete_node(k) }
	:: else
	fi
}

/* An entry can carry any earlier reading, because it can take any time to be applied. */
inline choose_reading() {
	select (r : 0 .. HORIZON / EXACT);
	r = r * EXACT
}

inline claim_acts() {
	select (h : SESSIONS .. HOLDS - 1);
	if :: t = SHORT_LIFE :: t = LONG_LIFE fi;
	if
	:: choose_reading();
		if
		:: d_step { can_create_claim(h, r) -> create_claim(h, r) }
		:: d_step { can_renew_claim(h, r) -> renew_claim(h, r, t) }
		:: else
		fi
	:: d_step { can_answer_claim(h, t) -> answer_claim(h, t) }
	:: d_step { can_answer_claim(h, C.deadline - claim_clock) ->
		answer_claim(h, C.deadline - claim_clock) }
	:: d_step { can_expire_claim(h) -> expire_claim(h) }
	:: d_step { can_release_claim(h) -> release_claim(h) }
	fi
}

/* The condition refuses the rates that are outside the drift bound. */
inline time_passes() {
	if :: m = 0 :: m = SLOW :: m = FAST :: m = 2 * FAST fi;
	if :: r = 0 :: r = SLOW :: r = FAST fi;
	d_step {
		if
		:: can_tick(m, r) -> tick(1, m, r); claim_clock = smaller(claim_clock, HORIZON)
		:: else
		fi
	}
}

active proctype cell() {
	do
	:: atomic {
		if
		:: session_acts()
		:: hold_acts()
		:: lock_acts()
#if CLAIMS > 0
		:: claim_acts()
#endif
		:: choose_reading(); if :: d_step { can_log_clock(r) -> log_clock(r) } :: else fi
		:: d_step { fail_over(); claim_clock = smaller(claim_clock, HORIZON) }
		:: time_passes()
		fi;
		d_step { s = 0; h = 0; m = 0; t = 0; r = 0 }
	}
	od
}
