/*
 * watchers: writes files that are watched.
 *
 *   watchers many SESSIONS WRITES PATH OTHER
 *       So many sessions watch PATH. Another process writes PATH and OTHER in turns. Prints one
 *       line of JSON with medians, in microseconds from the beginning of a write: until the write
 *       of PATH is answered, until that of OTHER is, until the first and the last watcher is told.
 *   watchers lines PATH
 *       Writes each line of its standard input into the file.
 */
#include <semaphore.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#include "chubby.h"

#define WRITES_MAX 1000

/* Memory of both processes. */
static struct shared {
	atomic_long told, first_us, last_us;
	sem_t all_told, finished;
} * shared;
static long sessions;

static long now_us(void)
{
	struct timespec t;

	clock_gettime(CLOCK_MONOTONIC, &t);
	return t.tv_sec * 1000000 + t.tv_nsec / 1000;
}

static void want(enum chubby_code code, const char *what, const struct chubby_error *e)
{
	if (code == CHUBBY_OK)
		return;
	fprintf(stderr, "%s: %s\n", what, e->message);
	exit(1);
}

static void on_event(void *context, struct chubby_handle *handle, const struct chubby_event *event)
{
	long none = 0;

	(void)context;
	(void)handle;
	if (event->kind != CHUBBY_EVENT_CONTENTS_MODIFIED)
		return;
	atomic_compare_exchange_strong(&shared->first_us, &none, now_us());
	if (atomic_fetch_add(&shared->told, 1) + 1 != sessions)
		return;
	atomic_store(&shared->last_us, now_us());
	sem_post(&shared->all_told);
}

static int by_size(const void *a, const void *b)
{
	long x = *(const long *)a, y = *(const long *)b;

	return x < y ? -1 : x > y;
}

static long middle(long *times, long count)
{
	qsort(times, (size_t)count, sizeof(*times), by_size);
	return times[count / 2];
}

static struct chubby_handle *begin(const char *path, int flags)
{
	struct chubby_handle *h;
	struct chubby_error e;
	struct chubby *cell;

	want(chubby_connect(NULL, &cell, &e), "connect", &e);
	want(chubby_open(cell, path, flags, NULL, 0, &h, NULL, &e), "open", &e);
	return h;
}

static long timed_write(struct chubby_handle *file)
{
	long began_us = now_us();
	struct chubby_error e;

	want(chubby_set(file, "new", 3, 0, NULL, &e), "set", &e);
	return now_us() - began_us;
}

static void await(sem_t *s)
{
	const struct timespec until = {.tv_sec = time(NULL) + 500};

	if (sem_timedwait(s, &until) == 0)
		return;
	fprintf(stderr, "the other process does not go on\n");
	exit(1);
}

static void watch(const char *path)
{
	struct chubby_error e;

	for (long i = 0; i < sessions; i++) {
		struct chubby_handle *h = begin(path, CHUBBY_READ | CHUBBY_CREATE);

		want(chubby_watch(h, 0, on_event, NULL, &e), "watch", &e);
	}
	sem_post(&shared->all_told);
	await(&shared->finished);
}

static void write_in_turns(long writes, const char *path, const char *other)
{
	static long write_us[WRITES_MAX], other_us[WRITES_MAX];
	static long told_first_us[WRITES_MAX], told_last_us[WRITES_MAX];
	struct chubby_handle *watched = begin(path, CHUBBY_WRITE);
	struct chubby_handle *unwatched = begin(other, CHUBBY_WRITE | CHUBBY_CREATE);

	for (long i = 0; i < writes; i++) {
		long began_us;

		/* Both writes that are timed follow one that nobody watches. */
		(void)timed_write(unwatched);
		other_us[i] = timed_write(unwatched);
		atomic_store(&shared->first_us, 0);
		began_us = now_us();
		write_us[i] = timed_write(watched);
		await(&shared->all_told);
		told_first_us[i] = atomic_load(&shared->first_us) - began_us;
		told_last_us[i] = atomic_load(&shared->last_us) - began_us;
		atomic_fetch_sub(&shared->told, sessions);
	}
	printf("{\"write\": %ld, \"other\": %ld, \"first\": %ld, \"last\": %ld, "
	       "\"surplus\": %ld}\n",
	       middle(write_us, writes), middle(other_us, writes), middle(told_first_us, writes),
	       middle(told_last_us, writes), atomic_load(&shared->told));
}

static int many(long writes, const char *path, const char *other)
{
	int status = 1;
	pid_t child;

	shared = mmap(NULL, sizeof(*shared), PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1,
		      0);
	if (shared == MAP_FAILED || sem_init(&shared->all_told, 1, 0) != 0 ||
	    sem_init(&shared->finished, 1, 0) != 0 || (child = fork()) < 0)
		return 1;
	if (child == 0) {
		watch(path);
		_exit(0);
	}
	await(&shared->all_told);
	write_in_turns(writes, path, other);
	sem_post(&shared->finished);
	return waitpid(child, &status, 0) == child && status == 0 ? 0 : 1;
}

static void lines(const char *path)
{
	struct chubby_handle *file = begin(path, CHUBBY_WRITE | CHUBBY_CREATE);
	struct chubby_error e;
	char line[64];

	while (fgets(line, sizeof(line), stdin) != NULL)
		want(chubby_set(file, line, strcspn(line, "\n"), 0, NULL, &e), "set", &e);
}

int main(int argc, char **argv)
{
	long writes;

	if (argc == 3 && strcmp(argv[1], "lines") == 0) {
		lines(argv[2]);
		return 0;
	}
	if (argc != 6 || strcmp(argv[1], "many") != 0)
		return 64;
	sessions = strtol(argv[2], NULL, 10);
	writes = strtol(argv[3], NULL, 10);
	if (sessions < 1 || writes < 1 || writes > WRITES_MAX)
		return 64;
	return many(writes, argv[4], argv[5]);
}
