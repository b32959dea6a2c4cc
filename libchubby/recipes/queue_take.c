/* The side of a queue's workers: takes a job, and finishes it or gives it back. */
#include "recipes/queue.h"

#include "base/check.h"

/* ---- taking --------------------------------------------------------------------------------- */

/* One call of chubby_queue_take(). */
struct taking {
	struct attempt *attempt;
	struct cell_clock clock;
	bool is_checked;        /* the path is known to be a directory below the root */
	struct chubby_job *job; /* owned; the result */
};

/* Ends the try of a worker that has not done so, and applies a limit that has changed. BUSY: the
 * job pauses now, or is dead. */
static enum chubby_code last_try_end(struct attempt *a, struct chubby_job *job)
{
	struct tries *tries = &job->tries;
	enum chubby_code code = tries->has_file ? tries_read(a, job->recipe.path, tries)
						: CHUBBY_OK;
	struct retries retries;

	if (code != CHUBBY_OK || tries->count == 0)
		return code;
	code = retries_read(a, job->queue_path, &retries);
	if (code != CHUBBY_OK ||
	    (!retries_are_used_up(&retries, tries->count) &&
	     (tries->has_failed || retries_pause_ms(&retries, tries->count) == 0)))
		return code;
	code = try_fail(a, job, &retries);
	return code == CHUBBY_OK ? CHUBBY_BUSY : code;
}

/* Locks the job, and begins an attempt. BUSY: the job is no longer as it was seen. */
static enum chubby_code job_begin(void *taking, const struct listed_job *seen)
{
	struct taking *t = taking;
	struct attempt *a = t->attempt;
	struct chubby_job *job = mem_alloc(sizeof(*job));
	char *path = job_path(a->recipe->path, seen->id);
	enum chubby_code code;

	*job = (struct chubby_job){.queue_path = mem_strdup(a->recipe->path),
				   .id = seen->id,
				   .tries = seen->tries};
	recipe_init(&job->recipe, a->recipe->cell, "job", path);
	code = step_lock(a, path, 0, NULL, CHUBBY_EXCLUSIVE_MODE, &job->lock);
	if (code == CHUBBY_OK)
		code = step_read(a, path, &job->contents, NULL);
	if (code == CHUBBY_OK)
		code = last_try_end(a, job);
	if (code == CHUBBY_OK)
		code = try_begin(a, job);
	free(path);
	if (code == CHUBBY_OK) {
		t->job = job;
		return CHUBBY_OK;
	}
	chubby_job_free(job);
	return code == CHUBBY_NOT_FOUND || code == CHUBBY_GUARD_FAILED ? CHUBBY_BUSY : code;
}

static enum chubby_code job_take(void *taking, struct attempt *a, const struct offer *offer)
{
	const struct listed_job seen = {.id = offer->node, .tries = offer->tries};
	const enum chubby_code code = seen.id.number != 0 ? job_begin(taking, &seen) : CHUBBY_BUSY;
	enum chubby_code tidied = code == CHUBBY_BUSY ? CHUBBY_OK : code;

	/* The offer lasts only briefly, so the litter comes second. */
	for (size_t i = 0; i < offer->litter_count && tidied == CHUBBY_OK; i++)
		tidied = litter_remove(a, offer->litter[i]);
	return code;
}

static enum chubby_code jobs_look(void *taking, struct attempt *a)
{
	struct taking *t = taking;

	return t->is_checked ? queue_find(a, &t->clock, &(struct walk){job_begin, t, true})
			     : CHUBBY_NOT_FOUND;
}

static enum chubby_code directory_check(void *taking, struct attempt *a)
{
	struct taking *t = taking;
	struct chubby_handle *directory = NULL;
	const enum chubby_code code = step_directory(a, &directory);

	t->is_checked = true;
	chubby_close_start(directory);
	return code;
}

enum chubby_code chubby_queue_take(struct chubby_queue *q,
				   const struct chubby_acquire_options *options,
				   struct chubby_job **ret_job, struct chubby_error *ret_error)
{
	struct attempt a;
	struct taking t = {.attempt = &a};
	const struct search search = {0,  job_take,        jobs_look, directory_check,
				      &t, "no job is free"};
	enum chubby_code code = attempt_begin_locking(&a, &q->recipe, options);

