/*
 * budget: how much of its volume the log and the write-ahead logs (WALs) may use.
 *
 * The volume is the free space plus the databases. log.db and its WAL share a quarter of it, or
 * less if the state leaves less. The rest is for state.db and its copies.
 *
 * Log rows are measured by weight: their values plus BUDGET_ROW_BYTES each. Rows of an awkward size
 * fill only half of a page, so the shares leave room for twice the weight that is retained.
 */
#ifndef CHUBBY_STORE_BUDGET_H
#define CHUBBY_STORE_BUDGET_H

#include <stdbool.h>
#include <stdint.h>

#define BUDGET_ROW_BYTES 64

struct disk_usage {
	uint64_t free_bytes;
	uint64_t log_bytes, log_wal_bytes;
	uint64_t state_bytes, state_wal_bytes;
};

struct budget {
	uint64_t keep_bytes; /* weight that is retained for lagging replicas */
	uint64_t most_bytes; /* weight above which trimming comes before snapshots and commits */
	uint64_t save_bytes; /* new weight after which the state is saved */
	/* Lengths at which a writer waits for a checkpoint. */
	int log_wal_frames, state_wal_frames;
};

/* A file system that does not report its free space counts as very large. Blocks. */
struct disk_usage disk_usage_measure(const char *directory);
/* Returns the free space that a copy of the state must leave. */
uint64_t disk_usage_reserve_bytes(const struct disk_usage *u);

struct budget budget_for(const struct disk_usage *u);

#endif
