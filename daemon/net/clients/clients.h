/* clients: who calls, and what each client uses of its limits here (client_limits[] in tls.h). */
#ifndef CHUBBY_NET_CLIENTS_H
#define CHUBBY_NET_CLIENTS_H

#include "base/table.h"
#include "net/queue/queue.h"
#include "tls/tls.h"

/* Returns who makes the call, whose reference the caller gives up. Never NULL. */
struct client_identity *client_of_call(struct net *n, grpc_call *call);
/* Returns why the client is refused, and writes that to the log; NULL: it is served. */
const char *client_refusal(struct net *n, const struct client_identity *i);

/* One client, as long as it has a call or stream open. NULL stands for anonymous clients, which
 * have no limits: all clients of a machine would be one. */
struct client_usage {
	uint32_t calls;
	int64_t streams, unread_bytes;
	UT_hash_handle hh; /* in n->usages, by principal */
	uint8_t principal[];
};

/* Begins a call or stream. */
struct client_usage *client_usage_begin(struct net *n, struct bytes principal);
void client_usage_end(struct net *n, struct client_usage *u);
/* Counts a stream, or a lane in one; false: the client has too many. */
bool client_usage_open_stream(struct client_usage *u);
void client_usage_close_stream(struct client_usage *u);
/* Counts an answer, until the client has read it; false: the client does not read. */
bool client_usage_send(struct client_usage *u, size_t bytes);
void client_usage_read(struct client_usage *u, size_t bytes);

#endif
