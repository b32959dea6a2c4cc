/*
 * Checks that a batch of seeds has done what its profile is for, such as granting a lock. Faults
 * may prevent that in a single seed, but a batch without it has tested nothing.
 */
#ifndef CHUBBY_TEST_SIM_PROGRESS_H
#define CHUBBY_TEST_SIM_PROGRESS_H

#include "sim.h"

/* One bit for each goal. */
struct sim_progress {
	uint32_t wanted, reached;
};

/* Adds a world that has ended. */
void sim_progress_gather(const struct world *w, struct sim_progress *p);
/* Returns a sentence about a goal that no world has reached, or NULL. */
const char *sim_progress_missing(const struct sim_progress *p);

#endif
