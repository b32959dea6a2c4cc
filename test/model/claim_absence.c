/*
 * An explicit-state model of passing over absent claims in the queue of one exclusive lock.
 *
 * Callers join, repeat their requests, stop asking, and are released by others. The master logs
 * that a caller is absent, and that entry races with the caller's own requests. No collected grant
 * may be taken back, no released claim may return, and a caller that keeps asking keeps its turn.
 * Once the log is idle, the lock belongs to the first claim whose caller the master still expects.
 *
 * usage: claim_absence [NAME=NUMBER...], names as in the table `options`. Exit status 1: violation.
 */
#include <stdbool.h>
#include <stdint.h>
#include <string.h>

#include "search.h"

static int continues = 1; /* A request that continues a wait never creates a claim. */
static int rechecks = 1;  /* The entry leaves a collected grant alone. */
static int recalls = 1;   /* The entry takes an uncollected grant back. */
static int expects = 1;   /* The master does not report a caller whose request it has proposed. */
static int returns = 1;   /* A request makes its claim present again. */
static int inherits = 1;  /* A new master does not report a caller that it has not seen yet. */

static const struct search_option options[] = {
	{"continues", &continues, 1},
	{"rechecks", &rechecks, 1},
	{"recalls", &recalls, 1},
	{"expects", &expects, 1},
	{"returns", &returns, 1},
	{"inherits", &inherits, 1},
	{NULL, NULL, 0},
};

enum { CLAIMS = 3, LOG = 2 };
enum { UNUSED, WAITS, ABSENT, GRANTED, COLLECTED, RELEASED }; /* in the cell */
enum { UNSEEN, EXPECTED, OVERDUE, REPORTED };                 /* in the master's memory */
enum { NONE, REQUEST, RELEASE, REPORT };

/* The claims join in the order of their positions. */
struct state {
	uint8_t cell[CLAIMS], master[CLAIMS];
	uint8_t has_paused[CLAIMS]; /* Its caller has stayed away for too long at some time. */
	struct {
		uint8_t kind, claim;
	} log[LOG];
};

static int holder_of(const struct state *s)
{
	for (int i = 0; i < CLAIMS; i++) {
		if (s->cell[i] == GRANTED || s->cell[i] == COLLECTED)
			return i;
	}
	return -1;
}

static void settle(struct state *s)
{
	for (int i = 0; i < CLAIMS && holder_of(s) < 0; i++) {
		if (s->cell[i] == WAITS)
			s->cell[i] = GRANTED;
	}
}

static void visit(const struct state *s, int claim, const char *action)
{
	const int holder = holder_of(s);

	search_visit(s, "claim %d: %s", claim, action);
	for (int i = 0; i < CLAIMS; i++) {
		if (s->cell[i] == ABSENT && !s->has_paused[i])
			search_violation("a caller that keeps asking can be passed over");
		if (s->log[0].kind == NONE && s->cell[i] == ABSENT && s->master[i] == EXPECTED)
			search_violation("a caller that has returned is still passed over");
	}
	if (s->log[0].kind == NONE && holder >= 0 && s->cell[holder] == GRANTED &&
	    s->master[holder] == REPORTED)
		search_violation("an absent caller blocks the lock");
}

static void propose(struct state s, uint8_t kind, int i)
{
	static const char *const actions[] = {"", "asks", "is released", "is reported absent"};
	const int at = s.log[0].kind != NONE;

	s.log[at].kind = kind;
	s.log[at].claim = (uint8_t)i;
	if (kind == REQUEST && expects)
		s.master[i] = EXPECTED;
	if (kind == REPORT)
		s.master[i] = REPORTED;
	visit(&s, i, actions[kind]);
}

static void request_applies(struct state *s, int i)
{
	if (s->cell[i] == UNUSED || (s->cell[i] == ABSENT && returns) ||
	    (s->cell[i] == RELEASED && !continues))
		s->cell[i] = WAITS;
	settle(s);
	if (s->cell[i] == GRANTED)
		s->cell[i] = COLLECTED;
	if (!expects)
		s->master[i] = EXPECTED;
}

static void entry_applies(struct state s)
{
	const int kind = s.log[0].kind, i = s.log[0].claim, before = s.cell[i];

	s.log[0] = s.log[1];
	memset(&s.log[1], 0, sizeof(s.log[1]));
	if (kind == REQUEST)
		request_applies(&s, i);
	else if (kind == RELEASE)
		s.cell[i] = RELEASED;
	else if (before == WAITS || (before == GRANTED && recalls) ||
		 (before == COLLECTED && !rechecks))
		s.cell[i] = ABSENT;
	settle(&s);
	visit(&s, i, "its entry is applied");
	if (before == RELEASED && s.cell[i] != RELEASED)
		search_violation("a released claim returns");
	if (before == COLLECTED && kind != RELEASE && s.cell[i] != COLLECTED)
		search_violation("a caller loses a grant that it relies on");
}

/* The master's timer may also be wrong, because another call of the same claim has just ended. */
static void patience_ends(struct state s, int i)
{
	s.master[i] = OVERDUE;
	s.has_paused[i] = true;
	visit(&s, i, "stays away");
}

static void master_changes(struct state s)
{
	memset(s.log, 0, sizeof(s.log));
	for (int i = 0; i < CLAIMS; i++)
		s.master[i] = inherits || s.cell[i] == UNUSED ? UNSEEN : OVERDUE;
	visit(&s, 0, "the master changes");
}

static bool has_request(const struct state *s, int i)
{
	return s->log[0].kind == REQUEST && s->log[0].claim == i;
}

static void expand(const void *state)
{
	const struct state *s = state;

	if (s->log[0].kind != NONE)
		entry_applies(*s);
	master_changes(*s);
	for (int i = 0; i < CLAIMS && s->log[LOG - 1].kind == NONE; i++) {
		if (i == 0 || s->cell[i - 1] != UNUSED)
			propose(*s, REQUEST, i);
		if (s->cell[i] == UNUSED)
			continue;
		propose(*s, RELEASE, i);
		if (s->master[i] == OVERDUE)
			propose(*s, REPORT, i);
		if (s->master[i] == EXPECTED && (!has_request(s, i) || s->cell[i] == GRANTED))
			patience_ends(*s, i);
	}
}

int main(int argc, char **argv)
{
	const struct search_model model = {options, sizeof(struct state), expand, NULL};

	return search_main(&model, argc, argv);
}
