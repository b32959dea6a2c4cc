/*
 * Tiny replicated limits, in the profile `limits`. What a limit removes or refuses often depends on
 * state that a replica derives when it loads, so a replica that has restarted or installed a
 * snapshot must still compute the same results and digests as the others.
 *
 * Each seed draws which limits are small: the history's holds, age and size, the capacity, and a
 * quota. Sessions belong to several principals. The master fills the history with holds of many
 * lock names on their behalf, and revokes locks and sessions, as an operator would. It also makes
 * claims up to a tiny limit for each principal. One seed in four switches the history off and on.
 */
#ifndef CHUBBY_TEST_SIM_TINY_LIMITS_H
#define CHUBBY_TEST_SIM_TINY_LIMITS_H

#include "sim.h"

/* Returns the principal of a client's sessions; empty in other profiles. */
struct bytes sim_tiny_limits_principal(const struct world *w, uint32_t client);
/* Proposes a few entries if the host is the master. */
void sim_tiny_limits_act(struct host *h);
/* With --tiny-parts, in any profile: draws tiny sizes for the messages between replicas and the
 * master's visits that are split into parts. Work then takes time, so that other events come
 * between the parts. */
void sim_tiny_parts_draw(struct world *w);

#endif
