/* The batches of a queue: adds jobs to them, and goes through them. */
#include "recipes/queue.h"

#include <inttypes.h>
#include <string.h>

#include "base/check.h"

#define BATCH_PREFIX "batch-"
#define JOB_PREFIX "job-"
#define BATCH_JOBS 128
#define BATCHES_MAX 1024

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

static char *batch_path(const struct chubby_queue *q, uint64_t batch)
{
	return mem_format("%s/" BATCH_PREFIX "%0*" PRIu64, q->recipe.path, CHUBBY_NUMBER_DIGITS,
			  batch);
}

struct tail {
	uint64_t batch; /* the last one; 0: there is none */
	uint32_t jobs;  /* in that batch */
	size_t batches;
};

static struct tail tail_of(const struct chubby_dir *root)
{
	struct tail t = {0};

	for (size_t i = 0; i < root->count; i++) {
		uint64_t batch = number_of(&root->entries[i], BATCH_PREFIX, CHUBBY_DIR);

		if (batch != 0)
			t = (struct tail){batch, root->entries[i].stat.child_count, t.batches + 1};
	}
	return t;
}

/* ---- putting -------------------------------------------------------------------------------- */

/* Refuses to begin a queue in a directory that has the files of another recipe. */
static enum chubby_code directory_check(struct attempt *a, const struct chubby_dir *root)
{
	static const struct {
		const char *file, *recipe;
	} others[] = {{"slots", "a semaphore"}, {"leader", "an election"}, {"left", "a barrier"}};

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
				   struct chubby_op job, uint64_t *ret_number)
{
	const bool is_new = t.batch == 0 || t.jobs >= BATCH_JOBS;
	const size_t first = is_new ? 0 : 1;
	struct chubby_op ops[2] = {{.kind = CHUBBY_OP_CREATE, .node_kind = CHUBBY_DIR}, job};
	uint64_t numbers[2] = {0};
	struct chubby_call *call;
	enum chubby_code code;
	char *batch, *prefix;

	if (is_new && (t.batches >= BATCHES_MAX || t.batch == UINT64_MAX))
		return attempt_fail(a, CHUBBY_RESOURCE_EXHAUSTED,
				    "it is full, with %zu batches of up to %d jobs: let workers "
				    "take some first",
				    t.batches, BATCH_JOBS);
	ops[0].path = batch = batch_path(q, is_new ? t.batch + 1 : t.batch);
	ops[1].path = prefix = mem_format("%s/" JOB_PREFIX, batch);
	code = chubby_multi_start(q->recipe.cell, &ops[first], 2 - first, NULL, NULL, &call,
				  &a->error);
	if (code == CHUBBY_OK)
		code = attempt_step(a, call);
	if (code == CHUBBY_OK)
		code = chubby_multi_numbered_finish(call, &numbers[first], NULL, NULL, &a->error);
	if (code == CHUBBY_OK && ret_number != NULL)
		*ret_number = numbers[1];
	free(prefix);
	free(batch);
	return code;
}

enum chubby_code chubby_queue_put(struct chubby_queue *q, const void *data, size_t size_bytes,
				  uint64_t *ret_number, struct chubby_error *ret_error)
{
	const struct chubby_op job = {.kind = CHUBBY_OP_CREATE_NUMBERED,
				      .data = data,
				      .size_bytes = size_bytes};
	struct chubby_handle *directory = NULL;
	struct chubby_dir root;
	enum chubby_code code;
	uint64_t tried = 0;
	struct attempt a;

	attempt_begin(&a, &q->recipe, -1);
	if (size_bytes > CHUBBY_JOB_MAX_BYTES)
		code = attempt_fail(&a, CHUBBY_TOO_LARGE, "a job may have at most 256 KiB");
	else
		code = step_directory(&a, &directory);
	while (code == CHUBBY_OK && (code = step_list(&a, directory, &root)) == CHUBBY_OK) {
		const struct tail t = tail_of(&root);

		code = t.batch == 0 ? directory_check(&a, &root) : CHUBBY_OK;
		chubby_dir_free(&root);
		if (code == CHUBBY_OK)
			code = put_behind(q, &a, t, job, ret_number);
		if (code != CHUBBY_EXISTS && code != CHUBBY_NOT_FOUND)
			break;
		/* Another client was faster, unless a file has the name of the next batch. */
		if (code == CHUBBY_EXISTS && t.batch + 1 == tried)
			break;
		tried = code == CHUBBY_EXISTS ? t.batch + 1 : 0;
		code = CHUBBY_OK;
	}
	chubby_close_start(directory);
	return attempt_end(&a, code, ret_error);
}

/* ---- going through the jobs ----------------------------------------------------------------- */

static enum chubby_code batch_walk(struct attempt *a, const char *batch, job_visitor *visit,
				   void *context)
{
	struct chubby_dir jobs;
	enum chubby_code code = step_list_path(a, batch, &jobs);

	if (code != CHUBBY_OK)
		return code == CHUBBY_NOT_FOUND ? CHUBBY_BUSY : code;
	code = CHUBBY_BUSY;
	for (size_t i = 0; i < jobs.count && code == CHUBBY_BUSY; i++) {
		uint64_t number = number_of(&jobs.entries[i], JOB_PREFIX, CHUBBY_FILE);
		char *path = mem_format("%s/%s", batch, jobs.entries[i].name);

		if (number != 0)
			code = visit(context, path, number, &jobs.entries[i]);
		free(path);
	}
	chubby_dir_free(&jobs);
	return code;
}

/* Removes an empty batch. If a job has come meanwhile, the cell refuses, and an event tells of the
 * job. */
static enum chubby_code batch_remove(struct attempt *a, const char *batch)
{
	const struct chubby_op op = {.kind = CHUBBY_OP_DELETE, .path = batch};
	enum chubby_code code = step_multi(a, &op, 1);

	return code == CHUBBY_CANCELLED || code == CHUBBY_UNAVAILABLE ? code : CHUBBY_BUSY;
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

		if (number != 0 && root->entries[i].stat.child_count > 0)
			code = batch_walk(a, batch, visit, context);
		else if (number != 0 && number != last && tidies)
			code = batch_remove(a, batch);
		free(batch);
	}
	return code;
}

struct listing {
	chubby_job_callback *on_job;
	void *context;
};

static enum chubby_code job_tell(void *listing, const char *path, uint64_t number,
				 const struct chubby_dir_entry *entry)
{
	const struct listing *l = listing;

	l->on_job(l->context, number, path, &entry->stat);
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
