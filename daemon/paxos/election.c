/*
 * Elections: a probe that raises nothing, then phase 1, then catching up, then mastership.
 *
 *   PROBING --majority would promise--> PREPARING --majority promised--> (told more than known?)
 *      ^                                    |                         CATCHING_UP --> MASTER
 *      '----refused, or no majority in time-'
 *
 * The probe keeps flapping and half-deaf replicas from deposing a master that works: they never
 * get a yes while a lease runs, and without a majority of yes no ballot is raised. A candidate
 * probes about once a heartbeat, which is sooner than a distant replica can answer. So a yes counts
 * for the time of a lease from the sending of its probe, unless a later answer takes it back.
 *
 * A candidate keeps the others from standing, so it gives up at a deadline. The deadline includes
 * the time that the disks need (disks.c), and grows with the timescale (timescale.c).
 */
#include "paxos_internal.h"

#define PHASE_HEARTBEATS 10
/* The candidate writes its promise, and then the acceptors write theirs. Each write may wait behind
 * another one. */
#define PHASE_WRITES 4
/* A healthy disk has written the ballot by then. */
#define ANNOUNCE_AFTER_NS (10 * NS_PER_MS)
/* A replica that has stood back for this many seconds waits one second less for the others. */
#define STAND_BACK_FADES 16

struct ballot election_next_ballot(const struct paxos *p)
{
	uint64_t round = p->highest_round;

	if (round < p->durable.promised.round)
		round = p->durable.promised.round;
	return (struct ballot){round + 1, p->config.self, p->config.incarnation};
}

/* Plans a candidacy, not before `due_ns`. The time is spread at random, so that replicas that wait
 * for the end of the same lease do not collide. */
void election_schedule(struct paxos *p, int64_t due_ns)
{
	CHECK(due_ns < TIME_NEVER - STAGGER_NS);
	p->election_due_ns = due_ns + paxos_jitter(p, STAGGER_NS);
}

void election_stand_back(struct paxos *p, int64_t duration_ns)
{
	p->stand_back_since_ns = p->now_ns;
	p->stand_back_until_ns = p->now_ns + duration_ns;
	p->stands_back_once = false;
}

/* Returns whether this replica still leaves mastership to others, after trouble with its disk or
 * network. If none of them leads for a while, they have trouble as well, and the replica whose
 * trouble is the oldest stands first. An only voter has no other to wait for. */
static bool election_stands_back(const struct paxos *p)
{
	const int64_t since_ns = time_later(p->stand_back_since_ns, p->others_led_ns);
	const int64_t waits_ns = STAND_BACK_LEASES * paxos_lease_ns(p) -
				 (since_ns - p->stand_back_since_ns) / STAND_BACK_FADES;

	if (p->stands_back_once && p->stand_back_since_ns < p->others_led_ns)
		return false;
	return p->stand_back_until_ns > p->now_ns && membership_voters(&p->history.now) > 1 &&
	       p->now_ns - since_ns < time_later(waits_ns, 2 * paxos_lease_ns(p));
}

/* Returns whether this replica gives the others a head start, because it lacks slots that the last
 * master had committed. It would have to fetch them before it could serve. */
static bool election_lags(const struct paxos *p)
{
	return p->durable.chosen.n < p->told.chosen.n &&
	       p->now_ns >= p->candidate.handover_until_ns &&
	       p->now_ns - p->others_led_ns <
		       paxos_lease_ns(p) + 2 * (p->config.heartbeat_ns + p->round_trip_ns);
}

bool election_is_willing(const struct paxos *p)
{
	return !p->resigned && membership_votes(p, p->self) && write_room(p) &&
	       !election_stands_back(p) && !storage_stalled(p);
}

static bool election_may_stand(const struct paxos *p)
{
	return election_is_willing(p) && lease_bar_ns(p, election_next_ballot(p)) == 0;
}

void election_step_back(struct paxos *p, int64_t due_ns)
{
	CHECK(p->role == PAXOS_CANDIDATE);
	paxos_move(p, PAXOS_FOLLOWER);
	election_schedule(p, due_ns);
}

/* Starts the timeout of a phase in which so many bytes are expected from each peer. */
static void election_start_timeout(struct paxos *p, size_t size_bytes)
{
	const int64_t timeout_ns = PHASE_HEARTBEATS * p->config.heartbeat_ns;

	p->candidate.deadline_ns = p->now_ns + (timeout_ns << p->timescale.doublings);
	p->candidate.expected_bytes = size_bytes;
}

