/*
 * A replica that no client reaches, though the other replicas do (unreached.c).
 */
#ifndef CHUBBY_TEST_SIM_UNREACHED_H
#define CHUBBY_TEST_SIM_UNREACHED_H

#include "sim.h"

/* Causes the fault. `h` may be NULL. */
void sim_unreached(struct world *w, struct host *h);
/* Starts a client that keeps asking the followers for the master, and never goes there. */
void sim_misconfigured_client(struct world *w, int64_t span_ns);
/* Returns when a message that leaves at that time, from a client to the host or back, arrives at
 * the earliest. */
int64_t sim_reached_at(const struct world *w, uint32_t host, int64_t at_ns);
/* Checks, now and then, that no such master stays while clients reach other replicas. */
void sim_unreached_check(struct world *w);

#endif
