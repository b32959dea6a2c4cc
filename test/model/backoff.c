/*
 * A model of a queue's backoff index (libchubby/recipes/queue_index.h). It checks that a worker
 * which trusts the index can reach every job that is due.
 *
 * New workers (`workers`) maintain the index. Each reads and commits separately, and may stall or
 * crash in between. Attempts are those of release 0.4: they fail, finish or dead-letter a job
 * without touching the index. Producers of 0.4 may add a job to any batch, as after a stall. An
 * operator retries jobs, changes the retry policy, and removes the index file by file.
 *
 * Setting an option to 0 removes a rule:
 *
 *   running   the cursor also indexes the jobs that it passes which are not in backoff
 *   restores  a retry adds an entry
 *   unique    the name of an entry is never used again
 *   guarded   moving the cursor fails if it is not the one that the scan started from
 *   marks     each batch has its own mark
 *   audits    workers read the batches before the cursor, above their marks
 *   policy    workers do not use an index that was built for another retry policy
 *   active    an index is invalid without the file that is removed first
 */
#include <stdbool.h>
#include <stdint.h>
#include <string.h>

#include "search.h"

#define JOBS 2
#define BATCHES 2
#define WORKERS 2
#define ENTRIES 2 /* for each job */

static int running = 1, restores = 1, unique = 1, guarded = 1, marks = 1, audits = 1, policy = 1,
	   active = 1;
static int workers = 1;
static const struct search_option options[] = {
	{"workers", &workers, WORKERS}, {"running", &running, 1},
	{"restores", &restores, 1},     {"unique", &unique, 1},
	{"guarded", &guarded, 1},       {"marks", &marks, 1},
	{"audits", &audits, 1},         {"policy", &policy, 1},
	{"active", &active, 1},         {0},
};

/* The state of a job, and what an entry or a worker believes about it. */
enum { ABSENT, DUE, LATER, DEAD };
enum { IDLE, ADVANCING, REPAIRING };

struct worker {
	uint8_t step, job, entry, seen[JOBS];
};

struct due_index {
	uint8_t exists, is_being_removed, has_no_pause, cursor, mark[BATCHES],
		entries[JOBS][ENTRIES];
};

struct state {
	uint8_t added, job[JOBS], batch[JOBS], has_no_pause;
	struct due_index index;
	struct worker workers[WORKERS];
};

static bool is_trusted(const struct state *s)
{
	return s->index.exists && !(active && s->index.is_being_removed) &&
	       !(policy && s->index.has_no_pause != s->has_no_pause);
}

static uint8_t job_read(const struct state *s, int j, bool has_no_pause)
{
	if (s->job[j] == DEAD)
		return ABSENT;
	return s->job[j] == LATER && has_no_pause ? DUE : s->job[j];
}

static bool is_above_mark(const struct state *s, int j)
{
	return j >= s->index.mark[marks ? s->batch[j] : 0];
}

static void visit(const struct state *s, const char *step, int j)
{
	search_visit(s, "%s (%d)", step, j);
	for (j = 0; j < JOBS && is_trusted(s); j++) {
		if (job_read(s, j, s->has_no_pause) == DUE &&
		    !(is_above_mark(s, j) && (audits || s->batch[j] >= s->index.cursor)) &&
		    memchr(s->index.entries[j], DUE, ENTRIES) == NULL)
			search_violation("a job is due, but no worker can reach it");
	}
}

/* Returns false if the model has no room for the entry. */
static bool entry_add(struct state *s, int j, uint8_t due)
{
	uint8_t *entry = memchr(s->index.entries[j], ABSENT, ENTRIES);

	if (!unique && memchr(s->index.entries[j], due, ENTRIES) != NULL)
		return true;
	if (entry != NULL)
		*entry = due;
	return entry != NULL;
}

/* Transactions that name a deleted file will fail, so their workers start again. */
static void entry_delete(struct state *s, int j, int e)
{
	s->index.entries[j][e] = ABSENT;
	for (struct worker *w = s->workers; w < s->workers + WORKERS; w++) {
		if (w->step == REPAIRING && w->job == j && w->entry == e)
			*w = (struct worker){0};
	}
}

static void cursor_delete(struct state *s)
{
	for (struct worker *w = s->workers; w < s->workers + WORKERS; w++) {
		if (guarded && w->step == ADVANCING)
			*w = (struct worker){0};
	}
}

