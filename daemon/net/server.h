/* server: the two servers, of clients and of peers, and their methods. */
#ifndef CHUBBY_NET_SERVER_H
#define CHUBBY_NET_SERVER_H

#include "base/names.h"
#include "net/accept/listener_watch.h"
#include "net/queue/queue.h"
#include "net/peers/peer_tls.h"
#include "net/accept/accept.h"

struct server {
	grpc_server *grpc;
	/* Owned; one of them listens for clients, over TLS or in plain text. Both are NULL for
	 * peers: gRPC listens. */
	struct tls_acceptor *tls;
	struct plain_acceptor *plain;
	int port;
	uint32_t watch_count;
	struct listener_watch watches[NAMES_PLACES_MAX]; /* one for each address of gRPC's */
	bool started, stopping, stopped;
	struct op stopped_op;
};

MUST_USE enum error server_open(struct net *n, const struct net_config *config, char **ret_trouble);
void server_start(struct net *n);
/* Accepts nothing further. NULL, and a server that was stopped before, are fine. */
void server_stop(struct net *n, struct server *s);
void server_cancel_calls(struct net *n);
void server_free(struct net *n);

/* Looks whether gRPC still listens, and emits NET_LISTENER_FAILED if not: nothing else would say
 * so. Returns when to look again. */
int64_t server_watch(struct net *n, int64_t now_ns);
/* Says when the replica's thread takes its next event at the latest. The plain acceptor sees by
 * this whether the thread gets a processor in time. */
void server_expect_event(const struct net *n, int64_t at_ns);
/* Fills in what concerns clients over TLS. */
void server_count_tls(const struct net *n, struct net_counters *counters);

/* listen.c: listens on every address that the host of host:port has. `purpose` says for whom, in
 * the sentence that the caller frees. INVALID_ARGUMENT, UNAVAILABLE. */
MUST_USE enum error server_listen(struct net *n, struct server *s, const char *purpose,
				  const char *address, bool beyond_loopback, char **ret_trouble);

/* ---- methods of clients --------------------------------------------------------------------- */

/*
 * How calls of clients come in: one way for all unary methods, and one for each kind of stream.
 * gRPC keeps room in each connection for every method that is registered (160 bytes): only the
 * streams are.
 */
enum method_use { METHOD_UNARY, METHOD_SESSION, METHOD_SESSIONS, METHOD_USES };

struct method {
	enum method_use use;
	void *registration; /* NULL for METHOD_UNARY */
	uint32_t owed;      /* receives to be armed again */
};

/* Arms the method again: now, or in the next turn when the budget is spent. */
void method_rearm(struct net *n, struct method *m);
void server_turn(struct net *n);
bool server_needs_turn(const struct net *n);

/* An argument of gRPC. */
grpc_arg net_arg(const char *key, int value);

#endif
