/*
 * The backoff index lets workers skip the jobs that are not due. docs/recipes/node-layouts.md
 * specifies its nodes, and test/model/backoff.c checks its rules.
 *
 * The index is only a cache. Jobs and their records stay in their batches, where older workers
 * find them, and a worker that cannot use the index scans the batches instead.
 *
 * Each batch has a mark, which is a job number. The cursor holds the mark of the batch at which
 * scans start. While the file "active" exists:
 *
 *   1. Every job at or below the mark of its batch has an entry.
 *   2. One of the job's entries is due no later than the job, under the cursor's retry policy.
 *
 * Attempts only postpone a job, so they need not update the index. The worker that reaches an
 * outdated entry corrects it.
 */
#ifndef CHUBBY_RECIPES_QUEUE_INDEX_H
#define CHUBBY_RECIPES_QUEUE_INDEX_H

#include "recipes/queue.h"

/* This name sorts before the batches, so the first page of the queue's directory shows it. */
#define INDEX_NAME "backoff"

struct due_index {
	struct pager pager;
	char *cursor_path; /* owned; NULL: there is no valid index */
	struct job_id cursor;
	struct retries retries;
	bool is_read_only; /* another worker has moved the cursor, or the cell refuses entries */
};

struct due_entry {
	int64_t due_ms;
	struct job_id id; /* its number is 0 after the last entry */
	uint64_t serial;  /* the number that the cell appended to the name */
};

#define STEP CHUBBY_MUST_USE enum chubby_code

/* Creates an empty index. Only jobs that are read after due_index_open() may be added to it. */
STEP due_index_create(struct attempt *a, const struct retries *r);
STEP due_index_open(struct due_index *x, struct attempt *a);
void due_index_close(struct due_index *x);
/* Tells whether the index is still active. If not, entries may have been missed. */
STEP due_index_check(struct due_index *x, bool *ret_is_valid);
/* Deletes the index, as far as possible, and closes it. That is safe at any time. */
STEP due_index_drop(struct due_index *x);

/* Reads the entries in order of their due times. */
STEP due_index_peek(struct due_index *x, struct due_entry *ret_entry);
void due_index_skip(struct due_index *x);
void due_index_seek(struct due_index *x, int64_t after_ms);

/* Adds the jobs, which must be all those that directly follow the cursor, and moves the cursor. */
STEP due_index_advance(struct due_index *x, const struct listed_job *jobs, size_t count);
/* Reads the mark of a batch before the cursor. */
STEP due_index_mark(struct due_index *x, uint64_t batch, uint64_t *ret_mark);
/* Adds the first job above that mark, and updates `mark` if it succeeds. */
STEP due_index_add_late(struct due_index *x, const struct listed_job *job, uint64_t *mark);
STEP due_index_forget_batch(struct due_index *x, uint64_t batch);
STEP due_index_move(struct due_index *x, const struct due_entry *e, int64_t due_ms);
/* Deletes the entry of a job that no longer exists. */
STEP due_index_remove(struct due_index *x, const struct due_entry *e);
/* Returns the operation that creates an entry. The caller frees `*ret_path` after using it. */
struct chubby_op due_entry_creation(const char *queue, struct job_id id, int64_t due_ms,
				    char **ret_path);

#undef STEP

#endif
