/* The functions that the application calls on a hold. */
#include "holds/holds.h"

#include <errno.h>
#include <string.h>

#include "api/api.h"
#include "api/owner.h"
#include "base/check.h"
#include "base/clock.h"
#include "base/os/thread.h"
#include "base/units.h"

#define LOCK_DELAY_DEFAULT_MS 15000
/* A cancellation is noticed at most this late. */
#define DIRECT_WAIT_MS 20

static enum chubby_code hold_check(const struct chubby_hold *h, struct chubby_error *ret_error)
{
	return hold_client_check(h != NULL ? h->client : NULL, ret_error);
}

/* ---- acquiring ------------------------------------------------------------------------------ */

static enum chubby_code options_check(const struct chubby_hold_options *o,
				      struct chubby_error *ret_error)
{
	for (size_t i = 0; i < sizeof(o->reserved) / sizeof(o->reserved[0]); i++) {
		if (o->reserved[i] != 0)
			return error_report(ret_error, CHUBBY_INVALID_ARGUMENT,
					    "an unknown option is set: initialize the options with "
					    "zeros, or upgrade libchubby");
	}
	if (o->lock_delay_ms < CHUBBY_NO_LOCK_DELAY || o->lock_delay_ms > LOCK_DELAY_MAX_MS)
		return error_report(ret_error, CHUBBY_INVALID_ARGUMENT,
				    "lock_delay_ms must be 1 to %d, 0 for the default, or "
				    "CHUBBY_NO_LOCK_DELAY",
				    LOCK_DELAY_MAX_MS);
	if (o->address != NULL && (o->shared || o->ephemeral))
		return error_report(ret_error, CHUBBY_INVALID_ARGUMENT,
				    "a lock with an address cannot be shared or ephemeral");
	if (o->address != NULL && strlen(o->address) > CHUBBY_ADDRESS_MAX_BYTES)
		return error_report(ret_error, CHUBBY_TOO_LARGE,
				    "an address may have at most %d bytes",
				    CHUBBY_ADDRESS_MAX_BYTES);
	return owner_check(o->owner, ret_error);
}

static struct chubby_hold *hold_new(struct chubby_client *c, const char *path, int64_t wait_ms,
				    const struct chubby_hold_options *o)
{
	struct chubby_hold *h = mem_zalloc(sizeof(*h));
	const int64_t now_ns = clock_now_ns();
	const char *owner = o->owner;

	if (owner == NULL && owner_check(o->address, NULL) == CHUBBY_OK)
		owner = o->address;
	h->client = c;
	h->path = mem_strdup(path);
	h->owner = owner != NULL ? mem_strdup(owner) : NULL;
	h->address = o->address != NULL ? mem_strdup(o->address) : NULL;
	h->is_ephemeral = o->ephemeral;
	h->is_background = o->background;
	h->options.mode = o->shared ? CHUBBY_SHARED : CHUBBY_EXCLUSIVE_MODE;
	if (o->lock_delay_ms != CHUBBY_NO_LOCK_DELAY)
		h->options.lock_delay_ms = o->lock_delay_ms > 0 ? o->lock_delay_ms
								: LOCK_DELAY_DEFAULT_MS;
	/* In the options of chubby.h, 0 means no limit, and -1 means no wait. */
	h->wait_until_ns = TIME_NEVER;
	if (wait_ms != CHUBBY_WAIT_FOREVER && wait_ms <= DURATION_MAX_MS) {
		h->options.wait_ms = wait_ms > 0 ? wait_ms : -1;
		h->wait_until_ns = now_ns + time_later(wait_ms, 0) * NS_PER_MS;
	}
	h->answer_until_ns = time_later(h->wait_until_ns, now_ns + CLIENT_TRY_NS);
	hold_signal_init(&h->signal);
	return h;
}

static void hold_destroy(struct chubby_hold *h)
{
	hold_signal_release(&h->signal);
	free(h->path);
	free(h->owner);
	free(h->address);
	free(h->fence_name);
	free(h->sequencer);
	for (size_t i = 0; i < HOLD_DATABASES; i++)
		free(atomic_load(&h->fence_sql[i]));
	free(atomic_load(&h->cause));
	free(h);
}

