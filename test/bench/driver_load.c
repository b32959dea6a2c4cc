/*
 * Clients that repeat one thing as fast as they can: each begins its next call when the one before
 * is done. What is counted lies in a window of time after a warm-up.
 */
#include <inttypes.h>
#include <jansson.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "driver.h"

#define CACHED_BATCH 256
#define ENDED_WITHIN_S 10

enum phase { PHASE_WARM, PHASE_COUNT, PHASE_STOP };

/* A repetition is one call, or a pair of them. */
struct work {
	const char *name;
	enum verb first, second; /* VERB_COUNT: there is no second one */
	bool one_key;            /* all clients want the same */
	bool handoffs;           /* counts only when another client had it before */
	bool cached;             /* its reads block, so each client has a thread */
};

static const struct work works[] = {
	{"pair", VERB_ACQUIRE, VERB_RELEASE, false, false, false},
	{"handoff", VERB_ACQUIRE, VERB_RELEASE, true, true, false},
	{"shared", VERB_ACQUIRE_SHARED, VERB_RELEASE, true, false, false},
	{"read", VERB_READ, VERB_COUNT, false, false, false},
	{"read-cached", VERB_READ, VERB_COUNT, false, false, true},
	{"write", VERB_WRITE, VERB_COUNT, false, false, false},
	{"fill", VERB_FILL, VERB_COUNT, false, false, false},
};

struct load;

struct client {
	struct load *load;
	struct peer_client *peer;
	uint32_t number; /* from 1 */
	bool in_second;
	int64_t began_ns;
	uint64_t grants, count;
	struct samples first, second;
	bool failed;
};

struct load {
	const struct run *run;
	const struct work *work;
	struct client *clients; /* owned */
	atomic_int phase;
	atomic_uint last_holder;
	atomic_llong left; /* repetitions to begin, where their number is given */
	pthread_mutex_t lock;
	pthread_cond_t ended;
	uint32_t active;                             /* under lock */
	_Atomic int64_t answered_ns, longest_gap_ns; /* of all clients together */
};

static void client_end(struct client *c)
{
	struct load *l = c->load;

	pthread_mutex_lock(&l->lock);
	l->active--;
	pthread_cond_signal(&l->ended);
	pthread_mutex_unlock(&l->lock);
}

static void on_done(void *context, bool ok);

static void client_begin(struct client *c)
{
	const struct work *w = c->load->work;

	c->began_ns = now_ns();
	c->load->run->peer->start(c->peer, c->in_second ? w->second : w->first, c->load->run->size,
				  on_done, c);
}

static bool is_over(struct load *l)
{
	if (l->run->repeats > 0 && atomic_fetch_sub(&l->left, 1) <= 0)
		return true;
	return atomic_load(&l->phase) == PHASE_STOP;
}

/* The first call, or the only one, is done. */
static void first_done(struct client *c, bool counts, int64_t took_ns)
{
	struct load *l = c->load;
	bool handed = atomic_exchange(&l->last_holder, c->number) != c->number;

	if (!counts)
		return;
	samples_add(&c->first, took_ns);
	c->grants++;
	if (l->work->handoffs ? handed : l->work->second == VERB_COUNT)
		c->count++;
}

/* Since any client was answered. */
static void gap_seen(struct load *l, int64_t now)
{
	int64_t before = atomic_exchange(&l->answered_ns, now),
		longest = atomic_load(&l->longest_gap_ns);

	while (before != 0 && now - before > longest &&
	       !atomic_compare_exchange_weak(&l->longest_gap_ns, &longest, now - before))
		;
}

static void on_done(void *context, bool ok)
{
	struct client *c = context;
	struct load *l = c->load;
	bool counts = atomic_load(&l->phase) == PHASE_COUNT;
	int64_t done_ns = now_ns(), took_ns = done_ns - c->began_ns;

	if (counts)
		gap_seen(l, done_ns);
	if (!ok) {
		c->failed = true;
		client_end(c);
		return;
	}
	if (c->in_second) {
		if (counts)
			samples_add(&c->second, took_ns);
		if (counts && !l->work->handoffs)
			c->count++;
	} else {
		first_done(c, counts, took_ns);
	}
	c->in_second = !c->in_second && l->work->second != VERB_COUNT;
	if (!c->in_second && is_over(l))
		client_end(c);
	else
		client_begin(c);
}

/* A read from the cache takes little longer than a look at the clock, and less than to count it in
 * memory that all clients share. So only the first read of each batch is timed. */
static void *cached_client_run(void *context)
{
	struct client *c = context;
	struct load *l = c->load;
	const int batch = l->run->repeats > 0 ? 1 : CACHED_BATCH;

	do {
		const int64_t began_ns = now_ns();
		bool ok = l->run->peer->read_cached(c->peer);
		const int64_t done_ns = now_ns();

		for (int i = 1; ok && i < batch; i++)
			ok = l->run->peer->read_cached(c->peer);
		c->failed = !ok;
		if (ok && atomic_load(&l->phase) == PHASE_COUNT) {
			gap_seen(l, done_ns);
			samples_add(&c->first, done_ns - began_ns);
			c->grants += (uint64_t)batch;
			c->count += (uint64_t)batch;
		}
	} while (!c->failed && !is_over(l));
	client_end(c);
	return NULL;
}

static void client_launch(struct client *c)
{
	pthread_t thread;

	if (!c->load->work->cached) {
		client_begin(c);
	} else if (pthread_create(&thread, NULL, cached_client_run, c) == 0) {
		pthread_detach(thread);
	} else {
		c->failed = true;
		client_end(c);
	}
}

/* ---- the result ----------------------------------------------------------------------------- */

