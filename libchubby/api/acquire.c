/*
 * Acquires and releases locks (Chubby section 2.4), and says what a handle holds.
 */
#include "api/api.h"

#include "base/clock.h"
#include "base/units.h"

/* The cell ends the wait too, this much later, in case this process does not. */
#define SERVER_WAIT_SLACK_NS (2 * NS_PER_S)

struct chubby_acquire_options chubby_acquire_options_default(void)
{
	return (struct chubby_acquire_options){.lock_delay_ms = CHUBBY_LOCK_DELAY_DEFAULT};
}

enum chubby_code acquire_options_check(const struct chubby_acquire_options *o,
				       struct chubby_error *ret_error)
{
	if (o->mode != CHUBBY_FREE && o->mode != CHUBBY_SHARED && o->mode != CHUBBY_EXCLUSIVE_MODE)
		return error_report(ret_error, CHUBBY_INVALID_ARGUMENT,
				    "mode is %d: want CHUBBY_SHARED, CHUBBY_EXCLUSIVE_MODE, or 0",
				    (int)o->mode);
	if (o->lock_delay_ms < -1 || o->lock_delay_ms > LOCK_DELAY_MAX_MS)
		return error_report(ret_error, CHUBBY_INVALID_ARGUMENT,
				    "lock_delay_ms: want 0 to 60000, or -1 for the default");
	if (o->wait_ms < -1 || o->wait_ms > DURATION_MAX_MS)
		return error_report(ret_error, CHUBBY_INVALID_ARGUMENT,
				    "wait_ms: want milliseconds, 0 for no limit, -1 not to wait");
	return CHUBBY_OK;
}

enum wire_lock_mode wire_mode_asked(enum chubby_mode mode)
{
	return mode == CHUBBY_SHARED ? WIRE_LOCK_SHARED : WIRE_LOCK_EXCLUSIVE;
}

/* ---- acquire -------------------------------------------------------------------------------- */

enum chubby_code wait_flags_check(int flags, struct chubby_error *ret_error)
{
	if (flags != 0 && flags != CHUBBY_REFUSE_DEADLOCK && flags != CHUBBY_PROBE)
		return error_report(ret_error, CHUBBY_INVALID_ARGUMENT,
				    "flags is %d: want CHUBBY_REFUSE_DEADLOCK, CHUBBY_PROBE, or 0",
				    flags);
	return CHUBBY_OK;
}

enum chubby_code chubby_set_wait_flags(struct chubby_handle *h, int flags,
				       struct chubby_error *ret_error)
{
	enum chubby_code code = handle_check(h, ret_error);

	if (code == CHUBBY_OK)
		code = wait_flags_check(flags, ret_error);
	if (code != CHUBBY_OK)
		return code;
	atomic_store(&h->is_as_new, false);
	atomic_store(&h->wait_flags, flags);
	return CHUBBY_OK;
}

enum chubby_code acquire_prepare(const struct chubby_acquire_options *options,
				 struct client_request *ret_request, struct chubby_error *ret_error)
{
	struct chubby_acquire_options defaults = chubby_acquire_options_default();
	const struct chubby_acquire_options *o = options != NULL ? options : &defaults;
	enum chubby_code code = acquire_options_check(o, ret_error);
	struct client_request ask = {.request.kind = MESSAGE_ACQUIRE, .verb = "lock"};

	if (code != CHUBBY_OK)
		return code;
	ask.request.acquire.mode = wire_mode_asked(o->mode);
	ask.request.acquire.try_only = o->wait_ms < 0;
	ask.request.acquire.lock_delay_ns = o->lock_delay_ms < 0 ? -1
								 : o->lock_delay_ms * NS_PER_MS;
	if (o->wait_ms > 0) {
		ask.request.acquire.wait_ns = o->wait_ms * NS_PER_MS + SERVER_WAIT_SLACK_NS;
		ask.deadline_ns = clock_now_ns() + o->wait_ms * NS_PER_MS;
	} else if (o->wait_ms == 0) {
		ask.deadline_ns = TIME_NEVER;
	}
	ask.lock.wait_until_ns = ask.deadline_ns;
	*ret_request = ask;
	return CHUBBY_OK;
}

enum chubby_code chubby_acquire_start(struct chubby_handle *h,
				      const struct chubby_acquire_options *options,
				      chubby_done_callback *done, void *context,
				      struct chubby_call **ret_call, struct chubby_error *ret_error)
{
	struct client_request ask;
	enum chubby_code code = acquire_prepare(options, &ask, ret_error);

	if (code != CHUBBY_OK)
		return code;
	return client_call_start_on(h, &ask, form_callback(done, context, ret_call), ret_error);
}

