/* Lets a test go on only when another thread is inside a call of the library. */
#ifndef CHUBBY_TEST_WAITER_H
#define CHUBBY_TEST_WAITER_H

#include <pthread.h>
#include <stdatomic.h>

#include "chubby.h"

/* A thread that runs a function which waits in the library. */
struct waiter {
	enum chubby_code (*function)(void *argument);
	void *argument;
	pthread_t thread;
	atomic_int id;
	atomic_bool is_over;
	enum chubby_code code;
};
/* Starts the thread, and returns when it waits or has ended. */
void waiter_begin(struct waiter *w, enum chubby_code (*function)(void *), void *argument);
enum chubby_code waiter_end(struct waiter *w);

#endif
