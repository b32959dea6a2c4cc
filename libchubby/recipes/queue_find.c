/* Tries the free jobs in the order of their due times, if the master is too old to offer one. */
#include "recipes/queue.h"

#include <inttypes.h>

#include "base/check.h"
#include "base/clock.h"

struct due_job {
	struct listed_job job;
	int64_t due_ms;
};

struct finding {
	struct attempt *attempt;
	struct cell_clock *clock;
	const struct walk *taker;
	struct retries retries;
	bool has_retries;
	struct due_job *deferred; /* owned; they are due, and have not been tried */
	size_t count, room;
};

/* Backoffs begin by the cell's clock, so they must end by it: that of this machine may be wrong. A
 * file that was just written shows the cell's time. */
static enum chubby_code clock_learn(struct attempt *a, struct cell_clock *ret_clock)
{
	char *path = mem_format("%s/clock", a->recipe->path);
	const struct chubby_op touch = {.kind = CHUBBY_OP_WRITE, .path = path};
	struct chubby_contents file = {0};
	struct chubby_handle *h = NULL;
	struct chubby_stat stat;
	enum chubby_code code = step_multi(a, &touch, 1);

	if (code == CHUBBY_NOT_FOUND)
		code = step_open(a, path, CHUBBY_WRITE | CHUBBY_CREATE, NULL, &h);
	/* A full cell still accepts an ephemeral file from a worker that holds no lock. */
	if (code == CHUBBY_STORAGE_FULL) {
		uint64_t unique;

		clock_random_bytes(&unique, sizeof(unique));
		free(path);
		path = mem_format("%s/clock-%016" PRIx64, a->recipe->path, unique);
		code = step_open(a, path, CHUBBY_READ | CHUBBY_CREATE | CHUBBY_EPHEMERAL, NULL, &h);
	}
	if (code == CHUBBY_OK)
		code = step_read(a, path, &file, &stat);
	if (code == CHUBBY_OK)
		*ret_clock = (struct cell_clock){true, stat.modified_unix_ms -
							       clock_now_ns() / NS_PER_MS};
	chubby_contents_free(&file);
	chubby_close_start(h);
	free(path);
	return code;
}

/* Reads what a listing does not show of a job that has been attempted. */
static enum chubby_code records_complete(struct finding *f, struct listed_job *job)
{
	struct attempt *a = f->attempt;
	enum chubby_code code = f->has_retries ? CHUBBY_OK
					       : retries_read(a, a->recipe->path, &f->retries);
	char *path = job_path(a->recipe->path, job->id);

	f->has_retries = true;
	if (code == CHUBBY_OK && (!job->tries.has_failed || job->tries.was_returned))
		code = tries_read(a, path, &job->tries);
	free(path);
	return code;
}

static int latest_first(const void *left, const void *right)
{
	const struct due_job *a = left, *b = right;

	if (a->due_ms != b->due_ms)
		return a->due_ms < b->due_ms ? 1 : -1;
	return (a->job.id.number < b->job.id.number) - (a->job.id.number > b->job.id.number);
}

static enum chubby_code deferred_try(struct finding *f, int64_t until_ms)
{
	enum chubby_code code = CHUBBY_BUSY;

	if (f->count > 0)
		qsort(f->deferred, f->count, sizeof(f->deferred[0]), latest_first);
	while (code == CHUBBY_BUSY && f->count > 0 && f->deferred[f->count - 1].due_ms <= until_ms)
		code = f->taker->visit(f->taker->context, &f->deferred[--f->count].job);
	return code;
}

/* Every job behind one that keeps its place was created later, so that one can be tried now. */
static enum chubby_code job_consider(void *finding, const struct listed_job *listed)
{
	struct finding *f = finding;
	struct listed_job job = *listed;
	enum chubby_code code = CHUBBY_OK;
	struct job_schedule s;

	if (job.stat.lock_mode != CHUBBY_FREE)
		return CHUBBY_BUSY;
	if (job.tries.has_file || job.tries.has_failed)
		code = records_complete(f, &job);
	s = job_schedule(job.id.number, job.stat.instance, job.stat.created_unix_ms, &job.tries,
			 &f->retries);
	if (code == CHUBBY_OK && s.pause_ms > 0 && !f->clock->is_known)
		code = clock_learn(f->attempt, f->clock);
	if (code != CHUBBY_OK)
		return code;
	if (!s.is_deferred) {
		code = deferred_try(f, s.due_ms);
		return code == CHUBBY_BUSY ? f->taker->visit(f->taker->context, &job) : code;
	}
	if (job_backoff_left_ms(&s, clock_now_ns() / NS_PER_MS + f->clock->ahead_ms) == 0) {
		GROW(f->deferred, f->count, f->room);
		f->deferred[f->count++] = (struct due_job){job, s.due_ms};
	}
	return CHUBBY_BUSY;
}

enum chubby_code queue_find(struct attempt *a, struct cell_clock *clock, const struct walk *w)
{
	struct finding f = {.attempt = a,
			    .clock = clock,
			    .taker = w,
			    .retries.pause_ms = RETRIES_PAUSE_DEFAULT};
	enum chubby_code code = queue_walk(a, &(struct walk){job_consider, &f, w->tidies});

	if (code == CHUBBY_BUSY)
		code = deferred_try(&f, INT64_MAX);
	free(f.deferred);
	return code;
}
