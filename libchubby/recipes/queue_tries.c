/* The tries of a queue's jobs: their records, and the settings for pauses and for the limit. */
#include "recipes/queue.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/check.h"

/* How long a take that has failed waits for the cell to undo its attempt. It covers a failover. */
#define UNDO_MS 15000
#define RETURNED_TEXT "returned\n"
#define RETURNS_MAX UINT64_C(999) /* a full cell accepts only short records */
#define TRIES_TEXT_BYTES 48

/* ---- the settings --------------------------------------------------------------------------- */

/* NOLINTNEXTLINE(misc-redundant-expression): the point is that the two are equal */
_Static_assert(CHUBBY_QUEUE_PAUSE_DEFAULT == RETRIES_PAUSE_DEFAULT &&
		       CHUBBY_QUEUE_MAX_PAUSE_MS == RETRIES_PAUSE_MAX_MS,
	       "the header and the file have different pauses");

static struct bytes contents_view(const struct chubby_contents *file)
{
	return (struct bytes){(const uint8_t *)file->data, file->size_bytes};
}

enum chubby_code retries_read(struct attempt *a, const char *queue, struct retries *ret_retries)
{
	char *path = mem_format("%s/retries", queue);
	struct chubby_contents file = {0};
	enum chubby_code code = step_read(a, path, &file, NULL);

	if (code == CHUBBY_NOT_FOUND) {
		*ret_retries = (struct retries){.pause_ms = CHUBBY_QUEUE_PAUSE_DEFAULT};
		code = CHUBBY_OK;
	} else if (code == CHUBBY_OK && !retries_parse(contents_view(&file), ret_retries)) {
		code = attempt_fail(
			a, CHUBBY_INVALID_ARGUMENT,
			"the file \"retries\" of the queue has no valid settings: remove it");
	}
	chubby_contents_free(&file);
	free(path);
	return code;
}

static enum chubby_code directory_ensure(struct attempt *a, const char *queue, const char *name)
{
	char *path = mem_format("%s/%s", queue, name);
	struct chubby_handle *h = NULL;
	const enum chubby_code code = step_open(a, path,
						CHUBBY_READ | CHUBBY_CREATE | CHUBBY_DIRECTORY,
						NULL, &h);

	chubby_close_start(h);
	free(path);
	return code;
}

static enum chubby_code retries_write(struct attempt *a, const struct retries *r)
{
	char *path = mem_format("%s/retries", a->recipe->path), text[40];
	struct chubby_op op = {.kind = CHUBBY_OP_WRITE, .path = path, .data = text};
	struct chubby_handle *directory = NULL, *file = NULL;
	struct chubby_dir root = {0};
	enum chubby_code code = step_directory(a, &directory);

	if (r->pause_ms == CHUBBY_QUEUE_PAUSE_DEFAULT)
		snprintf(text, sizeof(text), "%" PRIu32 "\n", r->max_tries);
	else
		snprintf(text, sizeof(text), "%" PRIu32 " %" PRId64 "\n", r->max_tries,
			 r->pause_ms);
	op.size_bytes = strlen(text);
	if (code == CHUBBY_OK)
		code = step_list(a, directory, &root);
	if (code == CHUBBY_OK)
		code = queue_directory_check(a, &root);
	if (code == CHUBBY_OK)
		code = step_open(a, path, CHUBBY_WRITE | CHUBBY_CREATE, text, &file);
	if (code == CHUBBY_OK)
		code = step_multi(a, &op, 1);
	/* The cell may be full by the time that the first job is dead-lettered. */
	if (code == CHUBBY_OK && r->max_tries != 0)
		code = best_effort(directory_ensure(a, a->recipe->path, "origins"));
	chubby_dir_free(&root);
	chubby_close_start(file);
	chubby_close_start(directory);
	free(path);
	return code;
}

enum chubby_code chubby_queue_set_retries(struct chubby_queue *q, uint32_t max_tries,
					  int64_t pause_ms, struct chubby_error *ret_error)
{
	enum chubby_code code;
	struct attempt a;

	attempt_begin(&a, &q->recipe, -1);
	if (pause_ms < CHUBBY_QUEUE_PAUSE_DEFAULT || pause_ms > CHUBBY_QUEUE_MAX_PAUSE_MS)
		code = attempt_fail(&a, CHUBBY_INVALID_ARGUMENT,
				    "pause_ms: want 0 to 7 days, or -1 for the default");
	else
		code = retries_write(&a, &(struct retries){max_tries, pause_ms});
	return attempt_end(&a, code, ret_error);
}

enum chubby_code chubby_queue_get_retries(struct chubby_queue *q, uint32_t *ret_max_tries,
					  int64_t *ret_pause_ms, struct chubby_error *ret_error)
{
	struct retries r = {0};
	enum chubby_code code;
	struct attempt a;

	attempt_begin(&a, &q->recipe, -1);
	code = retries_read(&a, q->recipe.path, &r);
	if (code == CHUBBY_OK) {
		*ret_max_tries = r.max_tries;
		*ret_pause_ms = r.pause_ms;
	}
	return attempt_end(&a, code, ret_error);
}

