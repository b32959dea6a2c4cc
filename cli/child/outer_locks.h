/*
 * Keeps a command from waiting in silence for a lock that it was started under. Such a lock is free
 * only when that command has ended. nested.h finds these locks.
 */
#ifndef CHUBBY_CLI_OUTER_LOCKS_H
#define CHUBBY_CLI_OUTER_LOCKS_H

#include "holding.h"

/* Says so if this process runs under the lock of its own path. Returns the exit status if that lock
 * would never be free, or 0. */
int outer_locks_check(struct holding *h, bool shared);
/* Does the same if this process runs under all slots of its semaphore. */
int outer_slots_check(struct holding *h, uint32_t slots);

#endif