static int64_t election_deadline_ns(const struct paxos *p)
{
	/* A replica that has just started may first measure the round trip during the phase. */
	const int64_t network_ns = PAXOS_BULK_ROUND_TRIPS * p->round_trip_ns +
				   tail_transfer_ns(p, p->candidate.expected_bytes);

	/* A peer that sends chosen slots writes once at most. */
	if (p->candidate.phase == CANDIDATE_CATCHING_UP)
		return p->candidate.deadline_ns + network_ns + 2 * paxos_quorum_write_ns(p);
	return p->candidate.deadline_ns + network_ns + PHASE_WRITES * disks_slowest_ns(p, 0);
}

/* Ends a candidacy whose phase 1 failed, and probes again after a random pause that grows with each
 * failure. `least_ns` is the shortest pause. */
static void election_give_up(struct paxos *p, int64_t least_ns, const char *why)
{
	CHECK(p->role == PAXOS_CANDIDATE);
	int64_t pause_ns = p->config.heartbeat_ns << p->timescale.doublings;

	timescale_double(p);
	election_step_back(p, p->now_ns + least_ns + paxos_jitter(p, pause_ns));
	output_note(p, "candidacy in round %llu given up: %s",
		    (unsigned long long)p->candidate.ballot.round, why);
}

static bool majority_would_promise(const struct paxos *p)
{
	uint32_t yes = member_bit(p->self);

	for (uint32_t i = 0; i < p->places.count; i++) {
		const struct peer *peer = &p->peers[i];

		if (peer->would_promise && peer->probed_ns >= p->candidate.began_ns &&
		    p->now_ns - peer->probed_ns <= paxos_lease_ns(p))
			yes |= member_bit(i);
	}
	return membership_quorum(p, yes);
}

static void election_probe(struct paxos *p)
{
	struct candidate *c = &p->candidate;

	CHECK(p->role == PAXOS_CANDIDATE);
	c->phase = CANDIDATE_PROBING;
	c->due_ns = p->now_ns + p->config.heartbeat_ns + paxos_jitter(p, STAGGER_NS);
	for (uint32_t i = 0; i < p->places.count; i++)
		election_resend(p, i);
	if (majority_would_promise(p))
		election_prepare(p);
}

void election_resend(struct paxos *p, uint32_t member)
{
	struct candidate *c = &p->candidate;
	uint32_t bit = member_bit(member);

	CHECK(p->role == PAXOS_CANDIDATE);
	if (member == p->self || !membership_votes(p, member))
		return;
	if (c->phase == CANDIDATE_PROBING) {
		send_now(p, member, PAXOS_PROBE)->sequence = (uint64_t)p->now_ns;
		return;
	}
	/* While catching up, the candidate asks for the promise again, so that its holder waits for
	 * it. */
	if (c->phase == CANDIDATE_PREPARING && (c->promised & bit) != 0)
		return;
	struct paxos_message *m = send_after(p, c->own_write, member, PAXOS_PREPARE);
	m->ballot = c->ballot;
	m->slot = c->from;
}

/* Tells the voters that a PREPARE will follow when this replica's disk has written its ballot. They
 * would otherwise become candidates meanwhile, and each further ballot costs more writes. */
static void election_announce(struct paxos *p)
{
	for (uint32_t i = 0; i < p->places.count; i++) {
		if (i == p->self || !membership_votes(p, i))
			continue;

		struct paxos_message *m = send_now(p, i, PAXOS_PROBE);
		m->ballot = p->candidate.ballot;
		m->write_ns = paxos_write_ns(p, p->now_ns);
	}
}

void election_on_announcement(struct paxos *p, const struct paxos_message *m)
{
	if (p->role == PAXOS_MASTER || !ballot_less(p->durable.promised, m->ballot) ||
	    lease_bar_ns(p, m->ballot) > 0)
		return;
	if (p->role == PAXOS_CANDIDATE)
		election_step_back(p, p->now_ns);
	acceptor_hold(p, m->ballot);
	/* The candidate gives up if its disk turns out to be much slower than the others. */
	if (p->disk.usual_ns < m->write_ns / 4)
		disk_test_if_suspect(p, m->write_ns);
}

