/* server: routes and authenticates HTTP requests, and keeps them until the cell has answered. */
#ifndef CHUBBY_GATEWAY_HTTP_SERVER_H
#define CHUBBY_GATEWAY_HTTP_SERVER_H

#include "gateway/http/connections.h"
#include "gateway/http/secrets.h"
#include "session/session.h"

/* The contents of openapi.json. */
extern const struct bytes http_openapi;

struct http_server;

/* Returns NULL if the process has no descriptors left. */
struct http_server *http_server_new(const struct http_port *port);
/* Answers open requests with 503, and closes all connections. Their calls must end before
 * http_server_free(). */
void http_server_stop(struct http_server *s);
void http_server_free(struct http_server *s); /* NULL is allowed. */
/* Takes ownership of the secrets, and requires one of them from now on. */
void http_server_set_secrets(struct http_server *s, struct http_secrets *secrets);

/* Returns a descriptor that is readable when a socket is ready. */
int http_server_descriptor(const struct http_server *s);
/* Returns whether http_server_run() has work that the descriptor does not report. */
bool http_server_has_work(const struct http_server *s);
/* Serves the sockets, and begins or cancels calls. Carry out the session's actions afterwards. */
void http_server_run(struct http_server *s, struct session *session, int64_t now_ns);
/* Takes the result of a call that http_server_run() began. */
void http_server_call_done(struct http_server *s, void *context, const struct reply *r);
/* Applies the timeouts and limits. Call this several times per second. */
void http_server_tick(struct http_server *s, int64_t now_ns);

#endif
