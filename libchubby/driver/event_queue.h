/*
 * event_queue: the events of a handle that wait for the application.
 *
 * The library thread never waits for the application. So a queue has limits, and beyond them
 * EVENT_LOST replaces its events. Two kinds are kept even then, since reading again does not tell
 * them: HANDLE_INVALID, and the latest LOCK_LOST.
 *
 * The events of a handle with a callback are also in one list of the connection, from which
 * callbacks.c takes them in the order of their arrival.
 *
 * The callback threads' mutex guards all of this. No other mutex is taken while it is held.
 */
#ifndef CHUBBY_EVENT_QUEUE_H
#define CHUBBY_EVENT_QUEUE_H

#include <pthread.h>

#include "chubby.h"
#include "wire/message.h"

/* Most events that wait for one handle, and most bytes of those for one connection. */
#define EVENT_QUEUE_MAX 8192u
#define EVENT_QUEUES_MAX_BYTES ((size_t)16 << 20)

struct chubby;

/* An event that is still to be delivered to the application. */
struct queued_event {
	struct chubby_event event; /* its texts follow in the same memory */
	struct chubby_handle *handle;
	size_t size_bytes;                /* what dropping it would gain; 0: it is kept */
	uint64_t order;                   /* among all that the connection's callbacks get */
	struct queued_event *prev, *next; /* in the handle's queue */
	struct queued_event *prev_due, *next_due; /* in the list of the connection */
};

/* The arguments of chubby_watch(). */
struct watch_wish {
	int flags;                       /* events to deliver; 0: the handle is not watched */
	chubby_event_callback *on_event; /* NULL: chubby_next_event() takes them */
	void *context;
};

struct event_queue {
	struct watch_wish wish;
	struct queued_event *events; /* owned; oldest first */
	uint32_t count;
	size_t size_bytes;
	enum chubby_code refusal; /* why the master refuses the watch; OK: it does not */
	bool node_is_gone;
	bool closed;      /* the handle is about to be freed */
	uint32_t waiters; /* threads in chubby_next_event() */
	pthread_cond_t changed;
};

/* Returns a copy of the event; free() frees it. This needs no mutex. */
struct queued_event *queued_event_new(const struct wire_event *e);

/* Queues the event and owns it. False: the handle's watch does not ask for it. */
MUST_USE bool event_queue_offer(struct chubby_handle *h, struct queued_event *e);
/* Removes the oldest event, which must exist. The caller frees it. */
struct queued_event *event_queue_take(struct chubby_handle *h);
void event_queue_clear(struct chubby_handle *h);
/* Sets what is delivered, and to whom. This holds for the events that wait as well. */
void event_queue_direct(struct chubby_handle *h, const struct watch_wish *wish);
/* Keeps the queues of the connection within their limit. Call it with the users_mutex too. */
void event_queues_limit(struct chubby *cell);

#endif
