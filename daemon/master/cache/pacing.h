/*
 * pacing: keeps a burst of large changes from delaying the locks of other sessions.
 *
 * The log commits in order, so a lock request waits for all bytes that were proposed before it.
 * Only a limited amount of large changes may therefore be undecided. Further ones wait in the list
 * of changes.c, which keeps the order within each session and lets other sessions pass.
 */
#ifndef CHUBBY_MASTER_PACING_H
#define CHUBBY_MASTER_PACING_H

#include <stdbool.h>
#include <stddef.h>

#define PACING_UNDECIDED_MAX_BYTES ((size_t)768 << 10)
/* Beyond this, large changes are refused until there is room. */
#define PACING_WAITING_MAX_BYTES ((size_t)32 << 20)
#define PACING_LARGE_BYTES ((size_t)2 << 10)
/* A session that sends one change at a time causes no burst, unless the change is this large. */
#define PACING_LARGE_ALONE_BYTES ((size_t)16 << 10)

struct pacing {
	size_t undecided_bytes; /* of large changes that are proposed */
	size_t waiting_bytes;   /* of large changes that arrived during a burst */
};

static inline bool pacing_is_large(size_t size_bytes, bool is_alone)
{
	return size_bytes >= (is_alone ? PACING_LARGE_ALONE_BYTES : PACING_LARGE_BYTES);
}

static inline bool pacing_is_full(const struct pacing *p)
{
	return p->undecided_bytes >= PACING_UNDECIDED_MAX_BYTES;
}

/* Returns whether a large change that arrives now must queue behind earlier ones. */
static inline bool pacing_is_busy(const struct pacing *p)
{
	return pacing_is_full(p) || p->waiting_bytes > 0;
}

#endif
