/* One shard of a worker: the wait for its lock, and the thread that works under it. */
#include "recipes/shards.h"

#include <inttypes.h>
#include <string.h>

#include "base/check.h"
#include "base/clock.h"
#include "base/units.h"

/* Work that ends unasked is begun again after a pause, which doubles while it keeps doing so. */
#define PAUSE_FIRST_NS NS_PER_S
#define PAUSE_MAX_NS (32 * NS_PER_S)
/* Work that has run for this long counts as healthy, however it ends. */
#define HEALTHY_NS (60 * NS_PER_S)

void shard_init(struct shard *s, struct membership *m, uint32_t number)
{
	*s = (struct shard){.shown = {.number = number, .cell = m->worker->recipe.cell},
			    .membership = m};
	pthread_mutex_init(&s->mutex, NULL);
	clock_condition_init(&s->changed);
}

void shard_release(struct shard *s)
{
	CHECK(s->phase == SHARD_IDLE);
	pthread_cond_destroy(&s->changed);
	pthread_mutex_destroy(&s->mutex);
}

/* ---- what the function is told -------------------------------------------------------------- */

/* A state is never taken back. Called with the mutex. */
static void state_raise(struct shard *s, enum chubby_shard_state state)
{
	if (!chubby_is_held(s->shown.handle)) {
		state = CHUBBY_SHARD_LOST;
		chubby_mark_lost(s->shown.handle);
	}
	if (state <= s->state)
		return;
	s->state = state;
	pthread_cond_broadcast(&s->changed);
	if (s->on_stop != NULL)
		s->on_stop(s->stop_context, state);
}

enum chubby_shard_state chubby_shard_wait(struct chubby_shard *shard, int64_t wait_ms)
{
	const int64_t until_ns = wait_ms >= 0 && wait_ms <= DURATION_MAX_MS
					 ? clock_now_ns() + wait_ms * NS_PER_MS
					 : TIME_NEVER;
	struct shard *s = (struct shard *)shard;
	enum chubby_shard_state state;
	int cancel_state;

	pthread_setcancelstate(PTHREAD_CANCEL_DISABLE, &cancel_state);
	pthread_mutex_lock(&s->mutex);
	while (s->state == CHUBBY_SHARD_HELD && clock_now_ns() < until_ns)
		condition_await(&s->changed, &s->mutex, until_ns);
	/* After a pause of the process this thread may be the first to run. */
	state_raise(s, CHUBBY_SHARD_HELD);
	state = s->state;
	pthread_mutex_unlock(&s->mutex);
	pthread_setcancelstate(cancel_state, NULL);
	return state;
}

void chubby_shard_on_stop(struct chubby_shard *shard, chubby_shard_callback *on_stop, void *context)
{
	struct shard *s = (struct shard *)shard;

	pthread_mutex_lock(&s->mutex);
	s->on_stop = on_stop;
	s->stop_context = context;
	if (on_stop != NULL && s->state != CHUBBY_SHARD_HELD)
		on_stop(context, s->state);
	pthread_mutex_unlock(&s->mutex);
}

void chubby_shard_fail(struct chubby_shard *shard)
{
	atomic_store(&((struct shard *)shard)->has_failed, true);
}

/* ---- the lock ------------------------------------------------------------------------------- */

static void on_event(void *shard, struct chubby_handle *handle, const struct chubby_event *event)
{
	struct shard *s = shard;

	(void)handle;
	if (event->kind == CHUBBY_EVENT_LOCK_LOST)
		free(atomic_exchange(&s->loss, mem_strdup(event->message)));
	else if (event->kind == CHUBBY_EVENT_LOCK_WANTED)
		atomic_store(&s->has_successor, true);
	else
		atomic_store(&s->has_missed_events, true);
	shards_on_done(s->membership->worker, NULL);
}

/* A holder's new watch also reports the requests that are already waiting. */
static enum chubby_code watch_start(struct shard *s, struct chubby_error *ret_error)
{
	const int flags = CHUBBY_WATCH_LOST | (s->is_wanted ? 0 : CHUBBY_WATCH_WANTED);

