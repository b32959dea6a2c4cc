/* Lists the dead jobs of a queue, puts them back, and removes jobs, for operators. */
#include "recipes/queue.h"

#include <inttypes.h>
#include <string.h>

#include "base/check.h"

#define RESTORE_TRIES 32
#define INDEX_NAME "backoff"

enum chubby_code chubby_queue_list_dead(struct chubby_queue *q, chubby_job_callback *on_job,
					void *context, struct chubby_error *ret_error)
{
	char *directory = mem_format("%s/dead", q->recipe.path);
	struct chubby_handle *queue = NULL;
	struct chubby_dir jobs = {0};
	enum chubby_code code;
	struct attempt a;

	attempt_begin(&a, &q->recipe, -1);
	code = step_list_path(&a, directory, &jobs);
	/* No job has died yet, unless the path is wrong. */
	if (code == CHUBBY_NOT_FOUND)
		code = step_open(&a, q->recipe.path, CHUBBY_READ, NULL, &queue);
	for (size_t i = 0; i < jobs.count; i++) {
		const uint64_t number = job_number_of(&jobs.entries[i]);
		char *path = dead_path(q->recipe.path, number);

		if (number != 0)
			on_job(context, number, path, &jobs.entries[i].stat);
		free(path);
	}
	chubby_close_start(queue);
	chubby_dir_free(&jobs);
	free(directory);
	return attempt_end(&a, code, ret_error);
}

/* Infers the batch of a job that has no origin file: the one before the first batch that is newer
 * than the job. That is wrong if the batch after the job's own has been deleted. */
static uint64_t batch_infer(const struct chubby_dir *root, uint64_t number)
{
	uint64_t batch = 0, oldest = UINT64_MAX;

	for (size_t i = root->count; i-- > 0;) {
		const struct chubby_dir_entry *e = &root->entries[i];

		/* A batch that is newer than its successor was recreated for a retried job. */
		if (batch_number_of(e) == 0 || e->stat.instance > oldest)
			continue;
		oldest = e->stat.instance;
		if (oldest <= number)
			return batch != 0 ? batch : batch_number_of(e);
		batch = batch_number_of(e) - 1;
	}
	return batch != 0 ? batch : 1;
}

static bool has_directory(const struct chubby_dir *root, const char *path)
{
	for (size_t i = 0; i < root->count; i++) {
		if (strcmp(root->entries[i].name, strrchr(path, '/') + 1) == 0)
			return root->entries[i].stat.kind == CHUBBY_DIR;
	}
	return false;
}

/* Moves a dead-letter job back to its path. Workers of release 0.5 keep an index of the jobs
 * that they have passed, so the same transaction adds an entry to it, or checks that there is
 * none. */
static enum chubby_code restore_commit(struct attempt *a, const struct chubby_dir *root,
				       struct job_id id, bool has_origin,
				       const struct chubby_contents *contents)
{
	const char *queue = a->recipe->path;
	char *dead = dead_path(queue, id.number), *origin = origin_path(queue, id.number);
	char *batch = batch_path(queue, id.batch), *job = job_path(queue, id);
	char *index = mem_format("%s/" INDEX_NAME, queue);
	char *entry = mem_format("%s/due-%020d-%020" PRIu64 "-%" PRIu64 "-", index, 0, id.number,
				 id.batch);
	struct chubby_op ops[5] = {{.kind = CHUBBY_GUARD_ABSENT, .path = index},
				   {.kind = CHUBBY_OP_DELETE, .path = dead}};
	enum chubby_code code;
	size_t count = 2;

	if (has_directory(root, index))
		ops[0] = (struct chubby_op){.kind = CHUBBY_OP_CREATE_NUMBERED,
					    .path = entry,
					    .data = "\n",
					    .size_bytes = 1};
	if (has_origin)
		ops[count++] = (struct chubby_op){.kind = CHUBBY_OP_DELETE, .path = origin};
	if (!has_directory(root, batch))
		ops[count++] = (struct chubby_op){.kind = CHUBBY_OP_CREATE,
						  .path = batch,
						  .node_kind = CHUBBY_DIR};
	ops[count++] = (struct chubby_op){.kind = CHUBBY_OP_CREATE,
					  .path = job,
					  .data = contents->data,
					  .size_bytes = contents->size_bytes};
	code = step_multi(a, ops, count);
	free(entry);
	free(index);
	free(job);
	free(batch);
	free(origin);
	free(dead);
	return code;
}

/* GUARD_FAILED: the queue has changed since it was read. */
static enum chubby_code restore(struct attempt *a, uint64_t number)
{
	char *dead = dead_path(a->recipe->path, number),
	     *origin = origin_path(a->recipe->path, number);
	struct chubby_contents contents = {0};
	struct chubby_dir root = {0};
	uint64_t batch = 0;
	enum chubby_code code = step_read(a, dead, &contents, NULL);

