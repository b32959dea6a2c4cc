/*
 * Vetting after a start: is this replica's memory whole, or did it forget (docs/design.md, 3)?
 *
 *   restarted                          peer
 *     GREET(life)             -->      keeps what it has seen of that replica until now
 *     its state (life, nonce) <--      CHALLENGE(life, nonce)
 *     GREET_STATE             -->      compares with what it kept
 *     counts                  <--      VERDICT(life, nonce, granted)
 *
 * The life is a random number of the greeter's start, carried in `slot`: an answer to an earlier
 * life proves nothing about this one. The nonce is the peer's: a state made before the question
 * proves nothing either. The peer records what it has seen only once for each life. So what the
 * greeter acknowledges later, once others have vetted it, is never compared with an older state.
 */
#include "paxos_internal.h"

#include <stdio.h>

/* Returns how many others must confirm a memory. `whole`: whether that memory counts itself as
 * one. */
static uint32_t vetting_needed(const struct paxos *p, bool whole)
{
	uint32_t majority = membership_majority(&p->history.now);
	uint32_t others = membership_voters(&p->history.now);

	if (membership_votes(p, p->self))
		others--;
	uint32_t needed = whole ? majority - 1 : majority;
	return needed < others ? needed : others;
}

/* Returns whether the memory is confirmed. Where the last write may be torn, confirming is not
 * enough: see recall.c. But replicas of older versions cannot tell what is needed; among them a
 * majority must do, as it did in those versions. */
static bool vetting_complete(struct paxos *p, uint32_t confirmed, bool older)
{
	uint32_t voters = membership_voters(&p->history.now);
	bool torn = p->memory == PAXOS_MEMORY_DOUBTFUL;

	if (p->memory == PAXOS_MEMORY_WHOLE ||
	    (torn && voters == 1 && !membership_votes(p, p->self)))
		return confirmed >= vetting_needed(p, true);
	if (torn && voters > 1 && older && confirmed >= vetting_needed(p, false))
		return true;
	return confirmed >= vetting_needed(p, true) && recall_done(p);
}

static struct slot newest_change(const struct paxos *p)
{
	return p->history.next.count > 0 ? p->history.next.slot : p->history.now.slot;
}

/* Returns whether this replica asks former members: a peer knows a newer change. The voters of now
 * must be asked, not those that this replica's disk remembers, which may have accepted nothing
 * since they were removed. */
static bool vetting_voters_outdated(const struct paxos *p)
{
	for (uint32_t i = 0; i < p->places.count; i++) {
		if (p->peers[i].verdict == VERDICT_WHOLE &&
		    p->peers[i].changed.n > newest_change(p).n)
			return true;
	}
	return false;
}

/* Counts the verdicts. If there are enough, this replica takes part again. */
void vetting_check(struct paxos *p)
{
	uint32_t whole = 0;
	bool older = false;

	CHECK(p->role == PAXOS_UNVETTED && !p->storage_failed);
	if (p->gave_up)
		return;
	for (uint32_t i = 0; i < p->places.count; i++) {
		if (i == p->self || !membership_votes(p, i) || p->peers[i].verdict != VERDICT_WHOLE)
			continue;
		whole++;
		older = older || !p->peers[i].recalled.offered;
	}
	if (vetting_voters_outdated(p)) {
		fetch_want(p, true);
		return;
	}
	if (!vetting_complete(p, whole, older))
		return;
	paxos_move(p, PAXOS_FOLLOWER);
	paxos_message_release(&p->memory_state);
	reports_release(&p->recalled);
	int64_t due_ns = p->now_ns + lease_bar_ns(p, election_next_ballot(p));
	election_schedule(p, due_ns);
	output_note_minor(p, "Paxos state confirmed by %u others; taking part from slot %llu on",
			  (unsigned)whole, (unsigned long long)p->durable.chosen.n + 1);
}

void vetting_ask(struct paxos *p, uint32_t member)
{
	CHECK(!p->storage_failed);
	/* A replica that was removed is not needed, and a confirmed memory does not make it a
	 * member. */
	if (p->role != PAXOS_UNVETTED || member == p->self || membership_trouble(p) != NULL ||
	    (p->peers[member].verdict != VERDICT_NONE && !p->peers[member].recalled.offered))
		return;
	struct paxos_message *m = send_now(p, member, PAXOS_GREET);
	m->slot = (struct slot){p->life};
}

