/*
 * Fetches chosen slots that this replica has missed: one request at a time, and from another peer
 * if the first one fails. A request leaves out the slots that are in the tail or in transit, and
 * its size and timeout follow the speed of the link, so that nothing is transmitted twice.
 */
#include "paxos_internal.h"

#define LEARN_TIMEOUT_NS (500 * NS_PER_MS) /* then another peer is asked */
#define LEARN_TIMEOUT_MAX_NS (16 * NS_PER_S)
#define LEARN_PAUSE_NS (20 * NS_PER_MS) /* least time between two requests without progress */
#define SNAPSHOT_TIMEOUT_NS (5 * NS_PER_S)
/* Time in which a peer that did not answer is asked last: longer than a snapshot takes. */
#define LEARN_AVOID_NS (10 * NS_PER_S)
#define CHUNK_MIN_BYTES (UINT32_C(128) << 10)

void fetch_init(struct fetch *f)
{
	*f = (struct fetch){
		.chunk_bytes = CHUNK_MIN_BYTES,
		.timeout_ns = LEARN_TIMEOUT_NS,
		.avoid_member = MEMBERS_MAX,
		.check_due_ns = TIME_NEVER,
	};
}

/* Returns whether the peer's log begins above what is needed here. */
static bool fetch_trimmed_at(const struct paxos *p, uint32_t member)
{
	return p->peers[member].trimmed.n > p->durable.chosen.n;
}

/* Returns whether a peer is known to be alive. A candidate that catches up has little time, and
 * trusts only the peers that have just promised. */
static bool fetch_is_alive(const struct paxos *p, uint32_t member)
{
	if (p->role == PAXOS_CANDIDATE && p->candidate.phase == CANDIDATE_CATCHING_UP)
		return (p->candidate.promised & member_bit(member)) != 0;
	return p->peers[member].presence != PAXOS_ABSENT;
}

/*
 * Says how well a peer is placed to be asked: it answers, it has the log, it answered last time, it
 * leads. A peer that leaves a question without an answer is passed over for a while: its log is of
 * no use then, whole as it may be, and another peer's state is better than to ask this one for
 * ever.
 */
static uint32_t fetch_score(const struct paxos *p, uint32_t member)
{
	struct replica_id leader = paxos_leader(p, p->now_ns);
	uint32_t score = fetch_is_alive(p, member) ? 16 : 0;

	if (p->peers[member].avoid_until_ns <= p->now_ns)
		score += 8;
	if (!fetch_trimmed_at(p, member))
		score += 4;
	if (member != p->fetch.avoid_member)
		score += 2;
	if (replica_equal(member_id(p, member), leader))
		score += 1;
	return score;
}

/* Returns the best peer to ask; MEMBER_NONE if none is known to be ahead. */
static uint32_t fetch_pick(const struct paxos *p)
{
	uint32_t best = MEMBER_NONE;

	for (uint32_t i = 0; i < p->places.count; i++) {
		const struct peer *peer = &p->peers[i];

		if (i == p->self || peer->chosen.n <= p->durable.chosen.n)
			continue;
		uint32_t score = fetch_score(p, i);
		uint32_t best_score = best == MEMBER_NONE ? 0 : fetch_score(p, best);
		if (best == MEMBER_NONE || score > best_score ||
		    (score == best_score && peer->chosen.n > p->peers[best].chosen.n))
			best = i;
	}
	return best;
}

/* Returns the first slot that need not be fetched; 0: all are needed. */
static struct slot fetch_bound(const struct paxos *p)
{
	const struct told *t = &p->told;
	uint64_t bound = 0;
	size_t held_bytes = 0;
	uint32_t held = 0;

	/* A master sends no further accepts below its watermark. */
	if (t->bound.n != 0 && p->contact_ns != 0 && p->now_ns - p->contact_ns < p->config.lease_ns)
		bound = t->bound.n <= t->chosen.n ? t->bound.n : t->chosen.n + 1;
	/* A short run of small values costs less than a further request. */
	for (uint64_t n = p->durable.chosen.n + 2; n <= p->durable.chosen.n + TAIL_WINDOW; n++) {
		const struct tail_entry *e = tail_peek(p, (struct slot){n});

		if (n > t->chosen.n || (bound != 0 && n >= bound))
			break;
		if (e == NULL || !ballot_equal(e->ballot, t->ballot)) {
			held_bytes = held = 0;
			continue;
		}
		held_bytes += value_bytes(e->value).size;
		if (held_bytes > PAXOS_BULK_BYTES)
			return (struct slot){n - held};
		held++;
	}
	return (struct slot){bound};
}

