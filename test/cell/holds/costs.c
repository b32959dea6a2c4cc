/* costs requests|many|benchmark: what holds cost. hold_contract_test.py describes the cases. */
#include <errno.h>
#include <glob.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <string.h>
#include <sys/resource.h>

#include "base/clock.h"
#include "chubby_hold.h"
#include "transport/transport.h"
#include "want.h"

enum { HANDLES_MAX = 10000, CYCLES = 20, THREADS_MAX = 8, BENCHMARK_S = 5 };

static struct chubby *cell;
static struct chubby_client *client;
static atomic_uint requests;
static bool uses_holds;

/* NOLINTBEGIN(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp): the linker's names */
__typeof__(transport_send) __real_transport_send, __wrap_transport_send;

bool __wrap_transport_send(struct transport_user *user, uint64_t link, uint64_t call_id,
			   const struct request *r)
{
	requests += r->kind != MESSAGE_KEEP_ALIVE;
	return __real_transport_send(user, link, call_id, r);
}
/* NOLINTEND(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp) */

static void *cycle(void *path)
{
	for (int i = 0; i < CYCLES; i++) {
		struct chubby_hold *hold;
		struct chubby_lock *lock;

		if (uses_holds) {
			WANT_OK(chubby_hold_acquire(client, path, -1, NULL, &hold, &error));
			chubby_hold_free(hold);
		} else {
			WANT_OK(chubby_lock(cell, path, NULL, &lock, &error));
			chubby_unlock(lock);
		}
	}
	return NULL;
}

/* Each thread cycles a lock of its own. Returns the time taken. */
static int64_t burst(bool with_holds, int count)
{
	const int64_t began_ns = clock_now_ns();
	pthread_t threads[THREADS_MAX];
	char paths[THREADS_MAX][32];

	uses_holds = with_holds;
	requests = 0;
	for (int i = 0; i < count; i++) {
		snprintf(paths[i], sizeof(paths[i]), "/ls/local/%d", i);
		WANT(pthread_create(&threads[i], NULL, cycle, paths[i]) == 0);
	}
	for (int i = 0; i < count; i++)
		pthread_join(threads[i], NULL);
	return clock_now_ns() - began_ns;
}

static void benchmark(int threads)
{
	int64_t holds_ns = 0, locks_ns = 0, cycles = 0;

	for (; holds_ns + locks_ns < BENCHMARK_S * NS_PER_S; cycles += 2L * CYCLES * threads) {
		holds_ns += burst(true, threads);
		locks_ns += burst(false, threads);
		locks_ns += burst(false, threads);
		holds_ns += burst(true, threads);
	}
	ask("print %d threads: %.0f cycles/s, %.3f times the throughput of chubby_lock()", threads,
	    1e9 * (double)cycles / (double)holds_ns, (double)locks_ns / (double)holds_ns);
}

static void requests_compare(void)
{
	unsigned of_locks;

	burst(false, 1);
	of_locks = requests;
	burst(true, 1);
	ask("print %d cycles: %u requests, and %u with chubby_lock()", CYCLES, requests, of_locks);
	WANT(requests > 0 && requests <= of_locks);
}

static size_t matches(const char *pattern)
{
	glob_t found;
	size_t count;

	WANT(glob(pattern, 0, NULL, &found) == 0);
	count = found.gl_pathc;
	globfree(&found);
	return count;
}

static void many(void)
{
	static struct chubby_hold *holds[HANDLES_MAX];
	const struct chubby_hold_options o = {.background = true};
	struct chubby_hold *extra;
	size_t threads, descriptors;
	char path[32];

	WANT(setrlimit(RLIMIT_NOFILE, &(struct rlimit){1024, 1024}) == 0);
	for (int i = 0; i < HANDLES_MAX; i++) {
		snprintf(path, sizeof(path), "/ls/local/many/%d", i);
		WANT_OK(chubby_hold_acquire(client, path, -1, &o, &holds[i], &error));
	}
	for (int i = 0; i < HANDLES_MAX; i++) {
		if (chubby_hold_wait(holds[i], -1, &error) != CHUBBY_HOLD_HELD)
			WANT_OK(error.code);
	}
	ask("sessions 1");
	threads = matches("/proc/self/task/*");
	descriptors = matches("/proc/self/fd/*");
	ask("print %d locks, %zu threads, %zu descriptors", HANDLES_MAX, threads, descriptors);
	WANT(threads < 32 && descriptors < 32);
	WANT_CODE(chubby_hold_acquire(client, "/ls/local/extra", -1, NULL, &extra, &error),
		  CHUBBY_RESOURCE_EXHAUSTED);
	ask("print %s", error.message);
	WANT(strstr(error.message, "handles") != NULL);
	WANT_OK(chubby_hold_release(holds[0], &error));
	WANT_OK(chubby_hold_acquire(client, "/ls/local/extra", -1, NULL, &extra, &error));
	chubby_hold_free(extra);
	for (int i = 0; chubby_hold_fd(holds[i]) >= 0; i++)
		WANT(i < 1024);
	WANT(errno == EMFILE);
	for (int i = 0; i < HANDLES_MAX; i++) {
		WANT(chubby_hold_is_held(holds[i]) == (i > 0));
		chubby_hold_free(holds[i]);
	}
	ask("idle");
}

int main(int argc, char **argv)
{
	WANT(argc == 2);
	client = chubby_client_new(NULL);
	if (strcmp(argv[1], "many") == 0) {
		many();
	} else {
		WANT_OK(chubby_connect(NULL, &cell, &error));
		burst(true, 1);
		requests_compare();
		if (strcmp(argv[1], "benchmark") == 0) {
			benchmark(1);
			benchmark(THREADS_MAX);
		}
		chubby_disconnect(cell);
	}
	chubby_client_free(client);
	return 0;
}
