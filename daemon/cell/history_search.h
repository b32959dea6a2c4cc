/*
 * Searches the running and the ended holds of many paths, in steps of bounded work.
 *
 *   struct hold_search s = {.path = directory, .scope = SEARCH_BELOW,
 *                           .until_unix_ms = INT64_MAX, .take_hold = collect};
 *   uint64_t position = cell_search_holds(cell, &s, 0);  // not 0: continue in a later turn
 *
 * A position is an instance or the number of a hold. It stays valid while the cell changes, and on
 * every replica, and it reveals no path. The first step tries the indexes by path, so a small
 * directory needs only that step. Otherwise the search scans the whole cell.
 *
 * Results are only roughly ordered, so the caller sorts them.
 */
#ifndef CHUBBY_CELL_HISTORY_SEARCH_H
#define CHUBBY_CELL_HISTORY_SEARCH_H

#include "cell/cell.h"

/* The work of one step, in units of about 0.1 microseconds. */
#define SEARCH_WORK_MAX 24576u

enum search_scope {
	SEARCH_EXACT,
	SEARCH_SLOTS, /* also the children that are named like slots or shards */
	SEARCH_BELOW, /* everything at or below the path, except the internal locks of recipes */
};

struct hold_search {
	struct bytes path; /* inside the cell; at most CELL_PATH_MAX_BYTES */
	enum search_scope scope;
	int64_t since_unix_ms, until_unix_ms; /* only ended holds that overlap this period */
	bool abnormal;                        /* only holds that were lost or revoked */
	bool failed; /* only holds whose command failed; with `abnormal`, both kinds */

	/* Whether the node's ACLs admit the caller. NULL: the caller sees everything, including the
	 * holds of deleted nodes. */
	bool (*may_see)(struct hold_search *s, const struct node *n);
	void (*take_lock)(struct hold_search *s, const struct node *n);
	/* The page, which has the path, and the hold's texts are valid until the cell changes. */
	void (*take_hold)(struct hold_search *s, const struct history_page *page,
			  const struct past_hold *hold);
	void *context;

	/* Starts at 0 in each turn. Callbacks add their own work. They set it to SEARCH_WORK_MAX to
	 * end the step after the current lock or page. */
	uint64_t work;
	/* Output: holds that ended until then may be missing. Use the maximum of all steps. */
	int64_t complete_after_unix_ms;
};

/* These do one step from `position`, which is 0 at first. They return the next position, or 0 at
 * the end. The first visits the locks in use, and the second the history. */
uint64_t cell_search_locks(const struct cell *c, struct hold_search *s, uint64_t position);
uint64_t cell_search_holds(const struct cell *c, struct hold_search *s, uint64_t position);
bool search_covers(const struct hold_search *s, struct bytes path);

#endif
