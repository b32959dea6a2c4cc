/*
 * A replica whose state becomes wrong in memory, and which must give that state up (wrong_state.c).
 */
#ifndef CHUBBY_TEST_SIM_WRONG_STATE_H
#define CHUBBY_TEST_SIM_WRONG_STATE_H

#include "sim.h"

/* Causes the fault. `h` may be NULL. */
void sim_wrong_state_cause(struct world *w, struct host *h);
/* Checks, now and then, that no master serves with a wrong state for long. */
void sim_wrong_state_check(struct world *w);
/* Lets the host do, after each event, what its engine wants to be done about its state. */
void sim_wrong_state_react(struct host *h);
/* Returns, before a life begins, whether the replica has given up its state. */
bool sim_wrong_state_given_up(struct host *h);

#endif
