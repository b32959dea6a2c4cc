/*
 * driver: puts a cell under one load and prints what it found as one line of JSON.
 *
 *   driver load  --servers S --work W   clients that repeat something; W is
 *                pair, handoff, shared, read, read-cached, write, fill
 *   driver idle  --servers S            sessions that do nothing but stay; with --cache
 *                                       each has cached one file before
 *   driver gaps  --servers S            writers; a line for each pause between two
 *                                       acknowledged writes, until standard input ends
 *   driver hold  --servers S            one client that gets a lock, and keeps it
 *   driver mixed --servers S            sessions, and few calls beside their KeepAlives
 *   driver semaphore --servers S        the semaphore workload of test/bench/compare,
 *                                       which sends commands to standard input
 *
 * test/bench/run calls it; README.md says what is measured how.
 */
#include <getopt.h>
#include <pthread.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <time.h>

#include "driver.h"

static const char usage[] =
	"usage: driver load|idle|gaps|hold|mixed|semaphore|waiters --servers HOST:PORT,…\n"
	"       [--work W] [--clients N] [--seconds S] [--warm S] [--size BYTES] [--pids PID,…]\n"
	"       [--peer chubby] [--prefix TEXT] [--first N] [--lease-ms N]\n"
	"       [--repeats N] [--sharing N] [--own-connections] [--cache]\n";

int64_t now_ns(void)
{
	struct timespec t;

	clock_gettime(CLOCK_MONOTONIC, &t);
	return (int64_t)t.tv_sec * 1000000000 + t.tv_nsec;
}

void pass_ns(int64_t ns)
{
	struct timespec t = {.tv_sec = (time_t)(ns / 1000000000),
			     .tv_nsec = (long)(ns % 1000000000)};

	while (nanosleep(&t, &t) != 0)
		continue;
}

void complain(const char *peer, const char *what, const char *why)
{
	fprintf(stderr, "%s: %s: %s\n", peer, what, why);
}

/* Letters that compress no better than text does. */
static char contents_bytes[CONTENTS_MAX_BYTES];

static void contents_make(void)
{
	uint64_t x = 88172645463325252u;

	for (size_t i = 0; i < sizeof(contents_bytes); i++) {
		x ^= x << 13;
		x ^= x >> 7;
		x ^= x << 17;
		contents_bytes[i] = (char)('a' + x % 26);
	}
}

const char *contents(void)
{
	return contents_bytes;
}

/* ---- a call that waits ---------------------------------------------------------------------- */

struct waiter {
	pthread_mutex_t lock;
	pthread_cond_t told;
	bool done, ok;
};

static void on_waited(void *context, bool ok)
{
	struct waiter *w = context;

	pthread_mutex_lock(&w->lock);
	w->done = true;
	w->ok = ok;
	pthread_cond_signal(&w->told);
	pthread_mutex_unlock(&w->lock);
}

bool call_and_wait(const struct peer *peer, struct peer_client *client, enum verb verb, size_t size)
{
	struct waiter w = {PTHREAD_MUTEX_INITIALIZER, PTHREAD_COND_INITIALIZER, false, false};

	peer->start(client, verb, size, on_waited, &w);
	pthread_mutex_lock(&w.lock);
	while (!w.done)
		pthread_cond_wait(&w.told, &w.lock);
	pthread_mutex_unlock(&w.lock);
	return w.ok;
}

/* ---- clients -------------------------------------------------------------------------------- */

struct peer_client **clients_connect(const struct run *r, struct peer_world *world, bool one_key)
{
	struct peer_client **clients = calloc(r->clients, sizeof(struct peer_client *));
	char key[KEY_MAX_BYTES];
	uint32_t owner; /* of the connection that the client uses */

	for (uint32_t i = 0; clients != NULL && i < r->clients; i++) {
		if (one_key)
			snprintf(key, sizeof(key), "%s", r->prefix);
		else
			snprintf(key, sizeof(key), "%s-%u", r->prefix, r->first + i);
		owner = i - i % r->sharing;
		clients[i] = r->peer->connect(world, r->first + i, key,
					      owner < i ? clients[owner] : NULL);
		if (clients[i] == NULL) {
			clients_disconnect(r, clients);
			return NULL;
		}
	}
	return clients;
}

void clients_disconnect(const struct run *r, struct peer_client **clients)
{
	for (uint32_t i = r->clients; i > 0; i--) {
		if (clients[i - 1] != NULL)
			r->peer->disconnect(clients[i - 1]);
	}
	free(clients);
}

