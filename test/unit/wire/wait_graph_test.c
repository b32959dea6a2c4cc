/* The search for cycles agrees with one that tries every pair, and stays linear in long queues. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <cmocka.h>

#include "base/check.h"
#include "base/rng.h"
#include "admin/deadlocks/wait_graph.h"

#define GRAPHS 10000
#define SESSIONS 10 /* their ids begin with 1 */
#define LOCKS 5
#define PARTIES 6
#define MANY 50000

struct scene {
	struct wire_lock_status locks[LOCKS];
	struct wire_lock_party parties[LOCKS][PARTIES];
	uint64_t around[SESSIONS + 1][SESSIONS];
	uint32_t around_count[SESSIONS + 1];
	bool waits[SESSIONS + 1][SESSIONS + 1];
	uint32_t steps[SESSIONS + 1]
		      [SESSIONS + 1]; /* of the shortest way; more than SESSIONS: none */
};

static struct wire_lock_party party(uint64_t session, uint64_t ticket)
{
	return (struct wire_lock_party){.session = {session},
					.mode = WIRE_LOCK_EXCLUSIVE,
					.ticket = ticket};
}

static struct wire_lock_status lock(const struct wire_lock_party *parties, uint32_t holders,
				    uint32_t count)
{
	return (struct wire_lock_status){.holders = parties,
					 .holder_count = holders,
					 .waiters = parties + holders,
					 .shown_waiter_count = count - holders};
}

static void scene_draw(struct scene *s, struct rng *r)
{
	const int64_t sessions = rng_between(r, 2, SESSIONS), longest = rng_between(r, 1, PARTIES);

	for (int64_t inner = 2; inner <= sessions; inner++) {
		const uint64_t outer = (uint64_t)rng_between(r, 1, inner - 1);

		if (rng_below(r, 6) != 0)
			continue;
		s->around[inner][s->around_count[inner]++] = outer;
		for (uint32_t i = 0; i < s->around_count[outer]; i++)
			s->around[inner][s->around_count[inner]++] = s->around[outer][i];
	}
	for (int l = 0; l < LOCKS; l++) {
		const uint32_t count = (uint32_t)rng_between(r, 0, longest);
		const uint32_t holders = (uint32_t)rng_between(r, 0, count < 2 ? count : 2);

		for (uint32_t i = 0; i < count; i++) {
			struct wire_lock_party *p = &s->parties[l][i];

			*p = party((uint64_t)rng_between(r, 1, sessions), i);
			if ((i < holders && holders > 1) || rng_below(r, 3) == 0)
				p->mode = WIRE_LOCK_SHARED;
			if (i < holders)
				continue;
			p->probe = rng_below(r, 6) == 0;
			p->within = s->around[p->session.n];
			p->within_count = s->around_count[p->session.n];
		}
		s->locks[l] = lock(s->parties[l], holders, count);
	}
}

static void waits_note(struct scene *s, const struct wire_lock_party *parties, uint32_t at,
		       bool has_holder)
{
	const struct wire_lock_party *p = &parties[at];

	for (uint32_t i = 0; i < p->within_count; i++)
		s->waits[p->within[i]][i == 0 ? p->session.n : p->within[i - 1]] = true;
	for (uint32_t i = 0; i < at; i++) {
		if (!parties[i].probe && parties[i].session.n == p->session.n)
			return;
	}
	for (uint32_t i = 0; i < at && !p->probe && has_holder; i++) {
		if (!parties[i].probe &&
		    (p->mode == WIRE_LOCK_EXCLUSIVE || parties[i].mode == WIRE_LOCK_EXCLUSIVE))
			s->waits[p->session.n][parties[i].session.n] = true;
	}
}

/* Finds the shortest way between every two sessions, as Floyd and Warshall do. */
static void scene_solve(struct scene *s)
{
	for (int l = 0; l < LOCKS; l++) {
		for (uint32_t i = 0; i < s->locks[l].shown_waiter_count; i++)
			waits_note(s, s->parties[l], s->locks[l].holder_count + i,
				   s->locks[l].holder_count > 0);
	}
	for (int a = 1; a <= SESSIONS; a++) {
		for (int b = 1; b <= SESSIONS; b++)
			s->steps[a][b] = s->waits[a][b] ? 1 : SESSIONS + 1;
	}
	for (int via = 1; via <= SESSIONS; via++) {
		for (int a = 1; a <= SESSIONS; a++) {
			for (int b = 1; b <= SESSIONS; b++) {
				if (s->steps[a][via] + s->steps[via][b] < s->steps[a][b])
					s->steps[a][b] = s->steps[a][via] + s->steps[via][b];
			}
		}
	}
}

static void cycle_check(const struct scene *s, const struct wait_graph *g,
			const struct graph_cycle *c)
{
	const uint64_t first = g->sessions[c->links[0].session].id;

	assert_int_equal(c->length, s->steps[first][first]);
	for (uint32_t i = 0; i < c->length; i++) {
		const struct graph_link *link = &c->links[i];
		const uint32_t next = c->links[(i + 1) % c->length].session;

		assert_true(s->waits[g->sessions[link->session].id][g->sessions[next].id]);
		if (link->waiter == GRAPH_NONE) {
			assert_int_equal(g->sessions[next].outer, link->session);
			continue;
		}
		assert_int_equal(g->parties[link->waiter].session, link->session);
		assert_int_equal(g->parties[link->blocker].session, next);
		assert_ptr_equal(g->parties[link->waiter].lock, g->parties[link->blocker].lock);
	}
}

