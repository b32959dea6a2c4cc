#include "replica/report/survey.h"

#include <string.h>

#include "base/clock.h"
#include "replica/board/board_cycles.h"
#include "wire/path.h"

void survey_release(struct survey *s)
{
	cycle_search_free(s->search);
	*s = (struct survey){0};
}

/* Copies the next awaited lock. Returns false if there is none, or the search is full. */
static bool copy_lock(struct survey *s, const struct cell *cell)
{
	const struct node *n = cell_used_lock_after(cell, (struct bytes){s->after, s->after_size},
						    true);
	struct bytes alias;

	if (n == NULL)
		return false;
	alias = path_alias(n->path, n->instance, s->after);
	memmove(s->after, alias.data, alias.size);
	s->after_size = alias.size;
	return cycle_search_add(s->search, cell, n->lock);
}

static enum cycle_step advance(struct survey *s, const struct cell *cell)
{
	struct board_cycle cycle;
	enum cycle_step step;

	if (!s->is_copied) {
		s->is_copied = !copy_lock(s, cell);
		return CYCLE_GOES_ON;
	}
	step = cycle_search_step(s->search, cell, &cycle);
	if (step == CYCLE_FOUND &&
	    (s->found.count++ == 0 || cycle.since_unix_ms < s->found.oldest_unix_ms))
		s->found.oldest_unix_ms = cycle.since_unix_ms;
	return step;
}

void survey_turn(struct survey *s, const struct cell *cell, int64_t now_ns)
{
	struct survey_deadlocks result;
	enum cycle_step step;

	if (now_ns < s->step_at_ns)
		return;
	s->step_at_ns = now_ns + SURVEY_PAUSE_NS;
	if (s->search == NULL)
		s->search = cycle_search_new(clock_wall_unix_ms());
	do
		step = advance(s, cell);
	while (step != CYCLE_WAITS && step != CYCLE_NO_MORE &&
	       clock_now_ns() < now_ns + SURVEY_STEP_NS);
	if (step != CYCLE_NO_MORE)
		return;
	result = s->found;
	result.is_incomplete = !cycle_search_is_whole(s->search);
	survey_release(s);
	s->deadlocks = result;
	s->step_at_ns = now_ns + SURVEY_REST_NS;
}
