/* reclaim: returns the memory and the log space that the replica no longer needs. */
#ifndef CHUBBY_REPLICA_RECLAIM_H
#define CHUBBY_REPLICA_RECLAIM_H

#include "engine/engine.h"
#include "store/store.h"

/* All zero is the state at the start. */
struct reclaim {
	int64_t check_at_ns;
	uint64_t peak_bytes; /* the highest usage of the cell since memory was last returned */
	int64_t return_at_ns, not_before_ns;
};

/* Called in every turn of the loop. */
void reclaim_turn(struct reclaim *r, struct engine *engine, struct store *store, int64_t now_ns);

#endif
