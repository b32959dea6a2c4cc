/*
 * Reads whose request or result exceeds one message. The master returns them in pages, all at the
 * revision of the first page (master/guests/snapshots.h).
 *
 *            a slot is free          first page            last page
 *   WAITING ───────────────► ASKING ───────────► PAGING ───────────► answered
 *      ▲                                            │
 *      └────────────────────────────────────────────┘
 *                 the master has lost the snapshot
 *
 * The read takes effect at its first page, so its watch is set then. The client's later events are
 * held back until the answer is written, and the answer has the zxid of the first page. The client
 * thus sees the same frames as if the result had arrived in one message (G5, G6, G7).
 *
 * Waiting clients with identical reads share a snapshot. This is linearizable, because all of their
 * requests arrived before its first step was sent.
 */
#ifndef CHUBBY_ZOOKEEPER_SNAPSHOTS_H
#define CHUBBY_ZOOKEEPER_SNAPSHOTS_H

#include "zookeeper/protocol/zookeeper.h"

struct zk_request;

/* A client whose oldest request is a snapshot read. None of its other requests begin meanwhile. */
struct zk_snapshot_reader {
	struct zk_snapshot_reader *prev, *next;
	struct zk_snapshot_reader **list; /* the queue, or the readers of a snapshot */
	struct zookeeper_client *client;
	struct zk_request *request; /* only a resynchronization can be ahead of it */
	uint64_t zxid;              /* of the first page; 0: events are not held back */
	struct buffer held;         /* the kind, zxid and path of each event */
};

struct zk_snapshot {
	uint64_t id; /* 0: the slot is free */
	uint32_t step;
	bool is_asking;
	struct zk_snapshot_reader *readers;
	uint64_t guest, revision;
	uint32_t count, sent_count, received_count;
	struct wire_look_item *items;
	struct znode_view *views; /* their bytes have only sizes until the last page */
	struct arena arena;       /* has the items and the views */
	struct buffer data;       /* the ACL, contents and names of each view in turn */
};

struct zk_snapshots {
	struct zk_snapshot slots[WIRE_SNAPSHOTS_MAX];
	struct zk_snapshot_reader *waiting;
	uint32_t busy_count;
	uint64_t last_id;
};

static inline bool zk_snapshot_is_paging(const struct zk_snapshot_reader *reader)
{
	return reader != NULL && reader->zxid != 0;
}

/* Returns how many of the items fit into one Look. */
uint32_t zk_items_fitting(const struct wire_look_item *items, uint32_t count);
/* Queues the client's oldest request, which is a Look without a call. Its result goes to
 * zk_request_assembled(). */
void zk_snapshot_join(struct zookeeper_client *c, struct zk_request *q);
/* Ends the client's snapshot read, if it has one, and sends its held events. An unanswered request
 * starts again later. */
void zk_snapshot_leave(struct zookeeper_client *c);
/* Makes the calls that are due. */
void zk_snapshots_run(struct zookeeper *z);
/* Takes the reply and returns true if `context` belongs to a snapshot's call. */
bool zk_snapshot_answered(struct zookeeper *z, const void *context, const struct reply *r);
/* Keeps an event for a client that is paging, until its answer is written. */
void zk_snapshot_hold_event(struct zookeeper_client *c, int32_t kind, struct bytes path,
			    int64_t zxid);
/* Frees all snapshots. Their clients must have left. */
void zk_snapshots_release(struct zk_snapshots *all);

#endif
