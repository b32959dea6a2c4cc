/* The side of a queue's workers: takes a job, and finishes it or gives it back. */
#include "recipes/queue.h"

#include <string.h>

#include "base/check.h"

struct chubby_job {
	struct recipe recipe; /* with the job's path */
	uint64_t number;
	struct chubby_contents contents; /* owned */
	struct chubby_handle *lock;      /* owned; NULL: the job was released */
	struct chubby_handle *claim;     /* owned; NULL: the job was released or consumed */
};

/* ---- taking --------------------------------------------------------------------------------- */

struct taking {
	struct chubby_queue *queue;
	struct attempt *attempt;
	struct busy *busy;
	struct chubby_dir claims; /* owned; of the present look */
	struct chubby_job *job;   /* owned; the result */
};

static enum chubby_code claim_make(struct taking *t, struct chubby_job *job, const char *name)
{
	const char *taken = t->queue->taken_path;
	char *path = mem_format("%s/%s", taken, name);
	struct chubby_handle *directory = NULL;
	enum chubby_code code = step_announce(t->attempt, job->lock, path, NULL, &job->claim);

	if (code == CHUBBY_NOT_FOUND) {
		code = step_open(t->attempt, taken, CHUBBY_READ | CHUBBY_CREATE | CHUBBY_DIRECTORY,
				 NULL, &directory);
		if (code == CHUBBY_OK)
			code = step_announce(t->attempt, job->lock, path, NULL, &job->claim);
	}
	chubby_close_start(directory);
	free(path);
	return code;
}

static int by_name(const void *name, const void *entry)
{
	return strcmp(name, ((const struct chubby_dir_entry *)entry)->name);
}

static bool is_claimed(const struct taking *t, const char *name)
{
	return t->claims.count > 0 && bsearch(name, t->claims.entries, t->claims.count,
					      sizeof(t->claims.entries[0]), by_name) != NULL;
}

static enum chubby_code job_try(void *taking, const char *path, uint64_t number,
				const struct chubby_dir_entry *entry)
{
	struct taking *t = taking;
	struct chubby_job *job;
	enum chubby_code code;

	if (entry->stat.lock_mode != CHUBBY_FREE) {
		if (!is_claimed(t, entry->name))
			busy_add(t->busy, path);
		return CHUBBY_BUSY;
	}
	job = mem_alloc(sizeof(*job));
	*job = (struct chubby_job){.number = number};
	recipe_init(&job->recipe, t->queue->recipe.cell, "job", path);
	code = step_lock(t->attempt, path, 0, NULL, CHUBBY_EXCLUSIVE_MODE, &job->lock);
	if (code == CHUBBY_OK)
		code = claim_make(t, job, entry->name);
	if (code == CHUBBY_OK)
		code = step_read(t->attempt, path, &job->contents, NULL);
	if (code == CHUBBY_OK) {
		t->job = job;
		return CHUBBY_OK;
	}
	chubby_job_free(job);
	if (code != CHUBBY_BUSY && code != CHUBBY_LOCK_LOST)
		return code == CHUBBY_NOT_FOUND ? CHUBBY_BUSY : code;
	busy_add(t->busy, path);
	return CHUBBY_BUSY;
}

static enum chubby_code look(void *taking, struct attempt *a, struct chubby_handle *directory,
			     struct busy *busy)
{
	struct taking *t = taking;
	struct chubby_dir root;
	enum chubby_code code = step_list(a, directory, &root);

	if (code != CHUBBY_OK)
		return code;
	t->busy = busy;
	t->claims = (struct chubby_dir){0};
	code = step_list_path(a, t->queue->taken_path, &t->claims);
	if (code == CHUBBY_OK || code == CHUBBY_NOT_FOUND)
		code = queue_walk(t->queue, a, &root, true, job_try, t);
	chubby_dir_free(&t->claims);
	chubby_dir_free(&root);
	return code;
}

enum chubby_code chubby_queue_take(struct chubby_queue *q,
				   const struct chubby_acquire_options *options,
				   struct chubby_job **ret_job, struct chubby_error *ret_error)
{
	struct chubby_handle *directory = NULL;
	struct attempt a;
	struct taking t = {.queue = q, .attempt = &a};
	const struct search search = {.look = look,
				      .context = &t,
				      .watches = true,
				      .nothing = "no job is free"};
	enum chubby_code code = attempt_begin_locking(&a, &q->recipe, options);

	if (code == CHUBBY_OK)
		code = step_directory(&a, &directory);
	if (code == CHUBBY_OK)
		code = turn_search(&a, directory, &search);
	if (code == CHUBBY_OK)
		*ret_job = t.job;
	chubby_close_start(directory);
	return attempt_end(&a, code, ret_error);
}

/* ---- a job that was taken ------------------------------------------------------------------- */

uint64_t chubby_job_number(const struct chubby_job *job)
{
	return job->number;
}

const struct chubby_contents *chubby_job_contents(const struct chubby_job *job)
{
	return &job->contents;
}

struct chubby_handle *chubby_job_handle(const struct chubby_job *job)
{
	return job->lock;
}

static enum chubby_code consume(struct chubby_job *job, struct attempt *a)
{
	const struct chubby_op ops[] = {
		{.kind = CHUBBY_GUARD_HOLDER, .handle = job->lock},
		{.kind = CHUBBY_OP_DELETE, .handle = job->lock},
	};
	enum chubby_code code;

	if (job->claim == NULL)
		return attempt_fail(a, CHUBBY_NOT_HELD, "it was released or consumed before");
	code = step_multi(a, ops, 2);
	if (code == CHUBBY_GUARD_FAILED || code == CHUBBY_HANDLE_STALE)
		return attempt_fail(a, CHUBBY_LOCK_LOST,
				    "its lock was lost before it was finished, so another worker "
				    "may do it again");
	if (code == CHUBBY_OK) {
		chubby_close_start(job->claim);
		job->claim = NULL;
	}
	return code;
}

enum chubby_code chubby_job_consume(struct chubby_job *job, struct chubby_error *ret_error)
{
	struct attempt a;

	attempt_begin(&a, &job->recipe, -1);
	return attempt_end(&a, consume(job, &a), ret_error);
}

void chubby_job_cancel(struct chubby_job *job)
{
	recipe_cancel(&job->recipe);
}

void chubby_job_release(struct chubby_job *job)
{
	chubby_close(job->lock);
	chubby_close_start(job->claim);
	job->lock = job->claim = NULL;
}

void chubby_job_free(struct chubby_job *job)
{
	if (job == NULL)
		return;
	chubby_close_start(job->lock);
	chubby_close_start(job->claim);
	chubby_contents_free(&job->contents);
	recipe_release(&job->recipe);
	free(job);
}
