/*
 * Writers, whose writes are tried again until they are acknowledged. Each pause of more than 5 ms
 * in which none of them gets an acknowledgement is a line: when it began and ended on
 * CLOCK_MONOTONIC, which who kills a server reads as well. Another line tells now and then when the
 * last one came.
 */
#include <inttypes.h>
#include <poll.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>

#include "driver.h"

#define GAP_NS (5 * (int64_t)1000000)
#define TELL_EVERY_NS (100 * (int64_t)1000000)
#define AGAIN_NS ((int64_t)1000000)

struct tally {
	pthread_mutex_t lock;
	int64_t last_ns, told_ns;
	uint64_t writes, failures;
};

struct writer {
	const struct run *run;
	struct tally *tally;
	struct peer_client *client;
	pthread_t thread;
};

static bool input_ended(void)
{
	struct pollfd p = {.fd = 0, .events = POLLIN};

	return poll(&p, 1, 0) > 0;
}

static void acknowledged(struct tally *t)
{
	const int64_t at_ns = now_ns(), last_ns = t->last_ns;

	t->writes++;
	t->last_ns = at_ns;
	if (at_ns - last_ns > GAP_NS)
		printf("gap %" PRId64 " %" PRId64 "\n", last_ns, at_ns);
	else if (at_ns - t->told_ns < TELL_EVERY_NS)
		return;
	printf("acknowledged %" PRId64 "\n", at_ns);
	fflush(stdout);
	t->told_ns = at_ns;
}

static void *write_on(void *context)
{
	struct writer *w = context;
	const struct peer *peer = w->run->peer;

	while (!input_ended()) {
		const bool ok = call_and_wait(peer, w->client, VERB_WRITE, w->run->size);

		pthread_mutex_lock(&w->tally->lock);
		if (ok)
			acknowledged(w->tally);
		else
			w->tally->failures++;
		pthread_mutex_unlock(&w->tally->lock);
		if (!ok)
			pass_ns(AGAIN_NS);
	}
	return NULL;
}

int gaps_run(const struct run *r)
{
	struct peer_world *world = r->peer->open(&r->setup);
	struct tally tally = {.lock = PTHREAD_MUTEX_INITIALIZER};
	struct peer_client **clients = NULL;
	struct writer *writers;

	if (world != NULL)
		clients = clients_connect(r, world, false);
	if (clients == NULL || (writers = calloc(r->clients, sizeof(*writers))) == NULL)
		return 1;
	printf("writing\n");
	fflush(stdout);
	tally.last_ns = now_ns();
	for (uint32_t i = 0; i < r->clients; i++) {
		writers[i] = (struct writer){.run = r, .tally = &tally, .client = clients[i]};
		if (pthread_create(&writers[i].thread, NULL, write_on, &writers[i]) != 0)
			_Exit(1);
	}
	for (uint32_t i = 0; i < r->clients; i++)
		pthread_join(writers[i].thread, NULL);
	printf("writes %" PRIu64 " failures %" PRIu64 "\n", tally.writes, tally.failures);
	fflush(stdout);
	free(writers);
	clients_disconnect(r, clients);
	r->peer->close(world);
	return 0;
}
