/* Reads a queue's directories in pages, so that a worker transfers only the entries it needs. */
#include "recipes/queue.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "api/page.h"
#include "base/check.h"

#define JOB_NAME_BYTES (sizeof(JOB_PREFIX) - 1 + CHUBBY_NUMBER_DIGITS)
#define PAGE_GROWTH 4

enum chubby_code best_effort(enum chubby_code code)
{
	return code == CHUBBY_CANCELLED || code == CHUBBY_UNAVAILABLE ? code : CHUBBY_OK;
}

/* ---- pages ---------------------------------------------------------------------------------- */

struct pager pager_on(struct attempt *a, struct chubby_handle *directory, size_t limit)
{
	return (struct pager){.attempt = a, .directory = directory, .limit = limit};
}

enum chubby_code pager_open(struct pager *p, struct attempt *a, const char *path, size_t limit)
{
	enum chubby_code code;

	*p = (struct pager){.attempt = a, .owns_directory = true, .limit = limit};
	code = step_open(a, path, CHUBBY_READ, NULL, &p->directory);
	return code == CHUBBY_NOT_FOUND ? CHUBBY_OK : code;
}

static void page_clear(struct pager *p)
{
	chubby_dir_free(&p->page);
	p->page = (struct chubby_dir){0};
	p->at = 0;
}

void pager_seek(struct pager *p, const char *prefix, uint64_t number, size_t limit)
{
	page_clear(p);
	/* The tilde sorts after every suffix that a name with this number can have. */
	snprintf(p->after, sizeof(p->after), "%s%020" PRIu64 "~", prefix, number);
	p->limit = limit;
	p->is_last_page = false;
}

static enum chubby_code page_read(struct pager *p)
{
	const uint32_t limit = p->limit < PAGE_MAX ? (uint32_t)p->limit : PAGE_MAX;
	struct attempt *a = p->attempt;
	struct chubby_call *call;
	bool has_more = false;
	enum chubby_code code = dir_page_start(p->directory, p->after, limit, &call, &a->error);

	page_clear(p);
	if (code == CHUBBY_OK)
		code = attempt_step(a, call);
	if (code == CHUBBY_OK) {
		has_more = dir_page_has_more(call);
		code = chubby_read_dir_finish(call, &p->page, &a->error);
	}
	if (p->page.count > 0)
		snprintf(p->after, sizeof(p->after), "%s", p->page.entries[p->page.count - 1].name);
	p->is_last_page = !has_more || p->page.count == 0;
	p->limit = (size_t)limit * PAGE_GROWTH;
	return code == CHUBBY_HANDLE_STALE && p->owns_directory ? CHUBBY_OK : code;
}

enum chubby_code pager_peek(struct pager *p, const struct chubby_dir_entry **ret_entry)
{
	enum chubby_code code = CHUBBY_OK;

	if (p->at == p->page.count && !p->is_last_page && p->directory != NULL)
		code = page_read(p);
	*ret_entry = p->at < p->page.count ? &p->page.entries[p->at] : NULL;
	return code;
}

void pager_close(struct pager *p)
{
	page_clear(p);
	if (p->owns_directory)
		chubby_close_start(p->directory);
	p->directory = NULL;
}

/* ---- batches and jobs ----------------------------------------------------------------------- */

enum chubby_code batch_next(struct pager *root, struct batch *ret_batch)
{
	const struct chubby_dir_entry *e;
	enum chubby_code code;

	*ret_batch = (struct batch){0};
	while ((code = pager_peek(root, &e)) == CHUBBY_OK && e != NULL &&
	       strcmp(e->name, BATCH_PREFIX "~") < 0) {
		root->at++;
		*ret_batch = (struct batch){batch_number_of(e), e->stat.child_count == 0};
		if (ret_batch->number != 0)
			break;
	}
	return code;
}

enum chubby_code jobs_open(struct job_reader *r, struct attempt *a, struct job_id after,
			   size_t limit)
{
	char *path = batch_path(a->recipe->path, after.batch);
	enum chubby_code code;

	*r = (struct job_reader){.batch = after.batch, .last = UINT64_MAX, .tidies = true};
	code = pager_open(&r->pager, a, path, limit);
	if (after.number != 0)
		pager_seek(&r->pager, JOB_PREFIX, after.number, limit);
	free(path);
	return code;
}

/* Returns the number of the job whose name the entry's name begins with, or 0. */
static uint64_t owner_of(const struct chubby_dir_entry *e)
{
	uint64_t number = 0;
	const char *suffix = number_behind(e->name, JOB_PREFIX, &number);

	return suffix != NULL && (size_t)(suffix - e->name) == JOB_NAME_BYTES ? number : 0;
}

