/*
 * An explicit-state model of an Open that also acquires the lock, and of a Close that also deletes
 * an ephemeral node (daemon/master/requests/open_lock.h, daemon/cell/node_ops.c).
 *
 * One client opens and locks a path, and then closes its handle. It resends a request whose answer
 * is lost, and its caller may give up. Meanwhile a neighbour creates, uses and deletes nodes at the
 * path, some with an ACL that excludes the client. The client must never get into the lock of such
 * a node, must leave nothing behind, and must not delete a node that the neighbour uses.
 *
 * usage: open_lock [NAME=NUMBER...], names as in the table `options`. Exit status 1: a violation.
 */
#include <stdbool.h>
#include <stdint.h>
#include <string.h>

#include "search.h"

enum { LOG_MAX = 4 };

static int faults = 3, changes = 4;
static int logged = 1;  /* the Open goes through the log even if its node exists */
static int checked = 1; /* the entry locks only a node whose ACL the master has checked */
static int defers = 1;  /* no final refusal while an earlier copy of the request is undecided */
static int resends = 1; /* the client resends an abandoned Open until it has the answer */
static int unused = 1;  /* the Close deletes the node only if it is unused when it is applied */

static const struct search_option options[] = {
	{"faults", &faults, 3},   {"changes", &changes, 6}, {"logged", &logged, 1},
	{"checked", &checked, 1}, {"defers", &defers, 1},   {"resends", &resends, 1},
	{"unused", &unused, 1},   {NULL, NULL, 0},
};

enum { ABSENT, EPHEMERAL, PERSISTENT, PRIVATE };
enum { TO_OPEN, OPENING, TO_CLOSE, CLOSING, OVER };
enum { OPEN = 1, CLOSE };

struct entry {
	uint8_t kind, is_heard;
};

struct state {
	uint8_t faults, changes;
	uint8_t node, instance;
	uint8_t client_in_lock, neighbour_in_lock; /* as a holder or a waiter */
	uint8_t stored; /* instance in the stored result of the Open; 0: none */
	uint8_t client, handle;
	uint8_t count;
	struct entry log[LOG_MAX];
};

static void visit(const struct state *s, const char *step)
{
	search_visit(s, "%s", step);
	if (s->client_in_lock && s->node == PRIVATE)
		search_violation("the client is in a lock that its ACL forbids");
	else if (s->client_in_lock && s->client == OVER && s->count == 0)
		search_violation("the client is in a lock without knowing it");
	else if (s->neighbour_in_lock && s->node == ABSENT)
		search_violation("a node in use is deleted");
}

static void opened(struct state *s, uint8_t instance)
{
	s->handle = instance;
	s->client = TO_CLOSE;
}

static void request_arrives(struct state s)
{
	if (s.client == TO_CLOSE) {
		s.log[s.count++] = (struct entry){CLOSE, true};
		s.client = CLOSING;
	} else if (s.stored != 0) {
		opened(&s, s.stored);
	} else if (s.node == PRIVATE) {
		s.client = defers && s.count > 0 ? TO_OPEN : OVER;
	} else if (s.node == PERSISTENT && !logged) {
		opened(&s, s.instance);
	} else {
		s.log[s.count++] = (struct entry){OPEN, true};
		s.client = OPENING;
	}
	visit(&s, "the master handles the client's request");
}

static void log_applies(struct state s)
{
	const struct entry e = s.log[0];

	memmove(s.log, s.log + 1, sizeof(s.log) - sizeof(e));
	s.log[--s.count] = (struct entry){0};
	if (e.kind == OPEN && s.stored == 0) {
		s.instance += s.node == ABSENT;
		s.node = s.node == ABSENT ? EPHEMERAL : s.node;
		s.stored = s.instance;
		s.client_in_lock = !checked || s.node != PRIVATE;
	} else if (e.kind == CLOSE && s.handle == s.instance) {
		s.client_in_lock = false;
		if (s.node == EPHEMERAL && (!unused || !s.neighbour_in_lock))
			s.node = ABSENT;
	}
	if (e.is_heard && e.kind == OPEN)
		opened(&s, s.stored);
	else if (e.is_heard)
		s.client = OVER;
	visit(&s, e.kind == OPEN ? "an Open is applied" : "a Close is applied");
}

static void fault_happens(struct state s)
{
	s.faults++;
	s.client = s.client == OPENING ? TO_OPEN : TO_CLOSE;
	for (int i = 0; i < LOG_MAX; i++)
		s.log[i].is_heard = false;
	visit(&s, "the connection breaks");
	if (!resends && s.client == TO_OPEN) {
		s.client = OVER;
		visit(&s, "the connection breaks, and the caller gives up");
	}
	memset(s.log, 0, sizeof(s.log));
	s.count = 0;
	visit(&s, "the master fails, which voids its undecided entries");
}

static void neighbour_acts(struct state s)
{
	struct state next;

	s.changes++;
	if (s.node == ABSENT) {
		s.instance++;
		for (s.node = EPHEMERAL; s.node <= PRIVATE; s.node++)
			visit(&s, "the neighbour creates a node");
		return;
	}
	next = s;
	next.neighbour_in_lock = !s.neighbour_in_lock;
	visit(&next, "the neighbour enters or leaves the lock");
	s.node = ABSENT;
	if (!s.client_in_lock && !s.neighbour_in_lock)
		visit(&s, "the neighbour deletes the node");
}

static void expand(const void *state)
{
	const struct state *s = state;

	if ((s->client == TO_OPEN || s->client == TO_CLOSE) && s->count < LOG_MAX)
		request_arrives(*s);
	if (s->count > 0)
		log_applies(*s);
	if ((s->client == OPENING || s->client == CLOSING) && s->faults < faults)
		fault_happens(*s);
	if (s->changes < changes)
		neighbour_acts(*s);
}

static void normalize(void *state)
{
	struct state *s = state;

	if (s->client == OVER)
		s->faults = 0;
}

int main(int argc, char **argv)
{
	const struct search_model model = {options, sizeof(struct state), expand, normalize};

	return search_main(&model, argc, argv);
}
