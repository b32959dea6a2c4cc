/*
 * distance: the round trip to one peer, measured with the gossip of both sides.
 *
 * Each gossip has the time at which it was sent. The peer's next gossip returns that time, plus the
 * time for which the peer has kept it. So the measurement costs no message, and works without a
 * master. The result is the shortest round trip of the last few seconds: a busy or stopped process
 * answers late, but is not far away.
 */
#ifndef CHUBBY_ENGINE_DISTANCE_H
#define CHUBBY_ENGINE_DISTANCE_H

#include "codec/codec.h"

#define DISTANCE_PERIODS 6

struct distance {
	int64_t their_sent_ns; /* in the peer's newest gossip; 0: there is none */
	int64_t heard_ns;      /* when that gossip arrived */
	int64_t period_ns;     /* when the newest period began */
	uint32_t period_count;
	int64_t shortest_ns[DISTANCE_PERIODS]; /* of each period, the newest first */
};

/* Fills in the times of a gossip to this peer. */
void distance_tell(const struct distance *d, int64_t now_ns, struct codec_gossip *g);
/* Takes the times in a gossip of this peer. `started_ns` is the start of this process. */
void distance_heard(struct distance *d, int64_t started_ns, int64_t now_ns,
		    const struct codec_gossip *g);
/* Returns 0 while there is no measurement, as with a peer of an earlier version. */
int64_t distance_round_trip_ns(const struct distance *d);
/* Returns whether the round trip was measured for long enough to report it as a problem. */
bool distance_is_steady(const struct distance *d);

/* Returns the longest round trip over which a master keeps its lease although one heartbeat is
 * late. */
int64_t distance_limit_ns(int64_t lease_ns, int64_t heartbeat_ns);
/* Returns the lease that the manual advises for this round trip. */
int64_t distance_lease_ns(int64_t round_trip_ns, int64_t heartbeat_ns);

#endif
