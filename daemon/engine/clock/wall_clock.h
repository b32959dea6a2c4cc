/*
 * wall_clock: the time of day that a master writes into the log.
 *
 * It is that of the replica's own clock, unless most replicas contradict it. Otherwise one clock
 * far ahead would give holds wrong times for ever, and erase the history as too old.
 *
 * A clock is kept as its offset: its time minus that of this replica's monotonic clock. So what a
 * peer has told stays good after the peer has failed, and a step of the own clock shows at once.
 */
#ifndef CHUBBY_ENGINE_WALL_CLOCK_H
#define CHUBBY_ENGINE_WALL_CLOCK_H

#include "base/time.h"

#include <stdbool.h>

/* Smaller differences do not count, since a message may have been under way for seconds. */
#define WALL_CLOCK_TOLERANCE_MS INT64_C(60000)

/* All zero: there are too few peers to overrule the own clock. */
struct wall_clock {
	bool has_majority;
	int64_t least_ms; /* peers that are a majority of the clocks have at least this offset */
	int64_t most_ms;  /* and such a majority has at most this one */
};

/* Takes the offsets of all peers that have told their time, and sorts them. */
void wall_clock_set(struct wall_clock *w, int64_t *offsets_ms, uint32_t count);

static inline int64_t wall_clock_offset_ms(int64_t now_ns, int64_t unix_ms)
{
	return unix_ms - now_ns / NS_PER_MS;
}

/* Returns the time of day, given that of the own clock. */
static inline int64_t wall_clock_read(const struct wall_clock *w, int64_t now_ns,
				      int64_t own_unix_ms)
{
	const int64_t own_ms = wall_clock_offset_ms(now_ns, own_unix_ms);

	if (w->has_majority && own_ms > w->most_ms + WALL_CLOCK_TOLERANCE_MS)
		return own_unix_ms - own_ms + w->most_ms;
	if (w->has_majority && own_ms < w->least_ms - WALL_CLOCK_TOLERANCE_MS)
		return own_unix_ms - own_ms + w->least_ms;
	return own_unix_ms;
}

#endif
