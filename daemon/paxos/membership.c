/*
 * Members and majorities.
 *
 * All slots that may be open are governed by the same voters. At a border, where other voters
 * begin, nothing is proposed before all slots below are known as chosen, and the master stands for
 * election again. So one table is enough. Every replica that this one speaks with has a place in
 * it, and keeps it: masks of members are by place. The place of a replica that has left is taken
 * only for a new one.
 */
#include "paxos_internal.h"

uint32_t place_find(const struct paxos *p, struct replica_id replica)
{
	for (uint32_t i = 0; i < p->places.count; i++) {
		if (replica_equal(p->places.members[i].replica, replica))
			return i;
	}
	return MEMBER_NONE;
}

bool membership_votes(const struct paxos *p, uint32_t member)
{
	CHECK(member < p->places.count);
	return p->places.members[member].voting;
}

bool membership_quorum(const struct paxos *p, uint32_t mask)
{
	uint32_t votes = 0;

	CHECK(mask >> p->places.count == 0);
	for (uint32_t i = 0; i < p->places.count; i++) {
		if (p->places.members[i].voting && (mask & member_bit(i)) != 0)
			votes++;
	}
	return votes >= membership_majority(&p->history.now);
}

uint32_t membership_active(const struct paxos *p)
{
	uint32_t mask = 0;

	for (uint32_t i = 0; i < p->places.count; i++) {
		if (i != p->self && membership_votes(p, i) && p->peers[i].presence == PAXOS_ACTIVE)
			mask |= member_bit(i);
	}
	return mask;
}

int64_t membership_quorum_within(const struct paxos *p, uint32_t mask,
				 const int64_t values[MEMBERS_MAX])
{
	int64_t least = INT64_MAX;

	for (uint32_t i = 0; i < p->places.count; i++) {
		uint32_t within = 0;

		if (values[i] >= least)
			continue;
		for (uint32_t k = 0; k < p->places.count; k++)
			within |= values[k] <= values[i] ? member_bit(k) : 0;
		if (membership_quorum(p, within & mask))
			least = values[i];
	}
	return least;
}

struct replica_id member_id(const struct paxos *p, uint32_t member)
{
	CHECK(member < p->places.count);
	return p->places.members[member].replica;
}

/* ---- places --------------------------------------------------------------------------------- */

/* Forgets what the replica that had the place said, and what it owes. */
static void place_clear(struct paxos *p, uint32_t place)
{
	uint32_t others = ~member_bit(place);

	CHECK(place != p->self);
	p->peers[place] = (struct peer){
		.acked_sent_ns = LEASE_NONE,
		.leased_until_ns = LEASE_NONE,
		.refused_since_ns = TIME_NEVER,
		.unanswered_ns = TIME_NEVER,
		.sample_ns = LEASE_NONE,
	};
	for (uint32_t i = 0; i < TAIL_WINDOW; i++)
		p->tail[i].acks &= others;
	p->candidate.promised &= others;
	p->candidate.refused &= others;
	p->master.first = 0;
	if (p->fetch.asked && p->fetch.asked_member == place)
		p->fetch.asked = false;
	if (p->fetch.avoid_member == place)
		p->fetch.avoid_member = MEMBERS_MAX;
}

static bool is_wanted(const struct paxos *p, const struct paxos_member *m)
{
	return (replica_equal(m->replica, p->config.self) &&
		incarnation_equal(m->incarnation, p->config.incarnation)) ||
	       membership_member(&p->history.now, m->replica, m->incarnation) != NULL ||
	       membership_member(&p->history.next, m->replica, m->incarnation) != NULL;
}

/* Finds a place for a new replica: that of its former incarnation, else a further one, else that of
 * a replica that has left. */
static uint32_t place_free(const struct paxos *p, struct replica_id replica)
{
	uint32_t place = place_find(p, replica);

	if (place != MEMBER_NONE)
		return is_wanted(p, &p->places.members[place]) ? MEMBER_NONE : place;
	if (p->places.count < MEMBERS_MAX)
		return p->places.count;
	for (place = 0; place < p->places.count; place++) {
		if (!is_wanted(p, &p->places.members[place]))
			return place;
	}
	return MEMBER_NONE;
}

