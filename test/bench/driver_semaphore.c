/*
 * The semaphore workload of test/bench/compare. It reads the commands that generators.py describes.
 * The calls of a semaphore block, so each worker has a thread, as it has in java/Load.java.
 */
#include <inttypes.h>
#include <jansson.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "chubby.h"
#include "driver.h"

#define SEMAPHORE_PATH "/ls/local/semaphore"
#define SLOTS 4
#define WORKERS_MAX 64
#define CHECK_HOLD_NS INT64_C(100000000)

struct sample {
	int64_t until_ns, hold_ns;
	atomic_int inside;
};

struct worker {
	struct chubby *cell;                /* owned */
	struct chubby_semaphore *semaphore; /* owned */
	struct sample *sample;
	pthread_t thread;
	struct samples cycles;
};

/* Other workers may be waiting for a slot, so a failure ends the process at once. */
static _Noreturn void fail(const char *why)
{
	complain("chubby", "semaphore", why);
	_Exit(1);
}

static void *worker_run(void *context)
{
	struct worker *w = context;
	struct chubby_error e;

	do {
		const int64_t began_ns = now_ns();

		if (chubby_semaphore_acquire(w->semaphore, NULL, &e) != CHUBBY_OK)
			fail(e.message);
		if (atomic_fetch_add(&w->sample->inside, 1) >= SLOTS)
			fail("more workers are inside than there are slots");
		if (w->sample->hold_ns > 0)
			pass_ns(w->sample->hold_ns);
		atomic_fetch_sub(&w->sample->inside, 1);
		chubby_semaphore_release(w->semaphore);
		samples_add(&w->cycles, now_ns() - began_ns);
	} while (now_ns() < w->sample->until_ns);
	return NULL;
}

static double percentile_ns(const json_t *summary, const char *name)
{
	return json_real_value(json_object_get(summary, name)) * 1e3;
}

static void measure(struct worker workers[], int64_t count, int64_t window_ns, int64_t hold_ns)
{
	const int64_t began_ns = now_ns();
	struct sample sample = {.until_ns = began_ns + window_ns, .hold_ns = hold_ns};
	struct samples cycles = {0};
	int64_t took_ns;
	json_t *summary;

	for (int64_t i = 0; i < count; i++) {
		workers[i].sample = &sample;
		if (pthread_create(&workers[i].thread, NULL, worker_run, &workers[i]) != 0)
			fail("cannot start a thread");
	}
	for (int64_t i = 0; i < count; i++) {
		pthread_join(workers[i].thread, NULL);
		workers[i].sample = NULL;
		samples_move(&cycles, &workers[i].cycles);
	}
	took_ns = now_ns() - began_ns;
	summary = samples_json(&cycles);
	printf("%zu %" PRId64 " %.0f %.0f\n", cycles.count, took_ns,
	       percentile_ns(summary, "p50_us"), percentile_ns(summary, "p99_us"));
	json_decref(summary);
	samples_release(&cycles);
}

static void reconnect(struct worker workers[], const char *servers, int64_t count)
{
	struct chubby_options options = chubby_options_default();
	struct chubby_error e;

	options.servers = servers;
	for (struct worker *w = workers; w < workers + WORKERS_MAX && w->cell != NULL; w++) {
		chubby_semaphore_free(w->semaphore);
		chubby_disconnect(w->cell);
		*w = (struct worker){0};
	}
	for (struct worker *w = workers; w < workers + count; w++) {
		if (chubby_connect(&options, &w->cell, &e) != CHUBBY_OK ||
		    chubby_semaphore_new(w->cell, SEMAPHORE_PATH, SLOTS, &w->semaphore, &e) !=
			    CHUBBY_OK)
			fail(e.message);
	}
}

static int64_t number_read(int64_t least, int64_t most)
{
	char word[32], *end;
	int64_t number;

	if (scanf("%31s", word) != 1)
		fail("a command is incomplete");
	number = strtoll(word, &end, 10);
	if (*end != '\0' || number < least || number > most)
		fail("a command has an invalid number");
	return number;
}

int semaphore_run(const struct run *r)
{
	struct worker workers[WORKERS_MAX] = {{0}};
	char command[32], servers[1024];
	int64_t connected = 0;

	chubby_share_connections(false);
	while (scanf("%31s", command) == 1) {
		const bool is_check = strcmp(command, "semaphore-check") == 0;

		if (is_check || strcmp(command, "semaphore") == 0) {
			const int64_t count = number_read(1, connected);

			/* Each worker needs a connection of its own. */
			(void)number_read(count, count);
			measure(workers, count, number_read(0, INT64_MAX / 2),
				is_check ? CHECK_HOLD_NS : 0);
		} else if (strcmp(command, "connect") == 0 && scanf("%1023s", servers) == 1) {
			connected = number_read(0, WORKERS_MAX);
			reconnect(workers, servers, connected);
			printf("%" PRId64 "\n", connected);
		} else {
			fail("unknown command");
		}
		if (fflush(stdout) != 0)
			fail("cannot write the answer");
	}
	reconnect(workers, r->setup.servers, 0);
	return 0;
}
