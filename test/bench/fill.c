/*
 * fill: takes many locks of a cell, and keeps some of them.
 *
 * usage: fill SERVERS DIRECTORY LOCKS HELD [TEXT_BYTES]
 *
 * The locks are DIRECTORY/G/N, in groups of GROUP with one session each. The first HELD stay held;
 * the others are released at once. With TEXT_BYTES, names and owners are that long, and the nodes
 * are ephemeral, so that only the history remains of a released lock. The program prints a line
 * when it is done, and ends with its standard input.
 */
#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>

#include "chubby.h"

#define GROUP 5000
#define BATCH 32
#define THREADS 16
#define LOCKS_MAX 10000000
#define TEXT_MAX_BYTES 255
#define PATH_BYTES 1025

struct work {
	const char *servers, *directory;
	long locks, held, text_bytes;
	atomic_long next_group;
};

static void must(enum chubby_code code, const struct chubby_error *e)
{
	if (code == CHUBBY_OK)
		return;
	fprintf(stderr, "fill: %s\n", e->message);
	_Exit(1);
}

static struct chubby *connect_and_make(const struct work *w, const char *directory)
{
	struct chubby_options o = chubby_options_default();
	struct chubby_handle *h;
	struct chubby_error e;
	struct chubby *cell;

	o.servers = w->servers;
	o.lease_ms = 60000;
	must(chubby_connect(&o, &cell, &e), &e);
	must(chubby_open(cell, directory, CHUBBY_READ | CHUBBY_CREATE | CHUBBY_DIRECTORY, NULL, 0,
			 &h, NULL, &e),
	     &e);
	chubby_close(h);
	return cell;
}

static void take_batch(const struct work *w, struct chubby *cell, long first, int count)
{
	const int flags = CHUBBY_WRITE | CHUBBY_CREATE | (w->text_bytes > 0 ? CHUBBY_EPHEMERAL : 0);
	struct chubby_handle *handles[BATCH];
	struct chubby_call *calls[BATCH];
	struct chubby_error e;
	char text[PATH_BYTES];

	for (int i = 0; i < count; i++) {
		snprintf(text, sizeof(text), "%s/%ld/%0*ld", w->directory, first / GROUP,
			 (int)w->text_bytes, first + i);
		must(chubby_open_start(cell, text, flags, NULL, 0, NULL, NULL, &calls[i], &e), &e);
	}
	for (int i = 0; i < count; i++) {
		must(chubby_open_finish(calls[i], &handles[i], NULL, &e), &e);
		snprintf(text, sizeof(text), "%0*ld", (int)w->text_bytes, first + i);
		if (w->text_bytes > 0)
			must(chubby_set_owner(handles[i], text, &e), &e);
		must(chubby_acquire_start(handles[i], NULL, NULL, NULL, &calls[i], &e), &e);
	}
	for (int i = 0; i < count; i++) {
		must(chubby_acquire_finish(calls[i], &e), &e);
		if (first + i >= w->held)
			chubby_close_start(handles[i]);
	}
}

static void *take_groups(void *argument)
{
	struct work *w = argument;
	long first;

	while ((first = atomic_fetch_add(&w->next_group, 1) * GROUP) < w->locks) {
		const long end = first + GROUP < w->locks ? first + GROUP : w->locks;
		char directory[PATH_BYTES];
		struct chubby *cell;

		snprintf(directory, sizeof(directory), "%s/%ld", w->directory, first / GROUP);
		cell = connect_and_make(w, directory);
		for (long at = first; at < end; at += BATCH)
			take_batch(w, cell, at, (int)(end - at < BATCH ? end - at : BATCH));
		if (first >= w->held)
			chubby_disconnect(cell);
	}
	return NULL;
}

/* Returns -1 for a text that is no number from 0 to `most`. */
static long number_of(const char *text, long most)
{
	char *end;
	const long n = strtol(text, &end, 10);

	return end != text && *end == '\0' && n >= 0 && n <= most ? n : -1;
}

int main(int argc, char **argv)
{
	struct work w = {.locks = -1};
	pthread_t threads[THREADS];

	if (argc == 5 || argc == 6) {
		w.servers = argv[1];
		w.directory = argv[2];
		w.locks = number_of(argv[3], LOCKS_MAX);
		w.held = number_of(argv[4], w.locks);
		w.text_bytes = argc == 6 ? number_of(argv[5], TEXT_MAX_BYTES) : 0;
	}
	if (w.locks < 0 || w.held < 0 || w.text_bytes < 0) {
		fprintf(stderr,
			"usage: fill SERVERS DIRECTORY LOCKS HELD [TEXT_BYTES]\n"
			"HELD is at most LOCKS, LOCKS at most %d, and TEXT_BYTES at most %d.\n",
			LOCKS_MAX, TEXT_MAX_BYTES);
		return 64;
	}
	chubby_disconnect(connect_and_make(&w, w.directory));
	for (int i = 0; i < THREADS; i++) {
		if (pthread_create(&threads[i], NULL, take_groups, &w) != 0) {
			fprintf(stderr, "fill: a thread cannot be started\n");
			_Exit(1);
		}
	}
	for (int i = 0; i < THREADS; i++)
		pthread_join(threads[i], NULL);
	printf("filled\n");
	fflush(stdout);
	while (getchar() != EOF)
		continue;
	/* The sessions that hold locks are left to expire. */
	_Exit(0);
}
