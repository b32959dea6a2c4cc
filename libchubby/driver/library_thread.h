/*
 * library_thread: the thread that serves all sessions of the process.
 *
 * The first session starts it, and it ends with the last one. Only the thread that has the turn
 * uses the session cores and the transport. That is the library thread, or, while that waits for
 * events, a thread of the application that makes a call. So a call need not wake the library
 * thread.
 */
#ifndef CHUBBY_LIBRARY_THREAD_H
#define CHUBBY_LIBRARY_THREAD_H

#include "base/timers.h"
#include "transport/transport.h"

#include <semaphore.h>

struct chubby;
struct library_thread;

/* A session that the thread serves. */
struct library_thread_member {
	struct library_thread *thread;
	struct transport_user *user; /* only the thread with the turn uses these three */
	struct timer timer;
	struct search_entry *search;                /* NULL: it searches alone */
	uint32_t calls_sent;                        /* as counted in the thread's calls_sent */
	struct chubby *previous_ready, *next_ready; /* guarded by the thread's mutex */
	struct chubby *previous, *next;             /* of the process's sessions */
	bool ready; /* it is in the thread's list; guarded by its mutex */
	sem_t left; /* posted when the library thread is done with it */
};

/* Adds a session; the first one starts the thread. RESOURCE_EXHAUSTED: the system gives no
 * thread, or no descriptor. */
MUST_USE enum error library_thread_add(struct chubby *cell);
/* Waits until the session is over and the thread does not use it any more. The last session
 * stops the thread. */
void library_thread_remove(struct chubby *cell);
/* Calls `look` for each session of the process. None begins or ends meanwhile, so `look` must
 * not do that either. */
void library_thread_each(void (*look)(struct chubby *cell, void *context), void *context);
struct transport *library_thread_transport(const struct chubby *cell);
/* Remember to which cell the servers of this session belong, and return what was remembered for
 * the same list of servers; false: nothing. See session_agreed(). The caller has the turn. */
void library_thread_agreed(struct chubby *cell, const uint8_t cell_id[WIRE_CELL_ID_BYTES]);
MUST_USE bool library_thread_recall(const struct chubby *cell,
				    uint8_t ret_cell_id[WIRE_CELL_ID_BYTES]);
/* Lets the session share its search for the master with the others that have the same servers and
 * TLS files. Call this whenever those change. The caller has the turn. */
void library_thread_share_search(struct chubby *cell);
/* Notes that there is something in the session's inbox. Any thread may call this, with the
 * inbox_mutex. Without that mutex, library_thread_serve() must follow. */
struct library_thread *library_thread_ready(struct chubby *cell);
/* Serves the sessions that are ready, unless another thread does. The caller holds no mutex of
 * the library. */
void library_thread_serve(struct library_thread *t);
/* Has the library thread look at the session, and waits for nothing. The caller must have
 * returned before session_driver_end() does. */
void library_thread_notify(struct chubby *cell);
/* Wakes the library thread without waiting for anything. False: try again. */
bool library_thread_try_wake(void);

/* Call this in the child of a fork(), which does not have its parent's thread. */
void library_thread_forked(void);
/* Whether this is a child in which that was not called, since it was not made by fork(). */
bool library_thread_is_inherited(void);

#endif