static void place_take(struct paxos *p, uint32_t place, const struct paxos_member *m)
{
	const struct paxos_member *now = membership_member(&p->history.now, m->replica,
							   m->incarnation);

	if (place == p->places.count)
		p->places.count++;
	p->places.members[place] = *m;
	p->places.members[place].voting = now != NULL && now->voting;
	place_clear(p, place);
}

static void place_give(struct paxos *p, const struct paxos_member *m)
{
	uint32_t place;

	if (membership_member(&p->places, m->replica, m->incarnation) != NULL)
		return;
	place = place_free(p, m->replica);
	if (place != MEMBER_NONE)
		place_take(p, place, m);
}

/* Gives places to all members that the history names, and votes to those that vote now. */
static void places_update(struct paxos *p)
{
	const struct paxos_membership *lists[] = {&p->history.now, &p->history.next,
						  &p->history.before};

	for (uint32_t k = 0; k < sizeof(lists) / sizeof(lists[0]); k++) {
		for (uint32_t i = 0; i < lists[k]->count; i++)
			place_give(p, &lists[k]->members[i]);
	}
	for (uint32_t i = 0; i < p->places.count; i++) {
		struct paxos_member *m = &p->places.members[i];
		const struct paxos_member *now = membership_member(&p->history.now, m->replica,
								   m->incarnation);

		m->voting = now != NULL && now->voting;
	}
}

uint32_t place_of_sender(struct paxos *p, struct replica_id from, const struct paxos_message *m)
{
	struct paxos_member stranger = {from, m->incarnation, false};
	uint32_t place = place_find(p, from);

	if (place == p->self || replica_equal(from, p->config.self) ||
	    (place != MEMBER_NONE &&
	     incarnation_equal(p->places.members[place].incarnation, m->incarnation)))
		return place;
	/* A disk that was replaced may ask for what is chosen, and may know the newest of it then.
	 * It does not get the place back from the disk that counts. */
	if (m->kind == PAXOS_LEARN && place != MEMBER_NONE &&
	    is_wanted(p, &p->places.members[place]))
		return place;
	/* A master or candidate decides itself which members it needs, and has no use for
	 * others. */
	if (!is_wanted(p, &stranger) && (m->chosen.n <= p->durable.chosen.n ||
					 p->role == PAXOS_MASTER || p->role == PAXOS_CANDIDATE))
		return place;
	if (place == MEMBER_NONE)
		place = place_free(p, from);
	if (place != MEMBER_NONE)
		place_take(p, place, &stranger);
	return place;
}

void membership_init(struct paxos *p)
{
	const struct paxos_membership *now = &p->config.history.now;
	struct paxos_member self = {p->config.self, p->config.incarnation, false};

	p->history = p->config.history;
	p->places = (struct paxos_membership){0};
	for (uint32_t i = 0; i < now->count; i++) {
		if (replica_equal(now->members[i].replica, self.replica) &&
		    !incarnation_equal(now->members[i].incarnation, self.incarnation))
			continue; /* this replica was replaced, or is about to be */
		p->places.members[p->places.count++] = now->members[i];
	}
	p->self = place_find(p, self.replica);
	if (p->self == MEMBER_NONE) {
		/* A replica that only listens can do without one of the others. */
		if (p->places.count == MEMBERS_MAX)
			p->places.count--;
		p->self = p->places.count++;
		p->places.members[p->self] = self;
	}
	places_update(p);
}

void membership_chosen(struct paxos *p, struct slot slot, const struct value *value)
{
	enum history_news news = history_chosen(&p->history, slot, value);

	if (news == HISTORY_SAME)
		return;
	/* The change is complete when a majority has that on its disk. */
	if (news == HISTORY_IN_FORCE)
		(void)write_touch(p);
	if (news == HISTORY_IN_FORCE &&
	    membership_difference(&p->history.before, &p->history.now) > 0)
		p->voters_version++;
	places_update(p);
}

struct slot membership_border(const struct paxos *p)
{
	if (p->history.next.count == 0 ||
	    membership_difference(&p->history.now, &p->history.next) == 0)
		return SLOT_NONE;
	return history_border(&p->history);
}

static const char replaced[] = "it was replaced: the cell now uses another disk for this replica";

const char *membership_trouble(const struct paxos *p)
{
	const struct paxos_member *self = &p->places.members[p->self];

	if (membership_member(&p->history.now, self->replica, self->incarnation) != NULL ||
	    membership_member(&p->history.next, self->replica, self->incarnation) != NULL)
		return NULL;
	for (uint32_t i = 0; i < p->history.now.count; i++) {
		if (replica_equal(p->history.now.members[i].replica, self->replica))
			return replaced;
	}
	return "it was removed from the cell";
}

