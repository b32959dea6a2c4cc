/*
 * cell: deadlocks. An acquire that asks for it is refused exactly if its wait would close a circle.
 */
#include "base/rng.h"
#include "cell_fixture.h"

#define GRAPHS 10000
#define SESSIONS 8
#define LOCKS 6
#define PARTIES_MAX 64

static struct session_id session_within(struct fixture *f, const char *principal,
					struct session_id outer)
{
	struct entry e = {.kind = ENTRY_SESSION_CREATE,
			  .session_create = {.principal = bytes_of_text(principal),
					     .within = outer}};

	return apply(f, &e).session;
}

static enum error careful(struct fixture *f, struct session_id s, uint64_t lock, uint64_t handle)
{
	struct entry e = acquire_entry(s, lock, handle, LOCK_EXCLUSIVE);

	e.acquire.refuse_deadlock = true;
	return apply(f, &e).error;
}

static uint64_t numbered_file(struct fixture *f, uint32_t number)
{
	char path[16];

	snprintf(path, sizeof(path), "/%u", number);
	return make_file(f, path);
}

static void a_ring_is_refused_at_its_last_link(void **state)
{
	struct fixture *f = *state;

	for (uint32_t length = 2; length <= 12; length++) {
		struct session_id s[12];
		struct circle circle;
		uint64_t locks[12];

		for (uint32_t i = 0; i < length; i++) {
			s[i] = make_session(f);
			locks[i] = numbered_file(f, 100 * length + i);
			assert_int_equal(careful(f, s[i], locks[i], 1), ERROR_OK);
		}
		for (uint32_t i = 1; i < length; i++)
			assert_int_equal(careful(f, s[i], locks[(i + 1) % length], 2), ERROR_OK);
		assert_int_equal(careful(f, s[0], locks[1], 2), ERROR_DEADLOCK);
		assert_false(waits(f, locks[1], s[0], 2));
		assert_int_equal(cell_circle_find(f->cell, s[0], locks[1], LOCK_SHARED, &circle),
				 ERROR_DEADLOCK);
		assert_int_equal(circle.length, length);
		for (uint32_t i = 0; i < length && i < CIRCLE_LINKS_MAX; i++) {
			assert_int_equal(circle.links[i].session.n, s[i].n);
			assert_int_equal(circle.links[i].instance, locks[(i + 1) % length]);
		}
		/* An acquire that does not ask joins the queue, as it always did. */
		assert_int_not_equal(acquire(f, s[0], locks[1], 2, LOCK_EXCLUSIVE).ticket.n, 0);
	}
}

static void threads_on_one_lock_are_no_circle(void **state)
{
	struct fixture *f = *state;
	const struct session_id a = make_session(f), b = make_session(f);
	const uint64_t lock = make_file(f, "/l");

	for (uint64_t handle = 1; handle <= 3; handle++) {
		assert_int_equal(careful(f, a, lock, handle), ERROR_OK);
		assert_int_equal(careful(f, b, lock, handle), ERROR_OK);
	}
}

static void only_the_same_principal_can_be_within(void **state)
{
	struct fixture *f = *state;
	const struct session_id outer = make_session(f);
	const uint64_t lock = make_file(f, "/l");
	struct session_id inner = outer;
	uint64_t around[CELL_WITHIN_MAX];

	assert_int_equal(careful(f, outer, lock, 1), ERROR_OK);
	assert_int_equal(careful(f, session_within(f, "bob", outer), lock, 1), ERROR_OK);
	for (uint32_t depth = 1; depth <= CELL_WITHIN_MAX; depth++) {
		inner = session_within(f, "alice", inner);
		assert_int_equal(cell_sessions_around(f->cell, inner, around), depth);
		assert_int_equal(careful(f, inner, lock, 1), ERROR_DEADLOCK);
	}
	assert_int_equal(cell_sessions_around(f->cell, session_within(f, "alice", inner), around),
			 0);
}

/* The invariants would take quadratic time here. */
static struct result apply_quickly(struct fixture *f, struct entry e)
{
	cell_apply(f->cell, &e, &f->outcome);
	return f->outcome.result;
}

