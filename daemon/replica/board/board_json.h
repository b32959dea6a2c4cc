/*
 * Writes sessions and locks as JSON for the status page. False: the buffer is full.
 *
 * `master` is NULL unless this replica serves as the master. Without it, the fields that only the
 * master knows are omitted: the state of leases, and the remaining time of lock-delays.
 */
#ifndef CHUBBY_REPLICA_BOARD_JSON_H
#define CHUBBY_REPLICA_BOARD_JSON_H

#include "cell/cell.h"
#include "master/master.h"

#define BOARD_HOLDERS_SHOWN 8
#define BOARD_WAITERS_SHOWN 16

/* Opens an object, which the caller closes. */
bool board_add_session(struct buffer *b, const struct cell *cell, struct session_id id);
/* Also adds the owner, and the state of the session's lease. */
bool board_add_party(struct buffer *b, const struct cell *cell, const struct master *master,
		     struct session_id id, struct bytes owner);
/* Adds the fields of a holder of `n` to an open object: its lock-delay, and what it waits for. */
bool board_add_hold(struct buffer *b, struct master *master, const struct node *n,
		    const struct lock_holder *h);
/* Adds the length and the remaining time of a lock-delay, if any, to an open object. */
bool board_add_delay(struct buffer *b, const struct master *master, const struct node *n);
/* These two add a field to an object that has some. The full path begins with /ls/CELL. */
bool board_add_owner(struct buffer *b, struct bytes owner);
bool board_add_full_path(struct buffer *b, const struct cell *cell, const struct node *n);
/* Adds the node's path_alias() as a string, which is empty for NULL. */
bool board_add_path(struct buffer *b, const struct node *n);
/* Adds an object. `in_recipe`: the page shows the lock as a part of a recipe. */
bool board_add_lock(struct buffer *b, const struct cell *cell, const struct node *n,
		    bool in_recipe);
/* Adds the same for the directory of a recipe. */
bool board_add_recipe_lock(struct buffer *b, const struct cell *cell, struct master *master,
			   const struct node *n);
/* Adds the same with `count` holders and `count` waiters from the position `first` on. It omits
 * what only the graph of waits needs, so its work does not depend on the length of the queue. */
bool board_add_lock_part(struct buffer *b, const struct cell *cell, struct master *master,
			 const struct node *n, uint32_t first, uint32_t count);
/* Opens an object for a list of sessions, which the caller closes. */
bool board_add_session_row(struct buffer *b, const struct cell *cell, const struct master *master,
			   const struct session *s);
/* Adds the whole answer to a wrong question. */
bool board_add_refusal(struct buffer *b, const char *trouble);

#endif
