/*
 * retention: keeps the log within reach of replicas that are behind.
 *
 * On a small volume, a writer of large files could replace the whole retained log in a fraction of
 * a second. Every follower that paused would need a snapshot, and that snapshot would be outdated
 * before it was installed. The master therefore limits the rate of large writes in proportion to
 * the log that it can retain. Safety does not depend on any of this.
 */
#ifndef CHUBBY_ENGINE_RETENTION_H
#define CHUBBY_ENGINE_RETENTION_H

#include "engine/engine.h"

/* All zero is the state at the start. */
struct retention {
	int64_t slow_until_ns; /* a peer is probably fetching or installing a snapshot */
};

/* Returns the slot up to which no other member needs this replica's log, as far as it has heard. */
struct slot engine_replicated_slot(const struct engine *e);
/* Sets the rate for a volume that can retain so much log. Call it several times per second. */
void retention_pace(struct retention *r, struct engine *e, int64_t now_ns, uint64_t room_bytes);

#endif
