/* The batches of a queue: adds jobs to them, and goes through them. */
#include "recipes/queue.h"

#include <inttypes.h>
#include <string.h>

#include "base/check.h"

#define BATCH_PREFIX "batch-"
#define BATCH_JOBS 128
#define BATCHES_MAX 1024
#define DEAD_MAX (BATCH_JOBS * BATCHES_MAX)

enum chubby_code chubby_queue_new(struct chubby *cell, const char *path,
				  struct chubby_queue **ret_queue, struct chubby_error *ret_error)
{
	enum chubby_code code = recipe_check(cell, "queue", path, ret_error);
	struct chubby_queue *q;

	if (code != CHUBBY_OK)
		return code;
	q = mem_zalloc(sizeof(*q));
	recipe_init(&q->recipe, cell, "queue", path);
	q->taken_path = mem_format("%s/taken", path);
	*ret_queue = q;
	return CHUBBY_OK;
}

void chubby_queue_cancel(struct chubby_queue *q)
{
	recipe_cancel(&q->recipe);
}

void chubby_queue_free(struct chubby_queue *q)
{
	if (q == NULL)
		return;
	recipe_release(&q->recipe);
	free(q->taken_path);
	free(q);
}

/* ---- names ---------------------------------------------------------------------------------- */

/* Returns the number of a batch or a job; 0 if the entry is something else. */
static uint64_t number_of(const struct chubby_dir_entry *e, const char *prefix,
			  enum chubby_kind kind)
{
	uint64_t number = 0;
	const char *rest = number_behind(e->name, prefix, &number);

	if (rest == NULL || rest[0] != '\0' || e->stat.kind != kind ||
	    strlen(e->name) != strlen(prefix) + CHUBBY_NUMBER_DIGITS)
		return 0;
	return number;
}

uint64_t job_number_of(const struct chubby_dir_entry *e)
{
	return number_of(e, JOB_PREFIX, CHUBBY_FILE);
}

char *dead_path(const char *queue, uint64_t number)
{
	return mem_format("%s/dead/" JOB_PREFIX "%0*" PRIu64, queue, CHUBBY_NUMBER_DIGITS, number);
}

static char *batch_path(const struct chubby_queue *q, uint64_t batch)
{
	return mem_format("%s/" BATCH_PREFIX "%0*" PRIu64, q->recipe.path, CHUBBY_NUMBER_DIGITS,
			  batch);
}

struct tail {
	uint64_t batch; /* the last one; 0: there is none */
	uint32_t jobs;  /* in that batch */
	size_t batches;
	uint32_t dead; /* jobs */
};

static struct tail tail_of(const struct chubby_dir *root)
{
	struct tail t = {0};

	for (size_t i = 0; i < root->count; i++) {
		uint64_t batch = number_of(&root->entries[i], BATCH_PREFIX, CHUBBY_DIR);

		if (strcmp(root->entries[i].name, "dead") == 0)
			t.dead = root->entries[i].stat.child_count;
		if (batch == 0)
			continue;
		t.batch = batch;
		t.jobs = root->entries[i].stat.child_count;
		t.batches++;
	}
	return t;
}

/* ---- putting -------------------------------------------------------------------------------- */

enum chubby_code queue_directory_check(struct attempt *a, const struct chubby_dir *root)
{
	static const struct {
		const char *file, *recipe;
	} others[] = {{"slots", "a semaphore"}, {"leader", "an election"}, {"left", "a barrier"}};

	if (tail_of(root).batch != 0)
		return CHUBBY_OK;
	for (size_t i = 0; i < root->count; i++) {
		for (size_t k = 0; k < sizeof(others) / sizeof(others[0]); k++) {
			if (root->entries[i].stat.kind == CHUBBY_FILE &&
			    strcmp(root->entries[i].name, others[k].file) == 0)
				return attempt_fail(
					a, CHUBBY_INVALID_ARGUMENT,
					"this directory has the file \"%s\" of %s: take "
					"another path",
					others[k].file, others[k].recipe);
		}
	}
	return CHUBBY_OK;
}

/* Adds the job to the last batch, or to a new one. EXISTS, NOT_FOUND: the list is out of date. */
static enum chubby_code put_behind(struct chubby_queue *q, struct attempt *a, struct tail t,
				   struct chubby_op job, const char *dead, uint64_t *ret_number)
{
	const bool is_new = t.batch == 0 || t.jobs >= BATCH_JOBS;
	struct chubby_op ops[4];
	uint64_t numbers[4] = {0};
	struct chubby_call *call;
	enum chubby_code code;
	char *batch, *prefix;
	size_t count = 0;

