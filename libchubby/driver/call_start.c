/*
 * Starts calls: completes the request, copies it if the call does not block, and hands it to the
 * library thread.
 */
#include "driver/call.h"

#include <stdio.h>
#include <string.h>
#include <time.h>

#include "base/check.h"
#include "base/clock.h"
#include "wire/codec.h"

/* Each page of a listing gets this time again. */
void client_call_deadline_default(struct chubby_call *call)
{
	const struct chubby *cell = call->cell;

	if (call->request.kind == MESSAGE_ACQUIRE && call->request.acquire.try_only)
		call->deadline_ns = client_try_deadline(cell);
	else if (cell->call_ns != TIME_NEVER)
		call->deadline_ns = clock_now_ns() + cell->call_ns;
	else
		call->deadline_ns = TIME_NEVER;
}

/* `h` may be NULL. */
static void call_init(struct chubby_call *call, struct chubby *cell, struct chubby_handle *h,
		      const struct client_request *ask)
{
	const struct bytes token = h != NULL ? (struct bytes){h->token, h->token_size}
					     : ask->request.handle;
	const char *path = h != NULL ? h->path : ask->path;

	memset(call, 0, sizeof(*call));
	call->cell = cell;
	call->handle = h;
	call->request = ask->request;
	call->deadline_ns = ask->deadline_ns;
	call->arguments = ask->arguments;
	call->handles = ask->handles;
	call->watch = ask->watch;
	call->lock = ask->lock;
	call->guard = h != NULL ? handle_guard(h) : ask->guard;
	call->handle_number = h != NULL ? h->number : 0;
	call->cache.may_keep = ask->may_keep && cell->cache.limit_bytes > 0 &&
			       (h == NULL || handle_may_use_copies(h));
	call->post = (struct post){.kind = POST_CALL, .call = call};
	call->cancel_post = (struct post){.kind = POST_CANCEL, .call = call};
	snprintf(call->what, sizeof(call->what), "%s%s%.100s", ask->verb != NULL ? ask->verb : "",
		 ask->verb != NULL && path != NULL ? " " : "", path != NULL ? path : "");
	CHECK(token.size <= sizeof(call->token));
	if (token.size > 0)
		memcpy(call->token, token.data, token.size);
	call->request.handle = (struct bytes){call->token, token.size};
	if (call->guard != NULL)
		call->request.guard_sequencer = bytes_of_text(call->guard);
	if (call->request.kind == MESSAGE_OPEN)
		call->request.open.handle_number.n = ++cell->last_handle_number;
	if (call->lock.ephemeral_path.size > 0)
		call->handle_number = ++cell->last_handle_number;
	if (call->request.kind == MESSAGE_ACQUIRE && h != NULL) {
		owner_add(call, h);
		wait_flags_add(&call->request, h);
	}
	/* An older cell ignores this field, finds no handle, and so deletes nothing. */
	if (ask->only_if_unused) {
		call->request.delete_node.handle_if_unused = call->request.handle;
		call->request.handle = BYTES_NONE;
	}
	/* However short the wait is, the master gets the time to grant a lock that is free. */
	if (call->request.kind == MESSAGE_ACQUIRE && call->request.acquire.wait_ns > 0)
		call->deadline_ns = time_later(call->deadline_ns, client_try_deadline(cell));
	if (call->deadline_ns == 0)
		client_call_deadline_default(call);
}

/* Copies what the request points to, which the application owns. A MULTI already has copies. */
static void arguments_copy(struct chubby_call *call)
{
	struct request *r = &call->request;
	struct bytes *path = &call->lock.ephemeral_path;
	const struct bytes handle = r->handle, guard = r->guard_sequencer;

	if (r->kind == MESSAGE_MULTI)
		return;
	if (call->arguments.max_bytes == 0)
		arena_init(&call->arguments, CALL_ARGUMENTS_MAX_BYTES);
	/* The call owns these two, so most requests on a handle need no allocation. */
	r->handle = r->guard_sequencer = BYTES_NONE;
	CHECK(wire_copy_request(r, &call->arguments));
	r->handle = handle;
	r->guard_sequencer = guard;
	if (path->size > 0)
		CHECK(arena_copy(&call->arguments, *path, path));
}

enum chubby_code path_argument_check(const char *verb, const char *path,
				     struct chubby_error *ret_error)
{
	struct bytes cell, inner;
	const char *why = "a path is needed";

