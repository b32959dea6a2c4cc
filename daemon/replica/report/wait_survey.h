/*
 * wait_survey: counts the waiters of semaphores and queues, and finds the longest waits.
 *
 * The master continues a pass over the awaited locks and its lines whenever it publishes its
 * metrics, by WAIT_SURVEY_STEPS steps of each. Acquiring and releasing a lock do no work for it.
 */
#ifndef CHUBBY_REPLICA_WAIT_SURVEY_H
#define CHUBBY_REPLICA_WAIT_SURVEY_H

#include "config/directory_list.h"
#include "master/master.h"
#include "replica/report/hold_survey.h"

#define WAIT_SURVEY_STEPS 2048

struct wait_totals {
	uint32_t semaphore_waiters, queue_waiters;
	int64_t longest_ms, longest_below_ms[DIRECTORY_LIST_MAX];
};

struct wait_survey {
	char *setting; /* owned; the text of `directories` */
	struct directory_list directories;
	struct hold_survey holds;  /* of the same directories */
	struct wait_totals totals; /* of the last complete pass */
	struct wait_pass {
		struct wait_totals totals;
		struct census census;
		bool has_all_locks;
		size_t after_size; /* the path of the last lock that was visited */
		uint8_t after[CELL_PATH_MAX_BYTES];
	} pass;
};

/* A survey that is all zeros is ready. This function returns it to that state. */
void wait_survey_release(struct wait_survey *s);
/* `setting` is a valid list of directories, or NULL. All totals are 0 unless `m` serves. */
void wait_survey_turn(struct wait_survey *s, const struct cell *cell, const struct master *m,
		      const char *setting, int64_t now_unix_ms);

#endif
