/* volume: the disk space that a store has, and could still get. Any thread may call this. */
#ifndef CHUBBY_STORE_VOLUME_H
#define CHUBBY_STORE_VOLUME_H

#include <stdbool.h>
#include <stdint.h>

struct store_volume {
	uint64_t free_bytes;
	uint64_t own_bytes; /* databases, snapshots and temporary copies; not damaged files */
};

/* Returns false if the file system does not report its size. Blocks while the disk hangs. */
bool store_volume_measure(const char *directory, struct store_volume *ret_volume);
/* Counts an open copy of the state that has no name any more; negative when it is closed. */
void store_volume_count_unnamed(int64_t bytes);

#endif
