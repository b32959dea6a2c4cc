/*
 * Calls that open or create a node and lock it with one request, such as the ephemeral locks of
 * docs/per-key-locks.md.
 */
#include "api/api.h"

#include "api/owner.h"
#include "api/tool.h"
#include "base/check.h"

enum chubby_code open_lock_start(const struct wanted_lock *w,
				 const struct chubby_acquire_options *options,
				 struct call_form form, struct chubby_error *ret_error)
{
	struct client_request ask;
	struct wire_acquire *acquire = &ask.request.acquire;
	enum chubby_code code = path_argument_check("lock", w->path, ret_error);

	if (code == CHUBBY_OK)
		code = owner_check(w->owner, ret_error);
	if (code == CHUBBY_OK)
		code = wait_flags_check(w->wait_flags, ret_error);
	if (code == CHUBBY_OK)
		code = acquire_prepare(options, &ask, ret_error);
	if (code == CHUBBY_OK)
		code = client_enter(w->cell, ret_error);
	if (code != CHUBBY_OK)
		return code;
	if (w->owner != NULL)
		acquire->owner = bytes_of_text(w->owner);
	if (!acquire->try_only) {
		acquire->probe = w->wait_flags == CHUBBY_PROBE;
		acquire->refuse_deadlock = w->wait_flags == CHUBBY_REFUSE_DEADLOCK ||
					   (w->wait_flags == 0 && w->cell->refuses_deadlocks);
	}
	ask.path = w->path;
	ask.lock.ephemeral_path = bytes_of_text(w->path);
	ask.lock.keeps_node = w->keeps_node;
	ask.lock.may_read = w->may_read;
	if (acquire->wait_ns == 0)
		ask.deadline_ns = w->until != NULL ? w->until->try_ns : 0;
	else if (w->until != NULL)
		ask.deadline_ns = time_later(ask.deadline_ns, w->until->try_ns);
	return client_call_start(w->cell, &ask, form, ret_error);
}

static struct chubby_handle *granted_handle(const struct chubby_call *call)
{
	CHECK(grant_keep(call->handle, call->held, &call->reply.acquire.grant));
	return call->handle;
}

enum chubby_code ephemeral_lock_obtain(struct wanted_lock *w,
				       const struct chubby_acquire_options *options,
				       struct chubby_error *ret_error)
{
	struct chubby_call call;
	enum chubby_code code = open_lock_start(w, options, form_blocking(&call), ret_error);

	if (code != CHUBBY_OK ||
	    !client_call_finish_begin(&call, CALL_EPHEMERAL_LOCK, &code, ret_error))
		return code;
	if (code == CHUBBY_OK)
		w->handle = granted_handle(&call);
	client_call_finish_end(&call);
	return code;
}

enum chubby_code chubby_lock_ephemeral_start(struct chubby *cell, const char *path,
					     const char *owner, int wait_flags,
					     const struct chubby_acquire_options *options,
					     chubby_done_callback *done, void *context,
					     struct chubby_call **ret_call,
					     struct chubby_error *ret_error)
{
	const struct wanted_lock w = {.cell = cell,
				      .path = path,
				      .owner = owner,
				      .wait_flags = wait_flags};

	return open_lock_start(&w, options, form_callback(done, context, ret_call), ret_error);
}

enum chubby_code operator_lock_start(struct chubby *cell, const char *path, const char *owner,
				     int wait_flags, const struct chubby_acquire_options *options,
				     int64_t answer_by_ns, chubby_done_callback *done,
				     void *context, struct chubby_call **ret_call,
				     struct chubby_error *ret_error)
{
	const struct lock_until until = {.try_ns = options->wait_ms != 0 ? answer_by_ns : 0};
	const struct wanted_lock w = {.cell = cell,
				      .path = path,
				      .owner = owner,
				      .until = &until,
				      .keeps_node = true,
				      .wait_flags = wait_flags};

	return open_lock_start(&w, options, form_callback(done, context, ret_call), ret_error);
}

enum chubby_code chubby_lock_ephemeral_finish(struct chubby_call *call,
					      struct chubby_lock **ret_lock,
					      struct chubby_error *ret_error)
{
	enum chubby_code code;

	if (!client_call_finish_begin(call, CALL_EPHEMERAL_LOCK, &code, ret_error))
		return code;
	if (code == CHUBBY_OK)
		*ret_lock = lock_of_handle(granted_handle(call));
	client_call_finish_end(call);
	return code;
}

enum chubby_code chubby_open_locked_start(struct chubby *cell, const char *path, const char *owner,
					  const struct chubby_acquire_options *options,
					  chubby_done_callback *done, void *context,
					  struct chubby_call **ret_call,
					  struct chubby_error *ret_error)
{
	const struct wanted_lock w = {
		.cell = cell, .path = path, .owner = owner, .keeps_node = true, .may_read = true};

	return open_lock_start(&w, options, form_callback(done, context, ret_call), ret_error);
}

enum chubby_code chubby_open_locked_finish(struct chubby_call *call, struct chubby_lock **ret_lock,
					   struct chubby_error *ret_error)
{
	return chubby_lock_ephemeral_finish(call, ret_lock, ret_error);
}
