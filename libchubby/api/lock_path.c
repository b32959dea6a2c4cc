/*
 * Acquires the lock of a path: opens its node and acquires its lock together.
 */
#include "api/api.h"

#include "base/check.h"
#include "base/clock.h"
#include "support/cancellation.h"
#include "api/owner.h"

struct chubby_lock {
	struct chubby_handle *handle;        /* owned by the cell's list */
	struct chubby_lock *previous, *next; /* guarded by the cell's users_mutex */
};

void locks_free(struct chubby *cell)
{
	while (cell->locks != NULL) {
		struct chubby_lock *l = cell->locks;

		cell->locks = l->next;
		free(l);
	}
}

struct chubby_lock *lock_of_handle(struct chubby_handle *h)
{
	struct chubby_lock *l = mem_zalloc(sizeof(*l));
	struct chubby *cell;

	CHECK(h != NULL);
	cell = h->cell;
	l->handle = h;
	pthread_mutex_lock(&cell->users_mutex);
	l->next = cell->locks;
	if (l->next != NULL)
		l->next->previous = l;
	cell->locks = l;
	pthread_mutex_unlock(&cell->users_mutex);
	return l;
}

static enum chubby_code lock_open(const struct wanted_lock *w, struct chubby_handle **ret_handle,
				  struct chubby_error *ret_error)
{
	enum chubby_code code = handle_open(w->cell, w->path, CHUBBY_WRITE | CHUBBY_CREATE, NULL, 0,
					    w->until->try_ns, ret_handle, NULL, ret_error);

	if (code != CHUBBY_OUTCOME_UNKNOWN || w->until->try_ns == 0)
		return code;
	/* The file may have been made. For the lock this does not matter. */
	return error_report(ret_error, CHUBBY_UNAVAILABLE,
			    "lock %.100s: no master answered in time", w->path);
}

struct lock_until lock_until(const struct chubby *cell, const struct chubby_acquire_options *o)
{
	return (struct lock_until){
		.try_ns = o->wait_ms < 0 ? client_try_deadline(cell) : 0,
		.deadline_ns = o->wait_ms > 0 ? clock_now_ns() + o->wait_ms * NS_PER_MS
					      : TIME_NEVER,
	};
}

enum chubby_code lock_prepare(struct wanted_lock *w, struct chubby_error *ret_error)
{
	return w->ephemeral ? CHUBBY_OK : lock_open(w, &w->handle, ret_error);
}

/* Tries once, with the time that is left. */
static enum chubby_code obtain_once(struct wanted_lock *w, struct chubby_error *ret_error)
{
	struct chubby_acquire_options o = *w->options;
	enum chubby_code code = CHUBBY_OK;

	if (w->handle == NULL)
		code = lock_prepare(w, ret_error);
	if (code == CHUBBY_OK && w->owner != NULL && !w->ephemeral)
		code = chubby_set_owner(w->handle, w->owner, ret_error);
	if (code != CHUBBY_OK)
		return code;
	if (o.wait_ms > 0) {
		int64_t left_ns = w->until->deadline_ns - clock_now_ns();

		/* A lock that is free is taken even if no time is left to wait for it. */
		o.wait_ms = left_ns > 0 ? (left_ns + NS_PER_MS - 1) / NS_PER_MS : 1;
	}
	if (w->ephemeral)
		return ephemeral_lock_obtain(w, &o, ret_error);
	code = handle_acquire(w->handle, &o, w->until->try_ns, ret_error);
	/* The grant is of no use if another thread is already deleting the node. */
	return code == CHUBBY_OK && !atomic_load(&w->handle->held) ? CHUBBY_HANDLE_STALE : code;
}

/* Some programs delete the node of a lock when they are done with it. So this tries again. */
enum chubby_code lock_obtain(struct wanted_lock *w, struct chubby_error *ret_error)
{
	enum chubby_code code;

	while ((code = obtain_once(w, ret_error)) == CHUBBY_HANDLE_STALE) {
		chubby_close_start(w->handle);
		w->handle = NULL;
	}
	return code;
}

void lock_give_up(struct wanted_lock *w, enum chubby_code failure)
{
	handle_close(w->handle, failure == CHUBBY_UNAVAILABLE ? clock_now_ns() : 0);
}

void lock_abandon(void *wish)
{
	struct wanted_lock *w = wish;

	chubby_close_start(w->handle);
}

static enum chubby_code lock_alone(struct wanted_lock w,
				   const struct chubby_acquire_options *options,
				   struct chubby_lock **ret_lock, struct chubby_error *ret_error)
{
	struct chubby_acquire_options o = options != NULL ? *options
							  : chubby_acquire_options_default();
	const struct chubby *cell = w.cell;
	enum chubby_code code = acquire_options_check(&o, ret_error);
	struct lock_until until;

