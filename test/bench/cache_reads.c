/*
 * Measures reads from the cache with 1, 2 and 8 threads, and compares them with reads from the
 * master in the same run. All threads read one file of 100 bytes over one connection.
 *
 *   CHUBBY_SERVERS=… cache_reads [MILLISECONDS FOR EACH FIGURE]
 */
#include <chubby.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>
#include <unistd.h>

#define THREADS_MAX 8
#define WARM_UP_NS 10e9

static const char path[] = "/ls/local/cache-reads";
static struct chubby *cell;
static struct chubby_handle *handle;
static double figure_ns = 1e9;

enum way { BY_HANDLE, BY_PATH, BY_OPEN, FROM_MASTER };

struct reader {
	pthread_t thread;
	enum way way;
	double until_ns;
	uint64_t reads;
	double busy_ns; /* processor time */
};

static double clock_ns(clockid_t which)
{
	struct timespec t;

	clock_gettime(which, &t);
	return (double)t.tv_sec * 1e9 + (double)t.tv_nsec;
}

static void must(enum chubby_code code, const struct chubby_error *error)
{
	if (code == CHUBBY_OK)
		return;
	fprintf(stderr, "cache_reads: %s\n", error->message);
	exit(1);
}

static void read_once(enum way way)
{
	struct chubby_contents contents;
	struct chubby_handle *h = handle;
	struct chubby_error error;

	if (way == BY_OPEN)
		must(chubby_open(cell, path, CHUBBY_READ, NULL, 0, &h, NULL, &error), &error);
	if (way == BY_PATH)
		must(chubby_read(cell, path, &contents, NULL, &error), &error);
	else
		must(chubby_get_with(h, way == FROM_MASTER ? CHUBBY_FROM_MASTER : 0, &contents,
				     NULL, &error),
		     &error);
	chubby_contents_free(&contents);
	if (way == BY_OPEN)
		chubby_close(h);
}

static void *reader_run(void *argument)
{
	struct reader *r = argument;
	/* The clock must not be a large part of what is measured. */
	const int batch = r->way == FROM_MASTER ? 1 : 1000;
	uint64_t reads = 0;

	for (; clock_ns(CLOCK_MONOTONIC) < r->until_ns; reads += (uint64_t)batch) {
		for (int i = 0; i < batch; i++)
			read_once(r->way);
	}
	r->reads = reads;
	r->busy_ns = clock_ns(CLOCK_THREAD_CPUTIME_ID);
	return NULL;
}

static void warm_up(void)
{
	const uint64_t hits = chubby_cache_statistic(cell, CHUBBY_CACHE_HITS);
	const double until_ns = clock_ns(CLOCK_MONOTONIC) + WARM_UP_NS;

	while (chubby_cache_statistic(cell, CHUBBY_CACHE_HITS) == hits) {
		if (clock_ns(CLOCK_MONOTONIC) > until_ns) {
			fprintf(stderr, "cache_reads: no read comes from the cache\n");
			exit(1);
		}
		read_once(BY_HANDLE);
	}
}

/* Prints one line, and returns the reads per second. `master_rate` is 0 for the master itself. */
static double measure(const char *name, enum way way, int threads, double master_rate)
{
	struct reader readers[THREADS_MAX];
	double start_ns, rate, reads = 0, busy_ns = 0;
	uint64_t misses;

	warm_up();
	misses = chubby_cache_statistic(cell, CHUBBY_CACHE_MISSES);
	start_ns = clock_ns(CLOCK_MONOTONIC);
	for (int i = 0; i < threads; i++) {
		readers[i] = (struct reader){.way = way, .until_ns = start_ns + figure_ns};
		if (pthread_create(&readers[i].thread, NULL, reader_run, &readers[i]) != 0)
			abort();
	}
	for (int i = 0; i < threads; i++) {
		pthread_join(readers[i].thread, NULL);
		reads += (double)readers[i].reads;
		busy_ns += readers[i].busy_ns;
	}
	rate = reads * 1e9 / (clock_ns(CLOCK_MONOTONIC) - start_ns);
	printf("%-18s %7d %10.0f %12.0f %12.0f %9.0f %7llu\n", name, threads, 1e9 / rate,
	       busy_ns / reads, rate, master_rate > 0 ? rate / master_rate : 1,
	       (unsigned long long)(chubby_cache_statistic(cell, CHUBBY_CACHE_MISSES) - misses));
	return rate;
}

int main(int argc, char **argv)
{
	static const int thread_counts[] = {1, 2, THREADS_MAX};
	static const char contents[100];
	struct chubby_error error;

	if (argc > 1)
		figure_ns = strtod(argv[1], NULL) * 1e6;
	if (argc > 2 || !(figure_ns >= 1e6)) {
		fprintf(stderr, "usage: cache_reads [MILLISECONDS FOR EACH FIGURE]\n");
		return 2;
	}
	must(chubby_connect(NULL, &cell, &error), &error);
	must(chubby_open(cell, path, CHUBBY_READ | CHUBBY_CREATE, contents, sizeof(contents),
			 &handle, NULL, &error),
	     &error);
	printf("%ld processors\n%-18s %7s %10s %12s %12s %9s %7s\n", sysconf(_SC_NPROCESSORS_ONLN),
	       "read", "threads", "ns/read", "busy ns/read", "reads/s", "x master", "misses");
	for (size_t i = 0; i < sizeof(thread_counts) / sizeof(thread_counts[0]); i++) {
		const int threads = thread_counts[i];
		const double master_rate = measure("from the master", FROM_MASTER, threads, 0);

		(void)measure("chubby_get", BY_HANDLE, threads, master_rate);
		(void)measure("chubby_read", BY_PATH, threads, master_rate);
		(void)measure("open, get, close", BY_OPEN, threads, master_rate);
	}
	chubby_disconnect(cell);
	return 0;
}
