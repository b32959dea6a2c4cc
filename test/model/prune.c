/*
 * An explicit-state model of rules P1 to P5 in daemon/master/requests/prune.h.
 *
 * A client opens, locks, releases and closes a file while an operator prunes it and masters fail.
 * The deletion may wait for cached readers, so every other entry can overtake it. It must never
 * delete the file while the client has a handle.
 *
 * usage: prune [NAME=NUMBER...], names as in the table `options`. Exit status 1: a violation.
 */
#include <stdbool.h>
#include <stdint.h>

#include "search.h"

static int handles = 1, pending = 1; /* P1 */
static int defers = 1;               /* P2 */
static int since = 1;                /* P3 */
static int older = 1;                /* P4 */
static int bound = 1;                /* P5 */

static const struct search_option options[] = {
	{"handles", &handles, 1}, {"pending", &pending, 1}, {"defers", &defers, 1},
	{"since", &since, 1},     {"older", &older, 1},     {"bound", &bound, 1},
	{NULL, NULL, 0},
};

enum { IDLE, CREATING, LOCKING, OPEN, HOLDING };
enum { NONE, OF_THIS_MASTER, OF_FORMER_MASTER };

struct state {
	uint8_t client, deletion;
	uint8_t handle_is_known, session_is_older, locked_since_choice, is_deleted;
};

static void visit(const struct state *s, const char *step)
{
	search_visit(s, "%s", step);
	if (s->is_deleted && s->client >= OPEN)
		search_violation("a node with an open handle is deleted");
}

static void client_acts(struct state s)
{
	if (s.client == IDLE) {
		if (defers && s.deletion == OF_THIS_MASTER)
			return;
		for (s.client = CREATING; s.client <= OPEN; s.client++) {
			s.handle_is_known = s.client == OPEN;
			visit(&s, "an Open is proposed, or answered at once");
		}
	} else if (s.client == OPEN) {
		s.client = IDLE;
		s.handle_is_known = s.session_is_older = false;
		visit(&s, "the client starts a new session");
	} else {
		s.locked_since_choice |= s.client == LOCKING;
		s.client = s.client == LOCKING ? HOLDING : OPEN;
		s.handle_is_known = true;
		visit(&s, "the client's Open or Release is applied");
	}
}

static void operator_acts(struct state s)
{
	if (s.deletion != NONE) {
		s.is_deleted = s.client != HOLDING && !(since && s.locked_since_choice) &&
			       !(bound && s.deletion == OF_FORMER_MASTER);
		s.deletion = NONE;
		visit(&s, "the deletion is applied");
	} else if (!(handles && s.handle_is_known) && !(pending && s.client == CREATING) &&
		   !(older && s.session_is_older)) {
		s.deletion = OF_THIS_MASTER;
		s.locked_since_choice = false;
		visit(&s, "the master chooses the node");
	}
}

static void master_fails(struct state s)
{
	s.client = s.client < OPEN ? IDLE : s.client;
	s.deletion = s.deletion != NONE ? OF_FORMER_MASTER : NONE;
	s.handle_is_known = false;
	s.session_is_older = true;
	visit(&s, "the master fails");
}

static void expand(const void *state)
{
	const struct state *s = state;

	if (s->is_deleted)
		return;
	client_acts(*s);
	operator_acts(*s);
	master_fails(*s);
}

static void normalize(void *state)
{
	struct state *s = state;

	if (s->deletion == NONE)
		s->locked_since_choice = false;
}

int main(int argc, char **argv)
{
	const struct search_model model = {options, sizeof(struct state), expand, normalize};

	return search_main(&model, argc, argv);
}
