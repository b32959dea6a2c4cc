#include "engine/capacity.h"

#include "engine_internal.h"

/* Memory for the program, SQLite's caches and the queues of fixed size. */
#define MEMORY_FIXED_BYTES (UINT64_C(192) << 20)
/* The rest holds the state with its reserve twice, while a snapshot is verified or a large save is
 * written, and the buffers that grow with the memory limit. */
#define MEMORY_PER_BYTE 4
/* The log may take one of this many parts of the disk. */
#define DISK_LOG_PARTS 4
/* Disk space for the state's write-ahead log and for small files. */
#define DISK_FIXED_BYTES (UINT64_C(16) << 20)
/* state.db, and the temporary copy for a snapshot or a backup. */
#define DISK_COPIES 2
/* The size of one copy relative to the usage, in the worst case: SQLite gives a row of just over
 * 1,000 bytes an overflow page of 4 KiB. Most states are a third of this size. */
#define DISK_COPY_PERCENT 360

/* Subtracts a fixed need, but at most half, so that a very small replica remains usable. */
static uint64_t without(uint64_t bytes, uint64_t fixed_bytes)
{
	return bytes / 2 > fixed_bytes ? bytes - fixed_bytes : bytes / 2;
}

static uint64_t at_least_minimum(uint64_t bytes)
{
	return bytes > CELL_CAPACITY_MIN_BYTES ? bytes : CELL_CAPACITY_MIN_BYTES;
}

struct wire_resources capacity_of_replica(uint64_t memory_bytes, uint64_t disk_bytes,
					  uint32_t backups)
{
	const uint64_t states_bytes = without(memory_bytes, MEMORY_FIXED_BYTES);
	const uint64_t copies_bytes = without(disk_bytes - disk_bytes / DISK_LOG_PARTS,
					      DISK_FIXED_BYTES);
	const uint64_t copy_bytes = copies_bytes / (DISK_COPIES + (uint64_t)backups);

	return (struct wire_resources){
		.memory_limit_bytes = memory_bytes,
		.disk_limit_bytes = disk_bytes,
		.memory_capacity_bytes = at_least_minimum(states_bytes / MEMORY_PER_BYTE),
		.disk_capacity_bytes = at_least_minimum(copy_bytes / DISK_COPY_PERCENT * 100),
	};
}

uint64_t capacity_of_quorum(const uint64_t *voters_bytes, uint32_t count)
{
	uint64_t best_bytes = 0;

	for (uint32_t i = 0; i < count; i++) {
		uint32_t supporters = 0;

		for (uint32_t k = 0; k < count; k++)
			supporters += voters_bytes[k] >= voters_bytes[i];
		if (supporters > count / 2 && voters_bytes[i] > best_bytes)
			best_bytes = voters_bytes[i];
	}
	return best_bytes;
}

void engine_resources_set(struct engine *e, const struct wire_resources *resources)
{
	e->resources = *resources;
}

/* An absent voter counts for nothing, since the cell must keep running on the others. */
static uint64_t capacity_of_voter(struct engine *e, int64_t now_ns, struct replica_id replica)
{
	const struct engine_peer *p = engine_peer(e, replica);

	if (replica_equal(replica, e->config.self))
		return wire_resources_capacity(&e->resources);
	if (p == NULL || !engine_peer_is_alive(p, now_ns) || p->gossip.state == WIRE_REPLICA_LOST ||
	    p->gossip.state == WIRE_REPLICA_FAILED)
		return 0;
	return wire_resources_capacity(&p->gossip.resources);
}

void capacity_update(struct engine *e, int64_t now_ns)
{
	const struct paxos_membership *members = &e->member_list.history.now;
	uint64_t voters_bytes[MEMBERS_MAX] = {0}, capacity_bytes;
	uint32_t count = 0;

	for (uint32_t i = 0; i < members->count; i++) {
		if (members->members[i].voting)
			voters_bytes[count++] = capacity_of_voter(e, now_ns,
								  members->members[i].replica);
	}
	capacity_bytes = capacity_of_quorum(voters_bytes, count);
	if (e->master != NULL && capacity_bytes != 0)
		master_set_capacity(e->master, capacity_bytes);
}