/* Explains why the hold has ended. */
static enum chubby_code end_report(const struct chubby_hold *h, struct chubby_error *ret_error)
{
	const char *cause = atomic_load(&h->cause);

	if (h->error.code == CHUBBY_LOCK_LOST && cause != NULL && cause[0] != '\0')
		return error_report(ret_error, CHUBBY_LOCK_LOST, "the lock %.100s was lost: %s",
				    h->path, cause);
	if (ret_error != NULL)
		*ret_error = h->error;
	return h->error.code;
}

/* Replaces the callback of a call that is not done yet, and returns the former one. */
static chubby_done_callback *callback_swap(struct chubby_call *call, chubby_done_callback *done)
{
	chubby_done_callback *former = call->function;

	pthread_mutex_lock(&call->cell->calls_mutex);
	if (!atomic_load(&call->done))
		call->function = done;
	pthread_mutex_unlock(&call->cell->calls_mutex);
	return former;
}

/* A free lock is granted quickly. Waiting for that call saves the detour through other threads. */
static void answer_await(struct chubby_hold *h)
{
	chubby_done_callback *done;

	if (h->call == NULL)
		return;
	h->is_awaited = true;
	pthread_mutex_unlock(&h->client->mutex);
	done = callback_swap(h->call, NULL);
	(void)chubby_call_wait(h->call, DIRECT_WAIT_MS);
	(void)callback_swap(h->call, done);
	pthread_mutex_lock(&h->client->mutex);
	h->is_awaited = false;
	hold_advance(h);
}

/* The only thread of a program cannot release a lock while it waits. Its lost holds of that lock
 * are given back, and one that it still holds ends an unlimited wait. */
static void self_wait_check(struct chubby_hold *h)
{
	for (struct chubby_hold *own = h->client->holds; own != NULL; own = own->next) {
		if (own->lock == NULL || own->step < HOLD_STEP_HELD ||
		    strcmp(own->path, h->path) != 0 ||
		    (own->options.mode == CHUBBY_SHARED && h->options.mode == CHUBBY_SHARED) ||
		    !thread_is_alone())
			continue;
		if (own->step == HOLD_STEP_ENDED) {
			hold_drop(own, NULL);
		} else if (h->wait_until_ns == TIME_NEVER) {
			hold_drop(h, NULL);
			h->step = HOLD_STEP_ENDED;
			error_report(&h->error, CHUBBY_ALREADY_HELD,
				     "lock %.100s: this program holds it; release it first",
				     h->path);
		}
	}
}

static enum chubby_code hold_obtain(struct chubby_hold *h, struct chubby_error *ret_error)
{
	const enum chubby_code code = hold_client_add(h, ret_error);

	if (code != CHUBBY_OK)
		return code;
	hold_advance(h);
	if (!h->is_background) {
		answer_await(h);
		if (h->step < HOLD_STEP_HELD)
			self_wait_check(h);
		while (h->step < HOLD_STEP_HELD)
			pthread_cond_wait(&h->signal.changed, &h->client->mutex);
		h->is_grant_news = false;
	}
	if (h->step != HOLD_STEP_ENDED || chubby_hold_token(h) != 0)
		return CHUBBY_OK;
	hold_client_remove(h);
	return end_report(h, ret_error);
}

enum chubby_code chubby_hold_acquire(struct chubby_client *c, const char *path, int64_t wait_ms,
				     const struct chubby_hold_options *options,
				     struct chubby_hold **ret_hold, struct chubby_error *ret_error)
{
	const struct chubby_hold_options defaults = {0};
	enum chubby_code code = hold_client_check(c, ret_error);
	struct chubby_hold *h;
	int cancel_state;

	if (ret_hold == NULL)
		return error_report(ret_error, CHUBBY_INVALID_ARGUMENT, "ret_hold is NULL");
	*ret_hold = NULL;
	if (code == CHUBBY_OK)
		code = path_argument_check("lock", path, ret_error);
	if (code == CHUBBY_OK && options != NULL)
		code = options_check(options, ret_error);
	if (code != CHUBBY_OK)
		return code;
	cancel_state = hold_client_adopt(c);
	h = hold_new(c, path, wait_ms, options != NULL ? options : &defaults);
	code = hold_obtain(h, ret_error);
	if (code == CHUBBY_OK)
		*ret_hold = h;
	else
		hold_destroy(h);
	hold_client_leave(c, cancel_state);
	return code;
}

