/*
 * spare_time: gives new connections only the time that established sessions leave.
 *
 * The replica's thread reports its load, and each thread that accepts clients paces its work by
 * that report. A minimum rate applies under any load, so that an operator can still connect and
 * every queue drains. The callers supply the time.
 */
#ifndef CHUBBY_SUPPORT_SPARE_TIME_H
#define CHUBBY_SUPPORT_SPARE_TIME_H

#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>

/* Written by the replica's thread, and read by any thread. Zeroed storage reports no load. */
struct loop_load {
	atomic_bool is_busy; /* the thread has a backlog of events, or takes part in an election */
	/* The thread takes its next event by this time, unless it is starved of CPU; 0: unknown. */
	atomic_llong due_ns;
};

/* Belongs to one accepting thread, which sets the first two fields and zeroes the others. */
struct spare_time {
	const struct loop_load *load; /* borrowed */
	int64_t every_ns;             /* the interval between steps at the minimum rate */
	int64_t stepped_ns;
	int64_t woken_late_ns; /* this thread's own recent scheduling delay */
};

/* Returns whether the replica's thread keeps up with its work. */
bool spare_time_exists(const struct spare_time *s, int64_t now_ns);
/* Returns whether the caller may take another step. */
bool spare_time_allows(const struct spare_time *s, int64_t now_ns);
/* Records a step. */
void spare_time_take(struct spare_time *s, int64_t now_ns);
/* Records by how much a timed wait of the calling thread overran. */
void spare_time_woken(struct spare_time *s, int64_t late_ns);

#endif
