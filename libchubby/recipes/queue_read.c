/* Lists the jobs of a queue with their records, and removes what no job needs any more. */
#include "recipes/queue.h"

#include <string.h>

#include "base/check.h"

enum chubby_code best_effort(enum chubby_code code)
{
	return code == CHUBBY_CANCELLED || code == CHUBBY_UNAVAILABLE ? code : CHUBBY_OK;
}

/* If a job has appeared in the meantime, the cell refuses to delete its batch or its record. */
enum chubby_code litter_remove(struct attempt *a, const char *name)
{
	const char *slash = strchr(name, '/');
	const size_t job_bytes = slash != NULL ? (size_t)(slash + 1 - name) + JOB_NAME_BYTES : 0;
	char *path = mem_format("%s/%s", a->recipe->path, name);
	char *job = mem_format("%s/%.*s", a->recipe->path, (int)job_bytes, name);
	const struct chubby_op ops[] = {{.kind = CHUBBY_GUARD_ABSENT, .path = job},
					{.kind = CHUBBY_OP_DELETE, .path = path}};
	const enum chubby_code code = slash != NULL ? step_multi(a, ops, 2)
						    : step_multi(a, ops + 1, 1);

	free(job);
	free(path);
	return best_effort(code);
}

static bool record_note(const struct chubby_dir_entry *e, uint64_t job, struct tries *t)
{
	const struct bytes name = bytes_of_text(e->name);

	return job != 0 && job_of_record(name) == job &&
	       tries_note_record(t, name, e->stat.size_bytes, e->stat.modified_unix_ms);
}

static enum chubby_code batch_walk(struct attempt *a, const struct chubby_dir_entry *batch,
				   const struct walk *w)
{
	char *path = batch_path(a->recipe->path, batch_number_of(batch));
	struct chubby_dir dir = {0};
	enum chubby_code code = step_list_path(a, path, &dir);

	code = code == CHUBBY_OK || code == CHUBBY_NOT_FOUND ? CHUBBY_BUSY : code;
	for (size_t i = 0; i < dir.count && code == CHUBBY_BUSY; i++) {
		const struct chubby_dir_entry *e = &dir.entries[i];
		struct listed_job job = {{batch_number_of(batch), job_number_of(e)},
					 .stat = e->stat};

		if (job.id.number != 0) {
			/* The records sort directly after their job. */
			while (i + 1 < dir.count &&
			       record_note(&dir.entries[i + 1], job.id.number, &job.tries))
				i++;
			code = w->visit(w->context, &job);
		} else if (w->tidies &&
			   record_note(e, job_of_record(bytes_of_text(e->name)), &job.tries)) {
			char *name = mem_format("%s/%s", batch->name, e->name);

			code = litter_remove(a, name);
			code = code == CHUBBY_OK ? CHUBBY_BUSY : code;
			free(name);
		}
	}
	chubby_dir_free(&dir);
	free(path);
	return code;
}

enum chubby_code queue_walk(struct attempt *a, const struct walk *w)
{
	struct chubby_dir root;
	enum chubby_code code = step_list_path(a, a->recipe->path, &root);

	if (code != CHUBBY_OK)
		return code;
	code = CHUBBY_BUSY;
	for (size_t i = 0; i < root.count && code == CHUBBY_BUSY; i++) {
		const struct chubby_dir_entry *e = &root.entries[i];

		if (batch_number_of(e) == 0)
			continue;
		if (e->stat.child_count > 0) {
			code = batch_walk(a, e, w);
		} else if (w->tidies && i + 1 < root.count && batch_number_of(e + 1) != 0) {
			/* The last batch stays, to keep the batch numbers growing. */
			code = litter_remove(a, e->name);
			code = code == CHUBBY_OK ? CHUBBY_BUSY : code;
		}
	}
	chubby_dir_free(&root);
	return code;
}
