/*
 * An explicit-state model of the master's line for semaphores and queues (daemon/master/lines).
 *
 * Waiters arrive in the order of their numbers. The master offers each free slot to the first
 * waiter, who then tries its lock. Any waiter may stall at any time, and the master may change. One
 * waiter can be a client of an older release, which stands in no line and tries the locks itself.
 *
 * A stalled waiter must never get a lock, or keep a free slot from the others for good. A waiter
 * that is never slow keeps its turn, also across a failover, and so does the older client.
 *
 * usage: offers [NAME=NUMBER...], names as in the table `options`. Exit status 1: a violation.
 */
#include <stdbool.h>
#include <stdint.h>
#include <string.h>

#include "search.h"

enum { WAITERS = 4, SLOTS = 2, NOBODY = 0 };

static int older = 2;    /* This waiter, counted from 1, is the older client. */
static int hints = 1;    /* The master does not lock a slot on behalf of a waiter. */
static int distinct = 1; /* A slot with an open offer is not offered again. */
static int expires = 1;  /* An offer ends after a time. */
static int releases = 1; /* An offer ends when the lock of its slot is released. */
static int ages = 1;     /* A request says how long its client has waited. */
static int gathers = 1;  /* A new master gives the waiters time to return. */
static int yields = 1;   /* The master keeps a slot free when it is the older client's turn. */

static const struct search_option options[] = {
	{"older", &older, WAITERS}, {"hints", &hints, 1},       {"distinct", &distinct, 1},
	{"expires", &expires, 1},   {"releases", &releases, 1}, {"ages", &ages, 1},
	{"gathers", &gathers, 1},   {"yields", &yields, 1},     {NULL, NULL, 0},
};

enum { ABSENT, ASKING, IN_LINE, OFFERED, HOLDS, DONE };

struct state {
	struct waiter {
		uint8_t phase, slot;
		uint8_t is_stalled;
		uint8_t was_slow;  /* It has missed a time limit, or lost a race. */
		uint8_t was_known; /* Some master has had it in line. */
	} waiters[WAITERS];
	uint8_t line[WAITERS];  /* The waiters, counted from 1, in the master's order. */
	uint8_t offer[SLOTS];   /* The waiter for which the master keeps the slot. */
	uint8_t is_held[SLOTS]; /* This is the replicated state. */
	uint8_t is_gathering, failovers;
};

static bool is_older(int i)
{
	return i + 1 == older;
}

static void line_add(struct state *s, int i)
{
	int at = 0;

	while (s->line[at] != NOBODY && (!ages || s->line[at] < i + 1))
		at++;
	memmove(&s->line[at + 1], &s->line[at], (size_t)(WAITERS - 1 - at));
	s->line[at] = (uint8_t)(i + 1);
	s->waiters[i].phase = IN_LINE;
	s->waiters[i].was_known = true;
}

/* Makes all offers that are possible, as the master does after each event. Returns a violation. */
static const char *serve(struct state *s)
{
	for (int slot = 0; slot < SLOTS && !s->is_gathering; slot++) {
		while (!s->is_held[slot] && s->line[0] != NOBODY &&
		       (s->offer[slot] == NOBODY || !distinct)) {
			const int i = s->line[0] - 1;

			memmove(&s->line[0], &s->line[1], WAITERS - 1);
			s->line[WAITERS - 1] = NOBODY;
			if (is_older(i) && !yields)
				continue;
			if (s->offer[slot] != NOBODY)
				return "two waiters compete for one slot";
			for (int k = 0; k < i; k++) {
				const struct waiter *w = &s->waiters[k];

				if (w->was_known && !w->was_slow &&
				    (w->phase == ASKING || w->phase == IN_LINE))
					return "a waiter that is not slow is overtaken";
			}
			s->offer[slot] = (uint8_t)(i + 1);
			s->waiters[i].phase = hints ? OFFERED : HOLDS;
			s->waiters[i].slot = (uint8_t)slot;
			s->is_held[slot] = !hints;
			if (!hints && s->waiters[i].is_stalled)
				return "a stalled waiter gets a lock";
		}
	}
	return NULL;
}

