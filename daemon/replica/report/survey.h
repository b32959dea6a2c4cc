/*
 * survey: finds deadlocks for the metrics, whether or not the status page is open.
 *
 * It runs the search of board_cycles.h in steps of about SURVEY_STEP_NS, and takes at most one
 * step per SURVEY_PAUSE_NS. A cell without waiters costs one lookup per search.
 */
#ifndef CHUBBY_REPLICA_SURVEY_H
#define CHUBBY_REPLICA_SURVEY_H

#include "cell/cell.h"

#define SURVEY_PAUSE_NS (400 * NS_PER_MS)
#define SURVEY_STEP_NS (2 * NS_PER_MS)
#define SURVEY_REST_NS (5 * NS_PER_S) /* between two searches */

struct survey_deadlocks {
	uint32_t count;
	int64_t oldest_unix_ms; /* when the oldest one began, if there is any */
	bool is_incomplete;     /* there were too many holders and waiters */
};

struct survey {
	int64_t step_at_ns;
	struct survey_deadlocks deadlocks; /* the result of the last complete search */

	struct cycle_search *search; /* owned; NULL between two searches */
	struct survey_deadlocks found;
	bool is_copied;    /* the search has all awaited locks that it can take */
	size_t after_size; /* the path of the last lock that was copied */
	uint8_t after[CELL_SHOWN_PATH_BYTES];
};

/* A survey that is all zeros is ready. This function returns it to that state. */
void survey_release(struct survey *s);
/* Takes a step if one is due. */
void survey_turn(struct survey *s, const struct cell *cell, int64_t now_ns);

#endif
