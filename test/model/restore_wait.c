/*
 * An explicit-state model of the wait of a restored cell (daemon/cell/restore_wait.c).
 *
 * The cell is restored at time 0. Clients ask for locks at any time. The master logs its claim
 * clock, and each such entry opens one lock once the wait is over. The master may be partitioned
 * and replaced, and an entry of the deposed master may still be applied later. All replicas may
 * restart. Clocks may be fast, and a new master's wall clock may be ahead.
 *
 * No lock is granted before the wait has passed in true time. Afterwards, no request stays barred.
 *
 * usage: restore_wait [NAME=NUMBER...], names as in the table `options`. Exit status 1: a
 * violation.
 */
#include <stdbool.h>
#include <stdint.h>

#include "search.h"

enum { LOCKS = 2, WAIT = 3, TICKS = 6, ELECTIONS = 3 };

static int bars = 1;      /* A request waits even if its lock is free. */
static int stored = 1;    /* The wait is part of the saved state. */
static int continues = 1; /* A new master continues from the logged clock, not its wall clock. */
static int slows = 1;     /* The claim clock deducts what a fast clock can gain. */
static int compares = 1;  /* Only an entry at or after the end of the wait opens locks. */
static int logs = 1;      /* The master logs the clock although there are no claims. */
static int repeats = 1;   /* It goes on after the end of the wait, until all locks are open. */
static int grants = 1;    /* A lock that opens is granted to its waiter. */

static const struct search_option options[] = {
	{"bars", &bars, 1},       {"stored", &stored, 1},     {"continues", &continues, 1},
	{"slows", &slows, 1},     {"compares", &compares, 1}, {"logs", &logs, 1},
	{"repeats", &repeats, 1}, {"grants", &grants, 1},     {NULL, NULL, 0},
};

enum { FREE, WANTED, HELD };

struct state {
	uint8_t now;
	uint8_t logged, open_below, locks[LOCKS]; /* This is the replicated state. */
	uint8_t serves, clock, elections;
	/* The readings in the undecided entries of the master and of a deposed one; 0: none. */
	uint8_t proposed, late;
};

static void visit(const struct state *s, const char *action)
{
	search_visit(s, "%s (time %d, master's clock %d, logged %d)", action, s->now, s->clock,
		     s->logged);
	for (int i = 0; i < LOCKS; i++) {
		if (s->locks[i] == HELD && s->now < WAIT)
			search_violation("a lock is granted while an earlier holder may run");
		if (s->locks[i] == WANTED && i < s->open_below)
			search_violation("a request waits for an open, free lock");
	}
}

static bool wants_to_log(const struct state *s)
{
	return logs && s->open_below < LOCKS && (repeats || s->logged < WAIT);
}

static void time_passes(struct state s)
{
	s.now++;
	visit(&s, "time passes, and the claim clock lags");
	if (!s.serves)
		return;
	s.clock++;
	visit(&s, "time passes");
	s.clock++;
	if (!slows)
		visit(&s, "time passes, and the claim clock gains");
}

static void apply(struct state s, uint8_t reading, const char *action)
{
	if (reading > s.logged)
		s.logged = reading;
	if (s.open_below < LOCKS && (!compares || s.logged >= WAIT)) {
		if (s.locks[s.open_below] == WANTED && grants)
			s.locks[s.open_below] = HELD;
		s.open_below++;
	}
	visit(&s, action);
}

static void master_is_lost(struct state s)
{
	s.late = s.proposed;
	s.serves = s.clock = s.proposed = 0;
	visit(&s, "the master is partitioned");
	if (!stored)
		s.open_below = LOCKS;
	visit(&s, "all replicas restart");
}

static void master_is_elected(struct state s)
{
	s.serves = true;
	s.elections++;
	s.clock = continues ? s.logged : s.now + 1;
	visit(&s, "a master is elected");
}

static void master_acts(const struct state *now)
{
	struct state s = *now;

	if (s.proposed != 0) {
		s.proposed = 0;
		apply(s, now->proposed, "the master's entry is applied");
	} else if (wants_to_log(&s)) {
		s.proposed = s.clock;
		visit(&s, "the master proposes its clock");
	} else if (s.clock >= WAIT && s.open_below < LOCKS) {
		visit(&s, "the master has nothing to do");
		search_violation("the wait never ends");
	}
	for (int i = 0; i < LOCKS; i++) {
		s = *now;
		s.locks[i] = bars && i >= s.open_below ? WANTED : HELD;
		if (now->locks[i] == FREE)
			visit(&s, "a client asks for a lock");
	}
	master_is_lost(*now);
}

static void expand(const void *state)
{
	const struct state *now = state;
	struct state s = *now;

	if (s.now < TICKS)
		time_passes(s);
	if (s.serves)
		master_acts(now);
	else if (s.elections < ELECTIONS)
		master_is_elected(s);
	if (s.late != 0) {
		s.late = 0;
		apply(s, now->late, "the deposed master's entry is applied");
	}
}

int main(int argc, char **argv)
{
	const struct search_model model = {options, sizeof(struct state), expand, NULL};

	return search_main(&model, argc, argv);
}
