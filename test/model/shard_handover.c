/*
 * An explicit-state model of shard handovers and of "Step aside" in docs/recipes/node-layouts.md.
 *
 * Three workers share one shard, which is assigned to the member with the lowest number. Each
 * worker is healthy, always fails, or is of release 0.4. Workers learn of membership changes late,
 * and may leave for good at any time.
 *
 * A current member must not hand over the shard unless somebody has requested it. Stepping aside
 * alone must not empty the group. When all workers are idle, the assigned member must hold the
 * shard, that member may be failing only if all are, and nobody stays outside an empty group.
 *
 * usage: shard_handover [NAME=NUMBER...], names as in `options`. Exit status 1: a violation.
 */
#include <stdbool.h>
#include <stdint.h>

#include "search.h"

static int keeps = 1;     /* A holder keeps a reassigned shard until it is requested. */
static int earlier = 1;   /* A new watch reports the existing waiters. */
static int yields = 1;    /* A failing worker steps aside. */
static int announces = 1; /* It creates its file before it lists the others. */
static int stays = 1;     /* It stays if all members are failing. */
static int returns = 1;   /* It returns when the group is empty. */

static const struct search_option options[] = {
	{"keeps", &keeps, 1},   {"earlier", &earlier, 1},
	{"yields", &yields, 1}, {"announces", &announces, 1},
	{"stays", &stays, 1},   {"returns", &returns, 1},
	{NULL, NULL, 0},
};

enum { WORKERS = 3 };
enum { UNBORN, HEALTHY, SICK, OLD, GONE };

struct worker {
	uint8_t kind;
	uint8_t view;     /* the members in its last listing, one bit each */
	uint8_t position; /* 1 for the lock's holder, larger for its waiters, otherwise 0 */
	uint8_t is_watching, has_event, has_failed, has_decided;
};

struct state {
	struct worker workers[WORKERS];
	uint8_t members, failing, length, has_departure;
};

static bool is_assigned(int members, int i)
{
	return (members & -members) == 1 << i;
}

static void lock_leave(struct state *s, struct worker *w)
{
	const uint8_t position = w->position;

	w->position = w->is_watching = w->has_event = 0;
	for (int i = 0; position > 0 && i < WORKERS; i++)
		s->workers[i].position -= s->workers[i].position > position;
	s->length -= position > 0;
}

static void group_leave(struct state *s, int i, uint8_t kind)
{
	lock_leave(s, &s->workers[i]);
	s->workers[i] = (struct worker){.kind = kind};
	s->members &= (uint8_t) ~(1 << i);
}

/* These three functions return false if the worker has no such step to take. */
static bool lock_acts(struct state s, int i)
{
	struct worker *w = &s.workers[i];
	const bool is_protected = w->position == 1 && w->kind != OLD && !w->has_event;

	if (is_assigned(w->view, i) == (w->position > 0))
		return false;
	if (w->position == 0) {
		w->position = ++s.length;
		for (int j = 0; j < WORKERS; j++)
			s.workers[j].has_event |= s.workers[j].is_watching;
		search_visit(&s, "worker %d requests the shard", i);
	} else if (!is_protected || !keeps) {
		lock_leave(&s, w);
		search_visit(&s, "worker %d gives up the shard", i);
		if (is_protected && s.length == 0)
			search_violation("the shard has no successor");
	} else if (!w->is_watching) {
		w->is_watching = true;
		w->has_event = earlier && s.length > 1;
		search_visit(&s, "worker %d watches for a successor", i);
	} else {
		return false;
	}
	return true;
}

static bool sickness_acts(struct state s, int i)
{
	struct worker *w = &s.workers[i];
	const uint8_t own = (uint8_t)(1 << i);

	if (w->has_decided) {
		s.failing |= own;
		group_leave(&s, i, SICK);
		search_visit(&s, "worker %d steps aside", i);
		if (s.members == 0 && !s.has_departure)
			search_violation("all workers have stepped aside");
	} else if (w->kind == SICK && w->position == 1 && !w->has_failed) {
		w->has_failed = true;
		s.failing |= announces ? own : 0;
		lock_leave(&s, w);
		search_visit(&s, "worker %d keeps failing", i);
	} else if (yields && w->has_failed && (!stays || (w->view & ~s.failing & ~own) != 0)) {
		w->has_decided = true;
		search_visit(&s, "worker %d decides to step aside", i);
	} else {
		return false;
	}
	return true;
}

static bool listing_acts(struct state s, int i)
{
	if (s.workers[i].view == s.members)
		return false;
	s.workers[i].view = s.members;
	search_visit(&s, "worker %d lists the members", i);
	return true;
}

static void worker_becomes(struct state s, int i, uint8_t kind)
{
	static const char *const steps[] = {[HEALTHY] = "joins",
					    [SICK] = "joins, and will fail",
					    [OLD] = "of release 0.4 joins",
					    [GONE] = "leaves"};

	group_leave(&s, i, kind);
	s.failing &= (uint8_t) ~(1 << i);
	s.members |= (uint8_t)((kind != GONE) << i);
	s.has_departure |= kind == GONE;
	search_visit(&s, "worker %d %s", i, steps[kind]);
}

static const char *idle_fault(const struct state *s)
{
	for (int i = 0; i < WORKERS; i++) {
		const struct worker *w = &s->workers[i];

		if (w->kind == SICK && s->members == 0)
			return "a worker stays outside an empty group";
		if (!is_assigned(s->members, i))
			continue;
		if (w->position != 1)
			return "the assigned worker never gets the shard";
		if (w->kind == SICK && (s->members & ~s->failing & ~(1 << i)) != 0)
			return "a failing worker keeps the shard from another";
	}
	return NULL;
}

static void expand(const void *state)
{
	const struct state *s = state;
	bool is_busy = false;

	for (int i = 0; i < WORKERS; i++) {
		if (s->members & 1 << i) {
			is_busy |= listing_acts(*s, i);
			is_busy |= lock_acts(*s, i);
			is_busy |= sickness_acts(*s, i);
			worker_becomes(*s, i, GONE);
		} else if (s->workers[i].kind == SICK) {
			/* The backoff may end at any time, but the group must not depend on it. */
			worker_becomes(*s, i, SICK);
			is_busy |= returns && s->members == 0;
		} else if (s->workers[i].kind == UNBORN) {
			for (int kind = HEALTHY; kind <= OLD; kind++)
				worker_becomes(*s, i, (uint8_t)kind);
		}
	}
	if (!is_busy && idle_fault(s) != NULL) {
		search_visit(s, "all workers are idle");
		search_violation(idle_fault(s));
	}
}

static void normalize(void *state)
{
	struct state *s = state;

	for (int i = 0; i < WORKERS; i++) {
		if (is_assigned(s->workers[i].view, i))
			s->workers[i].is_watching = s->workers[i].has_event = false;
	}
}

int main(int argc, char **argv)
{
	const struct search_model model = {options, sizeof(struct state), expand, normalize};

	return search_main(&model, argc, argv);
}
