/*
 * Watches of handles (Chubby section 2.5). driver/events.c queues their events.
 */
#include "api/api.h"

#include "support/cancellation.h"

#define DEFAULT_FLAGS                                                                              \
	(CHUBBY_WATCH_CONTENTS | CHUBBY_WATCH_CHILDREN | CHUBBY_WATCH_END | CHUBBY_WATCH_LOST)
#define KNOWN_FLAGS                                                                                \
	(DEFAULT_FLAGS | CHUBBY_WATCH_BELOW | CHUBBY_WATCH_FAILOVERS | CHUBBY_WATCH_ACQUIRED |     \
	 CHUBBY_WATCH_WANTED)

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
	/* The cell notifies every holder that it lost its lock, so that needs no watch there. */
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
			   form_callback(done, context, ret_call), ret_error);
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
