/*
 * pacing: keeps a burst of large changes from delaying the locks of other sessions.
 *
 * The log commits in order, so a lock request waits for all bytes that were proposed before it.
 * Only a limited amount of large changes may therefore be undecided. Further ones wait in the list
 * of changes.c, which keeps the order within each session and lets other sessions pass. They also
 * wait there when they exceed the rate that the log can retain (engine/retention.c).
 */
#ifndef CHUBBY_MASTER_PACING_H
#define CHUBBY_MASTER_PACING_H

#include "base/time.h"

#include <stdbool.h>
#include <stddef.h>

/* The limit, unless the window of the log is larger. */
#define PACING_UNDECIDED_MAX_BYTES ((size_t)768 << 10)
/* Beyond this, large changes are refused until there is room. */
#define PACING_WAITING_MAX_BYTES ((size_t)32 << 20)
/* The changes of gateways count separately, so they cannot cause refusals of other clients. */
#define PACING_GUESTS_MAX_BYTES ((size_t)64 << 20)
#define PACING_LARGE_BYTES ((size_t)2 << 10)
/* A session that sends one change at a time causes no burst, unless the change is this large, or
 * such changes of many sessions add up to the second size. */
#define PACING_LARGE_ALONE_BYTES ((size_t)16 << 10)
#define PACING_PASSING_MAX_BYTES ((size_t)256 << 10)
/* Changes may be ahead of the rate by this much time. */
#define PACING_BURST_NS (100 * NS_PER_MS)

struct pacing {
	uint64_t bytes_per_s;   /* master_set_log_rate() */
	int64_t ready_ns;       /* when the rate allows the next large change */
	size_t window_bytes;    /* master_set_log_window() */
	int64_t window_ns;      /* when it was set */
	size_t passing_bytes;   /* of undecided medium changes that came alone */
	size_t undecided_bytes; /* of large changes that are proposed */
	size_t waiting_bytes;   /* of large changes that arrived during a burst */
	size_t guest_bytes;     /* the part of them that gateways have sent */
};

static inline bool pacing_is_large(const struct pacing *p, size_t size_bytes, bool is_alone)
{
	const bool may_pass = is_alone && p->passing_bytes < PACING_PASSING_MAX_BYTES;

	return size_bytes >= (may_pass ? PACING_LARGE_ALONE_BYTES : PACING_LARGE_BYTES);
}

static inline bool pacing_is_full(const struct pacing *p)
{
	return p->undecided_bytes >= PACING_UNDECIDED_MAX_BYTES &&
	       p->undecided_bytes >= p->window_bytes;
}

/* Returns whether a large change that arrives now must queue behind earlier ones. */
static inline bool pacing_is_busy(const struct pacing *p, int64_t now_ns)
{
	return pacing_is_full(p) || p->waiting_bytes > 0 || p->ready_ns > now_ns;
}

/* The second half of the room is reserved for guests that have no change waiting. */
static inline bool pacing_admits_guest(const struct pacing *p, bool has_waiting)
{
	return p->guest_bytes < PACING_GUESTS_MAX_BYTES / (has_waiting ? 2 : 1);
}

/* Counts a large change against the rate. */
static inline void pacing_charge(struct pacing *p, int64_t now_ns, size_t size_bytes)
{
	if (p->bytes_per_s != 0 && size_bytes != 0)
		p->ready_ns = time_later(p->ready_ns, now_ns - PACING_BURST_NS) +
			      (int64_t)(size_bytes * (uint64_t)NS_PER_S / p->bytes_per_s);
}

/* Forgets the window of an earlier burst, since the bandwidth may have changed. */
static inline void pacing_expire(struct pacing *p, int64_t now_ns)
{
	if (p->undecided_bytes == 0 && now_ns - p->window_ns > NS_PER_S)
		p->window_bytes = 0;
}

#endif
