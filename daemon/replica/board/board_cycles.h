/*
 * Finds the deadlocks of a cell for the board, with the search of `chubby deadlocks`
 * (admin/deadlocks/wait_graph.h).
 *
 * The replica's thread copies the parties of the awaited locks, and makes a graph of them in small
 * steps. The search cannot pause, so a thread of its own searches a large graph.
 *
 * The copy does not show one moment, so each cycle is compared with the cell afterwards. A ticket
 * or a grant that is gone never comes back. So a cycle whose parts are all still there has really
 * stood, at the moment when the copy was complete.
 *
 * Every group of sessions that wait for each other has one cycle. Parties that were younger than
 * WAIT_GRAPH_PERSIST_MS when the search began are in none.
 */
#ifndef CHUBBY_REPLICA_BOARD_CYCLES_H
#define CHUBBY_REPLICA_BOARD_CYCLES_H

#include "cell/cell.h"

#define BOARD_PARTIES_MAX (1u << 18) /* holders and waiters that one search looks at */
#define BOARD_LINKS_MAX 24

struct board_cycle {
	uint32_t length;       /* `links` has the first ones */
	int64_t since_unix_ms; /* when the last link was added */
	struct board_link {
		struct session_id session;
		uint64_t instance; /* of the awaited lock; 0: the next session is within this one */
		bool queued;       /* the next session does not hold that lock, but is ahead */
		uint32_t owner_size;
		uint8_t owner
			[CELL_TEXT_MAX_BYTES]; /* of its wait, or else of what it blocks with */
	} links[BOARD_LINKS_MAX];
};

struct cycle_search;

struct cycle_search *cycle_search_new(int64_t now_unix_ms);
/* NULL is allowed. */
void cycle_search_free(struct cycle_search *s);
/* Copies a lock, before the first step. False: the search has no room for it. */
bool cycle_search_add(struct cycle_search *s, const struct cell *cell, const struct lock *l);

enum cycle_step { CYCLE_GOES_ON, CYCLE_WAITS, CYCLE_FOUND, CYCLE_NO_MORE };
/* Does a small piece of work. Writes `ret_cycle` with CYCLE_FOUND. CYCLE_WAITS: the other thread
 * still searches. */
enum cycle_step cycle_search_step(struct cycle_search *s, const struct cell *cell,
				  struct board_cycle *ret_cycle);
/* After CYCLE_NO_MORE, lets further steps yield the cycles within one session. */
void cycle_search_turn_to_own(struct cycle_search *s);
/* Returns whether no lock was left out for lack of room. */
bool cycle_search_is_whole(const struct cycle_search *s);

#endif
