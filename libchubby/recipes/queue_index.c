/* Reads and changes the nodes of a queue's backoff index. */
#include "recipes/queue_index.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/check.h"

/* This file sorts first and is never renamed, so `chubby rm -r` deletes it before any entry. */
#define ACTIVE_NAME "active"
#define CURSOR_PREFIX "at-"
#define ENTRY_PREFIX "due-"
#define MARK_PREFIX "seen-"
#define FIRST_PAGE 3 /* the two files above the entries, and the first entry */
#define CURSOR_OPS 3 /* delete the cursor, create its successor, and leave a mark */

/* ---- names ---------------------------------------------------------------------------------- */

static const char *queue_of(const struct due_index *x)
{
	return x->pager.attempt->recipe->path;
}

static char *cursor_prefix(const char *queue, struct job_id at, const struct retries *r)
{
	return mem_format("%s/" INDEX_NAME "/" CURSOR_PREFIX "%" PRIu64 "-%" PRIu64 "-%" PRIu32
			  "-%" PRId64 "-",
			  queue, at.batch, at.number, r->max_tries, r->pause_ms + 1);
}

static char *entry_prefix(const char *queue, struct job_id id, int64_t due_ms)
{
	return mem_format("%s/" INDEX_NAME "/" ENTRY_PREFIX "%020" PRId64 "-%020" PRIu64 "-%" PRIu64
			  "-",
			  queue, due_ms, id.number, id.batch);
}

/* Appends the number to `prefix`, which it frees. */
static char *with_serial(char *prefix, uint64_t serial)
{
	char *path = mem_format("%s%020" PRIu64, prefix, serial);

	free(prefix);
	return path;
}

static char *mark_path(const struct due_index *x, uint64_t batch)
{
	return mem_format("%s/" INDEX_NAME "/" MARK_PREFIX "%" PRIu64, queue_of(x), batch);
}

/* Parses a name that consists of the prefix and `count` numbers, separated by hyphens. */
static bool fields_parse(const char *name, const char *prefix, uint64_t ret_fields[], size_t count)
{
	for (size_t i = 0; i < count && name != NULL; i++)
		name = number_behind(name, i == 0 ? prefix : "-", &ret_fields[i]);
	return name != NULL && name[0] == '\0';
}

/* ---- transactions --------------------------------------------------------------------------- */

struct edit {
	struct chubby_op ops[CHUBBY_MULTI_MAX_OPS];
	char *paths[CHUBBY_MULTI_MAX_OPS]; /* owned */
	size_t count;
	char mark[24];
	uint64_t last_serial; /* the result of the last operation */
};

/* The cursor and the entries are numbered files. So a name is never used twice, and a full cell
 * does not spend its reserve on them. They have contents, so that `chubby prune` keeps them. */
static struct chubby_op creation(const char *prefix)
{
	return (struct chubby_op){.kind = CHUBBY_OP_CREATE_NUMBERED,
				  .path = prefix,
				  .data = "\n",
				  .size_bytes = 1};
}

struct chubby_op due_entry_creation(const char *queue, struct job_id id, int64_t due_ms,
				    char **ret_path)
{
	*ret_path = entry_prefix(queue, id, due_ms);
	return creation(*ret_path);
}

/* Takes ownership of `path`. */
static struct chubby_op *edit_add(struct edit *e, enum chubby_op_kind kind, char *path)
{
	CHECK(e->count < CHUBBY_MULTI_MAX_OPS);
	e->paths[e->count] = path;
	e->ops[e->count] = kind == CHUBBY_OP_CREATE_NUMBERED
				   ? creation(path)
				   : (struct chubby_op){.kind = kind, .path = path};
	return &e->ops[e->count++];
}

static void edit_mark(struct edit *e, const struct due_index *x, enum chubby_op_kind kind,
		      struct job_id mark)
{
	struct chubby_op *op = edit_add(e, kind, mark_path(x, mark.batch));

	snprintf(e->mark, sizeof(e->mark), "%" PRIu64 "\n", mark.number);
	op->data = e->mark;
	op->size_bytes = strlen(e->mark);
}

static enum chubby_code edit_commit(struct edit *e, struct attempt *a)
{
	uint64_t serials[CHUBBY_MULTI_MAX_OPS] = {0};
	struct chubby_call *call;
	enum chubby_code code = chubby_multi_start(a->recipe->cell, e->ops, e->count, NULL, NULL,
						   &call, &a->error);

	if (code == CHUBBY_OK)
		code = attempt_step(a, call);
	if (code == CHUBBY_OK)
		code = chubby_multi_numbered_finish(call, serials, NULL, NULL, &a->error);
	e->last_serial = serials[e->count - 1];
	while (e->count > 0)
		free(e->paths[--e->count]);
	return code;
}