	if (is_new && (t.batches >= BATCHES_MAX || t.batch == UINT64_MAX))
		return attempt_fail(a, CHUBBY_RESOURCE_EXHAUSTED,
				    "it is full, with %zu batches of up to %d jobs: let workers "
				    "take some first",
				    t.batches, BATCH_JOBS);
	if (dead == NULL && t.dead >= DEAD_MAX)
		return attempt_fail(a, CHUBBY_RESOURCE_EXHAUSTED,
				    "it is full, with %" PRIu32
				    " dead jobs: retry or remove some first",
				    t.dead);
	batch = batch_path(q, is_new ? t.batch + 1 : t.batch);
	job.path = prefix = mem_format("%s/" JOB_PREFIX, batch);
	if (dead != NULL) {
		ops[count++] = (struct chubby_op){.kind = CHUBBY_GUARD_EXISTS, .path = dead};
		ops[count++] = (struct chubby_op){.kind = CHUBBY_OP_DELETE, .path = dead};
	}
	if (is_new)
		ops[count++] = (struct chubby_op){.kind = CHUBBY_OP_CREATE,
						  .path = batch,
						  .node_kind = CHUBBY_DIR};
	ops[count++] = job;
	code = chubby_multi_start(q->recipe.cell, ops, count, NULL, NULL, &call, &a->error);
	if (code == CHUBBY_OK)
		code = attempt_step(a, call);
	if (code == CHUBBY_OK)
		code = chubby_multi_numbered_finish(call, numbers, NULL, NULL, &a->error);
	if (code == CHUBBY_OK && ret_number != NULL)
		*ret_number = numbers[count - 1];
	free(prefix);
	free(batch);
	return code;
}

enum chubby_code queue_add(struct chubby_queue *q, struct attempt *a, const void *data,
			   size_t size_bytes, const char *dead, uint64_t *ret_number)
{
	const struct chubby_op job = {.kind = CHUBBY_OP_CREATE_NUMBERED,
				      .data = data,
				      .size_bytes = size_bytes};
	struct chubby_handle *directory = NULL;
	enum chubby_code code = step_directory(a, &directory);
	struct chubby_dir root;
	uint64_t tried = 0;

	while (code == CHUBBY_OK && (code = step_list(a, directory, &root)) == CHUBBY_OK) {
		const struct tail t = tail_of(&root);

		code = queue_directory_check(a, &root);
		chubby_dir_free(&root);
		if (code == CHUBBY_OK)
			code = put_behind(q, a, t, job, dead, ret_number);
		if (code != CHUBBY_EXISTS && code != CHUBBY_NOT_FOUND)
			break;
		/* Another client was faster, unless a file has the name of the next batch. */
		if (code == CHUBBY_EXISTS && t.batch + 1 == tried)
			break;
		tried = code == CHUBBY_EXISTS ? t.batch + 1 : 0;
		code = CHUBBY_OK;
	}
	chubby_close_start(directory);
	return code;
}

enum chubby_code chubby_queue_put(struct chubby_queue *q, const void *data, size_t size_bytes,
				  uint64_t *ret_number, struct chubby_error *ret_error)
{
	enum chubby_code code;
	struct attempt a;

	attempt_begin(&a, &q->recipe, -1);
	if (size_bytes > CHUBBY_JOB_MAX_BYTES)
		code = attempt_fail(&a, CHUBBY_TOO_LARGE, "a job may have at most 256 KiB");
	else
		code = queue_add(q, &a, data, size_bytes, NULL, ret_number);
	return attempt_end(&a, code, ret_error);
}

/* ---- going through the jobs ----------------------------------------------------------------- */

#define JOB_NAME_BYTES (sizeof(JOB_PREFIX) - 1 + CHUBBY_NUMBER_DIGITS)

/* Notes the entry in `t`, if it is a record of the job with this number. */
static bool record_note(const struct chubby_dir_entry *e, uint64_t number, struct tries *t)
{
	uint64_t own = 0, count = 0;
	const char *suffix = number_behind(e->name, JOB_PREFIX, &own), *rest;

	if (suffix == NULL || own != number || (size_t)(suffix - e->name) != JOB_NAME_BYTES)
		return false;
	if (strcmp(suffix, TRIES_SUFFIX) == 0) {
		t->has_file = true;
		return true;
	}
	rest = number_behind(suffix, FAILED_SUFFIX, &count);
	if (rest == NULL || rest[0] != '\0' || suffix[strlen(FAILED_SUFFIX)] == '0')
		return false;
	t->has_failed = true;
	t->was_returned = e->stat.size_bytes > 0;
	t->count = count;
	t->failed_unix_ms = e->stat.created_unix_ms;
	return true;
}

