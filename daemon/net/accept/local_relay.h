/*
 * local_relay: a thread that copies bytes between the UNIX sockets of clients and socket pairs.
 *
 * It exists only if gRPC names connections by address (connections.h). gRPC then cannot tell the
 * sockets of local clients apart, and a client could take the address of another connection.
 */
#ifndef CHUBBY_NET_LOCAL_RELAY_H
#define CHUBBY_NET_LOCAL_RELAY_H

struct local_relay;

/* Starts the thread. */
struct local_relay *local_relay_new(void);
/* Takes two non-blocking sockets. When either ends, both are closed. Any thread. */
void local_relay_add(struct local_relay *r, int client_fd, int server_fd);
/* Copies what is ready, for a second at most, and closes all sockets. NULL is allowed. */
void local_relay_free(struct local_relay *r);

#endif
