/*
 * A replica whose state becomes wrong in memory.
 *
 * The fault changes the number of the last hold in the history: no answer that is checked depends
 * on it, and it is part of the digest of every later revision. One replica at a time is wrong, and
 * a majority of the others is up. Then the wrong replica must give its state up, whether it leads
 * or follows, and no other replica may.
 */
#include "world/wrong_state.h"

#include "members/members.h"

#define WRONG_BY 1000000
/* Replicas exchange their digests twice a second, and those of one slot for two seconds. */
#define SERVES_MAX_NS (5 * NS_PER_S)

static bool somebody_is_wrong(const struct world *w)
{
	for (uint32_t i = 0; i < w->host_count; i++) {
		if (w->hosts[i].wrong)
			return true;
	}
	return false;
}

void sim_wrong_state_cause(struct world *w, struct host *h)
{
	struct cell_meta *meta;

	if (h == NULL || h->resigned || !engine_takes_part(h->engine) || somebody_is_wrong(w))
		return;
	meta = (struct cell_meta *)(uintptr_t)cell_meta(h->cell);
	meta->history.last_number += WRONG_BY;
	h->wrong = true;
	h->wrong_slot = h->applied;
	h->wrong_serving_ns = 0;
	w->wrong_states++;
	sim_trace(w, "r%u: its state goes wrong", h->id.n);
}

/* Returns whether enough voters, without this one, are up to tell which replica is wrong. */
static bool majority_tells(struct world *w, const struct host *but)
{
	const struct paxos_membership *lists[2];
	uint32_t count = sim_members_now(w, lists);

	for (uint32_t i = 0; i < count; i++) {
		uint32_t there = 0;

		for (uint32_t k = 0; k < lists[i]->count; k++) {
			const struct paxos_member *m = &lists[i]->members[k];
			const struct host *h = sim_host(w, m->replica);

			there += m->voting && h != but && h->state == HOST_UP &&
				 sim_member_is_there(w, m) && engine_takes_part(h->engine);
		}
		if (there < membership_majority(lists[i]))
			return false;
	}
	return true;
}

void sim_wrong_state_check(struct world *w)
{
	for (uint32_t i = 0; i < w->host_count; i++) {
		struct host *h = &w->hosts[i];

		if (!h->wrong || !sim_host_serves(h) || !majority_tells(w, h) ||
		    h->applied.n == h->wrong_slot.n)
			h->wrong_serving_ns = 0;
		else if (h->wrong_serving_ns == 0)
			h->wrong_serving_ns = w->now_ns;
		else if (w->now_ns - h->wrong_serving_ns > sim_stretched(w, SERVES_MAX_NS))
			sim_fail(w, "r%u serves with a wrong state, though a majority has another",
				 h->id.n);
	}
}

void sim_wrong_state_react(struct host *h)
{
	if (h->gives_up || !engine_diverged(h->engine))
		return;
	if (!h->wrong) {
		sim_fail(h->world, "r%u gives up a state that is right", h->id.n);
		return;
	}
	h->gives_up = true;
	if (!h->resigned)
		sim_host_resign(h);
}

bool sim_wrong_state_given_up(struct host *h)
{
	bool gives_up = h->gives_up;

	h->gives_up = false;
	return gives_up;
}
