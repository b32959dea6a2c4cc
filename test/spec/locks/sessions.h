/* Sessions and their leases. Paths are relative to daemon/, except those in libchubby/. */

/* The part of a lease that a client may trust: lease_end() in libchubby/base/time.c. */
#define shortened(t) (MISTAKE(client_ignores_drift) -> (t) : (t) - (t) / FAST * (FAST - SLOW))

/* apply_session_create() in cell/session.c, then lease_add() in master/sessions/leases.c. */
#define can_create_session(s) (!S.is_live && S.hold_count == 0)
inline create_session(s, t) {
	S.is_live = true; S.has_failed = false; S.is_excepted = false;
	S.ttl = t; S.master_lease = t; S.client_lease = shortened(t)
}

/*
 * The serving master answers a KeepAlive with a lease of t, without a log entry:
 * keepalive_answer() in master/sessions/leases.c.
 */
#define can_renew(s, t) (S.is_live && (t) <= S.ttl && \
	(!S.is_expiring || MISTAKE(expiring_is_renewed)) && \
	(!S.is_marked || MISTAKE(marked_is_renewed)))
inline renew(s, t) {
	S.master_lease = larger(S.master_lease, t);
	S.client_lease = larger(S.client_lease, shortened(t))
}

/*
 * The client receives an answer, and trusts its locks for t: lease_told() in
 * libchubby/session/link.c. It counts from when it sent the request, so it gets no more than if the
 * answer had arrived at once. The invariants assume that best case, so this action has no effect.
 */
#define can_trust(s, t) is_over((t) - S.client_lease)

/*
 * The master logs the remaining lease of a silent session, so that repeated failovers do not keep
 * the session alive: marks_write() in master/sessions/marks.c.
 */
#define can_propose_mark(s, t) (S.is_live && !S.is_unmarking && \
	(is_over(S.master_lease - (t)) || MISTAKE(mark_is_short)))
inline propose_mark(s, t) { S.is_marked = true; S.proposed_mark = t }

/* apply_session_mark() in cell/session.c. An earlier proposal has a longer remaining lease. */
#define can_apply_mark(s, t) (S.proposed_mark != NONE && (t) >= S.proposed_mark)
inline apply_mark(s, t) { S.mark = t }

/* The client has returned: unmark_propose() in master/sessions/marks.c. */
#define can_propose_unmark(s) (S.is_live && S.is_marked && !S.is_expiring)
inline propose_unmark(s) { S.is_unmarking = true }

/* apply_session_unmark() in cell/session.c, then unmark_applied() in master/sessions/marks.c. */
#define can_apply_unmark(s) (S.is_unmarking)
inline apply_unmark(s) {
	S.mark = NONE; S.proposed_mark = NONE; S.is_marked = false; S.is_unmarking = false
}

/* session_end() in cell/session.c. The session's holds end afterwards, in take_back. */
inline end_session(s, failed, excepted) {
	S.is_live = false; S.has_failed = failed; S.is_excepted = excepted;
	S.ttl = 0; S.master_lease = 0; S.is_expiring = false; S.was_expiring = false;
	apply_unmark(s)
}

/* lease_expire() in master/sessions/leases.c. */
#define can_propose_expiry(s) (S.is_live && is_over(S.master_lease))
inline propose_expiry(s) { S.is_expiring = true }

/* apply_session_end() in cell/session.c, as for all the ends that follow. */
#define can_apply_expiry(s) (S.is_expiring || S.was_expiring)
inline apply_expiry(s) { end_session(s, true, false) }

/* The master ends an unused session early: lease_end_idle() in master/sessions/leases.c. */
#define can_end_idle(s) (S.is_live && S.hold_count == 0)
inline end_idle(s) { end_session(s, true, false) }

/* The client gives up its locks: session_end_send() in libchubby/session/session.c. */
#define can_close(s) (S.is_live)
inline close(s) { end_session(s, false, true) }

/*
 * `chubby reap` reports that the client is dead, with or without lock-delay:
 * report_death_request() in master/requests/deaths.c. The report is assumed to be true.
 */
#define can_report_death(s) (S.is_live)
inline report_death(s, with_delay) { end_session(s, with_delay, true) }

/*
 * `chubby session end` does not wait for the client: end_session_of_request() in
 * master/requests/admin.c. This is a stated exception.
 */
#define can_end_by_operator(s) (S.is_live)
inline end_by_operator(s) { end_session(s, true, true) }
