/*
 * census: what only a serving master knows, for the metrics and the status page.
 *
 * These are the waiters of semaphores and queues, and the remaining times of leases and
 * lock-delays. Texts are borrowed until its next event.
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

/* Returns the number of waiters of a semaphore or a queue, and writes up to `limit` of them from
 * the position `first` on, as the Contenders call lists them. Returns 0 if that call cannot list
 * them all. */
uint32_t master_line_waiters(struct master *m, const struct moment *at, struct bytes path,
			     bool is_queue, uint32_t first, uint32_t limit,
			     struct census_waiter *ret_waiters);

/* Returns the number of a session's waits for semaphores and queues. */
uint32_t master_line_waits_of(struct master *m, struct session_id session);

struct census_lease {
	int64_t overdue_ns, expires_in_ns;
};

/* Returns false for a claim, and for a session that a new master has not loaded yet. */
bool master_lease_of(const struct master *m, struct session_id session,
		     struct census_lease *ret_lease);
/* The node must have a lock. */
int64_t master_lock_delay_left_ns(const struct master *m, const struct node *n);
/* Returns what a holder of `n` waits for, or NULL if about `steps` steps find nothing. */
const struct node *master_holder_awaits(struct master *m, const struct node *n,
					struct session_id holder, uint32_t steps);
/* Returns how long this replica has been the master. */
int64_t master_age_ms(const struct master *m, const struct moment *at);

#endif
