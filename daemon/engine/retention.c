/*
 * Keeps the log within reach of replicas that are behind.
 *
 * On a small volume, a writer of large files could replace the whole retained log in a fraction of
 * a second. Every follower that paused would need a snapshot, and that snapshot would be outdated
 * before it was installed. The master therefore limits the rate of large writes in proportion to
 * the log that it can retain. Safety does not depend on any of this.
 */
#include "engine_internal.h"

/* The retained log covers one second of large writes, or this many during a snapshot. */
#define SNAPSHOT_SECONDS 16
/* A peer is silent while it restarts to install a snapshot. */
#define INSTALL_NS (10 * NS_PER_S)
/* Afterwards it fetches the log that was written meanwhile. */
#define CATCH_UP_NS (1 * NS_PER_S)
#define RATE_MIN_BYTES_PER_S (UINT64_C(512) << 10)

struct slot engine_replicated_slot(const struct engine *e)
{
	struct slot slot = e->applied;

	for (uint32_t i = 0; i < e->peer_count; i++) {
		if (e->peers[i].gossip.chosen < slot.n)
			slot.n = e->peers[i].gossip.chosen;
	}
	return slot;
}

static bool needs_snapshot(const struct engine_peer *p, int64_t now_ns, struct slot trimmed)
{
	return engine_peer_is_alive(p, now_ns) && p->gossip.chosen < trimmed.n &&
	       p->gossip.state != WIRE_REPLICA_LOST && p->gossip.state != WIRE_REPLICA_FAILED;
}

void engine_log_room_set(struct engine *e, int64_t now_ns, uint64_t room_bytes)
{
	const struct slot trimmed = paxos_durable(e->paxos)->trimmed;
	uint64_t rate = room_bytes;

	for (uint32_t i = 0; i < e->peer_count; i++) {
		if (needs_snapshot(&e->peers[i], now_ns, trimmed))
			e->throttled_until_ns = now_ns + INSTALL_NS;
	}
	if (engine_replicated_slot(e).n >= trimmed.n)
		e->throttled_until_ns = time_earlier(e->throttled_until_ns, now_ns + CATCH_UP_NS);
	if (now_ns < e->throttled_until_ns)
		rate /= SNAPSHOT_SECONDS;
	if (e->master != NULL)
		master_set_log_rate(e->master,
				    rate > RATE_MIN_BYTES_PER_S ? rate : RATE_MIN_BYTES_PER_S);
}
