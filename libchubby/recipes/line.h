/*
 * line: the order of the clients that wait for a semaphore slot or a queue job.
 *
 * Each waiter has a ticket, which is an ephemeral file in PATH/waiting. Tickets sort by arrival.
 * A ticket is not locked, so other waiters can evict an unresponsive waiter by deleting its ticket.
 * An evicted waiter that is still alive creates its ticket again, at the same position.
 *
 * Each waiter also holds a shared lock on PATH. That lock shows the waiter in `chubby who`, and
 * orders it relative to clients of release 0.4, which queue for the exclusive lock.
 *
 * The line provides only fairness. Mutual exclusion depends on the locks of slots and jobs alone.
 * docs/recipes/node-layouts.md specifies the protocol, and turn.c decides when to act.
 */
#ifndef CHUBBY_RECIPES_LINE_H
#define CHUBBY_RECIPES_LINE_H

#include "recipes/recipe.h"

#define LINE_EVICTED_MAX 64 /* tickets in one eviction */

/* A change feed, which is followed while `call` is not NULL. */
struct line_feed {
	char *path; /* owned */
	int flags;
	uint64_t after;
	struct chubby_call *call; /* owned */
};

struct line {
	struct attempt *attempt;
	char *path;                       /* owned; of the directory of tickets */
	struct chubby_handle *lock;       /* owned; of the shared lock */
	struct chubby_call *lock_request; /* owned; NULL unless an older client is ahead */
	struct chubby_handle *ticket;     /* owned; NULL if the cell has refused it */
	uint64_t arrival, unique, evictions;
	int64_t write_ns; /* the latency of this waiter's fastest write */

	/* These describe the latest listing. */
	size_t length, rank;           /* all tickets, and those ahead of this waiter */
	char *front[LINE_EVICTED_MAX]; /* owned; the paths of the first tickets ahead */
	uint64_t first_evictions;      /* how often the first waiter has been evicted */

	struct line_feed own, ahead; /* of this waiter's ticket, and of one ahead of it */
	struct line_feed nodes;      /* of the recipe's directory */
};

enum line_news {
	LINE_QUIET,   /* the requested time has come */
	LINE_MOVED,   /* the rank may have changed */
	LINE_CHANGED, /* a slot or job may have become available */
};

#define STEP CHUBBY_MUST_USE enum chubby_code

/* Requests the shared lock. Call line_leave() even if this fails. */
STEP line_approach(struct line *l, struct attempt *a);
/* Counts the waiters including this one, whether or not they have a ticket. */
STEP line_count_waiters(struct line *l, size_t *ret_count);
/* Counts the waiters that have no ticket. */
STEP line_count_evicted(struct line *l, size_t *ret_count);
/* Lists the line, and creates this waiter's ticket if it is missing. */
STEP line_update(struct line *l);
void line_leave(struct line *l);

bool line_is_first(const struct line *l);
/* Checks whether the waiter that was first in the latest listing is still there. */
STEP line_first_remains(struct line *l, bool *ret_remains);
/* Deletes the first `count` tickets ahead. NOT_FOUND: the line has moved, so none was deleted. */
STEP line_evict(struct line *l, size_t count);

/* Ignores all changes up to now, because the caller is about to read the nodes. */
STEP line_skip_changes(struct line *l);
/* Waits for news, at most until `until_ns`. LINE_CHANGED is reported only if `wants_changes`. */
STEP line_await(struct line *l, bool wants_changes, int64_t until_ns, enum line_news *ret_news);

#undef STEP

#endif
