/* Grants, tokens, revocations and lock-delays. Waiters are granted the lock in any order. */

#define is_claim(h) (H.of_session == NONE)
#define owner session[H.of_session]

/* lock_admits() in cell/lock.c. The delay of a shared hold bars only exclusive requests. */
#define admits(k, m) ( \
	(K.delay == 0 || (K.delay_after == SHARED && (m) == SHARED)) && \
	(K.mode == 0 || (K.mode == SHARED && ((m) == SHARED || MISTAKE(writer_joins_readers)))))

/*
 * Session s, or claim h if s is NONE, gets lock k in mode m, with token n and lock-delay d: hold()
 * in cell/lock.c. The token is the revision at which the lock became held.
 */
#define can_grant(h, k, s, m, n) (H.mode == 0 && admits(k, m) && \
	((s) == NONE -> C.is_live : S.is_live) && \
	(K.mode == 0 -> (n) >= revision && (n) > K.token : (n) == K.token))
inline grant(h, k, s, m, n, d) {
	/* An exclusive holder is the only holder. */
	for (i : 0 .. HOLDS - 1) {
		invariant(mutual_exclusion, hold[i].mode == 0 || hold[i].of_lock != k ||
			(hold[i].mode == SHARED && m == SHARED))
	}
	/* A token exceeds all earlier ones of its path, except among overlapping shared holders. */
	invariant(tokens_grow, n > K.fence || (m == SHARED && K.mode == SHARED && n == K.fence));
	/* After a lost hold, no conflicting hold begins until the lock-delay has passed. */
	invariant(lock_delay,
		is_over(K.owed_to_writer) && (m == SHARED || is_over(K.owed_to_reader)));

	H.mode = m; H.of_lock = k; H.of_session = s; H.delay = d;
	K.mode = m; K.holder_count++; K.token = n; K.fence = n;
	revision = larger(revision, n);
	if :: !is_claim(h) -> owner.hold_count++ :: else fi
}

/* begin_delay() in cell/lock.c. If a delay is in force, the longer of the two begins again. */
inline begin_delay(h, k) {
	K.delay = (MISTAKE(last_delay_counts) -> H.delay : larger(K.delay, H.delay));
	K.delay_after = H.mode; K.delay_left = K.delay;
	K.began = NONE; K.proposed_began = NONE;
	K.is_delay_ending = K.is_delay_ending && MISTAKE(end_of_earlier_delay_counts)
}

/*
 * end_hold() in cell/lock.c. `failed` and `excepted` are part of the invariants: they say which
 * ends require a lock-delay, and which are stated exceptions.
 */
inline end_hold(h, k, failed, excepted) {
	/* A holder's lease ends before it loses the lock, unless it agrees or an operator acts. */
	invariant(holder_stops_first, is_claim(h) || excepted || is_over(owner.client_lease));
	if
	:: failed && H.delay > 0 ->
		if
		:: H.mode == EXCLUSIVE -> K.owed_to_writer = H.delay
		:: else -> K.owed_to_reader = larger(K.owed_to_reader, H.delay)
		fi;
		if :: !MISTAKE(loss_starts_no_delay) -> begin_delay(h, k) :: else fi
	:: else
	fi;
	K.holder_count--;
	K.mode = (K.holder_count == 0 -> 0 : K.mode);
	if :: !is_claim(h) -> owner.hold_count-- :: else fi;
	H.mode = 0; H.of_lock = 0; H.of_session = NONE; H.delay = 0
}

#define holds(h, k) (H.mode != 0 && H.of_lock == (k))

/* Session s releases the lock, or deletes its node: release() in cell/lock_ops.c. */
#define can_release(h, k, s) (holds(h, k) && !is_claim(h) && S.is_live && \
	(H.of_session == (s) || MISTAKE(anyone_releases)))
inline release(h, k, s) { end_hold(h, k, false, (H.of_session == s)) }

/*
 * A hold ends because its session or claim has ended: drop_hold() in cell/session.c, and drop() in
 * cell/claims/entries.c. A claim has no lock-delay.
 */
#define can_take_back(h, k) (holds(h, k) && (is_claim(h) -> !C.is_live : !owner.is_live))
inline take_back(h, k) {
	end_hold(h, k, (!is_claim(h) && owner.has_failed), (!is_claim(h) && owner.is_excepted))
}

/*
 * `chubby revoke` does not wait for the holder: apply_revoke() in cell/lock_ops.c. This is a stated
 * exception, but the lock-delay and the tokens still hold.
 */
#define can_revoke(h, k) (holds(h, k) && !is_claim(h))
inline revoke(h, k) {
	invariant(holder_stops_first,
		is_over(owner.client_lease) || !MISTAKE(revocation_is_no_exception));
	end_hold(h, k, true, true)
}

/*
 * The master logs that a delay had begun at reading r of the claim clock, so that the next master
 * can continue it: expiry_propose() in master/claims/expiry.c.
 */
#define can_propose_delay_mark(k, r) (K.delay > 0 && K.began == NONE && \
	((r) >= claim_clock || MISTAKE(delay_mark_is_early)))
inline propose_delay_mark(k, r) {
	K.proposed_began = (K.proposed_began == NONE -> r : K.proposed_began)
}

/* delay_mark_add() in cell/delay_marks.c. */
#define can_apply_delay_mark(k) (K.proposed_began != NONE && logged_clock >= K.proposed_began)
inline apply_delay_mark(k) { K.began = logged_clock; K.proposed_began = NONE }

/* end_propose() in master/locks/delays.c. */
#define can_propose_delay_end(k) (K.delay > 0 && is_over(K.delay_left))
inline propose_delay_end(k) { K.is_delay_ending = true }

/* apply_lock_delay_end() in cell/lock_ops.c. */
#define can_apply_delay_end(k) (K.is_delay_ending)
inline apply_delay_end(k) {
	K.delay = 0; K.delay_after = 0; K.delay_left = 0;
	K.began = NONE; K.proposed_began = NONE; K.is_delay_ending = false
}

/* The next node at this path has a new lock: apply_node_delete() in cell/node_ops.c. */
#define can_delete_node(k) (K.mode == 0 && (K.delay == 0 || MISTAKE(deletion_ends_delay)))
inline delete_node(k) {
	apply_delay_end(k);
	K.token = 0;
	revision = (MISTAKE(tokens_count_per_node) -> 0 : revision + 1)
}