static void fetch_ask_log(struct paxos *p, uint32_t member, struct slot bound)
{
	struct fetch *f = &p->fetch;
	struct paxos_message *m = send_now(p, member, PAXOS_LEARN);
	/* The first request to a peer is for the newest slot that is known here: both logs must
	 * agree on it. */
	bool compares = p->newest.value != NULL && !p->peers[member].compared &&
			p->peers[member].trimmed.n < p->durable.chosen.n;

	m->slot = compares ? p->durable.chosen : slot_next(p->durable.chosen);
	m->bound = bound;
	m->part = p->config.chunk_bytes != 0 ? p->config.chunk_bytes : f->chunk_bytes;
	f->asked_slot = m->slot;
	/* The peer may have to write its watermark first. A slow minority is not waited for. */
	f->deadline_ns = paxos_after(p, f->timeout_ns + 2 * paxos_quorum_write_ns(p),
				     PAXOS_BULK_ROUND_TRIPS / 2);
	/* During a burst the answer is large, and may wait behind a window of accepts. */
	if (p->told.bound.n != 0 || p->tail_bytes > FLOW_WINDOW_MIN_BYTES ||
	    (p->newest.value != NULL && value_bytes(p->newest.value).size > FLOW_WINDOW_MIN_BYTES))
		f->deadline_ns += flow_transfer_ns(OPEN_MAX_BYTES);
}

/* Returns whether the request waits for a peer that is gone, while a live one could answer. */
static bool fetch_is_misdirected(const struct paxos *p)
{
	if (!p->fetch.asked || fetch_is_alive(p, p->fetch.asked_member))
		return false;

	const uint32_t best = fetch_pick(p);
	return best != MEMBER_NONE && fetch_is_alive(p, best);
}

void fetch_want(struct paxos *p, bool urgent)
{
	struct fetch *f = &p->fetch;

	CHECK(!p->storage_failed && p->role != PAXOS_LOST);
	if (fetch_is_misdirected(p))
		f->asked = false;
	if (f->asked)
		return;
	if (urgent && f->asked_ns != 0 && p->now_ns < f->asked_ns + LEARN_PAUSE_NS) {
		f->check_due_ns = time_earlier(f->check_due_ns, f->asked_ns + LEARN_PAUSE_NS);
		f->check_chosen = p->durable.chosen;
		return;
	}
	uint32_t member = fetch_pick(p);
	if (member == MEMBER_NONE)
		return;
	CHECK(p->peers[member].chosen.n > p->durable.chosen.n);
	struct slot bound = fetch_bound(p);
	if (bound.n != 0 && bound.n <= p->durable.chosen.n + 1) {
		fetch_notice_lag(p);
		return;
	}
	f->asked = true;
	f->asked_member = member;
	f->asked_ns = p->now_ns;
	f->asked_log = !fetch_trimmed_at(p, member);
	if (!f->asked_log) {
		/* No peer that is known to be ahead still has that part of the log. */
		output_current(p)->view.snapshot_from = member_id(p, member);
		f->deadline_ns = paxos_after(p, SNAPSHOT_TIMEOUT_NS, PAXOS_BULK_ROUND_TRIPS);
		return;
	}
	fetch_ask_log(p, member, bound);
}