/* ---- the records of a job ------------------------------------------------------------------- */

enum chubby_code number_file_read(struct attempt *a, const char *path, uint64_t *ret_number)
{
	struct chubby_contents file = {0};
	enum chubby_code code = step_read(a, path, &file, NULL);
	uint64_t number = 0;

	if (code == CHUBBY_OK)
		(void)number_behind(file.data, "", &number);
	chubby_contents_free(&file);
	if (code != CHUBBY_OK && code != CHUBBY_NOT_FOUND)
		return code;
	*ret_number = number;
	return CHUBBY_OK;
}

enum chubby_code tries_read(struct attempt *a, const char *job, struct tries *tries)
{
	char *path = mem_format("%s" TRIES_SUFFIX, job);
	struct chubby_contents file = {0};
	const enum chubby_code code = step_read(a, path, &file, NULL);

	tries_note_contents(tries, contents_view(&file));
	chubby_contents_free(&file);
	free(path);
	return code == CHUBBY_NOT_FOUND ? CHUBBY_OK : code;
}

enum chubby_code chubby_queue_get_tries(struct chubby_queue *q, const char *path,
					uint64_t *ret_tries, struct chubby_error *ret_error)
{
	struct tries tries = {0};
	enum chubby_code code;
	struct attempt a;

	attempt_begin(&a, &q->recipe, -1);
	code = tries_read(&a, path, &tries);
	if (code == CHUBBY_OK)
		*ret_tries = tries.count;
	return attempt_end(&a, code, ret_error);
}

/* The number of returns follows only if there was one. Earlier releases ignore it. */
static void tries_format(uint64_t count, uint64_t returns, char ret_text[TRIES_TEXT_BYTES])
{
	if (returns == 0)
		snprintf(ret_text, TRIES_TEXT_BYTES, "%" PRIu64 "\n", count);
	else
		snprintf(ret_text, TRIES_TEXT_BYTES, "%" PRIu64 " %" PRIu64 "\n", count,
			 returns < RETURNS_MAX ? returns : RETURNS_MAX);
}

/* One multi that changes a job. */
struct change {
	struct chubby_op ops[8];
	size_t count;
	char *tries, *failed; /* owned; the paths of the records */
};

static void change_add(struct change *c, enum chubby_op_kind kind, const char *path,
		       const void *data, size_t size_bytes)
{
	CHECK(c->count < sizeof(c->ops) / sizeof(c->ops[0]));
	c->ops[c->count++] = (struct chubby_op){.kind = kind,
						.path = path,
						.data = data,
						.size_bytes = size_bytes};
}

/* Begins with the guards: the job was listed before it was locked. */
static void change_begin(struct change *c, const struct chubby_job *job)
{
	const struct tries *t = &job->tries;

	*c = (struct change){
		.ops = {{.kind = CHUBBY_GUARD_HOLDER, .handle = job->lock}},
		.count = 1,
		.tries = mem_format("%s" TRIES_SUFFIX, job->recipe.path),
		.failed = mem_format("%s" FAILED_SUFFIX "%" PRIu64, job->recipe.path, t->count),
	};
	change_add(c, t->has_file ? CHUBBY_GUARD_EXISTS : CHUBBY_GUARD_ABSENT, c->tries, NULL, 0);
	change_add(c, t->has_failed ? CHUBBY_GUARD_EXISTS : CHUBBY_GUARD_ABSENT, c->failed, NULL,
		   0);
}

static void change_delete_job(struct change *c, const struct chubby_job *job)
{
	c->ops[c->count++] = (struct chubby_op){.kind = CHUBBY_OP_DELETE, .handle = job->lock};
	if (job->tries.has_file)
		change_add(c, CHUBBY_OP_DELETE, c->tries, NULL, 0);
	if (job->tries.has_failed)
		change_add(c, CHUBBY_OP_DELETE, c->failed, NULL, 0);
}

static enum chubby_code change_end(struct attempt *a, struct change *c)
{
	enum chubby_code code = step_multi(a, c->ops, c->count);

	free(c->tries);
	free(c->failed);
	return code == CHUBBY_HANDLE_STALE ? CHUBBY_GUARD_FAILED : code;
}

/* Without the record of the previous failure, the next worker would assume a crash. */
static enum chubby_code count_restore(struct attempt *a, const struct chubby_job *job,
				      bool with_record)
{
	const uint64_t count = job->tries.count - 1;
	char *failed = mem_format("%s" FAILED_SUFFIX "%" PRIu64, job->recipe.path, count);
	enum chubby_code code;
	struct change c;
	char text[TRIES_TEXT_BYTES];

	tries_format(count, job->tries.returns, text);
	change_begin(&c, job);
	if (count == 0 && job->tries.returns == 0)
		change_add(&c, CHUBBY_OP_DELETE, c.tries, NULL, 0);
	else
		change_add(&c, CHUBBY_OP_WRITE, c.tries, text, strlen(text));
	if (count > 0 && with_record)
		change_add(&c, CHUBBY_OP_CREATE, failed, RETURNED_TEXT, strlen(RETURNED_TEXT));
	code = change_end(a, &c);
	free(failed);
	return code;
}

