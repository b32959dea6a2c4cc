/*
 * An explicit-state model of a semaphore whose count changes (libchubby/recipes/semaphore.c).
 *
 * A user locks a slot and then reads the count. A user of an earlier version enters if the file
 * begins with the number that it names. After a reduction the file begins with 0, until a
 * listing shows that all slots beyond the count are free. A new user enters if its slot is within
 * the count. While the file begins with 0, a listing must also show no more taken slots than the
 * count. Listings read one slot at a time.
 *
 * It is a violation if a user enters and more are inside than every count since it locked its slot
 * has allowed.
 *
 * usage: slots [NAME=NUMBER...], names as in the table `options`. Exit status 1: a violation.
 */
#include "search.h"

#include <stdbool.h>
#include <stdint.h>

enum { SLOTS_MAX = 4, CHANGES_MAX = 6 };

static int slots = 3, changes = 4;
/* The rule, and what goes wrong without one of its parts. */
static int closes = 1;  /* 0: a smaller count is shown to earlier versions at once */
static int counts = 1;  /* 0: a new user does not count the taken slots */
static int rereads = 1; /* 0: a new user may rely on a count from before it had its slot */
static int waits = 1;   /* 0: the file is reopened although a slot beyond the count is taken */
static int guards = 1;  /* 0: it is reopened although the count has changed since the listing */

static const struct search_option options[] = {
	{"slots", &slots, SLOTS_MAX}, {"changes", &changes, CHANGES_MAX},
	{"closes", &closes, 1},       {"counts", &counts, 1},
	{"rereads", &rereads, 1},     {"waits", &waits, 1},
	{"guards", &guards, 1},       {0},
};

enum phase { FREE, LOCKED, COUNTING, INSIDE };

/* A slot and its user. Any user may lock any slot, since it may know an outdated count. */
struct slot {
	uint8_t phase;
	uint8_t allowed;            /* the largest count since it was locked */
	uint8_t count, next, taken; /* the count that the user has read, and its listing */
};

struct state {
	struct slot slots[SLOTS_MAX];
	uint8_t count, is_closed, changes;
	/* The client that reopens the file. */
	uint8_t reopens_with, next, is_outdated;
};

static void normalize(void *state)
{
	struct state *s = state;

	for (int i = 0; i < slots; i++) {
		if (s->slots[i].phase == FREE || s->slots[i].phase == INSIDE)
			s->slots[i] = (struct slot){.phase = s->slots[i].phase};
	}
	if (s->reopens_with == 0)
		s->next = s->is_outdated = 0;
}

static void enters(const struct state *now, int i, const char *who)
{
	struct state s = *now;
	int inside = 0;

	s.slots[i].phase = INSIDE;
	for (int k = 0; k < slots; k++)
		inside += s.slots[k].phase == INSIDE;
	search_visit(&s, "%s user enters slot %d", who, i + 1);
	if (inside > now->slots[i].allowed)
		search_violation("too many are inside");
}

static void reads(const struct state *now, int i)
{
	const int most = rereads ? now->count : slots;

	/* An earlier version must name the present count. No user lists the slots in this case. */
	if (!now->is_closed && i < now->count)
		enters(now, i, "a");
	for (int count = now->count; count <= most && (now->is_closed || !rereads); count++) {
		struct state s = *now;

		s.slots[i].phase = COUNTING;
		s.slots[i].count = (uint8_t)count;
		if (i < count)
			search_visit(&s, "the user of slot %d relies on count %d", i + 1, count);
	}
}

static void user_steps(const struct state *now, int i)
{
	struct state s = *now;
	struct slot *u = &s.slots[i];

	if (u->phase == FREE) {
		*u = (struct slot){.phase = LOCKED, .allowed = s.count};
		search_visit(&s, "slot %d is locked", i + 1);
		return;
	}
	u->phase = FREE;
	search_visit(&s, "slot %d is released", i + 1);
	s = *now;
	if (u->phase == LOCKED) {
		reads(now, i);
	} else if (u->phase == COUNTING && counts && u->next < slots) {
		u->taken += s.slots[u->next++].phase != FREE;
		search_visit(&s, "the user of slot %d lists slot %d", i + 1, u->next);
	} else if (u->phase == COUNTING && u->taken <= u->count) {
		enters(now, i, "a new");
	}
}

static void resizes(const struct state *now, int count)
{
	struct state s = *now;

	if (s.changes++ == changes)
		return;
	s.is_closed = closes && (s.is_closed || count < s.count);
	s.count = (uint8_t)count;
	s.is_outdated = 1;
	for (int i = 0; i < slots; i++) {
		if (s.slots[i].allowed < count)
			s.slots[i].allowed = s.count;
	}
	search_visit(&s, "the count becomes %d", count);
}

static void reopens(const struct state *now)
{
	struct state s = *now;

	if (s.reopens_with == 0 && s.is_closed) {
		s.reopens_with = s.next = s.count;
		search_visit(&s, "a client reads the closed file");
	} else if (s.reopens_with != 0 && s.next < slots) {
		if (s.slots[s.next++].phase != FREE && waits)
			s.reopens_with = 0;
		search_visit(&s, "that client lists slot %d", s.next);
	} else if (s.reopens_with != 0) {
		if (!s.is_outdated || !guards) {
			s.count = s.reopens_with;
			s.is_closed = false;
		}
		s.reopens_with = 0;
		search_visit(&s, "that client tries to reopen the file");
	}
}

static void expand(const void *state)
{
	const struct state *now = state;

	for (int i = 0; i < slots; i++) {
		resizes(now, i + 1);
		if (now->count != 0)
			user_steps(now, i);
	}
	reopens(now);
}

int main(int argc, char **argv)
{
	const struct search_model model = {options, sizeof(struct state), expand, normalize};

	return search_main(&model, argc, argv);
}
