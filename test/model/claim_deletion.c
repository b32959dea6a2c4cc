/*
 * An explicit-state model of a waiting claim whose node is deleted between two of its requests.
 *
 * The next request finds no claim. The master tells its sender to join the queue again only if it
 * remembers that a deletion has ended the claim. Other processes may release the id, or claim it
 * anew, and an operator may revoke it. A deletion removes the node at once, but may end its waiters
 * in a later batch. The master may forget the claim's record, or be replaced.
 *
 * The sender must never join again if the claim was released or revoked since it was last queued.
 * It must join again if a deletion was the only event, and the master has forgotten nothing.
 *
 * usage: claim_deletion [NAME=NUMBER...], names as in the table `options`. Exit status 1: a
 * violation.
 */
#include <stdbool.h>
#include <stdint.h>

#include "search.h"

static int proves = 1;      /* A master that does not know the claim's fate refuses. */
static int remembers = 1;   /* The master notes a deletion. */
static int releases = 1;    /* It notes a release, even one that finds no claim. */
static int revocations = 1; /* It notes a revocation. */
static int stays = 1;       /* A later batch of the deletion does not replace those notes. */

static const struct search_option options[] = {
	{"proves", &proves, 1},           {"remembers", &remembers, 1}, {"releases", &releases, 1},
	{"revocations", &revocations, 1}, {"stays", &stays, 1},         {NULL, NULL, 0},
};

enum { UNKNOWN, QUEUED, DELETED, ENDED };

struct state {
	uint8_t is_queued;   /* in the present node */
	uint8_t is_orphaned; /* A claim of a deleted node awaits its batch. */
	uint8_t fate;
	uint8_t knows_queued, knows_orphaned; /* The master has a waiter for that claim. */
	/* The remaining fields say what has happened since the claim was last queued. */
	uint8_t was_queued, was_ended, was_forgotten;
};

/* Checks the answer that the sender's next request would get. */
static void visit(const struct state *s, const char *step)
{
	const bool joins = s->fate == DELETED || (!proves && s->fate == UNKNOWN);

	search_visit(s, "%s", step);
	if (!s->was_queued || s->is_queued)
		return;
	if (joins && s->was_ended)
		search_violation("a released or revoked claim returns");
	if (!joins && !s->was_ended && !s->was_forgotten && !s->is_orphaned)
		search_violation("a deletion cancels the wait");
}

static void claim_applies(struct state s)
{
	s.is_queued = s.knows_queued = s.was_queued = true;
	s.was_ended = s.was_forgotten = false;
	s.fate = QUEUED;
	visit(&s, "a request queues the claim, or renews its position");
}

static void claim_ends(struct state s, bool is_noted, const char *how)
{
	s.is_queued = s.knows_queued = false;
	s.was_ended = true;
	s.fate = is_noted ? ENDED : s.fate;
	visit(&s, how);
}

static void node_is_deleted(struct state s)
{
	s.is_orphaned = true;
	s.knows_orphaned = s.knows_queued;
	s.is_queued = s.knows_queued = false;
	visit(&s, "the node is deleted");
}

static void batch_applies(struct state s)
{
	if (remembers && s.knows_orphaned && (s.fate == QUEUED || !stays))
		s.fate = DELETED;
	s.is_orphaned = s.knows_orphaned = false;
	visit(&s, "the deletion ends the claim");
}

static void master_forgets(struct state s, bool is_replaced)
{
	s.fate = UNKNOWN;
	s.was_forgotten = true;
	if (is_replaced)
		s.knows_queued = s.knows_orphaned = false;
	visit(&s, is_replaced ? "the master is replaced" : "the record is forgotten");
}

static void expand(const void *state)
{
	const struct state *s = state;

	claim_applies(*s);
	claim_ends(*s, releases, "the claim is released");
	if (s->is_queued)
		claim_ends(*s, revocations && s->knows_queued, "the claim is revoked");
	if (s->is_queued && !s->is_orphaned)
		node_is_deleted(*s);
	if (s->is_orphaned)
		batch_applies(*s);
	master_forgets(*s, false);
	master_forgets(*s, true);
}

int main(int argc, char **argv)
{
	const struct search_model model = {options, sizeof(struct state), expand, NULL};

	return search_main(&model, argc, argv);
}
