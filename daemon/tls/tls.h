/*
 * tls: the certificates of a replica, and the connections of its clients over TLS. This layer does
 * not know gRPC. One thread accepts connections, does their handshakes, verifies certificates,
 * decrypts and encrypts; what is behind it speaks plain HTTP/2:
 *
 *   client ──TLS── tls_acceptor ──pair of sockets── net, with gRPC ── the replica's thread
 *
 * So the replica's thread is spared what anybody who reaches the port can cause: handshakes, also
 * those that never end, bad certificates, streams that are reset as soon as they are open, and more
 * calls than it can answer. Each client is delayed when it is over its rate, whatever the number of
 * its connections; the others notice nothing. Open connections come before handshakes.
 *
 *   to change                        see
 *   the time for a handshake         TLS_HANDSHAKE_TIMEOUT_NS
 *   a limit for each client          enum client_limit, and its table in limits.c
 *   why a certificate is refused     certificates/verify.c, which has the sentences
 *   what is read from certificates   certificates/certificate.c
 *   what operators are told          health.c
 *   the ciphers and groups           policy.c
 *
 * A port without certificates speaks plaintext, and is not this layer's.
 */
#ifndef CHUBBY_TLS_TLS_H
#define CHUBBY_TLS_TLS_H

#include "base/bytes.h"
#include "base/error.h"
#include "base/ids.h"
#include "base/time.h"
#include "support/spare_time.h"

#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>
#include <sys/types.h>

/* ---- the certificates of this replica ------------------------------------------------------- */

/* One state of a directory with the files tls.crt, tls.key and ca.crt. It never changes; any thread
 * may take and give up references. */
struct credentials;

struct credentials *credentials_ref(struct credentials *c);
void credentials_unref(struct credentials *c); /* NULL is allowed */
/* Return the text of each file, in PEM. */
const char *credentials_certificates(const struct credentials *c);
const char *credentials_key(const struct credentials *c);
const char *credentials_authorities(const struct credentials *c);

/* The credentials of both ports of a replica. */
struct tls_ports;
enum tls_port { TLS_CLIENTS, TLS_PEERS };

/* Reads the directory of each port; NULL: that port speaks plaintext. INVALID_ARGUMENT with a
 * sentence that the caller frees: files do not fit together, OpenSSL does not use them, or clients
 * and peers share an authority. */
MUST_USE enum error tls_ports_open(const char *clients, const char *peers,
				   struct tls_ports **ret_ports, char **ret_trouble);
/* Reads the directories again every two seconds, on a thread of its own. Calls `changed`, which may
 * be NULL, there when a port has new credentials. Does nothing if clients speak plaintext. */
void tls_ports_watch(struct tls_ports *p, void (*changed)(void *context), void *context);
/* `changed` is not called any more once this returns. */
void tls_ports_unwatch(struct tls_ports *p);
void tls_ports_free(struct tls_ports *p); /* NULL is allowed */

/* Returns the directory of a port; NULL: it speaks plaintext. */
const char *tls_port_directory(const struct tls_ports *p, enum tls_port port);
/* Returns the newest credentials, with a reference that the caller gives up; NULL: plaintext. Any
 * thread. */
struct credentials *tls_port_credentials(struct tls_ports *p, enum tls_port port);

/* How near the end is, for people: 30 and 7 days before it, or less where the life is short. */
enum credentials_age {
	CREDENTIALS_FRESH,
	CREDENTIALS_OLD,
	CREDENTIALS_LAST_DAYS,
	CREDENTIALS_EXPIRED
};

struct tls_expiry {
	int64_t left_s;    /* until the own chain expires; below 0 afterwards */
	int64_t warning_s; /* CREDENTIALS_LAST_DAYS begins when so little is left */
};

/* Each eight bytes identify a CA by its name and key. Empty: there are too many. */
struct tls_authority_ids {
	size_t size;
	uint8_t bytes[1024];
};

/* One side accepts another if one of its `authorities` is among the other's `issuers`. */
struct tls_trust {
	struct tls_authority_ids issuers, authorities;
};

#define TLS_NOTICE_BYTES 768

/* The texts are empty if all is well. The arrays are indexed by enum tls_port. */
struct tls_health {
	enum credentials_age age; /* of the port that is nearer to its end */
	struct tls_expiry expiry[2];
	/* Why new connections would fail, now or after a restart. */
	char fault[2][TLS_NOTICE_BYTES];
	char shared_root[TLS_NOTICE_BYTES]; /* a CA of clients can also certify peers */
	struct tls_trust peer_trust;
};

