/*
 * The events of handles.
 *
 * The library thread takes the events of a handle from the session core, and queues them
 * (event_queue.h) for the handle's callback, or for chubby_next_event(). It also makes a watch take
 * effect, when the cell has accepted it. So a call that fails changes nothing here.
 *
 * Locks: the users_mutex before that of a handle, and that before the callback threads'.
 */
#include "driver/call.h"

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
	struct queued_event *t = queued_event_new(e);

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

void events_arrived(struct chubby *cell, const struct wire_event *events, uint32_t count,
		    const enum chubby_code *refusal)
{
	pthread_mutex_lock(&cell->users_mutex);
	for (uint32_t i = 0; i < count; i++) {
		struct chubby_handle *h = handle_numbered(cell, events[i].handle_number);

		if (h != NULL)
			event_arrived(h, &events[i], refusal);
	}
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
		grant_loss_report(h);
	}
	pthread_mutex_unlock(&cell->users_mutex);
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
