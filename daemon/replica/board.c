/* Picks the locks and sessions of a board and writes them, a little at a time. */
#include "replica/board.h"

#include <inttypes.h>
#include <stdlib.h>

#include "base/check.h"
#include "base/json.h"

#define HOLDERS_SHOWN 8
#define WAITERS_SHOWN 16
#define HOLDS_SHOWN 4
/* Locks of the scan after which the clock is read again. */
#define SCAN_PIECE 32
/* Size from which on no lock is begun. One more lock and all sessions fit into the rest. */
#define TEXT_ENOUGH_BYTES ((size_t)1 << 20)
#define TEXT_MAX_BYTES ((size_t)4 << 20)

/* Classes of locks; the first is shown first. */
enum weight {
	TANGLED, /* a waiter also holds or awaits other locks */
	AWAITED,
	HELD, /* or in lock-delay */
	WEIGHTS,
};

struct board {
	enum { SCAN, LOCKS, SESSIONS } stage;
	uint64_t after;
	struct picks {
		uint32_t count;
		uint64_t instances[BOARD_LOCKS_MAX];
	} picks[WEIGHTS];
	uint32_t weight, next; /* LOCKS: the next pick */
	uint32_t written;      /* locks, then sessions, so far */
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
	buffer_release(&b->text);
	free(b);
}

void board_forget(struct board *b)
{
	buffer_release(&b->text);
	for (int i = 0; i < WEIGHTS; i++)
		b->picks[i].count = 0;
	b->stage = SCAN;
	b->after = 0;
	b->weight = b->next = b->written = 0;
}

/* ---- the scan ------------------------------------------------------------------------------- */

static enum weight weigh(const struct cell *cell, const struct lock *l)
{
	if (l->waiter_count == 0)
		return HELD;
	for (uint32_t i = 0; i < l->waiter_count && i < WAITERS_SHOWN; i++) {
		const struct session *s = cell_session(cell, l->waiters[i].session);

		if (s != NULL && s->lock_count > 1)
			return TANGLED;
	}
	return AWAITED;
}

/* Returns true when all locks were looked at. */
static bool scan_piece(struct board *b, const struct cell *cell)
{
	for (int i = 0; i < SCAN_PIECE; i++) {
		const struct node *n = cell_locked_after(cell, b->after);
		struct picks *p;

		if (n == NULL)
			return true;
		b->after = n->instance;
		if (n->lock->holder_count + n->lock->waiter_count == 0 && n->lock->delay_ns == 0)
			continue;
		p = &b->picks[weigh(cell, n->lock)];
		if (p->count < BOARD_LOCKS_MAX)
			p->instances[p->count++] = n->instance;
	}
	return false;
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
	if (n == NULL || n->lock == NULL)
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

static void begin_sessions(struct board *b)
{
	b->stage = SESSIONS;
	b->after = 0;
	b->written = 0;
	CHECK(json_add(&b->text, "],\"sessions\":["));
}

bool board_step(struct board *b, const struct cell *cell, int64_t (*clock_ns)(void),
		struct buffer *ret_text)
{
	int64_t until_ns = clock_ns() + BOARD_STEP_NS;

	do {
		if (b->stage == SCAN && scan_piece(b, cell)) {
			b->stage = LOCKS;
			CHECK(json_add(&b->text, "{\"locks\":["));
		} else if (b->stage == LOCKS && next_lock(b, cell)) {
			begin_sessions(b);
		} else if (b->stage == SESSIONS && next_session(b, cell)) {
			CHECK(json_add(&b->text, "]}"));
			*ret_text = b->text;
			buffer_init(&b->text, TEXT_MAX_BYTES);
			board_forget(b);
			return true;
		}
	} while (clock_ns() < until_ns);
	return false;
}
