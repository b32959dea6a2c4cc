#include "replica/board/board_json.h"

#include <inttypes.h>
#include <stdlib.h>

#include "base/check.h"
#include "base/formats/json.h"

#define HOLDS_SHOWN 4
#define AWAITED_STEPS 128 /* to find what one holder waits for */

static const char *mode_name(enum lock_mode mode)
{
	return mode == LOCK_EXCLUSIVE ? "exclusive" : mode == LOCK_SHARED ? "shared" : "free";
}

/* The stored clock advances once a second, which is precise enough for the page. */
static bool add_claim(struct buffer *b, const struct cell *cell, const struct cell_claim *claim)
{
	const int64_t left_ms = claim->deadline_ms - cell_meta(cell)->claim_clock_ms;

	return json_add(b, ",\"claim\":true,\"claim_left_ms\":%" PRId64, left_ms > 0 ? left_ms : 0);
}

bool board_add_session(struct buffer *b, const struct cell *cell, struct session_id id)
{
	const struct session *s = cell_session(cell, id);

	if (!json_add(b, "{\"session\":%" PRIu64, id.n))
		return false;
	if (s == NULL)
		return true;
	if (s->claim != NULL && !add_claim(b, cell, s->claim))
		return false;
	return json_add(b, ",\"pid\":%u,\"host\":", s->pid) && json_text(b, s->host) &&
	       json_add(b, ",\"command\":") && json_text(b, command_for_display(s->command)) &&
	       json_add(b, ",\"principal\":") && json_text(b, s->principal);
}

bool board_add_party(struct buffer *b, const struct cell *cell, const struct master *master,
		     struct session_id id, struct bytes owner)
{
	struct census_lease lease;

	if (!board_add_session(b, cell, id) || !board_add_owner(b, owner))
		return false;
	return master == NULL || !master_lease_of(master, id, &lease) ||
	       json_add(b, ",\"overdue_ms\":%" PRId64 ",\"expires_in_ms\":%" PRId64,
			lease.overdue_ns / NS_PER_MS, lease.expires_in_ns / NS_PER_MS);
}

bool board_add_hold(struct buffer *b, struct master *master, const struct node *n,
		    const struct lock_holder *h)
{
	const struct node *awaited = master != NULL ? master_holder_awaits(master, n, h->session,
									   AWAITED_STEPS)
						    : NULL;

	return json_add(b, ",\"since\":%" PRId64 ",\"lock_delay_ms\":%" PRId64, h->since_unix_ms,
			h->lock_delay_ns / NS_PER_MS) &&
	       (awaited == NULL ||
		(json_add(b, ",\"awaited_path\":") && board_add_path(b, awaited)));
}

bool board_add_delay(struct buffer *b, const struct master *master, const struct node *n)
{
	if (n == NULL || n->lock->delay_ns <= 0)
		return true;
	return json_add(b, ",\"lock_delay_ms\":%" PRId64, n->lock->delay_ns / NS_PER_MS) &&
	       (master == NULL || json_add(b, ",\"lock_delay_left_ms\":%" PRId64,
					   master_lock_delay_left_ns(master, n) / NS_PER_MS));
}

bool board_add_session_row(struct buffer *b, const struct cell *cell, const struct master *master,
			   const struct session *s)
{
	return board_add_party(b, cell, master, s->id, BYTES_NONE) &&
	       json_add(b, ",\"lock_count\":%u,\"lease_ms\":%" PRId64 ",\"since\":%" PRId64,
			s->lock_count, s->lease_ns / NS_PER_MS, s->created_unix_ms);
}

bool board_add_refusal(struct buffer *b, const char *trouble)
{
	return json_add(b, "{\"error\":") && json_text(b, bytes_of_text(trouble)) &&
	       json_add(b, "}\n");
}

bool board_add_owner(struct buffer *b, struct bytes owner)
{
	return owner.size == 0 || (json_add(b, ",\"owner\":") && json_text(b, owner));
}

bool board_add_path(struct buffer *b, const struct node *n)
{
	uint8_t text[CELL_PATH_MAX_BYTES];

	return json_text(b, n != NULL ? path_alias(n->path, n->instance, text) : BYTES_NONE);
}

bool board_add_full_path(struct buffer *b, const struct cell *cell, const struct node *n)
{
	uint8_t text[CELL_PATH_MAX_BYTES];
	const struct bytes path = path_alias(n->path, n->instance, text);
	const struct bytes name = cell_meta(cell)->name;
	char *full = mem_format("/ls/%.*s%.*s", (int)name.size, (const char *)name.data,
				path.size > 1 ? (int)path.size : 0, (const char *)path.data);
	const bool fits = json_add(b, ",\"full_path\":") && json_text(b, bytes_of_text(full));

	free(full);
	return fits;
}

static bool holds(const struct lock *l, struct session_id session)
{
	for (uint32_t i = 0; i < l->holder_count && i < BOARD_HOLDERS_SHOWN; i++) {
		if (lock_holder_at(l, i)->session.n == session.n)
			return true;
	}
	return false;
}