/* Returns what the last reading of the directories has found. False: a port speaks plaintext. */
bool tls_ports_health(struct tls_ports *p, struct tls_health *ret_health);
/* Returns what to do about certificates that end soon; NULL: nothing. The caller frees it. */
char *tls_ports_age_notice(struct tls_ports *p);
/* Returns why a port's canary.crt is invalid, or NULL. The caller frees the message. */
char *tls_ports_canary_notice(struct tls_ports *p);
/* Returns the first thing that an operator should know of the certificates of replica `self`; NULL:
 * all is well. The caller frees it. Clients and peers are told to dial those addresses, which may
 * be NULL. */
char *tls_ports_notice(struct tls_ports *p, struct replica_id self, const char *clients_at,
		       const char *peers_at);
/* Does the same, but only says why the other replicas would refuse this one. */
char *tls_ports_peer_notice(struct tls_ports *p, struct replica_id self, const char *peers_at);
/* Returns the replica that the certificate of the peers' port names; 0: it names none. */
struct replica_id tls_ports_own_replica(struct tls_ports *p);
/* Writes all such things to the log: others would refuse this replica, and their logs are
 * elsewhere. Later readings of the directories check the same number and addresses. */
void tls_ports_review(struct tls_ports *p, struct replica_id self, struct bytes cell,
		      const char *clients_at, const char *peers_at);
/* Changes those addresses. */
void tls_ports_addresses_set(struct tls_ports *p, const char *clients_at, const char *peers_at);

/* Returns the version of the library that is loaded, such as "3.0.17". */
const char *tls_openssl_version(void);
/* Whether this machine's openssl.cnf forbids TLS 1.2. */
bool tls_system_wants_newest(void);
/* Returns OpenSSL's reason for the end of a handshake in plain words; NULL: a rare one. `message`
 * is a text that contains it. */
const char *tls_plain_reason(const char *message);
/* Makes OpenSSL work until the process has ended, for threads that may still end a connection. To
 * be called before all else. */
void tls_keep_until_exit(void);

/* ---- peers ---------------------------------------------------------------------------------- */

/* The certificates that the other end of a connection showed, in PEM. */
struct certificate_chain {
	struct bytes certificate; /* empty: none was shown */
	struct bytes others; /* lead to an authority; the certificate itself may be among them */
};

/* For tls_verify_peer(): a connection that was made in time may outlive the certificate. */
#define TLS_ANY_TIME INT64_MIN

/* Verifies that a certificate is that of the member `replica`, whose peer address has that host; 0:
 * that of any member. `serves`: it answered where this replica dialled; else it dialled. Returns
 * NULL, or a sentence that the caller frees. */
char *tls_verify_peer(const struct credentials *c, const struct certificate_chain *shown,
		      int64_t now_unix_s, struct replica_id replica, const char *host, bool serves);

/* ---- clients -------------------------------------------------------------------------------- */

/* Who a client is. This record is made when its connection is accepted, and never changes. When the
 * answer changes, as with a new ca.crt, the connection gets another record. Any thread may take and
 * give up references. */
struct client_identity {
	atomic_uint references;
	struct bytes principal; /* "spiffe://cell/client/anna", "dns:a.example", "uid:1000"; empty:
				   the client is anonymous, or refused */
	struct bytes address;   /* "192.0.2.7:40000", or "process 4711" on this machine */
	struct bytes host;      /* the address without its port, or the user on this machine */
	const char *refusal;    /* a sentence for both ends; NULL: the client is served */
	int64_t valid_until_unix_s;
	int64_t life_s; /* as in struct principal_validity */
	char text[];    /* holds what the others point to, each with a NUL behind it */
};

/* Makes a record. `principal` is "" for none, and `refusal` may be NULL. The caller owns the first
 * reference. */
struct client_identity *client_identity_new(const char *principal, const char *address,
					    const char *refusal, int64_t valid_until_unix_s);
/* Makes that of a process on this machine, which came by the UNIX socket. */
struct client_identity *client_identity_local(uid_t user, pid_t process);
struct client_identity *client_identity_ref(struct client_identity *i);
void client_identity_unref(struct client_identity *i); /* NULL is allowed */

/* Limits of one client, whatever the number of its connections. This layer and net count, and the
 * maxima are in limits.c. Limits on sessions, handles and calls are in master/calls/quota.c. */
