#include "replica/report/wait_survey.h"

#include <stdlib.h>
#include <string.h>

#include "base/check.h"

void wait_survey_release(struct wait_survey *s)
{
	free(s->setting);
	*s = (struct wait_survey){0};
}

static bool is_at_or_below(struct bytes path, struct bytes directory)
{
	return path.size >= directory.size &&
	       memcmp(path.data, directory.data, directory.size) == 0 &&
	       (directory.size == 1 || path.size == directory.size ||
		path.data[directory.size] == '/');
}

static void note_wait(struct wait_survey *s, struct bytes path, int64_t waited_ms)
{
	struct wait_totals *t = &s->pass.totals;

	t->longest_ms = time_later(t->longest_ms, waited_ms);
	for (uint32_t i = 0; i < s->directories.count; i++) {
		if (is_at_or_below(path, s->directories.paths[i]))
			t->longest_below_ms[i] = time_later(t->longest_below_ms[i], waited_ms);
	}
}

static void visit_line(void *context, const struct census_line *line)
{
	struct wait_survey *s = context;

	if (line->is_queue) {
		s->pass.totals.queue_waiters += line->waiter_count;
		return;
	}
	s->pass.totals.semaphore_waiters += line->waiter_count;
	note_wait(s, line->path, line->longest_wait_ms);
}

/* Returns the number of steps that it took. */
static uint32_t visit_next_lock(struct wait_survey *s, const struct cell *cell, int64_t now_unix_ms)
{
	struct wait_pass *p = &s->pass;
	const struct node *n = cell_used_lock_after(cell, (struct bytes){p->after, p->after_size},
						    true);
	struct bytes alias;
	uint32_t standbys, steps = 1;

	if (n == NULL) {
		p->has_all_locks = true;
		return 1;
	}
	alias = path_alias(n->path, n->instance, p->after);
	memmove(p->after, alias.data, alias.size);
	p->after_size = alias.size;
	standbys = cell_standby_count(cell, n, &steps);
	if (standbys < n->lock->waiter_count)
		note_wait(s, n->path,
			  now_unix_ms - lock_waiter_at(n->lock, standbys)->since_unix_ms);
	return steps;
}

void wait_survey_turn(struct wait_survey *s, const struct cell *cell, const struct master *m,
		      const char *setting, int64_t now_unix_ms)
{
	setting = setting != NULL ? setting : "";
	if (s->setting == NULL || strcmp(s->setting, setting) != 0) {
		wait_survey_release(s);
		s->setting = mem_strdup(setting);
		CHECK(directory_list_parse(s->setting, &s->directories) == NULL);
	}
	if (m == NULL || !master_serving(m)) {
		s->totals = (struct wait_totals){0};
		s->pass = (struct wait_pass){0};
		s->holds = (struct hold_survey){0};
		return;
	}
	hold_survey_turn(&s->holds, cell, &s->directories, now_unix_ms);
	for (uint32_t steps = 0; steps < WAIT_SURVEY_STEPS && !s->pass.has_all_locks;)
		steps += visit_next_lock(s, cell, now_unix_ms);
	if (master_census(m, &s->pass.census, WAIT_SURVEY_STEPS, visit_line, s) &&
	    s->pass.has_all_locks) {
		s->totals = s->pass.totals;
		s->pass = (struct wait_pass){0};
	}
}
