/*
 * An explicit-state model of a guest: the session of a ZooKeeper client that moves between gateways
 * (the gateway's header has the rules G1 to G11).
 *
 * A gateway stores nothing, so each connection stands for one, the same or another. A gateway that
 * stands still or dies takes no step. A Visit or a Change that was once sent may be applied at any
 * later time and more than once, which covers delays, lost answers, holes in the log and new
 * masters. The client trusts its session for two thirds of its timeout after the last bytes that it
 * got, and may never notice that a connection was closed. Those bytes take at most MARGIN, or are
 * lost: no server can protect such a client from a longer delay.
 *
 * A gateway may backdate any Renew by up to a third of the timeout, as it does to send to a
 * silent client. An older master ignores the backdating. With `silence=1` the model also tracks
 * when the client was last heard, and checks the upper bound on the lease that a gateway requests.
 *
 * Times are ticks that count down or stop at a bound, so a trace may have any length.
 *
 * usage: guests [NAME=NUMBER...], names as in the table `options`. Exit status 1: a violation.
 */
#include <stdbool.h>
#include <stdint.h>

#include "search.h"

enum { CONNECTIONS_MAX = 3, WRITES_MAX = 4 };
enum { THIRD = 2, TIMEOUT = 3 * THIRD, SLACK = 1, MARGIN = 1 };
/* The age of a connection's last answered Renew at which it is closed (G8), and without one. */
enum { CLOSING_AGE = SLACK + TIMEOUT, NO_RENEW = CLOSING_AGE + 1 };

static int connections = 2, writes = 2;
static int visits = 3; /* copies of Visit that are applied */
static int timed = 1;  /* time passes */
static int silence;    /* the time since the client was last heard is tracked */
/* The rules, and what goes wrong without each. */
static int ordinal = 1; /* the cell applies only the next ordinal */
static int next = 1;    /* and no higher one */
static int uses = 1;    /* a refused operation uses up its ordinal */
static int latest = 1;  /* the cell applies only changes of the latest visit */
static int fresh = 1;   /* each applied copy of a Visit begins a visit with a new name */
static int slack = 1;   /* the lease is longer than the timeout */
static int ending = 1;  /* Renew refuses a guest whose end is proposed */
static int bound = 1;   /* an end that is chosen under a later master changes nothing */
static int whole = 1;   /* a new master gives a whole lease */
static int leased = 1;  /* a deposed master answers no Renew */
static int renews = 1;  /* G1: a request begins only after a recent Renew */
static int greets = 1;  /* G1: so does the answer to connect */
static int sent = 1;    /* G1: a Renew counts from when it was first sent */
static int keeps = 1;   /* G2: a lost connection does not end the guest */
static int visit = 1;   /* G3: every connection begins with a Visit */
static int holds = 1;   /* G8: no bytes leave that the client would trust beyond the lease */
static int margin = 1;  /* G8: also if they take some time */
static int dated = 1;   /* G8: a backdated Renew counts from its earlier date */
static int grows = 1;   /* a backdated Renew never shortens the lease */
static int capped = 1;  /* G2: no Renew is dated later than 2/3 T after the client was heard */
static int waits = 1;   /* the client sends no write before the answer to connect */

static const struct search_option options[] = {
	{"connections", &connections, CONNECTIONS_MAX},
	{"writes", &writes, WRITES_MAX},
	{"visits", &visits, 9},
	{"timed", &timed, 1},
	{"ordinal", &ordinal, 1},
	{"next", &next, 1},
	{"uses", &uses, 1},
	{"latest", &latest, 1},
	{"fresh", &fresh, 1},
	{"slack", &slack, 1},
	{"ending", &ending, 1},
	{"bound", &bound, 1},
	{"whole", &whole, 1},
	{"leased", &leased, 1},
	{"renews", &renews, 1},
	{"greets", &greets, 1},
	{"sent", &sent, 1},
	{"keeps", &keeps, 1},
	{"visit", &visit, 1},
	{"holds", &holds, 1},
	{"margin", &margin, 1},
	{"silence", &silence, 1},
	{"dated", &dated, 1},
	{"grows", &grows, 1},
	{"capped", &capped, 1},
	{"waits", &waits, 1},
	{NULL, NULL, 0},
};

enum { IDLE, ASKED, GRANTED };
enum { ON_TIME = 1, LATE = 2 };

struct connection {
	uint8_t answer; /* the visit that an answer on its way names */
	uint8_t visit;  /* 0: Visit is not answered */
	uint8_t ordinal;
};

struct write {
	uint8_t connection; /* 0: the client has not sent it */
	uint8_t ordinal;    /* 0: the gateway has not begun it */
	uint8_t is_decided; /* applied or refused */
};

/* Connections and writes count from 1. */
struct state {
	/* The client. */
	uint8_t current;  /* its latest connection */
	uint8_t greeted;  /* the latest one on which it got the answer to connect */
	uint8_t trust;    /* for how long it believes in its session */
	uint8_t promised; /* what is left of the timeout since its last answered request */
	uint8_t bytes;    /* bits: what is on its way to it */
	struct write write[WRITES_MAX + 1];
	/* The gateways. Only the current connection's times can mislead the client. */
	struct connection connection[CONNECTIONS_MAX + 1];
	uint8_t renew, renew_age, answered_age, backdate, heard_age;
	/* The master. */
	uint8_t lease, end_is_proposed, former_end, has_deposed;
	/* The cell. */
	uint8_t visits, visit, ordinal, has_ended;
};

