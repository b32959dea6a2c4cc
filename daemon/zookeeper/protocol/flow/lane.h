/*
 * A lane limits one kind of bulk traffic between the gateway and the cell, and divides it fairly.
 *
 * All calls share one stream, so a lease renewal waits behind every byte that is in flight. A lane
 * therefore has a congestion window: the number of bytes that the cell delivers in
 * ZK_LANE_DELAY_NS. Calls beyond the window wait in the gateway, where others can overtake them.
 * They leave by fair queueing, which gives every client the same number of bytes.
 */
#ifndef CHUBBY_ZOOKEEPER_LANE_H
#define CHUBBY_ZOOKEEPER_LANE_H

#include "base/time.h"
#include "base/timers.h"

#define ZK_LANE_DELAY_NS (150 * NS_PER_MS)
#define ZK_LANE_WINDOW_MIN_BYTES ((size_t)256 << 10)
#define ZK_LANE_WINDOW_MAX_BYTES ((size_t)8 << 20)

/* A zeroed lane is empty, and has the smallest window. */
struct zk_lane {
	struct timers waiting; /* ordered by virtual finish time, which is counted in bytes */
	int64_t virtual_bytes; /* the service that a client that always waits would have had */
	size_t window_bytes, flight_bytes;
	uint64_t delivered_bytes;
};

/* A client's place in the queue of a lane. */
struct zk_lane_place {
	struct zk_lane *lane; /* in which it waits, or waited last */
	struct timer finish;
	size_t cost_bytes;
};

/* A call's part of a window. */
struct zk_lane_charge {
	struct zk_lane *lane; /* NULL: the call is not charged */
	size_t cost_bytes;
	uint64_t delivered_bytes; /* of the lane, when the call began */
	int64_t began_ns;
};

void zk_lane_join(struct zk_lane *lane, struct zk_lane_place *place, size_t cost_bytes,
		  void *owner);
bool zk_lane_is_waiting(const struct zk_lane_place *place);
void zk_lane_leave(struct zk_lane_place *place);
/* Returns the owner of the first place, or NULL if there is none or the window is full. */
void *zk_lane_first(const struct zk_lane *lane);
/* Charges a call whose place has just left the queue. */
struct zk_lane_charge zk_lane_begin(const struct zk_lane_place *place, int64_t now_ns);
/* Ends the charge, and adapts the window. A call that moved no bytes leaves the window alone. */
void zk_lane_end(struct zk_lane_charge *charge, size_t moved_bytes, int64_t now_ns);

#endif
