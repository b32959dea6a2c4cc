/*
 * Finds the possible deadlocks among the threads of one session.
 *
 * One lock that a session both holds and awaits is ordinary, because its threads take turns. A
 * deadlock of two threads needs two such locks. The cell cannot tell it from two long holds.
 *
 * The exception is a lock that the session holds and awaits in shared mode. Its second request
 * waits only because a writer has queued in between, which in turn waits for the session. A nested
 * acquire does that, and works until a writer comes.
 */
#include "admin/deadlocks/wait_graph.h"

#include "base/check.h"
#include "base/time.h"

static void nested_add(struct wait_graph *g, uint32_t session, uint32_t *room)
{
	uint32_t holder = GRAPH_NONE;

	for (uint32_t i = g->sessions[session].first_party; i != GRAPH_NONE;
	     i = g->parties[i].next_of_session) {
		const struct graph_party *p = &g->parties[i];
		const struct graph_link link = {session, i, holder};

		if (p->is_doubted || p->is_probe || p->is_exclusive)
			continue;
		if (p->holds) {
			holder = i;
		} else if (holder != GRAPH_NONE &&
			   g->parties[holder].lock_number == p->lock_number) {
			GROW(g->own_cycles, g->own_cycle_count, *room);
			g->own_cycles[g->own_cycle_count++] = (struct graph_cycle){
				mem_dup(&link, sizeof(link)), 1, p->since_unix_ms};
			holder = GRAPH_NONE;
		}
	}
}

static struct graph_cycle cycle_of(const struct wait_graph *g, uint32_t session)
{
	/* The cycle is as old as the second oldest of its links. */
	struct graph_cycle c = {.since_unix_ms = INT64_MAX};
	int64_t oldest_unix_ms = INT64_MAX;
	uint32_t holder = GRAPH_NONE, room = 0;

	for (uint32_t i = g->sessions[session].first_party; i != GRAPH_NONE;
	     i = g->parties[i].next_of_session) {
		const struct graph_party *p = &g->parties[i];

		if (p->is_doubted || p->is_probe)
			continue;
		if (p->holds) {
			holder = i;
		} else if (holder != GRAPH_NONE &&
			   g->parties[holder].lock_number == p->lock_number &&
			   (p->is_exclusive || g->parties[holder].is_exclusive)) {
			GROW(c.links, c.length, room);
			c.links[c.length++] = (struct graph_link){session, i, holder};
			c.since_unix_ms = time_earlier(c.since_unix_ms,
						       time_later(oldest_unix_ms,
								  p->since_unix_ms));
			oldest_unix_ms = time_earlier(oldest_unix_ms, p->since_unix_ms);
			holder = GRAPH_NONE;
		}
	}
	return c;
}

void wait_graph_find_own_cycles(struct wait_graph *g)
{
	uint32_t room = 0;

	for (uint32_t i = 0; i < g->session_count; i++) {
		const struct graph_cycle c = cycle_of(g, i);

		nested_add(g, i, &room);
		if (c.length < 2) {
			free(c.links);
			continue;
		}
		GROW(g->own_cycles, g->own_cycle_count, room);
		g->own_cycles[g->own_cycle_count++] = c;
	}
}
