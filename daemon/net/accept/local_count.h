/*
 * local_count: how many connections each user of this machine has open by the UNIX socket. gRPC
 * owns them, and does not say when it closes one. So the descriptors are looked at, but only when
 * the list of a user is full.
 */
#ifndef CHUBBY_NET_LOCAL_COUNT_H
#define CHUBBY_NET_LOCAL_COUNT_H

#include <stdbool.h>
#include <stdint.h>
#include <sys/types.h>

#include "base/time.h"
#include "tls/tls.h"

/* A full list is looked through again after this time: that takes milliseconds. */
#define LOCAL_COUNT_EVERY_NS (100 * NS_PER_MS)

/* Zeroed storage but for `max` is a good beginning. */
struct local_count {
	struct local_client *clients; /* owned */
	uint32_t max;                 /* connections of one client */
};

void local_count_release(struct local_count *c);
/* Whether there is room for another connection of that client. */
bool local_count_admits(struct local_count *c, const struct client_identity *client,
			int64_t now_ns);
/* Counts the socket that has this descriptor now. To be called after local_count_admits() was true.
 */
void local_count_add(struct local_count *c, const struct client_identity *client, int fd,
		     ino_t socket);

#endif
