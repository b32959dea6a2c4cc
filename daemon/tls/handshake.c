/* Handshakes of clients: how they begin, fail and end. */
#include "tls/acceptor.h"

#include "base/clock.h"
#include "support/log.h"

#include <stdio.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/socket.h>
#include <unistd.h>

void tls_acceptor_renew(struct tls_acceptor *a)
{
	struct credentials *newest = tls_port_credentials(a->ports, TLS_CLIENTS);
	SSL_CTX *context;

	if (newest == a->credentials) {
		credentials_unref(newest);
		return;
	}
	context = tls_context_new(newest);
	if (context != NULL) {
		SSL_CTX_free(a->context);
		a->context = context;
	}
	if (a->credentials == NULL ||
	    strcmp(credentials_authorities(a->credentials), credentials_authorities(newest)) != 0) {
		accepted_certificates_free(a);
		a->authorities++;
	}
	credentials_unref(a->credentials);
	a->credentials = newest;
}

bool tls_handshake_begin(struct tls_acceptor *a, struct tls_connection *c)
{
	if (a->context == NULL)
		return false;
	c->wire.out = &a->out;
	c->ssl = tls_session_new(a->context, &c->wire);
	if (c->ssl == NULL)
		tls_handshake_log_failure(a, c);
	return c->ssl != NULL;
}

void tls_handshake_log_failure(struct tls_acceptor *a, const struct tls_connection *c)
{
	char openssl[128], line[256];
	const char *reason;

	tls_last_error(openssl, sizeof(openssl));
	COUNT(a, failed_handshakes, 1);
	reason = tls_plain_reason(openssl);
	if (reason == NULL)
		reason = openssl;
	/* The limit counts by address: another port each time is no other client. */
	snprintf(line, sizeof(line), "%.*s: %s", (int)(strrchr(c->address, ':') - c->address),
		 c->address, reason);
	if (log_limit_allows(&a->refusals, line, clock_now_ns()))
		log_warning("net: refused a connection of %s to the port for clients: %s",
			    c->address, reason);
}

/* Gives the plain end of the connection to net. */
static int open_plain(struct tls_acceptor *a, int fd, struct client_identity *i)
{
	int number = -1;

	pthread_mutex_lock(&a->opening);
	if (!atomic_load(&a->stopped))
		number = a->callbacks.opened(a->callbacks.context, fd, i);
	else
		close(fd);
	pthread_mutex_unlock(&a->opening);
	return number;
}

/* The handshake counted for the address; all else counts for the client. False: the client has too
 * many connections. */
static bool count_for_client(struct tls_acceptor *a, struct tls_connection *c,
			     const struct client_identity *i)
{
	enum client_limit limit = i->refusal != NULL ? LIMIT_REFUSED_CONNECTIONS
						     : LIMIT_CONNECTIONS;

	c->throttle->connections--;
	c->throttle = throttle_of_client(a, i);
	c->throttle->connections++;
	return c->throttle->connections <= client_limits[limit];
}

bool tls_handshake_end(struct tls_acceptor *a, struct tls_connection *c)
{
	struct client_identity *i = tls_connection_identity(a, c);
	int pair[2];

	if (!count_for_client(a, c, i)) {
		COUNT(a, closed, 1);
		client_identity_unref(i);
		return false;
	}
	if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0, pair) != 0) {
		client_identity_unref(i);
		return false;
	}
	c->plain.fd = pair[0];
	c->plain.writable = true;
	connection_socket_watch(a, &c->plain, EPOLL_CTL_ADD);
	tls_connection_set_state(a, c, CONNECTION_OPEN);
	COUNT(a, handshakes, 1);
	c->number = open_plain(a, pair[1], i);
	if (c->number < 0) {
		client_identity_unref(i);
		return false;
	}
	c->identity = i;
	c->authorities = a->authorities;
	return true;
}
