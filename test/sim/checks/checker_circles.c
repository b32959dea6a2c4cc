/*
 * The rule for deadlocks: an acquire that asks for it is refused if its wait would close a circle,
 * and no other one is. The search here goes forwards, and tries every pair.
 */
#include "checks/checker_model.h"

#define SEEN_MAX (SIM_LOCKS * MODEL_QUEUE_MAX)

struct walk {
	const struct model *m;
	struct session_id goal;
	uint32_t count;
	struct session_id seen[SEEN_MAX];
};

static void see(struct walk *k, struct session_id id)
{
	for (uint32_t i = 0; i < k->count; i++) {
		if (k->seen[i].n == id.n)
			return;
	}
	CHECK(k->count < SEEN_MAX);
	k->seen[k->count++] = id;
}

static const struct model_party *party_at(const struct model_lock *l, uint32_t i)
{
	return i < l->held ? &l->holders[i] : &l->waiters[i - l->held];
}

/* Notes the sessions that a waiter at this position of the queue waits for. */
static void see_ahead(struct walk *k, const struct model_lock *l, uint32_t position,
		      struct session_id waiter, enum lock_mode mode)
{
	for (uint32_t i = 0; i < l->held + position; i++) {
		if (party_at(l, i)->session.n == waiter.n)
			return;
	}
	for (uint32_t i = 0; i < l->held + position; i++) {
		if (mode == LOCK_EXCLUSIVE || party_at(l, i)->mode == LOCK_EXCLUSIVE)
			see(k, party_at(l, i)->session);
	}
}

static bool reaches_goal(struct walk *k)
{
	for (uint32_t i = 0; i < k->count; i++) {
		if (k->seen[i].n == k->goal.n)
			return true;
		for (const struct model_lock *l = k->m->locks; l < k->m->locks + SIM_LOCKS; l++) {
			for (uint32_t at = 0; at < l->waiting; at++) {
				if (l->waiters[at].session.n == k->seen[i].n)
					see_ahead(k, l, at, k->seen[i], l->waiters[at].mode);
			}
		}
	}
	return false;
}

void model_circle_check(struct world *w, const struct model *m, const struct model_lock *l,
			const struct entry *e, enum error error)
{
	struct walk k = {.m = m, .goal = e->session};
	bool closes = false;

	if (l == NULL || error == ERROR_ALREADY_HELD)
		return;
	if (e->acquire.refuse_deadlock) {
		see_ahead(&k, l, l->waiting, e->session, e->acquire.mode);
		closes = reaches_goal(&k);
	}
	if (closes != (error == ERROR_DEADLOCK))
		sim_fail(w, "session %llu %s", (unsigned long long)e->session.n,
			 closes ? "waits in a circle, though it asked to be refused"
				: "is refused for a deadlock without a reason");
}
