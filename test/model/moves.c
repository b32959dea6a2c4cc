/*
 * A model of the count of handovers that new clients have caused (daemon/master/referrals.h).
 *
 * Two replicas gossip the count and the time for which it remains valid. Gossip is lost, or late by
 * one tick, and a restart forgets everything. Gossip must never reduce a count, which would let a
 * client move the master again too early. It must not keep a count alive by echoing it either.
 *
 *   highest=0   a replica adopts the count that it hears, even if it is lower
 *   deducts=0   a replica does not deduct the time for which gossip may have travelled
 */
#include "search.h"

#include <stdint.h>

#define KEPT_TICKS 4
#define MOVES_MAX 3

static int highest = 1, deducts = 1;
static const struct search_option options[] = {
	{"highest", &highest, 1},
	{"deducts", &deducts, 1},
	{0},
};

struct moves {
	uint8_t count, left;
};

struct state {
	struct moves known[2], sent[2];
	uint8_t is_late[2];
	uint8_t left; /* ticks until the latest handover must be forgotten */
};

static void tick(struct state s)
{
	s.left -= s.left > 0;
	for (int i = 0; i < 2; i++) {
		s.known[i].left -= s.known[i].left > 0;
		if (s.is_late[i])
			s.sent[i] = (struct moves){0};
		s.is_late[i] = 1;
	}
	search_visit(&s, "time passes");
}

static void hear(struct state s, int i)
{
	const struct moves told = s.sent[1 - i], before = s.known[i];

	if (told.left <= deducts)
		return;
	if (!highest || told.count > before.count)
		s.known[i].count = told.count;
	if (told.left - deducts > before.left)
		s.known[i].left = (uint8_t)(told.left - deducts);
	search_visit(&s, "replica %d hears gossip", i);
	if (s.known[i].count < before.count)
		search_violation("gossip reduces the count");
	else if (s.known[i].left > s.left)
		search_violation("gossip prolongs the count");
}

static void expand(const void *state)
{
	const struct state *now = state;

	tick(*now);
	for (int i = 0; i < 2; i++) {
		struct state s = *now;

		s.sent[i] = s.known[i];
		s.is_late[i] = 0;
		search_visit(&s, "replica %d gossips", i);
		hear(*now, i);
		s = *now;
		s.known[i] = (struct moves){0};
		search_visit(&s, "replica %d restarts", i);
		s = *now;
		s.known[i].count += s.known[i].count < MOVES_MAX;
		s.known[i].left = s.left = KEPT_TICKS;
		search_visit(&s, "replica %d hands over", i);
	}
}

static void normalize(void *state)
{
	struct state *s = state;

	for (int i = 0; i < 2; i++) {
		if (s->known[i].left == 0)
			s->known[i].count = 0;
	}
}

int main(int argc, char **argv)
{
	const struct search_model model = {options, sizeof(struct state), expand, normalize};

	return search_main(&model, argc, argv);
}
