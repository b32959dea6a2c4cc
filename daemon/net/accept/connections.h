/*
 * connections: the connections of clients that gRPC was given, and who the client of each is.
 *
 * gRPC names such a connection by its descriptor, "fd:N". A call may be looked at when its
 * connection is closed already, so numbers go round: a long time passes before one is used again,
 * and no call is taken for that of a later connection. Any thread may call these functions.
 */
#ifndef CHUBBY_NET_CONNECTIONS_H
#define CHUBBY_NET_CONNECTIONS_H

#include "tls/tls.h"

#include <grpc/grpc.h>

struct connections;

struct connections *connections_new(void);
void connections_free(struct connections *c); /* NULL is allowed */

/* Gives gRPC a socket, which it takes, under a new number. Returns that; -1: no descriptors are
 * left, and the socket is closed. */
int connections_give(struct connections *c, grpc_server *server, int fd,
		     struct client_identity *identity);
/* Does the same under the number that the socket has. That is faster, for clients that all are
 * anonymous. */
void connections_give_plain(struct connections *c, grpc_server *server, int fd,
			    struct client_identity *identity);

/* Gives the client of a connection another identity, if it still has `before`. `now` is NULL when
 * the connection is to be forgotten. */
void connections_identify(struct connections *c, int number, const struct client_identity *before,
			  struct client_identity *now);
/* Grows whenever a client has got another identity. */
uint32_t connections_changes(const struct connections *c);
/* Finds a client by gRPC's name for its connection, whose number is returned too, or -1. The caller
 * gives up the reference. NULL: the connection is not known any more. */
struct client_identity *connections_find(struct connections *c, const char *name, int *ret_number);

#endif