/* Notes an entry that belongs to a job in `t`. Returns false if it is not a record. */
static bool record_note(const struct chubby_dir_entry *e, struct tries *t)
{
	const char *suffix = e->name + JOB_NAME_BYTES, *rest;
	uint64_t count = 0;

	if (strcmp(suffix, TRIES_SUFFIX) == 0) {
		t->has_file = true;
		t->begun_unix_ms = e->stat.modified_unix_ms;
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

/* The record's job was not listed, but it may have been created between two pages. */
static enum chubby_code orphan_remove(struct job_reader *r, const struct chubby_dir_entry *e)
{
	struct attempt *a = r->pager.attempt;
	char *job = job_path(a->recipe->path, (struct job_id){r->batch, owner_of(e)});
	char *record = mem_format("%s%s", job, e->name + JOB_NAME_BYTES);
	const struct chubby_op ops[] = {{.kind = CHUBBY_GUARD_ABSENT, .path = job},
					{.kind = CHUBBY_OP_DELETE, .path = record}};
	const enum chubby_code code = best_effort(step_multi(a, ops, 2));

	free(record);
	free(job);
	return code;
}

/* The records sort directly after their job, and the attempt count is the last of them. */
static enum chubby_code records_read(struct pager *p, struct listed_job *job)
{
	const struct chubby_dir_entry *e;
	enum chubby_code code = CHUBBY_OK;

	while (!job->tries.has_file && (code = pager_peek(p, &e)) == CHUBBY_OK && e != NULL &&
	       owner_of(e) == job->id.number) {
		(void)record_note(e, &job->tries);
		p->at++;
	}
	return code;
}

enum chubby_code jobs_next(struct job_reader *r, struct listed_job *ret_job)
{
	const struct chubby_dir_entry *e;
	enum chubby_code code;

	*ret_job = (struct listed_job){0};
	while ((code = pager_peek(&r->pager, &e)) == CHUBBY_OK && e != NULL &&
	       owner_of(e) <= r->last) {
		r->pager.at++;
		if (job_number_of(e) != 0) {
			*ret_job = (struct listed_job){.id = {r->batch, job_number_of(e)},
						       .stat = e->stat};
			return records_read(&r->pager, ret_job);
		}
		if (r->tidies && owner_of(e) != 0 && record_note(e, &(struct tries){0}))
			code = orphan_remove(r, e);
		if (code != CHUBBY_OK)
			break;
	}
	return code;
}

enum chubby_code job_read(struct attempt *a, struct job_id id, struct listed_job *ret_job)
{
	struct job_reader r;
	enum chubby_code code = jobs_open(&r, a, (struct job_id){id.batch, id.number - 1},
					  JOB_NODES);

	r.last = id.number;
	if (code == CHUBBY_OK)
		code = jobs_next(&r, ret_job);
	pager_close(&r.pager);
	return code;
}

void job_list_add(struct job_list *list, const struct listed_job *job)
{
	GROW(list->jobs, list->count, list->room);
	list->jobs[list->count++] = *job;
}

static enum chubby_code batch_walk(struct attempt *a, uint64_t batch, job_visitor *visit,
				   void *context)
{
	struct listed_job job;
	struct job_reader r;
	enum chubby_code code = jobs_open(&r, a, (struct job_id){batch, 0}, PAGE_MAX);

	r.tidies = false;
	while (code == CHUBBY_OK && (code = jobs_next(&r, &job)) == CHUBBY_OK) {
		code = job.id.number != 0 ? visit(context, &job) : CHUBBY_BUSY;
		if (code != CHUBBY_BUSY || job.id.number == 0)
			break;
		code = CHUBBY_OK;
	}
	pager_close(&r.pager);
	return code;
}

enum chubby_code queue_walk(struct attempt *a, job_visitor *visit, void *context)
{
	struct chubby_dir root;
	enum chubby_code code = step_list_path(a, a->recipe->path, &root);

	if (code != CHUBBY_OK)
		return code;
	code = CHUBBY_BUSY;
	for (size_t i = 0; i < root.count && code == CHUBBY_BUSY; i++) {
		const uint64_t batch = batch_number_of(&root.entries[i]);

		if (batch != 0 && root.entries[i].stat.child_count > 0)
			code = batch_walk(a, batch, visit, context);
	}
	chubby_dir_free(&root);
	return code;
}
