/* Makes the graph from holders and waiters. wait_cycles.c searches it. */
#include "admin/deadlocks/wait_graph.h"

#include "base/table.h"
#include "base/time.h"

/* ---- sessions and parties ------------------------------------------------------------------- */

struct known_session {
	uint64_t id;
	uint32_t index, last_party;
	uint32_t last_lock; /* counted from 1; of its last party that is no probe */
	UT_hash_handle hh;
};

static struct known_session *session_of(struct wait_graph *g, uint64_t id)
{
	struct known_session *s;

	HASH_FIND(hh, g->known, &id, sizeof(id), s);
	if (s != NULL)
		return s;
	GROW(g->sessions, g->session_count, g->session_room);
	s = mem_alloc(sizeof(*s));
	*s = (struct known_session){.id = id,
				    .index = g->session_count++,
				    .last_party = GRAPH_NONE};
	HASH_ADD(hh, g->known, id, sizeof(s->id), s);
	g->sessions[s->index] = (struct graph_session){.id = id,
						       .first_party = GRAPH_NONE,
						       .outer = GRAPH_NONE};
	return s;
}

void wait_graph_add(struct wait_graph *g, struct graph_party party, struct session_id session,
		    const uint64_t *within, uint32_t within_count)
{
	struct known_session *s = session_of(g, session.n);
	const uint32_t at = g->party_count++;

	GROW(g->parties, at, g->party_room);
	g->lock_count += party.is_first;
	party.session = s->index;
	party.lock_number = g->lock_count;
	party.next_of_session = GRAPH_NONE;
	party.takes_turns = !party.holds && s->last_lock == g->lock_count;
	g->parties[at] = party;
	if (s->last_party == GRAPH_NONE)
		g->sessions[s->index].first_party = at;
	else
		g->parties[s->last_party].next_of_session = at;
	s->last_party = at;
	if (!party.is_probe)
		s->last_lock = g->lock_count;
	for (uint32_t i = 0, inner = s->index; i < within_count; i++) {
		const uint32_t outer = session_of(g, within[i])->index;

		if (outer != inner)
			g->sessions[inner].outer = outer;
		inner = outer;
	}
}

void wait_graph_seal(struct wait_graph *g)
{
	struct known_session *s = g->known, *next;

	HASH_CLEAR(hh, g->known);
	for (; s != NULL; s = next) {
		next = s->hh.next;
		free(s);
	}
}

static void listed_add(struct wait_graph *g, const struct wire_lock_status *lock, uint32_t position)
{
	const bool holds = position < lock->holder_count;
	const struct wire_lock_party *who = holds ? &lock->holders[position]
						  : &lock->waiters[position - lock->holder_count];
	const struct graph_party party = {.lock = lock,
					  .who = who,
					  .since_unix_ms = who->since_unix_ms,
					  .is_first = position == 0,
					  .is_exclusive = who->mode == WIRE_LOCK_EXCLUSIVE,
					  .is_probe = who->probe,
					  .holds = holds};

	wait_graph_add(g, party, who->session, who->within, who->within_count);
}

void wait_graph_init(struct wait_graph *g, const struct wire_lock_status *locks, size_t count)
{
	*g = (struct wait_graph){0};
	for (size_t i = 0; i < count; i++) {
		for (uint32_t k = 0; k < locks[i].holder_count + locks[i].shown_waiter_count; k++)
			listed_add(g, &locks[i], k);
	}
	wait_graph_seal(g);
}

void wait_graph_release(struct wait_graph *g)
{
	wait_graph_seal(g);
	for (uint32_t i = 0; i < g->cycle_count; i++)
		free(g->cycles[i].links);
	for (uint32_t i = 0; i < g->own_cycle_count; i++)
		free(g->own_cycles[i].links);
	free(g->cycles);
	free(g->own_cycles);
	free(g->parties);
	free(g->sessions);
	*g = (struct wait_graph){0};
}

/* ---- two listings --------------------------------------------------------------------------- */

int64_t wait_graph_persist_in_ms(const struct wait_graph *g, int64_t now_unix_ms)
{
	int64_t age_ms = WAIT_GRAPH_PERSIST_MS;

	for (uint32_t i = 0; i < g->party_count; i++)
		age_ms = time_earlier(age_ms, now_unix_ms - g->parties[i].since_unix_ms);
	return WAIT_GRAPH_PERSIST_MS - time_later(age_ms, 0);
}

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