	s->seeks_successor = !s->is_wanted;
	atomic_store(&s->has_successor, false);
	atomic_store(&s->has_missed_events, false);
	return chubby_watch_start(s->shown.handle, flags, on_event, s, shards_on_done,
				  s->membership->worker, &s->watch, ret_error);
}

/* Returns whether the work must stop for a handover. A reassigned shard is kept until another
 * worker requests it, because the assigned worker may be dead. If the watch fails, that request
 * would go unnoticed, so the shard is handed over immediately. */
static bool successor_follow(struct shard *s)
{
	struct chubby_call *call = shards_call_take(&s->watch);
	const bool is_outdated = s->seeks_successor == s->is_wanted ||
				 atomic_load(&s->has_missed_events);

	if (call != NULL && chubby_watch_finish(call, NULL) != CHUBBY_OK)
		atomic_store(&s->has_successor, true);
	if (s->watch == NULL && is_outdated && watch_start(s, NULL) != CHUBBY_OK)
		atomic_store(&s->has_successor, true);
	return !s->is_wanted && atomic_load(&s->has_successor);
}

/* Releases the lock, or leaves its queue. A grant that was faster is given back. */
static void shard_close(struct shard *s)
{
	char *loss;

	chubby_call_discard(s->call);
	chubby_call_discard(s->watch);
	chubby_close_start(s->shown.handle);
	s->call = s->watch = NULL;
	s->shown.handle = NULL;
	s->phase = SHARD_IDLE;
	loss = atomic_exchange(&s->loss, NULL);
	if (loss != NULL)
		shards_log(s->membership->worker, "shard %" PRIu32 " was lost: %s", s->shown.number,
			   loss);
	free(loss);
}

static enum chubby_code open_start(struct shard *s, struct chubby_error *ret_error)
{
	struct chubby_shards *w = s->membership->worker;
	char *path = mem_format("%s/" SHARD_PREFIX "%" PRIu32, w->recipe.path, s->shown.number);
	enum chubby_code code = chubby_open_start(w->recipe.cell, path,
						  CHUBBY_READ | CHUBBY_WRITE | CHUBBY_CREATE, NULL,
						  0, shards_on_done, w, &s->call, ret_error);

	free(path);
	s->phase = SHARD_OPENING;
	return code;
}

static enum chubby_code acquire_start(struct shard *s, struct chubby_error *ret_error)
{
	struct chubby_shards *w = s->membership->worker;
	const struct chubby_acquire_options o = {.lock_delay_ms = w->lock_delay_ms};
	struct chubby_handle *h = s->shown.handle;
	enum chubby_code code = watch_start(s, ret_error);

	if (code == CHUBBY_OK)
		code = chubby_set_owner(h, w->recipe.owner, ret_error);
	/* Two workers may wait for each other's shards. That is no deadlock, since this wait keeps
	 * neither from releasing. The cell leaves probes out of its search for cycles. */
	if (code == CHUBBY_OK)
		code = chubby_set_wait_flags(h, CHUBBY_PROBE, ret_error);
	/* If the lock of the number was revoked, the group may have another number by now. */
	if (code == CHUBBY_OK)
		code = chubby_set_sequencer(h, s->membership->sequencer, ret_error);
	if (code == CHUBBY_OK)
		code = chubby_acquire_start(h, &o, shards_on_done, w, &s->call, ret_error);
	s->phase = SHARD_WAITING;
	return code;
}

static enum chubby_code call_finish(struct shard *s, struct chubby_error *ret_error)
{
	struct chubby_call *call = s->call;
	enum chubby_code code;

	s->call = NULL;
	if (s->phase == SHARD_OPENING) {
		code = chubby_open_finish(call, &s->shown.handle, NULL, ret_error);
		return code == CHUBBY_OK ? acquire_start(s, ret_error) : code;
	}
	s->phase = SHARD_GRANTED;
	code = chubby_acquire_finish(call, ret_error);
	return code == CHUBBY_OK ? chubby_set_sequencer(s->shown.handle, NULL, ret_error) : code;
}

/* ---- the work ------------------------------------------------------------------------------- */

static void work_returned(void *shard)
{
	struct shard *s = shard;

	chubby_shard_on_stop(&s->shown, NULL, NULL);
	atomic_store(&s->has_returned, true);
	shards_on_done(s->membership->worker, NULL);
}

