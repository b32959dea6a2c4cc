/* Picks the locks and sessions of a board and writes them, a little at a time. */
#include "replica/report/board.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "base/formats/json.h"
#include "replica/report/board_cycles.h"

#define HOLDERS_SHOWN 8
#define WAITERS_SHOWN 16
#define HOLDS_SHOWN 4
/* Steps of the search for cycles after which the clock is read again. */
#define SEARCH_PIECE 64
/* Size from which on no cycle or lock is begun. One more and all sessions fit into the rest. */
#define TEXT_ENOUGH_BYTES ((size_t)1 << 20)
#define TEXT_MAX_BYTES ((size_t)4 << 20)

/* Classes of locks; the first is shown first. */
enum weight {
	TANGLED, /* a waiter also holds or awaits other locks, or is within a session */
	AWAITED,
	HELD, /* or in lock-delay */
	WEIGHTS,
};

struct board {
	enum { PICK_AWAITED, PICK_HELD, CYCLES, LOCKS, SESSIONS } stage;
	uint8_t after_path[CELL_NUMBERED_PATH_BYTES]; /* of the lock that was looked at last */
	size_t after_path_size;
	uint32_t looked;             /* locks in this stage */
	uint32_t awaited_count;      /* locks with waiters that were seen */
	struct cycle_search *search; /* owned */
	bool waits;                  /* for its thread: the rest of the step would be wasted */
	uint32_t cycle_count;
	uint64_t after; /* SESSIONS: the last one */
	struct picks {
		uint32_t count;
		uint64_t instances[BOARD_LOCKS_MAX];
	} picks[WEIGHTS];
	uint32_t weight, next; /* LOCKS: the next pick */
	uint32_t written;      /* elements of the present array */
	struct buffer text;
};

struct board *board_new(void)
{
	struct board *b = mem_zalloc(sizeof(*b));

	buffer_init(&b->text, TEXT_MAX_BYTES);
	return b;
}

void board_free(struct board *b)
{
	if (b == NULL)
		return;
	board_forget(b);
	free(b);
}

void board_forget(struct board *b)
{
	buffer_release(&b->text);
	cycle_search_free(b->search);
	*b = (struct board){0};
	buffer_init(&b->text, TEXT_MAX_BYTES);
}

/* ---- picking -------------------------------------------------------------------------------- */

static enum weight weigh(const struct cell *cell, const struct lock *l)
{
	for (uint32_t i = 0; i < l->waiter_count && i < WAITERS_SHOWN; i++) {
		const struct session *s = cell_session(cell, l->waiters[i].session);

		if (s != NULL && (s->lock_count > 1 || s->within.n != 0))
			return TANGLED;
	}
	return AWAITED;
}

static const struct node *next_used(struct board *b, const struct cell *cell, bool awaited)
{
	const struct node *n = cell_used_lock_after(
		cell, (struct bytes){b->after_path, b->after_path_size}, awaited);

	if (n == NULL)
		return NULL;
	CHECK(n->path.size <= sizeof(b->after_path));
	memcpy(b->after_path, n->path.data, n->path.size);
	b->after_path_size = n->path.size;
	b->looked++;
	return n;
}

/* Looks at the next lock with waiters. True: there is no further one, or no room for it. */
static bool pick_awaited(struct board *b, const struct cell *cell)
{
	const struct node *n = next_used(b, cell, true);
	struct picks *p;

	if (b->search == NULL)
		b->search = cycle_search_new();
	if (n == NULL)
		return true;
	p = &b->picks[weigh(cell, n->lock)];
	if (p->count < BOARD_LOCKS_MAX)
		p->instances[p->count++] = n->instance;
	return !cycle_search_add(b->search, n->lock) || b->looked == BOARD_PARTIES_MAX;
}

static bool is_picked(const struct picks *p, uint64_t instance)
{
	for (uint32_t i = 0; i < p->count; i++) {
		if (p->instances[i] == instance)
			return true;
	}
	return false;
}

/* Fills the board with the first locks that are in use. True: it is full, or there are no more. */
static bool pick_held(struct board *b, const struct cell *cell)
{
	const struct node *n = next_used(b, cell, false);
	struct picks *p = &b->picks[HELD];

	if (n == NULL)
		return true;
	if (!is_picked(&b->picks[TANGLED], n->instance) &&
	    !is_picked(&b->picks[AWAITED], n->instance))
		p->instances[p->count++] = n->instance;
	return b->looked == BOARD_LOCKS_MAX;
}

/* ---- writing -------------------------------------------------------------------------------- */

static const char *mode_name(enum lock_mode mode)
{
	return mode == LOCK_EXCLUSIVE ? "exclusive" : mode == LOCK_SHARED ? "shared" : "free";
}

