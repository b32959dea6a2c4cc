/*
 * The fan-out of accepts: which members each accept is sent to first, and which get it later
 * (docs/design.md, 3).
 *
 * A value needs a majority, not all members. So a new accept leaves at once to just enough members
 * for a majority: those that lately made accepts durable fastest, this replica's own disk among
 * them. The others get theirs together, PAXOS_DEFER_NS later at most. By then most of the values
 * are chosen, so these members accept and learn them in one message and one write.
 *
 *   put off --25 ms, 64 slots, 128 KiB, a heartbeat, a hand-over-----> all members have everything
 *           --a first one is late, while the value is not chosen yet-> the same, and that one stays
 *                                                      behind the others until it answers
 *
 * Only the order of sending is decided here. A majority is counted as ever, by which members said
 * that they accepted. As long as no majority is known to be responsive, all members get everything
 * at once.
 */
#include "paxos_internal.h"

/* Size from which accepts are worth a message of their own: half of the initial window. */
#define DEFER_MAX_BYTES ((size_t)128 << 10)

/* A member is late when an answer takes this many times its usual time, and at least LATE_LEAST_NS:
 * below that, pauses of a loaded machine would look like failures. */
#define LATE_FACTOR 4
#define LATE_LEAST_NS (2 * NS_PER_MS)

/* Weight of a new answer in the smoothed time: 1 / 8. */
#define SMOOTHING 8

/* Time for which the selected members stay. After it, only a member that is faster by a quarter
 * takes the place of another one. */
#define CHOICE_LASTS_NS NS_PER_S

/* Greatest lag that late accepts explain. A member that is further behind is busy catching up. */
#define LAG_MAX 256u

static uint32_t fanout_all_members(const struct paxos *p)
{
	return member_bit(p->places.count) - 1;
}

/* Returns the sending time of the oldest accept that a member has not answered; TIME_NEVER:
 * none. */
static int64_t fanout_unanswered_ns(const struct paxos *p, uint32_t member)
{
	return member == p->self ? write_oldest_ns(p) : p->peers[member].unanswered_ns;
}

/* Returns when a member is late with its answer; TIME_NEVER: there is none to wait for. */
static int64_t fanout_late_ns(const struct paxos *p, uint32_t member)
{
	int64_t unanswered_ns = fanout_unanswered_ns(p, member);
	int64_t patience_ns = LATE_FACTOR * p->peers[member].durable_ns;

	if (unanswered_ns == TIME_NEVER)
		return TIME_NEVER;
	return unanswered_ns + (patience_ns < LATE_LEAST_NS ? LATE_LEAST_NS : patience_ns);
}

/* Returns whether an answer is to be expected in the usual time. */
static bool fanout_responsive(const struct paxos *p, uint32_t member)
{
	const struct peer *peer = &p->peers[member];

	if (!membership_votes(p, member) || peer->durable_ns == 0 ||
	    fanout_late_ns(p, member) <= p->now_ns)
		return false;
	return member == p->self || (peer->refused_since_ns == TIME_NEVER &&
				     peer->chosen.n + LAG_MAX >= p->durable.chosen.n);
}

static int64_t fanout_cost_ns(const struct paxos *p, uint32_t member)
{
	int64_t cost_ns = p->peers[member].durable_ns;

	return (p->master.first & member_bit(member)) != 0 ? cost_ns - cost_ns / 4 : cost_ns;
}

/* Selects the fastest responsive members, as many as a majority needs; all members if there are
 * fewer. */
static uint32_t fanout_select(const struct paxos *p)
{
	uint32_t needed = membership_majority(&p->history.now);
	uint32_t chosen = 0;

	while (needed-- > 0) {
		uint32_t best = MEMBER_NONE;
		for (uint32_t i = 0; i < p->places.count; i++) {
			if ((chosen & member_bit(i)) == 0 && fanout_responsive(p, i) &&
			    (best == MEMBER_NONE || fanout_cost_ns(p, i) < fanout_cost_ns(p, best)))
				best = i;
		}
		if (best == MEMBER_NONE)
			return fanout_all_members(p);
		chosen |= member_bit(best);
	}
	CHECK(membership_quorum(p, chosen));
	return chosen;
}

static bool fanout_all_responsive(const struct paxos *p, uint32_t mask)
{
	for (uint32_t i = 0; i < p->places.count; i++) {
		if ((mask & member_bit(i)) != 0 && !fanout_responsive(p, i))
			return false;
	}
	return true;
}

static uint32_t fanout_selected(struct paxos *p)
{
	struct master *m = &p->master;

	if (m->first == 0 || m->first == fanout_all_members(p) ||
	    p->now_ns - m->first_ns >= CHOICE_LASTS_NS || !fanout_all_responsive(p, m->first)) {
		m->first = fanout_select(p);
		m->first_ns = p->now_ns;
	}
	return m->first;
}

/* Sends a member the accepts that it has not got. */
static void fanout_send_rest(struct paxos *p, uint32_t member)
{
	struct master *m = &p->master;
	struct paxos_message *last = NULL;
	struct slot from = p->peers[member].unsent;

	CHECK(member != p->self);
	if (from.n == 0)
		return;
	CHECK(from.n >= m->deferred_from.n && from.n <= m->deferred_through.n);
	for (uint64_t n = from.n; n <= m->deferred_through.n; n++) {
		struct paxos_message *sent = proposer_send_accept(p, (struct slot){n},
								  m->deferred[n % DEFER_MAX_SLOTS],
								  member);

		last = sent != NULL ? sent : last;
	}
	/* Tells once, for all accepts that go together, what others acknowledged. */
	if (last != NULL)
		seen_attach(p, last);
	p->peers[member].unsent = (struct slot){0};
}

