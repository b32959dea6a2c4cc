/*
 * An explicit-state model of the claim clock, with one claim and one other contender.
 *
 * The claim waits, is extended and expires, while masters fail and their log entries arrive late or
 * never. A claim must last for its whole life, counted from the sending of the request. A grant
 * that no caller collects must end when the waiter's place in the queue would have expired.
 *
 * usage: claim_clock [NAME=NUMBER...], names as in the table `options`. Exit status 1: a violation.
 */
#include <stdbool.h>
#include <stdint.h>

#include "search.h"

static int compares = 1;  /* Applying an expiry compares the deadline again. */
static int grows = 1;     /* The deadline of a collected grant never moves back. */
static int collects = 1;  /* A waiter is answered only after a second entry has set its deadline. */
static int brief = 1;     /* A waiting claim has only a short life. */
static int carried = 1;   /* A deadline counts from the reading in the entry. */
static int continues = 1; /* A new master continues from the clock in the state. */
static int bound = 1;     /* An entry is valid only in the epoch of its master. */
static int logged = 1;    /* An extension is answered only after it is applied. */

static const struct search_option options[] = {
	{"compares", &compares, 1}, {"grows", &grows, 1},     {"collects", &collects, 1},
	{"brief", &brief, 1},       {"carried", &carried, 1}, {"continues", &continues, 1},
	{"bound", &bound, 1},       {"logged", &logged, 1},   {NULL, NULL, 0},
};

enum { SHORT_LIFE = 1, WAITER_LIFE = 2, LONG_LIFE = 3, HORIZON = 4, FAILOVERS = 2, REQUESTS = 3 };
enum { NO_ENTRY, CLAIM, EXTEND, TICK, EXPIRE };
enum { ABSENT, WAITING, GRANTED, COLLECTED };

static const char *const names[] = {"", "a claim", "an extension", "a tick", "an expiry"};

struct entry {
	uint8_t kind, reading, life;
	uint8_t promise; /* the true time at which the request was sent, plus the life */
};

struct state {
	uint8_t true_time, state_clock, master_clock;
	struct entry proposed[2], of_former_master;
	uint8_t claim, deadline, other_has_released;
	uint8_t trusted_until; /* the true time until which a caller relies on the lock */
	uint8_t waiter_promise, failovers, requests;
};

static void raise_to(uint8_t *value, int least)
{
	if (*value < least)
		*value = (uint8_t)least;
}

static void visit(const struct state *s, const char *subject, const char *action)
{
	search_visit(s, "%s %s", subject, action);
	if (s->claim == ABSENT && s->trusted_until > s->true_time)
		search_violation("the claim ends early");
	if (s->claim == GRANTED && s->deadline > s->master_clock + WAITER_LIFE)
		search_violation("an uncollected grant blocks the lock for a whole life");
}

static void apply(struct state s, struct entry e)
{
	const int start = carried ? e.reading : s.state_clock;

	raise_to(&s.state_clock, e.reading);
	if (e.kind == CLAIM && !s.other_has_released) {
		s.claim = WAITING;
		raise_to(&s.deadline, start + (brief ? WAITER_LIFE : e.life));
		s.waiter_promise = e.promise;
	} else if (e.kind == CLAIM || (e.kind == EXTEND && s.claim >= GRANTED)) {
		/* No caller relies on a waiter's deadline, so the first collection replaces it. */
		if (s.claim != COLLECTED || !grows)
			s.deadline = 0;
		s.claim = COLLECTED;
		raise_to(&s.deadline, start + e.life);
		raise_to(&s.trusted_until, e.promise);
	} else if (e.kind == EXPIRE && (s.deadline <= e.reading || !compares)) {
		s.claim = ABSENT;
		s.deadline = s.waiter_promise = 0;
	}
	visit(&s, names[e.kind], "is applied");
}

static void propose(struct state s, uint8_t kind, uint8_t life)
{
	if (s.proposed[1].kind != NO_ENTRY || (life > 0 && s.requests == REQUESTS))
		return;
	s.proposed[s.proposed[0].kind != NO_ENTRY] = (struct entry){
		kind, s.master_clock, life, (uint8_t)(life > 0 ? s.true_time + life : 0)};
	s.requests += life > 0;
	if (kind == EXTEND && !logged)
		raise_to(&s.trusted_until, s.true_time + life);
	visit(&s, names[kind], "is proposed");
}

static void master_acts(struct state s)
{
	propose(s, CLAIM, SHORT_LIFE);
	propose(s, CLAIM, LONG_LIFE);
	if (s.claim >= GRANTED) {
		propose(s, EXTEND, SHORT_LIFE);
		propose(s, EXTEND, LONG_LIFE);
	}
	if (s.claim != ABSENT && s.master_clock > s.state_clock)
		propose(s, TICK, 0);
	if (s.claim != ABSENT && s.deadline <= s.master_clock)
		propose(s, EXPIRE, 0);
}

static void log_advances(struct state s)
{
	const struct entry first = s.proposed[0];

	s.proposed[0] = s.proposed[1];
	s.proposed[1] = (struct entry){0};
	visit(&s, names[first.kind], "is lost");
	apply(s, first);
}

static void late_entry_arrives(struct state s)
{
	const struct entry late = s.of_former_master;

	s.of_former_master = (struct entry){0};
	apply(s, late);
}

static void time_passes(struct state s)
{
	s.true_time++;
	visit(&s, "time", "passes in an outage");
	s.master_clock++;
	visit(&s, "time", "passes");
}

static void other_releases(struct state s)
{
	s.other_has_released = true;
	s.claim = s.claim == WAITING ? GRANTED : ABSENT;
	s.trusted_until = s.waiter_promise;
	visit(&s, "the other holder", "releases");
}

static void master_fails(struct state s)
{
	if (!bound && s.proposed[0].kind != NO_ENTRY)
		s.of_former_master = s.proposed[0];
	s.proposed[0] = s.proposed[1] = (struct entry){0};
	/* Without the rule, the new master uses its wall clock, which is ahead. */
	s.master_clock = (uint8_t)(continues ? s.state_clock : s.master_clock + 1);
	s.failovers++;
	visit(&s, "the master", "fails");
}

static void expand(const void *state)
{
	const struct state *s = state;

	if (s->true_time < HORIZON)
		time_passes(*s);
	if (!s->other_has_released)
		other_releases(*s);
	master_acts(*s);
	if (s->proposed[0].kind != NO_ENTRY)
		log_advances(*s);
	if (s->of_former_master.kind != NO_ENTRY)
		late_entry_arrives(*s);
	if (s->failovers < FAILOVERS)
		master_fails(*s);
}

static void normalize(void *state)
{
	struct state *s = state;

	if (collects)
		s->waiter_promise = 0;
}

int main(int argc, char **argv)
{
	const struct search_model model = {options, sizeof(struct state), expand, normalize};

	return search_main(&model, argc, argv);
}
