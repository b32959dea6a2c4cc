#include "zookeeper/protocol/flow/lane.h"

/* Past traffic puts a client at most this far behind a newcomer. */
#define DEBT_MAX_BYTES ((int64_t)1 << 20)

void zk_lane_join(struct zk_lane *lane, struct zk_lane_place *place, size_t cost_bytes, void *owner)
{
	int64_t start = lane->virtual_bytes;

	if (place->lane == lane && place->finish.at_ns > start)
		start = time_earlier(place->finish.at_ns, start + DEBT_MAX_BYTES);
	place->lane = lane;
	place->cost_bytes = cost_bytes;
	place->finish.owner = owner;
	timers_set(&lane->waiting, &place->finish, start + (int64_t)cost_bytes);
}

bool zk_lane_is_waiting(const struct zk_lane_place *place)
{
	return place->finish.position != 0;
}

void zk_lane_leave(struct zk_lane_place *place)
{
	timers_cancel(&place->lane->waiting, &place->finish);
}

void *zk_lane_first(const struct zk_lane *lane)
{
	const bool has_room = lane->flight_bytes < ZK_LANE_WINDOW_MIN_BYTES ||
			      lane->flight_bytes < lane->window_bytes;

	return lane->waiting.count > 0 && has_room ? lane->waiting.heap[1]->owner : NULL;
}

struct zk_lane_charge zk_lane_begin(const struct zk_lane_place *place, int64_t now_ns)
{
	struct zk_lane *lane = place->lane;
	const size_t clients = lane->waiting.count + 1;

	/* Rounding up keeps the virtual time moving, so no waiting call starves. */
	lane->virtual_bytes += (int64_t)((place->cost_bytes + clients - 1) / clients);
	lane->flight_bytes += place->cost_bytes;
	return (struct zk_lane_charge){lane, place->cost_bytes, lane->delivered_bytes, now_ns};
}

void zk_lane_end(struct zk_lane_charge *charge, size_t moved_bytes, int64_t now_ns)
{
	struct zk_lane *lane = charge->lane;
	const int64_t took_ns = now_ns - charge->began_ns;
	uint64_t fitting_bytes;

	charge->lane = NULL;
	lane->flight_bytes -= charge->cost_bytes;
	if (moved_bytes == 0)
		return;
	lane->delivered_bytes += moved_bytes;
	/* A short burst says little about a link, so its rate is extrapolated at most fourfold. */
	fitting_bytes = (lane->delivered_bytes - charge->delivered_bytes) * ZK_LANE_DELAY_NS /
			(uint64_t)(took_ns > ZK_LANE_DELAY_NS / 4 ? took_ns : ZK_LANE_DELAY_NS / 4);
	if (fitting_bytes > ZK_LANE_WINDOW_MAX_BYTES)
		fitting_bytes = ZK_LANE_WINDOW_MAX_BYTES;
	/* A quick call may not have filled the link, so only a late one shrinks the window. */
	if (took_ns > ZK_LANE_DELAY_NS || fitting_bytes > lane->window_bytes)
		lane->window_bytes = (size_t)fitting_bytes;
}
