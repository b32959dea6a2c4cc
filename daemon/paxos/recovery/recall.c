/*
 * Recall: what this replica accepted and promised may be gone from its disk. It may have
 * acknowledged that, and the master of that time may still count the answer (docs/design.md, 3). So
 * before it takes part again, others tell it what it may have forgotten.
 *
 * DOUBTFUL: the last write may be torn. What was lost was accepted in the ballot that this replica
 * had promised last: a write that raises the promise is followed by the promise file, which would
 * tell. The replica gets back what it may have accepted in that ballot, from one of these:
 *
 *   a master      of that ballot or a newer one that has proposed again all that phase 1 reported:
 *                 it has whatever was proposed there, and whatever may have been chosen before
 *   the others    first the owner of that ballot: if its life goes on, it tells what it proposed; a
 *                 new life of it counts no old answer. After its word all others are asked again,
 *                 since they may have accepted more while it led: so many that take part themselves
 *                 that no majority could do without them, or all of them
 *   no replica    where that owner was removed, and all slots for which it had a vote are known as
 *                 chosen: nothing is missing
 *
 * A majority alone is not enough: an answer that is still on its way could make chosen what none of
 * them has seen yet. An only voter asks the members without a vote: they were sent what it
 * accepted.
 *
 * UNSURE: the disk may have gone back by any number of writes, with the promise. Every voter tells
 * what it promised, accepted and proposed; then it is asked once more. After the first time no
 * former master is left that could count an answer of a former life without having told what it was
 * about. The second time brings what others accepted until then. This replica skips many rounds,
 * since it may have used some that it forgot. test/model/everybody.c checks that rule, and shows
 * what goes wrong without each part of it.
 *
 * When nothing is missing any more, each value that was told is accepted here as if its ACCEPT had
 * come now, in the ballot in which the peer accepted it. Slots that are chosen already are learnt.
 */
#include "paxos_internal.h"

#include <stdio.h>

/* Returns the newest ballot in which this life, as master, has proposed again what phase 1
 * reported. */
static struct ballot recall_led(const struct paxos *p)
{
	if (p->role == PAXOS_MASTER && p->reports.highest.n == 0)
		return p->master.ballot;
	return p->led;
}

void recall_answer(struct paxos *p, uint32_t from, const struct paxos_message *state)
{
	struct paxos_message recall = {
		.kind = PAXOS_RECALL,
		.ballot = recall_led(p),
		.granted = paxos_takes_part(p),
		.sequence = state->slot.n,
	};

	acceptor_send_tail(p, from, 0, slot_next(state->chosen), &recall);
}

static bool recall_is_sound(const struct paxos_message *m)
{
	struct slot last = {0};

	for (uint32_t i = 0; i < m->accepted_count; i++) {
		const struct paxos_accepted *row = &m->accepted[i];
		if (row->value == NULL || row->slot.n < m->slot.n || row->slot.n <= last.n ||
		    row->slot.n > SLOT_MAX || ballot_is_none(row->ballot) ||
		    row->ballot.round > ROUND_MAX || ballot_less(m->promised, row->ballot))
			return false;
		last = row->slot;
	}
	return m->slot.n > 0 && (m->last || m->accepted_count > 0);
}

/* Drops recalled slots that were learnt as chosen since. */
static void recall_trim(struct paxos *p)
{
	struct reports before = p->recalled;

	if (before.base.n == p->durable.chosen.n + 1)
		return;
	p->recalled = (struct reports){.base = slot_next(p->durable.chosen)};
	for (uint32_t i = 0; i < before.count; i++) {
		const struct report *row = &before.rows[i];
		bool kept = row->slot.n <= p->durable.chosen.n ||
			    reports_add(&p->recalled, row->slot, row->ballot, row->value);

		CHECK(kept);
	}
	reports_release(&before);
}

/* Keeps a value that a peer accepted. Returns false while it lies too far ahead. */
static bool recall_keep(struct paxos *p, const struct paxos_accepted *row)
{
	if (row->slot.n <= p->durable.chosen.n)
		return true;
	return row->slot.n - p->durable.chosen.n <= TAIL_WINDOW &&
	       reports_add(&p->recalled, row->slot, row->ballot, row->value);
}

