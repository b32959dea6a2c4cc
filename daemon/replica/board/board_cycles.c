#include "replica/board/board_cycles.h"

#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "base/os/thread.h"
#include "admin/deadlocks/wait_graph.h"

/* The search of so many parties is shorter than a step of the board, and needs no thread. */
#define PARTIES_WITHOUT_THREAD 1024u

/* A holder or a waiter, at the same position as in the graph. */
struct party {
	struct session_id session;
	uint64_t instance;
	struct grant since; /* the grant of a holder; for a waiter its ticket, as the revision */
	int64_t since_unix_ms;
	bool holds, exclusive, first;
};

struct cycle_search {
	struct party *parties; /* owned */
	uint32_t party_count, party_room;
	int64_t began_unix_ms;
	bool left_out, begun, yields_own;
	struct wait_graph graph; /* belongs to the search from `begun` until `searched` */
	atomic_bool searched;
	atomic_uint owners;       /* the board, and the thread while it runs */
	uint32_t checked;         /* cycles that were compared with the cell */
	struct board_cycle cycle; /* the next one, as far as it was compared */
};

struct cycle_search *cycle_search_new(int64_t now_unix_ms)
{
	struct cycle_search *s = mem_zalloc(sizeof(*s));

	atomic_store(&s->owners, 1);
	s->began_unix_ms = now_unix_ms;
	return s;
}

void cycle_search_free(struct cycle_search *s)
{
	if (s == NULL || atomic_fetch_sub(&s->owners, 1) > 1)
		return;
	wait_graph_release(&s->graph);
	free(s->parties);
	free(s);
}

bool cycle_search_is_whole(const struct cycle_search *s)
{
	return !s->left_out;
}

/* ---- the copy, and its search --------------------------------------------------------------- */

bool cycle_search_add(struct cycle_search *s, const struct cell *cell, const struct lock *l)
{
	const uint32_t first = s->party_count, end = first + l->holder_count + l->waiter_count;
	struct party p = {.instance = l->instance,
			  .holds = true,
			  .exclusive = l->mode == LOCK_EXCLUSIVE};

	if (end > BOARD_PARTIES_MAX) {
		s->left_out = true;
		return false;
	}
	if (end > s->party_room) {
		s->party_room = 2 * end;
		s->parties = mem_realloc_array(s->parties, s->party_room, sizeof(p));
	}
	for (uint32_t i = 0; i < l->holder_count; i++) {
		p.session = lock_holder_at(l, i)->session;
		p.since = lock_holder_at(l, i)->grant;
		p.since_unix_ms = lock_holder_at(l, i)->since_unix_ms;
		s->parties[s->party_count++] = p;
	}
	p.holds = false;
	for (uint32_t i = 0; i < l->waiter_count; i++) {
		p.session = lock_waiter_at(l, i)->session;
		p.since.revision = lock_waiter_at(l, i)->ticket;
		p.since_unix_ms = lock_waiter_at(l, i)->since_unix_ms;
		p.exclusive = lock_waiter_at(l, i)->mode == LOCK_EXCLUSIVE;
		if (!cell_waiter_is_passive(cell, l, lock_waiter_at(l, i)))
			s->parties[s->party_count++] = p;
	}
	if (s->party_count > first)
		s->parties[first].first = true;
	return true;
}

static void graph_add(struct cycle_search *s, const struct cell *cell, const struct party *p)
{
	const struct graph_party party = {.since_unix_ms = p->since_unix_ms,
					  .is_first = p->first,
					  .is_exclusive = p->exclusive,
					  .holds = p->holds,
					  .is_doubted = p->since_unix_ms >
							s->began_unix_ms - WAIT_GRAPH_PERSIST_MS};
	uint64_t around[CELL_WITHIN_MAX];
	const uint32_t count = cell_sessions_around(cell, p->session, around);

	wait_graph_add(&s->graph, party, p->session, around, count);
}

static void search(struct cycle_search *s)
{
	wait_graph_seal(&s->graph);
	wait_graph_find_cycles(&s->graph);
	wait_graph_find_own_cycles(&s->graph);
	atomic_store(&s->searched, true);
}

static void *search_main(void *argument)
{
	pthread_setname_np(pthread_self(), "deadlocks");
	search(argument);
	cycle_search_free(argument);
	return NULL;
}

static void search_begin(struct cycle_search *s)
{
	s->begun = true;
	if (s->party_count <= PARTIES_WITHOUT_THREAD) {
		search(s);
		return;
	}
	atomic_store(&s->owners, 2);
	if (!thread_begin(search_main, s, NULL)) {
		/* The page says that the search is incomplete; the loop must not stall for it. */
		atomic_store(&s->owners, 1);
		atomic_store(&s->searched, true);
		s->left_out = true;
	}
}

