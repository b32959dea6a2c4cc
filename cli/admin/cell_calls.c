#include "cell_calls.h"

#include <string.h>
#include <time.h>

#include "base/clock.h"

#define TRY_NS (5 * NS_PER_S)
#define AGAIN_NS (200 * NS_PER_MS)
/* Time without an answer after which the user is told what the command waits for. */
#define TELL_AFTER_NS (2 * NS_PER_S)

static int64_t attempt_ns(const struct cell_calls *c, const struct request *r)
{
	const int64_t left_ns = c->until_ns - clock_now_ns();

	if (left_ns < NS_PER_S)
		return NS_PER_S;
	if (c->is_restore && r->kind == MESSAGE_INIT_CELL)
		return left_ns;
	return time_earlier(left_ns, TRY_NS);
}

void cell_hang_up(struct cell_calls *c)
{
	for (uint32_t i = 0; i < c->count; i++) {
		operator_close(c->kept[i]);
		c->kept[i] = NULL;
	}
}

static bool is_upload(const struct request *r)
{
	return r->kind == MESSAGE_INIT_CELL &&
	       (r->init_cell.step == WIRE_INIT_STAGE || r->init_cell.step == WIRE_INIT_READ);
}

/* Sends a request once. Outside an upload, the connection ends at once: a new replica would take an
 * open one for that of a former cell's client, and wait for it. */
static enum error send_once(struct cell_calls *c, uint32_t position, const struct request *r,
			    struct arena *arena, struct reply *ret_reply,
			    struct chubby_error *ret_why)
{
	struct chubby_operator **o = &c->kept[position];
	enum error e = ERROR_OK;

	if (*o == NULL)
		e = operator_open(c->names[position], c->cli->settings.cell, o, ret_why);
	if (e != ERROR_OK)
		return e;
	e = operator_call_server(*o, 0, r, attempt_ns(c, r), arena, ret_reply, ret_why);
	if (operator_certificate_failed(*o, 0))
		e = ERROR_UNAUTHENTICATED;
	if (e != ERROR_OK || !is_upload(r))
		cell_hang_up(c);
	return e;
}

static bool is_transient(enum error e)
{
	return e == ERROR_UNAVAILABLE || e == ERROR_NOT_MASTER || e == ERROR_CANCELLED;
}

/* ---- a cell that exists --------------------------------------------------------------------- */

struct survey {
	struct arena arenas[MEMBERS_MAX]; /* one per reply, because a call empties its arena */
	struct reply replies[MEMBERS_MAX];
	struct chubby_error errors[MEMBERS_MAX];
	enum error results[MEMBERS_MAX];
};

/* Returns whether a replica knows a master, and notes the ID of its cell. */
static bool find_master(struct cell_calls *c, struct survey *s)
{
	const struct request find = {.kind = MESSAGE_FIND_MASTER};

	for (uint32_t i = 0; i < c->count; i++) {
		struct reply reply = {0};

		if (send_once(c, i, &find, &s->arenas[i], &reply, &s->errors[i]) == ERROR_OK &&
		    reply.cell_id.size == sizeof(c->cell_id)) {
			memcpy(c->cell_id, reply.cell_id.data, sizeof(c->cell_id));
			return true;
		}
	}
	return false;
}

static bool fits_cell(const struct cell_calls *c, const struct survey *s, uint32_t i)
{
	const struct reply *r = &s->replies[i];

	if (s->results[i] != ERROR_OK)
		return is_transient(s->results[i]) || s->results[i] == ERROR_UNAUTHENTICATED;
	if (!bytes_equal(r->init_cell.cell, bytes_of_text(c->cell)))
		return false;
	if (r->init_cell.state != WIRE_INIT_MEMBER)
		return r->init_cell.state == WIRE_INIT_BLANK && r->init_cell.will_join;
	for (uint32_t k = 0; k < i; k++) {
		if (replica_equal(s->replies[k].init_cell.replica, r->init_cell.replica))
			return false;
	}
	return bytes_equal(r->cell_id, (struct bytes){c->cell_id, sizeof(c->cell_id)});
}