/* ---- the index as a whole ------------------------------------------------------------------- */

enum chubby_code due_index_create(struct attempt *a, const struct retries *r)
{
	const char *queue = a->recipe->path;
	struct chubby_op *active;
	struct edit e = {0};

	edit_add(&e, CHUBBY_OP_CREATE, mem_format("%s/" INDEX_NAME, queue))->node_kind = CHUBBY_DIR;
	active = edit_add(&e, CHUBBY_OP_CREATE,
			  mem_format("%s/" INDEX_NAME "/" ACTIVE_NAME, queue));
	active->data = "\n";
	active->size_bytes = 1;
	edit_add(&e, CHUBBY_OP_CREATE_NUMBERED, cursor_prefix(queue, (struct job_id){1, 0}, r));
	return edit_commit(&e, a);
}

enum chubby_code due_index_open(struct due_index *x, struct attempt *a)
{
	char *path = mem_format("%s/" INDEX_NAME, a->recipe->path);
	const struct chubby_dir_entry *e = NULL;
	enum chubby_code code;
	uint64_t f[5];

	*x = (struct due_index){0};
	code = pager_open(&x->pager, a, path, FIRST_PAGE);
	if (code == CHUBBY_OK)
		code = pager_peek(&x->pager, &e);
	if (e != NULL)
		e = strcmp(e->name, ACTIVE_NAME) == 0 && x->pager.page.count > 1 ? e + 1 : NULL;
	if (e != NULL && fields_parse(e->name, CURSOR_PREFIX, f, 5) && f[0] != 0 &&
	    f[2] <= UINT32_MAX && f[3] <= INT64_MAX) {
		x->cursor_path = mem_format("%s/%s", path, e->name);
		x->cursor = (struct job_id){f[0], f[1]};
		x->retries = (struct retries){(uint32_t)f[2], (int64_t)f[3] - 1};
	}
	x->pager.limit = FIRST_PAGE;
	free(path);
	return best_effort(code);
}

void due_index_close(struct due_index *x)
{
	pager_close(&x->pager);
	free(x->cursor_path);
	x->cursor_path = NULL;
}

enum chubby_code due_index_check(struct due_index *x, bool *ret_is_valid)
{
	struct pager p = pager_on(x->pager.attempt, x->pager.directory, 1);
	const struct chubby_dir_entry *e;
	const enum chubby_code code = pager_peek(&p, &e);

	*ret_is_valid = e != NULL && strcmp(e->name, ACTIVE_NAME) == 0;
	pager_close(&p);
	return best_effort(code);
}

/* Files that are not part of an index are kept. */
enum chubby_code due_index_drop(struct due_index *x)
{
	struct pager p = pager_on(x->pager.attempt, x->pager.directory, PAGE_MAX);
	const struct chubby_dir_entry *n;
	enum chubby_code code = CHUBBY_OK;
	struct edit e = {0};
	uint64_t f[5];

	while (code == CHUBBY_OK && (code = pager_peek(&p, &n)) == CHUBBY_OK && n != NULL) {
		if (strcmp(n->name, ACTIVE_NAME) == 0 ||
		    fields_parse(n->name, CURSOR_PREFIX, f, 5) ||
		    fields_parse(n->name, ENTRY_PREFIX, f, 4) ||
		    fields_parse(n->name, MARK_PREFIX, f, 1))
			edit_add(&e, CHUBBY_OP_DELETE,
				 mem_format("%s/" INDEX_NAME "/%s", queue_of(x), n->name));
		p.at++;
		if (e.count == CHUBBY_MULTI_MAX_OPS || (e.count > 0 && p.at == p.page.count))
			code = edit_commit(&e, p.attempt);
	}
	if (code == CHUBBY_OK && p.directory != NULL) {
		edit_add(&e, CHUBBY_OP_DELETE, mem_format("%s/" INDEX_NAME, queue_of(x)));
		code = edit_commit(&e, p.attempt);
	}
	pager_close(&p);
	due_index_close(x);
	return best_effort(code);
}

/* ---- entries -------------------------------------------------------------------------------- */

enum chubby_code due_index_peek(struct due_index *x, struct due_entry *ret_entry)
{
	const struct chubby_dir_entry *e;
	enum chubby_code code;
	uint64_t f[4];

	*ret_entry = (struct due_entry){0};
	while ((code = pager_peek(&x->pager, &e)) == CHUBBY_OK && e != NULL &&
	       strcmp(e->name, MARK_PREFIX) < 0) {
		if (fields_parse(e->name, ENTRY_PREFIX, f, 4) && f[0] <= INT64_MAX && f[1] != 0) {
			*ret_entry = (struct due_entry){(int64_t)f[0], {f[2], f[1]}, f[3]};
			break;
		}
		due_index_skip(x);
	}
	return code;
}

