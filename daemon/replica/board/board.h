/*
 * board: which locks are held and awaited, and by which sessions, as JSON for the status page.
 *
 * It is made on the replica's thread, which alone may look at the cell. So it is made a little at a
 * time, BOARD_STEP_NS in each turn, and only while somebody looks at the page:
 *
 *   survey    continues the searches for gateways and queues, and the count of jobs, each by at
 *             most BOARD_SURVEY_VISITS sessions or nodes (board_gateways.h, board_queues.h)
 *   pick      takes BOARD_LOCKS_MAX locks from the index of those in use, the awaited ones first,
 *             and as many that belong to recipes
 *   cycles    searches the awaited locks (board_cycles.h), and writes BOARD_CYCLES_MAX cycles
 *   possible  writes as many cycles within one session
 *   recipes   writes a summary of each recipe that was seen (board_recipes.h)
 *   locks     writes each lock that was picked, as it is by then
 *   sessions  writes the first BOARD_SESSIONS_MAX
 *
 * So a board does not show one moment: each part was true at some time while the board was made.
 */
#ifndef CHUBBY_REPLICA_BOARD_H
#define CHUBBY_REPLICA_BOARD_H

#include "cell/cell.h"

#define BOARD_STEP_NS (1 * NS_PER_MS)
#define BOARD_LOCKS_MAX 300
#define BOARD_CYCLES_MAX 12
#define BOARD_SESSIONS_MAX 300
#define BOARD_SURVEY_VISITS 16384

struct board;

struct board *board_new(void);
/* NULL is allowed. */
void board_free(struct board *b);
/* Goes on for a while. True: `ret_text` is a whole board, which the caller releases; the next call
 * begins another. `clock_ns` is read to limit the time. */
bool board_step(struct board *b, const struct cell *cell, int64_t now_unix_ms,
		int64_t (*clock_ns)(void), struct buffer *ret_text);
/* Forgets what is begun, when nobody looks any more. */
void board_forget(struct board *b);

#endif
