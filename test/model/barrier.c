/*
 * An explicit-state model of rules T1 to T5 in libchubby/recipes/barrier_tickets.h.
 *
 * A named participant goes through rounds of a barrier, and may crash and restart at every step.
 * The files of its dead processes expire at any time. The others are always ready, so the barrier
 * can open whenever it finds a file to count. The participant must pass once for each opening.
 *
 * usage: barrier [NAME=NUMBER...], names as in the table `options`. Exit status 1: a violation.
 */
#include <stdbool.h>
#include <stdint.h>

#include "search.h"

#define FILES 6

static int inherits = 1; /* T1 */
static int records = 1;  /* T2 */
static int skips = 1;    /* T3 */
static int deletes = 1;  /* T4 */
static int keeps = 1;    /* T5 */

static const struct search_option options[] = {
	{"inherits", &inherits, 1}, {"records", &records, 1}, {"skips", &skips, 1},
	{"deletes", &deletes, 1},   {"keeps", &keeps, 1},     {NULL, NULL, 0},
};

enum { OUTSIDE, HAS_TICKET, WAITING };

struct state {
	uint8_t step, ticket, tickets_made, files_made, opened;
	uint8_t files[FILES]; /* the ticket of each waiter file, in the order of arrival; 0: gone */
	uint8_t is_admitted[FILES + 1];
	int8_t owed; /* openings minus passes */
};

static void visit(const struct state *s, const char *step)
{
	search_visit(s, "%s", step);
	if (s->owed < 0)
		search_violation("the participant passes without an opening");
	if (s->owed > 1)
		search_violation("two openings count one arrival");
	if (s->owed > 0 && !s->is_admitted[s->ticket])
		search_violation("a counted participant would be left waiting after a restart");
}

static void participant_acts(struct state s)
{
	if (s.step == OUTSIDE && s.tickets_made < FILES) {
		if (s.ticket == 0 || !inherits)
			s.ticket = ++s.tickets_made;
		s.step = HAS_TICKET;
		visit(&s, "the participant takes its ticket");
	} else if (s.step == HAS_TICKET && s.files_made < FILES) {
		s.files[s.files_made++] = s.ticket;
		s.step = WAITING;
		visit(&s, "the participant creates a waiter file");
	}
}

static void participant_passes(struct state s)
{
	if (s.step == OUTSIDE ||
	    !(s.is_admitted[s.ticket] || (s.step == WAITING && s.files_made <= s.opened)))
		return;
	s.ticket = deletes ? 0 : s.ticket;
	s.step = OUTSIDE;
	s.owed--;
	visit(&s, "the participant passes");
}

/* The opening covers the files up to `until`, and any number of other participants. */
static void barrier_opens(struct state s, uint8_t until)
{
	bool is_needed[FILES + 1] = {false}, counts = false;

	for (; s.opened < until; s.opened++) {
		const uint8_t ticket = s.files[s.opened];

		if (ticket != 0 && !(skips && s.is_admitted[ticket])) {
			counts = true;
			s.is_admitted[ticket] = records != 0;
		}
	}
	if (counts)
		s.owed++;
	for (int i = 0; i < FILES; i++)
		is_needed[s.files[i]] = keeps != 0;
	for (int ticket = 1; ticket <= FILES; ticket++)
		s.is_admitted[ticket] &= ticket == s.ticket || is_needed[ticket];
	visit(&s, counts ? "an opening counts the participant" : "the barrier opens for others");
}

static void expand(const void *state)
{
	const struct state *s = state;
	struct state next = *s;

	participant_acts(*s);
	participant_passes(*s);
	next.step = OUTSIDE;
	visit(&next, "the participant crashes");
	for (uint8_t until = s->opened; until <= s->files_made; until++)
		barrier_opens(*s, until);
	for (int i = 0; i < s->files_made - (s->step == WAITING); i++) {
		next = *s;
		next.files[i] = 0;
		visit(&next, "an unused waiter file disappears");
	}
}

static void normalize(void *state)
{
	(void)state;
}

int main(int argc, char **argv)
{
	const struct search_model model = {options, sizeof(struct state), expand, normalize};

	return search_main(&model, argc, argv);
}
