/* Mastership: heartbeats, retransmission, stepping down, handing over. */
#include "paxos_internal.h"

/* The recovered values fitted the windows of the previous master. If this replica has failed to
 * commit them before, its links may be too slow for a burst, so it starts with small windows. */
static void lead_start_flows(struct paxos *p)
{
	const bool is_retry = p->led_from.n == p->master.next.n;
	const size_t size_bytes = is_retry ? 0 : reports_bytes_from(&p->reports, p->master.next);

	p->led_from = p->master.next;
	for (uint32_t i = 0; i < MEMBERS_MAX; i++)
		flow_start(&p->peers[i].flow, p->now_ns, size_bytes, paxos_quorum_write_ns(p));
}

void lead_start(struct paxos *p, struct ballot ballot, struct slot reported_chosen)
{
	CHECK(p->role == PAXOS_CANDIDATE);
	CHECK(p->durable.chosen.n >= reported_chosen.n);
	CHECK(p->master.queue_head == NULL);

	paxos_move(p, PAXOS_MASTER);
	p->master = (struct master){
		.ballot = ballot,
		.voters_version = p->voters_version,
		.next = slot_next(p->durable.chosen),
		.reported_chosen = reported_chosen,
		.elected_ns = p->now_ns,
		.sent_ns = LEASE_NONE,
		.confirmed_ns = LEASE_NONE,
		.lease_until_ns = LEASE_NONE,
	};
	p->master.queue_end = &p->master.queue_head;
	p->master.queue_due_ns = TIME_NEVER;
	fanout_start(p);
	lead_start_flows(p);
	for (uint32_t i = 0; i < p->places.count; i++) {
		p->peers[i].acked_sent_ns = p->peers[i].leased_until_ns = LEASE_NONE;
		p->peers[i].refused_since_ns = TIME_NEVER;
	}
	p->following = ballot;
	timescale_begin_period(&p->timescale, p->now_ns);
	p->stall.since_ns = TIME_NEVER;
	output_note(p, "elected in round %llu; slots from %llu on are proposed",
		    (unsigned long long)ballot.round, (unsigned long long)p->master.next.n);
	lead_heartbeat(p);
}

void lead_mark_sent(struct paxos *p)
{
	CHECK(p->role == PAXOS_MASTER && !p->master.leaving);
	lease_renew_own(p);
	p->master.sent_ns = p->now_ns;
}

void lead_heartbeat_one(struct paxos *p, uint32_t member)
{
	CHECK(p->master.sent_ns == p->now_ns);

	struct paxos_message *m = send_now(p, member, PAXOS_HEARTBEAT);
	m->ballot = p->master.ballot;
	lease_ask(p, m);
	m->bound = flow_expected(&p->peers[member].flow);
	m->write_ns = paxos_write_ns(p, p->now_ns);
	m->checksum = p->newest.value != NULL ? value_checksum(p->newest.value) : 0;
	seen_attach(p, m);
}

void lead_heartbeat(struct paxos *p)
{
	lead_mark_sent(p);
	/* Accepts leave first, or members that have not got them would ask for what the watermark
	 * covers. */
	fanout_send_all(p);
	for (uint32_t i = 0; i < p->places.count; i++) {
		if (i != p->self)
			lead_heartbeat_one(p, i);
	}
	p->master.heartbeat_due_ns = p->now_ns + p->config.heartbeat_ns;
	lease_refresh(p);
}

/* Returns the age at which an accept without an answer counts as lost, unless it is in transit on
 * the bulk connection. */
static int64_t lead_lost_ns(const struct paxos *p)
{
	return 2 * p->config.heartbeat_ns + p->round_trip_ns + 2 * paxos_quorum_write_ns(p);
}

/* Sends again what a peer has not acknowledged; `all`: whatever its age. A peer that has been
 * silent gets nothing: it would only pile up in its connection. */
