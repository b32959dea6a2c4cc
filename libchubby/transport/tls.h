/*
 * tls: TLS on one connection, by OpenSSL. It has no socket: it takes the bytes that arrived, and
 * appends the bytes to be sent to a buffer.
 *
 * Sessions of TLS are not resumed. In a resumed session the server would see the certificate that
 * this client had when the session began, without the chain behind it.
 */
#ifndef CHUBBY_TRANSPORT_TLS_H
#define CHUBBY_TRANSPORT_TLS_H

#include "base/bytes.h"

#define TLS_TROUBLE_BYTES 256
/* Largest plain text of one record. */
#define TLS_RECORD_BYTES ((size_t)16 << 10)

struct tls;

enum tls_result {
	TLS_MORE = 1, /* all received bytes are taken */
	TLS_PLAIN,    /* there is plain text for the application */
	TLS_FAILED,   /* the connection cannot be used */
};

/* Makes the TLS of a client with the files in `directory`, for the server at `host`, a name or
 * an address. Its first bytes are appended to `out`, which is borrowed until tls_destroy() or
 * tls_send_to(). NULL: `trouble` is a sentence about the files. */
struct tls *tls_new(const char *directory, const char *host, struct buffer *out,
		    char trouble[TLS_TROUBLE_BYTES]);
/* NULL is allowed. */
/* The usual name, tls_free, would collide with a function in the static library of OpenSSL. */
void tls_destroy(struct tls *t);
void tls_send_to(struct tls *t, struct buffer *out);

/* Takes bytes of the server, which are borrowed until tls_take() has returned MORE or FAILED. */
void tls_receive(struct tls *t, struct bytes received);
/* Decrypts. PLAIN: the next part is in `room`. FAILED: tls_trouble() says why; the bytes that
 * are still to be sent tell the server. */
enum tls_result tls_take(struct tls *t, uint8_t room[TLS_RECORD_BYTES], size_t *ret_size);
/* A sentence about the server. */
const char *tls_trouble(const struct tls *t);
/* Whether either side has refused the other's certificate. */
bool tls_distrusts(const struct tls *t);

/* Whether the files have changed: a new connection would use another certificate, or trust other
 * authorities. */
bool tls_is_outdated(const struct tls *t, const char *directory);

/* Whether the server has proved its identity, so that requests may be sent. */
bool tls_is_ready(const struct tls *t);
/* Encrypts into `out`. False: it has no room. */
__attribute__((warn_unused_result)) bool tls_send(struct tls *t, struct bytes plain);

#endif
