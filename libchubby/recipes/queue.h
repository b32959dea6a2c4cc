/*
 * A queue of jobs. Each job is a numbered file, and the worker that has taken it holds its lock.
 *
 * The jobs are kept in batches, directories of about BATCH_JOBS files, because workers of earlier
 * versions list directories whole. A job's path is its fence name, so it never changes: the job
 * stays in its batch during a backoff, and returns there from the dead-letter list.
 *
 * The records of a job's tries stand beside it, and only the holder of its lock changes them.
 * "job-N.tries" has their count, and is written before a try begins, so a crash counts too.
 * "job-N.failed-K" says that try K is over, and its creation begins the pause. A free job without
 * that file has lost its worker, and the next worker ends the try. A job that has used up its tries
 * moves to the directory "dead". Earlier versions ignore all this, and may leave records without a
 * job, which workers remove.
 */
#ifndef CHUBBY_RECIPES_QUEUE_H
#define CHUBBY_RECIPES_QUEUE_H

#include "recipes/recipe.h"

struct chubby_queue {
	struct recipe recipe;
};

/* A job in a listing, which shows only the names of its records. */
struct listed_job {
	struct job_id id;
	struct chubby_stat stat;
	struct tries tries;
};

#define STEP CHUBBY_MUST_USE enum chubby_code

/* ---- queue.c ---- */

/* Returns the number of a job; 0 if the entry is something else. */
uint64_t job_number_of(const struct chubby_dir_entry *e);
/* Returns the path that the job has when it is dead; the caller frees it. */
char *dead_path(const char *queue, uint64_t number);
/* Refuses a directory that has no batch, but the files of another recipe. */
CHUBBY_MUST_USE enum chubby_code queue_directory_check(struct attempt *a,
						       const struct chubby_dir *root);
uint64_t batch_number_of(const struct chubby_dir_entry *e);
/* The caller frees these paths. The origin file names the batch of a dead-letter job. */
char *batch_path(const char *queue, uint64_t batch);
char *job_path(const char *queue, struct job_id id);
char *origin_path(const char *queue, uint64_t number);

/* ---- queue_read.c ---- */

/* Ignores the failure of an optional change, unless the cell could not be asked. */
STEP best_effort(enum chubby_code code);
/* Tries to delete an empty batch, or a record without a job. `name` is its path below the queue. */
STEP litter_remove(struct attempt *a, const char *name);

struct walk {
	/* Is called for each job, in the order of their paths, for as long as it returns BUSY. */
	enum chubby_code (*visit)(void *context, const struct listed_job *job);
	void *context;
	bool tidies; /* the walk removes the litter that it passes */
};
/* Returns BUSY if it has visited all jobs. */
STEP queue_walk(struct attempt *a, const struct walk *w);

/* ---- queue_tries.c ---- */

struct chubby_job {
	struct recipe recipe; /* with the job's path */
	char *queue_path;     /* owned */
	struct job_id id;
	struct tries tries;
	struct chubby_contents contents; /* owned */
	struct chubby_handle *lock;      /* owned; NULL: the job was released */
	bool is_over;                    /* the application has ended its try */
};

STEP retries_read(struct attempt *a, const char *queue, struct retries *ret_retries);
/* Reads a file that begins with a decimal number. A missing file counts as 0. */
STEP number_file_read(struct attempt *a, const char *path, uint64_t *ret_number);
/* Adds the contents of the job's attempt count to what is known of its records. */
STEP tries_read(struct attempt *a, const char *job, struct tries *tries);

/* These change the records of a locked job. GUARD_FAILED: the lock is lost, or the records are not
 * those that the job knows. */
STEP try_begin(struct attempt *a, struct chubby_job *job);
STEP try_fail(struct attempt *a, struct chubby_job *job, const struct retries *r);
STEP try_return(struct attempt *a, struct chubby_job *job, bool was_handled);
STEP try_finish(struct attempt *a, struct chubby_job *job);

/* ---- queue_find.c ---- */

struct cell_clock {
	bool is_known;
	int64_t ahead_ms; /* the cell's clock minus that of clock_now_ns() */
};

/* Does the same as queue_walk() for the jobs that look free and are due, the earliest first. It
 * reads the clock if it needs it. */
STEP queue_find(struct attempt *a, struct cell_clock *clock, const struct walk *w);

#undef STEP

#endif