	if (code == CHUBBY_OK)
		code = line_wait(&a, &search);
	if (code == CHUBBY_OK)
		*ret_job = t.job;
	return attempt_end(&a, code, ret_error);
}

/* ---- a job that was taken ------------------------------------------------------------------- */

uint64_t chubby_job_number(const struct chubby_job *job)
{
	return job->id.number;
}

uint64_t chubby_job_tries(const struct chubby_job *job)
{
	return job->tries.count;
}

const struct chubby_contents *chubby_job_contents(const struct chubby_job *job)
{
	return &job->contents;
}

struct chubby_handle *chubby_job_handle(const struct chubby_job *job)
{
	return job->lock;
}

static enum chubby_code try_is_over(struct attempt *a)
{
	return attempt_fail(a, CHUBBY_NOT_HELD,
			    "it was released or consumed before, or has failed");
}

static enum chubby_code consume(struct chubby_job *job, struct attempt *a)
{
	enum chubby_code code;

	if (job->is_over)
		return try_is_over(a);
	code = try_finish(a, job);
	if (code == CHUBBY_GUARD_FAILED)
		return attempt_fail(a, CHUBBY_LOCK_LOST,
				    "its lock was lost before it was finished, so another worker "
				    "may do it again");
	job->is_over = code == CHUBBY_OK;
	return code;
}

enum chubby_code chubby_job_consume(struct chubby_job *job, struct chubby_error *ret_error)
{
	struct attempt a;

	attempt_begin(&a, &job->recipe, -1);
	return attempt_end(&a, consume(job, &a), ret_error);
}

static enum chubby_code fail(struct chubby_job *job, struct attempt *a, bool *ret_is_dead)
{
	struct retries r = {0};
	enum chubby_code code;

	if (job->is_over)
		return try_is_over(a);
	job->is_over = true;
	code = retries_read(a, job->queue_path, &r);
	if (code == CHUBBY_OK)
		code = try_fail(a, job, &r);
	if (code == CHUBBY_GUARD_FAILED)
		return attempt_fail(a, CHUBBY_LOCK_LOST,
				    "its lock or the count of its tries is gone");
	if (code == CHUBBY_OK && ret_is_dead != NULL)
		*ret_is_dead = retries_are_used_up(&r, job->tries.count);
	return code;
}

enum chubby_code chubby_job_fail(struct chubby_job *job, bool *ret_is_dead,
				 struct chubby_error *ret_error)
{
	struct attempt a;

	/* The next worker can do this too, so it is not worth a wait for a silent cell. */
	attempt_begin(&a, &job->recipe, 0);
	return attempt_end(&a, fail(job, &a, ret_is_dead), ret_error);
}

static enum chubby_code give_back(struct chubby_job *job, struct attempt *a, bool was_handled)
{
	enum chubby_code code;

	if (job->is_over)
		return try_is_over(a);
	job->is_over = true;
	code = try_return(a, job, was_handled);
	if (code == CHUBBY_GUARD_FAILED)
		return attempt_fail(
			a, CHUBBY_LOCK_LOST,
			"its lock or its attempt count was lost before it was returned");
	return code;
}

enum chubby_code chubby_job_return(struct chubby_job *job, struct chubby_error *ret_error)
{
	struct attempt a;

	/* No other worker can do this later, so the call waits for a new master. */
	attempt_begin(&a, &job->recipe, -1);
	return attempt_end(&a, give_back(job, &a, true), ret_error);
}

enum chubby_code chubby_job_return_unread(struct chubby_job *job, struct chubby_error *ret_error)
{
	struct attempt a;

	attempt_begin(&a, &job->recipe, -1);
	return attempt_end(&a, give_back(job, &a, false), ret_error);
}

void chubby_job_cancel(struct chubby_job *job)
{
	recipe_cancel(&job->recipe);
}

void chubby_job_release(struct chubby_job *job)
{
	struct attempt a;

	attempt_begin(&a, &job->recipe, 0);
	(void)attempt_end(&a, fail(job, &a, NULL), NULL);
	chubby_close(job->lock);
	job->lock = NULL;
}

void chubby_job_free(struct chubby_job *job)
{
	if (job == NULL)
		return;
	chubby_close_start(job->lock);
	chubby_contents_free(&job->contents);
	recipe_release(&job->recipe);
	free(job->queue_path);
	free(job);
}
