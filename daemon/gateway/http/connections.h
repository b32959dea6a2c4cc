/*
 * connections: the sockets of HTTP clients. Each is relayed to libmicrohttpd through a socket pair,
 * one complete request head at a time, much as daemon/tls relays connections to gRPC.
 *
 * The relay adds what libmicrohttpd lacks. The library does not notice that the client of a
 * suspended request has hung up, answers oversized or malformed requests in HTML or not at all, and
 * cannot use the daemon's OpenSSL configuration and reloaded certificates.
 */
#ifndef CHUBBY_GATEWAY_HTTP_CONNECTIONS_H
#define CHUBBY_GATEWAY_HTTP_CONNECTIONS_H

#include "gateway/http/figures.h"
#include "gateway/listener.h"
#include "tls/tls.h"

struct http_limits {
	int64_t connections_max, address_connections_max, waiters_max;
};

/* All pointers are borrowed. */
struct http_port {
	const struct listener *listener;
	struct tls_server *tls; /* NULL: plaintext */
	const struct http_limits *limits;
	struct http_figures *figures;
};

struct http_callbacks {
	void *context;
	/* Takes the server's end of a new socket pair, and closes it on failure. */
	bool (*opened)(void *context, int fd);
	/* Reports that nobody waits for this request any more. Its connection is gone. */
	void (*abandoned)(void *context, void *request);
};

struct http_connections;
struct http_connection;

/* Returns NULL if the process has no descriptors left. */
struct http_connections *http_connections_new(const struct http_port *port,
					      const struct http_callbacks *callbacks,
					      int server_fd);
void http_connections_free(struct http_connections *all); /* NULL is allowed. */
/* Returns a descriptor that is readable when a socket or `server_fd` is ready. */
int http_connections_descriptor(const struct http_connections *all);
/* Serves the sockets that are ready. */
void http_connections_run(struct http_connections *all);
/* Applies the timeouts and limits. Call this several times per second. */
void http_connections_tick(struct http_connections *all, int64_t now_ns);

/* Attaches a request to the connection whose socket pair has the server's end `fd`. Returns NULL if
 * that connection is gone. */
struct http_connection *http_connection_attach(struct http_connections *all, int fd, void *request);
const char *http_connection_address(const struct http_connection *c);
/* Asks for the input up to the next empty line, which also ends a chunked body. */
void http_connection_read_more(struct http_connection *c);
/* Answers with 413, and abandons the request without reading its body. */
void http_connection_refuse_body(struct http_connection *c);
/* Notes that the request is complete, and that the server's next output is its response. */
void http_connection_await(struct http_connection *c);
/* Detaches the request. If it `was_answered`, the connection continues with the next one. */
void http_connection_detach(struct http_connection *c, bool was_answered);

#endif
