/*
 * An explicit-state model of the ways to the verdict "two histories", which stops the cell
 * (daemon/paxos/recovery/contradiction.c). The verdict is a violation unless two values were
 * chosen.
 *
 * The model has one slot and a few ballots. Each message may be late, doubled or lost. A replica
 * that knows the slot as chosen compares its value with that of every other replica that knows it:
 * this stands for the checksum in heartbeats, for the logs of peers and for the lineage of states.
 * It also compares its value with that of an ACCEPT, and keeps a difference until the watermark of
 * that very ballot covers the slot.
 *
 * usage: verdict [NAME=NUMBER...], names as in the table `options`. Exit status 1: a violation.
 * Acceptors are interchangeable, so the trace does not name them.
 */
#include "search.h"

#include <stdbool.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

enum { ACCEPTORS_MAX = 5, BALLOTS_MAX = 4 };

static int acceptors = 5, ballots = 3;
static int forgets = 0; /* so many disks go back to their beginning, and nobody notices */
/* The rule, and what goes wrong without one of its parts. */
static int waits = 1;   /* 0: an ACCEPT is enough, unless it is older than the replica's own row */
static int ballot = 1;  /* 0: the watermark of any ballot is enough */
static int resigns = 1; /* 0: a master whose value has lost goes on sending its watermark */

static const struct search_option options[] = {
	{"acceptors", &acceptors, ACCEPTORS_MAX},
	{"ballots", &ballots, BALLOTS_MAX},
	{"forgets", &forgets, ACCEPTORS_MAX},
	{"waits", &waits, 1},
	{"ballot", &ballot, 1},
	{"resigns", &resigns, 1},
	{0},
};

/* Ballots count from 1; 0: none. A value is named by the ballot that had it first. */
struct acceptor {
	uint8_t promised;
	uint8_t row;      /* the ballot in its log, which may be older than the one that chose */
	uint8_t known;    /* the value that it knows as chosen */
	uint8_t disputed; /* the ballot that proposed another value */
	uint8_t promises, acceptances; /* bits: the ballots that count its answers */
};

struct ballot {
	uint8_t reported; /* the highest ballot in the promises */
	uint8_t value;    /* 0: it is not elected */
	uint8_t known;    /* the value that its watermark stands for; 0: it is below the slot */
};

struct state {
	struct acceptor a[ACCEPTORS_MAX];
	struct ballot b[BALLOTS_MAX + 1];
	uint8_t chosen; /* bits: values that a majority has acknowledged in one ballot */
	uint8_t forgets;
};

static int compare(const void *a, const void *b)
{
	return memcmp(a, b, sizeof(struct acceptor));
}

static void normalize(void *state)
{
	struct state *s = state;

	for (int b = 1; b <= ballots; b++) {
		for (int a = 0; a < acceptors && s->b[b].value != 0; a++) {
			s->a[a].promises &= (uint8_t) ~(1 << b);
			if (s->b[b].known != 0)
				s->a[a].acceptances &= (uint8_t) ~(1 << b);
		}
		if (s->b[b].value != 0)
			s->b[b].reported = 0;
	}
	qsort(s->a, (size_t)acceptors, sizeof(s->a[0]), compare);
}

static void verdict(const struct state *s, const char *why)
{
	if (__builtin_popcount(s->chosen) == 1)
		search_violation(why);
}

static bool has_majority(const struct state *s, int b, bool accepted)
{
	int count = 0;

	for (int a = 0; a < acceptors; a++)
		count += (accepted ? s->a[a].acceptances : s->a[a].promises) >> b & 1;
	return count > acceptors / 2;
}

/* A candidate that hears of a chosen slot learns it, and proposes nothing there. */
static void promises(const struct state *now, int a, int b)
{
	struct state s = *now;
	struct acceptor *r = &s.a[a];

	if (b <= r->promised)
		return;
	r->promised = (uint8_t)b;
	search_visit(&s, "promises %d, unheard", b);
	if (r->known != 0 || s.b[b].value != 0)
		return;
	r->promises |= (uint8_t)(1 << b);
	if (s.b[b].reported < r->row)
		s.b[b].reported = r->row;
	if (has_majority(&s, b, false))
		s.b[b].value = s.b[b].reported != 0 ? s.b[s.b[b].reported].value : (uint8_t)b;
	search_visit(&s, "promises %d%s", b, s.b[b].value != 0 ? ": elected" : "");
}