/* Notes that the handle holds the lock, which was granted, unless it has already lost it again. */
static enum chubby_code grant_take(const struct chubby_call *call, struct chubby_error *ret_error)
{
	if (call->handle == NULL)
		return error_report(ret_error, CHUBBY_HANDLE_CLOSED,
				    "%s: the handle was closed before this was finished",
				    call->what);
	if (grant_keep(call->handle, call->held, &call->reply.acquire.grant))
		return CHUBBY_OK;
	return error_report(ret_error, CHUBBY_LOCK_LOST,
			    "%s: the lock was granted, and lost again before the answer came: "
			    "acquire it once more",
			    call->what);
}

enum chubby_code chubby_acquire_finish(struct chubby_call *call, struct chubby_error *ret_error)
{
	enum chubby_code code;

	if (!client_call_finish_begin(call, MESSAGE_ACQUIRE, &code, ret_error))
		return code;
	if (code == CHUBBY_OK) {
		pthread_mutex_lock(
			&call->cell->calls_mutex); /* the handle may be closed meanwhile */
		code = grant_take(call, ret_error);
		pthread_mutex_unlock(&call->cell->calls_mutex);
	}
	client_call_finish_end(call);
	return code;
}

enum chubby_code handle_acquire(struct chubby_handle *h,
				const struct chubby_acquire_options *options, int64_t try_until_ns,
				struct chubby_error *ret_error)
{
	struct client_request ask;
	enum chubby_code code = acquire_prepare(options, &ask, ret_error);
	struct chubby_call call;

	if (code != CHUBBY_OK)
		return code;
	if (try_until_ns != 0)
		ask.deadline_ns = try_until_ns;
	code = client_call_start_on(h, &ask, form_blocking(&call), ret_error);
	return code == CHUBBY_OK ? chubby_acquire_finish(&call, ret_error) : code;
}

enum chubby_code chubby_acquire(struct chubby_handle *h,
				const struct chubby_acquire_options *options,
				struct chubby_error *ret_error)
{
	return handle_acquire(h, options, 0, ret_error);
}

/* ---- release -------------------------------------------------------------------------------- */

static const struct client_request ask_release = {.request.kind = MESSAGE_RELEASE,
						  .verb = "release"};

enum chubby_code chubby_release_start(struct chubby_handle *h, chubby_done_callback *done,
				      void *context, struct chubby_call **ret_call,
				      struct chubby_error *ret_error)
{
	return client_call_start_on(h, &ask_release, form_callback(done, context, ret_call),
				    ret_error);
}

enum chubby_code chubby_release_finish(struct chubby_call *call, struct chubby_error *ret_error)
{
	enum chubby_code code;

	if (!client_call_finish_begin(call, MESSAGE_RELEASE, &code, ret_error))
		return code;
	/* An application that believed it held the lock learns that it had lost it. */
	if ((code == CHUBBY_NOT_HELD || code == CHUBBY_HANDLE_STALE) && call->held.held)
		code = error_report(ret_error, CHUBBY_LOCK_LOST,
				    "%s: the lock was lost before: an operator revoked it, or its "
				    "node was deleted",
				    call->what);
	client_call_finish_end(call);
	return code;
}

enum chubby_code chubby_release(struct chubby_handle *h, struct chubby_error *ret_error)
{
	struct chubby_call call;
	enum chubby_code code = client_call_start_on(h, &ask_release, form_blocking(&call),
						     ret_error);

	return code == CHUBBY_OK ? chubby_release_finish(&call, ret_error) : code;
}

/* ---- what a handle holds -------------------------------------------------------------------- */

/* Whether the handle has a grant, even one that the cell took away. A lock does not outlive its
 * session, and disconnecting gives it back. */
static bool handle_holds(const struct chubby_handle *h)
{
	return atomic_load(&h->held) && !atomic_load(&h->cell->expired) &&
	       !atomic_load(&h->cell->leaving);
}

const char *chubby_sequencer(const struct chubby_handle *h)
{
	return handle_holds(h) ? h->sequencer : NULL;
}

/* The name outlasts a loss. Under any other name, such as the "(null)" of printf(), a fence would
 * take a former holder for the first holder of another lock. */
const char *chubby_fence_name(const struct chubby_handle *h)
{
	if (!atomic_load(&h->shows_fence_name) || atomic_load(&h->cell->leaving))
		return NULL;
	return h->fence_name;
}

uint64_t chubby_token(const struct chubby_handle *h)
{
	return handle_holds(h) ? h->fencing_token : 0;
}

bool chubby_is_held(const struct chubby_handle *h)
{
	bool is_safe;

	if (!handle_holds(h) || atomic_load(&h->taken_away))
		return false;
	is_safe = chubby_session_is_safe(h->cell);
	handle_note_lease(h, is_safe);
	return is_safe;
}
