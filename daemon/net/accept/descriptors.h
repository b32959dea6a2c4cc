/*
 * descriptors: keeps client connections within the process's limit of open files.
 *
 *   |<------------- active connections ------------->|<- margin ->|<- reserve ->|
 *   |<------------------ all client connections ----------------->|
 *
 * The reserve is for peers, files and the web port. A connection is active while it carries a
 * session or a call, and idle otherwise, as a standby connection is. When clients have used their
 * share, idle connections are closed to make room, and new ones wait in the kernel meanwhile.
 *
 * An acceptor cannot tell a newcomer from an operator, or from a holder that reconnects. Newcomers
 * are therefore refused by their first request, which keeps the margin free for the others.
 *
 * gRPC does not report that it has closed a socket, so the sockets are checked with fstat(). The
 * limit is read for each decision, because prlimit(1) can change it. Any thread may call these
 * functions.
 */
#ifndef CHUBBY_NET_DESCRIPTORS_H
#define CHUBBY_NET_DESCRIPTORS_H

#include "net/net.h"

/* A relayed connection has the client's socket and a socket pair. */
#define DESCRIPTORS_RELAYED 3u

enum acceptor_kind { ACCEPTOR_PLAIN, ACCEPTOR_TLS, ACCEPTOR_KINDS };

/* Keeps a connection active. It may outlive the connection. Zeroed storage holds nothing. */
struct connection_hold {
	uint64_t serial;
	int number;
	bool is_newcomer;
};

struct descriptors;

/* Returns the process's limit of open files. */
uint32_t descriptors_limit(void);

/* A TCP connection takes `each` descriptors. */
struct descriptors *descriptors_new(uint32_t each);
void descriptors_free(struct descriptors *d); /* NULL is allowed */

/* Returns whether an acceptor may take another connection. `pending` of its connections are open,
 * but not with gRPC. */
bool descriptors_have_room(struct descriptors *d, enum acceptor_kind who, uint32_t pending);
/* Starts to close a few idle connections. Their descriptors are free a moment later. */
void descriptors_make_room(struct descriptors *d);
/* Counts a connection that takes `cost` descriptors, before gRPC gets its socket `number`. */
void descriptors_add(struct descriptors *d, int number, uint32_t cost);
/* Returns the descriptors of the counted connections, some of which may be closed by now. */
uint32_t descriptors_used(struct descriptors *d);

/* Admits a request on a connection, and fills the empty `hold` if the request makes the connection
 * active. Returns false for a newcomer that does not fit. */
bool descriptors_admit(struct descriptors *d, int number, enum message_kind kind,
		       struct connection_hold *hold);
/* Empties the hold. */
void descriptors_release(struct descriptors *d, struct connection_hold *hold);
/* See net_sessions_expect(). */
void descriptors_expect(struct descriptors *d, uint64_t sessions);

void descriptors_count(struct descriptors *d, struct net_counters *counters);
/* See net_descriptor_notice(). */
char *descriptors_notice(struct descriptors *d);

#endif