static enum chubby_code attempt_restore(struct attempt *a, const struct chubby_job *job)
{
	const enum chubby_code code = count_restore(a, job, true);

	/* In a full cell the job repeats its last backoff, but still regains the attempt. */
	return code == CHUBBY_STORAGE_FULL ? count_restore(a, job, false) : code;
}

enum chubby_code try_return(struct attempt *a, struct chubby_job *job, bool was_handled)
{
	job->tries.returns += was_handled ? 1 : 0;
	return attempt_restore(a, job);
}

/* Undoes an attempt that the cell may have counted. If it has not, the count stays as it is. The
 * job has its own recipe, so cancelling the queue does not interrupt this. */
static void try_undo(struct chubby_job *job)
{
	struct attempt a;

	attempt_begin(&a, &job->recipe, UNDO_MS);
	(void)attempt_end(&a, attempt_restore(&a, job), NULL);
}

enum chubby_code try_begin(struct attempt *a, struct chubby_job *job)
{
	const struct tries next = {.count = job->tries.count + 1,
				   .returns = job->tries.returns,
				   .has_file = true};
	enum chubby_code code;
	struct change c;
	char text[TRIES_TEXT_BYTES];

	tries_format(next.count, next.returns, text);
	change_begin(&c, job);
	change_add(&c, job->tries.has_file ? CHUBBY_OP_WRITE : CHUBBY_OP_CREATE, c.tries, text,
		   strlen(text));
	if (job->tries.has_failed)
		change_add(&c, CHUBBY_OP_DELETE, c.failed, NULL, 0);
	code = change_end(a, &c);
	job->tries = next;
	if (code == CHUBBY_CANCELLED || code == CHUBBY_UNAVAILABLE ||
	    code == CHUBBY_OUTCOME_UNKNOWN || code == CHUBBY_DEADLINE_EXCEEDED)
		try_undo(job);
	return code;
}

static enum chubby_code dead_letter_commit(struct attempt *a, struct chubby_job *job,
					   bool with_origin)
{
	char *path = dead_path(job->queue_path, job->id.number);
	char *origin = origin_path(job->queue_path, job->id.number), batch[24];
	enum chubby_code code;
	struct change c;

	snprintf(batch, sizeof(batch), "%" PRIu64 "\n", job->id.batch);
	change_begin(&c, job);
	change_delete_job(&c, job);
	change_add(&c, CHUBBY_OP_CREATE, path, job->contents.data, job->contents.size_bytes);
	if (with_origin)
		change_add(&c, CHUBBY_OP_CREATE, origin, batch, strlen(batch));
	code = change_end(a, &c);
	free(origin);
	free(path);
	return code;
}

/* The origin file is smaller than the attempt count that it replaces, so a full cell accepts it.
 * If its directory cannot be created, the queue must still drain. */
static enum chubby_code move_to_dead(struct attempt *a, struct chubby_job *job)
{
	enum chubby_code code = directory_ensure(a, job->queue_path, DEAD_NAME);

	if (code != CHUBBY_OK)
		return code;
	code = directory_ensure(a, job->queue_path, "origins");
	if (code == CHUBBY_OK)
		code = dead_letter_commit(a, job, true);
	if (code == CHUBBY_STORAGE_FULL || code == CHUBBY_EXISTS)
		code = dead_letter_commit(a, job, false);
	return code;
}

enum chubby_code try_fail(struct attempt *a, struct chubby_job *job, const struct retries *r)
{
	enum chubby_code code;
	struct change c;

	if (retries_are_used_up(r, job->tries.count))
		return move_to_dead(a, job);
	change_begin(&c, job);
	change_add(&c, CHUBBY_OP_CREATE, c.failed, NULL, 0);
	code = change_end(a, &c);
	job->tries.has_failed = code == CHUBBY_OK;
	return code;
}

enum chubby_code try_finish(struct attempt *a, struct chubby_job *job)
{
	const struct chubby_op alone[] = {
		{.kind = CHUBBY_GUARD_HOLDER, .handle = job->lock},
		{.kind = CHUBBY_OP_DELETE, .handle = job->lock},
	};
	enum chubby_code code;
	struct change c;

	change_begin(&c, job);
	change_delete_job(&c, job);
	code = change_end(a, &c);
	/* `chubby rm -r` removes the records of a job that it cannot remove. */
	if (code == CHUBBY_GUARD_FAILED || code == CHUBBY_LOCK_HELD)
		code = step_multi(a, alone, 2);
	return code == CHUBBY_HANDLE_STALE ? CHUBBY_GUARD_FAILED : code;
}
