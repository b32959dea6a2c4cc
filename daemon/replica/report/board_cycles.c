/*
 * A depth-first search that can pause after each step. Each lock remembers how many of its parties
 * lead to no circle, so a queue costs as many steps as it has waiters.
 *
 * Parties and vertices are named by their places in two arrays. The place 0 means "none".
 */
#include "replica/report/board_cycles.h"

#include <stdlib.h>

#include "base/check.h"

/* Room for sessions that begin during the search. */
#define SESSIONS_SPARE 1024u

struct party {
	struct session_id session;
	uint64_t instance;
	struct grant since; /* the grant of a holder; for a waiter its ticket, as the revision */
	uint32_t first;     /* party of the same lock */
	uint32_t vertex;
	uint32_t next_wait; /* of the same session */
	/* Only in the first party of a lock: the parties at which shared and exclusive waiters
	 * look next. */
	uint32_t next_for[2];
	bool holds, exclusive;
};

/* A session. */
struct vertex {
	struct session_id session;
	enum { NEW, ON_PATH, DONE } state;
	uint32_t last_lock;  /* first party of the last lock in which it was seen */
	uint32_t wait;       /* the first of its waits that the search has not finished */
	uint32_t inner;      /* likewise, of the sessions within it */
	uint32_t next_inner; /* within the same session */
	uint32_t from, to;   /* its neighbours on the path */
	uint32_t behind; /* the party by which it waits for `to`; 0: that session is within it */
};

struct circle_search {
	struct party *parties;
	uint32_t party_count, party_room, linked;
	struct vertex *vertices;
	uint32_t vertex_count, vertex_room;
	uint32_t *table; /* vertices by the hash of their sessions; 2 * vertex_room places */
	bool left_out;
	uint32_t root, top;      /* the ends of the path */
	uint32_t begin, checked; /* the first vertex of a circle, and the one to check next */
	bool stands;
	struct board_circle circle;
};

struct circle_search *circle_search_new(const struct cell *cell)
{
	struct circle_search *s = mem_zalloc(sizeof(*s));
	const uint64_t waiters = cell_lock_totals(cell).waiters;

	s->party_count = s->linked = s->vertex_count = 1;
	s->vertex_room = SESSIONS_SPARE + (waiters > 0 ? (uint32_t)cell_session_count(cell) : 0);
	s->vertices = mem_realloc_array(NULL, s->vertex_room, sizeof(*s->vertices));
	s->table = mem_zalloc(2 * sizeof(*s->table) * s->vertex_room);
	return s;
}

void circle_search_free(struct circle_search *s)
{
	if (s == NULL)
		return;
	free(s->parties);
	free(s->vertices);
	free(s->table);
	free(s);
}

bool circle_search_is_whole(const struct circle_search *s)
{
	return !s->left_out;
}

/* ---- the copy ------------------------------------------------------------------------------- */

bool circle_search_add(struct circle_search *s, const struct lock *l)
{
	const uint32_t first = s->party_count, end = first + l->holder_count + l->waiter_count;
	struct party p = {.instance = l->instance,
			  .first = first,
			  .next_for = {first, first},
			  .holds = true,
			  .exclusive = l->mode == LOCK_EXCLUSIVE};

	if (end > BOARD_PARTIES_MAX + 1) {
		s->left_out = true;
		return false;
	}
	if (end > s->party_room) {
		s->party_room = 2 * end;
		s->parties = mem_realloc_array(s->parties, s->party_room, sizeof(p));
	}
	for (uint32_t i = 0; i < l->holder_count; i++) {
		p.session = l->holders[i].session;
		p.since = l->holders[i].grant;
		s->parties[s->party_count++] = p;
	}
	p.holds = false;
	for (uint32_t i = 0; i < l->waiter_count; i++) {
		p.session = l->waiters[i].session;
		p.since.revision = l->waiters[i].ticket;
		p.exclusive = l->waiters[i].mode == LOCK_EXCLUSIVE;
		if (!l->waiters[i].probe)
			s->parties[s->party_count++] = p;
	}
	return true;
}

/* Finds or makes the vertex of a session. Returns 0 if there is no room. */
static uint32_t vertex_of(struct circle_search *s, struct session_id id)
{
	const uint32_t places = 2 * s->vertex_room;
	uint32_t at = (uint32_t)((id.n * UINT64_C(0x9e3779b97f4a7c15)) >> 32) % places;

	while (s->table[at] != 0 && s->vertices[s->table[at]].session.n != id.n)
		at = (at + 1) % places;
	if (s->table[at] == 0 && s->vertex_count == s->vertex_room) {
		s->left_out = true;
	} else if (s->table[at] == 0) {
		s->vertices[s->vertex_count] = (struct vertex){.session = id};
		s->table[at] = s->vertex_count++;
	}
	return s->table[at];
}

/* Lets the sessions around a new vertex wait for it. `known` is the first new vertex. */
static void link_outer(struct circle_search *s, const struct cell *cell, uint32_t inner,
		       uint32_t known)
{
	uint64_t around[CELL_WITHIN_MAX];
	const uint32_t count = cell_sessions_around(cell, s->vertices[inner].session, around);

	for (uint32_t i = 0; i < count && inner >= known; i++) {
		const uint32_t outer = vertex_of(s, (struct session_id){around[i]});

		if (outer == 0)
			return;
		s->vertices[inner].next_inner = s->vertices[outer].inner;
		s->vertices[outer].inner = inner;
		inner = outer;
	}
}

