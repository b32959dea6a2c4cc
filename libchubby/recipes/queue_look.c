/*
 * Finds the job that has been due for longest.
 *
 * Most jobs are due in the order of their names, so the search scans the batches for the first one
 * that is free. Jobs that have a due time of their own (see job_due_ms()) are deferred: they come
 * from the scan and from the index, and go first if they were due before that job was added.
 *
 * Any number of workers may search at once. Only a job's lock decides who gets it.
 */
#include "recipes/queue_index.h"

#include <string.h>

#include "base/check.h"
#include "base/clock.h"

#define INDEX_FROM_JOBS 4 /* fewer deferred jobs are cheaper to scan than to index */
#define REPAIRS_MAX 256   /* with more outdated entries, rebuilding the index is cheaper */
#define RESTARTS_MAX 3    /* after these, the search does without the index */
#define AUDIT_NS (30 * NS_PER_S)
#define ROOT_PAGE 2 /* a batch and its successor */
/* The index was created or deleted, so the search must start again. */
#define RESTART CHUBBY_GUARD_FAILED

struct look {
	struct taking *taking;
	struct attempt *attempt;
	struct due_index index;
	bool may_create_index;
	size_t repairs;
	/* The scan. */
	struct pager root;
	struct batch next_batch;
	struct job_reader reader;
	struct job_list passed; /* the scanned jobs that follow the cursor */
	/* Candidates other than the job at which the scan has stopped. */
	struct job_list deferred;
	bool is_sorted;          /* the first of them to be due is the last in the list */
	struct job_list claimed; /* indexed jobs that were not read, because they have a claim */
	uint64_t doubted_claim;  /* the number of a job that is read despite its claim */
};

static bool has_index(const struct look *l)
{
	return l->index.cursor_path != NULL;
}

static bool goes_on(const struct look *l, enum chubby_code code)
{
	return code == CHUBBY_OK && l->taking->job == NULL;
}

static uint64_t random_below(uint64_t limit)
{
	uint64_t random;

	clock_random_bytes(&random, sizeof(random));
	return random % limit;
}

static void defer(struct look *l, const struct listed_job *job)
{
	job_list_add(&l->deferred, job);
	l->is_sorted = false;
}

/* If a job has been added in the meantime, the cell refuses, and an event reports the job. */
static enum chubby_code batch_remove(struct look *l, uint64_t batch)
{
	char *path = batch_path(l->attempt->recipe->path, batch);
	const struct chubby_op removal = {.kind = CHUBBY_OP_DELETE, .path = path};
	const enum chubby_code code = step_multi(l->attempt, &removal, 1);

	free(path);
	if (code == CHUBBY_OK && has_index(l) && batch < l->index.cursor.batch)
		return due_index_forget_batch(&l->index, batch);
	return best_effort(code);
}

/* ---- scanning the batches ------------------------------------------------------------------- */

/* The successor is read before the batch. Otherwise the scan could move on to a new batch, and miss
 * the jobs that have filled this one. The last batch stays, to keep the batch numbers growing. */
static enum chubby_code batch_enter(struct look *l)
{
	const struct batch batch = l->next_batch;
	struct job_id after = {batch.number, 0};
	const enum chubby_code code = batch_next(&l->root, &l->next_batch);

	pager_close(&l->reader.pager);
	if (code != CHUBBY_OK)
		return code;
	if (batch.is_empty)
		return l->next_batch.number != 0 ? batch_remove(l, batch.number) : CHUBBY_OK;
	if (has_index(l) && batch.number == l->index.cursor.batch)
		after = l->index.cursor;
	/* The first page covers the running jobs with their counts, a failed job and a free one. */
	return jobs_open(&l->reader, l->attempt, after,
			 2 * l->taking->claims.count + JOB_NODES + 2);
}

static enum chubby_code scan_next(struct look *l, struct listed_job *ret_job)
{
	enum chubby_code code;

	while ((code = jobs_next(&l->reader, ret_job)) == CHUBBY_OK) {
		if (ret_job->id.number != 0)
			return taking_schedule(l->taking, ret_job);
		if (l->next_batch.number == 0 || (code = batch_enter(l)) != CHUBBY_OK)
			break;
	}
	return code;
}

static enum chubby_code index_create(struct look *l)
{
	enum chubby_code code = taking_read_retries(l->taking);

	if (code != CHUBBY_OK)
		return code;
	l->may_create_index = false;
	code = due_index_create(l->attempt, &l->taking->retries);
	return code == CHUBBY_OK ? RESTART : best_effort(code);
}