enum client_limit {
	LIMIT_CONNECTIONS,
	LIMIT_REFUSED_CONNECTIONS,
	LIMIT_LOCAL_CONNECTIONS,
	LIMIT_FRAMES_PER_S,
	LIMIT_BYTES_PER_S,
	LIMIT_RESETS_AT_ONCE,
	LIMIT_RESETS_PER_S,
	LIMIT_STREAMS,
	LIMIT_UNREAD_BYTES,
	CLIENT_LIMITS
};
extern const int64_t client_limits[CLIENT_LIMITS];

/* ---- connections of clients ----------------------------------------------------------------- */

/* A client has this long until the server's first answer, and again after it; then the connection
 * is closed. The time in which it waits for the acceptor does not count: when a master fails, all
 * its clients come at once. */
#define TLS_HANDSHAKE_TIMEOUT_NS (20 * NS_PER_S)

struct tls_acceptor;

/* All are called on the acceptor's thread, and take references of their own. */
struct tls_callbacks {
	void *context;
	/* The handshake of a client is over. The callback provides the non-blocking socket for its
	 * plaintext, and returns a number for the connection; -1: it cannot be served, and is
	 * closed. A client that is refused gets the reason as an answer to its calls. */
	int (*opened)(void *context, struct client_identity *identity, int *ret_fd);
	/* The client of that connection has another identity from now on: what it sends next comes
	 * later than this. `now` is NULL a moment after the connection has ended. */
	void (*identified)(void *context, int connection, struct client_identity *before,
			   struct client_identity *now);
	/* Returns whether there are descriptors for another connection, besides the `pending` ones
	 * that are in their handshake or closing. */
	bool (*has_room)(void *context, uint32_t pending);
	/* A connection waits for descriptors. The acceptor asks again in a moment. */
	void (*make_room)(void *context);
	const struct loop_load *load;  /* of the thread that serves the requests */
	struct principals *principals; /* records the accepted clients; may be NULL */
};

/* `ports` must outlive it. With `refuses_in_handshake`, nothing that a refused client sends is
 * passed on: its handshake fails, or its connection is closed if it was accepted before. */
struct tls_acceptor *tls_acceptor_new(struct tls_ports *ports, bool refuses_in_handshake,
				      const struct tls_callbacks *callbacks);
/* Takes a socket that listens. To be called before tls_acceptor_start(). */
void tls_acceptor_listen(struct tls_acceptor *a, int fd);
void tls_acceptor_start(struct tls_acceptor *a);
/* Returns since when connections have been waiting for spare time without a break; 0: none waits.
 * Any thread. */
int64_t tls_acceptor_waits_since(const struct tls_acceptor *a);
/* Takes no further connections, and does not call opened() any more once this returns. */
void tls_acceptor_stop(struct tls_acceptor *a);
/* Sends what is left, for a second at most, and closes all connections. NULL is allowed. */
void tls_acceptor_free(struct tls_acceptor *a);

struct tls_counters {
	uint64_t connections; /* that are open now */
	uint64_t handshakes, failed_handshakes;
	uint64_t verifications; /* of client certificates */
	uint64_t rejected;      /* client certificates */
	uint64_t slowed;        /* times that a client was over its rate */
	uint64_t closed; /* connections of clients that had too many, or mostly reset streams */
};
/* Returns the counters. Any thread. */
void tls_acceptor_counters(struct tls_acceptor *a, struct tls_counters *ret_counters);

/* ---- clients of a gateway or the web port --------------------------------------------------- */

/* A gateway serves its sockets itself, on one thread. These functions turn bytes into bytes. */
struct tls_server;
struct tls_stream;

/* Reads the directory, and again every two seconds. INVALID_ARGUMENT with a sentence that the
 * caller frees. */
MUST_USE enum error tls_server_open(const char *directory, bool needs_certificate,
				    struct tls_server **ret_server, char **ret_trouble);
/* Does the same for HTTP/1.1, whose clients are not asked for certificates. */
MUST_USE enum error tls_server_open_https(const char *directory, struct tls_server **ret_server,
					  char **ret_trouble);
/* Does the same for a replica's web port, where a missing or rejected certificate does not fail the
 * stream. Unless `shared` is NULL, the server borrows it instead of reading the directory. */
MUST_USE enum error tls_server_open_web(const char *directory, struct tls_ports *shared,
					struct tls_server **ret_server, char **ret_trouble);
