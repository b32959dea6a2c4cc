/*
 * An explicit-state model of "Pass the gate" in docs/recipes/node-layouts.md.
 *
 * A group has one healthy member, which is either current or of release 0.4. A healthy newcomer
 * starts at any time. A bad worker crashes at any step, and restarts under a new name. Time passes
 * only while no live worker has a step to take.
 *
 * A crashed member costs one share until its lease and lock-delay have passed. At most one share
 * may be lost at a time. A crash between the two requests that answer a roll call is not counted:
 * it costs a further share, but requires another worker to join at that instant. The newcomer must
 * join immediately if nobody has crashed, and otherwise by its deadline.
 *
 * usage: shard_gate [NAME=NUMBER...], names as in the table `options`. Exit status 1: a violation.
 */
#include <stdbool.h>
#include <stdint.h>
#include <string.h>

#include "search.h"

static int calls = 1;    /* A new worker first requests the gate exclusively. */
static int delays = 1;   /* Shared holds have the lock-delay. */
static int holds = 1;    /* A worker joins with the shared lock. */
static int answers = 1;  /* Members release the gate when it is wanted. */
static int returns = 1;  /* They then request it again. */
static int limits = 1;   /* The wait has a deadline. */
static int outlasts = 1; /* The deadline includes the lock-delay. */

static const struct search_option options[] = {
	{"calls", &calls, 1},       {"delays", &delays, 1},   {"holds", &holds, 1},
	{"answers", &answers, 1},   {"returns", &returns, 1}, {"limits", &limits, 1},
	{"outlasts", &outlasts, 1}, {NULL, NULL, 0},
};

enum { LEASE = 2, DELAY = 2, DEADLINE = LEASE + DELAY };
enum { FOUNDER, NEWCOMER, BAD, WORKERS = BAD + 3 };
enum { ABSENT, CALLING, BETWEEN, SHARING, WITHOUT_GATE };

struct worker {
	uint8_t phase, is_member, is_granted, waited;
	uint8_t lease_left; /* 0 while the worker is alive */
};

struct state {
	struct worker workers[WORKERS];
	uint8_t line[WORKERS], length; /* the holders of the gate, followed by its waiters */
	uint8_t delay_left, loss_left, has_crashed;
};

static void line_leave(struct state *s, int i)
{
	uint8_t kept[WORKERS] = {0}, length = 0;

	for (int at = 0; at < s->length && at < WORKERS; at++) {
		if (s->line[at] != i)
			kept[length++] = s->line[at];
	}
	memcpy(s->line, kept, sizeof(kept));
	s->length = length;
	s->workers[i].is_granted = false;
}

static void request(struct state *s, int i, uint8_t phase)
{
	line_leave(s, i);
	s->line[s->length++] = (uint8_t)i;
	s->workers[i].phase = phase;
}

/* Grants the gate in FIFO order. The lock-delay of a shared hold blocks only exclusive requests. */
static void normalize(void *state)
{
	struct state *s = state;

	for (int at = 0; at < s->length; at++) {
		struct worker *w = &s->workers[s->line[at]];

		w->is_granted |= w->phase == SHARING || (at == 0 && s->delay_left == 0);
		if (w->phase == CALLING)
			break;
	}
}

/* Returns false if the worker has nothing to do. */
static bool worker_acts(struct state s, int i)
{
	struct worker *w = &s.workers[i];
	const bool is_late = limits && w->waited >= (outlasts ? DEADLINE : LEASE);
	const char *what;

	if (w->phase == CALLING && (w->is_granted || is_late)) {
		line_leave(&s, i);
		w->phase = BETWEEN;
		what = "ends its roll call";
	} else if (w->phase == BETWEEN && !holds && !w->is_member) {
		w->is_member = true;
		w->phase = WITHOUT_GATE;
		what = "joins without the shared lock";
	} else if (w->phase == BETWEEN) {
		request(&s, i, SHARING);
		what = "requests the shared lock";
	} else if (w->phase == SHARING && !w->is_member && (w->is_granted || is_late)) {
		w->is_member = true;
		w->waited = 0;
		what = "joins";
	} else if (answers && w->is_granted && !s.workers[s.line[s.length - 1]].is_granted) {
		line_leave(&s, i);
		w->phase = returns ? BETWEEN : WITHOUT_GATE;
		what = "answers a roll call";
	} else {
		return false;
	}
	search_visit(&s, "worker %d %s", i, what);
	return true;
}

static void worker_starts(struct state s, int i)
{
	request(&s, i, calls ? CALLING : SHARING);
	search_visit(&s, "worker %d starts", i);
}

static void worker_crashes(struct state s, int i)
{
	struct worker *w = &s.workers[i];
	const bool costs = w->is_member && w->phase != BETWEEN, was_lost = s.loss_left > 0;

	w->lease_left = LEASE;
	w->waited = 0;
	s.has_crashed = true;
	if (costs)
		s.loss_left = LEASE + DELAY;
	search_visit(&s, "worker %d crashes", i);
	if (costs && was_lost)
		search_violation("one bad worker costs two shares");
}

static void time_passes(struct state s)
{
	s.delay_left -= s.delay_left > 0;
	s.loss_left -= s.loss_left > 0;
	for (int i = 0; i < WORKERS; i++) {
		struct worker *w = &s.workers[i];

		if (w->lease_left == 0) {
			w->waited += w->phase != ABSENT && !w->is_member && w->waited <= DEADLINE;
		} else if (--w->lease_left == 0) {
			if (delays && w->phase == SHARING && w->is_granted)
				s.delay_left = DELAY;
			line_leave(&s, i);
			*w = (struct worker){0};
		}
	}
	search_visit(&s, "time passes");
	if (s.workers[NEWCOMER].waited > (s.has_crashed ? DEADLINE : 0))
		search_violation("a healthy worker waits too long");
}

static void group_begins(struct state s)
{
	s.workers[FOUNDER] = (struct worker){.phase = WITHOUT_GATE, .is_member = true};
	search_visit(&s, "the first member is of release 0.4");
	request(&s, FOUNDER, SHARING);
	search_visit(&s, "the first member is current");
}

static void expand(const void *state)
{
	const struct state *s = state;
	int running = -1, unused = -1;
	bool is_busy = false;

	if (s->workers[FOUNDER].phase == ABSENT) {
		group_begins(*s);
		return;
	}
	for (int i = 0; i < WORKERS; i++) {
		if (s->workers[i].phase == ABSENT) {
			unused = i;
		} else if (s->workers[i].lease_left == 0) {
			running = i;
			is_busy |= worker_acts(*s, i);
		}
	}
	if (s->workers[NEWCOMER].phase == ABSENT)
		worker_starts(*s, NEWCOMER);
	if (running >= BAD)
		worker_crashes(*s, running);
	else if (unused >= BAD)
		worker_starts(*s, unused);
	if (!is_busy)
		time_passes(*s);
}

int main(int argc, char **argv)
{
	const struct search_model model = {options, sizeof(struct state), expand, normalize};

	return search_main(&model, argc, argv);
}
