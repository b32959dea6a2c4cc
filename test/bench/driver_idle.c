/*
 * Sessions that do nothing but stay, each with a connection of its own. Says so when all stand, and
 * when each line comes on standard input what this process has used; ends with standard input.
 */
#include <jansson.h>
#include <stdio.h>
#include <stdlib.h>

#include "driver.h"

static void say(const struct run *r, const char *what, struct usage began)
{
	struct usage now = usage_self();
	json_t *j = json_pack("{s:s, s:i, s:f, s:I}", "event", what, "sessions", (int)r->clients,
			      "cpu_s", (double)now.cpu_ns / 1e9, "grown_bytes",
			      (json_int_t)(now.resident_bytes - began.resident_bytes));

	json_dumpf(j, stdout, JSON_COMPACT);
	printf("\n");
	fflush(stdout);
	json_decref(j);
}

static bool caches_fill(const struct run *r, struct peer_client **clients)
{
	if (r->peer->cache_fill == NULL) {
		complain(r->peer->name, "--cache", "this system has nothing like it");
		return false;
	}
	/* The first cache lease of a session needs a log write. The second read asks for it, so
	 * that sessions need not wait for these writes one after the other. */
	for (uint32_t i = 0; i < 2 * r->clients; i++) {
		if (!r->peer->read_cached(clients[i / 2]))
			return false;
	}
	for (uint32_t i = 0; i < r->clients; i++) {
		if (!r->peer->cache_fill(clients[i]))
			return false;
	}
	return true;
}

int idle_run(const struct run *r)
{
	struct peer_world *world = r->peer->open(&r->setup);
	struct usage began = usage_self();
	struct peer_client **clients = NULL;
	char line[16];

	if (world != NULL)
		clients = clients_connect(r, world, false);
	if (clients == NULL || (r->caches && !caches_fill(r, clients)))
		return 1;
	say(r, "connected", began);
	while (fgets(line, sizeof(line), stdin) != NULL)
		say(r, "used", began);
	clients_disconnect(r, clients);
	r->peer->close(world);
	return 0;
}
