/*
 * cache_library: spare handles, what a warm read costs, threads, and the end of a connection.
 */
#include "cache_library.h"

#include <sched.h>
#include <semaphore.h>

#include "driver/driver.h"
#include "driver/copies.h"

#define SPARE_HANDLES_MAX 128
#define READERS 4
#define WRITES 4

/* ---- handles -------------------------------------------------------------------------------- */

static void used_handles_are_closed(struct chubby *cell, struct chubby *writer)
{
	struct chubby_event *event;
	struct chubby_handle *h;
	struct chubby_lock *lock;

	h = opened(cell, ROOT "a", CHUBBY_READ);
	chubby_poison(h);
	chubby_close(h);
	reopen_until_silent(cell, ROOT "a", "one");

	h = opened(cell, ROOT "a", CHUBBY_READ);
	WANT_OK(chubby_lock(writer, ROOT "lock", NULL, &lock, &error));
	WANT_OK(chubby_set_sequencer(h, chubby_lock_sequencer(lock), &error));
	chubby_unlock(lock);
	chubby_close(h);
	reopen_until_silent(cell, ROOT "a", "one");

	h = opened(cell, ROOT "a", CHUBBY_READ);
	WANT_OK(chubby_watch(h, 0, NULL, NULL, &error));
	chubby_close(h);
	h = opened(cell, ROOT "a", CHUBBY_READ);
	put(writer, ROOT "a", "two");
	WANT(got(h, "two"));
	WANT(chubby_next_event(h, 0, &event, &error) != CHUBBY_OK);
	/* A handle that was spare is a whole one. */
	WANT_OK(chubby_watch(h, 0, NULL, NULL, &error));
	put(writer, ROOT "a", "three");
	WANT_OK(chubby_next_event(h, -1, &event, &error));
	chubby_event_free(event);
	chubby_close(h);
}

static void ephemeral_node_goes(struct chubby *cell, struct chubby *writer)
{
	struct chubby_handle *maker = opened(writer, ROOT "e",
					     CHUBBY_WRITE | CHUBBY_CREATE | CHUBBY_EPHEMERAL);
	struct chubby_handle *h = opened(cell, ROOT "e", CHUBBY_READ);
	unsigned closes;

	UNTIL_HIT(cell)
		WANT(got(h, ""));
	chubby_close(maker);
	closes = sent.closes;
	chubby_close(h);
	WANT(sent.closes > closes);
	while (read_code(cell, ROOT "e") == CHUBBY_OK)
		continue;
}

void run_handles(void)
{
	struct chubby *cell = connected(NULL), *writer = connected(NULL);
	struct chubby_handle *many[2 * SPARE_HANDLES_MAX];
	unsigned closes;

	put(writer, ROOT "a", "one");
	reopen_until_silent(cell, ROOT "a", "one");
	used_handles_are_closed(cell, writer);
	reopen_until_silent(cell, ROOT "a", "three");
	delete_node(writer, ROOT "a");
	WANT_CODE(chubby_open(cell, ROOT "a", CHUBBY_READ, NULL, 0, many, NULL, &error),
		  CHUBBY_NOT_FOUND);
	put(writer, ROOT "a", "another");
	reopen_until_silent(cell, ROOT "a", "another");
	ephemeral_node_goes(cell, writer);

	for (int i = 0; i < 2 * SPARE_HANDLES_MAX; i++)
		many[i] = opened(cell, ROOT "a", CHUBBY_READ);
	closes = sent.closes;
	for (int i = 0; i < 2 * SPARE_HANDLES_MAX; i++)
		chubby_close(many[i]);
	/* The answer to this comes after the earlier calls were sent. */
	WANT_CODE(read_code(cell, ROOT "none"), CHUBBY_NOT_FOUND);
	WANT(sent.closes - closes >= SPARE_HANDLES_MAX);
	chubby_disconnect(cell);
	chubby_disconnect(writer);
}

