/*
 * An explicit-state model of wall clocks that jump (daemon/engine/clock/clock_trust.h).
 *
 * Three replicas have clocks that are behind, right or ahead. An election takes the second latest
 * of the readings. Two faults look alike to a replica, since both are a jump forward:
 *
 *   - A running cell's clocks are set ahead. Replicas may restart, one at a time. No election may
 *     use the wrong time, or a later restore would issue smaller tokens.
 *   - All disks are rolled back, the replicas start with any clocks that are not ahead, and the
 *     clocks are corrected. If two are right, the first election must use the right time. So must
 *     later elections if the replicas know that their directories are copies.
 *
 * The model covers one period of distrust.
 *
 * usage: clocks [NAME=NUMBER...], names as in the table `options`. Exit status 1: a violation.
 */
#include "search.h"

#include <stdbool.h>
#include <stdint.h>

enum { REPLICAS = 3, BEHIND = -1, RIGHT = 0, AHEAD = 1 };

/* The rule, and what goes wrong without one of its parts. */
static int distrusts = 1; /* 0: every reading is trusted */
static int waits = 1;     /* 0: jumps are distrusted before the replica has seen a master */
static int copies = 1;    /* 0: jumps are distrusted after a start from a copy */
static int inherits = 1;  /* 0: a restarted replica does not learn the distrust of its peers */

static const struct search_option options[] = {
	{"distrusts", &distrusts, 1},
	{"waits", &waits, 1},
	{"copies", &copies, 1},
	{"inherits", &inherits, 1},
	{0},
};

struct state {
	int wall[REPLICAS], jumped[REPLICAS];
	int has_master, is_rolled_back, is_copy;
};

static void normalize(void *state)
{
	(void)state;
}

static int reading(const struct state *s, int i)
{
	return s->wall[i] - (s->jumped[i] > 0 ? s->jumped[i] : 0);
}

static void jump(struct state s, int i, int to)
{
	if (distrusts && (s.has_master || !waits) && !(s.is_copy && copies))
		s.jumped[i] += to - s.wall[i];
	s.wall[i] = to;
	search_visit(&s, "the clock of replica %d is set %s", i + 1,
		     to == RIGHT ? "right" : "ahead");
}

static void restart(struct state s, int i)
{
	s.jumped[i] = 0;
	for (int k = 0; k < REPLICAS && inherits && !(s.is_copy && copies); k++) {
		if (s.jumped[k] > 0 && reading(&s, i) > reading(&s, k))
			s.jumped[i] = s.wall[i] - reading(&s, k);
	}
	search_visit(&s, "replica %d restarts, and hears its peers", i + 1);
}

static void elect(const struct state *now)
{
	struct state s = *now;
	int right = 0, reached = 0, ahead = 0;

	for (int i = 0; i < REPLICAS; i++) {
		right += s.wall[i] == RIGHT;
		reached += reading(&s, i) >= RIGHT;
		ahead += reading(&s, i) == AHEAD;
	}
	s.has_master = true;
	search_visit(&s, "an election");
	if (ahead >= 2)
		search_violation("tokens are ahead of the time");
	if (right >= 2 && reached < 2 && (!now->has_master || s.is_copy))
		search_violation("forgotten tokens are issued again");
}

/* Returns whether a restart of this replica leaves one that has seen the jump. */
static bool leaves_witness(const struct state *s, int i)
{
	return s->jumped[(i + 1) % REPLICAS] > 0 || s->jumped[(i + 2) % REPLICAS] > 0;
}

static void expand(const void *state)
{
	const struct state *now = state;

	elect(now);
	for (int i = 0; i < REPLICAS; i++) {
		jump(*now, i, RIGHT);
		if (now->has_master && !now->is_rolled_back)
			jump(*now, i, AHEAD);
		if (now->wall[i] != AHEAD || leaves_witness(now, i))
			restart(*now, i);
	}
	for (int bits = 0; bits < 2 << REPLICAS; bits++) {
		struct state s = {.is_rolled_back = true, .is_copy = bits >> REPLICAS};

		for (int i = 0; i < REPLICAS; i++)
			s.wall[i] = (bits >> i & 1) != 0 ? BEHIND : RIGHT;
		search_visit(&s, "a rollback%s; the clocks are %d %d %d",
			     s.is_copy ? " to copies" : "", s.wall[0], s.wall[1], s.wall[2]);
	}
}

int main(int argc, char **argv)
{
	const struct search_model model = {options, sizeof(struct state), expand, normalize};

	return search_main(&model, argc, argv);
}
