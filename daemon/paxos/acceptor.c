/*
 * The acceptor: promises ballots, accepts values, and is bound by leases while it follows.
 *
 * Every answer here goes out through send_after(): it waits for the write that makes it true. A
 * refusal promises nothing and never costs a write.
 */
#include "paxos_internal.h"

static void acceptor_refuse(struct paxos *p, uint32_t from, const struct paxos_message *m,
			    int64_t bar_ns)
{
	struct paxos_message *reply = send_now(p, from, PAXOS_REFUSAL);

	CHECK(bar_ns >= 0);
	reply->ballot = m->ballot;
	reply->promised = p->durable.promised;
	reply->lease_ns = bar_ns;
	reply->sequence = m->sequence;
}

void acceptor_hold(struct paxos *p, struct ballot ballot)
{
	p->hold_ballot = ballot;
	p->hold_until_ns = paxos_after(p, p->config.heartbeat_ns + STAGGER_NS, 2);
	if (!replica_equal(ballot.replica, p->config.self) && p->election_due_ns < p->hold_until_ns)
		election_schedule(p, p->hold_until_ns);
}

/* Raises the promise. A master or candidate with a lower ballot stops here. */
void acceptor_promise(struct paxos *p, struct ballot ballot)
{
	CHECK(ballot_less(p->durable.promised, ballot));
	CHECK(lease_bar_ns(p, ballot) == 0);
	CHECK(p->role != PAXOS_UNVETTED && p->role != PAXOS_LOST);

	bool own = replica_equal(ballot.replica, p->config.self);
	if (!own && p->role == PAXOS_MASTER)
		lead_step_down(p, "another replica leads with a higher ballot");
	if (!own && p->role == PAXOS_CANDIDATE)
		election_step_back(p, p->now_ns);

	p->durable.promised = ballot;
	(void)write_promise(p);
	acceptor_hold(p, ballot);
}

void acceptor_on_probe(struct paxos *p, uint32_t from, const struct paxos_message *m)
{
	/* The ballot that would follow this probe: only its owner matters to the bars. */
	struct ballot owner = {.replica = member_id(p, from), .incarnation = m->incarnation};
	int64_t bar_ns = lease_bar_ns(p, owner);

	if (p->hold_until_ns > p->now_ns && !ballot_same_owner(p->hold_ballot, owner) &&
	    p->hold_until_ns - p->now_ns > bar_ns)
		bar_ns = p->hold_until_ns - p->now_ns;
	bool behind = m->chosen.n < p->durable.trimmed.n ||
		      m->chosen.n + PROBE_LAG_MAX < p->durable.chosen.n;
	bool leads = p->role == PAXOS_MASTER && p->master.lease_until_ns > p->now_ns;
	CHECK(!leads || bar_ns > 0);

	struct paxos_message *reply = send_now(p, from, PAXOS_PROBE_REPLY);
	reply->sequence = m->sequence;
	reply->promised = p->durable.promised;
	reply->trimmed = p->durable.trimmed;
	reply->lease_ns = bar_ns;
	reply->granted = bar_ns == 0 && !behind && write_room(p);
}

static struct paxos_message *tail_part(struct paxos *p, uint32_t to, uint64_t after,
				       struct slot first, const struct paxos_message *like,
				       bool is_bulk)
{
	struct paxos_message *part = send_after(p, after, to, like->kind);

	if (is_bulk)
		send_as_bulk(part);
	part->ballot = like->ballot;
	part->promised = p->durable.promised;
	part->granted = like->granted;
	part->sequence = like->sequence;
	part->wall_unix_ms = like->wall_unix_ms;
	part->trimmed = p->durable.trimmed;
	part->slot = first;
	return part;
}

/* Returns whether a long answer to the same request may still be under way. Further copies would
 * fill the connection. Otherwise notes that such an answer leaves now. */
static bool tail_is_under_way(struct paxos *p, uint32_t to, uint64_t after, size_t size_bytes,
			      const struct paxos_message *like)
{
	struct peer *peer = &p->peers[to];
	const bool is_repeat = ballot_equal(peer->tail_ballot, like->ballot) &&
			       peer->tail_sequence == like->sequence;
	const bool is_held = is_repeat && p->persisted < peer->tail_write;

	if (is_repeat && !is_held && p->now_ns < peer->tail_until_ns)
		return true;
	peer->tail_ballot = like->ballot;
	peer->tail_sequence = like->sequence;
	peer->tail_write = after;
	peer->tail_until_ns = p->now_ns + tail_transfer_ns(p, size_bytes);
	return is_held;
}

