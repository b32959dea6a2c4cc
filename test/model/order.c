/*
 * An explicit-state model of the order of a session's changes (daemon/master/calls/order.c,
 * libchubby/session/call.c). The session sends changes without waiting for answers, and sends again
 * those that were refused for now or lost. None may take effect after a later one.
 *
 * The last change is a Close, which has no number. Any other one may need no entry, like the Open
 * of a node that exists. A request may be refused before it reaches the master, by the master, or
 * by the log. The master proposes again what gives something back. The next master finds any part
 * of the entries that were not applied. The caller may give a change up.
 *
 * usage: order [NAME=NUMBER...], names as in the table `options`. Exit status 1: a violation.
 */
#include <stdbool.h>
#include <stdint.h>
#include <string.h>

#include "search.h"

enum { CHANGES = 4, CLOSE = CHANGES, LOG_MAX = 5 };

static int faults = 3; /* refusals, lost links, failovers and callers that give up, together */
/* The rule, and what goes wrong without one of its parts. */
static int gate = 1;  /* the master takes a request only behind the one that it names */
static int shut = 1;  /* a request that the master refuses does not count as taken */
static int chain = 1; /* an entry names the entry before it, and changes nothing without that */
static int drain = 1; /* after a refusal the client waits for all answers before it starts again */

static const struct search_option options[] = {
	{"faults", &faults, 9}, {"gate", &gate, 1},   {"shut", &shut, 1},
	{"chain", &chain, 1},   {"drain", &drain, 1}, {NULL, NULL, 0},
};

enum { QUEUED, SENT, OVER };

/* A request, an entry or an answer. Changes count from 1. */
struct message {
	uint8_t change; /* 0: none */
	uint8_t after, lowest;
	uint8_t refused; /* of an answer */
	uint8_t unheard; /* of an entry whose link is gone */
};

struct state {
	uint8_t faults;
	uint8_t without_entry; /* bits of changes; they are chosen at first */
	uint8_t has_begun;
	/* The session. */
	uint8_t call[CHANGES + 1];
	uint8_t sent, draining;
	struct message up[LOG_MAX], down[LOG_MAX];
	/* The master. */
	uint8_t taken, proposed;
	struct message log[LOG_MAX];
	/* The cell. */
	uint8_t applied; /* bits of changes */
	uint8_t lowest;
	uint8_t overtaken;
};

static bool has_room(const struct message *queue)
{
	return queue[LOG_MAX - 1].change == 0;
}

static void append(struct message *queue, struct message m)
{
	int i = 0;

	while (queue[i].change != 0)
		i++;
	queue[i] = m;
}

static struct message take(struct message *queue, int i)
{
	struct message m = queue[i];

	memmove(queue + i, queue + i + 1, (size_t)(LOG_MAX - 1 - i) * sizeof(m));
	queue[LOG_MAX - 1] = (struct message){0};
	return m;
}

static void answer(struct state *s, struct message m, bool refused)
{
	if (!m.unheard)
		append(s->down, (struct message){.change = m.change, .refused = refused});
}

/* ---- the session ---------------------------------------------------------------------------- */

static uint8_t first_in(const struct state *s, int state, int other)
{
	uint8_t change = 1;

	while (change <= CHANGES && s->call[change] != state && s->call[change] != other)
		change++;
	return change;
}

static void session_sends(const struct state *now)
{
	const uint8_t change = first_in(now, QUEUED, QUEUED), lowest = first_in(now, QUEUED, SENT);
	struct state s = *now;

	if (change > CHANGES || !has_room(s.up) ||
	    (drain && s.draining && first_in(&s, SENT, SENT) <= CHANGES))
		return;
	if (s.draining)
		s.sent = s.draining = 0;
	append(s.up, (struct message){change, s.sent >= lowest ? s.sent : 0, lowest, 0, 0});
	s.call[change] = SENT;
	if (change != CLOSE)
		s.sent = change;
	search_visit(&s, "the session sends change %d", change);
}

static void session_hears(const struct state *now)
{
	struct state s = *now;
	struct message m = take(s.down, 0);

	if (s.call[m.change] == SENT) {
		s.call[m.change] = m.refused ? QUEUED : OVER;
		s.draining |= m.refused;
	}
	search_visit(&s, "the session gets the answer to change %d", m.change);
}

static void link_breaks(struct state *s)
{
	memset(s->up, 0, sizeof(s->up));
	memset(s->down, 0, sizeof(s->down));
	for (int i = 0; i < LOG_MAX; i++)
		s->log[i].unheard = s->log[i].change != 0;
	for (int change = 1; change <= CHANGES; change++)
		s->call[change] = s->call[change] == OVER ? OVER : QUEUED;
	s->sent = 0;
}

/* ---- the master ----------------------------------------------------------------------------- */

