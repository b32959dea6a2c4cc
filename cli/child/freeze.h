/*
 * Makes several processes get a signal as if at one moment.
 *
 * If the processes of `producer | consumer` were signalled one by one, the consumer could take the
 * producer's death for the regular end of its input, and store half of the data. No order of
 * signals prevents that for every pipeline, or for a consumer that is just being started. So all
 * processes are first stopped with SIGSTOP, and continue only when each has its signal pending.
 *
 * A parent stops before its children and continues after them, because programs such as su and
 * shells with job control react when they see a stopped child.
 */
#ifndef CHUBBY_CLI_CHILD_FREEZE_H
#define CHUBBY_CLI_CHILD_FREEZE_H

#include "parts.h"

/* Stops the selected processes. `ret_all` is the last result of descendants_select(). */
void freeze_begin(const struct selection *which, struct processes *ret_all,
		  struct processes *ret_frozen);
/* Continues the processes, and releases the list. */
void freeze_end(struct processes *frozen);

#endif
