/*
 * resources: measures the memory and disk space that this replica may use (engine/capacity.h).
 *
 *   resources.c     repeats the measurements on other threads, for which nothing ever waits
 *   memory_limit.c  reads cgroups, resource limits and the size of physical memory
 *
 * The backup directory has a thread of its own, because it may be on a server that hangs.
 */
#ifndef CHUBBY_REPLICA_RESOURCES_H
#define CHUBBY_REPLICA_RESOURCES_H

#include "config/config.h"
#include "store/store.h"
#include "wire/message.h"

#define RESOURCES_DISK_SAMPLES 3

struct resources {
	struct wire_resources latest; /* the result */

	struct resource_probe *machine, *backups; /* shared with their threads; NULL: none runs */
	int64_t machine_due_ns, backups_due_ns;
	uint32_t sharers; /* replicas on this machine */
	uint64_t disk_bytes[RESOURCES_DISK_SAMPLES];
	uint32_t next_sample;
	/* Scheduled backups on the data volume: how many need room, and their current size. */
	uint32_t backup_count;
	uint64_t backup_bytes;
};

/* Takes the first measurement, and blocks for it. */
void resources_init(struct resources *r, const struct config *config);
/* Collects finished measurements, and starts those that are due. Never blocks. */
void resources_turn(struct resources *r, const struct config *config,
		    const struct store_identity *identity, int64_t now_ns);
void resources_release(struct resources *r);

#endif