/* Scans up to the next free job that is not deferred, and indexes the deferred jobs before it. */
static enum chubby_code scan(struct look *l, struct listed_job *ret_job)
{
	struct job_list *passed = &l->passed;
	enum chubby_code code = CHUBBY_OK;
	size_t to_index = 0;

	while (code == CHUBBY_OK && (code = scan_next(l, ret_job)) == CHUBBY_OK &&
	       ret_job->id.number != 0) {
		job_list_add(passed, ret_job);
		if (ret_job->due_ms != 0) {
			to_index = passed->count;
			defer(l, ret_job);
			if (l->may_create_index && l->deferred.count >= INDEX_FROM_JOBS)
				code = index_create(l);
		} else if (ret_job->stat.lock_mode != CHUBBY_FREE) {
			taking_note_busy(l->taking, ret_job->id);
		} else {
			break;
		}
	}
	if (code != CHUBBY_OK || to_index == 0 || !has_index(l))
		return code;
	code = due_index_advance(&l->index, passed->jobs, to_index);
	passed->count -= to_index;
	memmove(passed->jobs, passed->jobs + to_index, passed->count * sizeof(passed->jobs[0]));
	return code;
}

/* ---- auditing the batches before the cursor ------------------------------------------------- */

/* A producer that stalls after choosing a batch can add its job when the cursor has left that
 * batch. Such a late job is above the batch's mark. */
static enum chubby_code batch_audit(struct look *l, uint64_t batch)
{
	struct job_reader r = {0};
	struct listed_job job;
	uint64_t mark = 0;
	enum chubby_code code = due_index_mark(&l->index, batch, &mark);

	if (code == CHUBBY_OK)
		code = jobs_open(&r, l->attempt, (struct job_id){batch, mark}, JOB_NODES);
	while (code == CHUBBY_OK && (code = jobs_next(&r, &job)) == CHUBBY_OK &&
	       job.id.number != 0) {
		code = taking_schedule(l->taking, &job);
		if (code == CHUBBY_OK)
			code = due_index_add_late(&l->index, &job, &mark);
		defer(l, &job);
	}
	pager_close(&r.pager);
	return code;
}

/* Audits up to `count` batches, starting at `first`, and removes the empty ones. */
static enum chubby_code audit(struct look *l, uint64_t first, size_t count)
{
	struct pager root = pager_on(l->attempt, l->root.directory, count);
	enum chubby_code code = CHUBBY_OK;
	struct batch b;

	pager_seek(&root, BATCH_PREFIX, first - 1, count);
	for (; count > 0 && code == CHUBBY_OK; count--) {
		code = batch_next(&root, &b);
		if (code != CHUBBY_OK || b.number == 0 || b.number >= l->index.cursor.batch)
			break;
		code = b.is_empty ? batch_remove(l, b.number) : batch_audit(l, b.number);
	}
	pager_close(&root);
	return code;
}

/* Workers that are never idle audit one batch in each search. They prefer recent batches, because
 * short stalls are the most common. */
static enum chubby_code audit_sample(struct look *l)
{
	const uint64_t earlier = l->index.cursor.batch - 1;
	uint64_t halvings;

	if (earlier == 0)
		return CHUBBY_OK;
	halvings = random_below((uint64_t)(64 - __builtin_clzll(earlier)));
	return audit(l, earlier - random_below(earlier >> halvings), 1);
}

/* A worker audits all batches before it reports that no job is free, and during a long wait. */
static enum chubby_code audit_if_due(struct look *l)
{
	const int64_t now_ns = clock_now_ns();
	struct taking *t = l->taking;

	if (l->index.cursor.batch == 1)
		return CHUBBY_OK;
	if (t->audit_ns == 0)
		t->audit_ns = now_ns + AUDIT_NS;
	if (now_ns < t->audit_ns && now_ns < l->attempt->until_ns) {
		taking_look_again(t, t->audit_ns);
		return CHUBBY_OK;
	}
	t->audit_ns = now_ns + AUDIT_NS;
	return audit(l, 1, SIZE_MAX);
}

/* ---- the deferred jobs ---------------------------------------------------------------------- */

static bool precedes(int64_t due_ms, uint64_t number, const struct listed_job *job)
{
	return due_ms != job->due_ms ? due_ms < job->due_ms : number < job->id.number;
}

static int latest_first(const void *left, const void *right)
{
	const struct listed_job *a = left, *b = right;

	return (int)precedes(a->due_ms, a->id.number, b) -
	       (int)precedes(b->due_ms, b->id.number, a);
}