/* Returns BUSY unless the cell could not be asked: what cannot be tidied now does no harm. */
static enum chubby_code tidy(struct attempt *a, const struct chubby_op *ops, size_t count)
{
	enum chubby_code code = step_multi(a, ops, count);

	return code == CHUBBY_CANCELLED || code == CHUBBY_UNAVAILABLE ? code : CHUBBY_BUSY;
}

/* Removes the entry if it is a record. Its job was not listed, but may have come between pages. */
static enum chubby_code record_remove(struct attempt *a, const char *path,
				      const struct chubby_dir_entry *e)
{
	struct chubby_op ops[] = {{.kind = CHUBBY_GUARD_ABSENT},
				  {.kind = CHUBBY_OP_DELETE, .path = path}};
	struct tries unused = {0};
	enum chubby_code code;
	uint64_t number = 0;
	char *job;

	if (number_behind(e->name, JOB_PREFIX, &number) == NULL || !record_note(e, number, &unused))
		return CHUBBY_BUSY;
	ops[0].path = job = mem_format("%.*s", (int)(strrchr(path, '.') - path), path);
	code = tidy(a, ops, 2);
	free(job);
	return code;
}

static enum chubby_code batch_walk(struct attempt *a, const char *batch, bool tidies,
				   job_visitor *visit, void *context)
{
	struct chubby_dir jobs;
	enum chubby_code code = step_list_path(a, batch, &jobs);
	size_t i = 0;

	if (code != CHUBBY_OK)
		return code == CHUBBY_NOT_FOUND ? CHUBBY_BUSY : code;
	code = CHUBBY_BUSY;
	while (i < jobs.count && code == CHUBBY_BUSY) {
		const struct chubby_dir_entry *e = &jobs.entries[i++];
		char *path = mem_format("%s/%s", batch, e->name);
		struct listed_job job = {.path = path, .number = job_number_of(e), .entry = e};

		/* By their names, the records follow their job. */
		while (job.number != 0 && i < jobs.count &&
		       strncmp(jobs.entries[i].name, e->name, JOB_NAME_BYTES) == 0)
			(void)record_note(&jobs.entries[i++], job.number, &job.tries);
		if (job.number != 0)
			code = visit(context, &job);
		else if (tidies)
			code = record_remove(a, path, e);
		free(path);
	}
	chubby_dir_free(&jobs);
	return code;
}

enum chubby_code queue_walk(const struct chubby_queue *q, struct attempt *a,
			    const struct chubby_dir *root, bool tidies, job_visitor *visit,
			    void *context)
{
	const uint64_t last = tail_of(root).batch;
	enum chubby_code code = CHUBBY_BUSY;

	for (size_t i = 0; i < root->count && code == CHUBBY_BUSY; i++) {
		uint64_t number = number_of(&root->entries[i], BATCH_PREFIX, CHUBBY_DIR);
		char *batch = batch_path(q, number);
		/* If a job has come meanwhile, the cell refuses, and an event tells of the job. */
		const struct chubby_op removal = {.kind = CHUBBY_OP_DELETE, .path = batch};

		if (number != 0 && root->entries[i].stat.child_count > 0)
			code = batch_walk(a, batch, tidies, visit, context);
		else if (number != 0 && number != last && tidies)
			code = tidy(a, &removal, 1);
		free(batch);
	}
	return code;
}

struct listing {
	chubby_job_callback *on_job;
	void *context;
};

static enum chubby_code job_tell(void *listing, const struct listed_job *job)
{
	const struct listing *l = listing;

	l->on_job(l->context, job->number, job->path, &job->entry->stat);
	return CHUBBY_BUSY;
}

enum chubby_code chubby_queue_list(struct chubby_queue *q, chubby_job_callback *on_job,
				   void *context, struct chubby_error *ret_error)
{
	struct listing l = {on_job, context};
	struct chubby_dir root;
	enum chubby_code code;
	struct attempt a;

	attempt_begin(&a, &q->recipe, -1);
	code = step_list_path(&a, q->recipe.path, &root);
	if (code == CHUBBY_OK) {
		code = queue_walk(q, &a, &root, false, job_tell, &l);
		chubby_dir_free(&root);
	}
	return attempt_end(&a, code == CHUBBY_BUSY ? CHUBBY_OK : code, ret_error);
}
