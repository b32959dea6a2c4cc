/*
 * Recognizes the clients that wait for a lock, or hold it, by design. The tool, the status page and
 * the metrics all rely on these definitions. The replicated state does not: circles.c has its own.
 */
#ifndef CHUBBY_CELL_STANDBYS_H
#define CHUBBY_CELL_STANDBYS_H

#include "cell/cell.h"

/* Returns whether the node is the directory of an election that has a leader. The node is
 * NULL if it was deleted, and its waiters are still being removed. */
bool cell_is_election(const struct cell *c, const struct node *n);
/* Returns whether the waiter is a standby, and therefore not blocked: a probe, or a candidate of an
 * election or of a ZooKeeper leader latch. */
bool cell_waiter_is_passive(const struct cell *c, const struct lock *l,
			    const struct lock_waiter *w);
/* Returns the number of standbys before the first blocked waiter. If that would be
 * STANDBYS_CHECKED_MAX or more, all waiters count as standbys. Adds its work to `*steps`. */
#define STANDBYS_CHECKED_MAX 1024
uint32_t cell_standby_count(const struct cell *c, const struct node *n, uint32_t *steps);
/* Returns whether a leader holds the lock: that of an election or of a ZooKeeper leader latch. */
bool cell_lock_has_leader(const struct cell *c, const struct node *n);

#endif
