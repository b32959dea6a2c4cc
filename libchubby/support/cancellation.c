#include "support/cancellation.h"

#include <pthread.h>
#include <stddef.h>

static _Thread_local struct {
	uint32_t depth;
	int state, type; /* of the thread outside the library */
	void (*undo)(void *begun);
	void *begun;
} own;

void cancellation_disable(void)
{
	if (own.depth++ == 0)
		(void)pthread_setcancelstate(PTHREAD_CANCEL_DISABLE, &own.state);
}

void cancellation_restore(void)
{
	if (--own.depth == 0)
		(void)pthread_setcancelstate(own.state, NULL);
}

uint32_t cancellation_depth(void)
{
	return own.depth;
}

void cancellation_allow(void)
{
	(void)pthread_setcanceltype(PTHREAD_CANCEL_DEFERRED, &own.type);
	(void)pthread_setcancelstate(own.state, NULL);
}

void cancellation_forbid(void)
{
	(void)pthread_setcancelstate(PTHREAD_CANCEL_DISABLE, NULL);
	(void)pthread_setcanceltype(own.type, NULL);
}

void cancellation_undo_set(void (*undo)(void *begun), void *begun)
{
	own.undo = undo;
	own.begun = begun;
}

void cancellation_undo_run(void)
{
	if (own.undo != NULL)
		own.undo(own.begun);
	own.undo = NULL;
}