static uint8_t lease_ticks(void)
{
	return slack ? TIMEOUT + SLACK : TIMEOUT;
}

static void step(const struct state *s, const char *text, int number)
{
	if (number != 0)
		search_visit(s, "%s %d", text, number);
	else
		search_visit(s, "%s", text);
	if (s->has_ended && s->trust > 0)
		search_violation("the client believes in a guest that has ended");
	if (s->has_ended && s->promised > 0)
		search_violation("a guest ends within the timeout of an answered request");
}

/* ---- the client ----------------------------------------------------------------------------- */

static void client_moves(const struct state *now)
{
	struct state s = *now;

	s.current++;
	s.trust = s.bytes = s.renew_age = s.backdate = s.heard_age = 0;
	s.renew = IDLE;
	s.answered_age = NO_RENEW;
	if (now->current == 0)
		s.lease = lease_ticks();
	else if (!keeps)
		s.end_is_proposed = 1;
	if (!visit && s.visit != 0)
		s.connection[s.current] = (struct connection){0, s.visit, s.ordinal};
	step(&s, "the client connects:", s.current);
}

static void client_writes(const struct state *now)
{
	struct state s = *now;
	int w = 1;

	while (w <= writes && s.write[w].connection != 0)
		w++;
	if (w > writes || (waits && s.greeted != s.current))
		return;
	s.write[w].connection = s.current;
	step(&s, "the client sends write", w);
}

static void client_hears(const struct state *now, uint8_t which)
{
	struct state s = *now;

	s.bytes &= (uint8_t)~which;
	s.greeted = s.current;
	s.trust = timed ? 2 * THIRD : 0;
	step(&s, "the client gets bytes", 0);
}

/* ---- the gateways --------------------------------------------------------------------------- */

static void gateway_takes_visit(const struct state *now, int c)
{
	struct state s = *now;

	s.connection[c] = (struct connection){.visit = now->connection[c].answer};
	step(&s, "Visit is answered to", c);
}

/* The writes of a connection begin in their order, also long after the client has left it. */
static void gateway_begins_write(const struct state *now, int c)
{
	struct state s = *now;

	for (int w = 1; w <= writes; w++) {
		if (s.write[w].connection == c && s.write[w].ordinal == 0) {
			s.write[w].ordinal = ++s.connection[c].ordinal;
			step(&s, "a Change is sent: write", w);
			return;
		}
	}
}

static void gateway_hears(const struct state *now)
{
	struct state s = *now;

	s.heard_age = 0;
	if (now->heard_age > 0)
		step(&s, "the gateway hears the client", 0);
}

static void gateway_begins_renew(const struct state *now)
{
	struct state s = *now;

	s.renew = ASKED;
	for (s.backdate = 0; s.backdate <= THIRD && s.heard_age <= TIMEOUT; s.backdate++) {
		if (capped && s.heard_age - s.backdate > 2 * THIRD)
			continue;
		s.renew_age = dated ? s.backdate : 0;
		step(&s, s.backdate > 0 ? "Renew is sent, backdated by" : "Renew is sent",
		     s.backdate);
		if (s.heard_age + lease_ticks() - s.backdate > 5 * THIRD + SLACK)
			search_violation("a silent client's lease exceeds 5/3 of its timeout");
	}
}

static void gateway_continues_renew(const struct state *now)
{
	struct state s = *now;

	s.renew = ASKED;
	step(&s, "Renew is sent again", 0);
	if (now->renew != GRANTED)
		return;
	if (!sent)
		s.answered_age = 0;
	else if (s.renew_age < s.answered_age)
		s.answered_age = s.renew_age;
	s.renew = IDLE;
	s.renew_age = s.backdate = 0;
	step(&s, "Renew is answered", 0);
}

static bool may_send(const struct state *s)
{
	if (s->answered_age == NO_RENEW)
		return !greets && s->greeted != s->current;
	return s->answered_age <= (holds ? SLACK + THIRD - margin * MARGIN : CLOSING_AGE - 1);
}

/* Sends an event, or the answer to a request that arrived as late as G1 allows. The answer to a
 * ping that G1 exempts counts as an event. */
static void gateway_sends(const struct state *now)
{
	const int waited = renews && now->answered_age > SLACK ? now->answered_age - SLACK : 0;
	struct state s = *now;

	s.bytes |= ON_TIME;
	step(&s, "an event leaves", 0);
	if (timed && s.promised < TIMEOUT - waited)
		s.promised = (uint8_t)(TIMEOUT - waited);
	step(&s, "an answer leaves", 0);
}

/* ---- the master ----------------------------------------------------------------------------- */