void recall_on_recall(struct paxos *p, uint32_t from, const struct paxos_message *m)
{
	struct peer *peer = &p->peers[from];

	if (p->role != PAXOS_UNVETTED || p->memory == PAXOS_MEMORY_WHOLE ||
	    m->sequence != p->life || peer->verdict != VERDICT_WHOLE || p->recall_write != 0)
		return;
	if (!recall_is_sound(m)) {
		output_note(p, "replica %u reports accepted slots that make no sense; ignored",
			    (unsigned)member_id(p, from).n);
		return;
	}
	if (m->slot.n > peer->covered.n + 1 && m->slot.n > p->memory_state.chosen.n + 1)
		return; /* a part before it is missing; the next answer brings all of them */
	recall_trim(p);
	for (uint32_t i = 0; i < m->accepted_count; i++) {
		if (!recall_keep(p, &m->accepted[i]))
			return;
	}
	if (!m->last) {
		struct slot through = m->accepted[m->accepted_count - 1].slot;
		if (peer->covered.n < through.n)
			peer->covered = through;
		return;
	}
	if (ballot_less(p->recalled_promise, m->promised))
		p->recalled_promise = m->promised;
	if (p->memory == PAXOS_MEMORY_DOUBTFUL && !peer->recalled.told &&
	    replica_equal(p->memory_state.promised.replica, member_id(p, from)))
		vetting_ask_again(p, from);
	peer->recalled.told = true;
	peer->recalled.whole = m->granted;
	peer->recalled.led = m->ballot;
	peer->recalled.chosen = m->chosen;
	vetting_check(p);
}

/* Returns whether the owner of that ballot was removed since, for all slots that are open now. Then
 * it proposed nothing there, so this replica accepted nothing there in that ballot. An owner that
 * this replica knows without a vote, or not at all, is another case. It may have got its vote by a
 * change that is still to be learnt, and have proposed far ahead; a life that was removed never
 * comes back. */
static bool recall_owner_left(const struct paxos *p, struct ballot last)
{
	const struct paxos_membership *now = &p->history.now;
	const struct paxos_member *was = membership_member(&p->history.before, last.replica,
							   last.incarnation);

	return was != NULL && was->voting &&
	       membership_member(now, last.replica, last.incarnation) == NULL &&
	       p->durable.chosen.n + 1 >= now->slot.n + PAXOS_ALPHA;
}

/* Returns whether all other members that vote have told, or all that do not. Older versions cannot
 * tell. */
static bool recall_all_told(const struct paxos *p, bool voting)
{
	for (uint32_t i = 0; i < p->places.count; i++) {
		const struct peer *peer = &p->peers[i];

		if (i == p->self || membership_votes(p, i) != voting)
			continue;
		if (peer->verdict == VERDICT_NONE ||
		    (peer->recalled.offered && !peer->recalled.told))
			return false;
	}
	return true;
}

/* Returns whether this replica is the only voter. Then members without a vote know what it
 * accepted. */
static bool recall_is_alone(const struct paxos *p)
{
	return membership_voters(&p->history.now) == 1 && membership_votes(p, p->self);
}

/* Returns whether all voters have told twice, those included that got their vote meanwhile. */
static bool recall_told_twice(struct paxos *p)
{
	if (!recall_all_told(p, !recall_is_alone(p)))
		return false;
	if (p->places.count == 1 || (p->asked_twice && p->asked_version == p->voters_version))
		return true;
	p->asked_twice = true;
	p->asked_version = p->voters_version;
	vetting_ask_again(p, MEMBER_NONE);
	return false;
}

/* Returns whether enough members have told, so that nothing is missing which this replica
 * accepted. */
static bool recall_enough_told(const struct paxos *p)
{
	const struct paxos_membership *m = &p->places;
	struct ballot last = p->memory_state.promised;
	uint32_t voters = 0, told = 0, whole = 0;
	bool owner_told = ballot_is_none(last) || replica_equal(last.replica, p->config.self);

	if (recall_owner_left(p, last))
		return true;
	if (recall_is_alone(p))
		return recall_all_told(p, false);
	for (uint32_t i = 0; i < m->count; i++) {
		const struct recalled *r = &p->peers[i].recalled;

		if (!m->members[i].voting || i == p->self)
			continue;
		voters++;
		if (!r->told)
			continue;
		if (!ballot_is_none(r->led) && !ballot_less(r->led, last))
			return true;
		told++;
		whole += r->whole ? 1 : 0;
		owner_told = owner_told || replica_equal(last.replica, m->members[i].replica);
	}
	/* Every majority with this replica in it contains one of this many others. */
	uint32_t needed = voters + 2 - membership_majority(&p->history.now);
	return owner_told && (told == voters || whole >= needed);
}

