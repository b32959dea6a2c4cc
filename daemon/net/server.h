/*
 * server: the two servers, of clients and of peers.
 *
 *   net.c     takes completions and turns them into events; begins and ends everything
 *   server.c  creates and stops the servers; listen.c makes them listen
 */
#ifndef CHUBBY_NET_SERVER_H
#define CHUBBY_NET_SERVER_H

#include "net/accept/accept.h"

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
 * the message that the caller frees. INVALID_ARGUMENT, UNAVAILABLE. */
MUST_USE enum error server_listen(struct net *n, struct server *s, const char *purpose,
				  const char *address, bool beyond_loopback, char **ret_trouble);

#endif