static void visit(struct state s, int i, const char *action)
{
	const char *violation = serve(&s);

	search_visit(&s, "waiter %d %s", i + 1, action);
	for (int slot = 0; slot < SLOTS && violation == NULL && s.line[0] != NOBODY; slot++) {
		const struct waiter *w = s.offer[slot] != NOBODY ? &s.waiters[s.offer[slot] - 1]
								 : NULL;

		if (w != NULL && !s.is_held[slot] && w->phase == DONE && w->slot == slot)
			violation = "a released slot stays unused until its offer expires";
		if (w != NULL && !s.is_held[slot] && w->is_stalled && !expires)
			violation = "a stalled waiter blocks a slot";
	}
	if (violation != NULL)
		search_violation(violation);
}

static void acts(struct state s, int i)
{
	struct waiter *w = &s.waiters[i];

	if (w->phase == ABSENT && (i == 0 || s.waiters[i - 1].was_known)) {
		line_add(&s, i);
		visit(s, i, "arrives");
	} else if (w->phase == ASKING) {
		line_add(&s, i);
		visit(s, i, "asks again");
	} else if (w->phase == OFFERED && s.is_held[w->slot]) {
		w->phase = ASKING;
		w->was_slow = true;
		visit(s, i, "finds its slot locked");
	} else if (w->phase == OFFERED) {
		w->phase = HOLDS;
		s.is_held[w->slot] = true;
		visit(s, i, "locks its slot");
	} else if (w->phase == HOLDS) {
		w->phase = DONE;
		s.is_held[w->slot] = false;
		if (releases)
			s.offer[w->slot] = NOBODY;
		visit(s, i, "releases its slot");
	}
}

static void offer_expires(struct state s, int slot)
{
	const int i = s.offer[slot] - 1;

	s.offer[slot] = NOBODY;
	s.waiters[i].was_slow = true;
	visit(s, i, "lets its offer expire");
}

/* The older client's place is in the replicated state, so the next master knows it. */
static void master_changes(struct state s)
{
	memset(s.line, 0, sizeof(s.line));
	memset(s.offer, 0, sizeof(s.offer));
	for (int i = 0; i < WAITERS; i++) {
		if (s.waiters[i].phase == IN_LINE && is_older(i))
			line_add(&s, i);
		else if (s.waiters[i].phase == IN_LINE)
			s.waiters[i].phase = ASKING;
	}
	s.failovers++;
	s.is_gathering = (uint8_t)gathers;
	visit(s, 0, "sees a new master");
}

static void gathering_ends(struct state s)
{
	for (int i = 0; i < WAITERS; i++)
		s.waiters[i].was_slow |= s.waiters[i].phase == ASKING;
	s.is_gathering = false;
	visit(s, 0, "sees the first offers of the new master");
}

static void expand(const void *state)
{
	const struct state *now = state;

	for (int i = 0; i < WAITERS; i++) {
		struct state s = *now;

		if (s.waiters[i].is_stalled)
			continue;
		acts(s, i);
		s.waiters[i].is_stalled = s.waiters[i].was_slow = true;
		if (s.waiters[i].phase == IN_LINE || s.waiters[i].phase == OFFERED)
			visit(s, i, "stalls");
	}
	for (int slot = 0; slot < SLOTS; slot++) {
		if (now->offer[slot] != NOBODY && expires)
			offer_expires(*now, slot);
	}
	if (now->is_gathering)
		gathering_ends(*now);
	if (now->failovers < 2)
		master_changes(*now);
}

int main(int argc, char **argv)
{
	const struct search_model model = {options, sizeof(struct state), expand, NULL};

	return search_main(&model, argc, argv);
}