/* Returns the first deferred job, or `limit` if none precedes it. */
static const struct listed_job *deferred_first(struct look *l, const struct listed_job *limit)
{
	const struct listed_job *job;

	if (l->deferred.count == 0)
		return limit;
	if (!l->is_sorted)
		qsort(l->deferred.jobs, l->deferred.count, sizeof(*job), latest_first);
	l->is_sorted = true;
	job = &l->deferred.jobs[l->deferred.count - 1];
	return precedes(job->due_ms, job->id.number, limit) ? job : limit;
}

/* Reads an indexed job, and makes it a candidate if it still exists. */
static enum chubby_code indexed_read(struct look *l, struct job_id id, struct listed_job *ret_job)
{
	enum chubby_code code = job_read(l->attempt, id, ret_job);

	if (code != CHUBBY_OK || ret_job->id.number == 0)
		return code;
	code = taking_schedule(l->taking, ret_job);
	defer(l, ret_job);
	return code;
}

static enum chubby_code entry_follow(struct look *l, const struct due_entry *e)
{
	struct listed_job job = {.id = e->id};
	enum chubby_code code;

	if (e->id.number != l->doubted_claim && taking_is_claimed(l->taking, e->id.number)) {
		job_list_add(&l->claimed, &job);
		return CHUBBY_OK;
	}
	code = indexed_read(l, e->id, &job);
	if (code != CHUBBY_OK ||
	    (job.id.number != 0 && (job.due_ms == 0 || job.due_ms == e->due_ms)))
		return code;
	if (++l->repairs > REPAIRS_MAX) {
		code = due_index_drop(&l->index);
		return code == CHUBBY_OK ? RESTART : code;
	}
	return job.id.number != 0 ? due_index_move(&l->index, e, job.due_ms)
				  : due_index_remove(&l->index, e);
}

static enum chubby_code entry_visit(struct look *l, const struct due_entry *e)
{
	const int64_t pause_ms = retries_pause_ms(&l->index.retries, UINT64_MAX);
	int64_t horizon_ms = 0;
	const enum chubby_code code = taking_check_due(l->taking, e->due_ms, pause_ms, &horizon_ms);

	if (code == CHUBBY_BUSY) {
		due_index_seek(&l->index, horizon_ms);
		return CHUBBY_OK;
	}
	due_index_skip(&l->index);
	return code == CHUBBY_OK ? entry_follow(l, e) : code;
}

/* Tries the deferred and indexed jobs that were due before `next` was added; all of them if the
 * scan has ended. */
static enum chubby_code deferred_try(struct look *l, const struct listed_job *next)
{
	const struct listed_job limit = {.id = next->id,
					 .due_ms = next->id.number != 0 ? next->stat.created_unix_ms
									: INT64_MAX};
	enum chubby_code code = CHUBBY_OK;
	struct due_entry e;

	while (goes_on(l, code) && (code = due_index_peek(&l->index, &e)) == CHUBBY_OK) {
		const struct listed_job *first = deferred_first(l, &limit);

		if (e.id.number != 0 && precedes(e.due_ms, e.id.number, first)) {
			code = entry_visit(l, &e);
		} else if (first != &limit) {
			code = taking_try(l->taking, first);
			l->deferred.count--;
		} else {
			break;
		}
	}
	return code;
}

/* ---- the search ----------------------------------------------------------------------------- */

/* Opens the index and moves the scan to its cursor, or deletes an index that is of no use. */
static enum chubby_code index_adopt(struct look *l)
{
	const struct retries *r = &l->taking->retries;
	struct due_index *x = &l->index;
	struct due_entry first = {0};
	enum chubby_code code = due_index_open(x, l->attempt);

	if (code == CHUBBY_OK && has_index(l))
		code = taking_read_retries(l->taking);
	if (code == CHUBBY_OK && has_index(l))
		code = due_index_peek(x, &first);
	if (code == CHUBBY_OK && has_index(l) && (first.id.number != 0 || x->cursor.number == 0) &&
	    r->max_tries == x->retries.max_tries && r->pause_ms == x->retries.pause_ms) {
		pager_seek(&l->root, BATCH_PREFIX, x->cursor.batch - 1, ROOT_PAGE);
		code = batch_next(&l->root, &l->next_batch);
	}
	if (code != CHUBBY_OK)
		return code;
	/* If an operator has removed the last batch, producers continue before the cursor. */
	if (l->next_batch.number != 0) {
		l->may_create_index = false;
		return audit_sample(l);
	}
	pager_seek(&l->root, BATCH_PREFIX, 0, ROOT_PAGE);
	return due_index_drop(x);
}