static bool add_session(struct buffer *b, const struct cell *cell, struct session_id id)
{
	const struct session *s = cell_session(cell, id);

	if (!json_add(b, "{\"session\":%" PRIu64, id.n))
		return false;
	if (s == NULL)
		return true;
	return json_add(b, ",\"pid\":%u,\"host\":", s->pid) && json_text(b, s->host) &&
	       json_add(b, ",\"command\":") && json_text(b, command_for_display(s->command)) &&
	       json_add(b, ",\"principal\":") && json_text(b, s->principal);
}

static bool add_owner(struct buffer *b, struct bytes owner)
{
	return owner.size == 0 || (json_add(b, ",\"owner\":") && json_text(b, owner));
}

static bool holds(const struct lock *l, struct session_id session)
{
	for (uint32_t i = 0; i < l->holder_count && i < HOLDERS_SHOWN; i++) {
		if (l->holders[i].session.n == session.n)
			return true;
	}
	return false;
}

/* Adds some of the locks that a waiter already has. */
static bool add_holds(struct buffer *b, const struct cell *cell, struct session_id id)
{
	const struct session *s = cell_session(cell, id);
	uint32_t shown = 0;
	bool fits = json_add(b, ",\"holds\":[");

	for (uint32_t i = 0; s != NULL && fits && i < s->lock_count && i < 4 * HOLDS_SHOWN; i++) {
		const struct node *n = cell_node(cell, s->locks[i]);

		if (n == NULL || n->lock == NULL || !holds(n->lock, id) || shown == HOLDS_SHOWN)
			continue;
		fits = json_add(b, shown++ > 0 ? "," : "") && json_text(b, n->path);
	}
	return fits && json_add(b, "]");
}

/* Returns whether the session of a waiter holds the lock, or is further ahead in its queue. */
static bool is_second(const struct cell *cell, const struct lock *l, uint32_t position)
{
	const struct session *s = cell_session(cell, l->waiters[position].session);

	if (s == NULL || s->lock_count < 2)
		return false;
	for (uint32_t i = 0; i < position; i++) {
		if (l->waiters[i].session.n == s->id.n && !l->waiters[i].probe)
			return true;
	}
	for (uint32_t i = 0; i < l->holder_count; i++) {
		if (l->holders[i].session.n == s->id.n)
			return true;
	}
	return false;
}

/* Adds what the page needs to know for whom a waiter waits, and who waits for it. */
static bool add_wait(struct buffer *b, const struct cell *cell, const struct lock *l,
		     uint32_t position)
{
	const struct lock_waiter *w = &l->waiters[position];
	uint64_t around[CELL_WITHIN_MAX];
	const uint32_t count = cell_sessions_around(cell, w->session, around);
	bool fits = json_add(b, ",\"probe\":%s,\"second\":%s,\"within\":[",
			     w->probe ? "true" : "false",
			     is_second(cell, l, position) ? "true" : "false");

	for (uint32_t i = 0; fits && i < count; i++)
		fits = json_add(b, "%s%" PRIu64, i > 0 ? "," : "", around[i]);
	return fits && json_add(b, "]");
}

static bool add_lock(struct buffer *b, const struct cell *cell, const struct node *n)
{
	const struct lock *l = n->lock;
	bool fits = json_add(b, "{\"path\":") && json_text(b, n->path) &&
		    json_add(b,
			     ",\"mode\":\"%s\",\"token\":%" PRIu64 ",\"delayed\":%s,"
			     "\"holder_count\":%u,\"waiter_count\":%u,\"holders\":[",
			     mode_name(l->mode), l->holder_count > 0 ? l->period.n : 0,
			     l->delay_ns > 0 ? "true" : "false", l->holder_count, l->waiter_count);

	for (uint32_t i = 0; fits && i < l->holder_count && i < HOLDERS_SHOWN; i++) {
		fits = json_add(b, i > 0 ? "," : "") &&
		       add_session(b, cell, l->holders[i].session) &&
		       add_owner(b, l->holders[i].owner) &&
		       json_add(b, ",\"since\":%" PRId64 "}", l->holders[i].since_unix_ms);
	}
	fits = fits && json_add(b, "],\"waiters\":[");
	for (uint32_t i = 0; fits && i < l->waiter_count && i < WAITERS_SHOWN; i++) {
		const struct lock_waiter *w = &l->waiters[i];

		fits = json_add(b, i > 0 ? "," : "") && add_session(b, cell, w->session) &&
		       add_owner(b, w->owner) && add_holds(b, cell, w->session) &&
		       add_wait(b, cell, l, i) &&
		       json_add(b, ",\"mode\":\"%s\",\"since\":%" PRId64 "}", mode_name(w->mode),
				w->since_unix_ms);
	}
	return fits && json_add(b, "]}");
}

/* Takes an element back that does not fit, and returns false. */
static bool add_element(struct board *b, size_t before, bool fits)
{
	if (!fits)
		b->text.size = before;
	else
		b->written++;
	return fits;
}

