/*
 * The callbacks of many sessions: they share a thread, and none waits for another session's.
 */
#include "async.h"

#include <semaphore.h>

#define SESSIONS 24
/* gRPC starts some of its own when it has more to do. */
#define MORE_THREADS_MAX 8

struct member {
	struct chubby *cell;
	struct chubby_handle *handle;
	struct member *next;
	sem_t over; /* its callback */
	struct tally *told;
};

static void on_quick(void *context, struct chubby_call *call)
{
	struct member *m = context;
	struct chubby_contents c;
	struct chubby_error e = {0};

	WANT_CODE(chubby_get_finish(call, &c, NULL, &e), CHUBBY_OK, &e);
	chubby_contents_free(&c);
	tally_add(m->told);
}

/* Stays inside until the next session's has run, and asks the cell something meanwhile. */
static void on_slow(void *context, struct chubby_call *call)
{
	struct member *m = context;
	struct chubby_error e = {0};
	struct chubby_stat stat;

	WANT_CODE(chubby_stat(m->handle, &stat, &e), CHUBBY_OK, &e);
	if (m->next != NULL)
		sem_wait(&m->next->over);
	sem_post(&m->over);
	on_quick(context, call);
}

static void all_get(struct member members[SESSIONS], chubby_done_callback *done)
{
	struct chubby_error e = {0};
	struct chubby_call *call;

	for (int i = 0; i < SESSIONS; i++)
		WANT_CODE(chubby_get_start(members[i].handle, done, &members[i], &call, &e),
			  CHUBBY_OK, &e);
}

void run_callbacks(const char *servers)
{
	static struct member members[SESSIONS];
	struct tally told;
	int before = 0;

	(void)servers;
	tally_init(&told);
	for (int i = 0; i < SESSIONS; i++) {
		struct member *m = &members[i];

		m->cell = async_connect(NULL, NULL);
		m->handle = async_open(m->cell, "/ls/local/callbacks");
		m->next = i + 1 < SESSIONS ? m + 1 : NULL;
		m->told = &told;
		sem_init(&m->over, 0, 0);
		if (i == 0)
			before = async_entries("/proc/self/task");
	}
	for (int round = 1; round <= 10; round++) {
		all_get(members, on_quick);
		tally_await(&told, round * SESSIONS);
	}
	WANT(async_entries("/proc/self/task") <= before + MORE_THREADS_MAX);
	all_get(members, on_slow);
	tally_await(&told, 11 * SESSIONS);
	for (int i = 0; i < SESSIONS; i++)
		chubby_disconnect(members[i].cell);
}
