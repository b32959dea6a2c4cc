/*
 * Turns the state of a former cell into the first state of a restored one.
 *
 * Fencing tokens are revisions, and nobody knows how far the former cell got after the backup. The
 * new cell therefore continues from a number that no cell can have reached by now: no cell applies
 * 2^20 commands in each second of its life. `above` is a further lower bound, or 0.
 *
 * These functions return NULL, or a message that the caller frees.
 */
#ifndef CHUBBY_STORE_SUCCESSOR_H
#define CHUBBY_STORE_SUCCESSOR_H

#include "cell/cell.h"

struct store_identity;

/* Checks that successor_begin() would succeed for a cell created at this time. */
char *successor_check(const struct cell *c, int64_t created_unix_ms, uint64_t above);
/* Returns a warning if the former cell shows leases or lock-delays that the wait does not cover.
 * Call it before successor_begin(), which ends the sessions. */
char *successor_wait_warning(const struct cell *c, int64_t lock_wait_ms);
/* The new cell grants no locks for `lock_wait_ms`. */
char *successor_begin(struct cell *c, const struct store_identity *identity, uint64_t above,
		      int64_t lock_wait_ms);

#endif
