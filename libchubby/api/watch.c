/*
 * Watches of handles (Chubby section 2.5).
 *
 * The library thread takes the events of a handle from the session core, and queues them
 * (event_queue.h) for the handle's callback, or for chubby_next_event(). It also makes a watch take
 * effect, when the cell has accepted it. So a call that fails changes nothing here.
 *
 * Locks: the users_mutex before that of a handle, and that before the callback threads'.
 */
#include "driver/call.h"

#include "support/cancellation.h"

#define DEFAULT_FLAGS                                                                              \
	(CHUBBY_WATCH_CONTENTS | CHUBBY_WATCH_CHILDREN | CHUBBY_WATCH_END | CHUBBY_WATCH_LOST)
#define KNOWN_FLAGS                                                                                \
	(DEFAULT_FLAGS | CHUBBY_WATCH_BELOW | CHUBBY_WATCH_FAILOVERS | CHUBBY_WATCH_ACQUIRED |     \
	 CHUBBY_WATCH_WANTED)

/* ---- on the library thread ------------------------------------------------------------------ */

/* NULL: the handle was closed. Called with the users_mutex, so that the handle stays. */
static struct chubby_handle *handle_numbered(const struct chubby *cell, uint64_t number)
{
	struct chubby_handle *h;

	HASH_FIND(by_number, cell->numbered_handles, &number, sizeof(number), h);
	return h;
}

/* `refusal` is NULL for an event of the master. It changes together with the queue, so that a
 * thread which has taken the event finds the new one. */
static void event_arrived(struct chubby_handle *h, const struct wire_event *e,
			  const enum chubby_code *refusal)
{
	struct told_event *t = told_event_new(e);

	if (e->kind == WIRE_EVENT_LOCK_LOST) {
		grant_lost(h, e->grant, t);
		return;
	}
	callback_threads_lock();
	if (refusal != NULL && e->kind == WIRE_EVENT_LOST)
		h->queue.refusal = *refusal;
	if (!event_queue_offer(h, t))
		free(t);
	event_queues_limit(h->cell);
	callback_threads_unlock();
}

void events_arrived(struct chubby *cell, const struct wire_event *events, uint32_t count)
{
	pthread_mutex_lock(&cell->users_mutex);
	for (uint32_t i = 0; i < count; i++) {
		struct chubby_handle *h = handle_numbered(cell, events[i].handle_number);

		if (h != NULL)
			event_arrived(h, &events[i], NULL);
	}
	pthread_mutex_unlock(&cell->users_mutex);
}

void own_event_arrived(struct chubby *cell, const struct wire_event *e, enum chubby_code refusal)
{
	struct chubby_handle *h;

	pthread_mutex_lock(&cell->users_mutex);
	h = handle_numbered(cell, e->handle_number);
	if (h != NULL)
		event_arrived(h, e, &refusal);
	pthread_mutex_unlock(&cell->users_mutex);
}

void events_end(struct chubby *cell)
{
	pthread_mutex_lock(&cell->users_mutex);
	for (struct chubby_handle *h = cell->handles; h != NULL; h = h->hh.next)
		handle_events_wake(h);
	pthread_mutex_unlock(&cell->users_mutex);
}

bool watch_needs_cell(struct chubby *cell, const struct chubby_call *c)
{
	struct chubby_handle *h;
	bool needs = true;

	pthread_mutex_lock(&cell->users_mutex);
	h = handle_numbered(cell, c->handle_number);
	if (h != NULL && !atomic_load(&cell->expired))
		needs = h->watched_at_cell = h->watched_at_cell || !c->request.watch.end;
	pthread_mutex_unlock(&cell->users_mutex);
	return needs;
}

void watch_accepted(struct chubby *cell, const struct chubby_call *c)
{
	struct chubby_handle *h;

	pthread_mutex_lock(&cell->users_mutex);
	h = handle_numbered(cell, c->handle_number);
	if (h != NULL) {
		callback_threads_lock();
		h->queue.refusal = CHUBBY_OK;
		event_queue_direct(h, &c->watch);
		callback_threads_unlock();
		grant_loss_tell(h);
	}
	pthread_mutex_unlock(&cell->users_mutex);
}

/* ---- watching a handle ---------------------------------------------------------------------- */

static enum chubby_code watch_start(struct chubby_handle *h, struct watch_wish wish,
				    struct call_form form, struct chubby_error *ret_error)
{
	struct client_request ask = {.request.kind = MESSAGE_WATCH, .verb = "watch"};
	enum chubby_code code = handle_check(h, ret_error);
	struct chubby *cell;

	if (code != CHUBBY_OK)
		return code;
	if ((wish.flags & ~KNOWN_FLAGS) != 0)
		return error_report(ret_error, CHUBBY_INVALID_ARGUMENT,
				    "watch %.100s: flags are those of enum chubby_watch_flags",
				    h->path);
	if ((wish.flags & ~CHUBBY_WATCH_BELOW) == 0)
		wish.flags |= DEFAULT_FLAGS;
	ask.watch = wish;
	ask.request.watch.below = (wish.flags & CHUBBY_WATCH_BELOW) != 0;
	/* The library must know of the node's end, or chubby_next_event() would wait for ever. */
	ask.request.watch.event_mask = (uint32_t)(wish.flags & ~CHUBBY_WATCH_BELOW) |
				       CHUBBY_WATCH_END;
	/* The cell tells every holder that it lost its lock, so that needs no watch there. */
	ask.request.watch.end = wish.flags == CHUBBY_WATCH_LOST;
	cell = h->cell;
	code = client_enter(cell, ret_error);
	if (code != CHUBBY_OK)
		return code;
	if (wish.on_event != NULL)
		callbacks_expect(&cell->callbacks);
	code = client_call_start_on(h, &ask, form, ret_error);
	client_leave(cell);
	return code;
}

