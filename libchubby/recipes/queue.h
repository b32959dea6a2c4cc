/*
 * A queue of jobs. Each job is a numbered file, and the worker that has taken it holds its lock.
 *
 * The jobs are kept in batches, directories of about BATCH_JOBS files, because workers of earlier
 * versions list directories whole. A job's path is its fence name, so it never changes: the job
 * stays in its batch during a backoff (queue_index.h), and returns there from the dead-letter list.
 *
 * A worker also keeps an ephemeral file, its claim, in the directory "taken". When the claim goes,
 * an event wakes the worker whose turn it is. So that one polls (turn.c) only for busy jobs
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

#define BATCH_PREFIX "batch-"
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
	int64_t begun_unix_ms, failed_unix_ms;
};

struct job_id {
	uint64_t batch, number;
};

/* A job in a listing. */
struct listed_job {
	struct job_id id; /* its number is 0 if there is no job */
	struct chubby_stat stat;
	struct tries tries;
	int64_t due_ms; /* see job_due_ms() */
};

struct job_list {
	struct listed_job *jobs; /* owned */
	size_t count, room;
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

#define PAGE_MAX 512
#define JOB_NODES 3 /* a job and its records */

/* Reads a directory in pages of growing size. */
struct pager {
	struct attempt *attempt;
	struct chubby_handle *directory; /* NULL: there are no entries */
	struct chubby_dir page;          /* owned */
	size_t at;                       /* the caller increments it to consume an entry */
	size_t limit;                    /* of the next page */
	char after[256];
	bool owns_directory, is_last_page;
};

struct batch {
	uint64_t number; /* 0: there are no more batches */
	bool is_empty;
};

/* Reads the jobs of one batch, up to the number `last`. */
struct job_reader {
	struct pager pager;
	uint64_t batch, last;
	bool tidies; /* it removes records that have no job */
};

/* Ignores the failure of an optional change, unless the cell could not be asked. */
STEP best_effort(enum chubby_code code);

/* Borrows the handle. */
struct pager pager_on(struct attempt *a, struct chubby_handle *directory, size_t limit);
/* A directory that is missing, or is removed later, counts as empty. */
STEP pager_open(struct pager *p, struct attempt *a, const char *path, size_t limit);
/* Continues after all names that begin with the prefix and this number of 20 digits. */
void pager_seek(struct pager *p, const char *prefix, uint64_t number, size_t limit);
/* The entry is valid until the next call. It is NULL at the end, and after an error. */
STEP pager_peek(struct pager *p, const struct chubby_dir_entry **ret_entry);
void pager_close(struct pager *p);

STEP batch_next(struct pager *root, struct batch *ret_batch);
STEP jobs_open(struct job_reader *r, struct attempt *a, struct job_id after, size_t limit);
STEP jobs_next(struct job_reader *r, struct listed_job *ret_job);
STEP job_read(struct attempt *a, struct job_id id, struct listed_job *ret_job);
void job_list_add(struct job_list *list, const struct listed_job *job);

/* Is called for each job, in the order of their paths, for as long as it returns BUSY. */
typedef enum chubby_code job_visitor(void *context, const struct listed_job *job);
/* Returns BUSY if it has visited all jobs. */
STEP queue_walk(struct attempt *a, job_visitor *visit, void *context);

/* ---- queue_tries.c ---- */

struct chubby_job {
	struct recipe recipe; /* with the job's path */
	char *queue_path;     /* owned */
	struct job_id id;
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

STEP retries_read(struct attempt *a, const char *queue, struct retries *ret_retries);
/* Tell what follows after so many tries. */
bool retries_are_used_up(const struct retries *r, uint64_t count);
int64_t retries_pause_ms(const struct retries *r, uint64_t count);
/* Returns when a job is due, by the cell's clock; 0: it is due now, and keeps its position. */
int64_t job_due_ms(const struct listed_job *job, const struct retries *r);
/* Reads a file that contains a decimal number. A missing file counts as 0. */
STEP number_file_read(struct attempt *a, const char *path, uint64_t *ret_number);
/* Reads the count of a job's tries. */
STEP tries_read(struct attempt *a, const char *job, uint64_t *ret_count);

/* These change the records of a locked job. GUARD_FAILED: the lock is lost, or the records are not
 * those that the job knows. */
STEP try_begin(struct attempt *a, struct chubby_job *job);
STEP try_fail(struct attempt *a, struct chubby_job *job, const struct retries *r);
STEP try_return(struct attempt *a, struct chubby_job *job);
STEP try_finish(struct attempt *a, struct chubby_job *job);

/* ---- queue_take.c ---- */

/* One call of chubby_queue_take(). */
struct taking {
	struct chubby_queue *queue;
	struct attempt *attempt;
	struct busy *busy;
	struct chubby_dir claims; /* owned; of the present look */
	struct retries retries;   /* of the present look, if `has_retries` */
	int64_t cell_ahead_ms;    /* the cell's clock minus ours, if `has_clock` */
	int64_t audit_ns;         /* when to audit all batches; 0: not planned yet */
	bool has_retries, has_clock;
	struct chubby_job *job; /* owned; the result */
};

STEP taking_read_retries(struct taking *t);
/* Sets the job's `due_ms`. */
STEP taking_schedule(struct taking *t, struct listed_job *job);
/* Returns BUSY if a backoff of at most `pause_ms` is still running, and notes when to look again.
 * Times after `*ret_horizon_ms` count as due, because the cell's clock must have gone back. */
STEP taking_check_due(struct taking *t, int64_t due_ms, int64_t pause_ms, int64_t *ret_horizon_ms);
void taking_look_again(struct taking *t, int64_t at_ns);
bool taking_is_claimed(const struct taking *t, uint64_t number);
void taking_note_busy(struct taking *t, struct job_id id);
/* Sets `t->job` if the job is due and can be locked. Returns OK also if it is not available. */
STEP taking_try(struct taking *t, const struct listed_job *listed);

/* ---- queue_look.c ---- */

/* Locks the available job that has been due for longest. BUSY: there is none. */
STEP queue_look(struct taking *t, struct chubby_handle *directory);

#undef STEP

#endif