/* Adds some of the locks that a waiter already has. */
static bool add_holds(struct buffer *b, const struct cell *cell, struct session_id id)
{
	const struct session *s = cell_session(cell, id);
	const struct node *listed[HOLDS_SHOWN];
	uint32_t shown = 0;
	bool fits = json_add(b, ",\"holds\":[");

	for (uint32_t i = 0; s != NULL && fits && i < s->lock_count && i < 4 * HOLDS_SHOWN; i++) {
		const struct node *n = cell_node(cell, s->locks[i]);
		uint32_t k = 0;

		/* A session has an entry for each of its holds and waits, even of one lock. */
		while (k < shown && listed[k] != n)
			k++;
		if (k < shown || n == NULL || n->lock == NULL || !holds(n->lock, id) ||
		    shown == HOLDS_SHOWN)
			continue;
		listed[shown] = n;
		fits = json_add(b, shown++ > 0 ? "," : "") && board_add_path(b, n);
	}
	return fits && json_add(b, "]");
}

/* Returns whether the session of a waiter holds the lock, or is further ahead in its queue. */
static bool is_second(const struct cell *cell, const struct lock *l, uint32_t position)
{
	const struct session *s = cell_session(cell, lock_waiter_at(l, position)->session);

	if (s == NULL || s->lock_count < 2)
		return false;
	for (uint32_t i = 0; i < position; i++) {
		if (lock_waiter_at(l, i)->session.n == s->id.n && !lock_waiter_at(l, i)->probe)
			return true;
	}
	for (uint32_t i = 0; i < l->holder_count; i++) {
		if (lock_holder_at(l, i)->session.n == s->id.n)
			return true;
	}
	return false;
}

/* Adds what the page needs to know for whom a waiter waits, and who waits for it. */
static bool add_wait(struct buffer *b, const struct cell *cell, const struct lock *l,
		     uint32_t position)
{
	const struct lock_waiter *w = lock_waiter_at(l, position);
	uint64_t around[CELL_WITHIN_MAX];
	const uint32_t count = cell_sessions_around(cell, w->session, around);
	bool fits = json_add(b, ",\"second\":%s,\"within\":[",
			     is_second(cell, l, position) ? "true" : "false");

	for (uint32_t i = 0; fits && i < count; i++)
		fits = json_add(b, "%s%" PRIu64, i > 0 ? "," : "", around[i]);
	return fits && json_add(b, "]");
}

/* Which holders and waiters of a lock are written, and how. */
struct lock_form {
	uint32_t first, holders, waiters;
	bool in_recipe, for_graph;
	struct master *master;
};

static bool add_lock(struct buffer *b, const struct cell *cell, const struct node *n,
		     struct lock_form f)
{
	const struct lock *l = n->lock;
	bool fits = json_add(b, "{\"path\":") && board_add_path(b, n) &&
		    board_add_full_path(b, cell, n) && board_add_delay(b, f.master, n) &&
		    json_add(b, ",\"in_recipe\":%s", f.in_recipe ? "true" : "false") &&
		    json_add(b,
			     ",\"mode\":\"%s\",\"token\":%" PRIu64 ",\"delayed\":%s,"
			     "\"holder_count\":%u,\"waiter_count\":%u,\"holders\":[",
			     mode_name(l->mode), l->holder_count > 0 ? l->period.n : 0,
			     l->delay_ns > 0 ? "true" : "false", l->holder_count, l->waiter_count);

	for (uint32_t i = f.first; fits && i < l->holder_count && i - f.first < f.holders; i++) {
		const struct lock_holder *h = lock_holder_at(l, i);

		fits = json_add(b, i > f.first ? "," : "") &&
		       board_add_party(b, cell, f.master, h->session, h->owner) &&
		       board_add_hold(b, f.master, n, h) && json_add(b, "}");
	}
	fits = fits && json_add(b, "],\"waiters\":[");
	for (uint32_t i = f.first; fits && i < l->waiter_count && i - f.first < f.waiters; i++) {
		const struct lock_waiter *w = lock_waiter_at(l, i);

		fits = json_add(b, i > f.first ? "," : "") &&
		       board_add_party(b, cell, f.master, w->session, w->owner) &&
		       add_holds(b, cell, w->session) &&
		       (!f.for_graph || add_wait(b, cell, l, i)) &&
		       json_add(b, ",\"probe\":%s", w->probe ? "true" : "false") &&
		       json_add(b, ",\"standby\":%s",
				cell_waiter_is_passive(cell, l, w) ? "true" : "false") &&
		       json_add(b, ",\"mode\":\"%s\",\"since\":%" PRId64 "}", mode_name(w->mode),
				w->since_unix_ms);
	}
	return fits && json_add(b, "]}");
}

static struct lock_form graph_form(struct master *master, bool in_recipe)
{
	return (struct lock_form){.holders = BOARD_HOLDERS_SHOWN,
				  .waiters = BOARD_WAITERS_SHOWN,
				  .in_recipe = in_recipe,
				  .for_graph = true,
				  .master = master};
}

bool board_add_lock(struct buffer *b, const struct cell *cell, const struct node *n, bool in_recipe)
{
	return add_lock(b, cell, n, graph_form(NULL, in_recipe));
}

bool board_add_recipe_lock(struct buffer *b, const struct cell *cell, struct master *master,
			   const struct node *n)
{
	return add_lock(b, cell, n, graph_form(master, true));
}

bool board_add_lock_part(struct buffer *b, const struct cell *cell, struct master *master,
			 const struct node *n, uint32_t first, uint32_t count)
{
	return add_lock(b, cell, n,
			(struct lock_form){.first = first,
					   .holders = count,
					   .waiters = count,
					   .master = master});
}