/* ---- arguments ------------------------------------------------------------------------------ */

static bool pids_parse(const char *text, struct run *r)
{
	while (*text != '\0' && r->pid_count < PIDS_MAX) {
		char *end;

		r->pids[r->pid_count++] = (int)strtol(text, &end, 10);
		if (end == text || (*end != ',' && *end != '\0'))
			return false;
		text = *end == ',' ? end + 1 : end;
	}
	return *text == '\0';
}

static bool option_take(struct run *r, int letter, const char *value)
{
	switch (letter) {
	case 'p':
		return strcmp(value, r->peer->name) == 0;
	case 's':
		r->setup.servers = value;
		return true;
	case 'w':
		r->work = value;
		return true;
	case 'c':
		r->clients = (uint32_t)strtoul(value, NULL, 10);
		return r->clients > 0 && r->clients <= CLIENTS_MAX;
	case 'f':
		r->first = (uint32_t)strtoul(value, NULL, 10);
		return true;
	case 't':
		return (r->seconds = strtod(value, NULL)) > 0;
	case 'W':
		return (r->warm_seconds = strtod(value, NULL)) >= 0;
	case 'z':
		r->size = strtoul(value, NULL, 10);
		return r->size <= CONTENTS_MAX_BYTES;
	case 'i':
		return pids_parse(value, r);
	case 'x':
		r->prefix = value;
		return strlen(value) + 24 < KEY_MAX_BYTES;
	case 'l':
		return (r->setup.lease_ms = strtol(value, NULL, 10)) > 0;
	case 'n':
		return (r->repeats = strtoll(value, NULL, 10)) > 0;
	case 'g':
		r->sharing = (uint32_t)strtoul(value, NULL, 10);
		return r->sharing > 0;
	case 'C':
		return r->caches = true;
	case 'O':
		return r->setup.own_connections = true;
	default:
		return false;
	}
}

static bool arguments_parse(struct run *r, int argc, char **argv)
{
	static const struct option options[] = {
		{"peer", required_argument, NULL, 'p'},
		{"servers", required_argument, NULL, 's'},
		{"work", required_argument, NULL, 'w'},
		{"clients", required_argument, NULL, 'c'},
		{"seconds", required_argument, NULL, 't'},
		{"warm", required_argument, NULL, 'W'},
		{"size", required_argument, NULL, 'z'},
		{"pids", required_argument, NULL, 'i'},
		{"prefix", required_argument, NULL, 'x'},
		{"first", required_argument, NULL, 'f'},
		{"lease-ms", required_argument, NULL, 'l'},
		{"sharing", required_argument, NULL, 'g'},
		{"own-connections", no_argument, NULL, 'O'},
		{"repeats", required_argument, NULL, 'n'},
		{"cache", no_argument, NULL, 'C'},
		{NULL, 0, NULL, 0},
	};
	int letter;

	while ((letter = getopt_long(argc, argv, "", options, NULL)) != -1) {
		if (!option_take(r, letter, optarg))
			return false;
	}
	return r->setup.servers != NULL && optind + 1 == argc;
}

/* Thousands of connections are thousands of descriptors. */
static void descriptors_raise(void)
{
	struct rlimit limit;

	if (getrlimit(RLIMIT_NOFILE, &limit) == 0) {
		limit.rlim_cur = limit.rlim_max;
		setrlimit(RLIMIT_NOFILE, &limit);
	}
}

int main(int argc, char **argv)
{
	struct run r = {.peer = &peer_chubby,
			.work = "pair",
			.prefix = "bench",
			.clients = 1,
			.seconds = 3,
			.warm_seconds = 1,
			.size = 100,
			.sharing = 1};

	if (!arguments_parse(&r, argc, argv)) {
		fputs(usage, stderr);
		return 64;
	}
	contents_make();
	descriptors_raise();
	signal(SIGPIPE, SIG_IGN);
	if (strcmp(argv[optind], "load") == 0)
		return load_run(&r);
	if (strcmp(argv[optind], "idle") == 0)
		return idle_run(&r);
	if (strcmp(argv[optind], "gaps") == 0)
		return gaps_run(&r);
	if (strcmp(argv[optind], "hold") == 0)
		return hold_run(&r);
	if (strcmp(argv[optind], "mixed") == 0)
		return mixed_run(&r);
	if (strcmp(argv[optind], "semaphore") == 0)
		return semaphore_run(&r);
	if (strcmp(argv[optind], "waiters") == 0)
		return waiters_run(&r);
	fputs(usage, stderr);
	return 64;
}
