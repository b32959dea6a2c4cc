/* The side of a queue's workers: takes a job, and finishes it or gives it back. */
#include "recipes/queue.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/check.h"
#include "base/clock.h"

/* A failure that is further in the future shows that the cell's clock has gone back. */
#define CLOCK_SLACK_MS 5000

/* ---- taking --------------------------------------------------------------------------------- */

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

bool taking_is_claimed(const struct taking *t, uint64_t number)
{
	char name[sizeof(JOB_PREFIX) + CHUBBY_NUMBER_DIGITS];

	snprintf(name, sizeof(name), JOB_PREFIX "%020" PRIu64, number);
	return t->claims.count > 0 && bsearch(name, t->claims.entries, t->claims.count,
					      sizeof(t->claims.entries[0]), by_name) != NULL;
}

void taking_note_busy(struct taking *t, struct job_id id)
{
	if (!taking_is_claimed(t, id.number))
		t->busy->needs_polling = true;
}

void taking_look_again(struct taking *t, int64_t at_ns)
{
	if (t->busy->again_ns == 0 || at_ns < t->busy->again_ns)
		t->busy->again_ns = at_ns;
}

/* Pauses begin by the cell's clock, so they must end by it: that of this machine may be wrong. A
 * file that was just written shows the cell's time. */
static enum chubby_code clock_learn(struct taking *t)
{
	char *path = mem_format("%s/clock", t->queue->recipe.path);
	const struct chubby_op touch = {.kind = CHUBBY_OP_WRITE, .path = path};
	struct chubby_contents file = {0};
	struct chubby_handle *h = NULL;
	struct chubby_stat stat;
	enum chubby_code code = step_multi(t->attempt, &touch, 1);

	if (code == CHUBBY_NOT_FOUND)
		code = step_open(t->attempt, path, CHUBBY_WRITE | CHUBBY_CREATE, NULL, &h);
	/* A full cell still accepts an ephemeral file from a worker that holds no lock. */
	if (code == CHUBBY_STORAGE_FULL) {
		uint64_t unique;

		clock_random_bytes(&unique, sizeof(unique));
		free(path);
		path = mem_format("%s/clock-%016" PRIx64, t->queue->recipe.path, unique);
		code = step_open(t->attempt, path, CHUBBY_READ | CHUBBY_CREATE | CHUBBY_EPHEMERAL,
				 NULL, &h);
	}
	if (code == CHUBBY_OK)
		code = step_read(t->attempt, path, &file, &stat);
	if (code == CHUBBY_OK) {
		t->cell_ahead_ms = stat.modified_unix_ms - clock_now_ns() / NS_PER_MS;
		t->has_clock = true;
	}
	chubby_contents_free(&file);
	chubby_close_start(h);
	free(path);
	return code;
}

enum chubby_code taking_check_due(struct taking *t, int64_t due_ms, int64_t pause_ms,
				  int64_t *ret_horizon_ms)
{
	int64_t now_ns, now_ms;
	enum chubby_code code;

	if (due_ms == 0 || pause_ms == 0)
		return CHUBBY_OK;
	code = t->has_clock ? CHUBBY_OK : clock_learn(t);
	if (code != CHUBBY_OK)
		return code;
	now_ns = clock_now_ns();
	now_ms = now_ns / NS_PER_MS + t->cell_ahead_ms;
	*ret_horizon_ms = now_ms + pause_ms + CLOCK_SLACK_MS;
	if (due_ms <= now_ms || due_ms > *ret_horizon_ms)
		return CHUBBY_OK;
	taking_look_again(t, now_ns + (due_ms - now_ms) * NS_PER_MS);
	return CHUBBY_BUSY;
}

enum chubby_code taking_read_retries(struct taking *t)
{
	if (t->has_retries)
		return CHUBBY_OK;
	t->has_retries = true;
	return retries_read(t->attempt, t->queue->recipe.path, &t->retries);
}

enum chubby_code taking_schedule(struct taking *t, struct listed_job *job)
{
	struct tries *tries = &job->tries;
	const bool has_crashed = tries->has_file && !tries->has_failed &&
				 job->stat.lock_mode == CHUBBY_FREE;
	enum chubby_code code = has_crashed || tries->has_failed ? taking_read_retries(t)
								 : CHUBBY_OK;

	if (code == CHUBBY_OK && has_crashed) {
		char *path = job_path(t->queue->recipe.path, job->id);

		code = tries_read(t->attempt, path, &tries->count);
		free(path);
	}
	job->due_ms = job_due_ms(job, &t->retries);
	return code;
}

/* Ends the try of a worker that has not done so, and applies a limit that has changed. BUSY: the
 * job pauses now, or is dead. */
static enum chubby_code last_try_end(struct taking *t, struct chubby_job *job)
{
	struct tries *tries = &job->tries;
	enum chubby_code code = CHUBBY_OK;

