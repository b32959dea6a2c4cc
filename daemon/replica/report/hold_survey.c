#include "replica/report/hold_survey.h"

#include <string.h>

#include "base/check.h"

/* Leaders and the workers of a shard group keep their locks for as long as they run. */
static bool is_held_by_design(const struct cell *cell, const struct node *n, struct bytes path)
{
	return cell_lock_has_leader(cell, n) || slot_group_lock_is_internal(cell, path) ||
	       (slot_group_by_name(path) == SLOT_GROUP_SHARDS &&
		cell_slot_group(cell, path_directory(path)) == SLOT_GROUP_SHARDS);
}

static void note_hold(struct hold_survey *s, const struct cell *cell, const struct node *n,
		      struct bytes path, int64_t now_unix_ms)
{
	int64_t held_ms;

	if (n == NULL || n->lock == NULL || n->lock->holder_count == 0)
		return;
	held_ms = now_unix_ms - n->lock->holders[0].since_unix_ms;
	if (held_ms > s->found_ms && !is_held_by_design(cell, n, path))
		s->found_ms = held_ms;
}

/* Visits the directory's own lock, or the next one below it. Returns false if there is none. */
static bool visit_next(struct hold_survey *s, const struct cell *cell, struct bytes directory,
		       int64_t now_unix_ms)
{
	const size_t prefix_size = directory.size + (directory.size > 1);
	const struct node *n;
	struct bytes path;

	if (s->after_size == 0) {
		CHECK(prefix_size <= sizeof(s->after));
		note_hold(s, cell, cell_node_at(cell, directory), directory, now_unix_ms);
		memcpy(s->after, directory.data, directory.size);
		s->after[prefix_size - 1] = '/';
		s->after_size = prefix_size;
		return true;
	}
	n = cell_used_lock_after(cell, (struct bytes){s->after, s->after_size}, false);
	if (n == NULL || n->path.size < prefix_size ||
	    memcmp(n->path.data, directory.data, directory.size) != 0 ||
	    n->path.data[prefix_size - 1] != '/')
		return false;
	path = path_alias(n->path, n->instance, s->after);
	note_hold(s, cell, n, path, now_unix_ms);
	memmove(s->after, path.data, path.size);
	s->after_size = path.size;
	return true;
}

void hold_survey_turn(struct hold_survey *s, const struct cell *cell,
		      const struct directory_list *directories, int64_t now_unix_ms)
{
	if (s->directory == directories->count)
		s->directory = 0;
	for (uint32_t i = 0; i < HOLD_SURVEY_STEPS && s->directory < directories->count; i++) {
		if (visit_next(s, cell, directories->paths[s->directory], now_unix_ms))
			continue;
		s->longest_ms[s->directory++] = s->found_ms;
		s->found_ms = 0;
		s->after_size = 0;
	}
}