void election_prepare(struct paxos *p)
{
	struct candidate *c = &p->candidate;
	struct ballot ballot = election_next_ballot(p);
	int64_t bar_ns = lease_bar_ns(p, ballot);

	CHECK(p->role == PAXOS_CANDIDATE);
	/* While it probed, this replica may have learnt the change that took its vote away. The
	 * callers have just checked that there is no bar; checking again costs nothing. */
	if (bar_ns > 0 || !write_room(p) || !membership_votes(p, p->self)) {
		election_step_back(p, p->now_ns + bar_ns);
		return;
	}
	acceptor_promise(p, ballot);
	lease_note_longest(p, p->config.lease_ns);
	c->phase = CANDIDATE_PREPARING;
	c->voters_version = p->voters_version;
	c->ballot = ballot;
	c->own_write = p->promise_write;
	c->from = slot_next(p->durable.chosen);
	c->promised = 0;
	c->refused = 0;
	c->reported_chosen = p->durable.chosen;
	c->due_ns = p->now_ns + ANNOUNCE_AFTER_NS;
	c->asks_again_ns = paxos_after(p, p->config.heartbeat_ns, 1);
	election_start_timeout(p, p->tail_bytes < OPEN_MAX_BYTES ? p->tail_bytes : OPEN_MAX_BYTES);
	reports_reset(&p->reports, c->from);
	for (uint32_t i = 0; i < p->places.count; i++) {
		p->peers[i].covered = p->durable.chosen;
		election_resend(p, i);
	}
	CHECK(ballot_equal(p->durable.promised, ballot));
}

static void election_repeat(struct paxos *p)
{
	struct candidate *c = &p->candidate;
	const bool is_first = p->now_ns < c->asks_again_ns;

	c->due_ns = is_first ? c->asks_again_ns : paxos_after(p, p->config.heartbeat_ns, 1);
	c->asks_again_ns = 0;
	acceptor_hold(p, c->ballot);
	if (p->persisted < c->own_write) {
		election_announce(p);
		return;
	}
	for (uint32_t i = 0; i < p->places.count && !is_first; i++)
		election_resend(p, i);
}

void election_tick(struct paxos *p)
{
	struct candidate *c = &p->candidate;

	if (p->role == PAXOS_FOLLOWER && p->now_ns >= p->election_due_ns) {
		if (!election_may_stand(p) || election_lags(p)) {
			int64_t bar_ns = lease_bar_ns(p, election_next_ballot(p));
			if (bar_ns < p->config.heartbeat_ns)
				bar_ns = p->config.heartbeat_ns;
			election_schedule(p, p->now_ns + bar_ns);
			return;
		}
		paxos_move(p, PAXOS_CANDIDATE);
		c->began_ns = p->now_ns;
		election_probe(p);
		return;
	}
	if (p->role != PAXOS_CANDIDATE)
		return;
	if (!election_may_stand(p)) {
		election_step_back(p, p->now_ns + p->config.heartbeat_ns);
	} else if (c->phase != CANDIDATE_PROBING && p->now_ns >= election_deadline_ns(p)) {
		/* The fault may be here, so another replica gets the time to stand. */
		election_give_up(p, p->config.lease_ns + 4 * p->round_trip_ns,
				 "no majority answered in time");
	} else if (p->now_ns >= c->due_ns) {
		if (c->phase == CANDIDATE_PROBING) {
			election_probe(p);
			return;
		}
		election_repeat(p);
	}
}

int64_t election_next_tick(const struct paxos *p)
{
	if (p->role == PAXOS_FOLLOWER)
		return p->election_due_ns;
	CHECK(p->role == PAXOS_CANDIDATE);
	if (p->candidate.phase == CANDIDATE_PROBING)
		return p->candidate.due_ns;
	return time_earlier(p->candidate.due_ns, election_deadline_ns(p));
}

void election_on_probe_reply(struct paxos *p, uint32_t from, const struct paxos_message *m)
{
	struct candidate *c = &p->candidate;
	struct peer *peer = &p->peers[from];
	int64_t sent_ns = (int64_t)m->sequence;

	if (p->role != PAXOS_CANDIDATE || c->phase != CANDIDATE_PROBING || sent_ns < c->began_ns ||
	    sent_ns > p->now_ns || sent_ns < peer->probed_ns)
		return;
	peer->probed_ns = sent_ns;
	peer->would_promise = m->granted;
	if (m->granted) {
		timescale_answered(p, p->now_ns - sent_ns);
		if (majority_would_promise(p))
			election_prepare(p);
		return;
	}
	int64_t wait_ns = p->config.heartbeat_ns;
	if (m->lease_ns > 0 && m->lease_ns <= LEASE_MAX_NS)
		wait_ns = m->lease_ns + NS_PER_MS;
	wait_ns += paxos_jitter(p, STAGGER_NS);
	if (p->now_ns < c->handover_until_ns)
		wait_ns = HANDOVER_RETRY_NS;
	c->due_ns = time_earlier(c->due_ns, p->now_ns + wait_ns);
}

