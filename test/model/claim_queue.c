/*
 * An explicit-state model of skipping abandoned claims in the queue of one exclusive lock.
 *
 * When a grant expires uncollected, the master proposes to end the following claims that have no
 * open call. Before that entry is applied, time may pass, and callers may return, leave or arrive.
 * The entry must end no claim that is in use, and abandoned claims must not block the lock in turn.
 * A waiter that returns before the claim clock has advanced may lose its place, but never a grant.
 *
 * usage: claim_queue [NAME=NUMBER...], names as in the table `options`. Exit status 1: a violation.
 */
#include <stdbool.h>
#include <stdint.h>
#include <string.h>

#include "search.h"

static int skips = 1;    /* The master proposes the entry. */
static int spares = 1;   /* The master stops at the first claim with an open call. */
static int rechecks = 1; /* The entry stops at a collected claim. */
static int compares = 1; /* The entry stops at a later deadline than the master saw. */
static int numbered = 1; /* The entry stops at a later claim than the master selected. */

static const struct search_option options[] = {
	{"skips", &skips, 1},       {"spares", &spares, 1},     {"rechecks", &rechecks, 1},
	{"compares", &compares, 1}, {"numbered", &numbered, 1}, {NULL, NULL, 0},
};

enum { CLAIMS = 4, WAIT_TICKS = 2, LIFE_TICKS = 1 };

struct claim {
	uint8_t left, is_collected, has_call;
	uint8_t is_selected;       /* Its number is at most the one in the entry. */
	uint8_t may_end, must_end; /* Only the checks read these two. */
};

struct state {
	struct claim queue[CLAIMS]; /* The first one holds the lock. */
	uint8_t count;
	uint8_t entry_count, entry_left, entry_is_old; /* describe the proposed entry, if any */
};

static void drop(struct state *s, int i)
{
	s->count--;
	memmove(&s->queue[i], &s->queue[i + 1], (size_t)(s->count - i) * sizeof(s->queue[0]));
	s->queue[s->count] = (struct claim){0};
}

static void propose(struct state *s)
{
	for (int i = 0; i < s->count && !s->queue[i].has_call; i++)
		s->queue[i].may_end = s->queue[i].must_end = true;
	for (int i = 0; skips && i < s->count && !(spares && s->queue[i].has_call); i++) {
		s->queue[i].is_selected = true;
		s->entry_count++;
		if (s->queue[i].left > s->entry_left)
			s->entry_left = s->queue[i].left;
	}
}

static void entry_applies(struct state s)
{
	const struct claim *first = &s.queue[0];
	bool is_wrong = false;
	int ended = 0;

	for (; ended < s.entry_count && s.count > 0; ended++) {
		if ((rechecks && first->is_collected) || (numbered && !first->is_selected) ||
		    (compares && first->left > s.entry_left))
			break;
		is_wrong |= !first->may_end && first->left > 0;
		drop(&s, 0);
	}
	s.entry_count = s.entry_left = s.entry_is_old = 0;
	for (int i = 0; i < s.count; i++)
		s.queue[i].is_selected = s.queue[i].may_end = false;
	if (ended > 0 && !first->must_end)
		propose(&s);
	search_visit(&s, "the entry ends %d claims", ended);
	if (is_wrong)
		search_violation("a claim that is in use is skipped");
}

static void time_passes(struct state s)
{
	for (int i = 0; i < s.count; i++)
		s.queue[i].left -= s.queue[i].left > 0;
	s.entry_left -= s.entry_left > 0;
	s.entry_is_old = s.entry_count > 0;
	search_visit(&s, "time passes");
	if (s.entry_count == 0 && s.queue[0].must_end)
		search_violation("abandoned claims block the lock one after another");
}

static void request_applies(struct state s, int i)
{
	struct claim *k = &s.queue[i];

	s.count += i == s.count;
	k->is_collected = i == 0;
	k->has_call = i > 0;
	k->left = i == 0 ? LIFE_TICKS : WAIT_TICKS;
	if (k->is_collected || s.entry_is_old)
		k->may_end = false;
	for (int behind = i; behind < s.count; behind++)
		s.queue[behind].must_end = false;
	search_visit(&s, "the caller at %d claims", i);
}

static void call_ends(struct state s, int i)
{
	s.queue[i].has_call = false;
	search_visit(&s, "the call at %d ends", i);
}

static void claim_ends(struct state s, int i, bool expires)
{
	const bool was_uncollected_grant = i == 0 && !s.queue[0].is_collected;

	drop(&s, i);
	if (expires && was_uncollected_grant)
		propose(&s);
	search_visit(&s, "the claim at %d %s", i, expires ? "expires" : "is released");
}

static void expand(const void *state)
{
	const struct state *s = state;

	time_passes(*s);
	if (s->entry_count > 0)
		entry_applies(*s);
	if (s->count < CLAIMS)
		request_applies(*s, s->count);
	for (int i = 0; i < s->count; i++) {
		request_applies(*s, i);
		call_ends(*s, i);
		claim_ends(*s, i, false);
		/* The master has only one undecided entry that ends claims. */
		if (s->queue[i].left == 0 && s->entry_count == 0)
			claim_ends(*s, i, true);
	}
}

/* A grant ends the held call, and the caller must send another request to collect it. */
static void normalize(void *state)
{
	struct state *s = state;

	s->queue[0].has_call = false;
}

int main(int argc, char **argv)
{
	const struct search_model model = {options, sizeof(struct state), expand, normalize};

	return search_main(&model, argc, argv);
}
