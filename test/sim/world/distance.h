/*
 * distance: where the hosts and apps of a world are. In most seeds all are in one place. In the
 * others they are spread over sites that are up to 300 ms apart in each direction, and the replicas
 * have the lease that the manual advises.
 *
 * A distant cell does everything more slowly. So its run is longer, its faults are rarer, and its
 * checks allow more time, all by one factor: sim_stretched().
 */
#ifndef CHUBBY_TEST_SIM_DISTANCE_H
#define CHUBBY_TEST_SIM_DISTANCE_H

#include "base/ids.h"
#include "base/time.h"

#define SIM_LEASE_NS (400 * NS_PER_MS) /* of masters whose peers are near */
#define SIM_HEARTBEAT_NS (100 * NS_PER_MS)
#define SIM_DISTANCE_MAX_NS (300 * NS_PER_MS)

struct world;

/* One of the two connections from a host to another one. */
struct sim_line {
	int64_t free_ns;      /* when it has sent all that it was given */
	int64_t window_bytes; /* what it sends in a round trip */
};

struct sim_distance {
	uint32_t sites; /* host or app i is at site i % sites */
	/* The way between two sites leads through a centre: this is each one's part of it. */
	int64_t to_centre_ns[MEMBERS_MAX];
	int64_t longest_ns; /* in one direction */
	int64_t lease_ns;
	struct sim_line lines[MEMBERS_MAX][MEMBERS_MAX][2];
};

/* Places the hosts as the options say, or else as the seed decides. */
void sim_distance_draw(struct world *w, uint64_t seed);
/* Returns the time in one direction between two hosts, or an app and a host, by their indexes. */
int64_t sim_distance_ns(const struct world *w, uint32_t a, uint32_t b);
/* Gives a message with so many bytes of values to a connection between two hosts. Returns how long
 * it takes to leave, behind those before it: TCP widens its window slowly, and anew after a
 * pause. */
int64_t sim_line_takes_ns(struct world *w, uint32_t from, uint32_t to, bool is_long,
			  size_t size_bytes);
/* Returns a span of a cell in one place as it is in this world. */
int64_t sim_stretched(const struct world *w, int64_t span_ns);

#endif