	if (code == CHUBBY_OK)
		code = owner_check(w.owner, ret_error);
	if (code != CHUBBY_OK)
		return code;
	until = lock_until(cell, &o);
	w.until = &until;
	w.options = &o;
	cancellation_undo_set(lock_abandon, &w);
	code = lock_prepare(&w, ret_error);
	/* `wait_ms` is for the lock alone. */
	until.deadline_ns = lock_until(cell, &o).deadline_ns;
	if (code == CHUBBY_OK)
		code = lock_obtain(&w, ret_error);
	cancellation_undo_set(NULL, NULL);
	if (code == CHUBBY_OK)
		*ret_lock = lock_of_handle(w.handle);
	else
		lock_give_up(&w, code);
	return code;
}

enum chubby_code chubby_lock_as(struct chubby *cell, const char *path, const char *owner,
				const struct chubby_acquire_options *options,
				struct chubby_lock **ret_lock, struct chubby_error *ret_error)
{
	const struct wanted_lock w = {.cell = cell, .path = path, .owner = owner};
	struct chubby_handle *none;
	enum chubby_code code;

	/* This thread stays inside from the first step to the last. If the connection is closed
	 * meanwhile, the handle is freed only after that. If it cannot enter, the first step
	 * says why. */
	if (client_enter(cell, NULL) != CHUBBY_OK)
		return handle_open(cell, path, CHUBBY_WRITE | CHUBBY_CREATE, NULL, 0, 0, &none,
				   NULL, ret_error);
	code = lock_alone(w, options, ret_lock, ret_error);
	client_leave(cell);
	return code;
}

enum chubby_code chubby_lock(struct chubby *cell, const char *path,
			     const struct chubby_acquire_options *options,
			     struct chubby_lock **ret_lock, struct chubby_error *ret_error)
{
	return chubby_lock_as(cell, path, NULL, options, ret_lock, ret_error);
}

enum chubby_code chubby_lock_ephemeral(struct chubby *cell, const char *path, const char *owner,
				       int wait_flags, const struct chubby_acquire_options *options,
				       struct chubby_lock **ret_lock,
				       struct chubby_error *ret_error)
{
	const struct wanted_lock w = {.cell = cell,
				      .path = path,
				      .owner = owner,
				      .ephemeral = true,
				      .wait_flags = wait_flags};
	enum chubby_code code = path_argument_check("lock", path, ret_error);

	if (code == CHUBBY_OK)
		code = client_enter(cell, ret_error);
	if (code != CHUBBY_OK)
		return code;
	code = lock_alone(w, options, ret_lock, ret_error);
	client_leave(cell);
	return code;
}

/* Frees the lock, and returns its handle. */
static struct chubby_handle *lock_unwrap(struct chubby_lock *l)
{
	struct chubby_handle *h = l->handle;
	struct chubby *cell = h->cell;

	pthread_mutex_lock(&cell->users_mutex);
	if (l->previous != NULL)
		l->previous->next = l->next;
	else
		cell->locks = l->next;
	if (l->next != NULL)
		l->next->previous = l->previous;
	pthread_mutex_unlock(&cell->users_mutex);
	free(l);
	return h;
}

void chubby_unlock(struct chubby_lock *l)
{
	struct chubby *cell;

	if (l == NULL || client_enter(l->handle->cell, NULL) != CHUBBY_OK)
		return;
	cell = l->handle->cell;
	chubby_close(lock_unwrap(l)); /* one log entry releases and closes */
	client_leave(cell);
}

enum chubby_code chubby_unlock_start(struct chubby_lock *l, chubby_done_callback *done,
				     void *context, struct chubby_call **ret_call,
				     struct chubby_error *ret_error)
{
	struct client_request ask = {.request.kind = MESSAGE_CLOSE, .verb = "unlock"};
	struct chubby_handle *h;
	enum chubby_code code;
	struct chubby *cell;

	if (l == NULL)
		return error_report(ret_error, CHUBBY_INVALID_ARGUMENT, "unlock: the lock is NULL");
	cell = l->handle->cell;
	code = client_enter(cell, ret_error);
	if (code != CHUBBY_OK)
		return code;
	h = lock_unwrap(l);
	if (ret_call == NULL) {
		handle_give_back(h);
		client_leave(cell);
		return CHUBBY_OK;
	}
	handle_events_end(h);
	ask.request.handle = (struct bytes){h->token, h->token_size};
	ask.path = h->path;
	ask.lock.unlocked = h;
	return client_call_start(cell, &ask, form_callback(done, context, ret_call), ret_error);
}

enum chubby_code chubby_unlock_finish(struct chubby_call *call, struct chubby_error *ret_error)
{
	return client_call_finish(call, MESSAGE_CLOSE, ret_error);
}

uint64_t chubby_lock_token(const struct chubby_lock *l)
{
	return chubby_token(l->handle);
}

const char *chubby_lock_fence_name(const struct chubby_lock *l)
{
	return chubby_fence_name(l->handle);
}

const char *chubby_lock_sequencer(const struct chubby_lock *l)
{
	return chubby_sequencer(l->handle);
}

bool chubby_lock_is_held(const struct chubby_lock *l)
{
	return chubby_is_held(l->handle);
}

struct chubby_handle *chubby_lock_handle(const struct chubby_lock *l)
{
	return l->handle;
}
