/*
 * flow: flow control for the values that a master sends to one peer.
 *
 * A replica has two connections to each peer. The control connection carries heartbeats, so only a
 * few kilobytes of small commands may be in flight on it. All other values use the bulk connection,
 * within a window. The window shrinks when values queue up in the network, and grows when they do
 * not.
 *
 * Both connections deliver in order and lose nothing until they break. A bulk transfer therefore
 * counts as lost only when a later one is acknowledged, or when a slow link would have finished it.
 * The master also starts afresh when a peer that discarded accepts takes them again (lead.c).
 *
 * All zero is the state of a new connection.
 */
#ifndef CHUBBY_PAXOS_FLOW_H
#define CHUBBY_PAXOS_FLOW_H

#include "base/ids.h"
#include "base/time.h"

#include <stddef.h>

#define FLOW_WINDOW_MIN_BYTES ((size_t)64 << 10)
#define FLOW_WINDOW_MAX_BYTES ((size_t)6 << 20)
/* A larger command may not fit into one packet with its accept. Behind a wrong MTU it would block
 * the control connection, and cost the master its lease. */
#define FLOW_PACKET_BYTES ((size_t)512)
#define FLOW_TRANSFERS_MAX 32u

/* The delays on the path to the peer. */
struct flow_path {
	int64_t round_trip_ns;
	int64_t write_ns; /* the peer writes a value before it acknowledges it */
	int64_t queue_ns; /* queueing delay that heartbeats can afford */
};

/* Accepts on the bulk connection that are acknowledged together. */
struct flow_transfer {
	struct slot lowest, highest;
	struct slot last; /* the slot that was sent last */
	int64_t sent_ns;  /* of that slot */
	size_t size_bytes;
};

struct flow {
	/* Bytes on the control connection, the older part first, and when each part ended. */
	size_t control_bytes[2];
	int64_t control_ns[2];

	struct flow_transfer transfers[FLOW_TRANSFERS_MAX]; /* the oldest first */
	uint32_t count;
	size_t bulk_bytes;
	size_t window_bytes; /* 0: the initial window */
	int64_t moved_ns;    /* when the oldest transfer became the oldest */
	int64_t shrunk_ns;   /* when the window was last reduced */
	uint32_t backoff;    /* doublings of the timeout */
	bool is_suspect;     /* a transfer timed out, and none was acknowledged since */
};

enum flow_route { FLOW_CONTROL, FLOW_BULK, FLOW_FULL };

/* Returns how long so many bytes take over the slowest supported link. */
int64_t flow_transfer_ns(size_t size_bytes);
size_t flow_window_bytes(const struct flow *f);
/*
 * Resets the state for a new master that must send so many bytes before it can serve. Each doubling
 * of the window would cost a disk write. The window therefore starts with room for these bytes, up
 * to what 100 Mbit/s carry during one write.
 */
void flow_start(struct flow *f, int64_t now_ns, size_t recovered_bytes, int64_t write_ns);

/* Selects the connection for a value of so many commands. */
enum flow_route flow_route(const struct flow *f, int64_t round_trip_ns, size_t size_bytes,
			   uint32_t commands);
void flow_sent(struct flow *f, int64_t now_ns, enum flow_route route, struct slot slot,
	       size_t size_bytes);
/* Notes that the peer answered a message that was sent at that time. */
void flow_answered(struct flow *f, int64_t sent_ns);
/* Notes that the peer accepted the slot that was sent at that time. */
void flow_accepted(struct flow *f, const struct flow_path *path, int64_t now_ns, struct slot slot,
		   int64_t sent_ns);
/* Counts all transfers as lost if the oldest one has timed out. */
void flow_expire(struct flow *f, const struct flow_path *path, int64_t now_ns);

/* Returns whether the slot may still be in transit on the bulk connection. */
bool flow_carries(const struct flow *f, struct slot slot);
/* Returns the lowest slot that the peer can expect on the bulk connection; 0: none. */
struct slot flow_expected(const struct flow *f);

#endif
