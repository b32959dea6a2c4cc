/* Commands of a scenario about members and their disks, and what comes of them. */
#include "members/members.h"
#include "scenario/scenario.h"

#include <string.h>

static const char *const verbs[] = {
	[WIRE_MEMBER_ADD] = "add",
	[WIRE_MEMBER_PROMOTE] = "promote",
	[WIRE_MEMBER_REMOVE] = "remove",
};

/* Handles "member add r6 [for r1] [learner]", "member promote r6", "member remove r1". */
static bool change(struct sim_scenario *s, struct words *t)
{
	struct request r = {.kind = MESSAGE_CHANGE_MEMBER};
	struct host *h, *old;

	for (enum wire_member_change c = WIRE_MEMBER_ADD; c <= WIRE_MEMBER_REMOVE; c++)
		if (r.change_member.change == 0 && verbs[c] != NULL && words_next_is(t, verbs[c]))
			r.change_member.change = c;
	if (r.change_member.change == 0 || !words_host(s, t, &h))
		return false;
	r.change_member.replica = h->id;
	if (r.change_member.change == WIRE_MEMBER_ADD) {
		r.change_member.address = r.change_member.peer_address = bytes_of_text(h->address);
		if (words_next_is(t, "for")) {
			if (!words_host(s, t, &old))
				return false;
			r.change_member.replaces = old->id;
		}
		r.change_member.stays_learner = words_next_is(t, "learner");
	}
	/* If the operator still waits for another answer, it gives up that call. */
	s->world->members->calls[CALL_OF_OPERATOR].open = false;
	sim_member_call_begin(s->world, CALL_OF_OPERATOR, &r);
	return true;
}

/* Handles "transfer", "transfer to r2", "transfer from r1". */
static bool transfer(struct sim_scenario *s, struct words *t)
{
	struct replica_id to = {0}, from = {0};
	struct replica_id *named = words_next_is(t, "to")     ? &to
				   : words_next_is(t, "from") ? &from
							      : NULL;
	struct host *h;

	if (named != NULL) {
		if (!words_host(s, t, &h))
			return false;
		*named = h->id;
	}
	if (!sim_transfer_begin(s->world, to, from))
		sim_scenario_fail(s, "both operators wait for an answer");
	return true;
}

/* Takes the disk out: nothing of it is there, until the host joins again. */
static bool lose(struct sim_scenario *s, struct words *t)
{
	struct host *h;

	if (!words_host(s, t, &h))
		return false;
	if (h->spare)
		sim_scenario_fail(s, "r%u has no disk", h->id.n);
	else
		sim_host_take_out(h);
	return true;
}

/* Lets a host join without a token: in the place of the disk that it lost. */
static bool join(struct sim_scenario *s, struct words *t)
{
	struct host *h;

	if (!words_host(s, t, &h))
		return false;
	if (!h->spare || s->world->members->calls[h->index].open)
		sim_scenario_fail(s, "r%u has a disk, or joins already", h->id.n);
	else
		sim_member_call_join(s->world, h, NULL);
	return true;
}

/* Plugs the removed disk in again; it speaks for its former life. */
static bool plug(struct sim_scenario *s, struct words *t)
{
	struct host *h;

	if (!words_host(s, t, &h))
		return false;
	if (h->removed_disk.identity.member_count == 0) {
		sim_scenario_fail(s, "r%u lost no disk", h->id.n);
		return true;
	}
	if (h->state != HOST_DOWN)
		sim_host_crash(h);
	sim_host_swap(h);
	if (!h->spare)
		sim_host_start(h);
	return true;
}

bool sim_scenario_member_command(struct sim_scenario *s, struct words *t)
{
	if (words_next_is(t, "member"))
		return change(s, t);
	if (words_next_is(t, "transfer"))
		return transfer(s, t);
	if (words_next_is(t, "lose"))
		return lose(s, t);
	if (words_next_is(t, "join"))
		return join(s, t);
	if (words_next_is(t, "plug"))
		return plug(s, t);
	return false;
}

/* ---- story and conditions ------------------------------------------------------------------- */

void sim_scenario_operator_answered(struct world *w, const struct sim_member_call *e,
				    enum error error)
{
	if (w->scenario != NULL)
		sim_scenario_say(w->scenario, "the operator: %s r%u: %s",
				 verbs[e->request.change_member.change],
				 e->request.change_member.replica.n, error_name(error));
}

void sim_scenario_members_watch(struct sim_scenario *s)
{
	const struct sim_members *k = s->world->members;
	const struct paxos_membership *m = &k->eras[k->era_count - 1].members;
	char text[256] = "";
	size_t size = 0;

	if (k->changes == s->changes)
		return;
	s->changes = k->changes;
	for (uint32_t i = 0; i < m->count; i++)
		size += (size_t)snprintf(text + size, sizeof(text) - size, "%sr%u%s",
					 i > 0 ? ", " : "", m->members[i].replica.n,
					 m->members[i].voting ? "" : " without a vote");
	sim_scenario_say(s, "the members are to be %s", text);
}

bool sim_scenario_votes(const struct world *w, const struct host *h)
{
	const struct paxos_member *m = sim_member_at(sim_members_of(w, w->members->known + 1), h);

	return m != NULL && m->voting && sim_member_is_there(w, m);
}

bool sim_scenario_members_answered(const struct world *w)
{
	for (uint32_t i = 0; i < MEMBER_CALLS_MAX; i++)
		if (w->members->calls[i].open)
			return false;
	return true;
}
