/*
 * Both sides of the lease (docs/design.md, 3; test/model/lease.c).
 *
 * As an acceptor: when this replica answers an accept or heartbeat, it is bound to the ballot's
 * owner for the whole time L from receipt, on its own clock. After a restart it does not know which
 * replica it was bound to, but only for how long at most: the stored restart wait. A grant that
 * still runs always belongs to the owner of the highest promise, since another owner is promised
 * only after the grant is over.
 *
 * As a master: the lease runs from when the oldest message of the majority was *sent*, shortened by
 * the drift factor. The sequence number of a message is its sending time, so each answer says which
 * message it proves.
 *
 * A message names two lengths. The answer waits until the restart wait covers the configured lease,
 * `lease_ns`. The longer `wanted_ns` (timescale.c) is only granted once the restart wait already
 * covers it, so a slow disk never delays a renewal. The answer states the granted length. Replicas
 * of release 0.5 know neither field, and always grant the configured lease.
 */
#include "paxos_internal.h"

bool ballot_same_owner(struct ballot a, struct ballot b)
{
	return replica_equal(a.replica, b.replica) &&
	       incarnation_equal(a.incarnation, b.incarnation);
}

/*
 * Returns how long this acceptor is still barred from promising or accepting `ballot`; 0: it is
 * free. The owner of the grant may always raise its own ballot. Then it has given up the old one,
 * or has died, and in both cases no replica reads under the old lease.
 */
int64_t lease_bar_ns(const struct paxos *p, struct ballot ballot)
{
	int64_t bar_ns = 0;

	if (p->grant_until_ns > p->now_ns && !ballot_same_owner(p->grant_ballot, ballot))
		bar_ns = p->grant_until_ns - p->now_ns;
	if (p->restart_until_ns > p->now_ns && !ballot_same_owner(p->durable.promised, ballot) &&
	    p->restart_until_ns - p->now_ns > bar_ns)
		bar_ns = p->restart_until_ns - p->now_ns;
	CHECK(bar_ns >= 0);
	return bar_ns;
}

/* ---- the restart wait ----------------------------------------------------------------------- */

static void restart_wait_store(struct paxos *p, int64_t wait_ns)
{
	p->durable.longest_lease_ns = wait_ns;
	p->restart_wait.durable_ns = time_earlier(p->restart_wait.durable_ns, wait_ns);
	p->restart_wait.write = write_touch(p);
}

void lease_persisted(struct paxos *p)
{
	if (p->persisted >= p->restart_wait.write)
		p->restart_wait.durable_ns = p->durable.longest_lease_ns;
}

void lease_note_longest(struct paxos *p, int64_t lease_ns)
{
	CHECK(lease_ns > 0 && lease_ns <= LEASE_MAX_NS);
	if (lease_ns > p->durable.longest_lease_ns) {
		restart_wait_store(p, lease_ns);
		(void)write_promise(p);
	} else if (lease_ns > p->restart_wait.durable_ns &&
		   p->promise_write < p->restart_wait.write) {
		p->promise_write = p->restart_wait.write;
	}
}

/* The wait must cover every outstanding grant, also those from before the last restart. */
static void restart_wait_follow(struct paxos *p, int64_t wanted_ns)
{
	const int64_t bound_until_ns = time_later(p->grant_until_ns, p->restart_until_ns);

	if (wanted_ns > p->durable.longest_lease_ns ||
	    (wanted_ns < p->durable.longest_lease_ns && bound_until_ns <= p->now_ns + wanted_ns))
		restart_wait_store(p, wanted_ns);
}

void lease_may_be_forgotten(struct paxos *p, int64_t since_ns, int64_t lease_ns)
{
	p->restart_until_ns = time_later(p->restart_until_ns,
					 since_ns + time_earlier(lease_ns, LEASE_MAX_NS));
}

/* ---- the acceptor --------------------------------------------------------------------------- */

int64_t lease_grant(struct paxos *p, struct ballot ballot, int64_t lease_ns, int64_t wanted_ns)
{
	CHECK(ballot_equal(ballot, p->durable.promised));
	CHECK(p->role != PAXOS_UNVETTED && p->role != PAXOS_LOST);

	wanted_ns = time_earlier(time_later(wanted_ns, lease_ns), LEASE_MAX_NS);
	lease_note_longest(p, lease_ns);
	restart_wait_follow(p, wanted_ns);
	/* A master's grant to itself need not survive a restart, which also ends its lease. */
	if (p->role != PAXOS_MASTER)
		wanted_ns = time_earlier(wanted_ns, p->restart_wait.durable_ns);

	const int64_t granted_ns = time_later(lease_ns, wanted_ns);
	int64_t until_ns = p->now_ns + granted_ns;

	if (ballot_same_owner(p->grant_ballot, ballot) && p->grant_until_ns > until_ns)
		until_ns = p->grant_until_ns;
	p->grant_ballot = ballot;
	p->grant_until_ns = until_ns;
	return granted_ns;
}

