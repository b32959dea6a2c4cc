/*
 * trends: the rates and latencies of the last ten minutes, for the graphs of the status page.
 *
 * Each point is the difference between two snapshots, so requests pay nothing for it. The points
 * are recorded even while no page is open, because an operator opens it after an incident.
 */
#ifndef CHUBBY_WEB_TRENDS_H
#define CHUBBY_WEB_TRENDS_H

#include "base/time.h"
#include "web/web.h"

#define TRENDS_INTERVAL_NS (5 * NS_PER_S)
#define TRENDS_POINTS 120

struct trend_latency {
	uint64_t count;
	int64_t mean_ns;
	int64_t p99_ns; /* an upper bound of the 99th percentile */
};

struct trend_point {
	int64_t began_ns, ended_ns;
	uint64_t requests, entries;
	struct trend_latency commit, log_sync;
};

/* A zeroed struct is empty. */
struct trends {
	struct trend_totals {
		int64_t at_ns;
		uint64_t requests, entries;
		struct histogram commit, log_sync;
	} last;
	uint64_t count; /* of all points so far; `points` is a ring with the newest ones */
	struct trend_point points[TRENDS_POINTS];
};

/* Adds a point if an interval has passed since the last one. */
void trends_observe(struct trends *t, const struct web_snapshot *s);
/* Adds an array of the points, the oldest first. False: the buffer is full. */
bool trends_add_json(const struct trends *t, int64_t now_ns, struct buffer *b);

#endif
