/*
 * window_updates: keeps back those frames of gRPC that only let a client send more, until there is
 * something else to send. Before 1.59, gRPC gives back what a message took of the window as soon as
 * it has read the message. To send that alone would cost an encryption, a packet, and a client that
 * wakes up for nothing. Pure.
 *
 * A client never waits for what is kept: that is a small part of each window. So no timer is
 * needed.
 */
#ifndef CHUBBY_TLS_WINDOW_UPDATES_H
#define CHUBBY_TLS_WINDOW_UPDATES_H

#include "tls/frames.h"

#define WINDOW_UPDATE_BYTES ((size_t)13)
#define WINDOW_UPDATES_MAX_BYTES (8 * WINDOW_UPDATE_BYTES)
/* The most that kept frames may give back together: the window of a stream has 256 KiB, and that of
 * a connection 64 at least. */
#define WINDOW_UPDATES_CREDIT_MAX (16u << 10)

/* The kept frames of one connection. Zeroed storage is one that begins. */
struct window_updates {
	struct frame_scan scan;
	uint32_t credit; /* what the kept frames give back */
	uint8_t size, bytes[WINDOW_UPDATES_MAX_BYTES];
};

#ifdef GRPC_IS_OLD
/* Whether the piece is kept: then nothing is to be sent now. */
bool window_updates_keep(struct window_updates *w, const uint8_t *piece, size_t size);
/* Moves what is kept to where it ends at `end`. Returns where it begins. */
uint8_t *window_updates_take(struct window_updates *w, uint8_t *end);
#else
static inline bool window_updates_keep(struct window_updates *w, const uint8_t *piece, size_t size)
{
	return false;
}

static inline uint8_t *window_updates_take(struct window_updates *w, uint8_t *end)
{
	return end;
}
#endif

#endif
