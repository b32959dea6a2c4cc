/*
 * fleet: lock holders with default settings, each a process with its own connections, meet one
 * scripted fault. They are visitors (apps/visitors.c), so none of them may lose its session.
 *
 * Each new connection costs its replica a handshake, and a replica does one at a time. KeepAlives
 * cost the time that world/work.c charges for any request. The checks:
 *
 *   - Until the fault, every holder has three quarters of its lease left at all times.
 *   - FLEET_FAILOVER, FLEET_OUTAGE, FLEET_STARVED: no holder's lease runs out at the client.
 *   - FLEET_RESTART: the holders need few handshakes and questions to return.
 *   - FLEET_DROPPED: the holders' network drops all packets for a while, and later all replicas
 *     stall. No lease runs out, the holders ask few questions, and those whose connections have
 *     survived rarely need a handshake.
 *   - FLEET_LATE: the cell is down for longer than a lease. Half of the holders run in groups that
 *     share their search, and a group asks about as often as one holder with a call. The others
 *     do not ask faster when their leases run out.
 *   - FLEET_STARVED: the master's lease returns to its configured length afterwards.
 *
 * Without --bounds, only sessions and the leases that must not run out are checked.
 *
 * Runs need --until 90s.
 */
#ifndef CHUBBY_SIM_FLEET_H
#define CHUBBY_SIM_FLEET_H

#include "full.h"

void sim_fleet_start(struct world *w);
void sim_fleet_event(struct world *w, const struct sim_event *e);
/* Call this when an app has a new session. */
void sim_fleet_join(struct world *w, struct sim_app *a);
/* Call this for each of an app's questions. */
void sim_fleet_asked(struct world *w, struct sim_app *a, uint32_t host);
/* Takes a change of a holder's state. */
void sim_fleet_news(struct world *w, const struct sim_app *a, enum session_state state);
/* Queues a handshake of the app at the host, and returns when it is over. */
int64_t sim_fleet_handshake(struct world *w, uint32_t app, uint32_t host);
/* Returns when a message that would arrive at `at_ns` does so, after its handshake. */
int64_t sim_fleet_connected_at(struct world *w, uint32_t app, uint32_t host, int64_t at_ns);
void sim_fleet_standby(struct world *w, struct sim_app *a, uint32_t host, int64_t for_ns);
/* The observer of an app's session: see session_observe(). */
enum contact sim_fleet_contact(const void *app, const char *address);

#endif
