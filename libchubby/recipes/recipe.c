/* Deadlines, errors and cancellation, which all recipes have in common. */
#include "recipes/recipe.h"

#include <stdio.h>
#include <string.h>
#include <time.h>

#include "base/check.h"
#include "base/clock.h"
#include "support/error_report.h"
#include "base/units.h"

/* Shortest time that the cell gets for a step. A change of the master is over by then. */
#define STEP_NS (3 * NS_PER_S)
#define LOCK_DELAY_MAX_MS 60000

/* ---- recipes -------------------------------------------------------------------------------- */

enum chubby_code recipe_check(const struct chubby *cell, const char *kind, const char *path,
			      struct chubby_error *ret_error)
{
	if (cell == NULL || path == NULL)
		return error_report(ret_error, CHUBBY_INVALID_ARGUMENT,
				    "%s: the connection or the path is NULL", kind);
	return recipe_check_path(kind, path, ret_error);
}

enum chubby_code recipe_check_path(const char *kind, const char *path,
				   struct chubby_error *ret_error)
{
	if (path == NULL)
		return error_report(ret_error, CHUBBY_INVALID_ARGUMENT, "%s: the path is NULL",
				    kind);
	if (strlen(path) > CHUBBY_RECIPE_PATH_MAX_BYTES)
		return error_report(ret_error, CHUBBY_INVALID_PATH,
				    "%s %.100s: the path may have at most %d bytes", kind, path,
				    CHUBBY_RECIPE_PATH_MAX_BYTES);
	return CHUBBY_OK;
}

void recipe_init(struct recipe *r, struct chubby *cell, const char *kind, const char *path)
{
	*r = (struct recipe){.cell = cell, .path = mem_strdup(path), .kind = kind};
	pthread_mutex_init(&r->mutex, NULL);
	clock_condition_init(&r->changed);
}

void recipe_release(struct recipe *r)
{
	pthread_cond_destroy(&r->changed);
	pthread_mutex_destroy(&r->mutex);
	free(r->path);
}

void recipe_cancel(struct recipe *r)
{
	pthread_mutex_lock(&r->mutex);
	r->cancelled = true;
	if (r->call != NULL)
		chubby_call_cancel(r->call);
	pthread_cond_broadcast(&r->changed);
	pthread_mutex_unlock(&r->mutex);
}

void recipe_on_done(void *recipe, struct chubby_call *call)
{
	struct recipe *r = recipe;

	(void)call;
	pthread_mutex_lock(&r->mutex);
	pthread_cond_broadcast(&r->changed);
	pthread_mutex_unlock(&r->mutex);
}

static bool is_one_done(struct chubby_call *const calls[], size_t count)
{
	for (size_t i = 0; i < count; i++) {
		if (chubby_call_is_done(calls[i]))
			return true;
	}
	return false;
}

/* The condition's clock is not that of clock_now_ns(). */
void condition_await(pthread_cond_t *condition, pthread_mutex_t *mutex, int64_t until_ns)
{
	struct timespec at;
	int64_t ns;

	if (until_ns == TIME_NEVER) {
		pthread_cond_wait(condition, mutex);
		return;
	}
	clock_gettime(CLOCK_MONOTONIC, &at);
	ns = at.tv_nsec + clock_step_ns(until_ns, clock_now_ns());
	at.tv_sec += (time_t)(ns / NS_PER_S);
	at.tv_nsec = (long)(ns % NS_PER_S);
	(void)pthread_cond_timedwait(condition, mutex, &at);
}

enum chubby_code recipe_sleep(struct recipe *r, struct chubby_call *const calls[], size_t count,
			      int64_t until_ns)
{
	enum chubby_code code = CHUBBY_OK;

	pthread_mutex_lock(&r->mutex);
	while (!r->cancelled && !is_one_done(calls, count) && clock_now_ns() < until_ns)
		condition_await(&r->changed, &r->mutex, until_ns);
	if (r->cancelled)
		code = CHUBBY_CANCELLED;
	else if (clock_now_ns() >= until_ns)
		code = CHUBBY_DEADLINE_EXCEEDED;
	pthread_mutex_unlock(&r->mutex);
	return code;
}

/* ---- attempts ------------------------------------------------------------------------------- */