void lead_retransmit(struct paxos *p, uint32_t member, bool all)
{
	struct flow *flow = &p->peers[member].flow;
	const struct flow_path path = proposer_path(p, member);
	int64_t old_ns = lead_lost_ns(p);

	CHECK(p->role == PAXOS_MASTER && member != p->self);
	CHECK(p->peers[member].unsent.n == 0);
	flow_expire(flow, &path, p->now_ns);
	if (!all && !timescale_is_recent(p, p->peers[member].heard_ns))
		return;
	for (uint64_t n = p->durable.chosen.n + 1; n < p->master.next.n; n++) {
		const struct tail_entry *e = tail_peek(p, (struct slot){n});

		CHECK(e != NULL);
		bool is_due = all || (e->withheld & member_bit(member)) != 0 ||
			      (p->now_ns - e->sent_ns >= old_ns && !flow_carries(flow, e->slot));
		if ((e->acks & member_bit(member)) != 0 || !is_due)
			continue;
		struct paxos_message *m = proposer_send_accept(p, e->slot, e->value, member);
		if (m != NULL)
			seen_attach(p, m);
	}
}

void lead_resend(struct paxos *p, uint32_t member)
{
	p->peers[member].flow = (struct flow){0};
	if (p->master.leaving)
		return;
	lead_mark_sent(p);
	fanout_send_all(p);
	lead_heartbeat_one(p, member);
	lead_retransmit(p, member, true);
	lease_refresh(p);
}

static void lead_retransmit_all(struct paxos *p)
{
	for (uint32_t i = 0; i < p->places.count; i++) {
		if (i != p->self)
			lead_retransmit(p, i, false);
	}
	for (uint64_t n = p->durable.chosen.n + 1; n < p->master.next.n; n++) {
		struct tail_entry *e = tail_get(p, (struct slot){n});
		if (p->now_ns - e->sent_ns >= lead_lost_ns(p))
			e->sent_ns = p->now_ns;
	}
}

void lead_step_down(struct paxos *p, const char *why)
{
	CHECK(p->role == PAXOS_MASTER);
	paxos_move(p, PAXOS_FOLLOWER);
	CHECK(paxos_lease_until(p) < p->now_ns);
	election_schedule(p, p->now_ns + p->config.heartbeat_ns);
	output_note(p, "mastership ended: %s", why);
}

/* A successor should be willing, receive large values, and have a fast disk, in this order. */
static int successor_rank(const struct paxos *p, uint32_t member)
{
	const struct peer *peer = &p->peers[member];

	return 4 * !peer->declines + 2 * !peer->flow.is_suspect +
	       (peer->write_ns <= p->config.stall_ns / 8);
}

/* Returns the replica that this master yields to, or else the most up-to-date voter that answers,
 * of the highest rank; MEMBER_NONE if all are silent. */
static uint32_t lead_successor(const struct paxos *p)
{
	uint32_t best = MEMBER_NONE;
	struct slot best_through = {0};

	for (uint32_t i = 0; i < p->places.count; i++) {
		const struct peer *peer = &p->peers[i];
		struct paxos_seen seen = seen_of(p, i);
		struct slot through = peer->chosen;

		if (i == p->self || !membership_votes(p, i) || peer->acked_sent_ns == LEASE_NONE ||
		    !timescale_is_recent(p, peer->heard_ns))
			continue;
		if (replica_equal(member_id(p, i), p->master.yield_to))
			return i;
		/* Slots behind a gap do not count: the member would have to fetch the gap. */
		if (ballot_equal(seen.accepted, p->master.ballot) && through.n < seen.through.n &&
		    seen.from.n <= through.n + 1)
			through = seen.through;
		int lead = best == MEMBER_NONE ? 1 : successor_rank(p, i) - successor_rank(p, best);
		if (lead > 0 || (lead == 0 && best_through.n < through.n)) {
			best = i;
			best_through = through;
		}
	}
	return best;
}

static void lead_send_release(struct paxos *p, uint32_t member, struct ballot ballot,
			      struct replica_id successor)
{
	struct paxos_message *m = send_now(p, member, PAXOS_RELEASE);

	CHECK(p->role != PAXOS_MASTER);
	m->ballot = ballot;
	m->successor = successor;
	m->part = p->master.stalls;
}

void lead_release(struct paxos *p, const char *why)
{
	uint32_t successor = lead_successor(p);
	struct ballot ballot = p->master.ballot;
	struct replica_id name = {0};

	if (successor != MEMBER_NONE)
		name = member_id(p, successor);
	/* The lease is gone before any member is released. The successor hears it last, so that the
	 * others are free when it asks them. */
	lead_step_down(p, why);
	for (uint32_t i = 0; i < p->places.count; i++) {
		if (i != p->self && i != successor)
			lead_send_release(p, i, ballot, name);
	}
	if (successor != MEMBER_NONE)
		lead_send_release(p, successor, ballot, name);
}

