/* The answer to /history.json: the state of one lock, and the latest holds of it and its slots. */
#ifndef CHUBBY_REPLICA_BOARD_HISTORY_H
#define CHUBBY_REPLICA_BOARD_HISTORY_H

#include "cell/cell.h"

#define BOARD_HOLDS_MAX 50

/* A plaintext web port knows no principals, so it must not reveal a past that the cell would refuse
 * to its readers. Present holders are shown in any case, as on the board. */
enum board_reveal {
	BOARD_REVEAL_NONE,
	BOARD_REVEAL_PUBLIC, /* existing nodes without a read ACL, back to their creation */
	BOARD_REVEAL_ALL,
};

/* `n` may be NULL. */
static inline bool board_may_reveal(enum board_reveal reveal, const struct node *n)
{
	return reveal == BOARD_REVEAL_ALL ||
	       (reveal == BOARD_REVEAL_PUBLIC && n != NULL && node_acl(n)[ACL_READ].size == 0);
}

/* Finds the path inside the cell for /ls/CELL/PATH. Returns NULL, or what is wrong. */
const char *board_inner_path(const struct cell *cell, struct bytes full_path,
			     struct bytes *ret_path);
/* Makes `ret_text`, which the caller releases. False: the path is wrong, and the text says why. */
bool board_history(const struct cell *cell, struct bytes full_path, enum board_reveal reveal,
		   struct buffer *ret_text);

#endif
