/*
 * An operator who replaces all members one after the other: a spare takes the place of each, the
 * disk of the member that left is taken out, and its host is the next spare. In the middle of each
 * step the process of some host is killed: often the master's, or that of one of the two hosts that
 * the step is about.
 */
#include "members/members.h"

#define CHECK_NS (100 * NS_PER_MS)
#define STEP_NS (1200 * NS_PER_MS) /* duration of a step in which nothing happens */
#define STAYS_DOWN_NS (2 * NS_PER_S)

static void check_later(struct world *w)
{
	sim_push(w,
		 &(struct sim_event){.at_ns = w->now_ns + rng_between(&w->member_rng, 1, CHECK_NS),
				     .kind = EVENT_OPERATOR});
}

/* Returns a member that was there when this round began; NULL: all have been replaced. */
static const struct paxos_member *next_to_go(const struct world *w,
					     const struct paxos_membership *now)
{
	const struct paxos_membership *round = &w->members->round;

	for (uint32_t i = 0; i < round->count; i++) {
		const struct paxos_member *m = &round->members[i];

		if (membership_member(now, m->replica, m->incarnation) != NULL)
			return m;
	}
	return NULL;
}

static struct host *spare(struct world *w, const struct paxos_membership *now)
{
	for (uint32_t i = 0; i < w->host_count; i++)
		if (w->hosts[i].spare && sim_member_at(now, &w->hosts[i]) == NULL)
			return &w->hosts[i];
	return NULL;
}

/* Returns a host whose disk belongs to no member. */
static struct host *outsider(struct world *w, const struct paxos_membership *now)
{
	for (uint32_t i = 0; i < w->host_count; i++)
		if (!w->hosts[i].spare && sim_member_at(now, &w->hosts[i]) == NULL)
			return &w->hosts[i];
	return NULL;
}

static void ask(struct world *w, enum wire_member_change change, const struct host *h,
		struct replica_id replaces)
{
	struct request r = {.kind = MESSAGE_CHANGE_MEMBER};

	r.change_member.change = change;
	r.change_member.replica = h->id;
	r.change_member.replaces = replaces;
	if (change == WIRE_MEMBER_ADD)
		r.change_member.address = r.change_member.peer_address = bytes_of_text(h->address);
	sim_member_call_begin(w, CALL_OF_OPERATOR, &r);
}

static void step_begin(struct world *w, const struct host *newcomer, struct replica_id old)
{
	struct sim_members *k = w->members;

	k->involved[0] = newcomer->index;
	k->involved[1] = old.n - 1;
	k->kill_at_ns = w->now_ns + rng_between(&w->member_rng, 0, sim_stretched(w, STEP_NS));
	ask(w, WIRE_MEMBER_ADD, newcomer, old);
}

static void kill_somebody(struct world *w)
{
	uint64_t draw = rng_below(&w->member_rng, 4);
	struct host *h = &w->hosts[rng_below(&w->member_rng, w->host_count)];

	if (draw < 2)
		h = &w->hosts[w->members->involved[draw]];
	else if (draw == 2 && sim_serving(w) != NULL)
		h = sim_serving(w);
	if (h->state != HOST_UP)
		return; /* the newcomer has no disk yet: the next check tries again */
	w->members->kill_at_ns = TIME_NEVER;
	w->members->kills++;
	sim_host_crash(h);
	sim_push(w, &(struct sim_event){.at_ns = w->now_ns + rng_between(&w->member_rng, NS_PER_MS,
									 STAYS_DOWN_NS),
					.kind = EVENT_START,
					.target = h->index,
					.process = h->process});
}

void sim_replace_act(struct world *w)
{
	const struct paxos_membership *lists[2];
	const struct paxos_membership *now = lists[sim_members_now(w, lists) - 1];
	struct sim_members *k = w->members;
	const struct paxos_member *old;
	struct host *h;

	if (w->calm)
		return;
	check_later(w);
	if (k->round.count == 0) {
		k->round = *now;
		k->kill_at_ns = TIME_NEVER;
	}
	if (w->now_ns >= k->kill_at_ns)
		kill_somebody(w);
	if (k->calls[CALL_OF_OPERATOR].open || now->count != w->options->replicas)
		return; /* a step is under way */
	h = outsider(w, now);
	if (h != NULL) {
		/* The answer tells that the host is not needed any more. */
		ask(w, WIRE_MEMBER_REMOVE, h, (struct replica_id){0});
		return;
	}
	old = next_to_go(w, now);
	if (old == NULL) {
		k->rounds++;
		k->round = *now;
		return;
	}
	h = spare(w, now);
	if (h != NULL && k->kill_at_ns == TIME_NEVER)
		step_begin(w, h, old->replica);
}

void sim_replace_check(struct world *w)
{
	if (w->options->profile->replaces && w->members->rounds == 0)
		sim_fail_bound(
			w, "liveness: when the faults stop, not all members have been replaced");
}
