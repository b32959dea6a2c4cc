/*
 * The timescale: how much slower than usual the replicas currently respond to each other.
 *
 * Replicas that are starved of CPU time answer after the master's lease has expired, so that no
 * master could ever serve. The lease is therefore doubled `doublings` times, up to a cap, and the
 * timeouts that judge a master or a peer grow in proportion:
 *
 *   - The timescale grows when a quorum answers too late, when the lease lapses, and when a
 *     candidacy fails.
 *   - After ten seconds without growth, the master lowers it to what that period has needed.
 *   - Followers adopt the master's timescale, so a successor inherits it.
 *
 * Only availability depends on the timescale. lease.c makes any lease length safe.
 */
#include "paxos_internal.h"

#define DOUBLINGS_MAX 3u
#define DECAY_EVERY_NS (10 * NS_PER_S)
#define PATIENCE_NS (2 * NS_PER_S)
#define RECENT_HEARTBEATS 3

int64_t timescale_longest_lease_ns(const struct paxos_config *config)
{
	return time_later(config->lease_ns,
			  time_earlier(config->lease_ns << DOUBLINGS_MAX, config->lease_cap_ns));
}

int64_t paxos_lease_ns(const struct paxos *p)
{
	return time_earlier(p->config.lease_ns << p->timescale.doublings,
			    timescale_longest_lease_ns(&p->config));
}

int64_t paxos_extension_needed_at(const struct paxos *p)
{
	return p->timescale.needed_at_ns;
}

int64_t paxos_scaled_ns(const struct paxos *p, int64_t timeout_ns)
{
	const int64_t per_mille = paxos_lease_ns(p) * 1000 / p->config.lease_ns;

	return timeout_ns + timeout_ns / 1000 * (per_mille - 1000);
}

/* An accept that was lost is sent again within this time. */
int64_t timescale_patience_ns(const struct paxos *p)
{
	return paxos_scaled_ns(p, time_later(PATIENCE_NS, 4 * p->config.heartbeat_ns));
}

bool timescale_is_recent(const struct paxos *p, int64_t at_ns)
{
	return at_ns >= p->now_ns - paxos_scaled_ns(p, RECENT_HEARTBEATS * p->config.heartbeat_ns);
}

void timescale_begin_period(struct timescale *t, int64_t now_ns)
{
	t->period_ns = now_ns;
	t->slowest_ns = 0;
}

void timescale_double(struct paxos *p)
{
	if (p->timescale.doublings < DOUBLINGS_MAX)
		p->timescale.doublings++;
	timescale_begin_period(&p->timescale, p->now_ns);
}

void timescale_adopt(struct paxos *p, int64_t lease_ns)
{
	p->timescale.doublings = 0;
	while (paxos_lease_ns(p) < time_earlier(lease_ns, timescale_longest_lease_ns(&p->config)))
		timescale_double(p);
}

/* One pause delays many answers, and must count only once. */
void timescale_answered(struct paxos *p, int64_t waited_ns)
{
	struct timescale *t = &p->timescale;

	if (waited_ns > p->config.lease_ns)
		t->needed_at_ns = p->now_ns;
	if (waited_ns <= paxos_lease_ns(p))
		t->slowest_ns = time_later(t->slowest_ns, waited_ns);
	else if (p->now_ns - t->period_ns >= paxos_lease_ns(p))
		timescale_double(p);
}

void timescale_decay(struct paxos *p)
{
	struct timescale *t = &p->timescale;
	/* The shorter lease must still have room for one late heartbeat. */
	const int64_t needed_ns = time_earlier(t->slowest_ns + p->config.heartbeat_ns,
					       paxos_lease_ns(p));

	if (t->doublings == 0 || p->now_ns - t->period_ns < DECAY_EVERY_NS)
		return;
	timescale_adopt(p, needed_ns);
	timescale_begin_period(t, p->now_ns);
}
