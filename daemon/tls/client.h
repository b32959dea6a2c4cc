/* TLS for a client of a server outside the cell, such as the source of an import. */
#ifndef CHUBBY_TLS_CLIENT_H
#define CHUBBY_TLS_CLIENT_H

#include "base/bytes.h"
#include "base/error.h"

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
 * certificate must name `host`. The caller closes the socket, and must ignore SIGPIPE. */
void tls_client_begin(struct tls_client *t, int fd, const char *host);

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
