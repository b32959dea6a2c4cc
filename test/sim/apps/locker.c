/* Makes the calls of lockers, and handles their answers. */
#include "apps/locker.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "apps/cacher.h"
#include "apps/watcher.h"
#include "claims/claims.h"

#define THINK_MAX_NS (700 * NS_PER_MS)
#define SOON_NS (25 * NS_PER_MS) /* about as long as a commit takes */

const char *const sim_keys[LOCKER_KEYS] = {"/vy0", "/vy1", "/vy2", "/k/vy3", "/k/vy4"};

static bool one_in(struct world *w, uint32_t count)
{
	return rng_below(&w->client_rng, count) == 0;
}

static int64_t soon_or_later(struct world *w)
{
	return sim_stretched(w,
			     rng_between(&w->client_rng, 1, one_in(w, 2) ? SOON_NS : THINK_MAX_NS));
}

static struct locker_thread *threads_of(const struct world *w, const struct sim_app *a)
{
	return w->apps->lockers->threads[a->index];
}

static void act_later(struct world *w, const struct sim_app *a, uint64_t thread)
{
	sim_push(w, &(struct sim_event){.at_ns = w->now_ns + soon_or_later(w),
					.kind = EVENT_LOCKER_ACT,
					.target = a->index,
					.process = a->life,
					.number = thread});
}

bool sim_is_locker(const struct world *w, const struct sim_app *a)
{
	return w->apps->lockers != NULL && a->index < w->options->clients && a->index % 4 == 1;
}

void sim_locker_begin(struct world *w, struct sim_app *a)
{
	for (uint32_t i = 0; sim_is_locker(w, a) && i < LOCKER_THREADS; i++) {
		threads_of(w, a)[i] = (struct locker_thread){0};
		act_later(w, a, i);
	}
}

static void lock(struct world *w, struct sim_app *a, struct locker_thread *t)
{
	const int64_t now_ns = sim_app_now(w, a);
	struct request r = {.kind = MESSAGE_ACQUIRE};
	struct session_request call = {.request = &r, .context = t};

	*t = (struct locker_thread){.state = LOCKER_ASKS, .floor = w->apps->floor};
	t->number = call.handle_number = ++a->last_handle;
	t->key = (uint32_t)rng_below(&w->client_rng, LOCKER_KEYS + 1);
	if (t->key < LOCKER_KEYS && sim_keys[t->key][1] == 'k' && !sim_cached_exists(w, CACHED_TOP))
		t->key = LOCKER_KEYS;
	if (t->key < LOCKER_KEYS)
		snprintf(t->path, sizeof(t->path), LOCKER_CELL "%s", sim_keys[t->key]);
	else
		snprintf(t->path, sizeof(t->path), LOCKER_CELL "/vy%u.%" PRIu64, a->index,
			 t->number);
	t->is_shared = one_in(w, 4);
	t->upgraded_ns = one_in(w, 8) ? w->now_ns + soon_or_later(w) : 0;
	r.acquire.mode = t->is_shared ? WIRE_LOCK_SHARED : WIRE_LOCK_EXCLUSIVE;
	r.acquire.try_only = one_in(w, 6);
	r.acquire.lock_delay_ns = one_in(w, 4) ? 0 : NS_PER_S;
	call.ephemeral_path = bytes_of_text(t->path);
	call.deadline_ns = one_in(w, 6) ? now_ns + soon_or_later(w) : TIME_NEVER;
	call.wait_until_ns = one_in(w, 3) ? now_ns + soon_or_later(w) : TIME_NEVER;
	sim_trace(w, "a%u: locks %s with handle %" PRIu64, a->index, t->path, t->number);
	t->call = sim_app_call(w, a, &call);
}

static void unlock(struct world *w, struct sim_app *a, struct locker_thread *t)
{
	const struct request r = {.kind = MESSAGE_CLOSE, .handle = {t->token, t->token_size}};
	const struct session_request call = {.request = &r,
					     .deadline_ns = TIME_NEVER,
					     .context = t,
					     .unlocks = one_in(w, 2)};
	uint64_t id;

	t->state = LOCKER_UNLOCKS;
	id = sim_app_call(w, a, &call);
	t->call = call.unlocks ? id : 0; /* a plain Close cannot be cancelled */
}

static void disturb(struct world *w, struct sim_app *a, const struct locker_thread *t)
{
	if (one_in(w, 8)) {
		sim_trace(w, "a%u: cancels the call of handle %" PRIu64, a->index, t->number);
		session_cancel(a->session, sim_app_now(w, a), t->call);
	}
	if (!one_in(w, 16))
		return;
	sim_trace(w, "a%u loses its connection", a->index);
	sim_pipes_app_cut_off(w, a->index);
	if (w->claims != NULL)
		w->claims->cut_off_ns[a->index] = w->now_ns;
	if (t->key == LOCKER_REVOKED_KEY)
		sim_operator_revoke(w, t->path);
}