static bool add_cycle(struct buffer *b, const struct cell *cell, const struct board_cycle *c)
{
	bool fits = json_add(b, "{\"length\":%u,\"since\":%" PRId64 ",\"links\":[", c->length,
			     c->since_unix_ms);

	for (uint32_t i = 0; fits && i < c->length && i < BOARD_LINKS_MAX; i++) {
		const struct board_link *link = &c->links[i];
		const struct node *n = link->instance != 0 ? cell_node(cell, link->instance) : NULL;

		fits = json_add(b, i > 0 ? "," : "") && add_session(b, cell, link->session);
		if (fits && link->instance != 0)
			fits = json_add(b, ",\"queued\":%s,\"path\":",
					link->queued ? "true" : "false") &&
			       json_text(b, n != NULL ? n->path : BYTES_NONE);
		fits = fits && json_add(b, "}");
	}
	return fits && json_add(b, "]}");
}

/* Searches for a while, and writes a cycle that it finds. True: there is no further one. */
static bool next_cycle(struct board *b, const struct cell *cell)
{
	const size_t before = b->text.size;
	enum cycle_step step = CYCLE_GOES_ON;
	struct board_cycle cycle;

	for (int i = 0; i < SEARCH_PIECE && step == CYCLE_GOES_ON; i++)
		step = cycle_search_step(b->search, cell, &cycle);
	b->waits = step == CYCLE_WAITS;
	if (step != CYCLE_FOUND)
		return step == CYCLE_NO_MORE;
	b->cycle_count++;
	if (b->written < BOARD_CYCLES_MAX && before < TEXT_ENOUGH_BYTES)
		add_element(b, before,
			    json_add(&b->text, b->written > 0 ? "," : "") &&
				    add_cycle(&b->text, cell, &cycle));
	return false;
}

/* Writes the next lock. True: there is no further one. */
static bool next_lock(struct board *b, const struct cell *cell)
{
	size_t before = b->text.size;
	const struct picks *p = &b->picks[b->weight];
	const struct node *n;

	if (b->next == p->count) {
		b->next = 0;
		return ++b->weight == WEIGHTS;
	}
	n = cell_node(cell, p->instances[b->next++]);
	if (n == NULL || n->lock == NULL ||
	    (n->lock->holder_count + n->lock->waiter_count == 0 && n->lock->delay_ns == 0))
		return false;
	return !add_element(b, before,
			    json_add(&b->text, b->written > 0 ? "," : "") &&
				    add_lock(&b->text, cell, n)) ||
	       b->written == BOARD_LOCKS_MAX || b->text.size > TEXT_ENOUGH_BYTES;
}

static bool next_session(struct board *b, const struct cell *cell)
{
	size_t before = b->text.size;
	const struct session *s = cell_session_after(cell, (struct session_id){b->after});

	if (s == NULL || b->written == BOARD_SESSIONS_MAX)
		return true;
	b->after = s->id.n;
	return !add_element(b, before,
			    json_add(&b->text, b->written > 0 ? "," : "") &&
				    add_session(&b->text, cell, s->id) &&
				    json_add(&b->text,
					     ",\"lock_count\":%u,\"lease_ms\":%" PRId64
					     ",\"since\":%" PRId64 "}",
					     s->lock_count, s->lease_ns / NS_PER_MS,
					     s->created_unix_ms));
}

static void next_stage(struct board *b)
{
	b->stage++;
	b->after_path_size = 0;
	b->looked = b->written = 0;
}

static void end_cycles(struct board *b)
{
	const bool whole = cycle_search_is_whole(b->search) && b->awaited_count < BOARD_PARTIES_MAX;

	CHECK(json_add(&b->text,
		       "],\"circle_count\":%u,\"awaited_count\":%u,\"searched_all\":%s,\"locks\":[",
		       b->cycle_count, b->awaited_count, whole ? "true" : "false"));
	cycle_search_free(b->search);
	b->search = NULL;
}

bool board_step(struct board *b, const struct cell *cell, int64_t (*clock_ns)(void),
		struct buffer *ret_text)
{
	int64_t until_ns = clock_ns() + BOARD_STEP_NS;

	do {
		if (b->stage == PICK_AWAITED && pick_awaited(b, cell)) {
			b->awaited_count = b->looked;
			next_stage(b);
		} else if (b->stage == PICK_HELD && pick_held(b, cell)) {
			CHECK(json_add(&b->text, "{\"circles\":["));
			next_stage(b);
		} else if (b->stage == CYCLES && next_cycle(b, cell)) {
			end_cycles(b);
			next_stage(b);
		} else if (b->stage == LOCKS && next_lock(b, cell)) {
			CHECK(json_add(&b->text, "],\"sessions\":["));
			next_stage(b);
		} else if (b->stage == SESSIONS && next_session(b, cell)) {
			CHECK(json_add(&b->text, "]}"));
			*ret_text = b->text;
			buffer_init(&b->text, TEXT_MAX_BYTES);
			board_forget(b);
			return true;
		}
	} while (!b->waits && clock_ns() < until_ns);
	return false;
}
