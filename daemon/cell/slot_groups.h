/* Recognizes the nodes of semaphores and shard groups. */
#ifndef CHUBBY_CELL_SLOT_GROUPS_H
#define CHUBBY_CELL_SLOT_GROUPS_H

#include "cell/cell.h"

enum slot_group { SLOT_GROUP_NONE, SLOT_GROUP_SEMAPHORE, SLOT_GROUP_SHARDS };
/* Recognizes a semaphore or a shard group by the file with its size, even while it is unused. */
enum slot_group cell_slot_group(const struct cell *c, struct bytes directory);
/* Returns the kind of group whose slots have names like the last component of this path. */
enum slot_group slot_group_by_name(struct bytes path);
/* Returns the last component of a path. */
struct bytes path_base_name(struct bytes path);

#endif
