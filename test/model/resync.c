/*
 * A model of a gateway that restores watches after gaps in its change feed
 * (daemon/zookeeper/protocol/resync.c).
 *
 * A client has a one-time or a persistent watch of one node, whose siblings change too. Each event
 * arrives or is lost. No reply may reach a connected client while an event is owed to it, and a
 * one-time watch must not fire without a change. The documented exception is a one-time watch of
 * an absent node, which misses a node that comes and goes within a gap.
 *
 *   holds=0     replies do not wait for the comparison
 *   earliest=0  a second gap replaces the revision from before the first one
 *   absence=0   a watch does not remember that its node was absent
 *   parent=0    the parent of an absent node is not checked for a persistent watch
 */
#include "search.h"

#include <stdbool.h>
#include <stdint.h>

#define REVISION_MAX 7

static int holds = 1, earliest = 1, absence = 1, parent = 1;
static const struct search_option options[] = {
	{"holds", &holds, 1},
	{"earliest", &earliest, 1},
	{"absence", &absence, 1},
	{"parent", &parent, 1},
	{0},
};

enum watch { NONE, DATA, ABSENCE, PERSISTENT };

struct state {
	uint8_t revision, mzxid, parent_pzxid; /* mzxid is 0 while the node is absent */
	uint8_t watch, is_owed, resyncs, since;
};

static void change(struct state s, bool is_of_node, const char *what)
{
	struct state told = s;

	if (is_of_node && (s.watch != PERSISTENT || s.resyncs))
		told.watch = NONE;
	search_visit(&told, "%s, and the event arrives", what);
	if (!s.resyncs || !earliest)
		s.since = s.revision - 1;
	s.resyncs = 1;
	if (is_of_node)
		s.is_owed = s.watch != ABSENCE || s.mzxid != 0;
	search_visit(&s, "%s, and the event is lost", what);
}

static void compare(struct state s)
{
	const bool is_one_time = s.watch != PERSISTENT;
	bool differs = s.mzxid > s.since;

	if (s.mzxid == 0)
		differs = is_one_time ? s.watch == DATA || !absence
				      : parent && s.parent_pzxid > s.since;
	if (differs)
		s.watch = NONE;
	s.resyncs = 0;
	search_visit(&s, "the gateway finds %s difference", differs ? "a" : "no");
	if (differs && is_one_time && !s.is_owed)
		search_violation("a watch fires without a change");
}

static void expand(const void *state)
{
	const struct state *now = state;
	struct state s = *now;

	if (s.resyncs)
		compare(s);
	if (s.is_owed && !(s.resyncs && holds)) {
		search_visit(&s, "the client gets a reply");
		search_violation("a reply overtakes an event");
	}
	if (s.watch == NONE) {
		s.watch = s.mzxid != 0 ? DATA : ABSENCE;
		search_visit(&s, "the client sets a one-time watch");
		s.watch = PERSISTENT;
		search_visit(&s, "the client sets a persistent watch");
	}
	s = *now;
	if (s.revision++ == REVISION_MAX)
		return;
	if (s.mzxid != 0) {
		s.mzxid = s.revision;
		change(s, true, "the node is written");
	}
	s.mzxid = now->mzxid;
	s.parent_pzxid = s.revision;
	change(s, false, "a sibling is created");
	s.mzxid = now->mzxid != 0 ? 0 : s.revision;
	change(s, true, s.mzxid != 0 ? "the node is created" : "the node is deleted");
}

static void normalize(void *state)
{
	struct state *s = state;

	if (s->watch == NONE)
		s->is_owed = s->resyncs = 0;
	if (!s->resyncs)
		s->since = 0;
}

int main(int argc, char **argv)
{
	const struct search_model model = {options, sizeof(struct state), expand, normalize};

	return search_main(&model, argc, argv);
}
