/*
 * A master whose quorum is too distant for its lease hands over to a replica with a nearer quorum.
 *
 * Each replica tells the others the round trip to its own nearest quorum. The successor's must be
 * at most half as long, so the master does not move when all replicas are equally distant.
 */
#include "engine_internal.h"

/* When all links become slow together, the replicas notice that within two gossips. */
#define MISPLACED_FOR_NS (3 * GOSSIP_EVERY_NS)

/* Returns the willing voter with the nearest quorum, if that is much nearer; otherwise NULL. */
static const struct engine_peer *better_placed(const struct engine *e, int64_t now_ns)
{
	const struct engine_peer *best = NULL;
	int64_t best_ns = e->quorum_round_trip_ns / 2;

	for (uint32_t i = 0; i < e->peer_count; i++) {
		const struct engine_peer *p = &e->peers[i];

		if (p->gossip.quorum_round_trip_ns <= 0 ||
		    p->gossip.quorum_round_trip_ns > best_ns ||
		    paxos_fitness(e->paxos, p->replica, now_ns - 2 * e->config.lease_ns,
				  e->told_applied[0]) != PAXOS_FIT)
			continue;
		best = p;
		best_ns = p->gossip.quorum_round_trip_ns;
	}
	return best;
}

void placement_check(struct engine *e, struct engine_time at)
{
	const bool is_too_far = e->epoch.n != 0 && e->too_far[0] != '\0';
	const struct engine_peer *p = is_too_far ? better_placed(e, at.now_ns) : NULL;
	struct moment moment;

	if (p == NULL || e->misplaced_ns == 0)
		e->misplaced_ns = p != NULL ? at.now_ns : 0;
	if (p == NULL || at.now_ns - e->misplaced_ns < MISPLACED_FOR_NS)
		return;
	engine_note(e, ENGINE_WARNING,
		    "handing mastership over to replica %u: its round trip to a quorum takes %lld "
		    "ms, against %lld ms from this replica",
		    p->replica.n, (long long)(p->gossip.quorum_round_trip_ns / NS_PER_MS),
		    (long long)(e->quorum_round_trip_ns / NS_PER_MS));
	moment = engine_moment(e, at);
	e->epoch.n = 0;
	if (e->master != NULL)
		master_end(e->master, &moment);
	e->yields_to = p->replica;
}