/* Lockers leave most of the work to the jobs that claim the same keys. */
static bool wants_a_lock(struct world *w)
{
	return w->claims == NULL || w->apps->lockers->granted == 0 || one_in(w, 12);
}

void sim_locker_event(struct world *w, struct sim_app *a, const struct sim_event *e)
{
	struct locker_thread *t = &threads_of(w, a)[e->number];
	const enum session_state state = session_state(a->session);

	if (a->closing || state == SESSION_EXPIRED || state == SESSION_CLOSED)
		return;
	if (t->state == LOCKER_HOLDS)
		unlock(w, a, t);
	else if (!sim_winding_down(w) && t->state == LOCKER_IDLE && wants_a_lock(w))
		lock(w, a, t);
	else if (!sim_winding_down(w) && t->state != LOCKER_IDLE)
		disturb(w, a, t);
	sim_app_carry_out(w, a);
	act_later(w, a, e->number);
}

static struct locker_thread *thread_of_handle(const struct world *w, const struct sim_app *a,
					      uint64_t number)
{
	for (uint32_t i = 0; sim_is_locker(w, a) && i < LOCKER_THREADS; i++) {
		if (threads_of(w, a)[i].number == number)
			return &threads_of(w, a)[i];
	}
	return NULL;
}

void sim_locker_sends(const struct world *w, const struct sim_app *a, struct request *r)
{
	const struct locker_thread *t;

	if (r->kind != MESSAGE_OPEN || !r->open.acquires)
		return;
	t = thread_of_handle(w, a, r->open.handle_number.n);
	if (r->open.handle_number.n % 8 == 0 || (t != NULL && w->now_ns < t->upgraded_ns))
		r->open.acquires = false;
}

void sim_locker_told(struct world *w, const struct sim_app *a, const struct reply *events)
{
	for (uint32_t i = 0; i < events->watch.event_count; i++) {
		const struct wire_event *e = &events->watch.events[i];
		struct locker_thread *t = thread_of_handle(w, a, e->handle_number);

		if (t != NULL && e->kind == WIRE_EVENT_LOCK_LOST)
			t->was_lost = true;
	}
}

static bool is_expected(const struct locker_thread *t, enum error e)
{
	if (e == ERROR_LOCK_LOST)
		return t->key == LOCKER_REVOKED_KEY;
	if (e == ERROR_BUSY || e == ERROR_DEADLINE_EXCEEDED || e == ERROR_RESOURCE_EXHAUSTED)
		return t->state == LOCKER_ASKS;
	return e == ERROR_OK || e == ERROR_CANCELLED || e == ERROR_UNAVAILABLE ||
	       e == ERROR_SESSION_EXPIRED;
}

static void granted(struct world *w, const struct sim_app *a, struct locker_thread *t,
		    const struct reply *r)
{
	if (t->was_lost)
		sim_fail(w, "a%u is granted %s after it was told of the loss", a->index, t->path);
	sim_check_revision(w, a, r->open.grant.revision, t->floor, "an ephemeral grant");
	t->state = LOCKER_HOLDS;
	t->fencing_token = r->open.grant.fencing_token;
	t->token_size = r->open.handle.size;
	memcpy(t->token, r->open.handle.data, t->token_size);
	w->apps->lockers->granted++;
}

bool sim_locker_done(struct world *w, struct sim_app *a, void *context, const struct reply *r)
{
	struct locker_thread *t = NULL;

	for (uint32_t i = 0; sim_is_locker(w, a) && i < LOCKER_THREADS; i++)
		t = context == &threads_of(w, a)[i] ? context : t;
	if (t == NULL)
		return false;
	sim_hash(w, a->index, t->number, (uint64_t)r->error);
	sim_trace(w, "a%u: %s of %s, handle %" PRIu64 ": %s", a->index,
		  t->state == LOCKER_ASKS ? "lock" : "unlock", t->path, t->number,
		  error_name(r->error));
	if (t->state != LOCKER_ASKS && t->state != LOCKER_UNLOCKS)
		sim_fail(w, "a%u: a call on %s is completed twice", a->index, t->path);
	if (t->call != 0 && !is_expected(t, r->error))
		sim_fail(w, "a%u: a call on %s ends with %s", a->index, t->path,
			 error_name(r->error));
	if (t->state == LOCKER_ASKS && r->error == ERROR_OK)
		granted(w, a, t, r);
	else
		t->state = LOCKER_IDLE;
	return true;
}
