/*
 * A queue of jobs. Each job is a numbered file, and the worker that has taken it holds its lock.
 *
 * A directory can only be listed whole. So the jobs are kept in batches, directories of about
 * BATCH_JOBS files, and a worker lists only the first batches.
 *
 * A worker also keeps an ephemeral file, its claim, in the directory "taken". When the claim goes,
 * an event wakes the worker whose turn it is. So that one needs probes (turn.c) only for busy jobs
 * without a claim, such as those in a lock-delay, and not for the jobs of all other workers.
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

#define JOB_PREFIX "job-"
#define TRIES_SUFFIX ".tries"
#define FAILED_SUFFIX ".failed-"

struct chubby_queue {
	struct recipe recipe;
	char *taken_path; /* owned */
};

/* The records of a job. */
struct tries {
	uint64_t count; /* a listing shows it only with `has_failed` */
	bool has_file, has_failed;
	bool was_returned; /* the backoff after this failure has already been served */
	int64_t failed_unix_ms;
};

/* A job in a listing. */
struct listed_job {
	const char *path;
	uint64_t number;
	const struct chubby_dir_entry *entry;
	struct tries tries;
};

/* ---- queue.c ---- */

/* Returns the number of a job; 0 if the entry is something else. */
uint64_t job_number_of(const struct chubby_dir_entry *e);
/* Returns the path that the job has when it is dead; the caller frees it. */
char *dead_path(const char *queue, uint64_t number);
/* Refuses a directory that has no batch, but the files of another recipe. */
CHUBBY_MUST_USE enum chubby_code queue_directory_check(struct attempt *a,
						       const struct chubby_dir *root);
/* Adds a job. If `dead` is not NULL, that file is deleted at the same instant; GUARD_FAILED: it is
 * gone. */
CHUBBY_MUST_USE enum chubby_code queue_add(struct chubby_queue *q, struct attempt *a,
					   const void *data, size_t size_bytes, const char *dead,
					   uint64_t *ret_number);

/* Is called for each job, oldest first, for as long as it returns BUSY. */
typedef enum chubby_code job_visitor(void *context, const struct listed_job *job);

/* Returns BUSY if it has visited all jobs. With `tidies` it removes records without a job, and
 * empty batches except the last one, which keeps the numbers of batches growing. */
CHUBBY_MUST_USE enum chubby_code queue_walk(const struct chubby_queue *q, struct attempt *a,
					    const struct chubby_dir *root, bool tidies,
					    job_visitor *visit, void *context);

/* ---- queue_tries.c ---- */

struct chubby_job {
	struct recipe recipe; /* with the job's path */
	char *queue_path;     /* owned */
	uint64_t number;
	struct tries tries;
	struct chubby_contents contents; /* owned */
	struct chubby_handle *lock;      /* owned; NULL: the job was released */
	struct chubby_handle *claim;     /* owned; NULL: the job was released or consumed */
	bool is_over;                    /* the application has ended its try */
};

/* The contents of the file "retries". */
struct retries {
	uint32_t max_tries; /* 0: no limit */
	int64_t pause_ms;   /* or CHUBBY_QUEUE_PAUSE_DEFAULT */
};

#define STEP CHUBBY_MUST_USE enum chubby_code

STEP retries_read(struct attempt *a, const char *queue, struct retries *ret_retries);
/* Tell what follows after so many tries. */
bool retries_are_used_up(const struct retries *r, uint64_t count);
int64_t retries_pause_ms(const struct retries *r, uint64_t count);
/* Reads the count of a job's tries. */
STEP tries_read(struct attempt *a, const char *job, uint64_t *ret_count);

/* These change the records of a locked job. GUARD_FAILED: the lock is lost, or the records are not
 * those that the job knows. */
STEP try_begin(struct attempt *a, struct chubby_job *job);
STEP try_fail(struct attempt *a, struct chubby_job *job, const struct retries *r);
STEP try_return(struct attempt *a, struct chubby_job *job);
STEP try_finish(struct attempt *a, struct chubby_job *job);

#undef STEP

#endif
