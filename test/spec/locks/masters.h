/* Failovers, and the passing of time. */

/*
 * A new master's first entry is applied. From now on, whatever former masters proposed for their
 * timers is void: is_of_other_epoch() in cell/entries/apply.c.
 */
inline fail_over() {
	/* lease_inherit() in master/sessions/leases.c */
	for (i : 0 .. SESSIONS - 1) {
		session[i].was_expiring = session[i].is_expiring && MISTAKE(late_expiry_counts);
		session[i].is_expiring = false;
		session[i].is_unmarking = false;
		session[i].proposed_mark = NONE;
		session[i].is_marked = session[i].mark != NONE;
		session[i].master_lease = (session[i].is_marked -> session[i].mark :
			session[i].ttl / (MISTAKE(inherited_lease_is_short) -> 2 : 1))
	}
	/* inherited_began_at() in master/locks/delays.c */
	for (i : 0 .. LOCKS - 1) {
		lock[i].is_delay_ending = false;
		lock[i].proposed_began = NONE;
		lock[i].delay_left = (MISTAKE(failover_ends_delays) -> 0 : lock[i].delay);
		if
		:: lock[i].began != NONE ->
			count_down(lock[i].delay_left, logged_clock - lock[i].began)
		:: else
		fi
	}
	/* claims_begin() in master/claims/expiry.c */
	former_clock = (MISTAKE(late_reading_counts) -> claim_clock : 0);
	claim_clock = logged_clock + (MISTAKE(claim_clock_jumps) -> EXACT : 0)
}

/*
 * n ticks pass. The master's session clock has the given rate, which is 0 while no master has a
 * lease: session_clock_at() in master/sessions/leases.c. The claim clock is the session clock,
 * slowed by the drift bound: claim_clock_step_ns() in master/claims/clock.h.
 */
#define can_tick(master_rate, client_rate) ( \
	((master_rate) <= FAST || MISTAKE(master_clock_races)) && \
	((client_rate) >= SLOW || MISTAKE(client_clock_stops)))
inline tick(n, master_rate, client_rate) {
	for (i : 0 .. SESSIONS - 1) {
		count_down(session[i].master_lease, n * master_rate);
		count_down(session[i].client_lease, n * client_rate)
	}
	for (i : 0 .. LOCKS - 1) {
		count_down(lock[i].delay_left, n * master_rate);
		count_down(lock[i].owed_to_writer, n * FAST);
		count_down(lock[i].owed_to_reader, n * FAST)
	}
	for (i : 0 .. HOLDS - 1) { count_down(claim[i].promised, n * EXACT) }
	claim_clock = claim_clock +
		n * (MISTAKE(claim_clock_ignores_drift) -> master_rate : master_rate * EXACT / FAST)
}
