/*
 * The profile `rollback`: all disks are rolled back under live clients, and wall clocks jump.
 *
 * The checker cannot take history back. So a second world runs the same seed, and continues beyond
 * the moment of the snapshot: that is the lost history. In the first world all replicas are down
 * meanwhile. Then the session cores that have seen lost changes move to the first world, as
 * survivors. The other applications were merely disconnected, and all the usual checks apply.
 *
 * Checks
 *   - No master accepts a survivor, and each survivor soon learns that its session is over.
 *   - It has no cache lease from then on. Its next life is an ordinary application.
 *   - No other application is told that its session has expired while the session lives.
 *   - Tokens continue above the lost ones, also if the clocks are corrected after the restart.
 *   - Elections do not follow clocks that jump ahead, also if the replicas restart one by one.
 */
#ifndef CHUBBY_TEST_SIM_ROLLBACK_H
#define CHUBBY_TEST_SIM_ROLLBACK_H

#include "full.h"

/* Runs a prepared world through these faults. `options` are those that it was prepared with. */
void sim_rollback_play(struct world *w, const struct sim_options *options);
/* Sets a host's wall clock to the true time, plus the error that all clocks have now. */
void sim_rollback_set_clock(struct host *h);
/* Checks an action of a session. Returns true if the application must not carry it out. */
bool sim_rollback_intercepts(struct world *w, struct sim_app *a,
			     const struct session_action *action);

#endif