	if (tries->has_file && !tries->has_failed)
		code = tries_read(t->attempt, job->recipe.path, &tries->count);
	if (code != CHUBBY_OK || tries->count == 0)
		return code;
	if (!retries_are_used_up(&t->retries, tries->count) &&
	    (tries->has_failed || retries_pause_ms(&t->retries, tries->count) == 0))
		return CHUBBY_OK;
	code = try_fail(t->attempt, job, &t->retries);
	return code == CHUBBY_OK || code == CHUBBY_GUARD_FAILED ? CHUBBY_BUSY : code;
}

static enum chubby_code job_lock(struct taking *t, const struct listed_job *listed,
				 const char *path)
{
	struct chubby_job *job = mem_alloc(sizeof(*job));
	enum chubby_code code;

	*job = (struct chubby_job){.queue_path = mem_strdup(t->queue->recipe.path),
				   .id = listed->id,
				   .tries = listed->tries};
	recipe_init(&job->recipe, t->queue->recipe.cell, "job", path);
	code = step_lock(t->attempt, path, 0, NULL, CHUBBY_EXCLUSIVE_MODE, &job->lock);
	if (code == CHUBBY_OK)
		code = step_read(t->attempt, path, &job->contents, NULL);
	if (code == CHUBBY_OK)
		code = last_try_end(t, job);
	if (code == CHUBBY_OK)
		code = claim_make(t, job, strrchr(path, '/') + 1);
	if (code == CHUBBY_OK) {
		t->job = job;
		return CHUBBY_OK;
	}
	chubby_job_free(job);
	if (code != CHUBBY_BUSY && code != CHUBBY_LOCK_LOST)
		return code == CHUBBY_NOT_FOUND ? CHUBBY_BUSY : code;
	t->busy->needs_polling = true;
	return CHUBBY_BUSY;
}

enum chubby_code taking_try(struct taking *t, const struct listed_job *listed)
{
	const struct tries *tries = &listed->tries;
	enum chubby_code code = CHUBBY_OK;
	int64_t horizon_ms;

	if (listed->stat.lock_mode != CHUBBY_FREE) {
		taking_note_busy(t, listed->id);
		return CHUBBY_OK;
	}
	if (tries->has_failed && !tries->was_returned)
		code = taking_check_due(t, listed->due_ms,
					retries_pause_ms(&t->retries, tries->count), &horizon_ms);
	if (code == CHUBBY_OK) {
		char *path = job_path(t->queue->recipe.path, listed->id);

		code = job_lock(t, listed, path);
		free(path);
	}
	return code == CHUBBY_BUSY ? CHUBBY_OK : code;
}

static enum chubby_code look(void *taking, struct attempt *a, struct chubby_handle *directory,
			     struct busy *busy)
{
	struct taking *t = taking;
	enum chubby_code code;

	t->busy = busy;
	t->claims = (struct chubby_dir){0};
	code = step_list_path(a, t->queue->taken_path, &t->claims);
	if (code == CHUBBY_OK || code == CHUBBY_NOT_FOUND)
		code = queue_look(t, directory);
	chubby_dir_free(&t->claims);
	return code;
}

/* GUARD_FAILED: the job was not as it had been listed. */
static enum chubby_code take(struct taking *t)
{
	const struct search search = {.look = look, .context = t, .nothing = "no job is free"};
	struct chubby_handle *directory = NULL;
	enum chubby_code code = step_directory(t->attempt, &directory);

	if (code == CHUBBY_OK)
		code = turn_search(t->attempt, directory, &search);
	chubby_close_start(directory);
	if (code == CHUBBY_OK)
		code = try_begin(t->attempt, t->job);
	if (code != CHUBBY_OK) {
		chubby_job_free(t->job);
		t->job = NULL;
	}
	return code;
}

enum chubby_code chubby_queue_take(struct chubby_queue *q,
				   const struct chubby_acquire_options *options,
				   struct chubby_job **ret_job, struct chubby_error *ret_error)
{
	struct attempt a;
	struct taking t = {.queue = q, .attempt = &a};
	enum chubby_code code = attempt_begin_locking(&a, &q->recipe, options);

	if (code != CHUBBY_OK)
		return attempt_end(&a, code, ret_error);
	do
		code = take(&t);
	while (code == CHUBBY_GUARD_FAILED);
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
	if (code == CHUBBY_OK) {
		chubby_close_start(job->claim);
		job->claim = NULL;
		job->is_over = true;
	}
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

static enum chubby_code give_back(struct chubby_job *job, struct attempt *a)
{
	enum chubby_code code;

	if (job->is_over)
		return try_is_over(a);
	job->is_over = true;
	code = try_return(a, job);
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
	return attempt_end(&a, give_back(job, &a), ret_error);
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
	free(job->queue_path);
	free(job);
}
