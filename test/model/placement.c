/*
 * A model of the rule by which a slow master hands over (daemon/engine/placement.c).
 *
 * A handover is always safe, so the model checks progress. The search draws a lasting fault: some
 * replicas are sick, which slows all their links, and a load may slow whichever replica is master.
 * Once, an ordinary election may choose any replica. A step is longer than the replicas need to
 * measure and report, and the model ends before the backoff does.
 *
 * Properties
 *   - Without the load, a sick master does not stay if a quorum is healthy.
 *   - Without the load, each elected master causes at most one handover, and none if no quorum is
 *     healthy.
 *   - The load causes at most `limit` further handovers.
 *
 * Setting an option to 0 leaves out one part of the rule:
 *   leaves    a slow master hands over
 *   prompt    only to a replica whose quorum is prompt
 *   counts    it stays after `limit` suspect handovers
 *   shares    those of all replicas count, not only its own
 *   recovers  a handover is suspect only if the former master is prompt as a follower
 */
#include "search.h"

#include <stdbool.h>
#include <stdint.h>

#define REPLICAS_MAX 7

static int replicas = 5, limit = 1, leaves = 1, prompt = 1, counts = 1, shares = 1, recovers = 1;

static const struct search_option options[] = {
	{"replicas", &replicas, REPLICAS_MAX},
	{"limit", &limit, 3},
	{"leaves", &leaves, 1},
	{"prompt", &prompt, 1},
	{"counts", &counts, 1},
	{"shares", &shares, 1},
	{"recovers", &recovers, 1},
	{NULL, NULL, 0},
};

struct state {
	uint8_t sick, loaded; /* the fault; `sick` has a bit for each replica */
	uint8_t master;
	uint8_t elections; /* 0: the fault is not drawn yet */
	uint8_t handovers;
	uint8_t suspect[REPLICAS_MAX];
};

static bool is_prompt(const struct state *s, int replica)
{
	const unsigned slow = s->sick | (unsigned)s->loaded << s->master;

	return (slow >> replica & 1) == 0 && replicas - __builtin_popcount(slow) > replicas / 2;
}

static bool has_healthy_quorum(const struct state *s)
{
	return replicas - __builtin_popcount(s->sick) > replicas / 2;
}

static bool may_leave(const struct state *s)
{
	int suspect = 0;

	for (int i = 0; i < replicas; i++)
		suspect += shares || i == s->master ? s->suspect[i] : 0;
	return leaves && (!counts || suspect < limit);
}

static void hand_over(const struct state *now, uint8_t to)
{
	const int allowed = (now->sick != 0 ? now->elections : 0) + now->loaded * limit;
	struct state s = *now;

	s.master = to;
	s.handovers++;
	if (!recovers || is_prompt(&s, now->master))
		s.suspect[now->master]++;
	search_visit(&s, "%d hands over to %d", now->master, to);
	if (!has_healthy_quorum(&s) || s.handovers > allowed)
		search_violation("the role is passed around");
}

static void draw_faults(void)
{
	struct state s = {.elections = 1};

	for (s.sick = 0; s.sick < 1 << replicas; s.sick++) {
		for (s.loaded = 0; s.loaded <= 1; s.loaded++)
			search_visit(&s, "sick %x loaded %d", s.sick, s.loaded);
	}
}

static void expand(const void *state)
{
	const struct state *now = state;
	struct state s = *now;
	bool stays = true;

	if (now->elections == 0) {
		draw_faults();
		return;
	}
	s.elections++;
	for (s.master = 0; now->elections == 1 && s.master < replicas; s.master++)
		search_visit(&s, "%d is elected", s.master);
	if (is_prompt(now, now->master))
		return;
	for (uint8_t to = 0; may_leave(now) && to < replicas; to++) {
		if (to != now->master && (!prompt || is_prompt(now, to))) {
			hand_over(now, to);
			stays = false;
		}
	}
	if (stays && !now->loaded && has_healthy_quorum(now)) {
		s.elections = UINT8_MAX;
		search_visit(&s, "%d stays", now->master);
		search_violation("a sick master stays beside a healthy quorum");
	}
}

int main(int argc, char **argv)
{
	const struct search_model model = {options, sizeof(struct state), expand, NULL};

	return search_main(&model, argc, argv);
}
