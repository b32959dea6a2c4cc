/*
 * throttle: delays each client that is over its rate, whatever the number of its connections. The
 * rates are those of client_limits[]. Nothing is refused for it, but a client that does little but
 * reset streams loses the connection.
 *
 * A client is known by its principal. Where no certificate counts, all clients at one address are
 * one. A handshake counts for the address, apart from both: else a program whose certificate has
 * ended, and that tries all the time, would keep out every other client at its address.
 */
#ifndef CHUBBY_TLS_THROTTLE_H
#define CHUBBY_TLS_THROTTLE_H

#include "base/table.h"
#include "tls/certificates/credentials.h"

struct tls_acceptor;
struct tls_connection;

/* A client may be ahead of its rate by this much. */
#define THROTTLE_BURST_NS (2 * NS_PER_MS)
/* A handshake counts as so many frames: 1,250 handshakes in a second from one address. */
#define THROTTLE_HANDSHAKE_FRAMES 2
/* The delay for the other connections of a client that reset too many streams. */
#define THROTTLE_RESETS_DELAY_NS NS_PER_S
/* Any small burst is delayed, so a client is logged only at this many delays per sweep. */
#define THROTTLE_LOGGED_DELAYS 50

/* ---- one client: pure ----------------------------------------------------------------------- */

#define THROTTLE_NAME_BYTES (sizeof("dns:") + CERTIFICATE_NAME_MAX_BYTES)

/* Zeroed storage is a good beginning. */
struct throttle {
	int64_t used_until_ns;   /* what the client sent so far uses up its rate until then */
	int64_t resets_until_ns; /* the same of streams that it reset */

	/* For the acceptor. */
	char name[THROTTLE_NAME_BYTES]; /* the principal, or an address */
	uint32_t connections;
	uint32_t delays;                              /* since the last sweep */
	struct tls_connection *delayed;               /* in the order in which they go on */
	struct throttle *delayed_prev, *delayed_next; /* in a->delayed, while there are some */
	UT_hash_handle hh;                            /* in a->throttles, by name */
};

/* Returns when the client may go on; 0: now. */
int64_t throttle_delays_until(const struct throttle *t, int64_t now_ns);
void throttle_count(struct throttle *t, int64_t now_ns, uint32_t frames, size_t bytes);
/* Counts streams that were reset. False: the client does little else. Its connection is to be
 * closed, and the others are delayed for a moment. */
bool throttle_allows_resets(struct throttle *t, int64_t now_ns, uint32_t resets);

/* ---- all clients of an acceptor ------------------------------------------------------------- */

/* Returns that of handshakes from an address, which is given with its port. */
struct throttle *throttle_of_address(struct tls_acceptor *a, const char *address);
struct throttle *throttle_of_client(struct tls_acceptor *a, const struct client_identity *i);
/* Delays the connection, behind others of its client. */
void throttle_delay(struct tls_acceptor *a, struct tls_connection *c);
/* Ends the delay, if there is one. */
void throttle_resume(struct tls_acceptor *a, struct tls_connection *c);
/* Gives connections that were delayed a turn, as far as the rates of their clients go. */
void throttles_tick(struct tls_acceptor *a, int64_t now_ns);
/* Forgets clients that have no connection, and whose rate is not used up. */
void throttles_sweep(struct tls_acceptor *a, int64_t now_ns);
void throttles_free(struct tls_acceptor *a);

#endif