void due_index_skip(struct due_index *x)
{
	x->pager.at++;
}

void due_index_seek(struct due_index *x, int64_t after_ms)
{
	pager_seek(&x->pager, ENTRY_PREFIX, (uint64_t)after_ms, 1);
}

static void edit_delete_entry(struct edit *edit, const struct due_index *x,
			      const struct due_entry *e)
{
	edit_add(edit, CHUBBY_OP_DELETE,
		 with_serial(entry_prefix(queue_of(x), e->id, e->due_ms), e->serial));
}

enum chubby_code due_index_move(struct due_index *x, const struct due_entry *e, int64_t due_ms)
{
	struct edit edit = {0};

	edit_delete_entry(&edit, x, e);
	edit_add(&edit, CHUBBY_OP_CREATE_NUMBERED, entry_prefix(queue_of(x), e->id, due_ms));
	return best_effort(edit_commit(&edit, x->pager.attempt));
}

/* If the job has been restored in the meantime, it has received another entry. */
enum chubby_code due_index_remove(struct due_index *x, const struct due_entry *e)
{
	struct edit edit = {0};

	edit_delete_entry(&edit, x, e);
	return best_effort(edit_commit(&edit, x->pager.attempt));
}

/* ---- marks ---------------------------------------------------------------------------------- */

/* A file that was named by hand can have a number that the cell has not reached. As a mark, that
 * number would hide the jobs that are added later. */
static bool can_be_mark(const struct listed_job *job)
{
	return job->id.number <= job->stat.instance;
}

/* Moves the cursor over jobs of one batch. Deleting the old cursor fails if it has moved. */
static enum chubby_code cursor_move(struct due_index *x, const struct listed_job *jobs,
				    size_t count)
{
	const struct job_id to = jobs[count - 1].id;
	enum chubby_code code;
	struct edit e = {0};

	edit_add(&e, CHUBBY_OP_DELETE, mem_strdup(x->cursor_path));
	if (to.batch != x->cursor.batch && x->cursor.number != 0)
		edit_mark(&e, x, CHUBBY_OP_CREATE, x->cursor);
	for (size_t i = 0; i < count; i++)
		edit_add(&e, CHUBBY_OP_CREATE_NUMBERED,
			 entry_prefix(queue_of(x), jobs[i].id, jobs[i].due_ms));
	edit_add(&e, CHUBBY_OP_CREATE_NUMBERED, cursor_prefix(queue_of(x), to, &x->retries));
	code = edit_commit(&e, x->pager.attempt);
	if (code == CHUBBY_OK) {
		free(x->cursor_path);
		x->cursor_path = with_serial(cursor_prefix(queue_of(x), to, &x->retries),
					     e.last_serial);
		x->cursor = to;
	}
	return code;
}

enum chubby_code due_index_advance(struct due_index *x, const struct listed_job *jobs, size_t count)
{
	enum chubby_code code = CHUBBY_OK;

	while (count > 0 && !x->is_read_only) {
		size_t n = 0;

		while (n < count && n < CHUBBY_MULTI_MAX_OPS - CURSOR_OPS &&
		       jobs[n].id.batch == jobs[0].id.batch && can_be_mark(&jobs[n]))
			n++;
		if (n > 0)
			code = cursor_move(x, jobs, n);
		x->is_read_only = n == 0 || code != CHUBBY_OK;
		jobs += n;
		count -= n;
	}
	return best_effort(code);
}

enum chubby_code due_index_mark(struct due_index *x, uint64_t batch, uint64_t *ret_mark)
{
	char *path = mark_path(x, batch);
	const enum chubby_code code = number_file_read(x->pager.attempt, path, ret_mark);

	free(path);
	return code;
}

enum chubby_code due_index_add_late(struct due_index *x, const struct listed_job *job,
				    uint64_t *mark)
{
	enum chubby_code code;
	struct edit e = {0};

	if (x->is_read_only || !can_be_mark(job))
		return CHUBBY_OK;
	edit_add(&e, CHUBBY_GUARD_EXISTS, mem_strdup(x->cursor_path));
	edit_mark(&e, x, *mark != 0 ? CHUBBY_OP_WRITE : CHUBBY_OP_CREATE, job->id);
	edit_add(&e, CHUBBY_OP_CREATE_NUMBERED, entry_prefix(queue_of(x), job->id, job->due_ms));
	code = edit_commit(&e, x->pager.attempt);
	x->is_read_only = code != CHUBBY_OK;
	if (code == CHUBBY_OK)
		*mark = job->id.number;
	return best_effort(code);
}

enum chubby_code due_index_forget_batch(struct due_index *x, uint64_t batch)
{
	struct edit e = {0};

	edit_add(&e, CHUBBY_OP_DELETE, mark_path(x, batch));
	return best_effort(edit_commit(&e, x->pager.attempt));
}