static void the_search_has_a_limit_that_a_long_queue_ahead_does_not_reach(void **state)
{
	struct fixture *f = *state;
	const struct session_id holder = make_session(f), other = make_session(f);
	const uint64_t hot = make_file(f, "/hot"), second = make_file(f, "/second");
	const struct entry create = {.kind = ENTRY_SESSION_CREATE};
	struct circle circle;

	assert_int_equal(careful(f, holder, hot, 1), ERROR_OK);
	assert_int_equal(careful(f, make_session(f), second, 1), ERROR_OK);
	for (uint32_t i = 1; i <= CIRCLE_STEPS_MAX; i++) {
		const struct session_id s = apply_quickly(f, create).session;

		apply_quickly(f, acquire_entry(s, hot, 1, LOCK_EXCLUSIVE));
		if (i == CIRCLE_STEPS_MAX / 2 - 1)
			assert_int_equal(cell_circle_find(f->cell, holder, second, LOCK_SHARED,
							  &circle),
					 ERROR_OK);
	}
	assert_int_equal(careful(f, other, hot, 1), ERROR_OK);
	assert_int_equal(careful(f, holder, second, 2), ERROR_TOO_LARGE);
	assert_false(waits(f, second, holder, 2));
}

static void the_search_follows_a_limited_number_of_outer_sessions(void **state)
{
	struct fixture *f = *state;
	const struct session_id holder = make_session(f);
	const uint64_t hot = make_file(f, "/hot"), second = make_file(f, "/second");
	struct circle circle;

	assert_int_equal(careful(f, holder, hot, 1), ERROR_OK);
	assert_int_equal(careful(f, make_session(f), second, 1), ERROR_OK);
	for (uint32_t i = 0; i <= CIRCLE_STEPS_MAX / CELL_WITHIN_MAX; i++) {
		struct entry create = {.kind = ENTRY_SESSION_CREATE};

		assert_int_equal(cell_circle_find(f->cell, holder, second, LOCK_SHARED, &circle),
				 ERROR_OK);
		for (int k = 0; k <= CELL_WITHIN_MAX; k++)
			create.session_create.within = apply_quickly(f, create).session;
		apply_quickly(f,
			      acquire_entry(create.session_create.within, hot, 1, LOCK_EXCLUSIVE));
	}
	/* Replicas of an earlier version must come to the same result. */
	assert_int_equal(cell_circle_find(f->cell, holder, second, LOCK_SHARED, &circle), ERROR_OK);
	cell_raise_format(f->cell, CELL_FORMAT_OUTER_LIMIT);
	assert_int_equal(careful(f, holder, second, 2), ERROR_TOO_LARGE);
}

/* ---- random graphs ------------------------------------------------------------------------- */

struct graph {
	struct session_id sessions[SESSIONS];
	uint64_t locks[LOCKS];
	bool waits_for[SESSIONS][SESSIONS];
};

struct party {
	uint32_t session;
	enum lock_mode mode;
};

static uint32_t index_of(const struct graph *g, struct session_id id)
{
	uint32_t i = 0;

	while (g->sessions[i].n != id.n)
		i++;
	return i;
}

/* Writes the parties of a lock but for its probes, and returns their number. */
static uint32_t parties_of(const struct graph *g, const struct lock *l, struct party *parties)
{
	uint32_t count = 0;

	for (uint32_t i = 0; l != NULL && i < l->holder_count; i++)
		parties[count++] = (struct party){index_of(g, lock_holder_at(l, i)->session),
						  l->mode};
	for (uint32_t i = 0; l != NULL && i < l->waiter_count; i++) {
		if (!lock_waiter_at(l, i)->probe)
			parties[count++] = (struct party){index_of(g,
								   lock_waiter_at(l, i)->session),
							  lock_waiter_at(l, i)->mode};
	}
	return count;
}

static void mark_ahead(const struct party *ahead, uint32_t count, struct party p, bool *row)
{
	for (uint32_t i = 0; i < count; i++) {
		if (ahead[i].session == p.session)
			return;
	}
	for (uint32_t i = 0; i < count; i++)
		row[ahead[i].session] |= p.mode == LOCK_EXCLUSIVE ||
					 ahead[i].mode == LOCK_EXCLUSIVE;
}

