/*
 * Gateways in the simulator: daemon/zookeeper over the session core of an app, and clients that
 * speak ZooKeeper's protocol to it. This header has what the rest of the simulator calls. All of
 * its functions that take no app do nothing in a profile without gateways.
 *
 * Files
 *   gateway.c     does what daemon/gateway does around the pure layer; the faults of gateways
 *   connection.c  TCP between a client and a gateway, and its faults
 *   client.c      a client's library: its session, pings, timeouts and moves
 *   requests.c    what a client's program asks, and the recipe for a lock
 *   neighbours.c  bulk clients, and bystanders that must stay connected
 *   jute.c        ZooKeeper's encoding, written apart from the gateway's
 *   past.c        the states of each znode in the canon
 *   answers.c     judges writes, reads and watches
 *   guests.c      judges the ends of sessions, and who believes in a lock
 */
#ifndef CHUBBY_TEST_SIM_GATEWAYS_H
#define CHUBBY_TEST_SIM_GATEWAYS_H

#include "full.h"
#include "zookeeper/protocol/zookeeper.h"

#define SIM_ZK_CLIENTS 10
#define SIM_ZK_ROOT "/z" /* inside the cell */

struct sim_gateway_tally {
	uint64_t gateways, sessions, expired, timed; /* `timed`: ends whose time was judged */
	uint64_t connections, writes, reads, events, locks;
};

/* Makes the apps after `apps->count` gateways, and starts the clients. */
void sim_gateways_start(struct world *w);
void sim_gateways_release(struct world *w);
/* Handles EVENT_ZK_CLIENT and EVENT_BYTES_TO_ZK_CLIENT. */
void sim_zk_client_event(struct world *w, const struct sim_event *e);

/* Is called when the app has a new session. */
void sim_gateway_begin(struct world *w, struct sim_app *a);
/* Is called when the app's session has been freed. */
void sim_gateway_end(struct world *w, struct sim_app *a, bool silently);
/* Runs the layer after an input, sends its bytes, and returns its next tick. */
int64_t sim_gateway_run(struct world *w, struct sim_app *a);
/* Handles EVENT_BYTES_TO_GATEWAY. */
void sim_gateway_received(struct world *w, struct sim_app *a, const struct sim_packet *p);
/* Handles EVENT_APP_ACT: something may go wrong. */
void sim_gateway_act(struct world *w, struct sim_app *a);

/* Notes a command; called after the canon has grown by it at this cell. */
void sim_gateways_applied(struct world *w, const struct cell *c, const struct entry *e,
			  const struct outcome *o);
/* Notes a request that reaches a replica. */
void sim_gateways_request(struct world *w, const struct request *r);
/* Checks that the guests of silent clients end in time. */
void sim_gateways_probe(struct world *w);
/* Calls sim_pending() for each client that lacks its session, an answer or an event. */
void sim_gateways_pending(struct world *w);
/* Returns whether the session is that of a living client, or of a gateway that runs. */
bool sim_gateways_own(const struct world *w, struct session_id id);
void sim_gateways_gather(const struct world *w, struct sim_gateway_tally *sum);

#endif
