/*
 * self_deadlock: finds a thread that waits for a lock which this process holds itself.
 *
 * That is not always a mistake: another thread may release the lock soon, or this one may have
 * given it to another thread. But if there is no other thread, the wait would never end.
 */
#ifndef CHUBBY_SELF_DEADLOCK_H
#define CHUBBY_SELF_DEADLOCK_H

#include "driver/driver.h"

/* Times after which a waiting ACQUIRE is checked, the first time and the second time. */
#define SELF_DEADLOCK_FIRST_NS (1 * NS_PER_S)
#define SELF_DEADLOCK_SECOND_NS (3 * NS_PER_S)

/* Checks an ACQUIRE that blocks. True: it would wait for ever. If that is only likely, the
 * second check writes a warning to standard error, once in a process. */
MUST_USE bool self_deadlock_check(const struct chubby_call *call, bool again);
/* Returns a number for the calling thread, which no other thread ever gets. */
uint64_t self_deadlock_thread(void);

#endif
