/* The writer and the bystanders of a full cell. Each has one call under way at most. */
#include "capacity/capacity.h"

#include "gray/gray.h"

#include <stdio.h>
#include <string.h>

#define WRITER 0u
#define DIRECTORY "/ls/sim/vwriter" /* the model of the checker ignores this prefix */
#define LARGE_FILES 64
#define CROWDING_NAMES 40 /* empty files with which the writer begins */

enum habit { CREATES, OPENS, WRITES, EMPTY_FILES, EPHEMERALS, LOCKS, DELETES, HABIT_COUNT };
enum bystander_step { LOCKS_NAME, PUBLISHES, WITHDRAWS, RELEASES, UNLOCKS, STEP_COUNT };

static const uint8_t zeros[CAPACITY_LARGE_BYTES];

void sim_capacity_app_begin(struct world *w, struct sim_app *a, struct session_config *config)
{
	w->capacity->apps[a->index] = (struct capacity_app){0};
	if (a->index == WRITER)
		w->capacity->habit = (uint32_t)rng_below(&w->client_rng, DELETES);
	config->lease_ns = MASTER_LEASE_DEFAULT_NS;
	config->grace_ns = config->connect_ns = 600 * NS_PER_S;
}

static void ask_open(struct sim_app *a, struct capacity_app *p, size_t size_bytes, bool ephemeral,
		     bool acquires)
{
	p->request = gray_open_request(p->paths[0], ++a->last_handle);
	p->request.open.contents = (struct bytes){zeros, size_bytes};
	p->request.open.ephemeral = ephemeral;
	p->request.open.acquires = acquires;
	p->request.open.acquire.mode = WIRE_LOCK_SHARED;
}

static void ask_multi(struct capacity_app *p, enum multi_kind kind, uint32_t count,
		      size_t size_bytes)
{
	for (uint32_t i = 0; i < count; i++)
		p->ops[i] = (struct wire_multi_op){.kind = kind,
						   .path = bytes_of_text(p->paths[i]),
						   .contents = {zeros, size_bytes}};
	p->request = (struct request){.kind = MESSAGE_MULTI,
				      .multi = {.count = count, .ops = p->ops}};
}

static enum habit habit_draw(struct world *w)
{
	const struct sim_capacity *k = w->capacity;

	if (k->names < CROWDING_NAMES)
		return EMPTY_FILES;
	if (k->refusals == 0)
		return OPENS;
	if (capacity_has_crash_loop(w))
		return EMPTY_FILES;
	if (rng_chance(&w->client_rng, 900000))
		return k->habit;
	return (enum habit)rng_below(&w->client_rng, HABIT_COUNT);
}

static void writer_choose(struct world *w, struct sim_app *a, struct capacity_app *p)
{
	struct sim_capacity *k = w->capacity;
	const enum habit habit = habit_draw(w);
	const uint32_t count = habit == EMPTY_FILES ? 8 : 1;

	if (p->step == 0) {
		snprintf(p->paths[0], APP_PATH_BYTES, DIRECTORY);
		ask_open(a, p, 0, false, false);
		p->request.open.kind = WIRE_NODE_DIRECTORY;
		return;
	}
	for (uint32_t i = 0; i < count; i++)
		snprintf(p->paths[i], APP_PATH_BYTES, DIRECTORY "/%u",
			 habit == WRITES || habit == DELETES
				 ? (uint32_t)rng_below(&w->client_rng, CROWDING_NAMES + LARGE_FILES)
				 : k->names++);
	if (habit == OPENS)
		ask_open(a, p, sizeof(zeros), false, false);
	else if (habit == EPHEMERALS || habit == LOCKS)
		ask_open(a, p, habit == LOCKS ? 0 : 8000, habit == EPHEMERALS, habit == LOCKS);
	else if (habit == CREATES || habit == WRITES)
		ask_multi(p, habit == CREATES ? MULTI_CREATE : MULTI_WRITE, 1, sizeof(zeros));
	else
		ask_multi(p, habit == DELETES ? MULTI_DELETE : MULTI_CREATE, count, 0);
}

static bool uses_lock_handle(const struct capacity_app *p)
{
	return p->step % STEP_COUNT == RELEASES || p->step % STEP_COUNT == UNLOCKS;
}

