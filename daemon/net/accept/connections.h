/*
 * connections: the connections of clients that gRPC was given, and who the client of each is.
 *
 * gRPC reports a name for the connection of each call, and this table maps that name to the
 * identity. Depending on its version and settings, gRPC uses one of two kinds of name. The daemon
 * finds out which by a test at startup (naming_check.c), and accepts no name of the other kind.
 *
 * A call may be looked at when its connection is closed already, so numbers go round: a long time
 * passes before one is used again, and no call is taken for that of a later connection. Any thread
 * may call these functions.
 */
#ifndef CHUBBY_NET_CONNECTIONS_H
#define CHUBBY_NET_CONNECTIONS_H

#include "net/accept/descriptors.h"
#include "tls/tls.h"

#include <grpc/grpc.h>

enum connection_naming {
	/* "fd:N". */
	NAMING_BY_DESCRIPTOR,
	/* The URI of the other end. A client chooses the address of its own UNIX socket, so only
	 * a socket pair, whose address is chosen here, can carry an identity. */
	NAMING_BY_ADDRESS,
};

struct connections;

/* naming_check.c: makes calls to a temporary server, and returns the naming under which each call
 * has the identity of its own connection. Needs grpc_init(). UNAVAILABLE with a message that the
 * caller frees. */
MUST_USE enum error connection_naming_check(enum connection_naming *ret_naming, char **ret_trouble);

/* `descriptors` counts the connections, and must outlive the table. NULL is allowed. */
struct connections *connections_new(enum connection_naming naming, struct descriptors *descriptors);
void connections_free(struct connections *c); /* NULL is allowed */
enum connection_naming connections_naming(const struct connections *c);

/* Gives gRPC one end of a new socket pair, and the caller the other. Returns the number of gRPC's
 * descriptor; -1: no descriptors are left. */
int connections_give_pair(struct connections *c, grpc_server *server,
			  struct client_identity *identity, int *ret_own_end);
/* Gives gRPC a socket, which it takes, under a new number. Returns that; -1: no descriptors are
 * left, and the socket is closed. Only for NAMING_BY_DESCRIPTOR. */
int connections_give(struct connections *c, grpc_server *server, int fd,
		     struct client_identity *identity);
/* Gives gRPC a TCP socket under the number that it has. The client must be anonymous, and its
 * identity must have the socket's remote address. */
void connections_give_plain(struct connections *c, grpc_server *server, int fd,
			    struct client_identity *identity);

/* Gives the client of a connection another identity, if it still has `before`. `now` is NULL when
 * the connection is to be forgotten. */
void connections_identify(struct connections *c, int number, const struct client_identity *before,
			  struct client_identity *now);
/* Grows whenever a client has got another identity. */
uint32_t connections_changes(const struct connections *c);
/* Returns the number of connections whose clients are known. */
uint32_t connections_count(struct connections *c);
/* Finds the client of a call. The number of its connection is returned too, or -1. The caller gives
 * up the reference. NULL: the connection is not known. */
struct client_identity *connections_find(struct connections *c, grpc_call *call, int *ret_number);

#endif
