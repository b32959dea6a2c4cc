/*
 * An explicit-state model of a client whose cell is rolled back
 * (daemon/master/sessions/rollback.c).
 *
 * The log is a list of values, which are all different. Some values begin an epoch. A rollback
 * truncates the log anywhere, and an election follows. The client keeps a bookmark: the latest slot
 * that an answer has shown, and the value that began the epoch of that slot. It presents the
 * bookmark to the master, or to a deposed master that has only a prefix of the log.
 *
 * It is a violation if the master accepts a client that has seen a lost value, or if any replica
 * rejects a client that has not.
 *
 * usage: rollback [NAME=NUMBER...], names as in the table `options`. Exit status 1: a violation.
 */
#include "search.h"

#include <stdbool.h>
#include <stdint.h>
#include <string.h>

enum { VALUES_MAX = 10 };

static int values = 7;
/* The rule, and what goes wrong without one of its parts. */
static int marks = 1;   /* 0: an epoch is known by its number, not by its first value */
static int ends = 1;    /* 0: it is enough that the log has the epoch, wherever that ends */
static int every = 1;   /* 0: only the answer to a KeepAlive carries a bookmark */
static int leased = 1;  /* 0: a master without a lease rejects clients too */
static int checked = 1; /* 0: a KeepAlive that is refused unchecked gets a bookmark */

static const struct search_option options[] = {
	{"values", &values, VALUES_MAX},
	{"marks", &marks, 1},
	{"ends", &ends, 1},
	{"every", &every, 1},
	{"leased", &leased, 1},
	{"checked", &checked, 1},
	{0},
};

struct state {
	uint8_t value[VALUES_MAX + 1], mark[VALUES_MAX + 1]; /* by slot, from 1 */
	uint8_t length, last_value, is_serving;
	uint8_t is_attached, bookmark_slot, bookmark_mark;
	uint8_t seen_slot, seen_value; /* the truth, which the protocol does not know */
};

static void normalize(void *state)
{
	struct state *s = state;

	for (int i = s->length + 1; i <= VALUES_MAX; i++)
		s->value[i] = s->mark[i] = 0;
}

static void append(struct state s, bool is_election)
{
	const uint8_t mark = s.mark[s.length++];

	s.value[s.length] = ++s.last_value;
	s.mark[s.length] = !is_election ? mark : marks ? s.last_value : (uint8_t)(mark + 1);
	s.is_serving = true;
	search_visit(&s, "slot %d gets %s", s.length, is_election ? "an election" : "a write");
}

static void bookmark_take(struct state *s)
{
	if (s->length <= s->bookmark_slot)
		return;
	s->bookmark_slot = s->length;
	s->bookmark_mark = s->mark[s->length];
}

static void answer(struct state s, bool is_keepalive)
{
	s.is_attached = true;
	s.seen_slot = s.length;
	s.seen_value = s.value[s.length];
	if (every || is_keepalive)
		bookmark_take(&s);
	search_visit(&s, "the client %s", is_keepalive ? "attaches" : "reads");
}

static void attach(const struct state *s, int length)
{
	const bool saw_lost = s->value[s->seen_slot] != s->seen_value;
	const bool is_known = ends ? s->mark[s->bookmark_slot] == s->bookmark_mark
				   : memchr(s->mark, s->bookmark_mark, sizeof(s->mark)) != NULL;

	if (s->bookmark_slot > length || !is_known) {
		search_visit(s, "a master with %d slots rejects the client", length);
		if (!saw_lost)
			search_violation("a false alarm");
	} else if (length == s->length) {
		answer(*s, true);
		if (saw_lost)
			search_violation("the client continues after it has seen a lost value");
	}
}

static void expand(const void *state)
{
	const struct state *now = state;
	struct state s = *now;

	if (now->last_value < values)
		append(*now, true);
	if (!now->is_serving)
		return;
	if (now->last_value < values)
		append(*now, false);
	if (now->is_attached)
		answer(*now, false);
	for (int length = leased ? now->length : 1; length <= now->length; length++)
		attach(now, length);
	if (!checked) {
		bookmark_take(&s);
		search_visit(&s, "a busy master refuses the KeepAlive");
	}
	s = *now;
	s.is_attached = s.is_serving = false;
	for (s.length = 0; s.length <= now->length; s.length++)
		search_visit(&s, "all replicas restart with %d slots", s.length);
}

int main(int argc, char **argv)
{
	const struct search_model model = {options, sizeof(struct state), expand, normalize};

	return search_main(&model, argc, argv);
}
