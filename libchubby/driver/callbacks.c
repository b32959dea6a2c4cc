/*
 * Keeps what the application's callbacks have not been given yet: events of the session, events of
 * handles (event_queue.h), and calls that are done.
 *
 * Events of the session are few, and the latest one counts. Calls are linked into the queue
 * themselves, so that none can be lost or refused.
 */
#include "driver/call.h"

#include <stddef.h>
#include <string.h>
#include <unistd.h>

#include "base/os/thread.h"
#include "support/signal_mask.h"

static void queued_append(struct callbacks *c, struct chubby_call *call)
{
	call->queued = true;
	call->order = ++c->order;
	call->queued_next = NULL;
	call->queued_previous = c->queued_tail;
	if (c->queued_tail != NULL)
		c->queued_tail->queued_next = call;
	else
		c->queued_head = call;
	c->queued_tail = call;
}

static void queued_remove(struct callbacks *c, struct chubby_call *call)
{
	if (call->queued_previous != NULL)
		call->queued_previous->queued_next = call->queued_next;
	else
		c->queued_head = call->queued_next;
	if (call->queued_next != NULL)
		call->queued_next->queued_previous = call->queued_previous;
	else
		c->queued_tail = call->queued_previous;
	call->queued = false;
}

/* The news for a callback: a call that is done, an event of a handle, or one of the session. */
struct delivery {
	struct callbacks *callbacks;
	struct queued_event *of_handle; /* owned; NULL: it is none */
	chubby_event_callback *on_event;
	chubby_done_callback *done; /* NULL: it is an event */
	void *context;
	struct chubby_call *call;
	enum chubby_session_event event;
	enum chubby_code reason;
};

static void thread_lost(void *delivery)
{
	const struct delivery *t = delivery;
	struct callbacks *c = t->callbacks;

	free(t->of_handle);
	callback_threads_lock();
	c->running = NULL;
	c->delivering = 0;
	callback_threads_unlock();
	callback_threads_lost(&c->member);
}

/* Runs a callback of the application. Called with the mutex, which it releases meanwhile. The
 * callback may do anything, even end the thread. */
static void deliver(struct delivery *t)
{
	struct callbacks *c = t->callbacks;
	sigset_t mask;

	callback_threads_unlock();
	signal_mask_adopt(&mask);
	pthread_cleanup_push(thread_lost, t);
	if (thread_is_own())
		(void)pthread_setcancelstate(PTHREAD_CANCEL_ENABLE, NULL);
	if (t->of_handle != NULL)
		t->on_event(t->context, t->of_handle->handle,
			    &t->of_handle->event); /* this may free the handle */
	else if (t->done != NULL)
		t->done(t->context, t->call); /* this may free the call */
	else
		c->function(c->context, t->event, t->reason);
	if (thread_is_own())
		(void)pthread_setcancelstate(PTHREAD_CANCEL_DISABLE, NULL);
	pthread_cleanup_pop(0);
	signal_mask_restore(&mask);
	callback_threads_lock();
}

static void event_deliver(struct callbacks *c)
{
	struct delivery t = {.callbacks = c,
			     .event = c->events[0].event,
			     .reason = c->events[0].reason};

	c->count--;
	memmove(&c->events[0], &c->events[1], c->count * sizeof(c->events[0]));
	deliver(&t);
}

static void handle_deliver(struct callbacks *c)
{
	struct chubby_handle *h = c->due->handle;
	struct delivery t = {.callbacks = c,
			     .on_event = h->queue.wish.on_event,
			     .context = h->queue.wish.context};

	/* chubby_disconnect() closes the handle, and is not to wait for thousands of callbacks. */
	if (atomic_load(&h->cell->leaving)) {
		event_queue_clear(h);
		return;
	}
	t.of_handle = event_queue_take(h);
	c->delivering = h->number;
	c->delivering_is_replaced = false;
	deliver(&t);
	c->delivering = 0;
	free(t.of_handle);
}

static void call_deliver(struct callbacks *c)
{
	struct chubby_call *call = c->queued_head;
	struct delivery t = {.callbacks = c,
			     .done = call->function,
			     .context = call->context,
			     .call = call};

	queued_remove(c, call);
	c->running = call;
	deliver(&t);
	c->running = NULL;
}

static bool has_more(const struct callbacks *c)
{
	return c->count > 0 || c->due != NULL || c->queued_head != NULL;
}

