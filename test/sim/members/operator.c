/*
 * The operator: adds, promotes, replaces and removes members at random, and loses disks, but only
 * of so many members at once that the others are a majority.
 */
#include "members/members.h"

#include <string.h>

#include "scenario/scenario.h"
#include "world/disk_damage.h"

/* A cell that is to have a master all the time keeps at least so many votes. */
#define VOTES_WANTED 3
#define ACT_MEAN_NS (700 * NS_PER_MS)

static struct rng *rng(struct world *w)
{
	return &w->member_rng;
}

static void act_later(struct world *w)
{
	sim_push(w,
		 &(struct sim_event){.at_ns = w->now_ns +
					      sim_stretched(w, rng_between(rng(w), ACT_MEAN_NS / 20,
									   2 * ACT_MEAN_NS)),
				     .kind = EVENT_OPERATOR});
}

void sim_operator_begin(struct world *w)
{
	act_later(w);
}

/* ---- acts ----------------------------------------------------------------------------------- */

static void change(struct world *w, enum wire_member_change change, const struct host *h)
{
	struct request r = {.kind = MESSAGE_CHANGE_MEMBER};

	r.change_member.change = change;
	r.change_member.replica = h->id;
	if (change == WIRE_MEMBER_ADD)
		r.change_member.address = r.change_member.peer_address = bytes_of_text(h->address);
	sim_member_call_begin(w, CALL_OF_OPERATOR, &r);
}

/* Adds a member, perhaps in the place of another one. */
static void add(struct world *w, const struct host *h, const struct paxos_membership *now)
{
	const struct paxos_member *old = &now->members[rng_below(rng(w), now->count)];
	struct request r = {.kind = MESSAGE_CHANGE_MEMBER};

	r.change_member.change = WIRE_MEMBER_ADD;
	r.change_member.replica = h->id;
	r.change_member.address = r.change_member.peer_address = bytes_of_text(h->address);
	if (rng_chance(rng(w), 400000))
		r.change_member.replaces = old->replica;
	else
		r.change_member.stays_learner = rng_chance(rng(w), 200000);
	sim_member_call_begin(w, CALL_OF_OPERATOR, &r);
}

/* Plugs a removed disk in again: the process of a former life speaks for a while, in place of the
 * member's. */
static void plug_old_disk_in(struct world *w, struct host *h)
{
	if (h->removed_disk.identity.member_count == 0 || h->removed_disk_lost || h->rolled_back ||
	    h->unread)
		return;
	if (h->state != HOST_DOWN)
		sim_host_crash(h);
	h->swapped = !h->spare;
	sim_host_swap(h);
	sim_host_start(h);
	if (h->swapped)
		sim_push(w, &(struct sim_event){.at_ns = w->now_ns + rng_between(rng(w), NS_PER_MS,
										 4 * NS_PER_S),
						.kind = EVENT_DISK_BACK,
						.target = h->index});
}

void sim_operator_disk_back(struct world *w, struct host *h)
{
	(void)w;
	if (!h->swapped)
		return;
	if (h->state != HOST_DOWN)
		sim_host_crash(h);
	h->swapped = false;
	sim_host_swap(h);
	sim_host_start(h);
}

/* ---- acts on one host ----------------------------------------------------------------------- */

static void outsider_act(struct world *w, struct host *h, const struct paxos_membership *now)
{
	/* Perhaps it was replaced: the answer to a request for its removal tells whether it is
	 * still needed. */
	if (!h->spare && rng_chance(rng(w), 600000))
		change(w, WIRE_MEMBER_REMOVE, h);
	else if (h->spare && rng_chance(rng(w), 150000))
		plug_old_disk_in(w, h);
	else if (h->spare && now->count < MEMBERS_MAX)
		add(w, h, now);
}

/* Handles a member whose disk is gone, while the cell still counts it. */
static void lost_disk_act(struct world *w, struct host *h)
{
	if (!h->spare)
		sim_host_take_out(h);
	if (rng_chance(rng(w), 600000))
		sim_member_call_join(w, h, NULL);
	else
		change(w, rng_chance(rng(w), 500000) ? WIRE_MEMBER_ADD : WIRE_MEMBER_REMOVE, h);
}

static void learner_act(struct world *w, struct host *h)
{
	if (rng_chance(rng(w), 200000) && !sim_damage_at_limit(w, h))
		sim_host_take_out(h);
	else
		change(w, rng_chance(rng(w), 700000) ? WIRE_MEMBER_PROMOTE : WIRE_MEMBER_REMOVE, h);
}

static void voter_act(struct world *w, struct host *h, const struct paxos_membership *now)
{
	uint64_t draw = rng_below(rng(w), 10);
	bool lost = h->rolled_back && h->state == HOST_UP && paxos_role(h->paxos) == PAXOS_LOST;

	if (lost) {
		sim_host_take_out(h);
		return;
	}
	if (draw < 4 && !sim_damage_at_limit(w, h))
		sim_host_take_out(h);
	else if (draw < 5 && !sim_damage_at_limit(w, h))
		plug_old_disk_in(w, h);
	else if (draw < 9 && sim_damage_may_leave(w, h) &&
		 (membership_voters(now) > VOTES_WANTED || rng_chance(rng(w), 100000)))
		change(w, WIRE_MEMBER_REMOVE, h);
}

void sim_operator_act(struct world *w)
{
	struct host *h = &w->hosts[rng_below(rng(w), w->host_count)];
	const struct paxos_membership *lists[2];
	const struct paxos_membership *now = lists[sim_members_now(w, lists) - 1];
	const struct paxos_member *m = sim_member_at(now, h);

	if (w->options->profile->replaces) {
		sim_replace_act(w);
		return;
	}
	if (w->calm)
		return;
	act_later(w);
	if (w->members->calls[CALL_OF_OPERATOR].open || w->members->calls[h->index].open ||
	    h->swapped)
		return;
	if (m == NULL)
		outsider_act(w, h, now);
	else if (!sim_member_is_there(w, m))
		lost_disk_act(w, h);
	else if (!m->voting)
		learner_act(w, h);
	else
		voter_act(w, h, now);
}

void sim_operator_answered(struct world *w, const struct sim_member_call *e, enum error error)
{
	enum wire_member_change change = e->request.change_member.change;
	struct host *h = sim_host(w, e->request.change_member.replica);

	sim_trace(w, "the operator's change %d of r%u: %s", (int)change, h->id.n,
		  error_name(error));
	sim_scenario_operator_answered(w, e, error);
	if (change == WIRE_MEMBER_ADD && error == ERROR_OK && h->spare &&
	    !w->members->calls[h->index].open)
		sim_member_call_join(w, h, e->token);
	/* A host that has left may be switched off at once. */
	if (change == WIRE_MEMBER_REMOVE && (error == ERROR_OK || error == ERROR_NOT_FOUND) &&
	    !h->spare && !h->swapped && w->scenario == NULL &&
	    (w->options->profile->replaces || rng_chance(rng(w), 500000)))
		sim_host_take_out(h);
}
