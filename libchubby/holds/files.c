/* Reads a file in a client's session, and writes one under the guard of a hold. */
#include "holds/errand.h"

#include <string.h>

#include "api/api.h"
#include "base/check.h"

/* ---- reading -------------------------------------------------------------------------------- */

static enum chubby_code read_step(void *ret_contents, struct attempt *a)
{
	return step_read(a, a->recipe->path, ret_contents, NULL);
}

enum chubby_code chubby_client_read(struct chubby_client *c, const char *path, int64_t wait_ms,
				    struct chubby_contents *ret_contents,
				    struct chubby_error *ret_error)
{
	enum chubby_code code = hold_client_check(c, ret_error);
	struct chubby_error error;
	struct errand errand;
	int cancel_state;

	if (ret_contents == NULL)
		return error_report(ret_error, CHUBBY_INVALID_ARGUMENT, "ret_contents is NULL");
	*ret_contents = (struct chubby_contents){0};
	if (code == CHUBBY_OK)
		code = path_argument_check("read", path, ret_error);
	if (code != CHUBBY_OK)
		return code;
	cancel_state = hold_client_adopt(c);
	errand_begin(&errand, &c->errands, "read", path);
	code = hold_client_start(c, &error);
	if (code == CHUBBY_OK)
		code = errand_run(&errand, c, errand_deadline(wait_ms), read_step, ret_contents,
				  &error);
	errand_end(&errand);
	hold_client_leave(c, cancel_state);
	if (code != CHUBBY_OK && ret_error != NULL)
		*ret_error = error;
	return code;
}

/* ---- writing -------------------------------------------------------------------------------- */

/* Sends the operation behind the hold's guard. Another thread may release the hold while the mutex
 * is not held, so the handle is used only to start the call. */
static enum chubby_code guarded(void *hold, struct attempt *a, struct chubby_op op)
{
	struct chubby_hold *h = hold;
	struct chubby_op ops[] = {{.kind = CHUBBY_GUARD_HOLDER}, op};
	struct chubby_call *call;
	enum chubby_code code;
	size_t failed = 0;

	hold_advance(h);
	if (h->step != HOLD_STEP_HELD)
		return CHUBBY_GUARD_FAILED;
	ops[0].handle = chubby_lock_handle(h->lock);
	code = chubby_multi_start(a->recipe->cell, ops, 2, NULL, NULL, &call, &a->error);
	if (code != CHUBBY_OK)
		return code;
	pthread_mutex_unlock(&h->client->mutex);
	code = attempt_step(a, call) == CHUBBY_OK
		       ? chubby_multi_finish(call, NULL, &failed, &a->error)
		       : CHUBBY_OUTCOME_UNKNOWN;
	pthread_mutex_lock(&h->client->mutex);
	if (code == CHUBBY_OUTCOME_UNKNOWN || code == CHUBBY_CANCELLED)
		return attempt_fail(a, CHUBBY_OUTCOME_UNKNOWN,
				    "%s; the write takes effect under this lock, or not at all",
				    h->step == HOLD_STEP_HELD
					    ? hold_client_cause(h->client,
								"the cell has not answered in time")
					    : "the hold ended before the cell had answered");
	/* A call that may have taken effect does not fail with the codes of an ended session. */
	if ((code != CHUBBY_OK && failed == 0) || code == CHUBBY_SESSION_EXPIRED ||
	    code == CHUBBY_UNAVAILABLE)
		return CHUBBY_GUARD_FAILED;
	return code;
}

/* The application knows of a write, but not of the transaction that carries it. */
static enum chubby_code failure_explain(struct attempt *a, enum chubby_code code)
{
	static const char position[] = "counted from 0: ";
	const struct chubby_error inner = a->error;
	const char *why = code != CHUBBY_OK ? strstr(inner.message, position) : NULL;

	return why != NULL ? attempt_fail(a, code, "%s", why + strlen(position)) : code;
}

static enum chubby_code file_write(struct chubby_hold *h, struct attempt *a, struct chubby_op op)
{
	for (;;) {
		enum chubby_code code = guarded(h, a, op);

		if (code == CHUBBY_NOT_FOUND && op.kind == CHUBBY_OP_CREATE) {
			code = step_parents_by(a, op.path, guarded, h);
			if (code != CHUBBY_OK)
				return code;
		} else if (code == CHUBBY_NOT_FOUND || code == CHUBBY_EXISTS) {
			op.kind = code == CHUBBY_EXISTS ? CHUBBY_OP_WRITE : CHUBBY_OP_CREATE;
		} else {
			return code;
		}
	}
}

static enum chubby_code write_refuse(const struct chubby_hold *h, const char *path,
				     struct chubby_error *ret_error)
{
	const bool was_lost = h->is_released ? h->release_code == CHUBBY_LOCK_LOST : true;

	if (chubby_hold_token(h) != 0 && was_lost)
		return error_report(ret_error, CHUBBY_LOCK_LOST,
				    "write %.100s: rejected, because the lock %.100s was lost",
				    path, h->path);
	return error_report(ret_error, CHUBBY_NOT_HELD,
			    "write %.100s: rejected, because the lock %.100s is not held", path,
			    h->path);
}

static enum chubby_code write_held(struct chubby_hold *h, struct chubby_op op, int64_t wait_ms,
				   struct chubby_error *ret_error)
{
	struct hold_connection *k = h->connection;
	enum chubby_code code;
	struct errand errand;
	struct attempt a;

	k->users++;
	errand_begin(&errand, &h->writes, "write", op.path);
	errand_attempt_begin(&errand, k, errand_deadline(wait_ms), &a);
	code = attempt_end(&a, failure_explain(&a, file_write(h, &a, op)), ret_error);
	errand_end(&errand);
	hold_connection_put(k);
	return code;
}

enum chubby_code chubby_hold_write(struct chubby_hold *h, const char *path, const void *data,
				   size_t size_bytes, int64_t wait_ms,
				   struct chubby_error *ret_error)
{
	const struct chubby_op op = {.kind = CHUBBY_OP_WRITE,
				     .path = path,
				     .data = data,
				     .size_bytes = size_bytes};
	enum chubby_code code;
	int cancel_state;

	if (h == NULL)
		return hold_client_check(NULL, ret_error);
	code = hold_client_check(h->client, ret_error);
	if (code == CHUBBY_OK)
		code = path_argument_check("write", path, ret_error);
	if (code != CHUBBY_OK)
		return code;
	cancel_state = hold_client_enter(h->client);
	code = h->step == HOLD_STEP_HELD ? write_held(h, op, wait_ms, ret_error)
					 : CHUBBY_GUARD_FAILED;
	if (code == CHUBBY_GUARD_FAILED)
		code = write_refuse(h, path, ret_error);
	hold_client_leave(h->client, cancel_state);
	return code;
}
