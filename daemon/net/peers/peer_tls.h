/*
 * peer_tls: TLS between replicas. Here gRPC does the handshakes and encrypts, with OpenSSL
 * underneath. It takes the certificates as text, and the layer tls verifies those of peers. Two
 * more things remain that only the user of gRPC can see to: it would speak an older TLS than this
 * machine allows, and it logs failed handshakes without saying whose they were.
 */
#ifndef CHUBBY_NET_PEER_TLS_H
#define CHUBBY_NET_PEER_TLS_H

#include "base/ids.h"
#include "tls/tls.h"

#include <grpc/grpc.h>
#include <grpc/grpc_security.h>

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

/* For one address where gRPC listens: it asks for the certificates of each by itself. */
grpc_server_credentials *peer_tls_server(struct peer_tls *t);
/* For one attempt to dial that replica, whose address has that host. */
grpc_channel_credentials *peer_tls_channel(const struct peer_tls *t, struct replica_id replica,
					   const char *host);
/* Verifies the other end of a call as tls_verify_peer() does. NULL as well in plaintext. */
char *peer_tls_verify(const struct peer_tls *t, grpc_call *call, struct replica_id replica,
		      const char *host, bool serves, int64_t now_unix_s);

/* ---- refused_handshakes.c: what gRPC logs of them, for people ------------------------------- */

/* gRPC speaks TLS at that port. */
void refused_handshakes_watch(int port);
/* Takes what gRPC logged, on any thread. */
void refused_handshakes_hear(const char *message);

#endif
