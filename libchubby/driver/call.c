/*
 * Ends calls: they are answered, and then finished, cancelled or discarded.
 */
#include "driver/call.h"

#include "base/check.h"
#include "base/os/complain.h"

/* ---- life ----------------------------------------------------------------------------------- */

void client_call_release(struct chubby_call *call)
{
	arena_release(&call->arena);
	arena_release(&call->arguments);
	chubby_dir_free(&call->dir);
	chubby_contenders_free(&call->contenders);
	free(call->guard);
	free(call->held_rows);
}

void client_call_unref(struct chubby_call *call)
{
	if (atomic_fetch_sub(&call->references, 1) != 1)
		return;
	client_call_release(call);
	pthread_cond_destroy(&call->changed);
	free(call);
}

void client_call_link(struct chubby_call *call)
{
	struct chubby *cell = call->cell;

	pthread_mutex_lock(&cell->calls_mutex);
	call->next = cell->calls;
	if (call->next != NULL)
		call->next->previous = call;
	cell->calls = call;
	pthread_mutex_unlock(&cell->calls_mutex);
}

/* Called with the calls_mutex. */
void client_call_unlink(struct chubby_call *call)
{
	if (call->previous == NULL && call->cell->calls != call)
		return; /* what is given back was never linked */
	if (call->previous != NULL)
		call->previous->next = call->next;
	else
		call->cell->calls = call->next;
	if (call->next != NULL)
		call->next->previous = call->previous;
	call->previous = call->next = NULL;
}

void client_calls_free(struct chubby *cell)
{
	while (cell->calls != NULL) {
		struct chubby_call *call = cell->calls;

		client_call_unlink(call);
		client_call_unref(call);
	}
}

/* ---- given back ----------------------------------------------------------------------------- */

typedef bool post_function(struct chubby *cell, struct post *p);

/* `grant`: the one that a RELEASE is to end; NULL: whatever the handle holds. */
static void give_back(struct chubby *cell, enum message_kind kind, struct bytes token,
		      uint64_t handle_number, const struct wire_grant *grant, post_function *post)
{
	const struct client_request ask = {
		.request = {.kind = kind, .handle = token},
		.deadline_ns = TIME_NEVER,
		.verb = "release",
		.guard = grant != NULL ? bytes_to_text(grant->sequencer) : NULL,
	};
	struct chubby_call *call = client_call_new(cell, NULL, &ask);

	call->handle_number = handle_number;
	call->discarded = true;
	if (!post(cell, &call->post))
		client_call_unref(call); /* the session is ending, and ends what it holds */
}

void client_call_close_unawaited(struct chubby *cell, struct bytes token)
{
	give_back(cell, MESSAGE_CLOSE, token, 0, NULL, session_driver_call);
}

/* Gives back the locks that the multi got, if they are still held under its grants. */
static void multi_dispose(const struct chubby_call *call, post_function *post)
{
	const struct request *r = &call->request;
	const struct reply *a = &call->reply;
	uint32_t grants = 0;

	for (uint32_t i = 0; i < r->multi.count && grants < a->multi.grant_count; i++) {
		const struct wire_grant *g = &a->multi.grants[grants];

		if (r->multi.ops[i].kind != CHUBBY_OP_ACQUIRE)
			continue;
		grants++;
		if (g->sequencer.size > 0)
			give_back(call->cell, MESSAGE_RELEASE, r->multi.ops[i].handle, 0, g, post);
	}
}

static void claim_give_back(struct chubby *cell, const struct wire_claim *claim,
			    post_function *post)
{
	const struct client_request ask = {
		.request = {.kind = MESSAGE_UNCLAIM, .claim = *claim},
		.lock.claim_id_is_private = true,
		.deadline_ns = TIME_NEVER,
	};
	struct chubby_call *call = client_call_new(cell, NULL, &ask);

	call->discarded = true;
	if (!post(cell, &call->post))
		client_call_unref(call);
}

void client_claim_give_back(struct chubby *cell, const struct wire_claim *claim)
{
	claim_give_back(cell, claim, session_driver_post);
}

