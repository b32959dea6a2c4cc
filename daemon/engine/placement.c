/*
 * A slow master hands over to a replica with a faster quorum (test/model/placement.c).
 *
 * A master is slow in one of two ways. Both compare it with what the other replicas report about
 * their own quorums, so the master does not change when all replicas are equally slow.
 *
 *   distant  Even its shortest round trip to a quorum is too long for the configured lease. The
 *            successor's must be at most half as long.
 *   late     It keeps depending on an extended lease, for any reason. The successor's quorum must
 *            have been prompt all that time. Replicas of release 0.6 never report that.
 *
 * Clients can overload whichever replica is master, and each handover then only interrupts them.
 * A handover is therefore suspect if the former master recovers as a follower. The replicas add up
 * their suspect handovers, and back off exponentially above a limit.
 */
#include "engine_internal.h"

/* When all links become slow together, the replicas notice that within two gossips. */
#define DISTANT_FOR_NS (3 * GOSSIP_EVERY_NS)
/* A single pause or a burst of requests is over sooner. */
#define LATE_FOR_NS (10 * NS_PER_S)
/* For this long after a delay, a master counts as late, and a peer does not count as prompt. */
#define DELAY_COUNTS_NS (5 * NS_PER_S)
/* Suspect handovers before the backoff begins. Load is the usual cause of lateness. */
#define DISTANT_LIMIT 3u
#define LATE_LIMIT 1u
#define BACKOFF_NS (300 * NS_PER_S)
#define SUSPECT_MAX 10u

/* ---- what each replica reports -------------------------------------------------------------- */

static int64_t limit_ns(const struct engine *e)
{
	return distance_limit_ns(e->config.lease_ns, e->config.heartbeat_ns);
}

/* A pause that both replicas share does not lengthen a round trip, but it delays the gossip. */
static bool gossip_is_overdue(const struct engine *e, const struct engine_peer *p, int64_t now_ns)
{
	return now_ns - p->distance.heard_ns > GOSSIP_EVERY_NS + limit_ns(e) / 2;
}

void placement_heard(const struct engine *e, struct engine_peer *p, int64_t now_ns)
{
	if (gossip_is_overdue(e, p, now_ns) || p->gossip.echo_ns < now_ns - limit_ns(e))
		p->delayed_ns = now_ns;
}

static bool quorum_is_prompt(const struct engine *e, int64_t now_ns)
{
	uint32_t prompt = 1;

	for (uint32_t i = 0; i < e->peer_count; i++) {
		const struct engine_peer *p = &e->peers[i];
		const struct engine_member *m = member_list_find(&e->member_list, p->replica);

		prompt += m != NULL && m->voting && !gossip_is_overdue(e, p, now_ns) &&
			  now_ns - p->delayed_ns > DELAY_COUNTS_NS;
	}
	return prompt >= membership_majority(&e->member_list.history.now);
}

void placement_tell(const struct engine *e, int64_t now_ns, struct codec_gossip *g)
{
	g->quorum_round_trip_ns = e->quorum_round_trip_ns;
	g->quorum_prompt = quorum_is_prompt(e, now_ns);
	g->suspect_handovers = e->placement.suspect_handovers;
}

/* ---- suspect handovers ---------------------------------------------------------------------- */

static bool cell_has_prompt_master(struct engine *e, int64_t now_ns)
{
	const struct engine_peer *master = engine_peer(e, paxos_leader(e->paxos, now_ns));

	if (paxos_lease_ns(e->paxos) > e->config.lease_ns)
		return false;
	if (e->epoch.n != 0)
		return e->too_far[0] == '\0';
	return master != NULL && !master->gossip.health.too_far;
}

static void suspects_update(struct engine *e, int64_t now_ns)
{
	struct placement *s = &e->placement;

	if ((s->left_as == SLOWNESS_DISTANT && e->too_far[0] == '\0') ||
	    (s->left_as == SLOWNESS_LATE && quorum_is_prompt(e, now_ns))) {
		s->left_as = SLOWNESS_NONE;
		s->suspect_handovers++;
	}
	if (!cell_has_prompt_master(e, now_ns)) {
		s->cell_slow_ns = now_ns;
	} else if (now_ns - s->cell_slow_ns >= PAXOS_ROTATION_NS) {
		s->left_as = SLOWNESS_NONE;
		s->suspect_handovers = 0;
	}
}

static bool backs_off(const struct engine *e, int64_t now_ns, uint32_t limit)
{
	uint64_t count = e->placement.suspect_handovers;

	for (uint32_t i = 0; i < e->peer_count; i++) {
		if (now_ns - e->peers[i].heard_ns < PAXOS_ROTATION_NS)
			count += e->peers[i].gossip.suspect_handovers;
	}
	if (count > SUSPECT_MAX)
		count = SUSPECT_MAX;
	return count >= limit && now_ns - e->placement.followed_ns < BACKOFF_NS << (count - limit);
}

