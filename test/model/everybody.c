/*
 * An explicit-state model of the rule by which a replica takes part again whose disk may have gone
 * back (daemon/paxos/recovery/recall.c, "everybody"): all voters tell it what they promised and
 * accepted, and then, asked anew, all of them once more.
 *
 * Acceptors whose disks forget in a power cut, one slot, a few ballots. What was said stays said:
 * each message may be late, doubled, lost and out of order, over restarts too. Every state within
 * the bounds is visited, breadth first. A violation is two values that clients were told of, and is
 * printed as one of the shortest stories.
 *
 * usage: everybody [NAME=NUMBER...], names as in the table `options`. Exit status 1: a violation.
 */
#include "search.h"

#include <stdbool.h>
#include <stdint.h>
#include <string.h>

enum { ACCEPTORS_MAX = 5, BALLOTS_MAX = 4 };

static int acceptors = 3, ballots = 2;
static int cuts = 1;     /* power cuts of single machines */
static int lies = 1;     /* so many of them lose everything that the disk had */
static int restarts = 1; /* of processes, which lose nothing that is on a disk */
/* The rule, and what goes wrong without one of its parts. */
static int rounds = 2;   /* how often everybody tells */
static int promises = 1; /* promises are told, too */
static int proposed = 1; /* a master tells what it proposed, though its own disk is not done */
static int missing = 0;  /* so many voters need not tell */

static const struct search_option options[] = {
	{"acceptors", &acceptors, ACCEPTORS_MAX},
	{"ballots", &ballots, BALLOTS_MAX},
	{"cuts", &cuts, 3},
	{"lies", &lies, 3},
	{"restarts", &restarts, 3},
	{"rounds", &rounds, 2},
	{"promises", &promises, 1},
	{"proposed", &proposed, 1},
	{"missing", &missing, ACCEPTORS_MAX},
	{0},
};

/* Ballots count from 1; 0: none. */
struct acceptor {
	uint8_t promised, accepted;
	uint8_t unsure; /* 0: it takes part; else the round in which it asks */
	uint8_t told; /* bits: who has told in this round. The messages' delay needs no state of its
			   own: this replica may begin its next step as late as it likes. */
	uint8_t got_promised, got_accepted;
};

struct ballot {
	uint8_t owner; /* from 1; 0: nobody stands in it yet */
	uint8_t over;  /* that life of its owner has ended: it counts nothing any more */
	uint8_t value; /* what it proposes, named by the ballot that had it first; 0: not elected */
	uint8_t promised, row[ACCEPTORS_MAX]; /* who answered phase 1, and with which acceptance */
	uint8_t accepted;                     /* who said that it accepted the value */
};

struct state {
	struct acceptor a[ACCEPTORS_MAX];
	struct ballot b[BALLOTS_MAX + 1];
	uint8_t decided; /* the value that clients were told of */
	uint8_t cuts, lies, restarts;
};

static bool majority(unsigned mask)
{
	return __builtin_popcount(mask) > acceptors / 2;
}

/* Forgets what nobody can ask about any more. */
static void normalize(void *state)
{
	struct state *s = state;

	for (int b = 1; b <= ballots; b++) {
		struct ballot *x = &s->b[b];

		if (x->over || x->value != 0) {
			x->promised = 0;
			memset(x->row, 0, sizeof(x->row));
		}
		if (x->over)
			x->accepted = 0;
	}
}

/* The process ends: whoever led or stood counts no answer any more, and what was told is gone. */
static void life_ends(struct state *s, int a)
{
	for (int b = 1; b <= ballots; b++) {
		if (s->b[b].owner == a + 1)
			s->b[b].over = 1;
	}
	struct acceptor *r = &s->a[a];
	uint8_t promised = r->promised, accepted = r->accepted, unsure = r->unsure;

	*r = (struct acceptor){.promised = promised, .accepted = accepted, .unsure = unsure != 0};
}

static void stops(const struct state *now, int a)
{
	struct state s = *now;

	if (now->restarts < restarts) {
		life_ends(&s, a);
		s.restarts++;
		search_visit(&s, "%d restarts", a);
	}
	for (int lie = 0; now->cuts < cuts && lie <= (now->lies < lies); lie++) {
		s = *now;
		life_ends(&s, a);
		s.a[a].unsure = 1;
		s.cuts++;
		s.lies += (uint8_t)lie;
		if (lie)
			s.a[a].promised = s.a[a].accepted = 0;
		search_visit(&s, "%d loses power%s", a, lie ? ", all" : "");
	}
}

