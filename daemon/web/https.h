/*
 * https: TLS for the web port. One thread accepts connections, decrypts and encrypts them, and runs
 * libmicrohttpd, which sees plain HTTP:
 *
 *   client ──TLS── https ──pair of sockets── libmicrohttpd ── the request handler
 *
 * The handshake accepts any certificate or none, because health checks need none, and a refusal
 * should state its reason. The handler calls https_caller() for each request.
 *
 * When all connections are in use, a new one replaces the oldest one without the role "look".
 */
#ifndef CHUBBY_WEB_HTTPS_H
#define CHUBBY_WEB_HTTPS_H

#include <microhttpd.h>

#include "tls/tls.h"
#include "web/viewers.h"

/* These limits also apply without TLS. */
#define WEB_CONNECTIONS_MAX 256
/* Prometheus asks each minute at least, and keeps its connection meanwhile. */
#define WEB_CONNECTION_TIMEOUT_S 75

struct https;

/* Takes `tls`, and borrows `viewers`. Without viewers (NULL), every caller is denied. */
struct https *https_new(struct tls_server *tls, struct viewers *viewers);
/* Takes a listening socket. Call it before https_start(). */
void https_listen(struct https *h, int fd);
/* Starts the thread. Returns 0 or an errno. */
int https_start(struct https *h, MHD_AccessHandlerCallback handler, void *context);
void https_free(struct https *h); /* NULL is allowed */

/* The strings are valid until the handler returns. */
struct https_caller {
	enum viewer_access access;
	const char *principal; /* NULL: the certificate is missing or rejected */
	const char *refusal;   /* why there is no principal */
	int fd;                /* the client's socket; -1: it is closed */
};

/* Identifies the sender of a request. Only the handler may call it. */
struct https_caller https_caller(struct https *h, struct MHD_Connection *connection);
/* Returns whether the response must end the connection, because its certificate is rejected, or
 * could expire before the next request. The client then reconnects, and loads its renewed files.
 * Only a handler may call this function and the next. This one also works without TLS. */
bool https_should_close(struct MHD_Connection *connection);
uint64_t https_rejected(const struct https *h);
/* Returns the response for a caller that is not allowed. The result must be freed. */
char *https_refusal(const struct https_caller *caller, const char *cell);

#endif
