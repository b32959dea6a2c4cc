/* reclaim: returns the memory and the log space that the replica no longer needs. */
#ifndef CHUBBY_REPLICA_RECLAIM_H
#define CHUBBY_REPLICA_RECLAIM_H

#include "engine/engine.h"
#include "store/store.h"
#include "support/heap.h"

/* All zero is the state at the start. */
struct reclaim {
	int64_t check_at_ns;
	struct heap heap;
};

/* Called in every turn of the loop. */
void reclaim_turn(struct reclaim *r, struct engine *engine, struct store *store, int64_t now_ns);

#endif
