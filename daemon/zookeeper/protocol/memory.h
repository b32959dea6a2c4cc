/*
 * The memory for all clients. Every reader gets its own copy of an answer, so a herd can need more
 * than there is. Its reads then wait until earlier answers have been sent (G14). Clients are
 * evicted only if they stop reading, or if the limit is exceeded in spite of that.
 */
#ifndef CHUBBY_ZOOKEEPER_MEMORY_H
#define CHUBBY_ZOOKEEPER_MEMORY_H

#include "zookeeper/protocol/zookeeper.h"

struct zk_request;

struct zk_memory {
	size_t output_bytes, reserved_bytes; /* the sums of all clients and requests */
	bool delays_reads;                   /* the last run left large reads waiting for memory */
	int64_t sweep_ns; /* the earliest time of the next search for clients that do not read */
};

/* Brings the client's share of the memory up to date. */
void zk_client_count(struct zookeeper_client *c);
/* Reserves memory for the answer to a large read, from the start of its call to the end. */
void zk_memory_reserve(struct zookeeper *z, struct zk_request *q);
void zk_memory_unreserve(struct zookeeper *z, struct zk_request *q);
/* Whether another large read may begin. */
bool zk_memory_admits_read(const struct zookeeper *z);
/* The same for a read of ZK_LANE_MODEST_READS, which may use more of the memory. */
bool zk_memory_admits_modest_read(const struct zookeeper *z);
void zk_clients_fit(struct zookeeper *z);
int64_t zk_memory_next_tick(const struct zookeeper *z);

#endif
