/*
 * verify: decides whether a certificate is accepted, and as whose. Nothing is remembered, and time
 * is given.
 *
 * Each refusal is a sentence for people on both ends: whose certificate, what is wrong with it, and
 * when. What a certificate says of itself is escaped, since anybody can show one. tls.h has the
 * part for peers.
 */
#ifndef CHUBBY_TLS_VERIFY_H
#define CHUBBY_TLS_VERIFY_H

#include "tls/certificates/credentials.h"

struct client_verdict {
	char *principal;      /* owned; NULL: refused */
	char *refusal;        /* owned; NULL: accepted */
	int64_t until_unix_s; /* accepted so long */
	int64_t life_s;       /* of its certificate, if that may be renewed automatically; else 0 */
	X509 *authority; /* owned; the certificate in ca.crt that the chain leads to, or NULL */
};

/* Verifies the certificates of a handshake. `certificate` is NULL if the client presented none. */
void verify_presented(const struct credentials *c, X509 *certificate, STACK_OF(X509) * others,
		      int64_t now_unix_s, struct client_verdict *ret_verdict);
/* Does the same for certificates in PEM. Decoding one costs more than verifying it. */
void verify_client(const struct credentials *c, const struct certificate_chain *shown,
		   int64_t now_unix_s, struct client_verdict *ret_verdict);
/* Verifies a client of a gateway, which has presented a certificate. Its principal is the subject,
 * by text_of_subject(). */
void verify_subject(const struct credentials *c, X509 *certificate, STACK_OF(X509) * others,
		    int64_t now_unix_s, struct client_verdict *ret_verdict);
/* Returns whether ca.crt contains the authority of an earlier verdict, which then remains valid. */
bool verify_still_trusts(const struct credentials *c, const X509 *authority);
void client_verdict_release(struct client_verdict *v);

/* Reads canary.crt in the directory of `c` (canary.c). Returns NULL if the file is absent or valid,
 * or a message that the caller frees. `purpose` is "clients" or "peers". */
char *verify_canary(const struct credentials *c, int64_t now_unix_s, const char *purpose);

/* Whether the own certificate is for servers at that host. */
bool verify_own_host(const struct credentials *c, const char *host);
/* Returns the replica that the own certificate names; 0: it names none. */
struct replica_id verify_own_replica(const struct credentials *c);
/* Returns NULL, or a message that the caller frees if the own certificate is not valid for a server
 * with a chain to ca.crt. */
char *verify_own_as_server(const struct credentials *c, int64_t now_unix_s);
/* Returns NULL, or a sentence, which the caller frees, that other replicas would refuse this one
 * with. */
char *verify_own_as_peer(const struct credentials *c, int64_t now_unix_s, struct replica_id self,
			 const char *host);

#endif