void run_rests(void)
{
	struct chubby *cell = connected("lease", "2s", "grace", "60s", NULL);
	struct chubby_handle *h;
	uint64_t session;

	put(cell, ROOT "a", "one");
	reopen_until_silent(cell, ROOT "a", "one");
	while (sent.closes < sent.opens)
		ask("pause 0.1");

	/* The cell ends the session while the process stands still with a spare handle. */
	reopen_until_silent(cell, ROOT "a", "one");
	session = chubby_session_id(cell);
	ask("away gone %llu ; chubby put " ROOT "a two", (unsigned long long)session);
	WANT(reads(cell, ROOT "a", "two") && chubby_session_id(cell) != session);

	/* A spare handle that is opened again counts like any other one. */
	reopen_until_silent(cell, ROOT "a", "two");
	h = opened(cell, ROOT "a", CHUBBY_READ);
	ask("away gone %llu", (unsigned long long)chubby_session_id(cell));
	WANT_CODE(get_code(h), CHUBBY_SESSION_EXPIRED);
	WANT_CODE(read_code(cell, ROOT "a"), CHUBBY_SESSION_EXPIRED);
	chubby_disconnect(cell);
}

/* ---- what a warm read costs ----------------------------------------------------------------- */

static void read_every_kind(struct chubby *cell, struct chubby_handle *h)
{
	struct chubby_stat stat;
	struct chubby_dir dir;

	WANT(got(h, "one") && reads(cell, ROOT "a", "one"));
	WANT_OK(chubby_stat_with(h, CHUBBY_WITHOUT_LOCK_STATE, &stat, &error));
	WANT_CODE(read_code(cell, ROOT "none"), CHUBBY_NOT_FOUND);
	WANT_OK(chubby_list(cell, "/ls/local", 0, &dir, &error));
	chubby_dir_free(&dir);
}

/* The test counts the system calls between the last two calls of getppid(). */
void run_silent(void)
{
	struct chubby *cell = connected(NULL);
	struct chubby_handle *h;
	unsigned requests;
	uint64_t hits;

	put(cell, ROOT "a", "one");
	h = opened(cell, ROOT "a", CHUBBY_READ);
	do {
		/* No close of a listing is under way after this answer. */
		put(cell, ROOT "b", "");
		hits = STATISTIC(cell, HITS);
		requests = sent.requests;
		(void)getppid();
		for (int i = 0; i < 200; i++)
			read_every_kind(cell, h);
		(void)getppid();
	} while (STATISTIC(cell, HITS) - hits < 1000);
	WANT(sent.requests == requests);
	chubby_disconnect(cell);
}

/* ---- threads -------------------------------------------------------------------------------- */

static struct chubby *shared;
static atomic_long written; /* the latest number whose write has returned */
static atomic_bool is_over;

static void *reader_run(void *own)
{
	struct chubby_handle *h = own;
	long seen = 0;

	for (unsigned i = 0; !is_over; i++) {
		const long least = written > seen ? written : seen;
		struct chubby_handle *again = i % 3 == 1 ? opened(shared, ROOT "a", CHUBBY_READ)
							 : NULL;
		struct chubby_contents contents;
		char path[32];

		if (i % 3 == 0)
			WANT_OK(chubby_read(shared, ROOT "a", &contents, NULL, &error));
		else
			WANT_OK(chubby_get(again != NULL ? again : h, &contents, NULL, &error));
		chubby_close(again);
		seen = strtol(contents.data, NULL, 10);
		chubby_contents_free(&contents);
		WANT(seen >= least);
		/* These do not all fit, so copies come and go all the time. */
		snprintf(path, sizeof(path), ROOT "none-%u", i / 16 % 40);
		WANT_CODE(read_code(shared, path), CHUBBY_NOT_FOUND);
	}
	return NULL;
}

void run_threads(void)
{
	struct chubby *writer = connected(NULL);
	pthread_t readers[READERS];
	struct chubby_handle *h;
	char text[32] = "0";

	shared = connected("cache-bytes", "4KiB", NULL);
	put(writer, ROOT "a", text);
	h = opened(shared, ROOT "a", CHUBBY_READ);
	for (int i = 0; i < READERS; i++)
		WANT(pthread_create(&readers[i], NULL, reader_run, h) == 0);
	for (long n = 1; n <= WRITES || STATISTIC(shared, EVICTIONS) == 0; n++) {
		/* An invalidation shows that the write has met a copy. */
		const uint64_t invalidations = STATISTIC(shared, INVALIDATIONS);

		do {
			ask("pause 1.1");
			snprintf(text, sizeof(text), "%ld", written + 1);
			put(n % 2 == 0 ? writer : shared, ROOT "a", text);
			written++;
		} while (STATISTIC(shared, INVALIDATIONS) == invalidations);
	}
	is_over = true;
	for (int i = 0; i < READERS; i++)
		WANT(pthread_join(readers[i], NULL) == 0);
	WANT(STATISTIC(shared, HITS) > 0);
	chubby_disconnect(shared);
	chubby_disconnect(writer);
}