void fanout_release(struct paxos *p)
{
	struct master *m = &p->master;

	for (uint32_t i = 0; i < DEFER_MAX_SLOTS; i++) {
		value_unref(m->deferred[i]);
		m->deferred[i] = NULL;
	}
	for (uint32_t i = 0; i < MEMBERS_MAX; i++)
		p->peers[i].unsent = (struct slot){0};
	m->deferred_from = m->deferred_through = (struct slot){0};
	m->deferred_bytes = 0;
	m->deferred_ns = TIME_NEVER;
}

static void fanout_keep(struct paxos *p, struct slot slot, struct value *value)
{
	struct master *m = &p->master;

	CHECK(m->deferred_from.n == 0 || slot.n == m->deferred_through.n + 1);
	if (m->deferred_from.n == 0) {
		m->deferred_from = slot;
		m->deferred_ns = p->now_ns;
	}
	CHECK(m->deferred[slot.n % DEFER_MAX_SLOTS] == NULL);
	m->deferred[slot.n % DEFER_MAX_SLOTS] = value_ref(value);
	m->deferred_through = slot;
	m->deferred_bytes += value_bytes(value).size;
	for (uint32_t i = 0; i < p->places.count; i++) {
		if (i != p->self && p->peers[i].unsent.n == 0)
			p->peers[i].unsent = slot;
	}
}

void fanout_send_all(struct paxos *p)
{
	CHECK(p->role == PAXOS_MASTER);
	if (p->master.deferred_from.n == 0)
		return;
	lead_mark_sent(p);
	for (uint32_t i = 0; i < p->places.count; i++) {
		if (i != p->self)
			fanout_send_rest(p, i);
	}
	fanout_release(p);
}

void fanout_propose(struct paxos *p, struct slot slot, struct value *value)
{
	struct master *m = &p->master;
	uint32_t first = fanout_selected(p);

	CHECK(m->sent_ns == p->now_ns);
	fanout_keep(p, slot, value);
	if (first == fanout_all_members(p) || m->deferred_bytes >= DEFER_MAX_BYTES ||
	    slot.n - m->deferred_from.n + 1 == DEFER_MAX_SLOTS) {
		fanout_send_all(p);
		return;
	}
	for (uint32_t i = 0; i < p->places.count; i++) {
		if (i != p->self && (first & member_bit(i)) != 0)
			fanout_send_rest(p, i);
	}
}

int64_t fanout_due_ns(const struct paxos *p)
{
	const struct master *m = &p->master;

	CHECK(p->role == PAXOS_MASTER);
	if (m->deferred_from.n == 0)
		return TIME_NEVER;
	int64_t due_ns = m->deferred_ns + PAXOS_DEFER_NS;
	if (m->deferred_through.n <= p->durable.chosen.n)
		return due_ns;
	for (uint32_t i = 0; i < p->places.count; i++) {
		if ((m->first & member_bit(i)) != 0)
			due_ns = time_earlier(due_ns, fanout_late_ns(p, i));
	}
	return due_ns;
}

void fanout_sent(struct paxos *p, uint32_t member, struct slot slot)
{
	struct peer *peer = &p->peers[member];

	if (peer->newest_sent.n < slot.n)
		peer->newest_sent = slot;
	if (peer->unanswered_ns == TIME_NEVER)
		peer->unanswered_ns = p->now_ns;
}

void fanout_durable(struct paxos *p, uint32_t member, int64_t sent_ns)
{
	int64_t *smoothed_ns = &p->peers[member].durable_ns;
	int64_t took_ns = p->now_ns > sent_ns ? p->now_ns - sent_ns : 1;

	if (*smoothed_ns == 0)
		*smoothed_ns = took_ns;
	else
		*smoothed_ns += (took_ns - *smoothed_ns) / SMOOTHING;
	CHECK(*smoothed_ns > 0);
}

void fanout_accepted(struct paxos *p, uint32_t member, struct slot slot, int64_t sent_ns)
{
	struct peer *peer = &p->peers[member];

	/* Accepts that left together are measured by the first answer. */
	if (peer->sample_ns < sent_ns) {
		peer->sample_ns = sent_ns;
		fanout_durable(p, member, sent_ns);
	}
	if (slot.n >= peer->newest_sent.n)
		peer->unanswered_ns = TIME_NEVER;
	else if (peer->unanswered_ns < sent_ns)
		peer->unanswered_ns = sent_ns;
}

void fanout_start(struct paxos *p)
{
	CHECK(p->master.deferred_from.n == 0);
	p->master.deferred_ns = TIME_NEVER;
	for (uint32_t i = 0; i < MEMBERS_MAX; i++) {
		struct peer *peer = &p->peers[i];

		peer->durable_ns = 0;
		peer->unanswered_ns = TIME_NEVER;
		peer->sample_ns = LEASE_NONE;
		peer->newest_sent = (struct slot){0};
	}
}