static enum chubby_code look_begin(struct look *l, bool uses_index)
{
	const struct chubby_dir *claims = &l->taking->claims;
	const struct chubby_dir_entry *e;
	enum chubby_code code;

	/* A claim outlives a revoked lock if its worker hangs, so each search verifies one. */
	if (claims->count > 0)
		l->doubted_claim = job_number_of(&claims->entries[random_below(claims->count)]);
	l->may_create_index = uses_index;
	while ((code = pager_peek(&l->root, &e)) == CHUBBY_OK && e != NULL &&
	       strcmp(e->name, INDEX_NAME) < 0)
		l->root.at++;
	if (uses_index && e != NULL && strcmp(e->name, INDEX_NAME) == 0 &&
	    e->stat.kind == CHUBBY_DIR)
		code = index_adopt(l);
	return code == CHUBBY_OK && !has_index(l) ? batch_next(&l->root, &l->next_batch) : code;
}

static int by_path(const void *left, const void *right)
{
	const struct listed_job *a = left, *b = right;

	if (a->id.batch != b->id.batch)
		return a->id.batch < b->id.batch ? -1 : 1;
	return (a->id.number > b->id.number) - (a->id.number < b->id.number);
}

/* Reads sorted jobs of one batch with a single listing, and makes them candidates. */
static enum chubby_code batch_jobs_read(struct look *l, const struct listed_job *jobs, size_t count)
{
	const struct job_id after = {jobs[0].id.batch, jobs[0].id.number - 1};
	struct listed_job job;
	struct job_reader r;
	enum chubby_code code = jobs_open(&r, l->attempt, after, count * JOB_NODES + 1);

	r.last = jobs[count - 1].id.number;
	while (code == CHUBBY_OK && (code = jobs_next(&r, &job)) == CHUBBY_OK &&
	       job.id.number != 0) {
		if (bsearch(&job, jobs, count, sizeof(job), by_path) == NULL)
			continue;
		code = taking_schedule(l->taking, &job);
		defer(l, &job);
	}
	pager_close(&r.pager);
	return code;
}

static enum chubby_code claimed_read(struct look *l)
{
	struct listed_job *jobs = l->claimed.jobs;
	const size_t count = l->claimed.count;
	enum chubby_code code = CHUBBY_OK;

	if (count > 0)
		qsort(jobs, count, sizeof(*jobs), by_path);
	for (size_t first = 0, end = 0; first < count && code == CHUBBY_OK; first = end) {
		while (end < count && jobs[end].id.batch == jobs[first].id.batch)
			end++;
		code = batch_jobs_read(l, jobs + first, end - first);
	}
	return code;
}

/* Checks what the index may have hidden, before the worker concludes that no job is free. */
static enum chubby_code look_closer(struct look *l)
{
	enum chubby_code code = audit_if_due(l);
	bool is_valid = true;

	if (code == CHUBBY_OK)
		code = claimed_read(l);
	if (code == CHUBBY_OK)
		code = deferred_try(l, &(struct listed_job){0});
	if (goes_on(l, code))
		code = due_index_check(&l->index, &is_valid);
	return code == CHUBBY_OK && !is_valid ? RESTART : code;
}

static enum chubby_code look_once(struct taking *t, struct chubby_handle *directory,
				  bool uses_index)
{
	struct look l = {.taking = t,
			 .attempt = t->attempt,
			 .root = pager_on(t->attempt, directory, ROOT_PAGE)};
	enum chubby_code code = look_begin(&l, uses_index);
	struct listed_job next;

	while (goes_on(&l, code) && (code = scan(&l, &next)) == CHUBBY_OK) {
		code = deferred_try(&l, &next);
		if (!goes_on(&l, code) || next.id.number == 0)
			break;
		code = taking_try(t, &next);
	}
	if (goes_on(&l, code) && has_index(&l))
		code = look_closer(&l);
	due_index_close(&l.index);
	pager_close(&l.root);
	pager_close(&l.reader.pager);
	free(l.passed.jobs);
	free(l.deferred.jobs);
	free(l.claimed.jobs);
	return goes_on(&l, code) ? CHUBBY_BUSY : code;
}

enum chubby_code queue_look(struct taking *t, struct chubby_handle *directory)
{
	enum chubby_code code = RESTART;

	for (int restarts = 0; code == RESTART; restarts++) {
		t->has_retries = false;
		code = look_once(t, directory, restarts < RESTARTS_MAX);
	}
	return code;
}
