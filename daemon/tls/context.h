/* context: what the acceptor needs of OpenSSL. */
#ifndef CHUBBY_TLS_CONTEXT_H
#define CHUBBY_TLS_CONTEXT_H

#include "tls/certificates/credentials.h"

#include <openssl/ssl.h>

/* Makes a context that shows the certificate of this replica, asks for that of the client, and
 * accepts any: a refusal is an answer, with a reason. NULL: OpenSSL does not take what
 * credentials_load() took, and its queue of errors says why. */
SSL_CTX *tls_context_new(const struct credentials *own);

/* Sets the ciphers and groups (policy.c). False: OpenSSL refuses. */
bool tls_policy_apply(SSL_CTX *c);

/* The buffers that OpenSSL reads from and writes to. The owner of the connection fills and empties
 * them around each call. */
struct tls_wire {
	struct bytes in;
	struct buffer *out;
	uint32_t handshakes; /* records of a handshake that came; the owner sets it back */
};
/* Makes the server's side of a connection on this wire. NULL: OpenSSL refuses. */
SSL *tls_session_new(SSL_CTX *context, struct tls_wire *w);

/* Returns why the last step failed, in OpenSSL's words, and clears its queue of errors. */
void tls_last_error(char *ret_text, size_t size);

#endif
