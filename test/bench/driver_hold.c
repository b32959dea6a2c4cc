/*
 * One client that waits for a lock, and keeps it until standard input ends. A line tells when it
 * has got it, on CLOCK_MONOTONIC, which who kills the holder before it reads as well.
 */
#include <inttypes.h>
#include <stdio.h>

#include "driver.h"

int hold_run(const struct run *r)
{
	struct peer_world *world = r->peer->open(&r->setup);
	struct peer_client **clients = NULL;

	if (world != NULL)
		clients = clients_connect(r, world, true);
	if (clients == NULL || !call_and_wait(r->peer, clients[0], VERB_ACQUIRE, 0))
		return 1;
	printf("{\"held_ns\": %" PRId64 "}\n", now_ns());
	fflush(stdout);
	while (getchar() != EOF)
		continue;
	clients_disconnect(r, clients);
	r->peer->close(world);
	return 0;
}