/* Takes the newest credentials and the time. Call it each second or more often. */
struct tls_expiry tls_server_renew(struct tls_server *s);
/* Its streams must be freed before. NULL is allowed. */
void tls_server_free(struct tls_server *s);

/* NULL: OpenSSL refuses. */
struct tls_stream *tls_stream_new(struct tls_server *s);
void tls_stream_free(struct tls_stream *t); /* NULL is allowed */

enum tls_progress {
	TLS_STREAM_GOES_ON,
	TLS_STREAM_CLOSED, /* by the client, after the plain text */
	TLS_STREAM_FAILED, /* also when the client's certificate is no longer accepted */
};

/* The most plain text that a stream keeps back, as part of a record. */
#define TLS_STREAM_KEPT_BYTES ((size_t)17 << 10)

/* Takes bytes from the socket. Appends their plain text to `plain`, which has room for as many and
 * TLS_STREAM_KEPT_BYTES more, and what is to be sent to `out`. */
enum tls_progress tls_stream_receive(struct tls_stream *t, struct bytes received,
				     struct buffer *plain, struct buffer *out);
/* Appends the encrypted bytes to `out`. False: the stream has failed. */
MUST_USE bool tls_stream_send(struct tls_stream *t, struct bytes plain, struct buffer *out);
/* Appends the record that ends the stream, if the stream is sound. */
void tls_stream_close(struct tls_stream *t, struct buffer *out);
/* Returns the subject of the client's certificate as Java writes it (RFC 2253); empty: it showed
 * none. NULL: the handshake is not over, or has failed. */
const char *tls_stream_subject(const struct tls_stream *t);
/* For the web port, after the handshake: returns the principal that the client port would see now,
 * or NULL with the reason. Both are valid until the next tls_server_renew(). */
const char *tls_stream_principal(struct tls_stream *t, const char **ret_refusal);
/* After that: returns whether the client has presented a certificate at all, and for how many more
 * seconds it is accepted. */
bool tls_stream_has_certificate(const struct tls_stream *t);
int64_t tls_stream_left_s(const struct tls_stream *t);
/* Returns why the stream has failed. */
const char *tls_stream_trouble(const struct tls_stream *t);

#define TLS_SHA1_TEXT_BYTES 28
/* Writes the Base64 of the SHA-1, without a NUL: ZooKeeper's ACLs name passwords in that way. */
void tls_sha1_text(struct bytes secret, char ret_text[TLS_SHA1_TEXT_BYTES]);

/* MD5 is the hash of SASL DIGEST-MD5. */
#define TLS_MD5_BYTES 16

/* Returns false if OpenSSL's configuration forbids MD5, as in FIPS mode. */
bool tls_has_md5(void);
/* Without MD5 the result is random, so that no password matches. */
void tls_md5(struct bytes input, uint8_t ret_hash[TLS_MD5_BYTES]);

/* ---- clients of a server outside the cell, such as the source of an import ------------------- */

/* PEM files. The certificate and the key are both NULL if the client has none. */
struct tls_client_files {
	const char *authorities, *certificate, *key;
};

struct tls_client;

/* Loads the files. Returns NULL, or a message that the caller frees. */
char *tls_client_new(const struct tls_client_files *files, struct tls_client **ret_client);
/* NULL is allowed. */
void tls_client_free(struct tls_client *t);

/* Starts a connection on a non-blocking socket, and forgets the previous one. The server's
 * certificate must name `host`. The caller closes the socket, and must ignore SIGPIPE. Returns
 * false if OpenSSL rejects `host` as a name, as version 4 does if it ends with a dot. */
MUST_USE bool tls_client_begin(struct tls_client *t, int fd, const char *host);

/* These functions also advance the handshake. A size of 0 means that the socket is not ready. The
 * error is UNAUTHENTICATED if either side rejects the other, and otherwise UNAVAILABLE. */
MUST_USE enum error tls_client_send(struct tls_client *t, struct bytes b, size_t *ret_size);
/* The room must be at least 16 KiB, so that no decrypted bytes stay hidden from poll(). */
MUST_USE enum error tls_client_receive(struct tls_client *t, uint8_t *room, size_t room_bytes,
				       size_t *ret_size);
/* Returns whether the last call could not continue without bytes from the server. */
bool tls_client_awaits_server(const struct tls_client *t);
/* Describes the last error. */
const char *tls_client_trouble(const struct tls_client *t);

#endif
