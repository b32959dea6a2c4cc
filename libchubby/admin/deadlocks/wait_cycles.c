/*
 * Finds the cycles of a wait graph.
 *
 * A waiter may wait for all who are ahead of it, and an edge for each pair would be quadratic. So
 * each party has two vertices beside those of the sessions. One stands for this party and all that
 * are ahead of it, the other one for the exclusive ones among them. Each leads to the party's
 * session, and to the same vertex of the party ahead. A waiter then needs one edge.
 */
#include "admin/deadlocks/wait_graph.h"

#include "base/check.h"
#include "base/time.h"

struct edge {
	uint32_t to;
	uint32_t waiter; /* the party by which a session waits, or GRAPH_NONE */
	uint32_t next;   /* of the same vertex, or GRAPH_NONE */
};

struct vertex {
	uint32_t first_edge;
	uint32_t cursor;      /* the next edge to follow */
	uint32_t order, low;  /* of Tarjan's algorithm; 0: not visited */
	uint32_t group;       /* the root of its strongly connected component, or GRAPH_NONE */
	uint32_t from;        /* the vertex from which a search has reached it */
	bool is_reached;      /* by the search for a cycle, as the next two */
	struct graph_link by; /* the last session on the way, and how it waits */
	bool is_searched;     /* a root: its group has been looked at */
};

struct search {
	struct wait_graph *graph;
	struct vertex *vertices; /* those of the sessions come first */
	struct edge *edges;
	uint32_t *list; /* room for all vertices: a stack, and later a queue */
	uint32_t vertex_count, edge_count, listed, visited, cycle_room;
};

/* ---- edges ---------------------------------------------------------------------------------- */

static uint32_t vertex_of(const struct wait_graph *g, uint32_t party, bool only_exclusive)
{
	return g->session_count + 2 * party + (only_exclusive ? 1 : 0);
}

static void edge_add(struct search *s, uint32_t from, uint32_t to, uint32_t waiter)
{
	s->edges[s->edge_count] = (struct edge){to, waiter, s->vertices[from].first_edge};
	s->vertices[from].first_edge = s->edge_count++;
}

#define EDGES_OF_A_PARTY 5

static void party_edges_add(struct search *s, uint32_t i)
{
	const struct wait_graph *g = s->graph;
	const struct graph_party *p = &g->parties[i];
	const bool counts = !p->is_probe && !p->is_doubted;

	if (counts)
		edge_add(s, vertex_of(g, i, false), p->session, GRAPH_NONE);
	if (counts && p->is_exclusive)
		edge_add(s, vertex_of(g, i, true), p->session, GRAPH_NONE);
	if (p->is_first)
		return;
	edge_add(s, vertex_of(g, i, false), vertex_of(g, i - 1, false), GRAPH_NONE);
	edge_add(s, vertex_of(g, i, true), vertex_of(g, i - 1, true), GRAPH_NONE);
	if (counts && !p->holds && !p->takes_turns)
		edge_add(s, p->session, vertex_of(g, i - 1, !p->is_exclusive), i);
}

/* The waiters of a lock that still changes hands are making progress, however long they wait. So
 * are those of a lock without a holder, such as the candidates of an election in its lock-delay. */
static void grants_spread(struct wait_graph *g)
{
	for (uint32_t first = 0, end; first < g->party_count; first = end) {
		int64_t granted_unix_ms = 0;
		bool is_doubted = !g->parties[first].holds;

		for (end = first;
		     end < g->party_count && (end == first || !g->parties[end].is_first); end++) {
			const struct graph_party *p = &g->parties[end];

			if (p->holds)
				granted_unix_ms = time_later(granted_unix_ms, p->since_unix_ms);
			is_doubted = is_doubted || (p->holds && p->is_doubted);
		}
		for (struct graph_party *p = &g->parties[first]; p < &g->parties[end]; p++) {
			p->since_unix_ms = time_later(p->since_unix_ms, granted_unix_ms);
			p->is_doubted = p->is_doubted || is_doubted;
		}
	}
}

static void search_init(struct search *s, struct wait_graph *g)
{
	const size_t edges = g->session_count + (size_t)EDGES_OF_A_PARTY * g->party_count;

	CHECK(edges < GRAPH_NONE);
	*s = (struct search){.graph = g, .vertex_count = vertex_of(g, g->party_count, false)};
	s->vertices = mem_realloc_array(NULL, s->vertex_count, sizeof(*s->vertices));
	s->list = mem_realloc_array(NULL, s->vertex_count + 1, sizeof(*s->list));
	s->edges = mem_realloc_array(NULL, edges, sizeof(*s->edges));
	for (uint32_t i = 0; i < s->vertex_count; i++)
		s->vertices[i] = (struct vertex){.first_edge = GRAPH_NONE, .group = GRAPH_NONE};
	for (uint32_t i = 0; i < g->party_count; i++)
		party_edges_add(s, i);
	for (uint32_t i = 0; i < g->session_count; i++) {
		if (g->sessions[i].outer != GRAPH_NONE)
			edge_add(s, g->sessions[i].outer, i, GRAPH_NONE);
	}
}

/* ---- groups: Tarjan's algorithm, without recursion ------------------------------------------ */

static uint32_t enter(struct search *s, uint32_t at, uint32_t from)
{
	struct vertex *v = &s->vertices[at];

	v->order = v->low = ++s->visited;
	v->cursor = v->first_edge;
	v->from = from;
	s->list[s->listed++] = at;
	return at;
}

