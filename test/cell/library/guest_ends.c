/* Callbacks that end the program, their thread, or their connection. */
#include "guest.h"

#include <pthread.h>
#include <semaphore.h>
#include <stdlib.h>
#include <string.h>

#define STATUS 5

static struct chubby *cells[2];
static struct chubby_lock *locks[2];
static sem_t told;

static void tidy(void)
{
	for (int i = 0; i < 2; i++) {
		chubby_unlock(locks[i]);
		chubby_disconnect(cells[i]);
	}
}

static void end_program(void *context, enum chubby_session_event event, enum chubby_code reason)
{
	if (event == CHUBBY_SESSION_EXPIRED_EVENT)
		exit(STATUS);
}

static void end_program_by_call(void *context, struct chubby_call *call)
{
	sem_post(&told);
	exit(STATUS);
}

static void end_thread(void *context, struct chubby_call *call)
{
	sem_post(&told);
	pthread_exit(NULL);
}

static void note(void *context, struct chubby_call *call)
{
	sem_post(&told);
}

static struct chubby_call *read_of(struct chubby_handle *h, chubby_done_callback *done)
{
	struct chubby_call *call;
	struct chubby_error e;

	if (chubby_stat_start(h, done, NULL, &call, &e) != CHUBBY_OK)
		exit(complain("stat", &e));
	return call;
}

static int end_threads(void)
{
	struct chubby_handle *h = opened(cells[0], "/ls/local/guest");
	struct chubby_stat s;
	struct chubby_error e;

	for (int i = 0; i < 10; i++) {
		struct chubby_call *call = read_of(h, i % 2 == 0 ? end_thread : note);

		sem_wait(&told);
		if (chubby_stat_finish(call, &s, &e) != CHUBBY_OK)
			return complain("finish", &e);
	}
	chubby_disconnect(cells[0]);
	return 0;
}

int guest_ends(const char *how)
{
	int count = strcmp(how, "two") == 0 ? 2 : 1;
	struct chubby_call *call;
	struct chubby_stat s;

	sem_init(&told, 0, 0);
	for (int i = 0; i < count; i++)
		cells[i] = connected(end_program, NULL);
	if (strcmp(how, "thread") == 0)
		return end_threads();
	for (int i = 0; i < count; i++)
		locks[i] = locked(cells[i], i == 0 ? "/ls/local/guest-a" : "/ls/local/guest-b");
	atexit(tidy);
	for (int i = 0; i < count; i++)
		printf("%llu\n", (unsigned long long)chubby_session_id(cells[i]));
	fflush(stdout);
	if (strcmp(how, "done") == 0 || strcmp(how, "finish") == 0) {
		call = read_of(opened(cells[0], "/ls/local/guest"), end_program_by_call);
		sem_wait(&told);
		/* It waits for the callback that ends the program. */
		if (strcmp(how, "finish") == 0)
			(void)!chubby_stat_finish(call, &s, NULL);
	}
	sem_wait(&told); /* for ever */
	return 1;
}

/* ---- a callback that disconnects ------------------------------------------------------------ */

static void disconnect(void *context, struct chubby_call *call)
{
	chubby_disconnect(cells[0]);
	sem_post(&told);
}

int guest_leaves(const char *how)
{
	sem_init(&told, 0, 0);
	for (int i = 0; i < 10; i++) {
		cells[0] = connected(NULL, NULL);
		(void)read_of(opened(cells[0], "/ls/local/guest"), disconnect);
		sem_wait(&told);
	}
	return 0;
}