/* ---- a cycle is compared with the cell ------------------------------------------------------ */

/* Returns NULL if the party waits no more. */
static const struct lock_waiter *waiter_now(const struct cell *cell, const struct party *p)
{
	const struct node *n = cell_node(cell, p->instance);
	const struct lock_waiter *w;
	uint32_t at;

	if (n == NULL || n->lock == NULL)
		return NULL;
	at = lock_waiters_before(n->lock, p->since.revision);
	w = at < n->lock->waiter_count ? lock_waiter_at(n->lock, at) : NULL;
	return w != NULL && w->ticket.n == p->since.revision.n ? w : NULL;
}

/* Returns whether a session of the cycle still waits for the next one. */
static bool link_stands(const struct cycle_search *s, const struct cell *cell,
			const struct graph_link *link, const struct graph_link *next)
{
	const struct party *p;

	if (link->waiter == GRAPH_NONE) {
		const struct session_id outer = {s->graph.sessions[link->session].id};
		const struct session *inner = cell_session(
			cell, (struct session_id){s->graph.sessions[next->session].id});

		return inner != NULL && cell_session(cell, outer) != NULL;
	}
	p = &s->parties[link->blocker];
	if (p->holds ? cell_grant_session(cell, p->instance, p->since).n == 0
		     : waiter_now(cell, p) == NULL)
		return false;
	return waiter_now(cell, &s->parties[link->waiter]) != NULL;
}

/* Copies the owner text of a holder or waiter, unless the link has one. */
static void note_owner(const struct cycle_search *s, const struct cell *cell, uint32_t party,
		       struct board_link *link)
{
	const struct party *p = party != GRAPH_NONE ? &s->parties[party] : NULL;
	const struct lock_waiter *w = p != NULL && !p->holds ? waiter_now(cell, p) : NULL;
	struct bytes owner = w != NULL ? w->owner : BYTES_NONE;

	if (p != NULL && p->holds && cell_grant_session(cell, p->instance, p->since).n != 0) {
		const struct lock *l = cell_node(cell, p->instance)->lock;

		owner = lock_holder_at(l, lock_holders_until(l, p->since) - 1)->owner;
	}
	if (link->owner_size > 0 || owner.size == 0 || owner.size > sizeof(link->owner))
		return;
	memcpy(link->owner, owner.data, owner.size);
	link->owner_size = (uint32_t)owner.size;
}

/* Compares the next link. Returns true at the end of a cycle that still stands. */
static bool check_link(struct cycle_search *s, const struct cell *cell,
		       struct board_cycle *ret_cycle)
{
	const struct graph_cycle *found = &(s->yields_own ? s->graph.own_cycles
							  : s->graph.cycles)[s->checked];
	struct board_cycle *c = &s->cycle;
	const struct graph_link *link = &found->links[c->length];
	const bool stands = link_stands(s, cell, link,
					&found->links[(c->length + 1) % found->length]);
	struct board_link shown = {.session = {s->graph.sessions[link->session].id}};

	if (link->blocker != GRAPH_NONE) {
		shown.instance = s->parties[link->blocker].instance;
		shown.queued = !s->parties[link->blocker].holds;
	}
	if (c->length < BOARD_LINKS_MAX) {
		note_owner(s, cell, link->waiter, &shown);
		note_owner(s, cell,
			   found->links[(c->length + found->length - 1) % found->length].blocker,
			   &shown);
		c->links[c->length] = shown;
	}
	c->since_unix_ms = found->since_unix_ms;
	if (++c->length < found->length && stands)
		return false;
	*ret_cycle = *c;
	*c = (struct board_cycle){0};
	s->checked++;
	return stands;
}

void cycle_search_turn_to_own(struct cycle_search *s)
{
	s->yields_own = true;
	s->checked = 0;
}

enum cycle_step cycle_search_step(struct cycle_search *s, const struct cell *cell,
				  struct board_cycle *ret_cycle)
{
	if (!s->begun && s->graph.party_count < s->party_count)
		graph_add(s, cell, &s->parties[s->graph.party_count]);
	else if (!s->begun)
		search_begin(s);
	else if (!atomic_load(&s->searched))
		return CYCLE_WAITS;
	else if (s->checked == (s->yields_own ? s->graph.own_cycle_count : s->graph.cycle_count))
		return CYCLE_NO_MORE;
	else if (check_link(s, cell, ret_cycle))
		return CYCLE_FOUND;
	return CYCLE_GOES_ON;
}
