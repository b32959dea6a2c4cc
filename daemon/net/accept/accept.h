/*
 * plain_acceptor: accepts the connections of clients that speak plain text, and gives them to gRPC.
 *
 * A listener of gRPC's own would accept all connections that wait, one after the other, on the
 * replica's thread. When thousands of clients come at once, as after the end of a master, the
 * replicas would not hear each other meanwhile, and elect one master after the other.
 *
 * So a thread of its own accepts them, and gives gRPC a few at a time: the next one when the first
 * call of another has arrived. A client that hung up while it waited costs nothing more. While the
 * replica has no time for clients, hardly any connection gets to gRPC.
 */
#ifndef CHUBBY_NET_PLAIN_ACCEPTOR_H
#define CHUBBY_NET_PLAIN_ACCEPTOR_H

#include <grpc/grpc.h>
#include <stdbool.h>
#include <stdint.h>

struct plain_acceptor;
struct connections;

/* A client that has not sent the beginning of HTTP/2 for so long is cut off. */
#define PLAIN_ACCEPTOR_SILENT_NS (5 * NS_PER_S)

/* `connections` must outlive it. */
struct plain_acceptor *plain_acceptor_new(struct connections *connections);
/* Takes a socket that listens. To be called before plain_acceptor_start(). */
void plain_acceptor_listen(struct plain_acceptor *a, int fd);
void plain_acceptor_start(struct plain_acceptor *a, grpc_server *server);
/* A call came by the connection with that descriptor. Any thread. */
void plain_acceptor_heard(struct plain_acceptor *a, int fd);
/* Says whether the replica has hardly any time for new clients, until the next call. Any thread. */
void plain_acceptor_busy(struct plain_acceptor *a, bool busy);
/* Says when the replica's thread takes its next event at the latest. If it is late, the processors
 * have no time for it, and none for new clients either. Any thread. */
void plain_acceptor_due(struct plain_acceptor *a, int64_t at_ns);
/* Returns since when there have always been connections that wait; 0: there are none. Any thread.
 */
int64_t plain_acceptor_waits_since(const struct plain_acceptor *a);
/* Gives gRPC no further connections: its server may go. */
void plain_acceptor_stop(struct plain_acceptor *a);
/* NULL is allowed. */
void plain_acceptor_free(struct plain_acceptor *a);

#endif