static void accepts(const struct state *now, int a, int b)
{
	struct state s = *now;
	struct acceptor *r = &s.a[a];

	if (s.b[b].value == 0 || b < r->promised)
		return;
	r->promised = (uint8_t)b;
	if (r->known != 0 && r->known != s.b[b].value) {
		r->disputed = (uint8_t)b;
		search_visit(&s, "disputes ballot %d", b);
		if (!waits && b >= r->row)
			verdict(&s, "a verdict by an ACCEPT");
		return;
	}
	if (r->known == 0)
		r->row = (uint8_t)b;
	r->acceptances |= (uint8_t)(1 << b);
	if (has_majority(&s, b, true))
		s.chosen |= (uint8_t)(1 << s.b[b].value);
	search_visit(&s, "accepts in ballot %d", b);
}

static void hears_watermark(const struct state *now, int a, int b)
{
	struct state s = *now;
	struct acceptor *r = &s.a[a];

	if (s.b[b].known == 0)
		return;
	if (r->known == 0 && r->row == b)
		r->known = s.b[b].value;
	search_visit(&s, "hears watermark of %d", b);
	if (r->disputed == b || (!ballot && r->disputed != 0))
		verdict(&s, "a verdict by a watermark");
	if (r->known != 0 && r->known != s.b[b].known)
		verdict(&s, "a verdict by the checksum in a heartbeat");
}

/* A replica keeps its own row if that has the chosen value. */
static void learns(const struct state *now, int a, uint8_t value, uint8_t row)
{
	struct state s = *now;
	struct acceptor *r = &s.a[a];

	if (value == 0)
		return;
	if (r->known == 0 && (r->row == 0 || s.b[r->row].value != value))
		r->row = row;
	if (r->known == 0)
		r->known = value;
	search_visit(&s, "learns value %d", value);
	if (r->known != value)
		verdict(&s, "a verdict by the log of a peer");
}

static void leads(const struct state *now, int b)
{
	struct state s = *now;

	if (s.b[b].value == 0 || s.b[b].known != 0)
		return;
	if (has_majority(now, b, true)) {
		s.b[b].known = s.b[b].value;
		search_visit(&s, "ballot %d counts", b);
	}
	for (int a = 0; a < acceptors; a++) {
		s.b[b].known = s.a[a].known;
		if (s.a[a].known != 0 && (s.a[a].known == s.b[b].value || !resigns))
			search_visit(&s, "ballot %d learns value %d", b, s.a[a].known);
	}
}

static void forgets_all(const struct state *now, int a)
{
	struct state s = *now;

	if (s.forgets++ == forgets)
		return;
	s.a[a] = (struct acceptor){.promises = s.a[a].promises, .acceptances = s.a[a].acceptances};
	search_visit(&s, "a disk goes back");
}

static void expand(const void *state)
{
	const struct state *now = state;

	for (int a = 0; a < acceptors; a++) {
		forgets_all(now, a);
		for (int other = 0; other < acceptors; other++)
			learns(now, a, now->a[other].known, now->a[other].row);
		for (int b = 1; b <= ballots; b++) {
			promises(now, a, b);
			accepts(now, a, b);
			hears_watermark(now, a, b);
			if (now->b[b].known == now->b[b].value)
				learns(now, a, now->b[b].known, (uint8_t)b);
		}
	}
	for (int b = 1; b <= ballots; b++)
		leads(now, b);
	if (forgets == 0 && __builtin_popcount(now->chosen) > 1)
		search_violation("two values were chosen");
}

int main(int argc, char **argv)
{
	const struct search_model model = {options, sizeof(struct state), expand, normalize};

	return search_main(&model, argc, argv);
}
