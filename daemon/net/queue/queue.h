/*
 * queue: what all folders of net/ share: gRPC's queue, and the event at hand.
 *
 * Operations. Whatever is given to gRPC carries a `struct op` as its tag. When the completion
 * comes, `done` runs on the replica's thread and emits at most one event. `outstanding` counts what
 * is under way: the queue may be shut down only at zero. An object goes back to its pool when its
 * last batch is done, never before.
 *
 *   queue.c     starts batches, and emits events
 *   posts.c     what other threads post, and how they wake the replica's thread
 *   payload.c   bytes in and out, and refusals as statuses
 *   id_table.c  ids of calls and streams
 */
#ifndef CHUBBY_NET_QUEUE_H
#define CHUBBY_NET_QUEUE_H

#include "base/check.h"
#include "base/clock.h"
#include "support/log_limit.h"
#include "base/time.h"
#include "net/queue/id_table.h"
#include "net/net.h"

#include <grpc/grpc.h>
#include <stddef.h>

/* Objects kept for reuse in each pool. */
#define NET_POOL_MAX 1024

#define CONTAINER_OF(pointer, type, member)                                                        \
	((type *)(void *)((char *)(pointer)-offsetof(type, member)))

struct op {
	void (*done)(struct net *n, struct op *op, bool ok);
};

struct net {
	grpc_completion_queue *queue;
	uint64_t outstanding; /* operations under way, apart from those of posts.c */
	bool draining;        /* since net_shutdown_begin() */
	bool closing;         /* since net_close() */
	bool listener_failed; /* the replica was notified */
	struct {
		bool begun, over;
		int64_t end_ns; /* what is left then is cut off */
	} drain;
	int64_t waiting_ns; /* when net_next() began to wait last */
	uint32_t budget;    /* what clients may still do in this turn */

	/* The event that the completion at hand brought, and what it borrows. */
	struct net_event event;
	grpc_byte_buffer *borrowed;
	grpc_slice borrowed_flat;
	struct arena arena;
	struct request request;

	struct buffer scratch; /* replies are encoded here */
	struct id_table calls; /* struct call */
	struct net_counters counters;
	struct log_limit refusals;
	uint64_t unread_bytes;       /* responses that clients have not read */
	uint64_t memory_limit_bytes; /* net_memory_limit_set(); 0: none */
	struct backlog *backlogs;    /* those that have not moved for longest come first */

	/* Each of these belongs to one file, or to those of one header. */
	struct posts *posts;
	struct server *client_server, *peer_server;
	struct methods *methods;
	struct unary_calls *unary;
	struct streams *streams;
	struct probes *probes;
	struct client_usage *usages; /* each is owned by its calls and streams */
	struct principals *principals;
	struct connections *connections;
	struct descriptors *descriptors;
	struct peers *peers;
	struct tls_ports *tls;
};

/* Returns the event that net_next() will return; at most one for each completion. */
struct net_event *net_emit(struct net *n, enum net_event_kind kind);
/* Starts a batch. gRPC refuses only what is wrong in this program. */
void net_batch(struct net *n, grpc_call *call, const grpc_op *ops, size_t count, struct op *op);
/* An argument of gRPC. */
grpc_arg net_arg(const char *key, int value);

/* ---- posts.c -------------------------------------------------------------------------------- */

/* Needs n->queue. `woken` runs on the replica's thread after each wake-up. */
struct posts *posts_new(struct net *n, void (*woken)(struct net *n));
void posts_free(struct posts *p);
/* Makes the replica's thread look at what has changed. Any thread. */
void net_wake(struct net *n);
/* Whether the operation is that of net_wake(). */
bool posts_own(const struct posts *p, const struct op *op);
/* Emits the next item that was posted; false: there is none. */
bool posts_emit(struct net *n);
/* Drops what was posted and not taken. True: a wake-up is still under way. */
bool posts_drop(struct net *n);

#endif
