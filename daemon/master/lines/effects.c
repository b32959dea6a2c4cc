/* Tells each line what the applied entries have done to its nodes. */
#include "master/lines/line.h"

static bool is_named(struct bytes path, const char *name)
{
	return bytes_equal(path_last(path), bytes_of_text(name));
}

/* `is_over` says that the node's lock has become free, or that the node is gone. */
static void slots_changed(struct master *m, struct bytes path, bool is_over)
{
	const uint32_t slot = slot_of_name(path_last(path));
	struct line *l = slot != 0 || is_named(path, SLOTS_NAME)
				 ? line_find(&m->lines, LINE_OF_SLOTS, path_directory(path))
				 : NULL;

	if (l == NULL)
		return;
	if (is_over)
		offer_end(m, offer_find(l, (struct job_id){.number = slot}));
	line_wake(&m->lines, l);
}

static void job_changed(struct master *m, struct bytes path, bool is_over)
{
	const struct bytes batch_path = path_directory(path);
	const struct job_id id = {batch_of_name(path_last(batch_path)),
				  job_of_record(path_last(path))};
	struct line *l = id.batch != 0 && id.number != 0
				 ? line_find(&m->lines, LINE_OF_JOBS, path_directory(batch_path))
				 : NULL;
	const struct node *batch;

	if (l == NULL)
		return;
	if (is_over && job_of_name(path_last(path)) != 0)
		offer_end(m, offer_find(l, id));
	job_index_update(m->cell, l, id);
	batch = cell_node_at(m->cell, batch_path);
	if (batch != NULL && batch->child_count == 0)
		job_index_note_batches(l->jobs);
	line_wake(&m->lines, l);
}

static void queue_changed(struct master *m, struct bytes path)
{
	const bool is_policy = is_named(path, RETRIES_NAME);
	struct line *l = is_policy || batch_of_name(path_last(path)) != 0
				 ? line_find(&m->lines, LINE_OF_JOBS, path_directory(path))
				 : NULL;

	if (l == NULL)
		return;
	if (is_policy)
		job_index_restart(&m->lines, l);
	job_index_note_batches(l->jobs);
	line_wake(&m->lines, l);
}

/* An older client has stopped waiting, or the directory is gone. */
static void directory_changed(struct master *m, struct bytes path, struct grant ended)
{
	for (int kind = 0; kind < LINE_KINDS; kind++) {
		struct line *l = line_find(&m->lines, (enum line_kind)kind, path);

		if (l == NULL)
			continue;
		if (ended.revision.n == l->passed.revision.n && ended.index == l->passed.index)
			offer_end(m, l->kept_for_older);
		line_wake(&m->lines, l);
	}
}

static void effect_seen(struct master *m, const struct effect *e)
{
	const bool frees = e->kind == EFFECT_HOLD_ENDED || e->kind == EFFECT_LOCK_DELAY_ENDED ||
			   e->kind == EFFECT_WAIT_ENDED;
	const bool is_over = frees || e->kind == EFFECT_NODE_DELETED;
	const struct node *n = frees ? cell_node(m->cell, e->instance) : NULL;
	const struct bytes path = n != NULL ? n->path : e->path;

	if (frees ? n == NULL
		  : e->kind != EFFECT_NODE_CREATED && e->kind != EFFECT_NODE_CHANGED && !is_over)
		return;
	slots_changed(m, path, is_over);
	job_changed(m, path, is_over);
	if (!frees)
		queue_changed(m, path);
	if (is_over)
		directory_changed(m, path, e->grant);
}

void lines_applied(struct master *m, const struct outcome *outcome)
{
	if (m->lines.by_path[LINE_OF_SLOTS] == NULL && m->lines.by_path[LINE_OF_JOBS] == NULL)
		return;
	for (uint32_t i = 0; i < outcome->effect_count; i++)
		effect_seen(m, &outcome->effects[i]);
}