void acceptor_send_tail(struct paxos *p, uint32_t to, uint64_t after, struct slot first,
			const struct paxos_message *like)
{
	const size_t total_bytes = tail_bytes_from(p, first);
	const size_t most_bytes = p->config.part_bytes != 0 ? p->config.part_bytes
							    : PROMISE_PART_BYTES;
	const bool is_bulk = total_bytes > 2 * FLOW_PACKET_BYTES;

	if (is_bulk && tail_is_under_way(p, to, after, total_bytes, like))
		return;

	struct paxos_message *part = tail_part(p, to, after, first, like, is_bulk);
	uint32_t capacity = 0;
	uint32_t number = 0, found = 0;
	uint64_t end = p->durable.chosen.n + TAIL_WINDOW;
	size_t size_bytes = 0;

	for (uint64_t n = p->durable.chosen.n + 1; n <= end && found < p->tail_count; n++) {
		const struct tail_entry *e = tail_peek(p, (struct slot){n});
		if (e == NULL)
			continue;
		found++;
		if (n < first.n)
			continue;
		size_t more_bytes = value_bytes(e->value).size;
		if (part->accepted_count > 0 && size_bytes + more_bytes > most_bytes) {
			struct slot last = part->accepted[part->accepted_count - 1].slot;
			part = tail_part(p, to, after, slot_next(last), like, is_bulk);
			part->part = ++number;
			capacity = 0;
			size_bytes = 0;
		}
		struct paxos_accepted *row = message_add_accepted(part, &capacity);
		*row = (struct paxos_accepted){e->slot, e->ballot, value_ref(e->value)};
		size_bytes += more_bytes;
	}
	part->last = true;
}

static void acceptor_send_promise(struct paxos *p, uint32_t from, const struct paxos_message *m)
{
	struct paxos_message promise = {
		.kind = PAXOS_PROMISE,
		.ballot = m->ballot,
		.wall_unix_ms = p->wall_unix_ms,
	};

	CHECK(ballot_equal(m->ballot, p->durable.promised));
	acceptor_send_tail(p, from, p->promise_write, m->slot, &promise);
}

void acceptor_on_prepare(struct paxos *p, uint32_t from, const struct paxos_message *m)
{
	if (m->slot.n == 0) {
		output_note_minor(p, "replica %u prepares from slot 0; ignored",
				  (unsigned)member_id(p, from).n);
		return;
	}
	if (ballot_less(m->ballot, p->durable.promised)) {
		acceptor_refuse(p, from, m, 0);
		return;
	}
	if (ballot_less(p->durable.promised, m->ballot)) {
		int64_t bar_ns = lease_bar_ns(p, m->ballot);
		if (bar_ns > 0) {
			acceptor_refuse(p, from, m, bar_ns);
			return;
		}
		if (!write_room(p))
			return;
		acceptor_promise(p, m->ballot);
	} else {
		acceptor_hold(p, m->ballot);
	}
	acceptor_send_promise(p, from, m);
}

/* Returns whether this replica may follow the sender of an accept or heartbeat, and binds it to the
 * ballot then. */
static bool acceptor_follow(struct paxos *p, uint32_t from, const struct paxos_message *m)
{
	if (m->lease_ns <= 0 || m->lease_ns > LEASE_MAX_NS) {
		output_note_minor(p, "replica %u asks for a lease out of bounds; ignored",
				  (unsigned)member_id(p, from).n);
		return false;
	}
	if (ballot_less(m->ballot, p->durable.promised)) {
		acceptor_refuse(p, from, m, 0);
		return false;
	}
	if (!write_room(p))
		return false;
	if (ballot_less(p->durable.promised, m->ballot)) {
		int64_t bar_ns = lease_bar_ns(p, m->ballot);
		if (bar_ns > 0) {
			acceptor_refuse(p, from, m, bar_ns);
			return false;
		}
		acceptor_promise(p, m->ballot);
	}
	if (p->role == PAXOS_CANDIDATE)
		election_step_back(p, p->now_ns);
	CHECK(p->role == PAXOS_FOLLOWER);

	p->granted_ns = lease_grant(p, m->ballot, m->lease_ns, m->wanted_ns);
	timescale_adopt(p, m->wanted_ns);
	p->candidate.handover_until_ns = 0;
	election_schedule(p, p->grant_until_ns);
	return true;
}