static void *work_run(void *shard)
{
	struct shard *s = shard;
	const struct chubby_shards *w = s->membership->worker;

	pthread_cleanup_push(work_returned, s);
	w->work(w->work_context, &s->shown);
	pthread_cleanup_pop(1);
	return NULL;
}

static void shard_pause(struct shard *s, int64_t now_ns, const char *why)
{
	const bool counts = atomic_load(&s->has_failed) && s->is_wanted &&
			    now_ns - s->began_ns < HEALTHY_NS;

	s->failures = counts ? s->failures + 1 : 0;
	s->membership->health.is_due |= counts;
	if (s->pause_ns == 0 || now_ns - s->began_ns > PAUSE_MAX_NS)
		s->pause_ns = PAUSE_FIRST_NS;
	else if (s->pause_ns < PAUSE_MAX_NS)
		s->pause_ns *= 2;
	s->not_before_ns = now_ns + s->pause_ns;
	shards_log(s->membership->worker, "shard %" PRIu32 ": %s; beginning again in %" PRId64 " s",
		   s->shown.number, why, s->pause_ns / NS_PER_S);
	shard_close(s);
}

static void work_begin(struct shard *s, int64_t now_ns)
{
	s->shown.token = chubby_token(s->shown.handle);
	s->shown.sequencer = chubby_sequencer(s->shown.handle);
	s->shown.fence_name = chubby_fence_name(s->shown.handle);
	/* If the lock is still held afterwards, these three were there. */
	if (!chubby_is_held(s->shown.handle))
		return;
	s->state = CHUBBY_SHARD_HELD;
	s->began_ns = now_ns;
	atomic_store(&s->has_returned, false);
	atomic_store(&s->has_failed, false);
	if (pthread_create(&s->thread, NULL, work_run, s) == 0) {
		s->phase = SHARD_WORKING;
	} else {
		chubby_shard_fail(&s->shown);
		shard_pause(s, now_ns, "the system gives this process no further thread");
	}
}

static void work_follow(struct shard *s, int64_t now_ns)
{
	const bool hands_over = s->membership->is_ending || successor_follow(s);

	pthread_mutex_lock(&s->mutex);
	state_raise(s, hands_over ? CHUBBY_SHARD_HAND_OVER : CHUBBY_SHARD_HELD);
	pthread_mutex_unlock(&s->mutex);
	if (!atomic_load(&s->has_returned))
		return;
	pthread_join(s->thread, NULL);
	if (s->state == CHUBBY_SHARD_HELD)
		shard_pause(s, now_ns, "the work has ended by itself");
	else
		shard_close(s);
}

enum chubby_code shard_advance(struct shard *s, int64_t now_ns, int64_t *wake_ns)
{
	enum chubby_code code = CHUBBY_OK;
	struct chubby_error error;

	if (!s->is_wanted || (s->phase == SHARD_WORKING && now_ns - s->began_ns >= HEALTHY_NS))
		s->failures = 0;
	if (s->phase == SHARD_WORKING)
		work_follow(s, now_ns);
	else if (s->phase != SHARD_IDLE && (!s->is_wanted || atomic_load(&s->loss) != NULL))
		shard_close(s);
	if (s->phase == SHARD_IDLE && s->is_wanted && now_ns >= s->not_before_ns)
		code = open_start(s, &error);
	else if (s->call != NULL && chubby_call_is_done(s->call))
		code = call_finish(s, &error);
	if (code == CHUBBY_OK && s->phase == SHARD_GRANTED)
		work_begin(s, now_ns);
	if (code != CHUBBY_OK) {
		shard_close(s);
		s->not_before_ns = now_ns + SHARDS_RETRY_NS;
	}
	if (s->phase == SHARD_IDLE && s->is_wanted)
		*wake_ns = time_earlier(*wake_ns, s->not_before_ns);
	if (s->phase == SHARD_WORKING && s->failures > 0)
		*wake_ns = time_earlier(*wake_ns, s->began_ns + HEALTHY_NS);
	if (code == CHUBBY_OK || shards_may_retry(code))
		return CHUBBY_OK;
	s->membership->attempt->error = error;
	return code;
}
