/*
 * Answers the lookups of the status page's views (struct web_question) as JSON.
 *
 * An answer is made in one turn of the replica's loop, so its work does not depend on the size of
 * the cell. A list has at most BOARD_PAGE_ROWS rows, and its search ends after BOARD_PAGE_VISITS
 * locks, holders, waiters or sessions. Its field "next" is the `after` of the following page, or
 * null at the end. A page may therefore be short or empty although the list continues.
 */
#ifndef CHUBBY_REPLICA_BOARD_LOOKUP_H
#define CHUBBY_REPLICA_BOARD_LOOKUP_H

#include "master/master.h"
#include "replica/board/board_history.h"
#include "web/web.h"

#define BOARD_PAGE_ROWS 25
#define BOARD_PAGE_VISITS 2048

struct board_source {
	const struct cell *cell;
	struct master *master; /* NULL unless this replica serves as the master */
	struct moment at;
};

/* Makes `ret_text`, which the caller releases. False: the question is wrong, and the text says why.
 * `reveal` applies to histories, and to whether a node has contents or children. */
bool board_lookup(const struct board_source *from, const struct web_question *q,
		  enum board_reveal reveal, struct buffer *ret_text);

#endif
