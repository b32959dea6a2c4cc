/*
 * hold_survey: finds the longest hold in each directory that the operator has named.
 *
 * The master continues a pass over the locks in use in those directories whenever it publishes its
 * metrics, by HOLD_SURVEY_STEPS locks. Acquiring and releasing a lock do no work for it.
 */
#ifndef CHUBBY_REPLICA_HOLD_SURVEY_H
#define CHUBBY_REPLICA_HOLD_SURVEY_H

#include "cell/cell.h"
#include "config/directory_list.h"

#define HOLD_SURVEY_STEPS 2048

/* A survey that is all zeros is ready. It must be cleared when the directories change. */
struct hold_survey {
	int64_t longest_ms[DIRECTORY_LIST_MAX]; /* of each directory's last complete pass */
	uint32_t directory;                     /* the one that is being searched */
	int64_t found_ms;                       /* its longest hold so far */
	size_t after_size;                      /* the last path that was visited; 0: none */
	uint8_t after[CELL_PATH_MAX_BYTES + 1];
};

void hold_survey_turn(struct hold_survey *s, const struct cell *cell,
		      const struct directory_list *directories, int64_t now_unix_ms);

#endif