static json_t *difference(struct usage before, struct usage after)
{
	return json_pack("{s:f, s:I, s:I}", "cpu_s", (double)(after.cpu_ns - before.cpu_ns) / 1e9,
			 "written_bytes", (json_int_t)(after.written_bytes - before.written_bytes),
			 "resident_bytes", (json_int_t)after.resident_bytes);
}

static bool report(struct load *l, int64_t took_ns, json_t *servers, json_t *driver)
{
	struct samples first = {0}, second = {0};
	uint64_t count = 0, least = UINT64_MAX, most = 0, grants = 0;
	uint32_t failed = 0;

	for (uint32_t i = 0; i < l->run->clients; i++) {
		struct client *c = &l->clients[i];

		count += c->count;
		grants += c->grants;
		least = c->grants < least ? c->grants : least;
		most = c->grants > most ? c->grants : most;
		failed += c->failed;
		samples_move(&first, &c->first);
		samples_move(&second, &c->second);
	}
	json_t *j = json_pack(
		"{s:s, s:s, s:i, s:b, s:I, s:I, s:f, s:f, s:I, s:I, s:i, s:I, s:o, s:o, s:o, s:o}",
		"peer", l->run->peer->name, "work", l->work->name, "clients", (int)l->run->clients,
		"shared_connection", l->run->sharing > 1, "count", (json_int_t)count, "grants",
		(json_int_t)grants, "seconds", (double)took_ns / 1e9, "rate",
		(double)count * 1e9 / (double)took_ns, "grants_min", (json_int_t)least,
		"grants_max", (json_int_t)most, "failed", (int)failed, "longest_gap_us",
		(json_int_t)(atomic_load(&l->longest_gap_ns) / 1000), "first", samples_json(&first),
		"second", samples_json(&second), "servers", servers, "driver", driver);
	json_dumpf(j, stdout, JSON_COMPACT);
	printf("\n");
	json_decref(j);
	samples_release(&first);
	samples_release(&second);
	return failed == 0 && count > 0;
}

/* Waits for all to end; a limit, because a peer may leave calls unanswered. */
static bool wait_ended(struct load *l, time_t seconds)
{
	struct timespec until;
	bool ended;

	clock_gettime(CLOCK_REALTIME, &until);
	until.tv_sec += seconds;
	pthread_mutex_lock(&l->lock);
	while (l->active > 0 && pthread_cond_timedwait(&l->ended, &l->lock, &until) == 0)
		continue;
	ended = l->active == 0;
	pthread_mutex_unlock(&l->lock);
	return ended;
}

/* What is to be measured: the window, or all that is to be repeated. */
static void measure_pass(struct load *l)
{
	const struct run *r = l->run;

	atomic_store(&l->phase, PHASE_COUNT);
	if (r->repeats > 0)
		(void)wait_ended(l, (time_t)ENDED_WITHIN_S * 360);
	else
		pass_ns((int64_t)(r->seconds * 1e9));
	atomic_store(&l->phase, PHASE_STOP);
}

static bool measure(struct load *l)
{
	const struct run *r = l->run;
	struct usage servers, driver;
	json_t *servers_used, *driver_used;
	int64_t began_ns, took_ns;

	l->active = r->clients;
	atomic_store(&l->left, r->repeats - r->clients);
	if (r->repeats > 0)
		atomic_store(&l->phase, PHASE_COUNT);
	servers = usage_of(r->pids, r->pid_count);
	driver = usage_self();
	began_ns = now_ns();
	for (uint32_t i = 0; i < r->clients; i++)
		client_launch(&l->clients[i]);
	if (r->repeats == 0) {
		pass_ns((int64_t)(r->warm_seconds * 1e9));
		servers = usage_of(r->pids, r->pid_count);
		driver = usage_self();
		began_ns = now_ns();
	}
	measure_pass(l);
	took_ns = now_ns() - began_ns;
	servers_used = difference(servers, usage_of(r->pids, r->pid_count));
	driver_used = difference(driver, usage_self());
	if (!wait_ended(l, ENDED_WITHIN_S)) {
		complain(r->peer->name, r->work, "calls were not answered within 10 s of the end");
		json_decref(servers_used);
		json_decref(driver_used);
		return false;
	}
	return report(l, took_ns, servers_used, driver_used);
}

static const struct work *work_named(const struct run *r)
{
	for (size_t i = 0; i < sizeof(works) / sizeof(works[0]); i++) {
		if (strcmp(works[i].name, r->work) == 0)
			return &works[i];
	}
	complain(r->peer->name, r->work, "no such work");
	return NULL;
}

int load_run(const struct run *r)
{
	struct load l = {.run = r,
			 .work = work_named(r),
			 .lock = PTHREAD_MUTEX_INITIALIZER,
			 .ended = PTHREAD_COND_INITIALIZER};
	struct peer_client **clients = NULL;
	struct peer_world *world;
	bool well;

	if (l.work == NULL)
		return 64;
	world = r->peer->open(&r->setup);
	if (world != NULL)
		clients = clients_connect(r, world, l.work->one_key);
	l.clients = calloc(r->clients, sizeof(*l.clients));
	if (clients == NULL || l.clients == NULL)
		return 1;
	for (uint32_t i = 0; l.work->cached && i < r->clients; i++) {
		if (!r->peer->cache_fill(clients[i]))
			_Exit(1);
	}
	for (uint32_t i = 0; i < r->clients; i++)
		l.clients[i] = (struct client){.load = &l, .peer = clients[i], .number = i + 1};
	well = measure(&l);
	fflush(stdout);
	if (!well) /* calls may be under way that nobody can take back */
		_Exit(1);
	clients_disconnect(r, clients);
	r->peer->close(world);
	free(l.clients);
	return 0;
}