	if (path != NULL && path_parse(bytes_of_text(path), &cell, &inner, &why) == ERROR_OK)
		return CHUBBY_OK;
	return error_report(ret_error, CHUBBY_INVALID_PATH, "%s %s: %s; a path is /ls/CELL/NAME…",
			    verb, path == NULL ? "" : path, why);
}

/* Makes a call that does not block. */
struct chubby_call *client_call_new(struct chubby *cell, struct chubby_handle *h,
				    const struct client_request *ask)
{
	struct chubby_call *call = mem_alloc(sizeof(*call));

	call_init(call, cell, h, ask);
	arguments_copy(call);
	atomic_init(&call->references, 1);
	clock_condition_init(&call->changed);
	return call;
}

/* Sets the error of a call that the library thread did not take. */
void client_call_refuse(struct chubby_call *call)
{
	const struct chubby *cell = call->cell;

	call->failed_op = -1;
	call->error = ERROR_CANCELLED;
	if (atomic_load(&cell->leaving))
		return;
	call->error = cell->connect_error;
	snprintf(call->message, sizeof(call->message), "%s", cell->connect_message);
}

static void send_blocking(struct chubby_call *call)
{
	call->blocks = true;
	sem_init(&call->answered, 0, 0);
	if (session_driver_call(call->cell, &call->post))
		return;
	client_call_refuse(call);
	sem_post(&call->answered);
}

static enum chubby_code send_with_callback(struct chubby_call *call, struct call_form form,
					   struct chubby_error *ret_error)
{
	struct chubby *cell = call->cell;
	struct chubby_call *former;

	call->function = form.done;
	call->context = form.context;
	if (form.done != NULL)
		callbacks_expect(&cell->callbacks);
	client_call_link(call);
	/* The call is linked first: a thread that poisons the handle from here on finds it. */
	if (call->handle != NULL && atomic_load(&call->handle->poisoned))
		atomic_store(&call->cancelled, true);
	atomic_fetch_add(&call->references, 1); /* the library thread's */
	memcpy(&former, form.ret_call, sizeof(former));
	*form.ret_call = call; /* before it can be done: its callback may look for it there */
	if (session_driver_call(cell, &call->post))
		return CHUBBY_OK;
	if (!atomic_load(&cell->leaving)) {
		client_call_refuse(call);
		client_call_answered(call);
		return CHUBBY_OK;
	}
	*form.ret_call = former;
	pthread_mutex_lock(&cell->calls_mutex);
	client_call_unlink(call);
	pthread_mutex_unlock(&cell->calls_mutex);
	error_report(ret_error, CHUBBY_CANCELLED, "%s: the connection is being closed", call->what);
	client_call_unref(call);
	client_call_unref(call);
	return CHUBBY_CANCELLED;
}

static enum chubby_code start(struct chubby *cell, struct chubby_handle *h,
			      const struct client_request *ask, struct call_form form,
			      struct chubby_error *ret_error)
{
	enum chubby_code code;

	if (h != NULL && !ask->may_keep)
		atomic_store(&h->is_as_new, false);
	if (form.here != NULL) {
		call_init(form.here, cell, h, ask);
		send_blocking(form.here);
		return CHUBBY_OK;
	}
	code = send_with_callback(client_call_new(cell, h, ask), form, ret_error);
	client_leave(cell);
	return code;
}

enum chubby_code client_call_start(struct chubby *cell, const struct client_request *ask,
				   struct call_form form, struct chubby_error *ret_error)
{
	return start(cell, NULL, ask, form, ret_error);
}

enum chubby_code client_call_start_in(struct chubby *cell, const struct client_request *ask,
				      struct call_form form, struct chubby_error *ret_error)
{
	enum chubby_code code = client_enter(cell, ret_error);

	return code == CHUBBY_OK ? start(cell, NULL, ask, form, ret_error) : code;
}

enum chubby_code client_call_start_on(struct chubby_handle *h, const struct client_request *ask,
				      struct call_form form, struct chubby_error *ret_error)
{
	enum chubby_code code = handle_check(h, ret_error);

	if (code == CHUBBY_OK)
		code = client_enter(h->cell, ret_error);
	if (code != CHUBBY_OK)
		return code;
	if (form.here != NULL && atomic_load(&h->poisoned)) {
		code = error_report(ret_error, CHUBBY_CANCELLED,
				    "%s %.100s: the handle was poisoned", ask->verb, h->path);
		client_leave(h->cell);
		return code;
	}
	return start(h->cell, h, ask, form, ret_error);
}