enum chubby_code chubby_watch_start(struct chubby_handle *h, int flags,
				    chubby_event_callback *on_event, void *event_context,
				    chubby_done_callback *done, void *context,
				    struct chubby_call **ret_call, struct chubby_error *ret_error)
{
	return watch_start(h, (struct watch_wish){flags, on_event, event_context},
			   form_telling(done, context, ret_call), ret_error);
}

enum chubby_code chubby_watch_finish(struct chubby_call *call, struct chubby_error *ret_error)
{
	enum chubby_code code;

	if (!client_call_finish_begin(call, MESSAGE_WATCH, &code, ret_error))
		return code;
	if (code == CHUBBY_OK)
		callbacks_await_replaced(&call->cell->callbacks, call->handle_number);
	client_call_finish_end(call);
	return code;
}

enum chubby_code chubby_watch(struct chubby_handle *h, int flags, chubby_event_callback *on_event,
			      void *context, struct chubby_error *ret_error)
{
	struct chubby_call call;
	enum chubby_code code = watch_start(h, (struct watch_wish){flags, on_event, context},
					    form_blocking(&call), ret_error);

	return code == CHUBBY_OK ? chubby_watch_finish(&call, ret_error) : code;
}

/* ---- waiting for an event ------------------------------------------------------------------- */

/* Whether chubby_next_event() can go on. Its result is CHUBBY_OK if there is an event. */
struct outlook {
	enum chubby_code code;
	const char *why;
};

/* Called with the callback threads' mutex. */
static struct outlook outlook_of(const struct chubby_handle *h)
{
	const struct event_queue *q = &h->queue;

	/* These come before the events, which may never end. */
	if (atomic_load(&h->poisoned))
		return (struct outlook){CHUBBY_CANCELLED, "the handle was poisoned"};
	if (q->closed)
		return (struct outlook){CHUBBY_CANCELLED, "the handle was closed"};
	if (atomic_load(&h->cell->leaving))
		return (struct outlook){CHUBBY_CANCELLED, "the connection is being closed"};
	if (q->wish.flags == 0 || q->wish.on_event != NULL)
		return (struct outlook){CHUBBY_INVALID_ARGUMENT,
					"call chubby_watch() without a callback first"};
	if (q->events != NULL)
		return (struct outlook){CHUBBY_OK, NULL};
	if (atomic_load(&h->cell->expired))
		return (struct outlook){CHUBBY_SESSION_EXPIRED, "the session is over"};
	if (q->node_is_gone)
		return (struct outlook){CHUBBY_HANDLE_STALE, "the node was deleted"};
	if (q->refusal != CHUBBY_OK)
		return (struct outlook){q->refusal,
					"the new master refuses the watch; the right to read "
					"may have been taken away: open the node again"};
	return (struct outlook){CHUBBY_DEADLINE_EXCEEDED, "there was none in time"};
}

/* Called with the callback threads' mutex. The handle may be freed as soon as that is released. */
static void waiter_leave(struct chubby_handle *h)
{
	h->queue.waiters--;
	if (h->queue.closed)
		pthread_cond_broadcast(&h->queue.changed);
}

/* Runs when the thread is cancelled, which happens only while it waits with the mutex. */
static void wait_abandon(void *handle)
{
	struct chubby_handle *h = handle;
	struct chubby *cell = h->cell;

	cancellation_forbid();
	waiter_leave(h);
	callback_threads_unlock();
	client_leave_all(cell);
}

/* Waits until there is an event, none can come any more, or the time is over. Called with the
 * callback threads' mutex. */
static void event_await(struct chubby_handle *h, int64_t wait_ms)
{
	const struct timespec until = client_wait_until(wait_ms);

	h->queue.waiters++;
	pthread_cleanup_push(wait_abandon, h);
	cancellation_allow();
	while (outlook_of(h).code == CHUBBY_DEADLINE_EXCEEDED &&
	       callback_threads_wait_on(&h->queue.changed, wait_ms < 0 ? NULL : &until))
		continue;
	cancellation_forbid();
	pthread_cleanup_pop(0);
	waiter_leave(h);
}

enum chubby_code chubby_next_event(struct chubby_handle *h, int64_t wait_ms,
				   struct chubby_event **ret_event, struct chubby_error *ret_error)
{
	enum chubby_code code = handle_check(h, ret_error);
	struct outlook outlook;
	struct chubby *cell;

	if (code != CHUBBY_OK)
		return code;
	cell = h->cell;
	code = client_enter(cell, ret_error);
	if (code != CHUBBY_OK)
		return code;
	callback_threads_lock();
	event_await(h, wait_ms);
	outlook = outlook_of(h);
	if (outlook.code == CHUBBY_OK)
		*ret_event = &event_queue_take(h)->event;
	else
		error_report(ret_error, outlook.code, "next event of %.100s: %s", h->path,
			     outlook.why);
	callback_threads_unlock();
	client_leave(cell);
	return outlook.code;
}

void chubby_event_free(struct chubby_event *event)
{
	free(event); /* the first member of its memory */
}

/* ---- the end of a handle -------------------------------------------------------------------- */

void handle_events_wake(struct chubby_handle *h)
{
	callback_threads_lock();
	pthread_cond_broadcast(&h->queue.changed);
	callback_threads_unlock();
}

void handle_events_end(struct chubby_handle *h)
{
	callback_threads_lock();
	h->queue.closed = true;
	event_queue_clear(h);
	pthread_cond_broadcast(&h->queue.changed);
	while (h->queue.waiters > 0)
		(void)callback_threads_wait_on(&h->queue.changed, NULL);
	callback_threads_unlock();
	callbacks_await_handle(&h->cell->callbacks, h->number);
}