/* Each session that waits for itself is in the group of exactly one cycle. */
static void random_graphs(void **state)
{
	uint32_t by_cycles[3] = {0};

	for (uint64_t seed = 1; seed <= GRAPHS; seed++) {
		struct scene s = {0};
		struct wait_graph g;
		struct rng r;

		rng_init(&r, seed);
		scene_draw(&s, &r);
		scene_solve(&s);
		wait_graph_init(&g, s.locks, LOCKS);
		wait_graph_find_cycles(&g);
		for (uint32_t i = 0; i < g.cycle_count; i++)
			cycle_check(&s, &g, &g.cycles[i]);
		for (int a = 1; a <= SESSIONS; a++) {
			int groups = 0;

			for (uint32_t i = 0; i < g.cycle_count; i++) {
				const uint64_t b = g.sessions[g.cycles[i].links[0].session].id;

				groups += s.steps[a][b] <= SESSIONS && s.steps[b][a] <= SESSIONS;
			}
			assert_int_equal(groups, s.steps[a][a] <= SESSIONS);
		}
		by_cycles[g.cycle_count < 2 ? g.cycle_count : 2]++;
		wait_graph_release(&g);
	}
	assert_true(by_cycles[0] > GRAPHS / 10 && by_cycles[1] > GRAPHS / 10 && by_cycles[2] > 0);
}

/* The cycle behind a long queue names the two holders, and none of those between them. */
static void long_queue(void **state)
{
	struct wire_lock_party *queue = mem_realloc_array(NULL, MANY, sizeof(*queue));
	const struct wire_lock_party other[] = {party(MANY, 0), party(1, 1)};
	struct wire_lock_status locks[2];
	struct wait_graph g;

	for (uint32_t i = 0; i < MANY; i++)
		queue[i] = party(i + 1, i);
	locks[0] = lock(queue, 1, MANY);
	locks[1] = lock(other, 1, 2);
	wait_graph_init(&g, locks, 2);
	wait_graph_find_cycles(&g);
	assert_int_equal(g.cycle_count, 1);
	assert_int_equal(g.cycles[0].length, 2);
	wait_graph_release(&g);
	free(queue);
}

/* A cycle counts only if the earlier listing had the same grants and tickets. */
static void second_listing(void **state)
{
	for (int change = 0; change < 3; change++) {
		const struct wire_lock_party then[] = {party(1, 0), party(2, 7), party(2, 0),
						       party(1, 8)};
		struct wire_lock_party now[] = {then[0], then[1], then[2], then[3]};
		const struct wire_lock_status locks[] = {lock(then, 1, 2), lock(then + 2, 1, 2),
							 lock(now, 1, 2), lock(now + 2, 1, 2)};
		struct wait_graph first, second;

		now[1].ticket += change == 1;
		now[2].fencing_token += change == 2;
		wait_graph_init(&first, locks, 2);
		wait_graph_init(&second, locks + 2, 2);
		wait_graph_confirm(&second, &first);
		wait_graph_find_cycles(&second);
		assert_int_equal(second.cycle_count, change == 0);
		wait_graph_release(&first);
		wait_graph_release(&second);
	}
}

/* Session 1 holds the lock, session 2 waits to write, and `second` waits behind it. */
static uint32_t own_cycles_with(uint64_t second, enum wire_lock_mode held,
				enum wire_lock_mode wanted)
{
	struct wire_lock_party parties[] = {party(1, 0), party(2, 1), party(second, 2),
					    party(second, 3)};
	const struct wire_lock_status l = lock(parties, 1, 4);
	struct wait_graph g;
	uint32_t count;

	parties[0].mode = held;
	parties[2].mode = parties[3].mode = wanted;
	wait_graph_init(&g, &l, 1);
	wait_graph_find_cycles(&g);
	wait_graph_find_own_cycles(&g);
	assert_int_equal(g.cycle_count, 0);
	count = g.own_cycle_count;
	assert_true(count == 0 ||
		    (g.own_cycles[0].length == 1 && g.own_cycles[0].links[0].waiter == 2 &&
		     g.own_cycles[0].links[0].blocker == 0));
	wait_graph_release(&g);
	return count;
}

/* Threads that take turns with one lock are no possible deadlock, but a nested shared lock is. */
static void nested_shared_lock(void **state)
{
	assert_int_equal(own_cycles_with(1, WIRE_LOCK_SHARED, WIRE_LOCK_SHARED), 1);
	assert_int_equal(own_cycles_with(3, WIRE_LOCK_SHARED, WIRE_LOCK_SHARED), 0);
	assert_int_equal(own_cycles_with(1, WIRE_LOCK_SHARED, WIRE_LOCK_EXCLUSIVE), 0);
	assert_int_equal(own_cycles_with(1, WIRE_LOCK_EXCLUSIVE, WIRE_LOCK_SHARED), 0);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(random_graphs),
		cmocka_unit_test(long_queue),
		cmocka_unit_test(second_listing),
		cmocka_unit_test(nested_shared_lock),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