static void worker_reads(struct state s, int who, int j)
{
	struct worker *w = &s.workers[who];

	for (int e = 0; e < ENTRIES; e++) {
		*w = (struct worker){REPAIRING, (uint8_t)j, (uint8_t)e, {0}};
		w->seen[j] = job_read(&s, j, s.index.has_no_pause);
		if (s.index.entries[j][e] == DUE && w->seen[j] != DUE)
			visit(&s, "a worker finds an outdated entry", j);
	}
	*w = (struct worker){.step = ADVANCING, .job = (uint8_t)j};
	for (int i = 0; i <= j; i++) {
		if (s.batch[i] == s.batch[j] && is_above_mark(&s, i))
			w->seen[i] = job_read(&s, i, s.index.has_no_pause);
	}
	if (w->seen[j] != ABSENT)
		visit(&s, "a worker scans a batch up to a job", j);
}

static void worker_commits(struct state s, int who)
{
	const struct worker w = s.workers[who];
	const uint8_t batch = s.batch[w.job];

	s.workers[who] = (struct worker){0};
	visit(&s, "a worker crashes", who);
	if (!s.index.exists)
		return;
	if (w.step == REPAIRING) {
		entry_delete(&s, w.job, w.entry);
	} else {
		s.index.mark[marks ? batch : 0] = (uint8_t)(w.job + 1);
		if (batch >= s.index.cursor) {
			s.index.cursor = batch;
			cursor_delete(&s);
		}
	}
	for (int j = 0; j < JOBS; j++) {
		if ((w.seen[j] == LATER || (running && w.seen[j] == DUE)) &&
		    !entry_add(&s, j, w.seen[j]))
			return;
	}
	visit(&s, w.step == REPAIRING ? "the entry is corrected" : "the mark moves", w.job);
}

static void job_changes(struct state s, int j)
{
	if (s.job[j] == DEAD) {
		s.job[j] = DUE;
		if (!restores || !s.index.exists || entry_add(&s, j, DUE))
			visit(&s, "the operator retries a job", j);
	} else if (s.job[j] != ABSENT) {
		s.job[j] = LATER;
		visit(&s, "an attempt fails", j);
		s.job[j] = DEAD;
		visit(&s, "a job is dead-lettered", j);
		s.job[j] = ABSENT;
		visit(&s, "a job is finished or removed", j);
	}
}

/* Every copy of the job's due time is now in the past. */
static void backoff_ends(struct state s, int j)
{
	if (s.job[j] == LATER)
		s.job[j] = DUE;
	for (int e = 0; e < ENTRIES; e++) {
		if (s.index.entries[j][e] == LATER)
			s.index.entries[j][e] = DUE;
	}
	for (int w = 0; w < WORKERS; w++) {
		if (s.workers[w].seen[j] == LATER)
			s.workers[w].seen[j] = DUE;
	}
	visit(&s, "a backoff ends", j);
}

static void index_changes(struct state s)
{
	if (!s.index.exists) {
		s.index = (struct due_index){.exists = true, .has_no_pause = s.has_no_pause};
		visit(&s, "a worker creates the index", 0);
		return;
	}
	s.index.is_being_removed = true;
	for (int j = 0; j < JOBS; j++) {
		for (int e = 0; e < ENTRIES; e++)
			entry_delete(&s, j, e);
		visit(&s, "the removal of the index reaches a job", j);
	}
	cursor_delete(&s);
	s.index = (struct due_index){0};
	visit(&s, "the index is removed", 0);
}

static void expand(const void *state)
{
	const struct state *s = state;
	struct state next = *s;

	next.has_no_pause = !s->has_no_pause;
	visit(&next, "the operator changes the pause", !next.has_no_pause);
	index_changes(*s);
	for (uint8_t batch = 0; batch < BATCHES && s->added < JOBS; batch++) {
		next = *s;
		next.batch[next.added] = batch;
		next.job[next.added++] = DUE;
		visit(&next, "a producer adds a job to a batch", batch);
	}
	for (int j = 0; j < JOBS; j++) {
		job_changes(*s, j);
		backoff_ends(*s, j);
	}
	for (int w = 0; w < workers; w++) {
		if (s->workers[w].step != IDLE)
			worker_commits(*s, w);
		for (int j = 0; j < JOBS && s->workers[w].step == IDLE && s->index.exists; j++)
			worker_reads(*s, w, j);
	}
}

static void normalize(void *state)
{
	struct worker *w = ((struct state *)state)->workers;
	const struct worker first = w[0];

	if (memcmp(&w[0], &w[1], sizeof(first)) < 0) {
		w[0] = w[1];
		w[1] = first;
	}
}

int main(int argc, char **argv)
{
	const struct search_model model = {options, sizeof(struct state), expand, normalize};

	return search_main(&model, argc, argv);
}
