/*
 * Makes, poisons and frees handles.
 */
#include "driver/call.h"

#include <string.h>

#include "base/check.h"
#include "base/clock.h"
#include "wire/path.h"

static void handle_link(struct chubby_handle *h)
{
	struct chubby *cell = h->cell;

	pthread_mutex_lock(&cell->users_mutex);
	HASH_ADD_KEYPTR(hh, cell->handles, h->token, h->token_size, h);
	HASH_ADD(by_number, cell->numbered_handles, number, sizeof(h->number), h);
	pthread_mutex_unlock(&cell->users_mutex);
}

static void handle_free(struct chubby_handle *h)
{
	pthread_mutex_destroy(&h->mutex);
	pthread_cond_destroy(&h->queue.changed);
	free(h->loss);
	free(h->sequencer);
	free(h->fence_name);
	free(h->guard);
	free(h->owner);
	free(h->path);
	free(h);
}

static void handle_unlink(struct chubby_handle *h)
{
	struct chubby *cell = h->cell;

	pthread_mutex_lock(&cell->users_mutex);
	HASH_DEL(cell->handles, h);
	HASH_DELETE(by_number, cell->numbered_handles, h);
	pthread_mutex_unlock(&cell->users_mutex);
}

void handle_drop(struct chubby_handle *h)
{
	handle_unlink(h);
	client_calls_detach(h);
	handle_free(h);
}

void handle_unlink_free(struct chubby_handle *h)
{
	handle_unlink(h);
	handle_events_end(h);
	client_calls_detach(h);
	handle_free(h);
}

void handles_free(struct chubby *cell)
{
	struct chubby_handle *h, *next;

	HASH_CLEAR(by_number, cell->numbered_handles);
	HASH_ITER(hh, cell->handles, h, next) {
		HASH_DEL(cell->handles, h);
		handle_events_end(h);
		handle_free(h);
	}
}

struct chubby_handle *handle_new(struct chubby *cell, const struct request *asked,
				 const struct reply *answer)
{
	struct chubby_handle *h = mem_zalloc(sizeof(*h));
	const struct bytes token = answer->open.handle;
	const char *why = NULL;
	struct bytes of;

	CHECK(token.size <= sizeof(h->token));
	h->cell = cell;
	h->number = asked->open.handle_number.n;
	h->instance = answer->open.stat.instance;
	h->reads = asked->open.read;
	atomic_init(&h->wait_flags, cell->refuses_deadlocks ? CHUBBY_REFUSE_DEADLOCK : 0);
	atomic_init(&h->is_as_new,
		    !asked->open.write && !asked->open.change_acl && !answer->open.stat.ephemeral);
	h->path = bytes_to_text(asked->open.path);
	(void)!path_parse(bytes_of_text(h->path), &of, &h->inner, &why);
	h->token_size = token.size;
	if (token.size > 0)
		memcpy(h->token, token.data, token.size);
	pthread_mutex_init(&h->mutex, NULL);
	clock_condition_init(&h->queue.changed);
	handle_link(h);
	return h;
}

void chubby_poison(struct chubby_handle *h)
{
	struct post *p;

	if (h == NULL || client_enter(h->cell, NULL) != CHUBBY_OK)
		return;
	atomic_store(&h->poisoned, true);
	client_calls_poison(h);
	handle_events_wake(h);
	p = mem_zalloc(sizeof(*p));
	p->kind = POST_POISON;
	p->handle_number = h->number;
	if (!session_driver_post(h->cell, p))
		free(p);
	client_leave(h->cell);
}

const char *chubby_path(const struct chubby_handle *h)
{
	return h->path;
}

enum chubby_code handle_check(const struct chubby_handle *h, struct chubby_error *ret_error)
{
	if (h != NULL)
		return CHUBBY_OK;
	return error_report(ret_error, CHUBBY_INVALID_ARGUMENT,
			    "the handle is NULL: take the one that chubby_open() gave");
}

bool handle_may_use_copies(const struct chubby_handle *h)
{
	return h->reads && !atomic_load(&h->has_guard) && !atomic_load(&h->poisoned);
}

char *handle_guard(struct chubby_handle *h)
{
	char *guard;

	pthread_mutex_lock(&h->mutex);
	guard = h->guard != NULL ? mem_strdup(h->guard) : NULL;
	pthread_mutex_unlock(&h->mutex);
	return guard;
}

void handle_give_back(struct chubby_handle *h)
{
	client_call_close_unawaited(h->cell, (struct bytes){h->token, h->token_size});
	handle_unlink_free(h);
}

void owner_add(struct chubby_call *call, struct chubby_handle *h)
{
	pthread_mutex_lock(&h->mutex);
	if (h->owner != NULL) {
		arena_init(&call->arguments, CALL_ARGUMENTS_MAX_BYTES);
		CHECK(arena_copy(&call->arguments, bytes_of_text(h->owner),
				 &call->request.acquire.owner));
	}
	pthread_mutex_unlock(&h->mutex);
}

void wait_flags_add(struct request *r, const struct chubby_handle *h)
{
	const int flags = r->acquire.try_only ? 0 : atomic_load(&h->wait_flags);

	r->acquire.refuse_deadlock = flags == CHUBBY_REFUSE_DEADLOCK;
	r->acquire.probe = flags == CHUBBY_PROBE;
}