void lead_leave(struct paxos *p)
{
	if (p->role != PAXOS_MASTER || p->master.leaving)
		return;
	/* The successor needs these accepts, and so do the members that vote for it. */
	fanout_send_all(p);
	p->master.leaving = true;
	p->master.lease_until_ns = LEASE_NONE;
	p->master.leave_by_ns = paxos_after(p, RESIGN_WAIT_NS, 1);
	proposer_drop_queue(p);
	lead_progress(p);
}

/* Ends the mastership of a leaving master once nothing is under way. */
void lead_progress(struct paxos *p)
{
	CHECK(p->role == PAXOS_MASTER);
	if (p->master.leaving && proposer_in_flight(p) == 0)
		lead_release(p, "handed over");
}

/* The master waits for a whole current lease, even if the followers have yet to grant as much. */
static int64_t lead_lapse_ns(const struct paxos *p)
{
	const struct master *m = &p->master;
	int64_t until_ns = m->elected_ns + paxos_lease_ns(p);

	/* A follower may have to write the length of the lease before its first answer. */
	if (m->confirmed_ns == LEASE_NONE)
		until_ns += 2 * paxos_quorum_write_ns(p);
	else
		until_ns = time_later(until_ns, lease_end(m->confirmed_ns, paxos_lease_ns(p),
							  p->config.drift_ppm));
	return time_later(until_ns, m->lease_until_ns) + p->config.heartbeat_ns;
}

/*
 * Returns whether to win back a peer that keeps refusing. It has promised a higher ballot, from an
 * election that came to nothing (Paxos Made Live, 4.1: such a replica cannot take part until a
 * higher round). While the others make a majority there is no hurry: a new ballot of our own, which
 * is rarely made, wins the peer back.
 */
static bool lead_stand_again_due(const struct paxos *p)
{
	if (p->now_ns < p->stand_again_due_ns)
		return false;
	for (uint32_t i = 0; i < p->places.count; i++) {
		const struct peer *peer = &p->peers[i];
		if (peer->refused_since_ns != TIME_NEVER &&
		    p->now_ns - peer->refused_since_ns >= timescale_patience_ns(p) &&
		    timescale_is_recent(p, peer->refused_last_ns))
			return true;
	}
	return false;
}

static void lead_stand_again(struct paxos *p)
{
	p->stand_again_due_ns = p->now_ns + PAXOS_ROTATION_NS;
	paxos_move(p, PAXOS_CANDIDATE);
	output_note(p, "a replica promised a higher ballot; standing again above it");
	election_prepare(p);
}

/*
 * Crosses a border: other voters govern the slots from here on, so they must promise, and grant the
 * lease. First all members hear that all slots before are chosen, those that lost their vote here
 * and those that vote from now on.
 */
void lead_cross_border(struct paxos *p)
{
	CHECK(p->role == PAXOS_MASTER && proposer_in_flight(p) == 0);
	if (p->master.leaving || p->master.voters_version == p->voters_version)
		return;
	lead_heartbeat(p);
	if (!membership_votes(p, p->self)) {
		lead_release(p, "this replica has no vote any more");
		return;
	}
	paxos_move(p, PAXOS_CANDIDATE);
	output_note(p, "other replicas vote from slot %llu on; standing for election again",
		    (unsigned long long)p->durable.chosen.n + 1);
	election_prepare(p);
}

static bool lead_timeouts(struct paxos *p)
{
	if (paxos_late(p))
		return false;
	if (storage_stalled(p)) {
		election_stand_back(p, STAND_BACK_NS);
		lead_release(p, "the disk has not finished a write in time; standing back");
		return true;
	}
	if (p->now_ns >= lead_lapse_ns(p)) {
		timescale_double(p);
		lead_step_down(p, "no majority answers; the lease has lapsed");
		return true;
	}
	if (lead_stand_again_due(p)) {
		lead_stand_again(p);
		return true;
	}
	return stall_step_down(p);
}