/* Keeps the state that answers every challenge of this life, before anything is learned. */
static void vetting_remember(struct paxos *p)
{
	struct paxos_message *state = &p->memory_state;
	uint32_t capacity = 0;

	state->promised = p->durable.promised;
	state->chosen = p->durable.chosen;
	state->trimmed = p->durable.trimmed;
	for (uint64_t n = p->durable.chosen.n + 1; n <= p->durable.chosen.n + TAIL_WINDOW; n++) {
		const struct tail_entry *e = tail_peek(p, (struct slot){n});
		if (e == NULL)
			continue;
		struct paxos_accepted *row = message_add_accepted(state, &capacity);
		*row = (struct paxos_accepted){.slot = e->slot, .ballot = e->ballot};
	}
}

void vetting_ask_again(struct paxos *p, uint32_t but)
{
	CHECK(p->role == PAXOS_UNVETTED);
	p->life = (rng_next(&p->rng) >> 12) | 1;
	p->asked_again_ns = p->now_ns;
	for (uint32_t i = 0; i < MEMBERS_MAX; i++) {
		if (i == but)
			continue;
		p->peers[i].verdict = VERDICT_NONE;
		p->peers[i].recalled = (struct recalled){0};
		p->peers[i].covered = (struct slot){0};
		p->peers[i].changed = (struct slot){0};
	}
	p->greet_due_ns = p->now_ns;
}

void vetting_start(struct paxos *p)
{
	CHECK(p->role == PAXOS_UNVETTED && p->memory_state.accepted == NULL);
	vetting_remember(p);
	p->greet_due_ns = p->now_ns;
	vetting_check(p);
	if (p->role == PAXOS_UNVETTED)
		vetting_tick(p);
}

/* Returns how long this replica waits for all voters. They answer two questions twice, and the
 * lease that this replica may have granted must end. */
static int64_t vetting_all_voters_wait_ns(const struct paxos *p)
{
	return ALL_VOTERS_WAIT_NS + timescale_longest_lease_ns(&p->config) +
	       4 * (p->round_trip_ns + paxos_write_ns(p, p->now_ns));
}

/* Returns how long this replica tries to learn a newer change of members. The replica that knew it
 * may be gone for ever, and an election may need this one. */
static int64_t vetting_newer_change_wait_ns(const struct paxos *p)
{
	for (uint32_t i = 0; i < p->places.count; i++) {
		if (p->peers[i].changed.n > newest_change(p).n &&
		    p->peers[i].presence != PAXOS_ABSENT)
			return NEWER_CHANGE_WAIT_NS;
	}
	return time_earlier(2 * p->config.lease_ns, NEWER_CHANGE_WAIT_NS);
}

void vetting_tick(struct paxos *p)
{
	if (p->now_ns < p->greet_due_ns)
		return;
	if (vetting_voters_outdated(p) &&
	    p->now_ns - p->asked_again_ns > vetting_newer_change_wait_ns(p))
		vetting_ask_again(p, MEMBER_NONE);
	for (uint32_t i = 0; i < p->places.count; i++)
		vetting_ask(p, i);
	p->greet_due_ns = paxos_after(p, GREET_RETRY_NS, 1);
	if (p->memory == PAXOS_MEMORY_WHOLE)
		return;
	recall_tell_trouble(p);
	/* This replica may have all answers, and only wait for the end of a lease. */
	vetting_check(p);
	if (p->role != PAXOS_UNVETTED)
		return;
	/* The other replicas have a master, which can make this replica a new member. Until then
	 * this replica goes on telling the others what it knows: they may wait for it as well. */
	if (p->memory == PAXOS_MEMORY_UNSURE && !p->gave_up &&
	    p->now_ns - p->unsure_ns > vetting_all_voters_wait_ns(p) && p->contact_ns != 0 &&
	    p->now_ns - p->contact_ns < p->config.lease_ns) {
		p->gave_up = true;
		output_note(p, "not all others can send what this replica may have forgotten, and "
			       "there is a master: it must admit this replica again");
	}
}

void vetting_on_greet(struct paxos *p, uint32_t from, const struct paxos_message *m)
{
	struct peer *peer = &p->peers[from];

	if (m->slot.n == 0)
		return;
	if (peer->question_life != m->slot.n) {
		peer->question_life = m->slot.n;
		peer->question_nonce = rng_next(&p->rng);
		peer->question_seen = seen_of(p, from);
	}
	struct paxos_message *reply = send_now(p, from, PAXOS_CHALLENGE);
	reply->slot = m->slot;
	reply->sequence = peer->question_nonce;
}

