/*
 * cache_storm: one of several clients that read the same counters through their caches, all the
 * time, and raise one of them now and then. Each write is conditional, so a counter only rises.
 * lib/cache_storm.py judges the histories.
 *
 * Each counter has a thread that reads it. When a stopped client wakes up, an old copy is there for
 * a moment only, and one thread for all would spend that moment waiting for another counter.
 *
 * Events (history.h): raising (a write is about to be sent), raised (it was acknowledged), read,
 * session, hits, error, end. One line `read` stands for all reads in a row that returned the same
 * number: it says when the first of them ended, and when the last one began.
 *
 * usage: cache_storm CLIENT HISTORY SEED LEASE_MS
 */
#include <inttypes.h>
#include <poll.h>
#include <pthread.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "base/rng.h"
#include "history.h"

/* A counter is cachable a second after its last change. These leave most of them cachable. */
#define COUNTERS 12
#define RAISE_EVERY_MS INT64_C(1000)
#define READ_EVERY_MS 10
#define NS_PER_MILLISECOND INT64_C(1000000)

struct counter {
	struct client *client;
	pthread_t thread;
	char path[32];
	struct chubby_handle *handle;
	uint64_t seen, reads; /* so many reads in a row have returned that number */
	int64_t first_ended_ns, last_began_ns;
};

struct client {
	struct chubby *cell;
	struct history history;
	struct rng rng;
	atomic_bool is_over; /* a call of this session has failed */
	struct counter counters[COUNTERS];
};

static atomic_bool stop_asked;

static void on_signal(int number)
{
	(void)number;
	stop_asked = true;
}

static int64_t now_ns(void)
{
	struct timespec t;

	clock_gettime(CLOCK_MONOTONIC, &t);
	return t.tv_sec * 1000 * NS_PER_MILLISECOND + t.tv_nsec;
}

static void reads_tell(struct client *c, struct counter *k)
{
	if (k->reads > 0)
		history_say(&c->history,
			    "read file=%s n=%" PRIu64 " first_ended=%" PRId64 " last_began=%" PRId64
			    " times=%" PRIu64,
			    k->path, k->seen, k->first_ended_ns, k->last_began_ns, k->reads);
	k->reads = 0;
}

static uint64_t number_take(struct chubby_contents *contents)
{
	uint64_t n = strtoull(contents->data, NULL, 10);

	chubby_contents_free(contents);
	return n;
}

static enum chubby_code counter_read(struct client *c, struct counter *k, struct chubby_error *e)
{
	struct chubby_contents contents;
	bool by_path = k->reads % 2 == 0;
	int64_t began_ns = now_ns();
	enum chubby_code code = by_path ? chubby_read(c->cell, k->path, &contents, NULL, e)
					: chubby_get(k->handle, &contents, NULL, e);
	uint64_t n;

	if (code != CHUBBY_OK)
		return code;
	n = number_take(&contents);
	if (n != k->seen)
		reads_tell(c, k);
	if (k->reads++ == 0)
		k->first_ended_ns = now_ns();
	k->seen = n;
	k->last_began_ns = began_ns;
	return CHUBBY_OK;
}

static enum chubby_code counter_raise(struct client *c, struct counter *k, struct chubby_error *e)
{
	struct chubby_contents contents;
	struct chubby_stat st;
	enum chubby_code code = chubby_get(k->handle, &contents, &st, e);
	char text[24];

	if (code != CHUBBY_OK)
		return code;
	snprintf(text, sizeof(text), "%" PRIu64, number_take(&contents) + 1);
	history_say(&c->history, "raising file=%s n=%s", k->path, text);
	code = chubby_set(k->handle, text, strlen(text), st.contents_generation, NULL, e);
	if (code == CHUBBY_OK)
		history_say(&c->history, "raised file=%s n=%s", k->path, text);
	/* A full cell refuses a number with one more digit. */
	return code == CHUBBY_GENERATION_MISMATCH || code == CHUBBY_STORAGE_FULL ? CHUBBY_OK : code;
}

/* Returns whether the session goes on. It expires when its client is stopped for long. */
static bool goes_on(struct client *c, enum chubby_code code, const struct chubby_error *e)
{
	if (code != CHUBBY_OK && code != CHUBBY_SESSION_EXPIRED && code != CHUBBY_OUTCOME_UNKNOWN)
		history_fail(&c->history, "call", code, e);
	if (code != CHUBBY_OK)
		c->is_over = true;
	return !c->is_over && !stop_asked;
}

static void *reader(void *argument)
{
	struct counter *k = argument;
	struct chubby_error e;

	/* Nothing is waited for: this is how much is read. */
	while (goes_on(k->client, counter_read(k->client, k, &e), &e))
		poll(NULL, 0, READ_EVERY_MS);
	return NULL;
}

static void work(struct client *c)
{
	const int flags = CHUBBY_READ | CHUBBY_WRITE | CHUBBY_CREATE;
	struct counter *k;
	struct chubby_error e;

	c->is_over = false;
	for (k = c->counters; k < c->counters + COUNTERS; k++) {
		if (!goes_on(c, chubby_open(c->cell, k->path, flags, "0", 1, &k->handle, NULL, &e),
			     &e))
			return;
	}
	for (k = c->counters; k < c->counters + COUNTERS; k++) {
		if (pthread_create(&k->thread, NULL, reader, k) != 0)
			abort();
	}
	do {
		poll(NULL, 0, (int)rng_between(&c->rng, 0, 2 * RAISE_EVERY_MS));
		k = &c->counters[rng_below(&c->rng, COUNTERS)];
	} while (goes_on(c, counter_raise(c, k, &e), &e));
	for (k = c->counters; k < c->counters + COUNTERS; k++)
		pthread_join(k->thread, NULL);
}

static void one_session(struct client *c, const struct chubby_options *options)
{
	struct chubby_error e;
	enum chubby_code code = chubby_connect(options, &c->cell, &e);

	if (code != CHUBBY_OK) {
		if (code != CHUBBY_UNAVAILABLE && code != CHUBBY_DEADLINE_EXCEEDED)
			history_fail(&c->history, "connect", code, &e);
		return;
	}
	history_say(&c->history, "session id=%" PRIu64, chubby_session_id(c->cell));
	work(c);
	history_say(&c->history, "hits n=%" PRIu64,
		    chubby_cache_statistic(c->cell, CHUBBY_CACHE_HITS));
	chubby_disconnect(c->cell);
}

int main(int argc, char **argv)
{
	struct chubby_options options = chubby_options_default();
	struct client c = {0};

	if (argc != 5 || !history_open(&c.history, argv[2], (int)strtol(argv[1], NULL, 10))) {
		fprintf(stderr, "usage: cache_storm CLIENT HISTORY SEED LEASE_MS\n");
		return 64;
	}
	rng_init(&c.rng, strtoull(argv[3], NULL, 10) * 1000 + (uint64_t)c.history.client);
	options.lease_ms = strtol(argv[4], NULL, 10);
	signal(SIGTERM, on_signal);
	for (int i = 0; i < COUNTERS; i++) {
		c.counters[i].client = &c;
		snprintf(c.counters[i].path, sizeof(c.counters[i].path), "/ls/local/cached-%d", i);
	}
	while (!stop_asked && !c.history.failed)
		one_session(&c, &options);
	for (int i = 0; i < COUNTERS; i++)
		reads_tell(&c, &c.counters[i]);
	history_close(&c.history);
	return atomic_load(&c.history.failed) ? 1 : 0;
}