	if (code == CHUBBY_OK)
		code = number_file_read(a, origin, &batch);
	if (code == CHUBBY_OK)
		code = step_list_path(a, a->recipe->path, &root);
	if (code == CHUBBY_OK) {
		const struct job_id id = {batch != 0 ? batch : batch_infer(&root, number), number};

		code = restore_commit(a, &root, id, batch != 0, &contents);
		if (code == CHUBBY_NOT_FOUND || code == CHUBBY_EXISTS)
			code = CHUBBY_GUARD_FAILED;
	}
	chubby_dir_free(&root);
	chubby_contents_free(&contents);
	free(origin);
	free(dead);
	return code;
}

enum chubby_code chubby_queue_retry(struct chubby_queue *q, uint64_t number, uint64_t *ret_number,
				    struct chubby_error *ret_error)
{
	enum chubby_code code = CHUBBY_GUARD_FAILED;
	struct attempt a;

	attempt_begin(&a, &q->recipe, -1);
	for (int i = 0; i < RESTORE_TRIES && code == CHUBBY_GUARD_FAILED; i++)
		code = restore(&a, number);
	if (code == CHUBBY_NOT_FOUND)
		code = attempt_fail(&a, CHUBBY_NOT_FOUND, "it has no dead job %" PRIu64, number);
	if (code == CHUBBY_GUARD_FAILED)
		code = attempt_fail(&a, CHUBBY_EXISTS,
				    "cannot restore job %" PRIu64
				    ": remove the file that has the name of the job, "
				    "of its batch, or \"" INDEX_NAME "\"",
				    number);
	if (code == CHUBBY_OK && ret_number != NULL)
		*ret_number = number;
	return attempt_end(&a, code, ret_error);
}

struct removal {
	struct attempt *attempt;
	uint64_t number;
};

/* Workers only try the lock of a job. So who waits for it comes before all of them. The next worker
 * removes the job's records. */
static enum chubby_code job_remove(void *removal, const struct listed_job *job)
{
	const struct removal *r = removal;
	struct chubby_op op = {.kind = CHUBBY_OP_DELETE};
	struct attempt *a = r->attempt;
	struct chubby_handle *lock = NULL;
	enum chubby_code code;
	char *path;

	if (job->id.number != r->number)
		return CHUBBY_BUSY;
	op.path = path = job_path(a->recipe->path, job->id);
	while ((code = step_multi(a, &op, 1)) == CHUBBY_LOCK_HELD) {
		chubby_close_start(lock);
		lock = NULL;
		code = step_open(a, path, CHUBBY_WRITE, NULL, &lock);
		if (code == CHUBBY_OK)
			code = wait_lock(a, lock, 0);
		if (code != CHUBBY_OK)
			break;
	}
	chubby_close_start(lock);
	free(path);
	return code == CHUBBY_HANDLE_STALE ? CHUBBY_NOT_FOUND : code;
}

static enum chubby_code living_remove(struct attempt *a, uint64_t number)
{
	struct removal r = {a, number};
	const enum chubby_code code = queue_walk(a, &(struct walk){job_remove, &r, false});

	return code == CHUBBY_BUSY ? CHUBBY_NOT_FOUND : code;
}

static enum chubby_code dead_remove(struct attempt *a, uint64_t number)
{
	char *dead = dead_path(a->recipe->path, number),
	     *origin = origin_path(a->recipe->path, number);
	const struct chubby_op ops[] = {{.kind = CHUBBY_OP_DELETE, .path = dead},
					{.kind = CHUBBY_OP_DELETE, .path = origin}};
	enum chubby_code code = step_multi(a, ops, 2);

	if (code == CHUBBY_NOT_FOUND)
		code = step_multi(a, ops, 1);
	free(origin);
	free(dead);
	return code;
}

enum chubby_code chubby_queue_remove(struct chubby_queue *q, uint64_t number, int64_t wait_ms,
				     struct chubby_error *ret_error)
{
	enum chubby_code code;
	struct attempt a;

	attempt_begin(&a, &q->recipe, wait_ms);
	code = dead_remove(&a, number);
	if (code == CHUBBY_NOT_FOUND)
		code = living_remove(&a, number);
	/* The job may have died meanwhile. */
	if (code == CHUBBY_NOT_FOUND)
		code = dead_remove(&a, number);
	if (code == CHUBBY_NOT_FOUND)
		(void)attempt_fail(&a, code, "it has no job %" PRIu64, number);
	if (code == CHUBBY_DEADLINE_EXCEEDED)
		(void)attempt_fail(&a, code, "a worker still has job %" PRIu64, number);
	return attempt_end(&a, code, ret_error);
}