static void master_takes(const struct state *now)
{
	struct state s = *now;
	struct message m = take(s.up, 0);

	if (gate && m.after != 0 && m.after != s.taken) {
		answer(&s, m, true);
		search_visit(&s, "the master refuses change %d as out of order", m.change);
		return;
	}
	if (m.change != CLOSE) {
		s.taken = m.change;
		s.proposed = m.after != 0 ? s.proposed : 0;
	}
	if (s.faults < faults) {
		struct state full = s;

		full.faults++;
		full.taken = shut ? 0 : full.taken;
		answer(&full, m, true);
		search_visit(&full, "the master has no room for change %d", m.change);
	}
	if (((s.applied | s.without_entry) >> m.change & 1) != 0) {
		answer(&s, m, false);
		search_visit(&s, "the master answers change %d without an entry", m.change);
	} else if (has_room(s.log)) {
		m.after = chain && m.after != 0 ? s.proposed : 0;
		s.proposed = m.change != CLOSE ? m.change : s.proposed;
		append(s.log, m);
		search_visit(&s, "the master proposes change %d", m.change);
	}
}

/* ---- the cell ------------------------------------------------------------------------------- */

/* Returns false if the entry has to be sent again. */
static bool apply(struct state *s, struct message m)
{
	const uint8_t lowest = m.change != CLOSE && m.lowest > s->lowest ? m.lowest : s->lowest;

	if ((s->applied >> m.change & 1) != 0 || m.change < lowest)
		return true;
	if (m.after != 0 && m.after >= lowest && (s->applied >> m.after & 1) == 0)
		return false;
	s->overtaken |= s->applied >> m.change != 0;
	s->applied |= (uint8_t)(1 << m.change);
	s->lowest = lowest;
	return true;
}

static void check(const struct state *s)
{
	if (s->overtaken)
		search_violation("a change takes effect after a later one");
}

static void log_applies(const struct state *now)
{
	struct state s = *now;
	struct message m = take(s.log, 0);

	answer(&s, m, !apply(&s, m));
	search_visit(&s, "the entry of change %d is applied", m.change);
	check(&s);
}

/* ---- faults --------------------------------------------------------------------------------- */

static void master_fails(const struct state *now)
{
	for (int found = 0; found < 1 << LOG_MAX; found++) {
		struct state s = *now;

		for (int i = 0; i < LOG_MAX; i++) {
			if ((found >> i & 1) != 0 && s.log[i].change != 0)
				(void)apply(&s, s.log[i]);
		}
		memset(s.log, 0, sizeof(s.log));
		s.taken = s.proposed = 0;
		link_breaks(&s);
		search_visit(&s, "the next master finds the entries with the bits %d", found);
		check(&s);
	}
}

static void log_refuses(const struct state *now, int i)
{
	struct state s = *now;
	struct message m = take(s.log, i);
	struct state again = s;

	answer(&s, m, true);
	search_visit(&s, "the log has no room for change %d", m.change);
	/* The session waits for the answer to a release even if its caller has given up. */
	if (again.call[m.change] == OVER)
		return;
	append(again.log, m);
	search_visit(&again, "the log has no room for change %d, which is proposed again",
		     m.change);
}

static void fault_happens(const struct state *before)
{
	struct state now = *before, s;

	now.faults++;
	master_fails(&now);
	s = now;
	link_breaks(&s);
	search_visit(&s, "the link breaks");
	for (int change = 1; change < CLOSE; change++) {
		s = now;
		s.call[change] = OVER;
		search_visit(&s, "the caller of change %d gives up", change);
	}
	if (!has_room(now.down))
		return;
	for (int i = 0; i < LOG_MAX && now.log[i].change != 0; i++)
		log_refuses(&now, i);
	if (now.up[0].change != 0) {
		s = now;
		answer(&s, take(s.up, 0), true);
		search_visit(&s, "the stream has no room for change %d", now.up[0].change);
	}
}

static void expand(const void *state)
{
	const struct state *now = state;

	for (int bits = 0; !now->has_begun && bits < 1 << CLOSE; bits += 2)
		search_visit(&(struct state){.has_begun = 1, .without_entry = (uint8_t)bits},
			     "the changes with the bits %d need no entry", bits);
	if (!now->has_begun)
		return;
	session_sends(now);
	if (now->down[0].change != 0)
		session_hears(now);
	if (now->up[0].change != 0 && has_room(now->down))
		master_takes(now);
	if (now->log[0].change != 0 && has_room(now->down))
		log_applies(now);
	if (now->faults < faults)
		fault_happens(now);
}

static void normalize(void *state)
{
	struct state *s = state;

	if (s->draining)
		s->sent = 0;
}

int main(int argc, char **argv)
{
	const struct search_model model = {options, sizeof(struct state), expand, normalize};

	return search_main(&model, argc, argv);
}