/* A replica tells one that is unsure. */
static void tells(const struct state *now, int from, int to)
{
	struct state s = *now;
	struct acceptor *r = &s.a[to];
	uint8_t accepted = now->a[from].accepted;

	if (r->unsure == 0 || from == to || (r->told >> from & 1) != 0)
		return;
	for (int b = 1; b <= ballots && proposed; b++) {
		if (s.b[b].owner == from + 1 && !s.b[b].over && s.b[b].value != 0 && accepted < b)
			accepted = (uint8_t)b;
	}
	r->told |= (uint8_t)(1 << from);
	if (promises && r->got_promised < now->a[from].promised)
		r->got_promised = now->a[from].promised;
	if (r->got_accepted < accepted)
		r->got_accepted = accepted;
	search_visit(&s, "%d tells %d", from, to);
}

static void goes_on(const struct state *now, int a)
{
	struct state s = *now;
	struct acceptor *r = &s.a[a];

	if (r->unsure == 0 || __builtin_popcount(r->told) < acceptors - 1 - missing)
		return;
	if (r->unsure < rounds) {
		r->unsure++;
		r->told = 0;
		search_visit(&s, "%d asks everybody anew", a);
		return;
	}
	uint8_t accepted = r->accepted > r->got_accepted ? r->accepted : r->got_accepted;
	uint8_t promised = r->promised > r->got_promised ? r->promised : r->got_promised;

	*r = (struct acceptor){.accepted = accepted, .promised = promised};
	if (r->promised < accepted)
		r->promised = accepted;
	search_visit(&s, "%d takes part again", a);
}

static void promise(struct state *s, int a, int b)
{
	s->b[b].promised |= (uint8_t)(1 << a);
	s->b[b].row[a] = s->a[a].accepted;
	s->a[a].promised = (uint8_t)b;
}

static void acts_in(const struct state *now, int a, int b)
{
	const struct acceptor *r = &now->a[a];
	const struct ballot *ballot = &now->b[b];
	struct state s = *now;

	if (r->unsure != 0)
		return;
	if (ballot->owner == 0 && b > r->promised) {
		s.b[b].owner = (uint8_t)(a + 1);
		promise(&s, a, b);
		search_visit(&s, "%d stands in ballot %d", a, b);
		return;
	}
	if (ballot->owner != 0 && b > r->promised) {
		promise(&s, a, b);
		search_visit(&s, "%d promises ballot %d", a, b);
		s = *now;
	}
	if (ballot->value != 0 && b >= r->promised && r->accepted != b) {
		s.a[a].promised = s.a[a].accepted = (uint8_t)b;
		s.b[b].accepted |= (uint8_t)(1 << a);
		search_visit(&s, "%d accepts in ballot %d", a, b);
	}
}

static void leads(const struct state *now, int b)
{
	const struct ballot *ballot = &now->b[b];
	struct state s = *now;

	if (ballot->owner == 0 || ballot->over)
		return;
	if (ballot->value != 0) {
		if (!majority(ballot->accepted) || now->decided == ballot->value)
			return;
		s.decided = ballot->value;
		search_visit(&s, "ballot %d tells a client", b);
		if (now->decided != 0)
			search_violation("two values for one slot");
		return;
	}
	for (int newer = b + 1; newer <= ballots; newer++) {
		if (now->b[newer].owner == ballot->owner)
			return; /* it stands anew, and left this one */
	}
	for (unsigned mask = ballot->promised; mask != 0; mask = (mask - 1) & ballot->promised) {
		int highest = 0;

		if (!majority(mask) || (mask >> (ballot->owner - 1) & 1) == 0)
			continue;
		for (int a = 0; a < acceptors; a++) {
			if ((mask >> a & 1) != 0 && ballot->row[a] > highest)
				highest = ballot->row[a];
		}
		s.b[b].value = highest > 0 ? now->b[highest].value : (uint8_t)b;
		search_visit(&s, "ballot %d: elected by %x", b, mask);
	}
}

static void expand(const void *now)
{
	for (int a = 0; a < acceptors; a++) {
		stops(now, a);
		goes_on(now, a);
		for (int other = 0; other < acceptors; other++)
			tells(now, a, other);
		for (int b = 1; b <= ballots; b++)
			acts_in(now, a, b);
	}
	for (int b = 1; b <= ballots; b++)
		leads(now, b);
}

int main(int argc, char **argv)
{
	const struct search_model model = {options, sizeof(struct state), expand, normalize};

	return search_main(&model, argc, argv);
}
