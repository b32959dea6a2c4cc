/*
 * The gate keeps new workers out of a group while a crashed member's shards are unavailable.
 * Without it, every restart of a crash-looping worker would take another share under a new name.
 *
 * Members hold the gate's lock in shared mode. A new worker's exclusive request is a roll call:
 * live members release the lock and request it again, but a crashed member cannot. Mutual exclusion
 * does not depend on the gate, so after any error the worker continues without it.
 */
#include "recipes/shards.h"

#include <inttypes.h>

#include "base/check.h"
#include "base/clock.h"

/* Each answer costs two log entries, so this limit bounds the average cost of a join. */
#define ROLL_CALLS_MAX 16
#define CHECK_INTERVAL_NS (500 * NS_PER_MS)
#define MARGIN_NS NS_PER_S
/* This is what the cell uses for CHUBBY_LOCK_DELAY_DEFAULT. */
#define DEFAULT_LOCK_DELAY_MS 15000

/* ---- the lock ------------------------------------------------------------------------------- */

static void on_event(void *gate, struct chubby_handle *handle, const struct chubby_event *event)
{
	struct gate *g = gate;

	(void)handle;
	if (event->kind != CHUBBY_EVENT_LOCK_WANTED)
		return;
	atomic_store(&g->is_wanted, true);
	shards_on_done(g->worker, NULL);
}

void gate_close(struct gate *g)
{
	chubby_call_discard(g->call);
	chubby_close_start(g->handle);
	g->call = NULL;
	g->handle = NULL;
	g->phase = GATE_UNUSED;
}

void gate_request(struct gate *g, enum chubby_mode mode)
{
	struct chubby_shards *w = g->worker;
	char *path = mem_format("%s/" SHARDS_GATE, w->recipe.path);

	gate_close(g);
	g->mode = mode;
	if (chubby_open_start(w->recipe.cell, path, CHUBBY_READ | CHUBBY_WRITE | CHUBBY_CREATE,
			      NULL, 0, shards_on_done, w, &g->call, NULL) == CHUBBY_OK)
		g->phase = GATE_OPENING;
	free(path);
}

static enum chubby_code acquire_start(struct gate *g)
{
	const struct chubby_acquire_options o = {
		.mode = g->mode,
		.lock_delay_ms = g->mode == CHUBBY_SHARED ? g->worker->lock_delay_ms : 0,
	};
	enum chubby_code code = chubby_set_owner(g->handle, g->worker->name, NULL);

	if (code == CHUBBY_OK)
		code = chubby_set_wait_flags(g->handle, CHUBBY_PROBE, NULL);
	if (code == CHUBBY_OK)
		code = chubby_acquire_start(g->handle, &o, shards_on_done, g->worker, &g->call,
					    NULL);
	g->phase = GATE_ACQUIRING;
	return code;
}

static enum chubby_code release_start(struct gate *g)
{
	g->phase = GATE_RELEASING;
	g->mode = CHUBBY_SHARED;
	return chubby_release_start(g->handle, shards_on_done, g->worker, &g->call, NULL);
}

/* A holder's new watch also reports the requests that are already waiting. */
static enum chubby_code watch_start(struct gate *g)
{
	g->phase = GATE_HELD;
	atomic_store(&g->is_wanted, false);
	return chubby_watch_start(g->handle, CHUBBY_WATCH_WANTED, on_event, g, shards_on_done,
				  g->worker, &g->call, NULL);
}

static enum chubby_code call_finish(struct gate *g, struct chubby_call *call)
{
	enum chubby_code code;

	switch (g->phase) {
	case GATE_OPENING:
		code = chubby_open_finish(call, &g->handle, NULL, NULL);
		return code == CHUBBY_OK ? acquire_start(g) : code;
	case GATE_ACQUIRING:
		code = chubby_acquire_finish(call, NULL);
		if (code != CHUBBY_OK)
			return code;
		return g->mode == CHUBBY_SHARED ? watch_start(g) : release_start(g);
	case GATE_RELEASING:
		code = chubby_release_finish(call, NULL);
		return code == CHUBBY_OK ? acquire_start(g) : code;
	default:
		return chubby_watch_finish(call, NULL);
	}
}

void gate_advance(struct gate *g)
{
	struct chubby_call *call = shards_call_take(&g->call);

	if (call != NULL && call_finish(g, call) != CHUBBY_OK)
		gate_close(g);
	if (g->phase != GATE_HELD || g->call != NULL || !atomic_load(&g->is_wanted))
		return;
	if (++g->roll_calls == ROLL_CALLS_MAX || release_start(g) != CHUBBY_OK)
		gate_close(g);
}

/* ---- waiting to join ------------------------------------------------------------------------ */

/* If no member has answered the roll call, there is no running work for the gate to protect. */
static bool has_live_member(struct membership *m)
{
	struct chubby_stat members, gate;

	return step_stat(m->attempt, m->members.handle, &members) == CHUBBY_OK &&
	       step_stat(m->attempt, m->gate.handle, &gate) == CHUBBY_OK &&
	       members.child_count > (gate.lock_mode == CHUBBY_SHARED ? gate.lock_holders : 0);
}

enum chubby_code gate_pass(struct membership *m)
{
	struct chubby_shards *w = m->worker;
	const int64_t delay_ms = w->lock_delay_ms >= 0 ? w->lock_delay_ms : DEFAULT_LOCK_DELAY_MS;
	const int64_t limit_ms = chubby_session_lease_left_ms(w->recipe.cell) + delay_ms;
	const int64_t began_ns = clock_now_ns();
	int64_t until_ns = began_ns + limit_ms * NS_PER_MS + MARGIN_NS;
	int64_t check_ns = began_ns + CHECK_INTERVAL_NS;
	struct gate *g = &m->gate;
	bool has_logged = false;

	gate_request(g, CHUBBY_EXCLUSIVE_MODE);
	while (g->phase != GATE_UNUSED && g->phase != GATE_HELD && clock_now_ns() < until_ns) {
		if (!shards_await(w, time_earlier(check_ns, until_ns)))
			return CHUBBY_CANCELLED;
		gate_advance(g);
		if (clock_now_ns() < check_ns)
			continue;
		check_ns = clock_now_ns() + CHECK_INTERVAL_NS;
		if (g->phase != GATE_ACQUIRING)
			continue;
		if (!has_live_member(m)) {
			until_ns = time_earlier(until_ns, clock_now_ns() + MARGIN_NS);
		} else if (!has_logged && clock_now_ns() > began_ns + 2 * MARGIN_NS) {
			has_logged = true;
			shards_log(w,
				   "another worker has crashed or is not responding; waiting up to "
				   "%" PRId64 " s to join, to protect the group from crash loops",
				   (until_ns - clock_now_ns()) / NS_PER_S + 1);
		}
	}
	if (g->phase != GATE_UNUSED && g->mode == CHUBBY_EXCLUSIVE_MODE)
		gate_request(g, CHUBBY_SHARED);
	return CHUBBY_OK;
}
