/*
 * Takes and releases the ephemeral locks /ls/local/orders/FIRST up to, but not including, END.
 *
 * usage: one_off FIRST END
 */
#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>

#include "want.h"

enum { SESSIONS = 4, WORKERS = 128 };

static atomic_long next;
static long end;

static void *work(void *cell)
{
	for (long order; (order = atomic_fetch_add(&next, 1)) < end;) {
		struct chubby_lock *lock;
		char path[64];

		snprintf(path, sizeof(path), "/ls/local/orders/%ld", order);
		WANT_OK(chubby_lock_ephemeral(cell, path, NULL, 0, NULL, &lock, &error));
		chubby_unlock(lock);
	}
	return NULL;
}

int main(int argc, char **argv)
{
	struct chubby *cells[SESSIONS];
	pthread_t workers[WORKERS];

	WANT(argc == 3);
	atomic_store(&next, strtol(argv[1], NULL, 10));
	end = strtol(argv[2], NULL, 10);
	for (int i = 0; i < SESSIONS; i++)
		WANT_OK(chubby_connect(NULL, &cells[i], &error));
	for (int i = 0; i < WORKERS; i++)
		WANT(pthread_create(&workers[i], NULL, work, cells[i % SESSIONS]) == 0);
	for (int i = 0; i < WORKERS; i++)
		WANT(pthread_join(workers[i], NULL) == 0);
	for (int i = 0; i < SESSIONS; i++)
		chubby_disconnect(cells[i]);
	return 0;
}
