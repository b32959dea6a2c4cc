/*
 * connection: one client's connection over TLS. Bytes pass between two sockets: that of the client,
 * and the plain one whose other end gRPC has. All of it belongs to the acceptor's thread.
 *
 *   HANDSHAKE --> OPEN --> CLOSING --> closed
 *       +-------------------^
 */
#ifndef CHUBBY_TLS_CONNECTION_H
#define CHUBBY_TLS_CONNECTION_H

#include "base/os/place.h"
#include "tls/context.h"
#include "tls/throttle.h"
#include "tls/window_updates.h"

enum connection_state { CONNECTION_HANDSHAKE = 1, CONNECTION_OPEN, CONNECTION_CLOSING };

/* The queues in which connections wait for a turn. All but QUEUE_OPEN get only spare time. */
enum connection_queue {
	QUEUE_NONE,
	QUEUE_OPEN,       /* established connections */
	QUEUE_UNVERIFIED, /* established connections whose certificates must be verified again */
	QUEUE_OTHERS,     /* handshakes, and connections that are closing */
	QUEUES
};

struct connection_socket {
	int fd; /* -1: none */
	bool readable, writable;
	bool ending; /* nothing more will come */
	struct tls_connection *connection;
};

struct tls_connection {
	enum connection_state state;
	char address[PLACE_TEXT_BYTES]; /* of the client */
	struct connection_socket client, plain;
	int number;                        /* from opened(), while `identity` is set */
	struct client_identity *identity;  /* owned; NULL before the handshake is over */
	struct client_identity *presented; /* owned; the verdict inside the handshake, or NULL */
	X509 *authority;      /* owned; of the latest verdict; NULL: the client was refused */
	uint32_t authorities; /* the value of a->authorities for which that verdict holds */

	SSL *ssl; /* NULL before its first turn */
	struct tls_wire wire;
	bool answered;                     /* this end's part of the handshake was done */
	struct buffer to_client, to_plain; /* what that side did not take yet */
	size_t to_client_sent, to_plain_sent;
	struct buffer received; /* not decrypted yet, since the client is over its rate */
	bool pending;           /* there is something of that, or in `ssl` */

	struct throttle *throttle; /* while the handshake lasts, that of the address */
	struct frame_scan scan;
	uint32_t free_frames, free_resets; /* so many more are not counted */
	bool many_calls; /* there were several in the last piece: the next one is to be small */
	struct window_updates updates;

	int64_t until_ns; /* when it is closed, unless it is open */
	bool all_sent;    /* closing: the client has everything */

	struct tls_connection *prev, *next; /* in a->connections[state] */
	enum connection_queue queue;
	struct tls_connection *queue_prev, *queue_next; /* in a->queues[queue] */
	bool delayed; /* in throttle->delayed: nothing is read from the client */
	struct tls_connection *delayed_prev, *delayed_next;
};

/* Begins with a socket that was accepted, which it takes. */
void tls_connection_new(struct tls_acceptor *a, int fd, const struct names_place *client);
void tls_connection_free(struct tls_acceptor *a, struct tls_connection *c);
/* Asks epoll for events of the socket, or again after a change of `writable`. */
void connection_socket_watch(struct tls_acceptor *a, struct connection_socket *s, int operation);

void tls_connection_enqueue(struct tls_acceptor *a, struct tls_connection *c,
			    enum connection_queue queue);
void tls_connection_unqueue(struct tls_acceptor *a, struct tls_connection *c);
/* Gives it a turn soon, if there is something to do. */
void tls_connection_wake(struct tls_acceptor *a, struct tls_connection *c);
void tls_connection_set_state(struct tls_acceptor *a, struct tls_connection *c,
			      enum connection_state state);

/* Passes on one piece in each direction. If there is more, the connection gets another turn. It may
 * be gone afterwards. */
void tls_connection_turn(struct tls_acceptor *a, struct tls_connection *c, int64_t now_ns);
/* Closes a connection whose time is over, unless it waits for this thread. */
void tls_connection_time_out(struct tls_acceptor *a, struct tls_connection *c, int64_t now_ns);

#endif
