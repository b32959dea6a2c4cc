/*
 * A queue of jobs. Each job is a numbered file, and the worker that has taken it holds its lock.
 *
 * A directory can only be listed whole. So the jobs are kept in batches, directories of about
 * BATCH_JOBS files, and a worker lists only the first batches.
 *
 * A worker also keeps an ephemeral file, its claim, in the directory "taken". When the claim goes,
 * an event wakes the worker whose turn it is. So that one needs probes (turn.c) only for busy jobs
 * without a claim, such as those in a lock-delay, and not for the jobs of all other workers.
 */
#ifndef CHUBBY_RECIPES_QUEUE_H
#define CHUBBY_RECIPES_QUEUE_H

#include "recipes/recipe.h"

struct chubby_queue {
	struct recipe recipe;
	char *taken_path; /* owned */
};

/* Is called for each job, oldest first, for as long as it returns BUSY. */
typedef enum chubby_code job_visitor(void *context, const char *path, uint64_t number,
				     const struct chubby_dir_entry *entry);

/* Returns BUSY if it has visited all jobs. With `tidies` it removes the empty batches on its way,
 * except the last one, which keeps the numbers of batches growing. */
CHUBBY_MUST_USE enum chubby_code queue_walk(const struct chubby_queue *q, struct attempt *a,
					    const struct chubby_dir *root, bool tidies,
					    job_visitor *visit, void *context);

#endif