/* ---- disconnecting -------------------------------------------------------------------------- */

static _Thread_local bool stops_in_store;
static sem_t stands;
static atomic_bool is_awaited;

__typeof__(copies_find) real_find __asm__("__real_copies_find");
__typeof__(copies_find) slow_find __asm__("__wrap_copies_find");
__typeof__(copies_have_readers) real_have_readers __asm__("__real_copies_have_readers");
__typeof__(copies_have_readers) seen_have_readers __asm__("__wrap_copies_have_readers");

/* Lets a reader stand in the store, with what it has found, until a disconnect waits for it. */
const struct copy *slow_find(struct copies_visit v, struct bytes path, uint32_t kinds)
{
	const struct copy *copy = real_find(v, path, kinds);

	if (!stops_in_store)
		return copy;
	stops_in_store = false;
	sem_post(&stands);
	while (!is_awaited)
		sched_yield();
	return copy;
}

bool seen_have_readers(const struct copies *c)
{
	const bool have = real_have_readers(c);

	if (have)
		is_awaited = true;
	return have;
}

static void *finder_run(void *h)
{
	stops_in_store = true;
	while (stops_in_store)
		WANT(got(h, "one"));
	return NULL;
}

static void *misser_run(void *h)
{
	enum chubby_code code;

	stops_in_store = true;
	do
		code = get_code(h);
	while (stops_in_store);
	WANT_CODE(code, CHUBBY_CANCELLED);
	return NULL;
}

void run_disconnect(void)
{
	struct chubby *cell = connected(NULL);
	struct chubby_handle *warm, *cold;
	pthread_t finder, misser;

	sem_init(&stands, 0, 0);
	put(cell, ROOT "a", "one");
	cold = opened(cell, "/ls/local", CHUBBY_READ); /* a directory has no contents to keep */
	warm = opened(cell, ROOT "a", CHUBBY_READ);
	reopen_until_silent(cell, ROOT "a", "one");
	WANT(pthread_create(&finder, NULL, finder_run, warm) == 0);
	WANT(pthread_create(&misser, NULL, misser_run, cold) == 0);
	WANT(sem_wait(&stands) == 0 && sem_wait(&stands) == 0);
	chubby_disconnect(cell);
	WANT(is_awaited);
	WANT(pthread_join(finder, NULL) == 0 && pthread_join(misser, NULL) == 0);
}

/* ---- cancelling ----------------------------------------------------------------------------- */

static void *cancelled_run(void *h)
{
	struct chubby_stat stat;

	/* NOLINTNEXTLINE(cert-pos47-c,concurrency-thread-canceltype-asynchronous) */
	WANT(pthread_setcanceltype(PTHREAD_CANCEL_ASYNCHRONOUS, NULL) == 0);
	stops_in_store = true;
	while (stops_in_store)
		WANT_OK(chubby_stat_with(h, CHUBBY_WITHOUT_LOCK_STATE, &stat, &error));
	return NULL;
}

void run_cancelled(void)
{
	struct chubby *cell = connected(NULL);
	struct chubby_handle *h;
	pthread_t reader;

	sem_init(&stands, 0, 0);
	put(cell, ROOT "a", "one");
	h = opened(cell, ROOT "a", CHUBBY_READ);
	UNTIL_HIT(cell)
		WANT(got(h, "one"));
	WANT(pthread_create(&reader, NULL, cancelled_run, h) == 0);
	WANT(sem_wait(&stands) == 0 && pthread_cancel(reader) == 0);
	ask("pause 0.1");
	is_awaited = true;
	WANT(pthread_join(reader, NULL) == 0);
	/* Otherwise nothing would ever be freed, and the disconnect would not return. */
	WANT(!real_have_readers(cell->cache.copies));
	chubby_disconnect(cell);
}
