#include "engine/distance.h"

#include <string.h>

/* A little less than the time between two gossips. Those that a stopped process reads at once fall
 * into one period. */
#define PERIOD_NS (400 * NS_PER_MS)
/* TCP needs a round trip and its timeout to repair a lost packet: the lease must outlast that. */
#define LEASE_ROUND_TRIPS 4
#define LEASE_STEP_NS (100 * NS_PER_MS)

void distance_tell(const struct distance *d, int64_t now_ns, struct codec_gossip *g)
{
	g->sent_ns = now_ns;
	g->echo_ns = d->their_sent_ns != 0 ? d->their_sent_ns + (now_ns - d->heard_ns) : 0;
}

static void measured(struct distance *d, int64_t now_ns, int64_t round_trip_ns)
{
	if (d->period_count > 0 && now_ns - d->period_ns < PERIOD_NS) {
		d->shortest_ns[0] = time_earlier(d->shortest_ns[0], round_trip_ns);
		return;
	}
	memmove(d->shortest_ns + 1, d->shortest_ns, sizeof(d->shortest_ns) - sizeof(int64_t));
	d->shortest_ns[0] = round_trip_ns;
	d->period_ns = now_ns;
	if (d->period_count < DISTANCE_PERIODS)
		d->period_count++;
}

void distance_heard(struct distance *d, int64_t started_ns, int64_t now_ns,
		    const struct codec_gossip *g)
{
	d->their_sent_ns = g->sent_ns > 0 && g->sent_ns < INT64_MAX / 2 ? g->sent_ns : 0;
	d->heard_ns = now_ns;
	/* A time before the start is that of a former process. So is one far in the future, since
	 * the clock begins anew with the machine. One that is just ahead comes of a fast peer. */
	if (g->echo_ns != 0 && g->echo_ns >= started_ns && g->echo_ns <= now_ns + PERIOD_NS)
		measured(d, now_ns, g->echo_ns < now_ns ? now_ns - g->echo_ns : 1);
}

int64_t distance_round_trip_ns(const struct distance *d)
{
	int64_t shortest_ns = d->shortest_ns[0];

	for (uint32_t i = 1; i < d->period_count; i++)
		shortest_ns = time_earlier(shortest_ns, d->shortest_ns[i]);
	return shortest_ns;
}

bool distance_is_steady(const struct distance *d)
{
	return d->period_count == DISTANCE_PERIODS;
}

int64_t distance_limit_ns(int64_t lease_ns, int64_t heartbeat_ns)
{
	return lease_ns - 2 * heartbeat_ns;
}

int64_t distance_lease_ns(int64_t round_trip_ns, int64_t heartbeat_ns)
{
	int64_t lease_ns = LEASE_ROUND_TRIPS * round_trip_ns;

	if (lease_ns < round_trip_ns + 3 * heartbeat_ns)
		lease_ns = round_trip_ns + 3 * heartbeat_ns;
	return (lease_ns + LEASE_STEP_NS / 2) / LEASE_STEP_NS * LEASE_STEP_NS;
}
