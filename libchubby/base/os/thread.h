/*
 * thread: begins threads of the library, inside a program that has its own use for signals,
 * priorities and processors.
 *
 * Such a thread takes no signals, and is not cancelled. The thread that begins it may be a
 * real-time thread, which works on one processor and never gives way. The new thread is an ordinary
 * one, and runs on all processors that the program was started with.
 */
#ifndef CHUBBY_BASE_THREAD_H
#define CHUBBY_BASE_THREAD_H

#include <pthread.h>
#include <stdbool.h>
#include <stdint.h>

/* Begins a thread. The caller joins `ret_thread`; NULL: the thread is detached. False: the
 * system gives no further thread. Any thread may call this. */
__attribute__((warn_unused_result)) bool thread_begin(void *(*function)(void *argument),
						      void *argument, pthread_t *ret_thread);
/* Whether the calling thread began here. */
bool thread_is_own(void);
/* Whether the calling thread is the only one of the program, apart from those that began here.
 * False also if the system does not tell. */
bool thread_is_alone(void);
/* Call this in the child of a fork(), which has none of these threads. */
void thread_forked(void);

#endif
