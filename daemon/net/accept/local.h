/*
 * local: accepts the connections of clients on this machine, by a UNIX socket. The kernel says
 * which user's process each client is, so it needs no certificate. gRPC would not tell that: so a
 * thread of its own accepts the connections, and gives them to gRPC.
 */
#ifndef CHUBBY_NET_LOCAL_H
#define CHUBBY_NET_LOCAL_H

#include "net/queue/queue.h"

/* Listens there. INVALID_ARGUMENT, UNAVAILABLE with a sentence that the caller frees. */
MUST_USE enum error local_open(struct net *n, const char *path, char **ret_trouble);
/* To be called once the clients' server has started. Without a UNIX socket these do nothing. */
void local_start(struct net *n);
/* Takes no further connections, and removes the socket. */
void local_stop(struct net *n);
void local_release(struct net *n);

#endif
