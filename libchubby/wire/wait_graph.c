/* Makes the graph from a listing of locks. wait_cycles.c searches it. */
#include "wire/wait_graph.h"

#include "base/table.h"

/* ---- sessions and parties ------------------------------------------------------------------- */

struct known_session {
	uint64_t id;
	uint32_t index, last_party;
	const struct wire_lock_status *last_lock; /* of its last party that is no probe */
	UT_hash_handle hh;
};

struct builder {
	struct wait_graph *graph;
	struct known_session *table; /* owns its entries */
	uint32_t session_room;
};

static struct known_session *session_of(struct builder *b, uint64_t id)
{
	struct wait_graph *g = b->graph;
	struct known_session *s;

	HASH_FIND(hh, b->table, &id, sizeof(id), s);
	if (s != NULL)
		return s;
	if (g->session_count == b->session_room) {
		b->session_room = 2 * b->session_room + 16;
		g->sessions = mem_realloc_array(g->sessions, b->session_room, sizeof(*g->sessions));
	}
	s = mem_alloc(sizeof(*s));
	*s = (struct known_session){.id = id,
				    .index = g->session_count++,
				    .last_party = GRAPH_NONE};
	HASH_ADD(hh, b->table, id, sizeof(s->id), s);
	g->sessions[s->index] = (struct graph_session){.id = id,
						       .first_party = GRAPH_NONE,
						       .outer = GRAPH_NONE};
	return s;
}

static void outer_sessions_add(struct builder *b, uint32_t inner, const struct wire_lock_party *who)
{
	for (uint32_t i = 0; i < who->within_count; i++) {
		const uint32_t outer = session_of(b, who->within[i])->index;

		if (outer != inner)
			b->graph->sessions[inner].outer = outer;
		inner = outer;
	}
}

static void party_add(struct builder *b, const struct wire_lock_status *lock,
		      const struct wire_lock_party *who, bool holds)
{
	struct known_session *s = session_of(b, who->session.n);
	struct wait_graph *g = b->graph;
	const uint32_t at = g->party_count++;

	g->parties[at] = (struct graph_party){.lock = lock,
					      .who = who,
					      .session = s->index,
					      .next_of_session = GRAPH_NONE,
					      .holds = holds,
					      .takes_turns = !holds && s->last_lock == lock};
	if (s->last_party == GRAPH_NONE)
		g->sessions[s->index].first_party = at;
	else
		g->parties[s->last_party].next_of_session = at;
	s->last_party = at;
	if (!who->probe)
		s->last_lock = lock;
	outer_sessions_add(b, s->index, who);
}

void wait_graph_init(struct wait_graph *g, const struct wire_lock_status *locks, size_t count)
{
	struct builder b = {.graph = g};
	struct known_session *s, *next;
	size_t parties = 0;

	for (size_t i = 0; i < count; i++)
		parties += locks[i].holder_count + locks[i].shown_waiter_count;
	*g = (struct wait_graph){.parties = mem_realloc_array(NULL, parties, sizeof(*g->parties))};
	for (size_t i = 0; i < count; i++) {
		for (uint32_t k = 0; k < locks[i].holder_count; k++)
			party_add(&b, &locks[i], &locks[i].holders[k], true);
		for (uint32_t k = 0; k < locks[i].shown_waiter_count; k++)
			party_add(&b, &locks[i], &locks[i].waiters[k], false);
	}
	s = b.table;
	HASH_CLEAR(hh, b.table);
	for (; s != NULL; s = next) {
		next = s->hh.next;
		free(s);
	}
}

void wait_graph_release(struct wait_graph *g)
{
	for (uint32_t i = 0; i < g->circle_count; i++)
		free(g->circles[i].links);
	free(g->circles);
	free(g->parties);
	free(g->sessions);
	*g = (struct wait_graph){0};
}

/* ---- two listings --------------------------------------------------------------------------- */

/* Names one grant or one wait. Shared holders have the same token, so the time is a part of it. */
struct party_key {
	uint64_t session, handle, token, ticket;
	int64_t since_unix_ms;
};

struct known_party {
	struct party_key key;
	bool takes_turns;
	UT_hash_handle hh;
};

static struct party_key key_of(const struct wire_lock_party *p)
{
	return (struct party_key){p->session.n, p->handle.n, p->fencing_token, p->ticket,
				  p->since_unix_ms};
}

void wait_graph_confirm(struct wait_graph *g, const struct wait_graph *earlier)
{
	struct known_party *all = mem_realloc_array(NULL, earlier->party_count, sizeof(*all));
	struct known_party *table = NULL, *found;

	for (uint32_t i = 0; i < earlier->party_count; i++) {
		all[i] = (struct known_party){.key = key_of(earlier->parties[i].who),
					      .takes_turns = earlier->parties[i].takes_turns};
		HASH_ADD(hh, table, key, sizeof(all[i].key), &all[i]);
	}
	for (uint32_t i = 0; i < g->party_count; i++) {
		struct graph_party *p = &g->parties[i];
		const struct party_key key = key_of(p->who);

		HASH_FIND(hh, table, &key, sizeof(key), found);
		p->is_doubted = found == NULL || found->takes_turns != p->takes_turns;
	}
	HASH_CLEAR(hh, table);
	free(all);
}
