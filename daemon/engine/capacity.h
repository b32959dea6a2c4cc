/*
 * capacity: how large a state the replicas can hold (docs/sizing.md).
 *
 * Each replica converts its own limits into a capacity, and gossips the result. The master proposes
 * the largest capacity that a quorum of the reachable voters supports. Safety does not depend on
 * any of this: entries are checked against the capacity in the replicated state.
 */
#ifndef CHUBBY_ENGINE_CAPACITY_H
#define CHUBBY_ENGINE_CAPACITY_H

#include "wire/message.h"

/* `disk_bytes` is the free space plus the replica's own files. `backups` is the number of scheduled
 * backups that must fit into it. */
struct wire_resources capacity_of_replica(uint64_t memory_bytes, uint64_t disk_bytes,
					  uint32_t backups);
/* Takes each voter's capacity, or 0 where it is not known. Returns the largest one that a majority
 * supports, or 0 if no majority is known. */
uint64_t capacity_of_quorum(const uint64_t *voters_bytes, uint32_t count);

#endif