/* Its first locks are ephemeral. Later some bystanders need a new persistent name. */
static void bystander_choose(struct world *w, struct sim_app *a, struct capacity_app *p)
{
	const enum bystander_step step = p->step % STEP_COUNT;
	const bool is_persistent = a->index < 4 && w->capacity->refusals > 50 * (uint64_t)a->index;
	const size_t slot = uses_lock_handle(p);

	snprintf(p->paths[0], APP_PATH_BYTES, "/ls/sim/v%s%u",
		 step == PUBLISHES ? "address"
		 : is_persistent   ? "lock"
				   : "key",
		 a->index);
	if (step == LOCKS_NAME)
		ask_open(a, p, 0, !is_persistent, true);
	else if (step == PUBLISHES)
		ask_open(a, p, 1024, true, false);
	else
		p->request = (struct request){.kind = step == RELEASES ? MESSAGE_RELEASE
								       : MESSAGE_CLOSE,
					      .handle = {p->handles[slot], p->handle_sizes[slot]}};
}

/* Returns true while the app is on its way from one session to the next. */
static bool changes_session(struct world *w, struct sim_app *a, const struct capacity_app *p)
{
	const enum session_state state = session_state(a->session);
	const uint32_t ends_ppm = a->index == WRITER && capacity_has_crash_loop(w) ? 150000 : 15000;

	if (state == SESSION_CLOSED || state == SESSION_EXPIRED) {
		sim_app_end(w, a, false);
		sim_app_begin(w, a);
		return true;
	}
	if (!a->closing && w->capacity->refusals > 0 && p->step > 0 &&
	    rng_chance(&w->client_rng, ends_ppm)) {
		a->closing = true;
		session_close(a->session, sim_app_now(w, a), sim_app_now(w, a) + 60 * NS_PER_S);
		sim_app_carry_out(w, a);
	}
	if (a->closing)
		gray_act_after(w, a, 100 * NS_PER_MS);
	return a->closing;
}

void sim_capacity_app_act(struct world *w, struct sim_app *a)
{
	struct capacity_app *p = &w->capacity->apps[a->index];
	uint64_t handle = 0;

	if (sim_winding_down(w) || changes_session(w, a, p))
		return;
	if (w->capacity->last.capacity_bytes == 0) {
		gray_act_after(w, a, 100 * NS_PER_MS);
		return;
	}
	if (a->index == WRITER)
		writer_choose(w, a, p);
	else
		bystander_choose(w, a, p);
	if (p->request.kind != MESSAGE_MULTI)
		handle = a->last_handle - (a->index != WRITER && uses_lock_handle(p));
	gray_call(w, a, &p->request, handle);
}

static bool is_expected(const struct sim_app *a, const struct capacity_app *p, enum error e)
{
	if (e == ERROR_OK || e == ERROR_SESSION_EXPIRED || e == ERROR_OUTCOME_UNKNOWN)
		return true;
	if (p->request.kind == MESSAGE_CLOSE) /* it may have been sent twice */
		return e == ERROR_HANDLE_CLOSED;
	if (a->index != WRITER || p->step == 0)
		return false;
	if (p->request.kind == MESSAGE_MULTI && p->ops[0].kind == MULTI_DELETE)
		return e == ERROR_NOT_FOUND || e == ERROR_LOCK_HELD;
	return e == ERROR_STORAGE_FULL || e == ERROR_NOT_FOUND;
}

void sim_capacity_app_done(struct world *w, struct sim_app *a, const struct reply *r)
{
	struct capacity_app *p = &w->capacity->apps[a->index];
	const size_t slot = a->last_handle % 2;

	sim_hash(w, a->index, r->revision, (uint64_t)r->error);
	w->apps->answered++;
	if (!is_expected(a, p, r->error))
		sim_fail(w, "F1: step %u of a%u on %s ends with %s", p->step, a->index, p->paths[0],
			 error_name(r->error));
	if (r->kind == MESSAGE_OPEN && r->error == ERROR_OK) {
		w->apps->granted += p->request.open.acquires;
		p->handle_sizes[slot] = r->open.handle.size;
		memcpy(p->handles[slot], r->open.handle.data, r->open.handle.size);
	}
	p->step++;
	if (a->index != WRITER && p->step % STEP_COUNT == RELEASES && !capacity_has_releases(w))
		p->step++;
	gray_act_after(w, a,
		       rng_between(&w->client_rng, 1, a->index == WRITER ? 20 : 600) * NS_PER_MS);
}
