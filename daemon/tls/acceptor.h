/*
 * What the files of the acceptor share:
 *
 *   acceptor.c    the thread: accepts connections, and says whose turn it is
 *   handshake.c   how a client's handshake begins, fails and ends
 *   identify.c    who the client of a connection is
 *   connection.c  bytes in both directions, and the end
 *   throttle.c    the rate of each client
 *
 * All of it belongs to the thread, unless it says otherwise.
 */
#ifndef CHUBBY_TLS_ACCEPTOR_H
#define CHUBBY_TLS_ACCEPTOR_H

#include "principals/principals.h"
#include "support/log_limit.h"
#include "tls/connection.h"

#include <pthread.h>

/* Read at once. */
#define PIECE_BYTES ((size_t)64 << 10)
/* The most that OpenSSL writes at once: a piece, to which the records add less than as much again;
 * or all that stands in tls.crt. */
#define OUT_MAX_BYTES (2 * PIECE_BYTES + CREDENTIALS_FILE_MAX_BYTES)

struct tls_acceptor {
	struct tls_ports *ports;
	bool refuses_in_handshake;
	struct tls_callbacks callbacks;
	int epoll, wake;
	int listeners[NAMES_PLACES_MAX];
	uint32_t listener_count;
	pthread_t thread;
	bool started;
	int64_t accept_again_ns; /* after a lack of descriptors; TIME_NEVER: it accepts now */
	atomic_bool stopped, ending;
	pthread_mutex_t opening; /* held during callbacks.opened(); guards `stopped` */

	/* The certificates for new connections, and the authorities that verify clients. */
	SSL_CTX *context;
	struct credentials *credentials;
	uint32_t authorities; /* grows with each change of ca.crt */

	struct tls_connection *connections[CONNECTION_CLOSING + 1]; /* by state, oldest first */
	uint32_t count[CONNECTION_CLOSING + 1];
	struct tls_connection *queues[QUEUES];
	struct spare_time spare;
	atomic_llong waits_ns;             /* for tls_acceptor_waits_since() */
	struct ended_connection *ended[2]; /* owned; since the last sweep, and before */
	struct throttle *throttles;
	struct throttle *delayed; /* that have delayed connections */
	int64_t throttles_due_ns; /* when one of them may go on; TIME_NEVER: there is none */
	int64_t sweep_ns;
	uint32_t sweeps_since_census;
	struct log_limit refusals;
	uint8_t received[WINDOW_UPDATES_MAX_BYTES + PIECE_BYTES], decrypted[PIECE_BYTES];
	struct buffer out; /* what OpenSSL wrote */

	pthread_mutex_t counting; /* guards the counters for other threads */
	struct tls_counters counters;
};

#define COUNT(a, name, by)                                                                         \
	do {                                                                                       \
		pthread_mutex_lock(&(a)->counting);                                                \
		(a)->counters.name += (uint64_t)(by);                                              \
		pthread_mutex_unlock(&(a)->counting);                                              \
	} while (0)

/* ---- handshake.c ---------------------------------------------------------------------------- */

/* Uses the newest credentials from now on. */
void tls_acceptor_renew(struct tls_acceptor *a);
/* Makes the connection's `ssl`. To be called when it is its turn: thousands may wait for theirs.
 * False: there is no certificate to show. */
bool tls_handshake_begin(struct tls_acceptor *a, struct tls_connection *c);
/* Writes to the log why a handshake failed, after what OpenSSL said last. */
void tls_handshake_log_failure(struct tls_acceptor *a, const struct tls_connection *c);
/* Writes to the log why a connection is refused. */
void tls_connection_log_refusal(struct tls_acceptor *a, const struct tls_connection *c,
				const char *reason);
/* Identifies the client and opens the connection. False: it is to be closed. */
bool tls_handshake_end(struct tls_acceptor *a, struct tls_connection *c);

/* ---- identify.c ----------------------------------------------------------------------------- */

/* Returns the identity of the client, by the certificates that it showed; NULL: it showed none. The
 * caller owns the identity. */
struct client_identity *tls_connection_identity(struct tls_acceptor *a, struct tls_connection *c,
						X509 *own, STACK_OF(X509) * chain);
/* Returns whether `i`, the latest result of that function, still holds. It survives a change of
 * ca.crt that keeps the client's authority. */
bool tls_connection_is_verified(const struct tls_acceptor *a, struct tls_connection *c,
				const struct client_identity *i);
/* Identifies the client again if its identity is out of date. To be called before anything that the
 * client sent is passed on. False: the connection is to be closed instead. */
bool tls_connection_identify(struct tls_acceptor *a, struct tls_connection *c);
/* Tells the other side that the connection has ended: soon if its client was served, since what it
 * sent last may still be on its way, and else at once. */
void tls_connection_forget(struct tls_acceptor *a, struct tls_connection *c);
/* Does so for connections that had ended before the last call. */
void tls_ended_connections_forget(struct tls_acceptor *a);
/* Tells the table of principals which clients are still connected. Called in each sweep. */
void tls_connections_census(struct tls_acceptor *a);

#endif