/* Accepts what was told, all in one write; not while the disk owes too much, or a lease forbids it.
 * Until then the disk says what it said at the start: if this replica stops now, it is as doubtful
 * at the next start, and asks the same. */
static void recall_accept(struct paxos *p)
{
	struct ballot highest = p->durable.promised;

	recall_trim(p);
	if (p->memory == PAXOS_MEMORY_UNSURE) {
		/* This replica may have granted a lease to any other one. */
		if (p->now_ns < p->restart_until_ns)
			return;
		if (ballot_less(highest, p->recalled_promise))
			highest = p->recalled_promise;
		highest = (struct ballot){highest.round + ROUNDS_SKIPPED, p->config.self,
					  p->config.incarnation};
	}
	for (uint32_t i = 0; i < p->recalled.count; i++) {
		if (ballot_less(highest, p->recalled.rows[i].ballot))
			highest = p->recalled.rows[i].ballot;
	}
	if (!write_room(p) || lease_bar_ns(p, highest) > 0)
		return;
	if (ballot_less(p->durable.promised, highest)) {
		p->durable.promised = highest;
		(void)write_promise(p);
	}
	for (uint32_t i = 0; i < p->recalled.count; i++) {
		const struct report *row = &p->recalled.rows[i];
		const struct tail_entry *e = tail_peek(p, row->slot);

		if (row->slot.n == 0 || (e != NULL && !ballot_less(e->ballot, row->ballot)))
			continue;
		struct tail_entry *kept = tail_put(p, row->slot, row->ballot, row->value);
		kept->own_write = write_row(p, row->slot, row->ballot, row->value);
	}
	p->recall_write = write_touch(p);
	reports_release(&p->recalled);
}

bool recall_done(struct paxos *p)
{
	struct slot chosen = {0};

	CHECK(p->role == PAXOS_UNVETTED && p->memory != PAXOS_MEMORY_WHOLE);
	if (p->recall_write != 0)
		return p->persisted >= p->recall_write;
	if (!(p->memory == PAXOS_MEMORY_UNSURE ? recall_told_twice(p) : recall_enough_told(p)))
		return false;
	for (uint32_t i = 0; i < p->places.count; i++) {
		const struct recalled *r = &p->peers[i].recalled;
		if (r->told && chosen.n < r->chosen.n)
			chosen = r->chosen;
	}
	if (p->durable.chosen.n < chosen.n) {
		fetch_want(p, true);
		return false;
	}
	recall_accept(p);
	return false;
}

void recall_tell_trouble(struct paxos *p)
{
	struct replica_id owner = p->memory_state.promised.replica;
	bool alone = recall_is_alone(p);
	char missing[80] = "";
	size_t size = 0;

	for (uint32_t i = 0; i < p->places.count; i++) {
		if (i == p->self || membership_votes(p, i) == alone || p->peers[i].recalled.told ||
		    size > sizeof(missing) - 8)
			continue;
		size += (size_t)snprintf(missing + size, sizeof(missing) - size, "%s%u",
					 size > 0 ? ", " : "", (unsigned)member_id(p, i).n);
	}
	if (p->memory == PAXOS_MEMORY_UNSURE || alone)
		(void)snprintf(p->doubt, sizeof(p->doubt),
			       "its %s; it waits for all others to send what it may have forgotten "
			       "(not heard: %s); if they are gone for ever, start it with "
			       "--trust-last-write",
			       alone ? "last write before the stop may be torn"
				     : "disk may have gone back to an earlier state",
			       size > 0 ? missing : "nobody");
	else
		(void)snprintf(
			p->doubt, sizeof(p->doubt),
			"its last write before the stop may be torn; it waits for replica %u, "
			"which led last, or for a new master (not heard: %s); if they are gone for "
			"ever, start it with --trust-last-write",
			(unsigned)owner.n, size > 0 ? missing : "nobody");
}