static void dispose(const struct chubby_call *call, post_function *post)
{
	const enum message_kind kind = call->request.kind;
	const struct reply *a = &call->reply;

	if (call->error != ERROR_OK)
		return;
	if (call->lock.ephemeral_path.size > 0) {
		give_back(call->cell, MESSAGE_CLOSE, call->request.handle, 0, NULL, post);
		handle_drop(call->handle);
		return;
	}
	if (kind == MESSAGE_OPEN && a->open.handle.size <= WIRE_HANDLE_MAX_BYTES)
		give_back(call->cell, MESSAGE_CLOSE, a->open.handle, 0, NULL, post);
	else if (kind == MESSAGE_ACQUIRE && a->acquire.grant.sequencer.size > 0)
		give_back(call->cell, MESSAGE_RELEASE, call->request.handle, call->handle_number,
			  &a->acquire.grant, post);
	else if (kind == MESSAGE_MULTI)
		multi_dispose(call, post);
	else if (kind == MESSAGE_CLAIM && call->lock.claim_id_is_private && a->claim.grant.present)
		claim_give_back(call->cell, &call->request.claim, post);
}

void client_call_dispose(struct chubby_call *call)
{
	dispose(call, session_driver_post);
}

/* ---- answered ------------------------------------------------------------------------------- */

/* Several pages make one listing. True: the next one was asked for. */
static bool listing_goes_on(struct chubby_call *call)
{
	const enum message_kind kind = call->request.kind;

	if ((kind != MESSAGE_READ_DIR && kind != MESSAGE_CONTENDERS) || call->error != ERROR_OK)
		return false;
	if (kind == MESSAGE_CONTENDERS && !contenders_take(call))
		return false;
	if (kind == MESSAGE_READ_DIR && !read_dir_take(call)) {
		cache_listing_ended(call);
		return false;
	}
	arena_release(&call->arena);
	client_call_deadline_default(call);
	if (session_driver_post(call->cell, &call->post))
		return true;
	client_call_refuse(call);
	return false;
}

void client_call_answered(struct chubby_call *call)
{
	struct chubby *cell = call->cell;
	bool discarded;

	if (listing_goes_on(call))
		return;
	if (call->blocks) {
		sem_post(&call->answered); /* from here on the call may be gone */
		return;
	}
	pthread_mutex_lock(&cell->calls_mutex);
	discarded = call->discarded;
	atomic_store(&call->done, true);
	pthread_cond_broadcast(&call->changed);
	if (discarded)
		client_call_unlink(call);
	else if (call->function != NULL)
		callbacks_add_call(&cell->callbacks, call);
	pthread_mutex_unlock(&cell->calls_mutex);
	/* Calls that the application made since the discard wait in the inbox. A release behind
	 * them could end a hold that they get. */
	if (discarded)
		dispose(call, session_driver_post_first);
	client_call_unref(call);
}

void client_call_cancel_answered(struct chubby_call *call)
{
	if (call->blocks)
		sem_post(&call->answered);
	else
		client_call_unref(call);
}

bool client_call_is_cancelled(const struct chubby_call *call)
{
	/* The handle of a call that blocks stays, and the call is in no list where
	 * client_calls_poison() would find it. */
	return atomic_load(&call->cancelled) ||
	       (call->blocks && call->handle != NULL && atomic_load(&call->handle->poisoned));
}

/* ---- its handle ----------------------------------------------------------------------------- */

void client_calls_poison(struct chubby_handle *h)
{
	struct chubby *cell = h->cell;

	pthread_mutex_lock(&cell->calls_mutex);
	for (struct chubby_call *call = cell->calls; call != NULL; call = call->next) {
		if (call->handle == h)
			atomic_store(&call->cancelled, true);
	}
	pthread_mutex_unlock(&cell->calls_mutex);
}

void client_calls_detach(struct chubby_handle *h)
{
	struct chubby *cell = h->cell;

	pthread_mutex_lock(&cell->calls_mutex);
	for (struct chubby_call *call = cell->calls; call != NULL; call = call->next) {
		if (call->handle == h)
			call->handle = NULL;
		for (uint32_t i = 0; call->handles != NULL && i < call->request.multi.count; i++) {
			if (call->handles[i] == h)
				call->handles[i] = NULL;
		}
	}
	pthread_mutex_unlock(&cell->calls_mutex);
}

