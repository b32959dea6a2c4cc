/*
 * A master whose oldest open slot makes no progress steps down (test/model/stall.c).
 *
 * Heartbeats are small and need no disk, so a master can keep its lease while no value reaches a
 * quorum, for example behind a wrong MTU. An election interrupts all clients, and helps only if
 * the fault is at this replica. Three rules keep a slow cell from holding a series of them:
 *
 *   - The timeout includes the write time of the voters, and what large values have taken lately.
 *   - A successor that stalls right after its election doubles its predecessor's timeout.
 *   - A master stays if no successor could be elected. It still renews the sessions of holders.
 */
#include "paxos_internal.h"

#define STALL_ROUND_TRIPS 8
#define STALL_WRITES 2
#define STALL_DOUBLINGS_MAX 4u

static const struct tail_entry *stall_oldest(const struct paxos *p)
{
	return p->stall.since_ns == TIME_NEVER ? NULL : tail_peek(p, slot_next(p->durable.chosen));
}

void stall_proposed(struct paxos *p, struct slot slot)
{
	if (slot.n == p->durable.chosen.n + 1)
		p->stall.since_ns = p->now_ns;
}

void stall_chosen(struct paxos *p, const struct value *value)
{
	struct stall *s = &p->stall;
	const bool leads = p->role == PAXOS_MASTER;

	if (leads && s->since_ns != TIME_NEVER && value_bytes(value).size > PAXOS_BULK_BYTES) {
		s->large_ns = time_later(p->now_ns - s->since_ns -
						 STALL_WRITES * disks_slowest_ns(p, 0),
					 s->large_ns - s->large_ns / 4);
		s->large_at_ns = p->now_ns;
	}
	s->since_ns = leads && p->master.next.n > p->durable.chosen.n + 1 ? p->now_ns : TIME_NEVER;
}

struct paxos_stall paxos_stall(const struct paxos *p)
{
	const struct tail_entry *e = stall_oldest(p);
	struct paxos_stall ret = {.since_ns = TIME_NEVER};

	if (e == NULL || !replica_equal(e->ballot.replica, p->config.self))
		return ret;
	ret.since_ns = p->stall.since_ns;
	ret.size_bytes = value_bytes(e->value).size;
	for (uint32_t i = 0; i < p->places.count; i++) {
		if (membership_votes(p, i) && (e->acks & member_bit(i)) == 0)
			ret.awaited[ret.count++] = member_id(p, i);
	}
	return ret;
}

void stall_released(struct stall *s, int64_t now_ns, uint32_t stalls)
{
	s->inherited = stalls < STALL_DOUBLINGS_MAX ? stalls : STALL_DOUBLINGS_MAX;
	s->inherited_ns = now_ns;
}

/* Returns how many masters in a row have stepped down over what seems to be this stall. */
static uint32_t stall_predecessors(const struct paxos *p)
{
	/* Clients resend their requests to a new master within this time after its election. */
	const int64_t within_ns = timescale_patience_ns(p) + STALL_ROUND_TRIPS * p->round_trip_ns +
				  STALL_WRITES * disks_slowest_ns(p, 0) * 2;

	return p->master.elected_ns - p->stall.inherited_ns < PAXOS_ROTATION_NS &&
			       p->stall.since_ns - p->master.elected_ns < within_ns
		       ? p->stall.inherited
		       : 0;
}

static int64_t stall_timeout_ns(const struct paxos *p, const struct tail_entry *e)
{
	int64_t timeout_ns = timescale_patience_ns(p) +
			     flow_transfer_ns(value_bytes(e->value).size) / 2;

	timeout_ns <<= stall_predecessors(p);
	if (p->stall.since_ns - p->stall.large_at_ns < 10 * PAXOS_ROTATION_NS)
		timeout_ns = time_later(timeout_ns, 2 * p->stall.large_ns);
	return timeout_ns + STALL_ROUND_TRIPS * p->round_trip_ns +
	       STALL_WRITES * disks_slowest_ns(p, e->acks);
}

/* A successor needs a quorum without this replica, or else this replica's promise. The promise
 * carries the stalled value, so it only reaches a voter that the value has reached. */
static bool stall_has_successor(const struct paxos *p, const struct tail_entry *e)
{
	const uint32_t others = membership_active(p);

	return membership_quorum(p, others) || (e->acks & others) != 0;
}

bool stall_step_down(struct paxos *p)
{
	const struct tail_entry *e = stall_oldest(p);

	if (e == NULL || p->now_ns - p->stall.since_ns < timescale_patience_ns(p) ||
	    p->now_ns - p->stall.since_ns < stall_timeout_ns(p, e) || !stall_has_successor(p, e))
		return false;
	p->master.stalls = stall_predecessors(p) + 1;
	stall_released(&p->stall, p->now_ns, p->master.stalls);
	election_stand_back(p, PAXOS_ROTATION_NS);
	lead_release(p, "heartbeats are answered, but log entries do not reach a quorum; check the "
			"MTU and the bandwidth of this replica's network");
	return true;
}
