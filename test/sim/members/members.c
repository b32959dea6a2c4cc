/* The members of the cell, as the canon tells: see members.h. */
#include "members/members.h"

#include <string.h>

void sim_members_begin(struct world *w)
{
	struct sim_members *k = w->members = mem_zalloc(sizeof(*k));
	struct engine_member planned[MEMBERS_MAX];
	struct paxos_membership *first;

	k->known = w->options->origin != NULL ? 1 : 0;
	k->era_capacity = 8;
	k->eras = mem_zalloc(k->era_capacity * sizeof(*k->eras));
	k->era_count = 1;
	k->eras[0].from = 1;
	first = &k->eras[0].members;
	for (uint32_t i = 0; i < w->options->replicas; i++)
		first->members[first->count++] = (struct paxos_member){
			.replica = w->hosts[i].id,
			.incarnation = w->hosts[i].disk.identity.incarnation,
			.voting = true,
		};
	for (uint32_t i = 0; i < w->options->replicas; i++) {
		struct sim_identity *id = &w->hosts[i].disk.identity;

		id->member_count = first->count;
		memcpy(id->members, first->members, sizeof(id->members));
		planned[i] = (struct engine_member){.replica = first->members[i].replica,
						    .incarnation = first->members[i].incarnation};
	}
	member_list_init(&k->plans, first->count, planned);
}

void sim_members_release(struct world *w)
{
	if (w->members == NULL)
		return;
	member_list_release(&w->members->plans);
	free(w->members->eras);
	free(w->members);
}

static bool votes_in(const struct paxos_membership *m, const struct paxos_member *who)
{
	for (uint32_t i = 0; i < m->count; i++)
		if (replica_equal(m->members[i].replica, who->replica) &&
		    incarnation_equal(m->members[i].incarnation, who->incarnation))
			return m->members[i].voting;
	return false;
}

/* Notes a slot of the canon. A change at slot i governs from i + PAXOS_ALPHA on. It is void if it
 * does not follow the change that is in force at slot i. */
void sim_members_chosen(struct world *w, struct slot slot, const struct value *v)
{
	struct sim_members *k = w->members;
	const struct sim_era *last = &k->eras[k->era_count - 1];
	struct paxos_membership members;
	uint32_t differ = 0;
	struct slot follows;
	struct bytes about;

	if (slot.n != k->known + 1)
		sim_fail(w, "members: slot %llu is known before the one below it",
			 (unsigned long long)slot.n);
	k->known = slot.n;
	member_list_applied(&k->plans, slot, v);
	if (!history_parse(v, &follows, &members, &about) || follows.n != last->members.slot.n ||
	    slot.n < last->from)
		return;
	for (uint32_t i = 0; i < members.count; i++)
		differ += members.members[i].voting &&
			  !votes_in(&last->members, &members.members[i]);
	for (uint32_t i = 0; i < last->members.count; i++)
		differ += last->members.members[i].voting &&
			  !votes_in(&members, &last->members.members[i]);
	if (differ > 1)
		sim_fail(w, "members: the change at slot %llu exchanges %u votes at once",
			 (unsigned long long)slot.n, differ);
	if (k->era_count == k->era_capacity) {
		k->era_capacity *= 2;
		k->eras = mem_realloc_array(k->eras, k->era_capacity, sizeof(*k->eras));
	}
	members.slot = slot;
	k->eras[k->era_count++] = (struct sim_era){slot.n + PAXOS_ALPHA, members};
	k->changes++;
	sim_trace(w, "the members change from slot %llu on",
		  (unsigned long long)slot.n + PAXOS_ALPHA);
}

const struct paxos_membership *sim_members_of(const struct world *w, uint64_t slot)
{
	const struct sim_members *k = w->members;
	uint32_t i = k->era_count - 1;

	CHECK(slot > 0);
	while (k->eras[i].from > slot)
		i--;
	return &k->eras[i].members;
}

uint32_t sim_members_now(const struct world *w, const struct paxos_membership *ret_lists[2])
{
	const struct sim_members *k = w->members;

	ret_lists[0] = sim_members_of(w, k->known + 1);
	ret_lists[1] = &k->eras[k->era_count - 1].members;
	return ret_lists[0] == ret_lists[1] ? 1 : 2;
}

const struct sim_disk *sim_member_disk(const struct world *w, const struct paxos_member *m)
{
	const struct host *h = &w->hosts[m->replica.n - 1];

	if (incarnation_equal(h->disk.identity.incarnation, m->incarnation))
		return &h->disk;
	if (incarnation_equal(h->removed_disk.identity.incarnation, m->incarnation))
		return &h->removed_disk;
	return NULL;
}

bool sim_member_is_there(const struct world *w, const struct paxos_member *m)
{
	return sim_member_disk(w, m) == &w->hosts[m->replica.n - 1].disk;
}

const struct paxos_member *sim_member_at(const struct paxos_membership *m, const struct host *h)
{
	for (uint32_t i = 0; i < m->count; i++)
		if (replica_equal(m->members[i].replica, h->id))
			return &m->members[i];
	return NULL;
}

bool sim_member_replaces_one(const struct world *w, const struct paxos_member *m,
			     const struct paxos_membership *among)
{
	const struct engine_member *plan = member_list_find(&w->members->plans, m->replica);

	for (uint32_t i = 0; plan != NULL && i < among->count; i++)
		if (replica_equal(among->members[i].replica, plan->replaces))
			return among->members[i].voting;
	return false;
}

bool sim_members_can_spare_one(const struct world *w)
{
	const struct paxos_membership *lists[2];
	uint32_t count = sim_members_now(w, lists);

	for (uint32_t i = 0; i < count; i++) {
		uint32_t up = 0;

		for (uint32_t k = 0; k < lists[i]->count; k++) {
			const struct paxos_member *m = &lists[i]->members[k];

			up += m->voting && sim_member_is_there(w, m) &&
			      w->hosts[m->replica.n - 1].state == HOST_UP;
		}
		if (up < membership_majority(lists[i]) + 1)
			return false;
	}
	return true;
}

void sim_check_members(struct host *h)
{
	const struct paxos_membership *now = &paxos_history(h->paxos)->now, *governs;
	const struct paxos_member self = {h->id, h->disk.identity.incarnation, true};
	uint64_t next = paxos_chosen(h->paxos).n + 1;

	/* All members have a vote as long as none ever changed. */
	if ((h->world->members->era_count == 1 && now->slot.n == 0) ||
	    paxos_role(h->paxos) == PAXOS_LOST)
		return;
	governs = sim_members_of(h->world, next);
	/* A replica that joins knows members that are newer than its log, but has no vote among
	 * them. */
	if (now->slot.n != governs->slot.n &&
	    (now->slot.n < governs->slot.n || votes_in(now, &self)))
		sim_fail(
			h->world,
			"members: at slot %llu r%u goes by the change at slot %llu, not by that at "
			"%llu",
			(unsigned long long)next, h->id.n, (unsigned long long)now->slot.n,
			(unsigned long long)governs->slot.n);
	if (sim_host_leased(h) && !votes_in(governs, &self))
		sim_fail(h->world, "members: r%u leads at slot %llu, and has no vote there",
			 h->id.n, (unsigned long long)next);
}