/* ---- holding -------------------------------------------------------------------------------- */

uint64_t chubby_hold_token(const struct chubby_hold *h)
{
	return h != NULL ? atomic_load(&h->token) : 0;
}

const char *chubby_hold_fence_name(const struct chubby_hold *h)
{
	return chubby_hold_token(h) != 0 ? h->fence_name : "";
}

const char *chubby_hold_sequencer(const struct chubby_hold *h)
{
	return chubby_hold_token(h) != 0 ? h->sequencer : "";
}

bool chubby_hold_is_held(struct chubby_hold *h)
{
	int cancel_state;
	bool is_held;

	if (h == NULL || hold_client_is_inherited(h->client))
		return false;
	cancel_state = hold_client_enter(h->client);
	hold_advance(h);
	is_held = h->step == HOLD_STEP_HELD;
	hold_client_leave(h->client, cancel_state);
	return is_held;
}

static enum chubby_hold_state state_report(const struct chubby_hold *h,
					   struct chubby_error *ret_error)
{
	if (h->step == HOLD_STEP_ENDED)
		return end_report(h, ret_error) == CHUBBY_CANCELLED && hold_is_cancelled(h)
			       ? CHUBBY_HOLD_CANCELLED
			       : CHUBBY_HOLD_ENDED;
	if (hold_is_cancelled(h)) {
		error_report(ret_error, CHUBBY_CANCELLED, "lock %.100s: the wait was cancelled",
			     h->path);
		return CHUBBY_HOLD_CANCELLED;
	}
	if (h->step == HOLD_STEP_HELD)
		return CHUBBY_HOLD_HELD;
	if (h->connection != NULL && chubby_session_is_safe(h->connection->cell))
		error_report(ret_error, CHUBBY_BUSY, "lock %.100s: waiting for the lock", h->path);
	else
		error_report(ret_error, CHUBBY_UNAVAILABLE, "lock %.100s: %s", h->path,
			     hold_client_cause(h->client, "waiting for a master"));
	return CHUBBY_HOLD_WAITING;
}

enum chubby_hold_state chubby_hold_wait(struct chubby_hold *h, int64_t wait_ms,
					struct chubby_error *ret_error)
{
	const struct timespec until = client_wait_until(wait_ms);
	bool has_time = wait_ms > 0 || wait_ms == CHUBBY_WAIT_FOREVER;
	enum chubby_hold_state state;
	int cancel_state;

	if (hold_check(h, ret_error) != CHUBBY_OK)
		return CHUBBY_HOLD_ENDED;
	cancel_state = hold_client_enter(h->client);
	hold_advance(h);
	while (has_time && !hold_has_news(h)) {
		has_time = hold_signal_await(&h->signal, h->client, wait_ms, &until);
		hold_advance(h);
	}
	if (h->is_grant_news) {
		h->is_grant_news = false;
		hold_advance(h); /* This resets the descriptor. */
	}
	state = state_report(h, ret_error);
	hold_client_leave(h->client, cancel_state);
	return state;
}

int chubby_hold_fd(struct chubby_hold *h)
{
	int cancel_state, fd, failure;

	if (h == NULL || hold_client_is_inherited(h->client)) {
		errno = EINVAL;
		return -1;
	}
	cancel_state = hold_client_enter(h->client);
	fd = hold_signal_fd(&h->signal);
	failure = errno;
	hold_advance(h);
	hold_client_leave(h->client, cancel_state);
	errno = failure;
	return fd;
}

void chubby_hold_cancel(struct chubby_hold *h)
{
	if (h != NULL)
		hold_client_cancel(h->client, &h->is_cancelled);
}

/* ---- releasing ------------------------------------------------------------------------------ */

/* Closing the handle releases its lock, but only a separate Release request proves that the grant
 * was still valid: the notification of a loss may not have arrived. */