static void edges_find(struct graph *g, const struct cell *c)
{
	struct party parties[PARTIES_MAX];

	memset(g->waits_for, 0, sizeof(g->waits_for));
	for (uint32_t i = 0; i < SESSIONS; i++) {
		const struct session_id outer = cell_session(c, g->sessions[i])->within;

		if (outer.n != 0)
			g->waits_for[index_of(g, outer)][i] = true;
	}
	for (uint32_t k = 0; k < LOCKS; k++) {
		const struct lock *l = cell_node(c, g->locks[k])->lock;
		const uint32_t count = parties_of(g, l, parties);

		for (uint32_t i = l != NULL ? l->holder_count : 0; i < count; i++)
			mark_ahead(parties, i, parties[i], g->waits_for[parties[i].session]);
	}
}

/* Returns the length of the shortest circle that the new waiter would close; 0: none. */
static uint32_t brute_force(const struct graph *g, const struct lock *l, struct party waiter)
{
	struct party parties[PARTIES_MAX];
	bool reached[SESSIONS] = {false};

	mark_ahead(parties, parties_of(g, l, parties), waiter, reached);
	for (uint32_t length = 1; length <= SESSIONS; length++) {
		bool next[SESSIONS] = {false};

		if (reached[waiter.session])
			return length;
		for (uint32_t a = 0; a < SESSIONS; a++)
			for (uint32_t b = 0; b < SESSIONS; b++)
				next[b] |= reached[a] && g->waits_for[a][b];
		memcpy(reached, next, sizeof(next));
	}
	return 0;
}

static void graph_make(struct fixture *f, struct graph *g, struct rng *rng)
{
	for (uint32_t i = 0; i < SESSIONS; i++)
		g->sessions[i] = session_within(f, "alice",
						i > 0 && rng_below(rng, 6) == 0
							? g->sessions[rng_below(rng, i)]
							: (struct session_id){0});
	for (uint32_t i = 0; i < LOCKS; i++)
		g->locks[i] = numbered_file(f, i);
}

static void random_graphs_agree_with_brute_force(void **state)
{
	uint32_t lengths[SESSIONS + 1] = {0};
	struct rng rng;

	rng_init(&rng, 33);
	for (uint32_t n = 0; n < GRAPHS; n++) {
		struct fixture f = {.cell = new_cell()};
		struct graph g;

		graph_make(&f, &g, &rng);
		for (uint64_t handle = 1; handle <= 24; handle++) {
			const struct party p = {(uint32_t)rng_below(&rng, SESSIONS),
						rng_below(&rng, 3) == 0 ? LOCK_SHARED
									: LOCK_EXCLUSIVE};
			const uint64_t lock = g.locks[rng_below(&rng, LOCKS)];
			struct entry e = acquire_entry(g.sessions[p.session], lock, handle, p.mode);
			struct circle circle = {0};
			uint32_t length;

			edges_find(&g, f.cell);
			length = brute_force(&g, cell_node(f.cell, lock)->lock, p);
			lengths[length]++;
			assert_int_equal(cell_circle_find(f.cell, e.session, lock, p.mode, &circle),
					 length > 0 ? ERROR_DEADLOCK : ERROR_OK);
			assert_int_equal(circle.length, length);
			e.acquire.probe = rng_below(&rng, 8) == 0;
			e.acquire.refuse_deadlock = rng_below(&rng, 4) != 0;
			assert_int_equal(apply_quickly(&f, e).error,
					 length > 0 && e.acquire.refuse_deadlock && !e.acquire.probe
						 ? ERROR_DEADLOCK
						 : ERROR_OK);
		}
		cell_free(f.cell);
	}
	for (uint32_t length = 2; length <= 5; length++)
		assert_true(lengths[length] >= 10);
}

int main(void)
{
#define CASE(name) cmocka_unit_test_setup_teardown(name, fixture_setup, fixture_teardown)
	const struct CMUnitTest tests[] = {
		CASE(a_ring_is_refused_at_its_last_link),
		CASE(threads_on_one_lock_are_no_circle),
		CASE(only_the_same_principal_can_be_within),
		CASE(the_search_has_a_limit_that_a_long_queue_ahead_does_not_reach),
		CASE(the_search_follows_a_limited_number_of_outer_sessions),
		cmocka_unit_test(random_graphs_agree_with_brute_force),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