/* ---- the master ----------------------------------------------------------------------------- */

void lease_ask(const struct paxos *p, struct paxos_message *m)
{
	m->lease_ns = p->config.lease_ns;
	m->wanted_ns = paxos_lease_ns(p) > m->lease_ns ? paxos_lease_ns(p) : 0;
	m->sequence = (uint64_t)p->master.sent_ns;
}

/* Returns the latest of the times that a majority of the voters has reached. */
static int64_t majority_reached(const struct paxos *p, const int64_t by_place_ns[MEMBERS_MAX])
{
	const uint32_t majority = membership_majority(&p->history.now);
	int64_t sorted_ns[MEMBERS_MAX] = {0};
	uint32_t count = 0;

	for (uint32_t i = 0; i < p->places.count; i++) {
		if (!membership_votes(p, i))
			continue;
		uint32_t at = count++;
		while (at > 0 && sorted_ns[at - 1] < by_place_ns[i]) {
			sorted_ns[at] = sorted_ns[at - 1];
			at--;
		}
		sorted_ns[at] = by_place_ns[i];
	}
	return count < majority ? LEASE_NONE : sorted_ns[majority - 1];
}

int64_t lease_computed(const struct paxos *p)
{
	int64_t until_ns[MEMBERS_MAX];

	for (uint32_t i = 0; i < p->places.count; i++)
		until_ns[i] = p->peers[i].leased_until_ns;
	return time_earlier(majority_reached(p, until_ns), p->peers[p->self].leased_until_ns);
}

static void lease_count(struct paxos *p, uint32_t member, int64_t sent_ns, int64_t granted_ns)
{
	struct peer *peer = &p->peers[member];

	peer->leased_until_ns = time_later(peer->leased_until_ns,
					   lease_end(sent_ns, granted_ns, p->config.drift_ppm));
}

void lease_renew_own(struct paxos *p)
{
	lease_count(p, p->self, p->now_ns,
		    lease_grant(p, p->master.ballot, p->config.lease_ns, paxos_lease_ns(p)));
}

/* Tells the timescale how long the lease had to last until this confirmation. */
static void confirmation_note(struct paxos *p)
{
	const int64_t before_ns = p->master.confirmed_ns;
	int64_t sent_ns[MEMBERS_MAX];

	for (uint32_t i = 0; i < p->places.count; i++)
		sent_ns[i] = i == p->self ? p->master.sent_ns : p->peers[i].acked_sent_ns;
	p->master.confirmed_ns = majority_reached(p, sent_ns);
	/* The first answers may have waited for disks, which a longer lease does not help with. */
	if (before_ns != LEASE_NONE && p->master.confirmed_ns > before_ns)
		timescale_answered(p, p->now_ns - before_ns);
}

void lease_refresh(struct paxos *p)
{
	CHECK(p->role == PAXOS_MASTER);
	if (p->master.leaving)
		return;
	confirmation_note(p);
	p->master.lease_until_ns = lease_computed(p);
	/* Our own acceptor is one of the majority, and never bound for less time than this master
	 * counts on. */
	CHECK(p->master.lease_until_ns <= p->grant_until_ns);
}

bool lease_acknowledged(struct paxos *p, uint32_t from, const struct paxos_message *m)
{
	const int64_t granted_ns = m->lease_ns > 0 ? time_earlier(m->lease_ns, LEASE_MAX_NS)
						   : p->config.lease_ns;

	CHECK(p->role == PAXOS_MASTER);
	if (m->sequence > (uint64_t)INT64_MAX)
		return false;
	int64_t sent_ns = (int64_t)m->sequence;
	if (sent_ns < p->master.elected_ns || sent_ns > p->master.sent_ns) {
		output_note_minor(p,
				  "replica %u acknowledges a message that was never sent; ignored",
				  (unsigned)member_id(p, from).n);
		return false;
	}
	if (p->peers[from].acked_sent_ns < sent_ns) {
		p->peers[from].acked_sent_ns = sent_ns;
		flow_answered(&p->peers[from].flow, sent_ns);
		lease_count(p, from, sent_ns, granted_ns);
		lease_refresh(p);
	}
	return true;
}