/* Fits the size and the timeout of requests to the time that an answer of this size has taken. */
static void fetch_adapt(struct paxos *p, size_t size_bytes)
{
	struct fetch *f = &p->fetch;
	const int64_t took_ns = p->now_ns - f->asked_ns;
	const int64_t aim_ns = p->config.lease_ns / 4 + 6 * p->round_trip_ns;

	if (size_bytes <= PAXOS_BULK_BYTES)
		return;
	f->timeout_ns = f->timed_out ? 2 * f->timeout_ns
				     : time_later(3 * took_ns, f->timeout_ns - f->timeout_ns / 4);
	f->timeout_ns = time_earlier(time_later(f->timeout_ns, LEARN_TIMEOUT_NS),
				     LEARN_TIMEOUT_MAX_NS);
	if (f->timed_out || took_ns > aim_ns)
		f->chunk_bytes /= f->chunk_bytes > CHUNK_MIN_BYTES ? 2 : 1;
	else if (took_ns < aim_ns / 2 && f->chunk_bytes < CHUNK_MAX_BYTES &&
		 2 * size_bytes >= f->chunk_bytes)
		f->chunk_bytes *= 2;
}

void fetch_answered(struct paxos *p, uint32_t member, const struct paxos_accepted *entries,
		    uint32_t count, bool helped)
{
	struct fetch *f = &p->fetch;
	size_t size_bytes = 0;

	p->peers[member].avoid_until_ns = 0;
	/* The second answer to a repeated request must not start a second series of requests. */
	if (f->asked && f->asked_log && !helped && count > 0 && entries[0].slot.n < f->asked_slot.n)
		return;
	for (uint32_t i = 0; i < count; i++)
		size_bytes += entries[i].value != NULL ? value_bytes(entries[i].value).size : 0;
	if (f->asked && f->asked_log && f->asked_ns != 0)
		fetch_adapt(p, size_bytes);
	f->timed_out = false;
	if (f->asked_member == member)
		f->asked = false;
	f->avoid_member = helped ? MEMBERS_MAX : member;
	/* After a useless answer a peer that has the log is asked at once, or one for its state. */
	if (helped || fetch_trimmed_at(p, member))
		f->asked_ns = 0;
	fetch_want(p, true);
}

void paxos_snapshot_failed(struct paxos *p, struct replica_id peer)
{
	struct fetch *f = &p->fetch;
	const uint32_t member = place_find(p, peer);

	if (!f->asked || f->asked_log)
		return;
	if (member != MEMBER_NONE)
		f->asked_member = member;
	f->deadline_ns = time_earlier(f->deadline_ns, p->now_ns + p->config.heartbeat_ns);
}

void fetch_notice_lag(struct paxos *p)
{
	struct fetch *f = &p->fetch;

	if (fetch_is_misdirected(p))
		f->asked = false;
	if (f->asked || f->check_due_ns != TIME_NEVER || fetch_pick(p) == MEMBER_NONE)
		return;
	f->check_due_ns = p->now_ns + p->config.heartbeat_ns;
	f->check_chosen = p->durable.chosen;
}

void fetch_tick(struct paxos *p)
{
	struct fetch *f = &p->fetch;

	if (f->asked && p->now_ns >= f->deadline_ns) {
		f->asked = false;
		f->timed_out = f->asked_log;
		f->avoid_member = f->asked_member;
		if (f->asked_log)
			p->peers[f->asked_member].avoid_until_ns = p->now_ns + LEARN_AVOID_NS;
		fetch_want(p, false);
	}
	if (!f->asked && p->now_ns >= f->check_due_ns) {
		f->check_due_ns = TIME_NEVER;
		if (f->check_chosen.n == p->durable.chosen.n)
			fetch_want(p, false);
		else
			fetch_notice_lag(p);
	}
	CHECK(!f->asked || f->deadline_ns > p->now_ns);
}

int64_t fetch_next_tick(const struct paxos *p)
{
	if (p->fetch.asked)
		return p->fetch.deadline_ns;
	return p->fetch.check_due_ns;
}

void paxos_peer_knows(struct paxos *p, int64_t now_ns, struct replica_id peer, struct slot chosen)
{
	uint32_t member = place_find(p, peer);

	p->now_ns = now_ns;
	if (p->role == PAXOS_LOST || p->storage_failed || member == MEMBER_NONE ||
	    member == p->self || chosen.n > SLOT_MAX)
		return;
	if (p->peers[member].chosen.n < chosen.n)
		p->peers[member].chosen = chosen;
	fetch_notice_lag(p);
}