void lead_tick(struct paxos *p)
{
	int64_t due_ns = p->master.heartbeat_due_ns;

	CHECK(p->role == PAXOS_MASTER);
	if (p->master.leaving) {
		if (p->now_ns >= p->master.leave_by_ns)
			lead_release(p, "handed over with values under way");
		return;
	}
	if (lead_timeouts(p) || p->now_ns < due_ns)
		return;
	timescale_decay(p);
	lead_heartbeat(p);
	/* The next heartbeat leaves on time although this one is late: several belong to each
	 * lease. */
	if (p->now_ns - due_ns < p->config.heartbeat_ns / 2)
		p->master.heartbeat_due_ns = due_ns + p->config.heartbeat_ns;
	lead_retransmit_all(p);
	/* Heartbeats would hide a hung disk, so an idle master writes now and then. */
	if (p->now_ns - p->written_ns >= PROBE_WRITE_NS && p->sealed == p->persisted)
		(void)write_touch(p);
}

int64_t lead_next_tick(const struct paxos *p)
{
	CHECK(p->role == PAXOS_MASTER);
	if (p->master.leaving)
		return p->master.leave_by_ns;
	return time_earlier(time_earlier(p->master.heartbeat_due_ns, fanout_due_ns(p)),
			    proposer_due_ns(p));
}

/* A restarted replica discards accepts until it is vetted, and those of a new master for a whole
 * lease. Flow control would take them for slow transfers, and wait for seconds. */
static void lead_resend_discarded(struct paxos *p, uint32_t member)
{
	struct peer *peer = &p->peers[member];

	if (peer->discards_ns != 0 && peer->flow.count > 0 &&
	    peer->flow.transfers[0].sent_ns < peer->discards_ns + p->config.lease_ns)
		lead_resend(p, member);
	peer->discards_ns = 0;
}

void lead_on_heartbeat_ack(struct paxos *p, uint32_t from, const struct paxos_message *m)
{
	if (p->role != PAXOS_MASTER || !ballot_equal(m->ballot, p->master.ballot))
		return;
	p->peers[from].refused_since_ns = TIME_NEVER;
	if (p->peers[from].durable_chosen.n < m->slot.n)
		p->peers[from].durable_chosen = m->slot;
	seen_promised(p, from, m->ballot);
	if (lease_acknowledged(p, from, m) &&
	    p->peers[from].heartbeat_sent_ns < (int64_t)m->sequence) {
		p->peers[from].heartbeat_sent_ns = (int64_t)m->sequence;
		p->peers[from].declines = m->declines;
		lead_resend_discarded(p, from);
	}
}

enum paxos_fitness paxos_fitness(const struct paxos *p, struct replica_id replica, int64_t since_ns,
				 struct slot chosen)
{
	uint32_t member = place_find(p, replica);

	if (member == MEMBER_NONE || p->peers[member].heartbeat_sent_ns <= since_ns)
		return PAXOS_SILENT;
	if (p->peers[member].declines)
		return PAXOS_DECLINES;
	return p->peers[member].chosen.n < chosen.n ? PAXOS_BEHIND : PAXOS_FIT;
}

static bool lead_can_have_majority(const struct paxos *p)
{
	uint32_t mask = member_bit(p->places.count) - 1;

	for (uint32_t i = 0; i < p->places.count; i++) {
		if (p->peers[i].refused_since_ns != TIME_NEVER)
			mask &= ~member_bit(i);
	}
	return membership_quorum(p, mask);
}

/* Handles a refusal. One refusal deposes no master: the lease decides. Only a master that has no
 * lease, and that too many peers refuse to ever get one, steps down at once. */
void lead_on_refusal(struct paxos *p, uint32_t from, const struct paxos_message *m)
{
	struct peer *peer = &p->peers[from];

	CHECK(p->role == PAXOS_MASTER);
	if (!ballot_equal(m->ballot, p->master.ballot) ||
	    !ballot_less(p->master.ballot, m->promised))
		return;
	peer->refused_last_ns = p->now_ns;
	if (peer->refused_since_ns == TIME_NEVER)
		peer->refused_since_ns = p->now_ns;
	if (p->master.lease_until_ns <= p->now_ns && !p->master.leaving &&
	    !lead_can_have_majority(p))
		lead_step_down(p, "a majority promised higher ballots");
}
