/*
 * A model of the rule by which a master that cannot commit steps down (daemon/paxos/stall.c).
 *
 * Stepping down is always safe, so the model checks progress. A client retries one large write at
 * every master. The search draws a lasting fault: some replicas are down, some cannot send large
 * messages, and all links and all disks are slow by some number of time units. A commit takes the
 * sum of the two times. The first timeout is one unit.
 *
 * Properties
 *   - If a quorum of replicas can send, the write commits within a bounded number of elections.
 *   - Slow disks alone cause no election.
 *   - A master never steps down if no successor can be elected, because holders would lose their
 *     locks for nothing.
 *
 * Setting an option to 0 leaves out one part of the rule:
 *   leaves   a master steps down when its oldest slot times out
 *   backs    it does not run for election again while another replica is willing to
 *   oldest   if all replicas stand back, the one that began to do so first is elected
 *   doubles  a successor that inherits a stall doubles the timeout
 *   disks    the timeout includes the write time that the replicas report
 *   quorum   the master stays if the other replicas are no quorum
 */
#include "search.h"

#include <stdbool.h>
#include <stdint.h>

#define REPLICAS_MAX 7
#define LINK_TIME_MAX 16
#define DISK_TIME_MAX 3

static int replicas = 5, leaves = 1, backs = 1, oldest = 1, doubles = 1, disks = 1, quorum = 1;

static const struct search_option options[] = {
	{"replicas", &replicas, REPLICAS_MAX},
	{"leaves", &leaves, 1},
	{"backs", &backs, 1},
	{"doubles", &doubles, 1},
	{"disks", &disks, 1},
	{"quorum", &quorum, 1},
	{"oldest", &oldest, 1},
	{NULL, NULL, 0},
};

struct state {
	uint8_t up, mute;             /* bits of replicas; none is up before the fault is drawn */
	uint8_t link_time, disk_time; /* the fault */
	uint8_t master;
	uint8_t stood_back[REPLICAS_MAX]; /* since that election; 0: the replica is willing */
	uint8_t elections;
};

static bool is_quorum(unsigned bits)
{
	return __builtin_popcount(bits) > replicas / 2;
}

static void draw_times(struct state s)
{
	for (s.link_time = 1; s.link_time <= LINK_TIME_MAX; s.link_time++) {
		for (s.disk_time = 0; s.disk_time <= DISK_TIME_MAX; s.disk_time++)
			search_visit(&s, "up %x mute %x link %d disk %d", s.up, s.mute, s.link_time,
				     s.disk_time);
	}
}

/* Replica 0 is the first master. */
static void draw_faults(void)
{
	for (unsigned up = 1; up < 1u << replicas; up += 2) {
		for (unsigned mute = 0; is_quorum(up) && mute <= up; mute++) {
			if ((mute & ~up) == 0)
				draw_times(
					(struct state){.up = (uint8_t)up, .mute = (uint8_t)mute});
		}
	}
}

/* Each mute replica may be elected once, and each doubling of the timeout costs one election. */
static int elections_allowed(const struct state *s)
{
	int allowed = __builtin_popcount(s->mute);

	for (int timeout = 1; timeout < s->link_time; timeout *= 2)
		allowed++;
	return allowed;
}

static bool may_win(const struct state *s, int replica)
{
	for (int other = 0; other < replicas; other++) {
		if ((s->up >> other & 1) != 0 && s->stood_back[other] < s->stood_back[replica] &&
		    (oldest || s->stood_back[other] == 0))
			return false;
	}
	return (s->up >> replica & 1) != 0;
}

static void elect(const struct state *now)
{
	struct state s = *now;

	s.elections++;
	if (backs)
		s.stood_back[now->master] = s.elections;
	for (s.master = 0; s.master < replicas; s.master++) {
		if (!may_win(&s, s.master))
			continue;
		search_visit(&s, "%d steps down, %d is elected", now->master, s.master);
		if (s.elections > elections_allowed(&s))
			search_violation("a series of elections");
	}
}

static void fail(const struct state *now, const char *step, const char *violation)
{
	struct state s = *now;

	s.elections = UINT8_MAX;
	search_visit(&s, "replica %d %s", now->master, step);
	search_violation(violation);
}

static void expand(const void *state)
{
	const struct state *now = state;
	const bool is_mute = (now->mute >> now->master & 1) != 0;
	const bool is_needed = !is_quorum(now->up & ~(1u << now->master));
	const bool can_write = is_quorum(now->up & ~now->mute);
	const int timeout = (doubles ? 1 << now->elections : 1) + (disks ? now->disk_time : 0);

	if (now->up == 0) {
		draw_faults();
	} else if (!is_mute && now->link_time + now->disk_time <= timeout) {
		return; /* the write commits */
	} else if (!leaves || (quorum && is_needed)) {
		if (is_mute && can_write)
			fail(now, "stays", "a quorum can write, and the cell does not commit");
	} else if (is_mute && is_needed) {
		/* The promise of the former master carries the large value, and does not arrive. */
		fail(now, "steps down", "no successor can be elected");
	} else if (can_write) {
		elect(now);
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
