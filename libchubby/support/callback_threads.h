/*
 * callback_threads: runs the application's callbacks, for all sessions of the process.
 *
 * One thread serves all sessions as long as callbacks are quick, so that a message for many
 * sessions wakes one thread only. If a callback has waited for CALLBACK_DELAY_MAX_NS behind those
 * of other sessions, further threads start, twice as many each time. So no session waits long for
 * another one. A thread without a callback for CALLBACK_THREAD_REST_NS ends.
 *
 * A callback may end its thread, which is then replaced. It may also end the program. Then exit
 * handlers run within the callback and remove members, also the callback's own, without waiting for
 * a callback that does not end.
 *
 * One mutex guards the state of the threads, and the callbacks that are still to be run.
 */
#ifndef CHUBBY_CALLBACK_THREADS_H
#define CHUBBY_CALLBACK_THREADS_H

#include <pthread.h>
#include <stdbool.h>
#include <stdint.h>

#include "base/time.h"

#define CALLBACK_DELAY_MAX_NS (5 * NS_PER_MS)
#define CALLBACK_THREAD_REST_NS (500 * NS_PER_MS)
/* Longest wait for other callbacks when a callback removes a member. */
#define CALLBACK_WITHIN_NS (2 * NS_PER_S)

/* A session that has callbacks. The mutex guards all of it. */
struct callback_threads_member {
	/* Runs one callback. Called with the mutex, which it releases meanwhile. True: there is
	 * another one to run. */
	bool (*deliver)(struct callback_threads_member *m);
	/* Called without the mutex, when a callback has returned for which
	 * callback_threads_remove() did not wait: the member may be freed. May be NULL. */
	void (*over)(struct callback_threads_member *m);
	bool joined, ready, served, leaving;
	bool left;        /* it was removed while it was served */
	int64_t since_ns; /* the time at which it became ready */
	pthread_t thread; /* the thread that serves it, while `served` */
	struct callback_threads_member *previous, *next;
};

void callback_threads_lock(void);
void callback_threads_unlock(void);
/* Waits until some callback has ended. Call it with the mutex. */
void callback_threads_wait(void);
/* Wakes the threads that wait there. */
void callback_threads_delivered(void);
/* Waits for another condition that the mutex guards, at most until a time of the monotonic clock;
 * NULL: without a limit. False: that time has come. */
bool callback_threads_wait_on(pthread_cond_t *condition, const struct timespec *until);

/* Announces callbacks, and starts a thread if there is none. Call it with the mutex. */
void callback_threads_add(struct callback_threads_member *m);
/* Notes that a callback is to be run, for a member that was added. Call it with the mutex. */
void callback_threads_ready(struct callback_threads_member *m);
/* Removes a member, and returns when all its callbacks have run; this thread runs them if the
 * system gives no other. The last member ends the threads. False: a callback of the member has
 * not returned, since it is the caller's own, or waits for the caller's callback. Then its
 * remaining callbacks are not run. Call it without the mutex. */
bool callback_threads_remove(struct callback_threads_member *m);
/* Notes that the calling thread ends within a callback of the member. Call it without the mutex. */
void callback_threads_lost(struct callback_threads_member *m);
/* Whether the calling thread is in a callback. */
bool callback_threads_is_within(void);
/* Call this in the child of a fork(), which has no such threads. */
void callback_threads_forked(void);

/* Adds threads if callbacks have waited for too long. The library thread calls this whenever it
 * wakes, and again at the time that it returns. */
int64_t callback_threads_watch(void);

#endif