static void acceptor_answer(struct paxos *p, uint64_t number, uint32_t from,
			    const struct paxos_message *m, enum paxos_kind kind)
{
	uint64_t after = number > p->promise_write ? number : p->promise_write;
	struct paxos_message *reply = send_after(p, after, from, kind);

	reply->ballot = m->ballot;
	reply->sequence = m->sequence;
	reply->lease_ns = p->granted_ns > m->lease_ns ? p->granted_ns : 0;
	reply->slot = kind == PAXOS_ACCEPTED ? m->slot : p->persisted_chosen;
	reply->declines = kind == PAXOS_HEARTBEAT_ACK && (p->declines || !election_is_willing(p));
	reply->write_ns = kind == PAXOS_HEARTBEAT_ACK ? paxos_write_ns(p, p->now_ns) : 0;
}

void acceptor_on_heartbeat(struct paxos *p, uint32_t from, const struct paxos_message *m)
{
	if (contradiction_in_watermark(p, from, m) || !acceptor_follow(p, from, m))
		return;
	acceptor_answer(p, 0, from, m, PAXOS_HEARTBEAT_ACK);
	disk_test_if_suspect(p, m->write_ns);
}

void acceptor_on_accept(struct paxos *p, uint32_t from, const struct paxos_message *m)
{
	if (m->value == NULL || m->slot.n == 0) {
		output_note_minor(p, "replica %u sends an accept without slot or value; ignored",
				  (unsigned)member_id(p, from).n);
		return;
	}
	if (contradiction_in_watermark(p, from, m) || !acceptor_follow(p, from, m))
		return;

	if (m->slot.n <= p->durable.chosen.n) {
		if (contradiction_disputes(p, m))
			return;
		/* The slot is known as chosen: with this very value, unless the sender has lost and
		 * cannot get a majority. The answer waits until that is durable. */
		uint64_t number = m->slot.n <= p->persisted_chosen.n ? 0 : write_touch(p);
		acceptor_answer(p, number, from, m, PAXOS_ACCEPTED);
		return;
	}
	if (m->slot.n - p->durable.chosen.n > TAIL_WINDOW) {
		/* This replica is too far behind to hold the value: the lease counts, and the value
		 * comes by catching up. */
		acceptor_answer(p, 0, from, m, PAXOS_HEARTBEAT_ACK);
		return;
	}
	struct tail_entry *e = tail_get(p, m->slot);
	if (e != NULL && ballot_equal(e->ballot, m->ballot)) {
		if (value_equal(e->value, m->value))
			acceptor_answer(p, e->own_write, from, m, PAXOS_ACCEPTED);
		else
			output_note(p,
				    "replica %u sent two values for slot %llu in one ballot; "
				    "the second is ignored",
				    (unsigned)member_id(p, from).n, (unsigned long long)m->slot.n);
		return;
	}
	e = tail_put(p, m->slot, m->ballot, m->value);
	e->own_write = write_row(p, m->slot, m->ballot, m->value);
	acceptor_answer(p, e->own_write, from, m, PAXOS_ACCEPTED);
}

/* Ends the lease promise: the master of `ballot` dropped its lease for good before it sent this. */
void acceptor_on_release(struct paxos *p, uint32_t from, const struct paxos_message *m)
{
	if (ballot_equal(p->grant_ballot, m->ballot))
		p->grant_until_ns = LEASE_NONE;
	if (ballot_equal(p->hold_ballot, m->ballot))
		p->hold_until_ns = LEASE_NONE;
	if (ballot_equal(p->following, m->ballot))
		p->contact_ns = 0;
	if (p->role == PAXOS_MASTER || !ballot_equal(p->durable.promised, m->ballot))
		return;

	stall_released(&p->stall, p->now_ns, m->part);
	output_note_minor(p, "replica %u leaves mastership", (unsigned)member_id(p, from).n);
	if (!replica_equal(m->successor, p->config.self)) {
		if (p->role == PAXOS_FOLLOWER)
			election_schedule(p, paxos_after(p, paxos_lease_ns(p) / 2, 2));
		return;
	}
	p->candidate.handover_until_ns = paxos_after(p, paxos_lease_ns(p) / 2, 1);
	p->candidate.due_ns = p->now_ns;
	p->election_due_ns = p->now_ns;
	election_tick(p);
}