static void master_renews(const struct state *now)
{
	struct state s = *now;

	s.renew = GRANTED;
	if (!leased && s.has_deposed)
		step(&s, "a deposed master renews", 0);
	if (s.has_ended || s.visit != s.connection[s.current].visit ||
	    (ending && s.end_is_proposed))
		return;
	if (!grows || s.lease < lease_ticks() - s.backdate)
		s.lease = (uint8_t)(lease_ticks() - s.backdate);
	step(&s, "the master renews", 0);
	s.lease = lease_ticks();
	step(&s, "an older master renews", 0);
}

static void master_ends(const struct state *now)
{
	struct state s = *now;

	s.end_is_proposed = 1;
	s.has_ended |= now->end_is_proposed;
	step(&s, now->end_is_proposed ? "the end is applied" : "the end is proposed", 0);
}

static void master_fails(const struct state *now)
{
	struct state s = *now;

	s.former_end |= !bound && s.end_is_proposed;
	s.has_deposed = !leased;
	s.end_is_proposed = 0;
	s.lease = whole ? lease_ticks() : 2 * THIRD;
	step(&s, "a new master begins", 0);
	if (!now->former_end)
		return;
	s = *now;
	s.has_ended = 1;
	step(&s, "a former end is applied", 0);
}

/* ---- the cell ------------------------------------------------------------------------------- */

static void cell_applies_visit(const struct state *now, int c)
{
	struct state s = *now;

	s.visits++;
	s.visit = fresh ? s.visits : (uint8_t)c;
	s.ordinal = 0;
	step(&s, "an unheard Visit of", c);
	if (s.connection[c].visit != 0)
		return;
	s.connection[c].answer = s.visit;
	step(&s, "the cell applies Visit", c);
}

static void check_write(const struct state *before, int w)
{
	const struct write *it = &before->write[w];

	if (it->is_decided)
		search_violation("a write is decided twice");
	for (int later = w + 1; later <= writes; later++) {
		if (before->write[later].is_decided)
			search_violation("a write takes effect after a later one");
	}
	if (it[-1].connection == it->connection && !it[-1].is_decided)
		search_violation("a write takes effect without the one before it");
	if (before->greeted > it->connection)
		search_violation("a write takes effect after the client has a new connection");
}

static void cell_applies_change(const struct state *now, int w)
{
	const struct write *it = &now->write[w];
	struct state s = *now;

	if (latest && s.connection[it->connection].visit != s.visit)
		return;
	if (ordinal && (next ? it->ordinal != s.ordinal + 1 : it->ordinal <= s.ordinal))
		return;
	s.write[w].is_decided = 1;
	if (!uses)
		step(&s, "the cell refuses write", w);
	s.ordinal = it->ordinal;
	step(&s, "the cell decides write", w);
	check_write(now, w);
}

/* ---- time ----------------------------------------------------------------------------------- */

static void count_down(uint8_t *ticks)
{
	if (*ticks > 0)
		(*ticks)--;
}

static void count_up(uint8_t *age)
{
	if (*age < CLOSING_AGE)
		(*age)++;
}

static void time_passes(const struct state *now)
{
	struct state s = *now;

	count_down(&s.trust);
	count_down(&s.promised);
	count_down(&s.lease);
	s.bytes = (s.bytes & ON_TIME) != 0 ? LATE : 0;
	if (s.renew != IDLE)
		count_up(&s.renew_age);
	count_up(&s.answered_age);
	if (silence)
		count_up(&s.heard_age);
	step(&s, "a tick passes", 0);
}

static void order_steps(const struct state *now)
{
	for (int c = 1; c <= now->current; c++) {
		if (now->visits < visits && !now->has_ended && (visit || c == 1))
			cell_applies_visit(now, c);
		if (now->connection[c].answer != 0)
			gateway_takes_visit(now, c);
		if (now->connection[c].visit != 0)
			gateway_begins_write(now, c);
	}
	for (int w = 1; w <= writes && !now->has_ended; w++) {
		if (now->write[w].ordinal != 0)
			cell_applies_change(now, w);
	}
	client_writes(now);
}

static void expand(const void *state)
{
	const struct state *now = state;

	if (now->current < connections)
		client_moves(now);
	if (now->current == 0)
		return;
	order_steps(now);
	if (now->connection[now->current].visit != 0) {
		gateway_hears(now);
		if (now->renew == IDLE)
			gateway_begins_renew(now);
		else
			gateway_continues_renew(now);
		if (may_send(now))
			gateway_sends(now);
	}
	if (now->renew == ASKED)
		master_renews(now);
	if ((now->bytes & ON_TIME) != 0)
		client_hears(now, ON_TIME);
	if ((now->bytes & LATE) != 0)
		client_hears(now, LATE);
	if (!timed)
		return;
	if (now->lease == 0 || now->end_is_proposed)
		master_ends(now);
	master_fails(now);
	time_passes(now);
}

static void normalize(void *state)
{
	struct state *s = state;

	if (s->has_ended)
		s->lease = s->end_is_proposed = s->former_end = 0;
}

int main(int argc, char **argv)
{
	const struct search_model model = {options, sizeof(struct state), expand, normalize};

	return search_main(&model, argc, argv);
}
