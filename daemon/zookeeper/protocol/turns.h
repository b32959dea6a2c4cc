/*
 * Decides whose call to the cell begins next, so that bulk traffic delays neither lease renewals
 * nor the small requests of other clients (G11).
 *
 * Small calls stay in the list ZK_IN_LINE, which is served round-robin. Large reads, large writes
 * and new sessions each move to a lane (flow/lane.h). The list and the lanes take turns.
 */
#ifndef CHUBBY_ZOOKEEPER_TURNS_H
#define CHUBBY_ZOOKEEPER_TURNS_H

#include "zookeeper/protocol/flow/lane.h"

#include "wire/message.h"

#define ZK_READER_BUCKETS 256

enum zk_lane_kind {
	ZK_LANE_READS,
	ZK_LANE_WRITES,
	ZK_LANE_SESSIONS,
	ZK_LANE_MODEST_READS, /* these pass ZK_LANE_READS while that lane waits for memory */
	ZK_LANE_COUNT
};

/* A client's part of the scheduler. */
struct zk_turn {
	bool is_prepaid; /* its resynchronization was also charged for the next request */
	struct zk_lane_place place;
	struct zk_turn *prev, *next, **bucket; /* `bucket` is set while its read can be shared */
	size_t peak_bytes;  /* the size of its largest recent reply, which decays */
	size_t large_bytes; /* the same for replies that needed a second attempt */
};

struct zk_turns {
	struct zk_lane lanes[ZK_LANE_COUNT];
	uint32_t next;     /* the lane whose turn it is; ZK_LANE_COUNT: the small calls */
	size_t mean_bytes; /* of recent replies to clients that had not been reading in bulk */
	struct zk_turn
		*readers[ZK_READER_BUCKETS]; /* in the lane of reads, by a hash of the path */
};

struct zookeeper;
struct zookeeper_client;
struct zk_request;

/* Queues the client for the call of `q`, its next request. */
void zk_turn_join(struct zookeeper_client *c, struct zk_request *q);
bool zk_turn_is_waiting(const struct zookeeper_client *c);
void zk_turn_leave(struct zookeeper_client *c);
/* Returns the client whose call may begin, or NULL. The client stays queued. */
struct zookeeper_client *zk_turn_first(struct zookeeper *z);
/* Takes that client out of its queue, and charges its call. */
void zk_turn_take(struct zookeeper_client *c, struct zk_request *q);
/* Returns a queued client whose next request is the same read as `q`, or NULL. */
struct zookeeper_client *zk_turn_same_read(struct zookeeper *z, const struct zk_request *q);
/* Ends the charge of a call, and learns from the size of its reply. */
void zk_turn_answered(struct zookeeper *z, struct zk_request *q, const struct reply *r);
void zk_turns_release(struct zk_turns *turns);

#endif
