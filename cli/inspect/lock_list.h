/* Asks the master for locks, page by page. Results are 0, or an exit code after a message. */
#ifndef CHUBBY_CLI_LOCK_LIST_H
#define CHUBBY_CLI_LOCK_LIST_H

#include "common/cli.h"

struct lock_walk {
	const char *path; /* the locks at or below it; NULL: of the whole cell */
	bool all;         /* also free locks that were held before */
	bool awaited;     /* only locks that have waiters */
	/* Gets each lock, which may be cut, and is valid during the call. A result other than 0
	 * ends the walk. */
	int (*visit)(const struct lock_walk *w, const struct wire_lock_status *l);
	void *context;
	uint64_t count;      /* of the locks that were visited */
	int64_t now_unix_ms; /* of the latest page */
};

int locks_walk(const struct cli *c, struct chubby_operator *o, struct lock_walk *w);

/* A lock with all its holders and waiters. */
struct whole_lock {
	bool found; /* a node that was never locked is in no list */
	struct wire_lock_status status;
	int64_t now_unix_ms;
	uint64_t revision; /* of the last answer to lock_fetch() */
};

/* Makes an arena that has room for any number of locks. */
void lock_arena_init(struct arena *a);
/* Asks for one lock. The result points into the arena. */
int lock_fetch(const struct cli *c, struct chubby_operator *o, struct bytes path,
	       struct arena *arena, struct whole_lock *ret_lock);
/* Copies a lock of a walk into the arena, and asks for the whole lock if it was cut. */
int lock_complete(const struct cli *c, struct chubby_operator *o, const struct wire_lock_status *l,
		  struct arena *arena, struct whole_lock *ret_lock);

#endif
