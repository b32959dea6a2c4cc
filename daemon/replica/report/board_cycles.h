/*
 * Finds the circles that stand in a cell, for the board. cell/circles.c says who waits for whom.
 *
 * The search copies the parties of the awaited locks, and then works on that copy in small steps.
 * The copy does not show one moment, so each circle is compared with the cell afterwards. A ticket
 * or a grant that is gone never comes back. So a circle whose parts are all still there has really
 * stood, at the moment when the copy was complete.
 *
 * No session is in two of the circles that are found. Every group of sessions that wait for each
 * other has at least one.
 */
#ifndef CHUBBY_REPLICA_BOARD_CIRCLES_H
#define CHUBBY_REPLICA_BOARD_CIRCLES_H

#include "cell/cell.h"

#define BOARD_PARTIES_MAX (1u << 18) /* holders and waiters that one search looks at */
#define BOARD_LINKS_MAX 24

struct board_circle {
	uint32_t length;       /* `links` has the first ones */
	int64_t since_unix_ms; /* when the last link was added */
	struct board_link {
		struct session_id session;
		uint64_t instance; /* of the awaited lock; 0: the next session is within this one */
		bool queued;       /* the next session does not hold that lock, but is ahead */
	} links[BOARD_LINKS_MAX];
};

struct circle_search;

struct circle_search *circle_search_new(const struct cell *cell);
/* NULL is allowed. */
void circle_search_free(struct circle_search *s);
/* Copies a lock, before the first step. False: the search has no room for it. */
bool circle_search_add(struct circle_search *s, const struct lock *l);

enum circle_step { CIRCLE_GOES_ON, CIRCLE_FOUND, CIRCLE_NO_MORE };
/* Does a small piece of work. Writes `ret_circle` with CIRCLE_FOUND. */
enum circle_step circle_search_step(struct circle_search *s, const struct cell *cell,
				    struct board_circle *ret_circle);
/* Returns whether no lock and no session was left out for lack of room. */
bool circle_search_is_whole(const struct circle_search *s);

#endif
