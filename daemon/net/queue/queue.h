/*
 * What all files of net/ share: gRPC's queue, and the event at hand.
 *
 * Operations. Whatever is given to gRPC carries a `struct op` as its tag. When the completion
 * comes, `done` runs on the replica's thread and emits at most one event. `outstanding` counts what
 * is under way: the queue may be shut down only at zero. An object goes back to its pool when its
 * last batch is done, never before.
 *
 *   net.c             takes completions and turns them into events; begins and ends everything
 *   posts.c           what other threads post, and how they wake the replica's thread
 *   server.c          the two servers, their methods, and the budget for arming; listen.c
 *   listener_watch.c  finds out whether gRPC still listens
 *   payload.c         bytes in and out, and refusals as statuses
 *   abseil.c          the library with gRPC's mutexes
 *
 *   clients.c         who calls, and what each client keeps here
 *   call.c            unary calls of clients: two completions each (arrived, answered)
 *   stream.c          Session and Sessions streams of clients
 *   lane.c            what the replica knows as a stream, and the calls in its envelopes
 *   id_table.c        ids of calls and streams
 *   probe.c           health and reflection, as every gRPC server has them
 *   connections.c     connections that gRPC was given, and whose they are
 *   plain_acceptor.c  connections of clients in plain text; the layer tls has the others
 *   local.c           connections by a UNIX socket, which local_count.c counts
 *
 *   peers.c           which peers there are, and where each is dialled
 * link.c streams that this replica opens to peers: an Exchange and a Bulk link for each
 *   inbound.c         streams that peers opened
 *   resolver.c        looks up where a peer is
 *   peer_trouble.c    why a peer is not reached, for the log
 *   joined_frame.c    which frames for a peer may be put together
 *   peer_tls.c        TLS between replicas; refused_handshakes.c
 *   certificates.c    what operators learn of the certificates
 */
#ifndef CHUBBY_NET_NET_INTERNAL_H
#define CHUBBY_NET_NET_INTERNAL_H

#include "base/check.h"
#include "base/clock.h"
#include "base/log_limit.h"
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
	bool listener_failed; /* the replica was told */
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

	/* Each of these belongs to one file, or to those of one header. */
	struct posts *posts;
	struct server *client_server, *peer_server;
	struct methods *methods;
	struct unary_calls *unary;
	struct streams *streams;
	struct probes *probes;
	struct client_usage *usages; /* each is owned by its calls and streams */
	struct connections *connections;
	struct local *local; /* NULL: no UNIX socket */
	struct peers *peers;
	struct tls_ports *tls;
};

/* Returns the event that net_next() will return; at most one for each completion. */
struct net_event *net_emit(struct net *n, enum net_event_kind kind);
/* Starts a batch. gRPC refuses only what is wrong in this program. */
void net_batch(struct net *n, grpc_call *call, const grpc_op *ops, size_t count, struct op *op);

/* ---- posts.c -------------------------------------------------------------------------------- */

/* Needs n->queue. */
struct posts *posts_new(struct net *n);
void posts_free(struct posts *p);
/* Makes the replica's thread look at what has changed. Any thread. */
void net_wake(struct net *n);
/* Whether the operation is that of net_wake(). */
bool posts_own(const struct posts *p, const struct op *op);
/* Emits the next item that was posted; false: there is none. */
bool posts_emit(struct net *n);
/* Drops what was posted and not taken. True: a wake-up is still under way. */
bool posts_drop(struct net *n);

/* ---- abseil.c ------------------------------------------------------------------------------- */

/* To be called before gRPC begins. Elsewhere than on Debian there is nothing to do. */
void abseil_detect_no_deadlocks(void);

#endif