enum release_form { RELEASE_UNAWAITED, RELEASE_AWAITED, RELEASE_VERIFIED };

/* Releases a lock that is held, and waits for the cell without the mutex. */
static enum chubby_code release_await(struct chubby_hold *h, bool verifies)
{
	struct hold_connection *k = h->connection;
	const int64_t timeout_ms = hold_connection_timeout_ms(k);
	enum chubby_code code = CHUBBY_OUTCOME_UNKNOWN;
	struct chubby_call *call = NULL;

	k->users++;
	if (verifies)
		CHECK(chubby_release_start(chubby_lock_handle(h->lock), NULL, NULL, &call, NULL) ==
		      CHUBBY_OK);
	else
		hold_drop(h, &call);
	pthread_mutex_unlock(&h->client->mutex);
	if (chubby_call_wait(call, timeout_ms))
		code = verifies ? chubby_release_finish(call, NULL)
				: chubby_unlock_finish(call, NULL);
	else
		chubby_call_discard(call);
	pthread_mutex_lock(&h->client->mutex);
	k->silent_until_ns = code == CHUBBY_OUTCOME_UNKNOWN ? clock_now_ns() + CLIENT_TRY_NS : 0;
	hold_connection_put(k);
	if (code == CHUBBY_OK || code == CHUBBY_OUTCOME_UNKNOWN)
		return code;
	return error_report(&h->error, CHUBBY_LOCK_LOST,
			    "the lock %.100s was lost before its release: %s", h->path,
			    code == CHUBBY_LOCK_LOST ? "it was revoked, or its node was deleted"
						     : "its session has ended");
}

static void release_once(struct chubby_hold *h, enum release_form form)
{
	bool is_held;

	if (h->is_released)
		return;
	if (h->step == HOLD_STEP_HELD)
		hold_advance(h);
	is_held = h->step == HOLD_STEP_HELD;
	if (h->step != HOLD_STEP_ENDED)
		error_report(&h->error, CHUBBY_NOT_HELD, "the lock %.100s was released", h->path);
	h->step = HOLD_STEP_ENDED;
	h->is_released = true;
	h->release_code = is_held ? CHUBBY_OUTCOME_UNKNOWN : CHUBBY_LOCK_LOST;
	hold_advance(h); /* Waiters learn of the end before a successor can begin. */
	if (is_held && form != RELEASE_UNAWAITED)
		h->release_code = release_await(h, form == RELEASE_VERIFIED);
	hold_drop(h, NULL);
}

enum chubby_code chubby_hold_release(struct chubby_hold *h, struct chubby_error *ret_error)
{
	enum chubby_code code = hold_check(h, ret_error);
	int cancel_state;

	if (code != CHUBBY_OK)
		return code;
	cancel_state = hold_client_enter(h->client);
	release_once(h, RELEASE_VERIFIED);
	if (chubby_hold_token(h) == 0)
		code = error_report(ret_error, CHUBBY_NOT_HELD, "the lock %.100s was not granted",
				    h->path);
	else if (h->release_code == CHUBBY_LOCK_LOST)
		code = end_report(h, ret_error);
	else if (h->release_code != CHUBBY_OK)
		code = error_report(ret_error, CHUBBY_OUTCOME_UNKNOWN,
				    "the lease of %.100s was valid until its release, but the cell "
				    "has not confirmed the release in time",
				    h->path);
	hold_client_leave(h->client, cancel_state);
	return code;
}

void chubby_hold_free(struct chubby_hold *h)
{
	struct chubby_client *c;
	bool is_one_of_many;
	int cancel_state;

	if (h == NULL || hold_client_is_inherited(h->client))
		return;
	c = h->client;
	cancel_state = hold_client_enter(c);
	/* A program that is shutting down waits only for the last of its releases. */
	is_one_of_many = c->holds->next != NULL && atomic_load(&c->is_cancelled);
	release_once(h, h->is_background || is_one_of_many ? RELEASE_UNAWAITED : RELEASE_AWAITED);
	hold_client_remove(h);
	hold_destroy(h);
	hold_client_leave(c, cancel_state);
}
