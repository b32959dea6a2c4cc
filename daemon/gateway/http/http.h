/*
 * http: the HTTP/JSON API for claims (proto/chubby/v1/openapi.json). It stores nothing, and has its
 * own thread and session, so that HTTP clients and ZooKeeper clients cannot delay each other.
 *
 *   client ── connections.c ── server.c ── calls.c ── cell
 *
 *   http.c         the thread, its event loop and its session
 *   server.c       routing, authentication and open requests
 *   connections.c  the clients' sockets: TLS, limits and timeouts
 *   calls.c        the calls to the cell that serve one request
 *   parents.c      the creation of a lock's missing parent directories
 *   head.c         the parser of request lines and headers
 *   request.c      the parser of URLs
 *   response.c     status codes, headers and JSON bodies
 *   secrets.c      the parser and the table of bearer secrets
 *
 * Invariants
 *   H1  No lock is claimed or extended for a client that has hung up.
 *   H2  Only DELETE releases a claim, because a retry through another gateway may hold the lock.
 *       The master alone can tell whether a grant that came after a hang-up may be undone.
 *   H3  URLs and headers contain claim ids and secrets, and are never logged or quoted.
 */
#ifndef CHUBBY_GATEWAY_HTTP_H
#define CHUBBY_GATEWAY_HTTP_H

#include "base/error.h"
#include "gateway/http/figures.h"
#include "gateway/settings.h"

struct http_gateway;

/* Reads the files and resolves the address. The settings are borrowed. The caller frees
 * *ret_trouble, also that of the next function. */
MUST_USE enum error http_gateway_open(const struct gateway_settings *s,
				      struct http_gateway **ret_gateway, char **ret_trouble);
/* Listens, and starts the thread. */
MUST_USE enum error http_gateway_start(struct http_gateway *h, char **ret_trouble);
/* Answers open requests with 503, and stops the thread. NULL is allowed. */
void http_gateway_free(struct http_gateway *h);

/* Passes changed limits and secrets to the thread, and copies its latest statistics. Call this
 * several times per second. */
void http_gateway_tick(struct http_gateway *h, int64_t now_ns, struct http_figures *ret_figures);
/* Reads the secrets now, instead of within two seconds. */
void http_gateway_reload(struct http_gateway *h);

#endif
