/*
 * reaper: crashes applications and reports their deaths, repeatedly and to any replica. It also
 * sends reports about living sessions, as another principal, without the right cell id, or with
 * the nonce of a process that had the same session id before a rollback.
 *
 *   D1  A session ends as dead only if its process has crashed.
 *   D2  A report keeps every lock-delay, unless it asks to skip them.
 *   D3  A session that ends by a report which skips the lock-delay starts no lock-delay.
 *   D4  A report succeeds only after the session has ended, and a repeated report does not fail.
 *
 * The other checkers cover the history, the caches and mutual exclusion in the same runs.
 */
#ifndef CHUBBY_SIM_REAPER_H
#define CHUBBY_SIM_REAPER_H

#include "full.h"

#define QUESTION_OF_REAPER (UINT64_MAX - 3)

/* Allocates w->reaper as a single block, if the profile has a reaper. */
void sim_reaper_begin(struct world *w);
/* Returns the nonce of the application's current life; some lives have none. */
uint64_t sim_reaper_nonce(const struct world *w, const struct sim_app *a);
void sim_reaper_probe(struct world *w);
void sim_reaper_applied(struct world *w, const struct cell *c, const struct entry *e,
			const struct outcome *o);
void sim_reaper_replied(struct world *w, struct session_id session, uint64_t nonce,
			const struct reply *r);

#endif