static void link_party(struct circle_search *s, const struct cell *cell, uint32_t at)
{
	const uint32_t known = s->vertex_count;
	struct party *p = &s->parties[at];
	struct vertex *v;

	p->vertex = vertex_of(s, p->session);
	if (p->vertex == 0)
		return;
	if (p->vertex >= known)
		link_outer(s, cell, p->vertex, known);
	v = &s->vertices[p->vertex];
	/* A session that is further ahead in the same lock waits for no one there. */
	if (!p->holds && v->last_lock != p->first) {
		p->next_wait = v->wait;
		v->wait = at;
	}
	v->last_lock = p->first;
}

/* ---- the search ----------------------------------------------------------------------------- */

static void follow(struct circle_search *s, uint32_t to, uint32_t behind)
{
	struct vertex *next = &s->vertices[to];

	s->vertices[s->top].to = to;
	s->vertices[s->top].behind = behind;
	if (next->state == ON_PATH) {
		s->begin = s->checked = to;
		s->stands = true;
		s->circle = (struct board_circle){0};
		s->top = next->from;
	} else {
		next->state = ON_PATH;
		next->from = s->top;
		s->top = to;
	}
}

static void follow_wait(struct circle_search *s, struct vertex *v)
{
	const struct party *w = &s->parties[v->wait];
	uint32_t *next = &s->parties[w->first].next_for[w->exclusive];
	const struct party *p = &s->parties[*next];

	if (*next >= v->wait)
		v->wait = w->next_wait;
	else if (p->vertex == 0 || s->vertices[p->vertex].state == DONE ||
		 !(w->exclusive || p->exclusive))
		++*next;
	else
		follow(s, p->vertex, *next);
}

static void go_deeper(struct circle_search *s)
{
	struct vertex *v = &s->vertices[s->top];

	if (v->wait != 0) {
		follow_wait(s, v);
	} else if (v->inner == 0) {
		v->state = DONE;
		s->top = v->from;
	} else if (s->vertices[v->inner].state == DONE) {
		v->inner = s->vertices[v->inner].next_inner;
	} else {
		follow(s, v->inner, 0);
	}
}

/* ---- a circle is compared with the cell ----------------------------------------------------- */

static int ticket_compare(const void *key, const void *element)
{
	const uint64_t a = ((const struct party *)key)->since.revision.n;
	const uint64_t b = ((const struct lock_waiter *)element)->ticket.n;

	return a < b ? -1 : a > b;
}

/* Returns NULL if the party waits no more. */
static const struct lock_waiter *waiter_now(const struct cell *cell, const struct party *p)
{
	const struct node *n = cell_node(cell, p->instance);

	if (n == NULL || n->lock == NULL || n->lock->waiter_count == 0)
		return NULL;
	return bsearch(p, n->lock->waiters, n->lock->waiter_count, sizeof(struct lock_waiter),
		       ticket_compare);
}

/* Returns since when the session waits for the next one; -1: it does so no more. */
static int64_t link_since_unix_ms(const struct circle_search *s, const struct cell *cell,
				  const struct vertex *v)
{
	const struct party *p = &s->parties[v->behind];
	const struct lock_waiter *w;

	if (v->behind == 0) {
		const struct session *inner = cell_session(cell, s->vertices[v->to].session);

		return inner != NULL && cell_session(cell, v->session) != NULL
			       ? inner->created_unix_ms
			       : -1;
	}
	if (p->holds ? cell_grant_session(cell, p->instance, p->since).n == 0
		     : waiter_now(cell, p) == NULL)
		return -1;
	w = waiter_now(cell, &s->parties[v->wait]);
	return w != NULL ? w->since_unix_ms : -1;
}

/* Takes one session of a circle from the path. Returns true at the end of a circle that stands. */
static bool check_link(struct circle_search *s, const struct cell *cell)
{
	struct vertex *v = &s->vertices[s->checked];
	struct board_circle *c = &s->circle;
	const int64_t since_unix_ms = link_since_unix_ms(s, cell, v);
	struct board_link link = {.session = v->session};

	if (v->behind != 0) {
		link.instance = s->parties[v->behind].instance;
		link.queued = !s->parties[v->behind].holds;
	}
	if (c->length < BOARD_LINKS_MAX)
		c->links[c->length] = link;
	c->length++;
	if (since_unix_ms > c->since_unix_ms)
		c->since_unix_ms = since_unix_ms;
	s->stands = s->stands && since_unix_ms >= 0;
	v->state = DONE;
	s->checked = v->to != s->begin ? v->to : 0;
	return s->checked == 0 && s->stands;
}

enum circle_step circle_search_step(struct circle_search *s, const struct cell *cell,
				    struct board_circle *ret_circle)
{
	if (s->linked < s->party_count) {
		link_party(s, cell, s->linked++);
	} else if (s->checked != 0) {
		if (!check_link(s, cell))
			return CIRCLE_GOES_ON;
		*ret_circle = s->circle;
		return CIRCLE_FOUND;
	} else if (s->top != 0) {
		go_deeper(s);
	} else if (s->root + 1 == s->vertex_count) {
		return CIRCLE_NO_MORE;
	} else if (s->vertices[++s->root].state == NEW) {
		s->vertices[s->root].state = ON_PATH;
		s->top = s->root;
	}
	return CIRCLE_GOES_ON;
}