/* ---- cancelled, discarded ------------------------------------------------------------------- */

static void call_cancel(struct chubby_call *call)
{
	if (atomic_exchange(&call->cancelled, true) || atomic_load(&call->done))
		return;
	atomic_fetch_add(&call->references, 1);
	if (!session_driver_post(call->cell, &call->cancel_post))
		client_call_unref(call);
}

void chubby_call_cancel(struct chubby_call *call)
{
	struct chubby *cell = call->cell;

	if (client_enter(cell, NULL) != CHUBBY_OK)
		return;
	call_cancel(call);
	client_leave(cell);
}

void chubby_call_discard(struct chubby_call *call)
{
	struct chubby *cell;
	bool done;

	if (call == NULL || client_enter(call->cell, NULL) != CHUBBY_OK)
		return;
	cell = call->cell;
	pthread_mutex_lock(&cell->calls_mutex);
	call->discarded = true;
	done = atomic_load(&call->done);
	/* Until the call is done it stays in the list, where client_calls_detach() finds it. */
	if (done)
		client_call_unlink(call);
	pthread_mutex_unlock(&cell->calls_mutex);
	callbacks_remove_call(&cell->callbacks, call);
	if (done)
		client_call_dispose(call);
	else
		call_cancel(call);
	client_call_unref(call);
	client_leave(cell);
}

/* ---- finished ------------------------------------------------------------------------------- */

enum chubby_code client_call_result(const struct chubby_call *call, struct chubby_error *ret_error)
{
	if (call->error == ERROR_OK)
		return CHUBBY_OK;
	return error_report_refusal(ret_error, call->what, call->error,
				    bytes_of_text(call->message), call->says_all);
}

/* Only blocking calls warn, because an asynchronous program does not tie its locks to threads. */
static void deletion_warn_once(const struct chubby_call *call)
{
	static atomic_bool warned;

	if (call->deletes_held_lock && call->error == ERROR_OK && !atomic_exchange(&warned, true))
		complain("libchubby",
			 "%s: another thread held the lock of the deleted node, and has lost it; "
			 "use chubby_lock_ephemeral() or chubby_delete_if_unused()",
			 call->what);
}

bool client_call_finish_begin(struct chubby_call *call, enum message_kind kind,
			      enum chubby_code *ret_code, struct chubby_error *ret_error)
{
	enum chubby_code code = CHUBBY_OK;

	if (!call->blocks)
		code = client_enter(call->cell, ret_error);
	if (code != CHUBBY_OK) {
		*ret_code = code;
		return false;
	}
	if ((call->lock.ephemeral_path.size > 0 ? CALL_EPHEMERAL_LOCK : call->request.kind) !=
	    kind) {
		*ret_code = error_report(ret_error, CHUBBY_INVALID_ARGUMENT,
					 "%s: finish it with the function of its own kind",
					 call->what);
		client_leave(call->cell);
		return false;
	}
	if (call->blocks) {
		client_call_wait_here(call);
		deletion_warn_once(call);
	} else {
		(void)client_call_wait_done(call, -1);
		callbacks_remove_call(&call->cell->callbacks, call);
	}
	*ret_code = client_call_result(call, ret_error);
	return true;
}

void client_call_finish_end(struct chubby_call *call)
{
	struct chubby *cell = call->cell;

	if (call->blocks) {
		sem_destroy(&call->answered);
		client_call_release(call);
	} else {
		pthread_mutex_lock(&cell->calls_mutex);
		client_call_unlink(call);
		pthread_mutex_unlock(&cell->calls_mutex);
		client_call_unref(call);
	}
	client_leave(cell);
}

enum chubby_code client_call_finish(struct chubby_call *call, enum message_kind kind,
				    struct chubby_error *ret_error)
{
	enum chubby_code code;

	if (client_call_finish_begin(call, kind, &code, ret_error))
		client_call_finish_end(call);
	return code;
}
