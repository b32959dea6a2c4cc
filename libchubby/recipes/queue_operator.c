/* Lists the dead jobs of a queue, puts them back, and removes jobs, for operators. */
#include "recipes/queue.h"

#include <inttypes.h>

#include "base/check.h"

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

enum chubby_code chubby_queue_retry(struct chubby_queue *q, uint64_t number, uint64_t *ret_number,
				    struct chubby_error *ret_error)
{
	char *path = dead_path(q->recipe.path, number);
	struct chubby_contents job = {0};
	enum chubby_code code;
	struct attempt a;

	attempt_begin(&a, &q->recipe, -1);
	code = step_read(&a, path, &job, NULL);
	if (code == CHUBBY_OK)
		code = queue_add(q, &a, job.data, job.size_bytes, path, ret_number);
	if (code == CHUBBY_NOT_FOUND || code == CHUBBY_GUARD_FAILED)
		code = attempt_fail(&a, CHUBBY_NOT_FOUND, "it has no dead job %" PRIu64, number);
	chubby_contents_free(&job);
	free(path);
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
	const struct chubby_op op = {.kind = CHUBBY_OP_DELETE, .path = job->path};
	struct attempt *a = r->attempt;
	struct chubby_handle *lock = NULL;
	enum chubby_code code;

	if (job->number != r->number)
		return CHUBBY_BUSY;
	while ((code = step_multi(a, &op, 1)) == CHUBBY_LOCK_HELD) {
		chubby_close_start(lock);
		lock = NULL;
		code = step_open(a, job->path, CHUBBY_WRITE, NULL, &lock);
		if (code == CHUBBY_OK)
			code = wait_lock(a, lock, 0);
		if (code != CHUBBY_OK)
			break;
	}
	chubby_close_start(lock);
	return code == CHUBBY_HANDLE_STALE ? CHUBBY_NOT_FOUND : code;
}

static enum chubby_code living_remove(struct chubby_queue *q, struct attempt *a, uint64_t number)
{
	struct removal r = {a, number};
	struct chubby_dir root;
	enum chubby_code code = step_list_path(a, q->recipe.path, &root);

	if (code != CHUBBY_OK)
		return code;
	code = queue_walk(q, a, &root, false, job_remove, &r);
	chubby_dir_free(&root);
	return code == CHUBBY_BUSY ? CHUBBY_NOT_FOUND : code;
}

enum chubby_code chubby_queue_remove(struct chubby_queue *q, uint64_t number, int64_t wait_ms,
				     struct chubby_error *ret_error)
{
	char *path = dead_path(q->recipe.path, number);
	const struct chubby_op dead = {.kind = CHUBBY_OP_DELETE, .path = path};
	enum chubby_code code;
	struct attempt a;

	attempt_begin(&a, &q->recipe, wait_ms);
	code = step_multi(&a, &dead, 1);
	if (code == CHUBBY_NOT_FOUND)
		code = living_remove(q, &a, number);
	/* The job may have died meanwhile. */
	if (code == CHUBBY_NOT_FOUND)
		code = step_multi(&a, &dead, 1);
	if (code == CHUBBY_NOT_FOUND)
		(void)attempt_fail(&a, code, "it has no job %" PRIu64, number);
	if (code == CHUBBY_DEADLINE_EXCEEDED)
		(void)attempt_fail(&a, code, "a worker still has job %" PRIu64, number);
	free(path);
	return attempt_end(&a, code, ret_error);
}
