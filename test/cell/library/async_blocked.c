/*
 * Calls that wait, while other threads change what they use: the connection, or the sequencer that
 * a handle brings. What they must not touch any more is overwritten: MALLOC_PERTURB_ is set.
 */
#include "async.h"

#include <poll.h>
#include <sched.h>
#include <time.h>

/* ---- the connection goes -------------------------------------------------------------------- */

#define ROUNDS 25
#define PATIENCE_S 60

static atomic_bool over;

/* Takes the processor, so that a thread with less of a right to it seldom gets on. */
static void *spin(void *context)
{
	while (!atomic_load(&over))
		continue;
	return context;
}

static void *lock_two(void *context)
{
	const char *const paths[] = {"/ls/local/blocked-free", "/ls/local/blocked-taken"};
	struct chubby_lock *locks[2];
	struct chubby_error e = {0};

	WANT_CODE(chubby_lock_all(context, paths, 2, NULL, locks, &e), CHUBBY_CANCELLED, &e);
	return NULL;
}

static void waiters_await(struct chubby_handle *h, uint32_t count)
{
	struct chubby_error e = {0};
	struct chubby_stat stat;

	for (time_t until = time(NULL) + PATIENCE_S;; poll(NULL, 0, 1)) {
		WANT(time(NULL) < until);
		WANT_CODE(chubby_stat(h, &stat, &e), CHUBBY_OK, &e);
		if (stat.lock_waiters == count)
			return;
	}
}

static void connection_goes(void)
{
	const struct sched_param none = {.sched_priority = 0};
	struct chubby *holder = async_connect(NULL, NULL);
	struct chubby_handle *taken = async_open(holder, "/ls/local/blocked-taken");
	struct chubby_error e = {0};
	struct chubby_lock *lock;
	cpu_set_t one, before;

	WANT_CODE(chubby_lock(holder, "/ls/local/blocked-taken", NULL, &lock, &e), CHUBBY_OK, &e);
	WANT(sched_getaffinity(0, sizeof(before), &before) == 0);
	CPU_ZERO(&one);
	CPU_SET((size_t)sched_getcpu(), &one);
	WANT(sched_setaffinity(0, sizeof(one), &one) == 0);
	for (int i = 0; i < ROUNDS; i++) {
		struct chubby *cell = async_connect(NULL, NULL);
		pthread_t waits, spins;

		WANT(pthread_create(&waits, NULL, lock_two, cell) == 0);
		waiters_await(taken, 1); /* A call must begin before its connection is freed. */
		/* As soon as this thread may go on, it does so instead of the one that waits. */
		WANT(pthread_setschedparam(waits, SCHED_IDLE, &none) == 0);
		atomic_store(&over, false);
		WANT(pthread_create(&spins, NULL, spin, NULL) == 0);
		chubby_disconnect(cell);
		atomic_store(&over, true);
		pthread_join(spins, NULL);
		pthread_join(waits, NULL);
		waiters_await(taken, 0);
	}
	WANT(sched_setaffinity(0, sizeof(before), &before) == 0);
	chubby_disconnect(holder);
}

/* ---- the sequencer goes --------------------------------------------------------------------- */

#define CHILDREN 1500
#define AT_ONCE 50
#define LISTING_S 2

struct guarded {
	struct chubby_handle *directory;
	const char *sequencer;
};

static void *set_and_unset(void *context)
{
	const struct guarded *g = context;
	struct chubby_error e = {0};

	while (!atomic_load(&over)) {
		WANT_CODE(chubby_set_sequencer(g->directory, g->sequencer, &e), CHUBBY_OK, &e);
		WANT_CODE(chubby_set_sequencer(g->directory, NULL, &e), CHUBBY_OK, &e);
	}
	return NULL;
}

/* So many that a listing takes several questions. */
static void fill(struct chubby *cell, const char *directory)
{
	char paths[AT_ONCE][64];
	struct chubby_error e = {0};

	for (int i = 0; i < CHILDREN; i += AT_ONCE) {
		struct chubby_op ops[AT_ONCE] = {{.kind = 0}};

		for (int k = 0; k < AT_ONCE; k++) {
			snprintf(paths[k], sizeof(paths[k]), "%s/%06d", directory, i + k);
			ops[k] = (struct chubby_op){.kind = CHUBBY_OP_CREATE, .path = paths[k]};
		}
		WANT_CODE(chubby_multi(cell, ops, AT_ONCE, NULL, NULL, &e), CHUBBY_OK, &e);
	}
}

static void sequencer_goes(void)
{
	struct chubby *cell = async_connect(NULL, NULL);
	time_t end = time(NULL) + LISTING_S;
	struct chubby_error e = {0};
	struct chubby_lock *lock;
	struct guarded g;
	pthread_t sets;

	WANT_CODE(chubby_open(cell, "/ls/local/blocked",
			      CHUBBY_READ | CHUBBY_CREATE | CHUBBY_DIRECTORY, NULL, 0, &g.directory,
			      NULL, &e),
		  CHUBBY_OK, &e);
	fill(cell, "/ls/local/blocked");
	WANT_CODE(chubby_lock(cell, "/ls/local/blocked-guard", NULL, &lock, &e), CHUBBY_OK, &e);
	g.sequencer = chubby_lock_sequencer(lock);
	atomic_store(&over, false);
	WANT(pthread_create(&sets, NULL, set_and_unset, &g) == 0);
	while (time(NULL) <= end) {
		struct chubby_dir dir;

		WANT_CODE(chubby_read_dir(g.directory, &dir, &e), CHUBBY_OK, &e);
		WANT(dir.count == CHILDREN);
		chubby_dir_free(&dir);
	}
	atomic_store(&over, true);
	pthread_join(sets, NULL);
	chubby_disconnect(cell);
}

void run_blocked(const char *servers)
{
	(void)servers;
	connection_goes();
	sequencer_goes();
}
