/*
 * The holders and waiters of semaphores, shard groups and queues, for the status page's lookups.
 *
 * The master knows the waiters of a semaphore. Other replicas infer them from the replicated state:
 * a client that locks the semaphore's count but does not hold a slot is waiting.
 */
#ifndef CHUBBY_REPLICA_BOARD_SLOTS_H
#define CHUBBY_REPLICA_BOARD_SLOTS_H

#include "replica/board/board_lookup.h"

/* Semaphores with waiters, each represented by the file with its count, in the order of paths. */
struct awaited_semaphores {
	uint32_t count;
	bool is_complete; /* false: the search has reached its limit */
	const struct node *files[BOARD_PAGE_VISITS];
};

/* Finds those whose file has the prefix, and a path above `after`. */
void board_find_semaphores(const struct board_source *from, struct bytes prefix, struct bytes after,
			   struct awaited_semaphores *ret_found);
/* Adds an object with a page of the holders and waiters of the node's slots or shards, or null if
 * none is in use. `n` may be NULL. Returns the length of the longer of the two lists. */
uint32_t board_add_slots(struct buffer *b, const struct board_source *from, const struct node *n,
			 uint32_t first);
/* Adds an object with a page of the workers that wait for a job of the queue `n`, or null if there
 * are none or this replica is not the master. `n` may be NULL. Returns their total number. */
uint32_t board_add_workers(struct buffer *b, const struct board_source *from, const struct node *n,
			   uint32_t first);

#endif