static struct callbacks *callbacks_of(struct callback_threads_member *m)
{
	return (struct callbacks *)(void *)((char *)m - offsetof(struct callbacks, member));
}

static bool callbacks_deliver(struct callback_threads_member *m)
{
	struct callbacks *c = callbacks_of(m);

	/* An event comes before the result of a call that shows what it reports. Later events do
	 * not: a slow callback may never come to their end. */
	if (c->count > 0)
		event_deliver(c);
	else if (c->due != NULL &&
		 (c->queued_head == NULL || c->due->order < c->queued_head->order))
		handle_deliver(c);
	else if (c->queued_head != NULL) /* else the call was removed meanwhile */
		call_deliver(c);
	return has_more(c);
}

static void callbacks_over(struct callback_threads_member *m)
{
	struct callbacks *c = callbacks_of(m);

	c->over(c);
}

void callbacks_expect(struct callbacks *c)
{
	callback_threads_lock();
	callback_threads_add(&c->member);
	callback_threads_unlock();
}

void callbacks_init(struct callbacks *c, chubby_session_callback *function, void *context,
		    void (*over)(struct callbacks *c))
{
	signal_mask_note();
	c->over = over;
	c->function = function;
	c->context = context;
	c->member.deliver = callbacks_deliver;
	c->member.over = callbacks_over;
	if (function != NULL)
		callbacks_expect(c);
}

bool callbacks_stop(struct callbacks *c)
{
	return callback_threads_remove(&c->member);
}

/* Whether another thread runs the event callback of the handle. Called with the mutex. */
static bool is_delivered_elsewhere(const struct callbacks *c, uint64_t handle_number)
{
	return c->delivering != 0 && c->delivering == handle_number &&
	       !pthread_equal(pthread_self(), c->member.thread);
}

void callbacks_await_handle(struct callbacks *c, uint64_t handle_number)
{
	callback_threads_lock();
	while (is_delivered_elsewhere(c, handle_number))
		callback_threads_wait();
	callback_threads_unlock();
}

void callbacks_await_replaced(struct callbacks *c, uint64_t handle_number)
{
	callback_threads_lock();
	while (is_delivered_elsewhere(c, handle_number) && c->delivering_is_replaced)
		callback_threads_wait();
	callback_threads_unlock();
}

void callbacks_release_waiters(struct callbacks *c)
{
	callback_threads_lock();
	if (pthread_equal(pthread_self(), c->member.thread)) {
		c->running = NULL;
		c->delivering = 0;
	}
	callback_threads_unlock();
	callback_threads_delivered();
}

/* Adds an event. If the callback is slow, older events are lost, but never the latest one. */
void callbacks_add_event(struct callbacks *c, enum chubby_session_event event,
			 enum chubby_code reason)
{
	uint32_t at;

	if (c->function == NULL)
		return;
	callback_threads_lock();
	at = c->count < CALLBACK_EVENTS_MAX ? c->count++ : CALLBACK_EVENTS_MAX - 1;
	c->events[at].event = event;
	c->events[at].reason = reason;
	callback_threads_ready(&c->member);
	callback_threads_unlock();
}

void chubby_call_notify(void *context, struct chubby_call *call)
{
	const uint64_t address = (uintptr_t)call;
	const ssize_t written = write(*(const int *)context, &address, sizeof(address));

	(void)written; /* the reader of a full pipe looks at all its calls */
}

void callbacks_add_call(struct callbacks *c, struct chubby_call *call)
{
	bool at_once;

	callback_threads_lock();
	/* chubby_call_notify() never waits, so it needs a worker only to stay behind earlier
	 * events. Finishing and discarding wait for it by the calls_mutex, which the caller has. */
	at_once = call->function == chubby_call_notify && !c->member.served && !has_more(c);
	if (!at_once) {
		queued_append(c, call);
		callback_threads_ready(&c->member);
	}
	callback_threads_unlock();
	if (at_once)
		chubby_call_notify(call->context, call);
}

void callbacks_remove_call(struct callbacks *c, struct chubby_call *call)
{
	if (call->function == NULL)
		return;
	callback_threads_lock();
	if (call->queued)
		queued_remove(c, call);
	if (c->running == call && pthread_equal(pthread_self(), c->member.thread))
		c->running = NULL; /* its memory may be another call's before the callback ends */
	while (c->running == call)
		callback_threads_wait();
	callback_threads_unlock();
}