static bool all_fit_cell(struct cell_calls *c, struct survey *s)
{
	struct request ask = {.kind = MESSAGE_INIT_CELL, .init_cell.source = WIRE_SOURCE_EMPTY};
	bool fits = false;

	for (uint32_t i = 0; i < c->count; i++) {
		struct reply *r = &s->replies[i];

		ask.init_cell.replica.n = i + 1;
		ask.init_cell.address = bytes_of_text(c->names[i]);
		s->results[i] = send_once(c, i, &ask, &s->arenas[i], r, &s->errors[i]);
		if (r->init_cell.state != WIRE_INIT_MEMBER || r->init_cell.cell.size == 0)
			continue;
		snprintf(c->cell, sizeof(c->cell), "%.*s", (int)r->init_cell.cell.size,
			 (const char *)r->init_cell.cell.data);
		fits = true;
	}
	for (uint32_t i = 0; fits && i < c->count; i++)
		fits = fits_cell(c, s, i);
	return fits;
}

bool cell_serves(struct cell_calls *c)
{
	struct cell_calls found = *c;
	struct survey s = {0};
	bool serves;

	for (uint32_t i = 0; i < c->count; i++)
		arena_init(&s.arenas[i], CELL_REPLY_MAX_BYTES);
	serves = find_master(&found, &s) && all_fit_cell(&found, &s);
	for (uint32_t i = 0; serves && i < c->count; i++) {
		if (s.results[i] != ERROR_OK)
			say("warning: %s is unavailable: %s", c->names[i], s.errors[i].message);
		else if (s.replies[i].init_cell.state != WIRE_INIT_MEMBER)
			say("warning: %s has not joined the cell yet", c->names[i]);
	}
	for (uint32_t i = 0; i < c->count; i++)
		arena_release(&s.arenas[i]);
	if (serves)
		*c = found;
	return serves;
}

/* ---- calls ---------------------------------------------------------------------------------- */

static int explain(const char *name, const struct request *r, enum error e, const char *why)
{
	if (e == ERROR_UNIMPLEMENTED)
		say("%s runs an older version, so it is a member of a cell already", name);
	else if (e == ERROR_UNAUTHENTICATED)
		say("certificate error at %s: %s. Check the replica's certificate, and the "
		    "directory given by --tls or CHUBBY_TLS",
		    name, why);
	else if (!is_transient(e))
		say("%s: %s", name, why);
	else if (r->kind != MESSAGE_INIT_CELL)
		say("the cell exists, but %s knows no master yet: the logs of the replicas say why "
		    "they do not reach each other",
		    name);
	else if (r->init_cell.step == WIRE_INIT_ASK)
		say("%s: %s. Start it with the setting new-cell, and repeat the command", name,
		    why);
	else
		say("%s: %s. Check its log, and repeat the command, if necessary with a longer "
		    "--timeout",
		    name, why);
	return error_exit_code(e);
}

int cell_call(struct cell_calls *c, uint32_t position, const struct request *r, struct arena *arena,
	      struct reply *ret_reply)
{
	const struct timespec pause = {.tv_nsec = AGAIN_NS};
	int64_t tell_ns = clock_now_ns() + TELL_AFTER_NS;
	struct chubby_error why = {0};
	enum error e;

	while ((e = send_once(c, position, r, arena, ret_reply, &why)) != ERROR_OK) {
		if (c->accepts_quorum && cell_serves(c))
			return CELL_SERVES;
		if (!is_transient(e) || clock_now_ns() >= c->until_ns)
			return explain(c->names[position], r, e, why.message);
		if (clock_now_ns() >= tell_ns) {
			say("waiting for %s: %s", c->names[position], why.message);
			tell_ns = TIME_NEVER;
		}
		nanosleep(&pause, NULL);
		arena_release(arena);
	}
	if (c->is_restore)
		c->until_ns = clock_now_ns() + c->timeout_ns;
	return 0;
}

int cell_await_master(struct cell_calls *c)
{
	const struct request find = {.kind = MESSAGE_FIND_MASTER, .find_master.wait_ns = AGAIN_NS};
	int status = 0;

	for (uint32_t i = 0; status == 0 && i < c->count; i++) {
		struct reply reply = {0};
		struct arena arena;

		arena_init(&arena, CELL_REPLY_MAX_BYTES);
		status = cell_call(c, i, &find, &arena, &reply);
		arena_release(&arena);
	}
	return status;
}
