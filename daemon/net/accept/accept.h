/*
 * accept: how the connections of clients reach gRPC. The layer tls accepts those over TLS.
 *
 *   plain_acceptor.c  the thread that accepts connections without TLS
 *   local.c           connections by a UNIX socket, which local_count.c counts
 *   local_relay.c     passes those on, if gRPC cannot tell them apart
 *   connections.c     connections that gRPC was given, and whose they are
 *   descriptors.c     keeps those within the limit of open files
 *   naming_check.c    tests at startup that calls are attributed to the right connection
 *   listener_watch.c  finds out whether an old gRPC still listens on the port for peers
 */
#ifndef CHUBBY_NET_ACCEPT_H
#define CHUBBY_NET_ACCEPT_H

#include "base/os/names.h"
#include "net/accept/descriptors.h"
#include "net/accept/listener_watch.h"
#include "net/queue/queue.h"
#include "support/spare_time.h"

struct local;

struct server {
	grpc_server *grpc;
	/* Owned. With TLS, `plain` exists only for a UNIX socket. Both are NULL for peers: gRPC
	 * listens. */
	struct tls_acceptor *tls;
	struct plain_acceptor *plain;
	struct loop_load load;
	int port;
	bool has_identities; /* not all clients are anonymous */
#ifdef GRPC_IS_OLD
	uint32_t watch_count;
	struct listener_watch watches[NAMES_PLACES_MAX]; /* one for each address of gRPC's */
#endif
	bool started, stopping, stopped;
	struct op stopped_op;
};

/* ---- plain_acceptor.c ----------------------------------------------------------------------- */

/* A client that has not sent the beginning of HTTP/2 for so long is cut off. */
#define PLAIN_ACCEPTOR_SILENT_NS (5 * NS_PER_S)

/* All arguments must outlive it. */
struct plain_acceptor *plain_acceptor_new(struct connections *connections,
					  struct descriptors *budget, const struct loop_load *load);
/* Takes a socket that listens. To be called before plain_acceptor_start(). */
void plain_acceptor_listen(struct plain_acceptor *a, int fd);
/* Listens on a UNIX socket, likewise. INVALID_ARGUMENT, UNAVAILABLE with a message that the caller
 * frees. */
MUST_USE enum error plain_acceptor_listen_local(struct plain_acceptor *a, const char *path,
						char **ret_trouble);
void plain_acceptor_start(struct plain_acceptor *a, grpc_server *server);
/* A call came by the connection with that descriptor. Any thread. */
void plain_acceptor_heard(struct plain_acceptor *a, int fd);
/* Returns since when there have always been connections that wait; 0: there are none. Any thread.
 */
int64_t plain_acceptor_waits_since(const struct plain_acceptor *a);
/* Gives gRPC no further connections: its server may go. */
void plain_acceptor_stop(struct plain_acceptor *a);
/* NULL is allowed. */
void plain_acceptor_free(struct plain_acceptor *a);

/* ---- local.c -------------------------------------------------------------------------------- */

/* Listens there; local_close() closes the listener. Errors as of plain_acceptor_listen_local(). */
MUST_USE enum error local_open(const char *path, struct connections *connections,
			       struct local **ret_local, int *ret_listener, char **ret_trouble);
/* Gives gRPC a connection that was accepted, or closes it. */
void local_give(struct local *l, grpc_server *server, int fd);
/* Closes the listener, and removes the socket. Open connections stay. */
void local_close(struct local *l);
/* Frees `l`. Call it after local_close(), when gRPC has closed its connections. NULL is allowed. */
void local_free(struct local *l);

#endif
