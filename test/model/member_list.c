/*
 * A model of how a client follows the cell's members through KeepAlive (daemon/master/find.c).
 *
 * The members change at any time. A reply may be late or lost, and a search may return any earlier
 * list. A list's hash is its number. Whenever no KeepAlive is pending, one successful renewal must
 * give the client the current list.
 *
 *   repeats=0     the master sends a list only once, regardless of the client's hash
 *   resets=0      the client keeps its hash when a search returns another list
 *   recomputes=0  the master keeps its hash when the members change
 */
#include "search.h"

#include <stdint.h>

#define LISTS 3
#define UNKNOWN LISTS

static int repeats = 1, resets = 1, recomputes = 1;
static const struct search_option options[] = {
	{"repeats", &repeats, 1},
	{"resets", &resets, 1},
	{"recomputes", &recomputes, 1},
	{0},
};

enum phase { IDLE, ASKED, ANSWERED_WITH_LIST, ANSWERED };

struct state {
	uint8_t master_list, master_hash, sent_hash;
	uint8_t client_list, client_hash;
	uint8_t phase, message_list, message_hash;
};

/* Moves the KeepAlive one step further. */
static struct state advanced(struct state s)
{
	if (s.phase == IDLE) {
		s.message_hash = s.client_hash;
		s.phase = ASKED;
	} else if (s.phase == ASKED) {
		const uint8_t known_hash = repeats ? s.message_hash : s.sent_hash;

		s.phase = known_hash == s.master_hash ? ANSWERED : ANSWERED_WITH_LIST;
		s.message_list = s.master_list;
		s.message_hash = s.sent_hash = s.master_hash;
	} else {
		if (s.phase == ANSWERED_WITH_LIST) {
			s.client_list = s.message_list;
			s.client_hash = s.message_hash;
		}
		s.phase = IDLE;
	}
	return s;
}

static void visit(struct state s, const char *step, int list)
{
	search_visit(&s, "%s, list %d", step, list);
	if (s.phase == IDLE && advanced(advanced(advanced(s))).client_list != s.master_list)
		search_violation("a renewal leaves the client with an outdated list");
}

static void expand(const void *state)
{
	const struct state *s = state;
	struct state next = *s;

	visit(advanced(*s), "the KeepAlive advances", s->master_list);
	next.phase = IDLE;
	visit(next, "the KeepAlive or its reply is lost", s->master_list);
	for (uint8_t list = 0; list < LISTS; list++) {
		next = *s;
		next.master_list = list;
		next.master_hash = recomputes ? list : s->master_hash;
		visit(next, "the members change", list);
		next = *s;
		next.client_list = list;
		next.client_hash = resets && list != s->client_list ? UNKNOWN : s->client_hash;
		visit(next, "a search returns members", list);
	}
}

int main(int argc, char **argv)
{
	const struct search_model model = {options, sizeof(struct state), expand, NULL};

	return search_main(&model, argc, argv);
}
