#include "driver/handle.h"

#include <string.h>
#include <utlist.h>

#include "base/check.h"

_Static_assert((int)CHUBBY_EVENT_NODE_DELETED == (int)WIRE_EVENT_DELETED, "the protocol's numbers");

struct queued_event *queued_event_new(const struct wire_event *e)
{
	const size_t size_bytes = sizeof(struct queued_event) + e->name.size + e->message.size + 2;
	struct queued_event *t = mem_zalloc(size_bytes);
	char *name = (char *)(t + 1), *message = name + e->name.size + 1;

	if (e->name.size > 0)
		memcpy(name, e->name.data, e->name.size);
	if (e->message.size > 0)
		memcpy(message, e->message.data, e->message.size);
	t->event = (struct chubby_event){
		.kind = (enum chubby_event_kind)e->kind,
		.merged = e->merged,
		.revision = e->revision,
		.name = name,
		.message = message,
	};
	if (e->kind != WIRE_EVENT_LOST && e->kind != WIRE_EVENT_HANDLE_INVALID &&
	    e->kind != WIRE_EVENT_LOCK_LOST)
		t->size_bytes = size_bytes;
	return t;
}

/* ---- the two lists -------------------------------------------------------------------------- */

static void due_append(struct callbacks *c, struct queued_event *e)
{
	e->order = ++c->order;
	DL_APPEND2(c->due, e, prev_due, next_due);
	callback_threads_ready(&c->member);
}

static void due_remove(struct callbacks *c, struct queued_event *e)
{
	CHECK(c->due != NULL);
	DL_DELETE2(c->due, e, prev_due, next_due);
}

static void size_forget(struct chubby_handle *h, struct queued_event *e)
{
	h->queue.size_bytes -= e->size_bytes;
	h->cell->callbacks.events_bytes -= e->size_bytes;
	e->size_bytes = 0;
}

static void unlink_event(struct chubby_handle *h, struct queued_event *e)
{
	CHECK(h->queue.events != NULL);
	DL_DELETE(h->queue.events, e);
	h->queue.count--;
	size_forget(h, e);
	if (h->queue.wish.on_event != NULL)
		due_remove(&h->cell->callbacks, e);
}

struct queued_event *event_queue_take(struct chubby_handle *h)
{
	struct queued_event *e = h->queue.events;

	CHECK(e != NULL);
	unlink_event(h, e);
	return e;
}

void event_queue_clear(struct chubby_handle *h)
{
	for (uint32_t left = h->queue.count; left > 0; left--)
		free(event_queue_take(h));
}

/* ---- limits --------------------------------------------------------------------------------- */

/* Replaces each row of events that may be dropped by one EVENT_LOST. That has the position of the
 * row's first event, so that it comes before the results of later calls, and the revision of the
 * last one. */
static void shorten(struct chubby_handle *h)
{
	struct queued_event *e, *next, *lock_lost = NULL, *lost = NULL;

	DL_FOREACH(h->queue.events, e) {
		if (e->event.kind == CHUBBY_EVENT_LOCK_LOST)
			lock_lost = e;
	}
	DL_FOREACH_SAFE(h->queue.events, e, next) {
		if (e == lock_lost || e->event.kind == CHUBBY_EVENT_HANDLE_INVALID) {
			lost = NULL;
		} else if (lost == NULL) {
			lost = e;
			size_forget(h, e);
			e->event = (struct chubby_event){.kind = CHUBBY_EVENT_LOST,
							 .revision = e->event.revision,
							 .name = "",
							 .message = ""};
		} else {
			if (e->event.revision > lost->event.revision)
				lost->event.revision = e->event.revision;
			unlink_event(h, e);
			free(e);
		}
	}
}

/* Shortens the queues that have at least half of the average size. So a handle whose events are
 * taken does not suffer from one that is neglected, and half of the memory is free afterwards. */
void event_queues_limit(struct chubby *cell)
{
	const size_t total_bytes = cell->callbacks.events_bytes;
	size_t queues = 0;

	if (total_bytes <= EVENT_QUEUES_MAX_BYTES)
		return;
	for (const struct chubby_handle *h = cell->handles; h != NULL; h = h->hh.next)
		queues += h->queue.size_bytes > 0;
	for (struct chubby_handle *h = cell->handles; h != NULL; h = h->hh.next) {
		if (queues > 0 && h->queue.size_bytes > total_bytes / (2 * queues))
			shorten(h);
	}
}

/* ---- events that arrive --------------------------------------------------------------------- */

static bool is_wanted(const struct watch_wish *wish, enum chubby_event_kind kind)
{
	if (kind == CHUBBY_EVENT_LOST)
		return (wish->flags & ~CHUBBY_WATCH_LOST) != 0;
	return kind != 0 && (wish->flags & (1 << kind)) != 0;
}

bool event_queue_offer(struct chubby_handle *h, struct queued_event *e)
{
	struct event_queue *q = &h->queue;

	if (q->waiters > 0)
		pthread_cond_broadcast(&q->changed);
	if (e->event.kind == CHUBBY_EVENT_HANDLE_INVALID) {
		/* Each later master says it again. */
		if (q->node_is_gone)
			return false;
		q->node_is_gone = true;
	}
	if (q->closed || !is_wanted(&q->wish, e->event.kind))
		return false;
	e->handle = h;
	DL_APPEND(q->events, e);
	q->count++;
	q->size_bytes += e->size_bytes;
	h->cell->callbacks.events_bytes += e->size_bytes;
	if (q->wish.on_event != NULL)
		due_append(&h->cell->callbacks, e);
	if (q->count > EVENT_QUEUE_MAX)
		shorten(h);
	return true;
}

void event_queue_direct(struct chubby_handle *h, const struct watch_wish *wish)
{
	struct callbacks *c = &h->cell->callbacks;
	struct event_queue *q = &h->queue;
	struct queued_event *e, *next;

	DL_FOREACH_SAFE(q->events, e, next) {
		if (!is_wanted(wish, e->event.kind)) {
			unlink_event(h, e);
			free(e);
		} else if (q->wish.on_event == NULL && wish->on_event != NULL) {
			due_append(c, e);
		} else if (q->wish.on_event != NULL && wish->on_event == NULL) {
			due_remove(c, e);
		}
	}
	if (c->delivering == h->number &&
	    (q->wish.on_event != wish->on_event || q->wish.context != wish->context))
		c->delivering_is_replaced = true;
	q->wish = *wish;
	pthread_cond_broadcast(&q->changed);
}
