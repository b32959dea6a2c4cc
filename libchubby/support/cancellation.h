/*
 * cancellation: handles threads of the application that are cancelled (pthread_cancel) in the
 * library.
 *
 * Such a thread may hold mutexes that others need. So cancellation is disabled in the library, and
 * takes effect when the thread leaves it. Most calls end soon. A call that may wait for as long as
 * another client holds a lock allows cancellation while it waits. Then a cleanup handler ends that
 * call, undoes what the calls around it have begun, and leaves all of them.
 */
#ifndef CHUBBY_CANCELLATION_H
#define CHUBBY_CANCELLATION_H

#include <stdint.h>

/* Disable cancellation, and restore the setting of the thread. Pairs of them may be nested. */
void cancellation_disable(void);
void cancellation_restore(void);
/* The number of pairs that the calling thread is in. */
uint32_t cancellation_depth(void);

/* Call these around a wait with a cleanup handler. In between the thread can be cancelled if its
 * own settings allow that, but only at a cancellation point. */
void cancellation_allow(void);
void cancellation_forbid(void);

/* Sets the function that undoes what the present call has begun; NULL: none.
 * cancellation_undo_run() calls it, for the cleanup handler. */
void cancellation_undo_set(void (*undo)(void *begun), void *begun);
void cancellation_undo_run(void);

#endif