/* ---- the master ----------------------------------------------------------------------------- */

static void applied_sample(struct engine *e, int64_t now_ns)
{
	struct placement *s = &e->placement;

	if (now_ns - s->sampled_ns < paxos_lease_ns(e->paxos))
		return;
	s->applied[0] = s->applied[1];
	s->applied[1] = e->applied;
	s->sampled_ns = now_ns;
}

/* A slow master's knowledge of a follower can be as old as its extended lease. */
static bool is_fit(const struct engine *e, const struct engine_peer *p, int64_t now_ns)
{
	const struct slot sampled = e->placement.applied[0], told = e->told_applied[0];

	return paxos_fitness(e->paxos, p->replica, now_ns - 2 * paxos_lease_ns(e->paxos),
			     sampled.n < told.n ? sampled : told) == PAXOS_FIT;
}

static bool is_better(const struct engine *e, const struct codec_gossip *g, enum slowness slowness)
{
	if (slowness == SLOWNESS_LATE)
		return g->quorum_prompt;
	return g->quorum_round_trip_ns <= e->quorum_round_trip_ns / 2;
}

/* Returns the willing voter with the nearest quorum among the better ones; NULL: there is none. */
static const struct engine_peer *better_placed(const struct engine *e, int64_t now_ns,
					       enum slowness slowness)
{
	const struct engine_peer *best = NULL;

	for (uint32_t i = 0; i < e->peer_count; i++) {
		const struct engine_peer *p = &e->peers[i];
		const int64_t round_trip_ns = p->gossip.quorum_round_trip_ns;

		if (round_trip_ns > 0 && is_better(e, &p->gossip, slowness) &&
		    is_fit(e, p, now_ns) &&
		    (best == NULL || round_trip_ns <= best->gossip.quorum_round_trip_ns))
			best = p;
	}
	return best;
}

static void hand_over(struct engine *e, struct engine_time at, struct replica_id successor,
		      enum slowness slowness)
{
	const struct moment moment = engine_moment(e, at);

	e->epoch.n = 0;
	if (e->master != NULL)
		master_end(e->master, &moment);
	e->yields_to = successor;
	e->placement.left_as = slowness;
}

static void distant_check(struct engine *e, struct engine_time at)
{
	struct placement *s = &e->placement;
	const bool is_too_far = e->epoch.n != 0 && e->too_far[0] != '\0';
	const struct engine_peer *p = is_too_far ? better_placed(e, at.now_ns, SLOWNESS_DISTANT)
						 : NULL;
	/* A report that the others are slow too may still be in transit. */
	const int64_t transit_ns = time_later(e->quorum_round_trip_ns - e->config.lease_ns, 0);

	if (p == NULL || s->distant_since_ns == 0)
		s->distant_since_ns = p != NULL ? at.now_ns : 0;
	if (p == NULL || at.now_ns - s->distant_since_ns < DISTANT_FOR_NS + transit_ns ||
	    backs_off(e, at.now_ns, DISTANT_LIMIT))
		return;
	engine_note(e, ENGINE_WARNING,
		    "handing mastership over to replica %u: its round trip to a quorum takes %lld "
		    "ms, against %lld ms from this replica",
		    p->replica.n, (long long)(p->gossip.quorum_round_trip_ns / NS_PER_MS),
		    (long long)(e->quorum_round_trip_ns / NS_PER_MS));
	hand_over(e, at, p->replica, SLOWNESS_DISTANT);
}

static void late_check(struct engine *e, struct engine_time at)
{
	struct placement *s = &e->placement;
	const int64_t needed_ns = paxos_extension_needed_at(e->paxos);
	/* A fleet that is still returning from the last failover would have to start again. */
	const bool is_late = e->epoch.n != 0 && needed_ns != 0 &&
			     at.now_ns - needed_ns <= DELAY_COUNTS_NS &&
			     !engine_is_settling(e, at.now_ns);
	const struct engine_peer *p = is_late ? better_placed(e, at.now_ns, SLOWNESS_LATE) : NULL;

	if (p == NULL || s->late_since_ns == 0)
		s->late_since_ns = p != NULL ? at.now_ns : 0;
	if (p == NULL || needed_ns - s->late_since_ns < LATE_FOR_NS ||
	    backs_off(e, at.now_ns, LATE_LIMIT))
		return;
	engine_note(e, ENGINE_WARNING,
		    "handing mastership over to replica %u: its quorum answers promptly, while "
		    "this replica needs a lease of %lld ms; check this replica's CPU and network",
		    p->replica.n, (long long)(paxos_lease_ns(e->paxos) / NS_PER_MS));
	hand_over(e, at, p->replica, SLOWNESS_LATE);
}

void placement_check(struct engine *e, struct engine_time at)
{
	if (e->epoch.n == 0)
		e->placement.followed_ns = at.now_ns;
	applied_sample(e, at.now_ns);
	suspects_update(e, at.now_ns);
	distant_check(e, at);
	late_check(e, at);
}