void attempt_begin(struct attempt *a, struct recipe *r, int64_t wait_ms)
{
	*a = (struct attempt){.recipe = r, .until_ns = TIME_NEVER, .is_try = wait_ms == 0};
	if (wait_ms >= 0 && wait_ms <= DURATION_MAX_MS)
		a->until_ns = clock_now_ns() + wait_ms * NS_PER_MS;
	/* A thread that ended between two steps would leave locks that nobody can release. */
	pthread_setcancelstate(PTHREAD_CANCEL_DISABLE, &a->cancel_state);
}

enum chubby_code attempt_begin_locking(struct attempt *a, struct recipe *r,
				       const struct chubby_acquire_options *options)
{
	const struct chubby_acquire_options o = options != NULL ? *options
								: chubby_acquire_options_default();

	/* In the options of a lock, 0 and -1 have the opposite meanings. */
	attempt_begin(a, r, o.wait_ms == 0 ? -1 : o.wait_ms < 0 ? 0 : o.wait_ms);
	a->lock_delay_ms = o.lock_delay_ms;
	if (o.mode != CHUBBY_FREE && o.mode != CHUBBY_EXCLUSIVE_MODE)
		return attempt_fail(a, CHUBBY_INVALID_ARGUMENT,
				    "its locks are exclusive: leave the mode 0");
	if (o.lock_delay_ms < -1 || o.lock_delay_ms > LOCK_DELAY_MAX_MS)
		return attempt_fail(a, CHUBBY_INVALID_ARGUMENT,
				    "lock_delay_ms: want 0 to 60000, or -1 for the default");
	if (o.wait_ms < -1)
		return attempt_fail(a, CHUBBY_INVALID_ARGUMENT,
				    "wait_ms: want milliseconds, 0 for no limit, -1 not to wait");
	return CHUBBY_OK;
}

enum chubby_code attempt_end(struct attempt *a, enum chubby_code code,
			     struct chubby_error *ret_error)
{
	if (code != CHUBBY_OK && ret_error != NULL)
		*ret_error = a->error;
	pthread_setcancelstate(a->cancel_state, NULL);
	return code;
}

enum chubby_code attempt_fail(struct attempt *a, enum chubby_code code, const char *format, ...)
{
	va_list arguments;
	char *why;

	va_start(arguments, format);
	why = mem_vformat(format, arguments);
	va_end(arguments);
	(void)error_report(&a->error, code, "%s %.200s: %s", a->recipe->kind, a->recipe->path, why);
	free(why);
	return code;
}

/* Names the call that recipe_cancel() is to end. Returns false if it has come already. */
static bool call_note(struct attempt *a, struct chubby_call *call)
{
	struct recipe *r = a->recipe;
	bool goes_on;

	if (a->ignores_cancel)
		return true;
	pthread_mutex_lock(&r->mutex);
	goes_on = !r->cancelled;
	r->call = goes_on ? call : NULL;
	pthread_mutex_unlock(&r->mutex);
	return goes_on;
}

static enum chubby_code call_await(struct attempt *a, struct chubby_call *call, int64_t until_ns,
				   enum chubby_code if_late, const char *why)
{
	int64_t wait_ms = -1;
	bool done;

	if (until_ns != TIME_NEVER) {
		int64_t left_ns = until_ns - clock_now_ns();

		wait_ms = left_ns > 0 ? (left_ns + NS_PER_MS - 1) / NS_PER_MS : 0;
	}
	done = call_note(a, call) && chubby_call_wait(call, wait_ms);
	if (!call_note(a, NULL)) {
		chubby_call_discard(call);
		return attempt_fail(a, CHUBBY_CANCELLED, "it was cancelled");
	}
	if (done)
		return CHUBBY_OK;
	chubby_call_discard(call);
	return attempt_fail(a, if_late, "%s", why);
}

enum chubby_code attempt_wait(struct attempt *a, struct chubby_call *call)
{
	return call_await(a, call, a->until_ns, CHUBBY_DEADLINE_EXCEEDED, "the wait timed out");
}

enum chubby_code attempt_step(struct attempt *a, struct chubby_call *call)
{
	const int64_t least_ns = a->has_firm_end ? 0 : clock_now_ns() + STEP_NS;

	return call_await(a, call, a->until_ns > least_ns ? a->until_ns : least_ns,
			  CHUBBY_UNAVAILABLE, "no master answered in time");
}

const char *number_behind(const char *text, const char *prefix, uint64_t *ret_number)
{
	const size_t size = strlen(prefix);
	size_t digits;

	if (strncmp(text, prefix, size) != 0)
		return NULL;
	digits = number_scan(bytes_of_text(text + size), UINT64_MAX, ret_number);
	return digits > 0 ? text + size + digits : NULL;
}
