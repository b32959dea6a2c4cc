/* The side of a queue's workers: takes a job, and finishes it or gives it back. */
#include "recipes/queue.h"

#include <string.h>

#include "base/check.h"
#include "base/clock.h"

/* A failure that is further in the future shows that the cell's clock has gone back. */
#define CLOCK_SLACK_MS 5000

/* ---- taking --------------------------------------------------------------------------------- */

struct taking {
	struct chubby_queue *queue;
	struct attempt *attempt;
	struct busy *busy;
	struct chubby_dir claims; /* owned; of the present look */
	struct retries retries;   /* of the present look, if `has_retries` */
	int64_t cell_ahead_ms;    /* the cell's clock minus ours, if `has_clock` */
	bool has_retries, has_clock;
	struct chubby_job *job; /* owned; the result */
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

/* Returns BUSY if the job pauses, and notes when to look again. */
static enum chubby_code pause_check(struct taking *t, const struct tries *tries)
{
	const int64_t pause_ms = retries_pause_ms(&t->retries, tries->count);
	int64_t now_ns, passed_ms, end_ns;
	enum chubby_code code;

	if (!tries->has_failed || tries->was_returned || pause_ms == 0 ||
	    retries_are_used_up(&t->retries, tries->count))
		return CHUBBY_OK;
	code = t->has_clock ? CHUBBY_OK : clock_learn(t);
	if (code != CHUBBY_OK)
		return code;
	now_ns = clock_now_ns();
	passed_ms = now_ns / NS_PER_MS + t->cell_ahead_ms - tries->failed_unix_ms;
	if (passed_ms >= pause_ms || passed_ms < -CLOCK_SLACK_MS)
		return CHUBBY_OK;
	end_ns = now_ns + (pause_ms - passed_ms) * NS_PER_MS;
	if (t->busy->again_ns == 0 || end_ns < t->busy->again_ns)
		t->busy->again_ns = end_ns;
	return CHUBBY_BUSY;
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

static enum chubby_code job_lock(struct taking *t, const struct listed_job *listed)
{
	struct chubby_job *job = mem_alloc(sizeof(*job));
	enum chubby_code code;

	*job = (struct chubby_job){.queue_path = mem_strdup(t->queue->recipe.path),
				   .number = listed->number,
				   .tries = listed->tries};
	recipe_init(&job->recipe, t->queue->recipe.cell, "job", listed->path);
	code = step_lock(t->attempt, listed->path, 0, NULL, CHUBBY_EXCLUSIVE_MODE, &job->lock);
	if (code == CHUBBY_OK)
		code = step_read(t->attempt, listed->path, &job->contents, NULL);
	if (code == CHUBBY_OK)
		code = last_try_end(t, job);
	if (code == CHUBBY_OK)
		code = claim_make(t, job, listed->entry->name);
	if (code == CHUBBY_OK) {
		t->job = job;
		return CHUBBY_OK;
	}
	chubby_job_free(job);
	if (code != CHUBBY_BUSY && code != CHUBBY_LOCK_LOST)
		return code == CHUBBY_NOT_FOUND ? CHUBBY_BUSY : code;
	busy_add(t->busy, listed->path);
	return CHUBBY_BUSY;
}

static enum chubby_code job_try(void *taking, const struct listed_job *listed)
{
	struct taking *t = taking;
	enum chubby_code code = CHUBBY_OK;

	if (listed->entry->stat.lock_mode != CHUBBY_FREE) {
		if (!is_claimed(t, listed->entry->name))
			busy_add(t->busy, listed->path);
		return CHUBBY_BUSY;
	}
	if (!t->has_retries && (listed->tries.has_file || listed->tries.has_failed)) {
		code = retries_read(t->attempt, t->queue->recipe.path, &t->retries);
		t->has_retries = true;
	}
	if (code == CHUBBY_OK)
		code = pause_check(t, &listed->tries);
	return code == CHUBBY_OK ? job_lock(t, listed) : code;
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
	t->has_retries = false;
	t->claims = (struct chubby_dir){0};
	code = step_list_path(a, t->queue->taken_path, &t->claims);
	if (code == CHUBBY_OK || code == CHUBBY_NOT_FOUND)
		code = queue_walk(t->queue, a, &root, true, job_try, t);
	chubby_dir_free(&t->claims);
	chubby_dir_free(&root);
	return code;
}

/* GUARD_FAILED: the job was not as it had been listed. */
static enum chubby_code take(struct taking *t)
{
	const struct search search = {.look = look,
				      .context = t,
				      .watches = true,
				      .nothing = "no job is free"};
	struct chubby_handle *directory = NULL;
	enum chubby_code code = step_directory(t->attempt, &directory);

	if (code == CHUBBY_OK)
		code = turn_search(t->attempt, directory, &search);
	/* The next worker need not wait while the try is counted. */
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
	return job->number;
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
