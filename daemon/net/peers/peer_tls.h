/*
 * peer_tls: TLS between replicas. Here gRPC does the handshakes and encrypts, with OpenSSL
 * underneath. During the handshake, the layer tls verifies the certificate of the other side, so
 * gRPC parses nothing that a stranger sends. Two more things remain that only the user of gRPC can
 * see to: it would speak an older TLS than this machine allows, and it does not say whose handshake
 * has failed.
 */
#ifndef CHUBBY_NET_PEER_TLS_H
#define CHUBBY_NET_PEER_TLS_H

#include "base/ids.h"
#include "net/compat/compat.h"
#include "tls/tls.h"

struct peer_tls;

/* Keeps gRPC from speaking a TLS that this machine's openssl.cnf forbids. To be called before gRPC
 * begins. */
void peer_tls_obey_system(void);

/* `ports` must outlive it. */
struct peer_tls *peer_tls_new(struct tls_ports *ports);
void peer_tls_free(struct peer_tls *t); /* NULL is allowed */
bool peer_tls_is_on(const struct peer_tls *t);
/* Takes over new certificates. True: other authorities are believed now, so the certificates of
 * connected peers are to be verified again. */
bool peer_tls_renew(struct peer_tls *t);

/* Returns credentials that accept any certificate from the peers' authorities. */
grpc_server_credentials *peer_tls_server(const struct peer_tls *t);

/* One attempt to dial a replica. */
struct peer_dial;

/* Starts an attempt to dial that replica, whose address has that host. *ret_dial is NULL in
 * plaintext; else the caller gives it up. */
grpc_channel_credentials *peer_tls_channel(const struct peer_tls *t, struct replica_id replica,
					   const char *host, struct peer_dial **ret_dial);
/* Returns why the attempt failed if a certificate was the cause, and otherwise NULL. `was_cut_off`
 * means that the connection ended before the timeout, without an answer. */
const char *peer_dial_trouble(const struct peer_dial *d, bool was_cut_off);
void peer_dial_unref(struct peer_dial *d); /* NULL is allowed */

/* Verifies the other end of a call as tls_verify_peer() does. NULL as well in plaintext. */
char *peer_tls_verify(const struct peer_tls *t, grpc_call *call, struct replica_id replica,
		      const char *host, bool serves, int64_t now_unix_s);

/* ---- refused_handshakes.c ------------------------------------------------------------------- */

/* gRPC speaks TLS at that port. */
void refused_handshakes_watch(int port);
/* Logs why the handshake that is under way is refused. Any thread. */
void refused_handshakes_log(const char *reason);

#endif