void election_on_refusal(struct paxos *p, uint32_t from, const struct paxos_message *m)
{
	struct candidate *c = &p->candidate;

	CHECK(p->role == PAXOS_CANDIDATE);
	if (c->phase == CANDIDATE_PROBING || !ballot_equal(m->ballot, c->ballot))
		return;
	if (!ballot_less(c->ballot, m->promised)) {
		/* A lease bars the peer: ask again when it runs out. */
		c->asks_again_ns = 0;
		if (m->lease_ns > 0 && m->lease_ns <= LEASE_MAX_NS)
			c->due_ns = time_earlier(c->due_ns, p->now_ns + m->lease_ns + NS_PER_MS);
		return;
	}
	c->refused |= member_bit(from);
	uint32_t everybody = member_bit(p->places.count) - 1;
	if (!membership_quorum(p, everybody & ~c->refused))
		election_give_up(p, 0, "a majority promised higher ballots");
}

static bool promise_is_sound(const struct paxos *p, const struct paxos_message *m)
{
	struct slot last = {0};

	for (uint32_t i = 0; i < m->accepted_count; i++) {
		const struct paxos_accepted *row = &m->accepted[i];
		if (row->value == NULL || row->slot.n < m->slot.n || row->slot.n <= last.n ||
		    row->slot.n == UINT64_MAX || ballot_is_none(row->ballot) ||
		    !ballot_less(row->ballot, p->candidate.ballot))
			return false;
		last = row->slot;
	}
	return m->last || m->accepted_count > 0;
}

static bool promise_collect(struct paxos *p, uint32_t from, const struct paxos_message *m)
{
	struct candidate *c = &p->candidate;
	struct peer *peer = &p->peers[from];

	for (uint32_t i = 0; i < m->accepted_count; i++) {
		const struct paxos_accepted *row = &m->accepted[i];
		/* The value of a slot below a watermark is learnt from the log; here it might be
		 * any. */
		if (row->slot.n <= c->reported_chosen.n)
			continue;
		if (!reports_add(&p->reports, row->slot, row->ballot, row->value))
			return false;
	}
	if (m->last) {
		c->promised |= member_bit(from);
	} else {
		struct slot through = m->accepted[m->accepted_count - 1].slot;
		if (peer->covered.n < through.n)
			peer->covered = through;
	}
	return true;
}

void election_on_promise(struct paxos *p, uint32_t from, const struct paxos_message *m)
{
	struct candidate *c = &p->candidate;

	if (p->role != PAXOS_CANDIDATE || c->phase == CANDIDATE_PROBING ||
	    !ballot_equal(m->ballot, c->ballot))
		return;
	seen_promised(p, from, m->ballot);
	if (c->reported_chosen.n < m->chosen.n)
		c->reported_chosen = m->chosen;
	if (m->slot.n > p->peers[from].covered.n + 1)
		return; /* a part before it is missing; the next request brings all of them */
	if (!promise_is_sound(p, m)) {
		output_note(p, "replica %u sent a promise that makes no sense; ignored",
			    (unsigned)member_id(p, from).n);
		return;
	}
	if (!promise_collect(p, from, m) ||
	    c->reported_chosen.n > p->durable.chosen.n + REPORTS_MAX / 2) {
		election_give_up(p, 0, "too far behind; catching up first");
		fetch_want(p, true);
		return;
	}
	election_check(p);
}

static void election_win(struct paxos *p)
{
	struct candidate *c = &p->candidate;
	uint64_t first = p->durable.chosen.n + 1;

	CHECK(p->durable.chosen.n >= c->reported_chosen.n);
	CHECK(p->persisted >= c->own_write);
	CHECK(c->voters_version == p->voters_version);
	for (uint64_t n = first; n < first + TAIL_WINDOW; n++) {
		const struct tail_entry *e = tail_peek(p, (struct slot){n});
		if (e == NULL)
			continue;
		bool kept = reports_add(&p->reports, e->slot, e->ballot, e->value);
		CHECK(kept);
	}
	c->handover_until_ns = 0;
	seen_promised(p, p->self, c->ballot);
	lead_start(p, c->ballot, c->reported_chosen);
}

void election_check(struct paxos *p)
{
	struct candidate *c = &p->candidate;

	if (p->role != PAXOS_CANDIDATE || c->phase == CANDIDATE_PROBING)
		return;
	if (c->voters_version != p->voters_version) {
		/* The voters changed while the candidate caught up: the new ones must promise. */
		if (election_may_stand(p))
			election_prepare(p);
		else
			election_step_back(p, p->now_ns);
		return;
	}
	/* Our own promise counts like any other: once it is durable. And a replica that could not
	 * make it durable must not lead, or the ballot might be used again after a crash. */
	if (p->persisted < c->own_write || !membership_quorum(p, c->promised | member_bit(p->self)))
		return;
	if (p->durable.chosen.n >= c->reported_chosen.n) {
		election_win(p);
		return;
	}
	if (c->phase == CANDIDATE_PREPARING) {
		c->phase = CANDIDATE_CATCHING_UP;
		election_start_timeout(p, 0);
	}
	fetch_want(p, true);
}