enum paxos_trouble_kind paxos_trouble_kind(const struct paxos *p)
{
	if (paxos_contradiction(p).n != 0)
		return PAXOS_LOGS_DIVERGED;
	if (p->trouble[0] != '\0' || membership_trouble(p) == NULL)
		return PAXOS_OTHER;
	return membership_trouble(p) == replaced ? PAXOS_REPLACED : PAXOS_REMOVED;
}

/* ---- changes -------------------------------------------------------------------------------- */

/* Returns whether the member has answered lately. */
static bool member_answers(const struct paxos *p, uint32_t member)
{
	const struct peer *peer = &p->peers[member];

	return member == p->self ||
	       (peer->acked_sent_ns != LEASE_NONE && timescale_is_recent(p, peer->heard_ns));
}

bool paxos_is_followed_by(const struct paxos *p, struct replica_id replica)
{
	const uint32_t place = place_find(p, replica);

	return p->role == PAXOS_MASTER && place != MEMBER_NONE && member_answers(p, place);
}

/* With a short log, even a small lag can require a snapshot, and a restart to install it. */
static bool member_is_close(const struct paxos *p, uint32_t member)
{
	const struct peer *peer = &p->peers[member];

	return member == p->self ||
	       (peer->chosen.n >= p->durable.trimmed.n &&
		peer->durable_chosen.n + UINT64_C(4) * PAXOS_ALPHA >= p->durable.chosen.n);
}

/* Returns whether the newest change is complete: a majority of the voters in force knows, on its
 * disk, all slots that the former voters govern. Until then the former ones might still be
 * needed. */
bool paxos_change_complete(const struct paxos *p)
{
	uint64_t last = p->history.now.slot.n + PAXOS_ALPHA - 1;
	uint32_t know = 0;

	if (p->reports.highest.n != 0 || p->history.next.count > 0 || p->master.change != NULL ||
	    p->master.change_slot.n > p->durable.chosen.n)
		return false;
	if (p->history.now.slot.n == 0)
		return true;
	for (uint32_t i = 0; i < p->places.count; i++) {
		struct slot kept = i == p->self ? p->persisted_chosen : p->peers[i].durable_chosen;

		know += p->places.members[i].voting && kept.n >= last ? 1 : 0;
	}
	return know >= membership_majority(&p->history.now);
}

/* Returns NULL, or why the cell would stand still with these members. */
static const char *change_trouble(const struct paxos *p, const struct paxos_membership *members)
{
	uint32_t answering = 0;

	if (membership_difference(&p->history.now, members) > 1)
		return "only one replica at a time may get or lose its vote";
	for (uint32_t i = 0; i < members->count; i++) {
		const struct paxos_member *m = &members->members[i];
		uint32_t place = place_find(p, m->replica);
		bool known = place != MEMBER_NONE &&
			     incarnation_equal(p->places.members[place].incarnation,
					       m->incarnation);

		if (!m->voting)
			continue;
		answering += known && member_answers(p, place);
		if (known && p->places.members[place].voting)
			continue;
		if (!known || !member_answers(p, place))
			return "the replica that is to vote does not answer the master";
		if (!member_is_close(p, place))
			return "the replica that is to vote has not caught up yet";
	}
	if (answering < membership_majority(members))
		return "of those who would vote then, fewer than a majority answer now; remove "
		       "those who are gone first";
	return NULL;
}

enum error paxos_change(struct paxos *p, int64_t now_ns, const struct paxos_membership *members,
			struct bytes about, const char **ret_why)
{
	*ret_why = NULL;
	p->now_ns = now_ns;
	if (p->role != PAXOS_MASTER || p->master.leaving || p->master.lease_until_ns <= now_ns)
		return ERROR_NOT_MASTER;
	if (!paxos_change_complete(p)) {
		*ret_why = "the change before this one is not complete yet";
		return ERROR_BUSY;
	}
	*ret_why = change_trouble(p, members);
	if (*ret_why != NULL)
		return ERROR_GUARD_FAILED;
	p->master.change = history_change(p->history.now.slot, members, about);
	return ERROR_OK;
}

const struct paxos_history *paxos_history(const struct paxos *p)
{
	return &p->history;
}
