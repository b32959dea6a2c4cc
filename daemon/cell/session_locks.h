/* Queries about one session: its holds and waits, and the sessions nested in it. */
#ifndef CHUBBY_CELL_SESSION_LOCKS_H
#define CHUBBY_CELL_SESSION_LOCKS_H

#include "cell/cell.h"

/* Iterates over the holds and waits of a session, ordered by instance and handle. It is valid
 * until the next cell_apply(). */
struct session_lock {
	const struct node *node; /* NULL at the end; the node may be deleted */
	struct handle_id handle;
	bool holds;
	struct lock_user *user; /* private */
};

/* Returns the first hold or wait at or after (instance, handle). */
struct session_lock session_lock_from(const struct cell *c, struct session_id session,
				      uint64_t instance, struct handle_id handle);
struct session_lock session_lock_next(const struct session_lock *at);
/* Returns its position in the lock, counting the holders first and then the waiters. */
uint32_t session_lock_position(const struct session_lock *at);

/* Walks through the sessions nested in `root`, depth first. Pass `root` as `after` to get the first
 * one. Returns NULL after the last one. */
const struct session *session_nested_after(const struct session *root, const struct session *after);

#endif
