/*
 * Guarded writes, in the profile `stale`. Apps read and write counters on the condition that a
 * grant is still held. They name it by its sequencer or, in a multi, by its token or its session.
 * They choose among the latest grants of all apps, whether or not those are over, so guards arrive
 * during a release, in a lock-delay, and under the next holder.
 *
 * Invariants: a call with a sequencer succeeds only at a revision at which its grant is held, and
 * is refused only if the grant has ended. checks/checker_multi.c judges the conditions of a multi.
 */
#ifndef CHUBBY_TEST_SIM_GUARDED_WRITES_H
#define CHUBBY_TEST_SIM_GUARDED_WRITES_H

#include "full.h"

void sim_guard_remember(struct world *w, const struct sim_app *a, uint32_t lock,
			const struct wire_grant *g);
/* Returns a guarded call on a counter; NULL: the app does something else. */
struct app_op *sim_guarded_choose(struct world *w, struct sim_app *a);
void sim_guarded_check(struct world *w, const struct sim_app *a, const struct app_op *op,
		       const struct reply *r);

#endif
