/* An operator who prunes the cell or its history when a scenario says so, and the check of the
 * pruned cell. */
#ifndef CHUBBY_SIM_PRUNER_H
#define CHUBBY_SIM_PRUNER_H

#include "full.h"

/* The number of the operator's unary call. */
#define QUESTION_OF_PRUNER (UINT64_MAX - 2)
#define QUESTION_OF_HISTORY_LIMITS (UINT64_MAX - 4)

void sim_prune(struct world *w);
/* Limits the history to four holds for each lock. */
void sim_shorten_history(struct world *w);
/* Checks an ENTRY_PRUNE: it ends no hold or wait, and deletes no node that an app has open. */
void sim_prune_check(struct world *w, const struct outcome *o);

#endif
