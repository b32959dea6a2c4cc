/*
 * census: the waiters of semaphores and queues, for the metrics and the status page.
 *
 * Only a serving master knows these waiters. Texts are borrowed until its next event.
 */
#ifndef CHUBBY_MASTER_CENSUS_H
#define CHUBBY_MASTER_CENSUS_H

#include "master/master.h"

/* A semaphore or a queue that has waiters. */
struct census_line {
	struct bytes path;
	bool is_queue;
	uint32_t waiter_count;
	int64_t longest_wait_ms;
};

/* The position in one pass. It starts as all zeros, and stays valid while the master changes. */
struct census {
	uint32_t kind, bucket, bucket_count;
};

/* Continues the pass for about `steps` steps, and returns true at its end. A line that has waiters
 * throughout the pass is visited exactly once. */
bool master_census(const struct master *m, struct census *c, uint32_t steps,
		   void (*visit)(void *context, const struct census_line *line), void *context);

struct census_waiter {
	struct session_id session;
	struct bytes owner;
	int64_t since_unix_ms;
};

/* Returns the number of a semaphore's waiters, and writes up to `limit` of them from the position
 * `first` on, as the Contenders call lists them. Returns 0 if that call cannot list them all. */
uint32_t master_slot_waiters(struct master *m, const struct moment *at, struct bytes path,
			     uint32_t first, uint32_t limit, struct census_waiter *ret_waiters);

/* Returns the number of a session's waits for semaphores and queues. */
uint32_t master_line_waits_of(struct master *m, struct session_id session);

#endif
