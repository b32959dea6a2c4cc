/*
 * An explicit-state model of repeated claim requests.
 *
 * Jobs run one after another, and each claims, extends and releases a lock that another client also
 * wants. Every request that was ever sent may arrive again, at any time and any number of times.
 * A job must never rely on a hold that is over, or wait for its own claim.
 *
 * usage: claim_calls [NAME=NUMBER...], names as in the table `options`. Exit status 1: a violation.
 */
#include <stdbool.h>
#include <stdint.h>

#include "search.h"

static int fresh = 1;   /* Each job uses a new id. */
static int named = 1;   /* A release ends only the claim with its id. */
static int fenced = 1;  /* An extension compares the fencing token. */
static int repeats = 1; /* A repeated claim gets the same grant. */
static int leaves = 1;  /* A wait that times out does not release the claim. */

static const struct search_option options[] = {
	{"fresh", &fresh, 1},     {"named", &named, 1},   {"fenced", &fenced, 1},
	{"repeats", &repeats, 1}, {"leaves", &leaves, 1}, {NULL, NULL, 0},
};

enum { TOKENS = 6, IDS = 3 };
enum { NOBODY = 0, OTHER = IDS + 1 }; /* The holders between these two are the ids of claims. */
enum { NO_CALL, CLAIM, EXTEND, RELEASE, KINDS };

static const char *const names[KINDS] = {"", "claim", "extend", "release"};

struct state {
	uint8_t holder, token;
	uint8_t sent[IDS + 1][KINDS];
	uint8_t id, call, own_token, trusts; /* of the current job */
};

static void visit(const struct state *s, const char *subject, int id, const char *action)
{
	search_visit(s, "%s %d %s", subject, id, action);
	if (s->trusts && (s->holder != s->id || s->token != s->own_token))
		search_violation("a job relies on a hold that is over");
}

static void acquire(struct state *s, uint8_t holder)
{
	if (s->holder == NOBODY && s->token < TOKENS) {
		s->holder = holder;
		s->token++;
	}
}

static void holder_changes(struct state s)
{
	if (s.holder == NOBODY) {
		acquire(&s, OTHER);
		visit(&s, "hold", s.token, "goes to the other");
		return;
	}
	/* A job knows when its time is over, as test/spec/locks/claims.h shows. */
	if (s.holder == s.id)
		s.trusts = false;
	s.holder = NOBODY;
	visit(&s, "hold", s.token, "expires");
}

static void job_sends(struct state s, uint8_t kind)
{
	s.sent[s.id][kind] = true;
	s.call = kind;
	if (kind == RELEASE)
		s.trusts = false;
	visit(&s, names[kind], s.id, "is sent");
}

static void next_job_begins(struct state s)
{
	s.id += fresh != 0;
	s.own_token = 0;
	s.call = NO_CALL;
	visit(&s, "job", s.id, "begins");
}

static void request_arrives(struct state s, uint8_t id, uint8_t kind)
{
	const uint8_t former_holder = s.holder;

	if (kind == CLAIM)
		acquire(&s, id);
	if (kind == CLAIM && s.holder == OTHER && !leaves)
		s.sent[id][RELEASE] = true;
	if (kind == RELEASE && (s.holder == id || !named))
		s.holder = NOBODY;
	visit(&s, names[kind], id, "arrives");
	if (id != s.id || kind != s.call || s.holder != id)
		return;
	if (kind == CLAIM && former_holder == id && !repeats)
		search_violation("a job waits for its own claim");
	if (kind == EXTEND && fenced && s.token != s.own_token)
		return;
	if (kind == CLAIM)
		s.own_token = s.token;
	s.call = NO_CALL;
	s.trusts = true;
	visit(&s, names[kind], id, "is answered");
}

static void expand(const void *state)
{
	const struct state *s = state;

	holder_changes(*s);
	if (s->call != RELEASE) {
		job_sends(*s, s->own_token != 0 ? EXTEND : CLAIM);
		job_sends(*s, RELEASE);
	} else if (s->id < IDS) {
		next_job_begins(*s);
	}
	for (int id = 1; id <= IDS; id++) {
		for (int kind = CLAIM; kind < KINDS; kind++) {
			if (s->sent[id][kind])
				request_arrives(*s, (uint8_t)id, (uint8_t)kind);
		}
	}
}

/* The search starts with zeros, but the first id is 1. */
static void normalize(void *state)
{
	struct state *s = state;

	if (s->id == 0)
		s->id = 1;
}

int main(int argc, char **argv)
{
	const struct search_model model = {options, sizeof(struct state), expand, normalize};

	return search_main(&model, argc, argv);
}
