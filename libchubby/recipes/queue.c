/* The batches of a queue: adds jobs to them, and goes through them. */
#include "recipes/queue.h"

#include <inttypes.h>
#include <string.h>

#include "base/check.h"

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
	free(q);
}

/* ---- names ---------------------------------------------------------------------------------- */

uint64_t job_number_of(const struct chubby_dir_entry *e)
{
	return e->stat.kind == CHUBBY_FILE ? job_of_name(bytes_of_text(e->name)) : 0;
}

char *dead_path(const char *queue, uint64_t number)
{
	return mem_format("%s/" DEAD_NAME "/" JOB_PREFIX "%0*" PRIu64, queue, CHUBBY_NUMBER_DIGITS,
			  number);
}

char *origin_path(const char *queue, uint64_t number)
{
	return mem_format("%s/origins/" JOB_PREFIX "%020" PRIu64, queue, number);
}

uint64_t batch_number_of(const struct chubby_dir_entry *e)
{
	return e->stat.kind == CHUBBY_DIR ? batch_of_name(bytes_of_text(e->name)) : 0;
}

char *batch_path(const char *queue, uint64_t batch)
{
	return mem_format("%s/" BATCH_PREFIX "%020" PRIu64, queue, batch);
}

char *job_path(const char *queue, struct job_id id)
{
	return mem_format("%s/" BATCH_PREFIX "%020" PRIu64 "/" JOB_PREFIX "%020" PRIu64, queue,
			  id.batch, id.number);
}

struct tail {
	uint64_t batch; /* the last one; 0: there is none */
	uint32_t jobs;  /* in that batch */
	size_t batches;
	uint32_t dead; /* jobs */
};

static struct tail tail_of(const struct chubby_dir *root)
{
	uint64_t oldest = UINT64_MAX;
	struct tail t = {0};

	for (size_t i = root->count; i-- > 0;) {
		const struct chubby_dir_entry *e = &root->entries[i];

		if (strcmp(e->name, DEAD_NAME) == 0)
			t.dead = e->stat.child_count;
		/* A batch that was recreated for a retried job does not count toward the limit. */
		if (batch_number_of(e) == 0 || e->stat.instance > oldest)
			continue;
		oldest = e->stat.instance;
		if (t.batches++ == 0) {
			t.batch = batch_number_of(e);
			t.jobs = e->stat.child_count;
		}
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

/* Adds the job to the last batch, or to a new one. EXISTS, NOT_FOUND, GUARD_FAILED: the list is
 * out of date. */
static enum chubby_code put_behind(struct chubby_queue *q, struct attempt *a, struct tail t,
				   struct chubby_op job, bool checks_last, uint64_t *ret_number)
{
	const bool is_new = t.batch == 0 || t.jobs >= BATCH_JOBS;
	struct chubby_op ops[4];
	uint64_t numbers[4] = {0};
	struct chubby_call *call;
	enum chubby_code code;
	char *batch, *prefix, *next;
	size_t count = 0;

	if (is_new && (t.batches >= BATCHES_MAX || t.batch == UINT64_MAX))
		return attempt_fail(a, CHUBBY_RESOURCE_EXHAUSTED,
				    "it is full, with %zu batches of up to %d jobs: let workers "
				    "take some first",
				    t.batches, BATCH_JOBS);
	if (t.dead >= DEAD_MAX)
		return attempt_fail(a, CHUBBY_RESOURCE_EXHAUSTED,
				    "it is full, with %" PRIu32
				    " dead jobs: retry or remove some first",
				    t.dead);
	batch = batch_path(q->recipe.path, is_new ? t.batch + 1 : t.batch);
	job.path = prefix = mem_format("%s/" JOB_PREFIX, batch);
	/* A job in an earlier batch would overtake older ones, and workers of 0.5 find it late. */
	next = batch_path(q->recipe.path, t.batch + (is_new ? 2 : 1));
	if (checks_last)
		ops[count++] = (struct chubby_op){.kind = CHUBBY_GUARD_ABSENT, .path = next};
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
	free(next);
	free(prefix);
	free(batch);
	return code;
}

static enum chubby_code queue_add(struct chubby_queue *q, struct attempt *a, const void *data,
				  size_t size_bytes, uint64_t *ret_number)
{
	const struct chubby_op job = {.kind = CHUBBY_OP_CREATE_NUMBERED,
				      .data = data,
				      .size_bytes = size_bytes};
	struct chubby_handle *directory = NULL;
	enum chubby_code code = step_directory(a, &directory);
	struct chubby_dir root;
	uint64_t tried = 0, overtaken = 0;

	while (code == CHUBBY_OK && (code = step_list(a, directory, &root)) == CHUBBY_OK) {
		const struct tail t = tail_of(&root);

		code = queue_directory_check(a, &root);
		chubby_dir_free(&root);
		if (code == CHUBBY_OK)
			code = put_behind(q, a, t, job, t.batch + 1 != overtaken, ret_number);
		if (code == CHUBBY_GUARD_FAILED)
			overtaken = t.batch + 1;
		else if (code != CHUBBY_EXISTS && code != CHUBBY_NOT_FOUND)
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
		code = queue_add(q, &a, data, size_bytes, ret_number);
	return attempt_end(&a, code, ret_error);
}

/* ---- going through the jobs ----------------------------------------------------------------- */

struct job_list {
	struct listed_job *jobs; /* owned */
	size_t count, room;
};

static enum chubby_code job_collect(void *context, const struct listed_job *job)
{
	struct job_list *list = context;

	GROW(list->jobs, list->count, list->room);
	list->jobs[list->count++] = *job;
	return CHUBBY_BUSY;
}

/* A job that was restored from the dead-letter list has an old name, but a new file. */
static int oldest_first(const void *left, const void *right)
{
	const struct listed_job *a = left, *b = right;

	return (a->stat.instance > b->stat.instance) - (a->stat.instance < b->stat.instance);
}

enum chubby_code chubby_queue_list(struct chubby_queue *q, chubby_job_callback *on_job,
				   void *context, struct chubby_error *ret_error)
{
	struct job_list all = {0};
	enum chubby_code code;
	struct attempt a;

	attempt_begin(&a, &q->recipe, -1);
	code = queue_walk(&a, &(struct walk){job_collect, &all, false});
	if (all.count > 0)
		qsort(all.jobs, all.count, sizeof(all.jobs[0]), oldest_first);
	for (size_t i = 0; i < all.count; i++) {
		char *path = job_path(q->recipe.path, all.jobs[i].id);

		on_job(context, all.jobs[i].id.number, path, &all.jobs[i].stat);
		free(path);
	}
	free(all.jobs);
	return attempt_end(&a, code == CHUBBY_BUSY ? CHUBBY_OK : code, ret_error);
}