static uint32_t leave(struct search *s, uint32_t at)
{
	const struct vertex *v = &s->vertices[at];

	while (v->low == v->order && v->group == GRAPH_NONE)
		s->vertices[s->list[--s->listed]].group = at;
	if (v->from != GRAPH_NONE && v->low < s->vertices[v->from].low)
		s->vertices[v->from].low = v->low;
	return v->from;
}

static void groups_find(struct search *s, uint32_t root)
{
	uint32_t at = enter(s, root, GRAPH_NONE);

	while (at != GRAPH_NONE) {
		struct vertex *v = &s->vertices[at];
		const struct edge *e = v->cursor != GRAPH_NONE ? &s->edges[v->cursor] : NULL;

		if (e == NULL) {
			at = leave(s, at);
			continue;
		}
		v->cursor = e->next;
		if (s->vertices[e->to].order == 0)
			at = enter(s, e->to, at);
		else if (s->vertices[e->to].group == GRAPH_NONE &&
			 s->vertices[e->to].order < v->low)
			v->low = s->vertices[e->to].order;
	}
}

/* ---- a cycle in a group: a search by breadth, in which only sessions are steps -------------- */

static bool is_new(const struct search *s, uint32_t at, uint32_t group)
{
	return s->vertices[at].group == group && !s->vertices[at].is_reached;
}

static void session_reach(struct search *s, uint32_t session, uint32_t group, struct graph_link by)
{
	if (!is_new(s, session, group))
		return;
	s->vertices[session].is_reached = true;
	s->vertices[session].by = by;
	s->list[s->listed++] = session;
}

/* Reaches the sessions that an edge of the session `from` leads to. */
static void edge_follow(struct search *s, uint32_t from, const struct edge *e)
{
	const uint32_t sessions = s->graph->session_count, group = s->vertices[from].group;
	uint32_t at = e->to;

	if (at < sessions) {
		session_reach(s, at, group, (struct graph_link){from, GRAPH_NONE, GRAPH_NONE});
		return;
	}
	while (at != GRAPH_NONE && is_new(s, at, group)) {
		const struct graph_link by = {from, e->waiter, (at - sessions) / 2};
		struct vertex *v = &s->vertices[at];

		v->is_reached = true;
		at = GRAPH_NONE;
		for (uint32_t i = v->first_edge; i != GRAPH_NONE; i = s->edges[i].next) {
			if (s->edges[i].to < sessions)
				session_reach(s, s->edges[i].to, group, by);
			else
				at = s->edges[i].to;
		}
	}
}

static void party_mark(struct graph_party *p, struct graph_cycle *c)
{
	p->in_cycle = true;
	if (p->since_unix_ms > c->since_unix_ms)
		c->since_unix_ms = p->since_unix_ms;
}

/* Notes the way by which the search has come back to its first session. */
static void cycle_add(struct search *s, uint32_t first)
{
	struct wait_graph *g = s->graph;
	struct graph_cycle c = {.length = 1};
	uint32_t at = first;

	for (; s->vertices[at].by.session != first; at = s->vertices[at].by.session)
		c.length++;
	c.links = mem_realloc_array(NULL, c.length, sizeof(*c.links));
	at = first;
	for (uint32_t i = c.length; i > 0; i--) {
		const struct graph_link link = s->vertices[at].by;

		c.links[i - 1] = link;
		g->sessions[at].in_cycle = true;
		g->sessions[at].outer_in_cycle = link.waiter == GRAPH_NONE;
		if (link.waiter != GRAPH_NONE) {
			party_mark(&g->parties[link.waiter], &c);
			party_mark(&g->parties[link.blocker], &c);
		}
		at = link.session;
	}
	GROW(g->cycles, g->cycle_count, s->cycle_room);
	g->cycles[g->cycle_count++] = c;
}

/* Looks for a cycle through the session, unless its group has had its search. */
static void cycle_find(struct search *s, uint32_t first)
{
	struct vertex *root = &s->vertices[s->vertices[first].group];

	if (root->is_searched)
		return;
	root->is_searched = true;
	s->list[0] = first;
	s->listed = 1;
	for (uint32_t done = 0; done < s->listed && !s->vertices[first].is_reached; done++) {
		const uint32_t at = s->list[done];

		for (uint32_t i = s->vertices[at].first_edge; i != GRAPH_NONE; i = s->edges[i].next)
			edge_follow(s, at, &s->edges[i]);
	}
	if (s->vertices[first].is_reached)
		cycle_add(s, first);
}

void wait_graph_find_cycles(struct wait_graph *g)
{
	struct search s;

	grants_spread(g);
	search_init(&s, g);
	for (uint32_t i = 0; i < s.vertex_count; i++) {
		if (s.vertices[i].order == 0)
			groups_find(&s, i);
	}
	/* A waiter in the middle of a queue belongs to the group too, but its end frees no one.
	 * So a cycle begins with a holder for which the group waits, if there is one. */
	for (uint32_t i = 0; i < g->party_count; i++) {
		const struct graph_party *p = &g->parties[i];
		const uint32_t group = s.vertices[p->session].group;

		if (p->holds && (s.vertices[vertex_of(g, i, false)].group == group ||
				 s.vertices[vertex_of(g, i, true)].group == group))
			cycle_find(&s, p->session);
	}
	for (uint32_t i = 0; i < g->session_count; i++)
		cycle_find(&s, i);
	free(s.vertices);
	free(s.edges);
	free(s.list);
}
