/*
 * An explicit-state model of the horizon of a scheduled backup (daemon/engine/horizon.c).
 *
 * Two replicas take turns as the master. One that has lost its lease may not know it, as in a
 * partition. A third replica makes the backup, and may restart. Gossip in both directions is lost,
 * repeated or late by any time. The masters' clocks may be fast, and they may still remember a time
 * from before the follower's last boot. Both masters hear the same gossip of the follower.
 *
 * A backup must contain every write that was acknowledged before it became due.
 *
 * usage: horizon [NAME=NUMBER...], names as in the table `options`. Exit status 1: a violation.
 */
#include <stdbool.h>
#include <stdint.h>

#include "search.h"

/* Times are in ticks. A fast clock gains one tick in FRESH ticks, which MARGIN covers. */
enum { MASTERS = 2, WRITES = 2, TICKS = 6, FRESH = 2, MARGIN = 1, FORMER_BOOT = 100 };

static int leased = 1;  /* Only a master whose lease runs gives a horizon. */
static int echoes = 1;  /* The echo dates a gossip, not its arrival. */
static int margin = 1;  /* The echo must exceed the due time by what a fast clock can gain. */
static int fresh = 1;   /* A master gives no horizon to a replica that it has not heard lately. */
static int boots = 1;   /* An echo that is far ahead is ignored. */
static int applies = 1; /* The backup waits until the log is applied up to the horizon. */

static const struct search_option options[] = {
	{"leased", &leased, 1}, {"echoes", &echoes, 1}, {"margin", &margin, 1},
	{"fresh", &fresh, 1},   {"boots", &boots, 1},   {"applies", &applies, 1},
	{NULL, NULL, 0},
};

struct state {
	uint8_t now, acknowledged;
	uint8_t master, has_lease; /* The other master is deposed, and may not know it. */
	uint8_t deposed_chosen;
	uint8_t heard, held;  /* The follower's time in its last gossip, and the ticks since. */
	uint8_t echo, chosen; /* This gossip gives a horizon, and is under way unless echo is 0. */
	uint8_t applied;
	uint8_t due, owed; /* The backup's time, or 0, and what was acknowledged by then. */
	uint8_t has_horizon, horizon;
};

static void time_passes(struct state s)
{
	s.now++;
	s.held += s.heard != 0;
	search_visit(&s, "the time is %d", s.now);
	if (s.due != 0)
		return;
	s.due = s.now;
	s.owed = s.acknowledged;
	search_visit(&s, "the time is %d, and a backup is due", s.now);
}

static void mastership_changes(struct state s)
{
	if (s.has_lease) {
		s.has_lease = false;
		search_visit(&s, "master %d is partitioned or restarts, and its lease ends",
			     s.master);
		return;
	}
	s.has_lease = true;
	search_visit(&s, "master %d serves", s.master);
	s.master = (s.master + 1) % MASTERS;
	s.deposed_chosen = leased ? 0 : s.acknowledged;
	search_visit(&s, "master %d is elected", s.master);
}

static void master_hears(struct state s)
{
	const bool is_first = s.now == 0;

	s.held = 0;
	for (s.heard = 1; s.heard <= s.now; s.heard++)
		search_visit(&s, "the follower's gossip of time %d arrives", s.heard);
	s.heard = FORMER_BOOT;
	if (is_first)
		search_visit(&s, "the follower gossips, and its machine boots");
}

static void master_gossips(struct state s, uint8_t chosen, const char *who)
{
	if (s.heard == 0 || (fresh && s.held > FRESH))
		return;
	s.chosen = chosen;
	for (int gain = 0; gain <= s.held / FRESH; gain++) {
		s.echo = (uint8_t)(s.heard + s.held + gain);
		search_visit(&s, "%s gossips slot %d with the echo %d", who, chosen, s.echo);
	}
}

static void gossip_arrives(struct state s)
{
	if (echoes && s.echo < s.due + (margin ? MARGIN : 0))
		return;
	if (boots && s.echo > s.now + MARGIN)
		return;
	s.has_horizon = true;
	s.horizon = s.chosen;
	search_visit(&s, "the follower takes slot %d as its horizon", s.horizon);
}

static void follower_acts(const struct state *now)
{
	struct state s = *now;

	if (s.applied < s.acknowledged) {
		s.applied++;
		search_visit(&s, "the follower applies slot %d", s.applied);
	}
	s = *now;
	s.applied = s.due = s.owed = s.has_horizon = s.horizon = 0;
	search_visit(&s, "the follower restarts with an old state");
	if (!now->has_horizon || (applies && now->applied < now->horizon))
		return;
	s.applied = now->applied;
	search_visit(&s, "the follower backs up slot %d", s.applied);
	if (now->applied < now->owed)
		search_violation("the backup lacks a write that was acknowledged before its time");
}

static void expand(const void *state)
{
	const struct state *now = state;
	struct state s = *now;

	if (s.now < TICKS)
		time_passes(s);
	mastership_changes(s);
	master_hears(s);
	if (s.has_lease)
		master_gossips(s, s.acknowledged, "the master");
	if (!leased)
		master_gossips(s, s.deposed_chosen, "the deposed master");
	if (s.echo != 0 && s.due != 0 && !s.has_horizon)
		gossip_arrives(s);
	follower_acts(now);
	if (s.has_lease && s.acknowledged < WRITES) {
		s.acknowledged++;
		search_visit(&s, "the master acknowledges slot %d", s.acknowledged);
	}
}

int main(int argc, char **argv)
{
	const struct search_model model = {options, sizeof(struct state), expand, NULL};

	return search_main(&model, argc, argv);
}
