#include "zookeeper/protocol/zookeeper_internal.h"

/* A client that has read none of its pending output for this long is stalled. */
#define STALLED_NS NS_PER_S
/* Below the limit a client gets more time, since a slow link drains its socket in bursts. */
#define STUCK_NS (5 * NS_PER_S)

void zk_client_count(struct zookeeper_client *c)
{
	size_t bytes = c->in.capacity + c->out.capacity + c->request_bytes + c->watch_bytes;

	if (c->reader != NULL)
		bytes += c->reader->held.capacity;
	/* The host is about to free a client that has ended. */
	if (c->end != ZOOKEEPER_END_NONE)
		bytes = 0;
	c->z->figures->buffered_bytes += (uint64_t)bytes - c->counted_bytes;
	c->counted_bytes = bytes;
	bytes = c->end == ZOOKEEPER_END_NONE && c->out.size > 0 ? c->out.capacity : 0;
	c->z->memory.output_bytes += bytes - c->output_bytes;
	c->output_bytes = bytes;
}

/* A buffer grows by doubling, so it can take twice the size of the answer. */
void zk_memory_reserve(struct zookeeper *z, struct zk_request *q)
{
	q->reserved_bytes = 2 * q->room_bytes;
	z->memory.reserved_bytes += q->reserved_bytes;
}

void zk_memory_unreserve(struct zookeeper *z, struct zk_request *q)
{
	z->memory.reserved_bytes -= q->reserved_bytes;
	q->reserved_bytes = 0;
}

/* Answers may take some eighths of what watches and requests leave. The rest is for the read that
 * begins last, with all who share it. Watches do not drain, so they never stop all reads. */
static bool answers_fit(const struct zookeeper *z, uint64_t eighths)
{
	const uint64_t max_bytes = z->config.buffered_max_bytes;
	const uint64_t answer_bytes = (uint64_t)z->memory.output_bytes + z->memory.reserved_bytes;
	const uint64_t other_bytes = z->figures->buffered_bytes - z->memory.output_bytes;

	return answer_bytes <= max_bytes / 16 ||
	       answer_bytes / eighths * 8 + other_bytes <= max_bytes;
}

bool zk_memory_admits_read(const struct zookeeper *z)
{
	return answers_fit(z, 6);
}

bool zk_memory_admits_modest_read(const struct zookeeper *z)
{
	return answers_fit(z, 7);
}

static bool lane_has_waiters(const struct zookeeper *z, enum zk_lane_kind kind)
{
	return timers_next(&z->turns.lanes[kind].waiting) != INT64_MAX;
}

/* Output that waits for a renewal (G8) is not the fault of the client. */
static bool is_stalled(const struct zookeeper_client *c)
{
	return c->counted_bytes > 0 && c->out.size > 0 && c->waits_ns == TIME_NEVER &&
	       c->z->now_ns - c->moved_ns >= STALLED_NS;
}

/* Stalled clients go first, so that many small ones cannot displace a healthy large one. */
static bool is_evicted_before(const struct zookeeper_client *a, const struct zookeeper_client *b)
{
	return is_stalled(a) != is_stalled(b) ? is_stalled(a) : a->counted_bytes > b->counted_bytes;
}

/* Ends all of them: those that were spared would keep the memory at the level that delays reads. */
static void stuck_clients_end(struct zookeeper *z)
{
	z->memory.sweep_ns = z->now_ns + STALLED_NS;
	for (struct zk_link *l = z->lists[ZK_ALL]; l != NULL; l = l->next) {
		if (is_stalled(l->client) && z->now_ns - l->client->moved_ns >= STUCK_NS)
			zk_client_end(l->client, ZOOKEEPER_END_UNREAD,
				      bytes_of_text("other clients wait for the gateway's memory, "
						    "and it does not read"));
	}
}

void zk_clients_fit(struct zookeeper *z)
{
	const bool reads_wait = lane_has_waiters(z, ZK_LANE_READS) ||
				lane_has_waiters(z, ZK_LANE_MODEST_READS) ||
				z->snapshots.waiting != NULL;

	z->memory.delays_reads = reads_wait && !zk_memory_admits_read(z);
	if (z->memory.delays_reads && z->now_ns >= z->memory.sweep_ns)
		stuck_clients_end(z);
	while (z->figures->buffered_bytes > z->config.buffered_max_bytes) {
		struct zookeeper_client *victim = zk_list_first(z, ZK_ALL);
		const char *why;

		for (struct zk_link *l = z->lists[ZK_ALL]; l != NULL; l = l->next) {
			if (is_evicted_before(l->client, victim))
				victim = l->client;
		}
		CHECK(victim != NULL && victim->counted_bytes > 0);
		why = is_stalled(victim)
			      ? "the gateway's memory for clients is full, and it does not read"
			      : "the gateway's memory for clients is full, and it has most";
		zk_client_end(victim, ZOOKEEPER_END_UNREAD, bytes_of_text(why));
	}
}

int64_t zk_memory_next_tick(const struct zookeeper *z)
{
	if (!z->memory.delays_reads)
		return TIME_NEVER;
	return zk_memory_admits_read(z) ? z->now_ns : z->memory.sweep_ns;
}
