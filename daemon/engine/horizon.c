/*
 * Tells any replica how far it must apply the log to have every acknowledged write, like the read
 * index of Raft.
 *
 * Only a master that serves under its lease knows that slot. Its gossip may have waited in a queue
 * for any length of time, so the time of arrival proves nothing. The echo of this replica's own
 * clock (distance.h) does: the gossip was not sent long before that time. test/model/horizon.c
 * checks this rule.
 */
#include "engine_internal.h"

/* The echo contains the time for which the peer has held it, so a fast clock puts it ahead. A
 * master gives no horizon with an echo that it has held for longer, which bounds that error. An
 * echo that is further ahead comes from before the last boot. */
#define ECHO_HELD_MAX_NS (4 * GOSSIP_EVERY_NS)
#define ECHO_AHEAD_MAX_NS (400 * NS_PER_MS)

void horizon_tell(const struct engine *e, const struct engine_peer *p, int64_t now_ns,
		  struct codec_gossip *g)
{
	g->serves = engine_serves(e, now_ns) && now_ns - p->distance.heard_ns <= ECHO_HELD_MAX_NS;
	g->tells_serves = true;
}

static bool was_sent_since(const struct engine_peer *p, int64_t since_ns)
{
	const int64_t echo_ns = p->gossip.echo_ns;

	return echo_ns >= since_ns + ECHO_AHEAD_MAX_NS &&
	       echo_ns <= p->distance.heard_ns + ECHO_AHEAD_MAX_NS;
}

/* Release 0.5 does not report its lease, so this replica must at least follow that master. */
static bool was_serving(const struct engine *e, const struct engine_peer *p, int64_t now_ns)
{
	if (p->gossip.tells_serves)
		return p->gossip.serves;
	return p->gossip.state == WIRE_REPLICA_MASTER &&
	       replica_equal(paxos_leader(e->paxos, now_ns), p->replica);
}

bool engine_horizon(const struct engine *e, int64_t since_ns, int64_t now_ns, struct slot *ret_slot)
{
	if (engine_serves(e, now_ns)) {
		*ret_slot = paxos_chosen(e->paxos);
		return true;
	}
	for (uint32_t i = 0; i < e->peer_count; i++) {
		const struct engine_peer *p = &e->peers[i];

		if (was_sent_since(p, since_ns) && was_serving(e, p, now_ns)) {
			*ret_slot = (struct slot){p->gossip.chosen};
			return true;
		}
	}
	return false;
}