void vetting_on_challenge(struct paxos *p, uint32_t from, const struct paxos_message *m)
{
	const struct paxos_message *state = &p->memory_state;
	uint32_t capacity = 0;

	if (p->role != PAXOS_UNVETTED || m->slot.n != p->life)
		return;
	CHECK(!ballot_less(p->durable.promised, state->promised));
	struct paxos_message *reply = send_now(p, from, PAXOS_GREET_STATE);
	reply->slot = m->slot;
	reply->sequence = m->sequence;
	reply->promised = state->promised;
	reply->chosen = state->chosen;
	reply->trimmed = state->trimmed;
	reply->last = p->memory != PAXOS_MEMORY_WHOLE;
	reply->granted = p->memory == PAXOS_MEMORY_UNSURE;
	for (uint32_t i = 0; i < state->accepted_count; i++)
		*message_add_accepted(reply, &capacity) = state->accepted[i];
}

void vetting_on_state(struct paxos *p, uint32_t from, const struct paxos_message *m)
{
	const struct peer *peer = &p->peers[from];

	if (peer->question_life == 0 || peer->question_life != m->slot.n ||
	    peer->question_nonce != m->sequence)
		return;
	/* The values of a torn write were accepted in the ballot that the replica had promised
	 * last. The replica gets them back, so they are not missed here. */
	bool whole = m->granted || seen_holds(&peer->question_seen, m) ||
		     (m->last && ballot_equal(peer->question_seen.accepted, m->promised) &&
		      ballot_equal(peer->question_seen.promised, m->promised));
	struct paxos_message *reply = send_now(p, from, PAXOS_VERDICT);
	reply->slot = m->slot;
	reply->sequence = m->sequence;
	reply->granted = whole;
	reply->last = m->last;
	reply->trimmed = newest_change(p);
	reply->wanted_ns = p->durable.longest_lease_ns;
	if (whole) {
		if (m->last)
			recall_answer(p, from, m);
		return;
	}
	/* These say what the replica forgot, for the sentence that its operator reads. */
	reply->promised = peer->question_seen.promised;
	reply->ballot = peer->question_seen.accepted;
	output_note(p,
		    "replica %u forgot what it acknowledged: promise of round %llu, slots to %llu",
		    (unsigned)member_id(p, from).n,
		    (unsigned long long)peer->question_seen.promised.round,
		    (unsigned long long)peer->question_seen.through.n);
}

void vetting_on_verdict(struct paxos *p, uint32_t from, const struct paxos_message *m)
{
	/* A bad verdict on this life counts even after others confirmed this replica. */
	if (m->slot.n != p->life)
		return;
	if (!m->granted && p->role == PAXOS_UNVETTED && p->memory != PAXOS_MEMORY_UNSURE) {
		output_note(p,
			    "replica %u saw this one acknowledge round %llu, which its disk no "
			    "longer holds: all others are asked what it forgot",
			    (unsigned)member_id(p, from).n, (unsigned long long)m->promised.round);
		p->memory = PAXOS_MEMORY_UNSURE;
		p->unsure_ns = p->now_ns;
		/* The disk may have forgotten the lease that this replica granted last. */
		lease_may_be_forgotten(p, p->now_ns, timescale_longest_lease_ns(&p->config));
		write_unsure(p);
		vetting_ask_again(p, MEMBER_NONE);
		return;
	}
	if (!m->granted) {
		char why[120];
		(void)snprintf(why, sizeof(why),
			       "replica %u saw it acknowledge round %llu, which its "
			       "disk no longer holds",
			       (unsigned)member_id(p, from).n,
			       (unsigned long long)m->promised.round);
		paxos_mark_lost(p, why);
		return;
	}
	/* A lost write that only raised the restart wait leaves no other evidence. */
	if (m->wanted_ns > p->config.lease_ns)
		lease_may_be_forgotten(p, p->started_ns, m->wanted_ns);
	p->peers[from].verdict = VERDICT_WHOLE;
	p->peers[from].changed = m->trimmed;
	p->peers[from].recalled.offered = p->memory != PAXOS_MEMORY_WHOLE && m->last;
	if (p->role == PAXOS_UNVETTED)
		vetting_check(p);
}
