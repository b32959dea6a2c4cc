#include "web/https.h"

#include <errno.h>
#include <netdb.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <pthread.h>
#include <stdlib.h>
#include <string.h>
#include <sys/eventfd.h>
#include <unistd.h>

#include "base/check.h"
#include "base/clock.h"
#include "base/os/place.h"
#include "support/log.h"

#define PIECE_BYTES ((size_t)16 << 10)
/* Holds an encrypted piece, or a handshake with the largest tls.crt and ca.crt. */
#define OUT_MAX_BYTES ((size_t)2 << 20)
#define TLS_HANDSHAKE_RECORD 0x16
/* A connection is not replaced before this age, so that a probe has time to finish. */
#define GRACE_NS NS_PER_S
/* A request waits this long for the first review of its principal. */
#define REVIEW_TIMEOUT_NS (5 * NS_PER_S)
/* The polling interval while a request waits for a review, or a new connection for room. */
#define RETRY_MS 20
#define IDLE_MS 1000
#define LOG_INTERVAL_NS (60 * NS_PER_S)

static const char plaintext_response[] =
	"HTTP/1.1 400 Bad Request\r\nContent-Type: text/plain\r\nConnection: close\r\n\r\n"
	"This port requires TLS (tls-web = yes): use https:// instead of http://. See "
	"docs/web-tls.md\n";

struct relay {
	struct names_place address;
	int client;
	/* This end and libmicrohttpd's end of the socket pair; -1 before the first request. */
	int plain, http;
	struct tls_stream *stream; /* owned; NULL before the first byte */
	struct buffer to_client, to_plain;
	int64_t accepted_ns, active_ns;
	bool is_allowed;    /* at its latest request */
	bool awaits_review; /* `to_plain` is held back */
	bool is_closing;    /* sends `to_client`, and discards input until the client closes */
};

struct https {
	struct tls_server *tls; /* owned */
	struct viewers *viewers;
	struct MHD_Daemon *daemon;
	pthread_t thread;
	bool is_started;
	int stop; /* an eventfd */
	int listeners[NAMES_PLACES_MAX];
	size_t listener_count, count;
	int64_t accept_again_ns, log_again_ns;
	uint64_t rejected;
	struct relay relays[WEB_CONNECTIONS_MAX];
};

/* ---- callers -------------------------------------------------------------------------------- */

static struct https_caller relay_caller(struct https *h, struct relay *r)
{
	struct https_caller c = {.access = VIEWER_DENIED, .fd = r->client};

	c.principal = tls_stream_principal(r->stream, &c.refusal);
	if (c.principal != NULL && h->viewers != NULL)
		c.access = viewers_access(h->viewers, c.principal);
	r->is_allowed = c.access == VIEWER_ALLOWED;
	return c;
}

static struct relay *relay_of(struct https *h, struct MHD_Connection *connection)
{
	const union MHD_ConnectionInfo *info =
		MHD_get_connection_info(connection, MHD_CONNECTION_INFO_CONNECTION_FD);

	for (size_t i = 0; info != NULL && i < h->count; i++) {
		if (h->relays[i].http == info->connect_fd)
			return &h->relays[i];
	}
	return NULL;
}

struct https_caller https_caller(struct https *h, struct MHD_Connection *connection)
{
	struct relay *r = relay_of(h, connection);

	return r != NULL
		       ? relay_caller(h, r)
		       : (struct https_caller){VIEWER_DENIED, NULL, "the connection is closed", -1};
}

static void note_rejection(struct https *h, const struct relay *r, const char *refusal)
{
	char host[NI_MAXHOST] = "an unknown address";

	h->rejected++;
	if (clock_now_ns() < h->log_again_ns)
		return;
	h->log_again_ns = clock_now_ns() + LOG_INTERVAL_NS;
	(void)getnameinfo((const struct sockaddr *)&r->address.address, r->address.size, host,
			  sizeof(host), NULL, 0, NI_NUMERICHOST);
	log_warning("web: closing the connection from %s: %s (logged at most once a minute)", host,
		    refusal);
}

bool https_should_close(struct MHD_Connection *connection)
{
	const union MHD_ConnectionInfo *info =
		MHD_get_connection_info(connection, MHD_CONNECTION_INFO_SOCKET_CONTEXT);
	struct https *h = info != NULL ? info->socket_context : NULL;
	struct relay *r = h != NULL ? relay_of(h, connection) : NULL;
	const char *refusal;

	if (r == NULL || !tls_stream_has_certificate(r->stream))
		return false;
	if (tls_stream_principal(r->stream, &refusal) != NULL)
		return tls_stream_left_s(r->stream) <= WEB_CONNECTION_TIMEOUT_S;
	note_rejection(h, r, refusal);
	return true;
}

uint64_t https_rejected(const struct https *h)
{
	return h->rejected;
}

static void connection_notify(void *h, struct MHD_Connection *connection, void **socket_context,
			      enum MHD_ConnectionNotificationCode code)
{
	*socket_context = h;
}

char *https_refusal(const struct https_caller *caller, const char *cell)
{
	if (caller->access == VIEWER_UNDECIDED)
		return mem_strdup("This replica cannot check your role, because its event loop is "
				  "not responding. Try again, or use another replica.\n");
	if (caller->principal == NULL)
		return mem_format("Access denied: %s.\nPresent a client certificate of this cell "
				  "that has the role look. See docs/web-tls.md\n",
				  caller->refusal);
	return mem_format("Access denied: %s does not have the role look on this replica.\nAsk an "
			  "administrator to add it to /ls/%s/acl/look. See docs/web-tls.md\n",
			  caller->principal, cell);
}

/* ---- one connection ------------------------------------------------------------------------- */

static bool should_retry(ssize_t result)
{
	return result < 0 && (errno == EAGAIN || errno == EINTR);
}

/* Sends as much as the socket accepts. Returns false if the socket has failed. */
static bool flush(int fd, struct buffer *b)
{
	const ssize_t sent = send(fd, b->data, b->size, MSG_NOSIGNAL);

	if (sent < 0)
		return should_retry(sent);
	b->size -= (size_t)sent;
	memmove(b->data, b->data + sent, b->size);
	return true;
}

/* Returns false if the connection has ended, as do the next three functions. */
static bool relay_read_client(struct https *h, struct relay *r, int64_t now_ns)
{
	uint8_t piece[PIECE_BYTES];
	const ssize_t size = recv(r->client, piece, sizeof(piece), 0);

	if (size <= 0)
		return should_retry(size);
	if (r->is_closing)
		return true;
	r->active_ns = now_ns;
	if (r->stream == NULL && piece[0] != TLS_HANDSHAKE_RECORD) {
		r->is_closing = true;
		return buffer_append(&r->to_client, bytes_of_text(plaintext_response));
	}
	if (r->stream == NULL)
		r->stream = tls_stream_new(h->tls);
	if (r->stream == NULL)
		return false;
	if (tls_stream_receive(r->stream, (struct bytes){piece, (size_t)size}, &r->to_plain,
			       &r->to_client) == TLS_STREAM_GOES_ON)
		return true;
	tls_stream_close(r->stream, &r->to_client);
	buffer_clear(&r->to_plain);
	r->is_closing = true;
	return r->to_client.size > 0;
}

static bool relay_read_plain(struct relay *r, int64_t now_ns)
{
	uint8_t piece[PIECE_BYTES];
	const ssize_t size = recv(r->plain, piece, sizeof(piece), 0);

	if (should_retry(size))
		return true;
	r->active_ns = now_ns;
	if (size > 0)
		return tls_stream_send(r->stream, (struct bytes){piece, (size_t)size},
				       &r->to_client);
	tls_stream_close(r->stream, &r->to_client);
	buffer_clear(&r->to_plain);
	r->is_closing = true;
	return r->to_client.size > 0;
}

static bool relay_open_plain(struct https *h, struct relay *r)
{
	int pair[2];

	if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0, pair) != 0)
		return false;
	/* libmicrohttpd may have closed this number for another client, whose identity must not
	 * pass to the new connection. */
	for (size_t i = 0; i < h->count; i++) {
		if (h->relays[i].http == pair[1])
			h->relays[i].http = -1;
	}
	r->plain = pair[0];
	r->http = pair[1];
	/* This takes the socket even if it fails. */
	return MHD_add_connection(h->daemon, r->http, (struct sockaddr *)&r->address.address,
				  r->address.size) == MHD_YES;
}

/* Moves at most one piece in each direction. `p` holds the results for relay_watch(). */
static bool relay_turn(struct https *h, struct relay *r, const struct pollfd p[2], int64_t now_ns)
{
	if ((p[0].revents & (POLLERR | POLLHUP)) != 0 ||
	    ((p[0].revents & POLLIN) != 0 && !relay_read_client(h, r, now_ns)))
		return false;
	if ((p[1].revents & ~POLLOUT) != 0 && !r->is_closing && !relay_read_plain(r, now_ns))
		return false;
	r->awaits_review = r->to_plain.size > 0 && relay_caller(h, r).access == VIEWER_UNDECIDED &&
			   now_ns - r->active_ns < REVIEW_TIMEOUT_NS;
	if (r->to_plain.size > 0 && !r->awaits_review) {
		if (r->plain < 0 && !relay_open_plain(h, r))
			return false;
		/* A request that was rejected early still gets its response. */
		if (!flush(r->plain, &r->to_plain))
			buffer_clear(&r->to_plain);
	}
	if (r->to_client.size > 0) {
		if (!flush(r->client, &r->to_client))
			return false;
		if (r->is_closing && r->to_client.size == 0)
			shutdown(r->client, SHUT_WR);
	}
	return now_ns - r->active_ns < WEB_CONNECTION_TIMEOUT_S * NS_PER_S;
}

/* A socket is read only when the buffers that it fills are empty, which bounds their size. */
static void relay_watch(const struct relay *r, struct pollfd ret_p[2])
{
	ret_p[0] = (struct pollfd){.fd = r->client};
	ret_p[1] = (struct pollfd){.fd = r->is_closing ? -1 : r->plain, .events = POLLIN};
	if (r->to_client.size > 0) {
		ret_p[0].events = POLLOUT;
		ret_p[1].fd = -1;
	} else if (r->to_plain.size == 0) {
		ret_p[0].events = POLLIN;
	} else if (!r->awaits_review) {
		ret_p[1].events = POLLIN | POLLOUT;
	}
}

/* The last connection moves into its position. */
static void relay_close(struct https *h, struct relay *r)
{
	close(r->client);
	if (r->plain >= 0)
		close(r->plain);
	tls_stream_free(r->stream);
	buffer_release(&r->to_client);
	buffer_release(&r->to_plain);
	*r = h->relays[--h->count];
}

/* ---- the thread ----------------------------------------------------------------------------- */

static bool make_room(struct https *h, int64_t now_ns)
{
	struct relay *oldest = NULL;

	if (h->count < WEB_CONNECTIONS_MAX)
		return true;
	for (struct relay *r = h->relays; r < h->relays + h->count; r++) {
		if (!r->is_allowed && (oldest == NULL || r->accepted_ns < oldest->accepted_ns))
			oldest = r;
	}
	if (oldest == NULL || now_ns - oldest->accepted_ns < GRACE_NS)
		return false;
	relay_close(h, oldest);
	return true;
}

static void accept_one(struct https *h, int listener, int64_t now_ns)
{
	struct relay r = {.client = -1, .plain = -1, .http = -1};
	const int one = 1;

	r.address.size = sizeof(r.address.address);
	if (make_room(h, now_ns))
		r.client = accept4(listener, (struct sockaddr *)&r.address.address, &r.address.size,
				   SOCK_NONBLOCK | SOCK_CLOEXEC);
	if (r.client < 0) {
		h->accept_again_ns = now_ns + RETRY_MS * NS_PER_MS;
		return;
	}
	(void)setsockopt(r.client, IPPROTO_TCP, TCP_NODELAY, &one, sizeof(one));
	r.accepted_ns = r.active_ns = now_ns;
	buffer_init(&r.to_client, OUT_MAX_BYTES);
	buffer_init(&r.to_plain, PIECE_BYTES + TLS_STREAM_KEPT_BYTES);
	h->relays[h->count++] = r;
}

/* Waits for events and handles them. Returns false when the thread must stop. */
static bool turn(struct https *h, int http_events)
{
	struct pollfd all[2 + NAMES_PLACES_MAX + 2 * WEB_CONNECTIONS_MAX];
	struct pollfd *listeners = all + 2, *relays = listeners + h->listener_count;
	const bool accepts = clock_now_ns() >= h->accept_again_ns;
	int timeout_ms = accepts ? IDLE_MS : RETRY_MS;
	MHD_UNSIGNED_LONG_LONG http_ms;
	int64_t now_ns;

	all[0] = (struct pollfd){.fd = h->stop, .events = POLLIN};
	all[1] = (struct pollfd){.fd = http_events, .events = POLLIN};
	for (size_t i = 0; i < h->listener_count; i++)
		listeners[i] = (struct pollfd){accepts ? h->listeners[i] : -1, POLLIN, 0};
	for (size_t i = 0; i < h->count; i++) {
		relay_watch(&h->relays[i], &relays[2 * i]);
		if (h->relays[i].awaits_review)
			timeout_ms = RETRY_MS;
	}
	if (MHD_get_timeout(h->daemon, &http_ms) == MHD_YES && http_ms < (unsigned)timeout_ms)
		timeout_ms = (int)http_ms;
	/* poll() rejects more entries than the process may have open files. */
	if (poll(all, 2 + h->listener_count + 2 * h->count, timeout_ms) < 0) {
		if (errno != EINTR && h->count > 0)
			relay_close(h, &h->relays[h->count - 1]);
		return true;
	}
	now_ns = clock_now_ns();
	(void)tls_server_renew(h->tls);
	for (size_t i = h->count; i > 0; i--) {
		if (!relay_turn(h, &h->relays[i - 1], &relays[2 * (i - 1)], now_ns))
			relay_close(h, &h->relays[i - 1]);
	}
	for (size_t i = 0; i < h->listener_count; i++) {
		if (listeners[i].revents != 0)
			accept_one(h, h->listeners[i], now_ns);
	}
	MHD_run(h->daemon);
	return all[0].revents == 0;
}

static void *https_main(void *argument)
{
	struct https *h = argument;
	const int http_events = MHD_get_daemon_info(h->daemon, MHD_DAEMON_INFO_EPOLL_FD)->epoll_fd;

	while (turn(h, http_events))
		;
	return NULL;
}

struct https *https_new(struct tls_server *tls, struct viewers *viewers)
{
	struct https *h = mem_zalloc(sizeof(*h));

	h->tls = tls;
	h->viewers = viewers;
	h->stop = -1;
	return h;
}

void https_listen(struct https *h, int fd)
{
	CHECK(!h->is_started && h->listener_count < NAMES_PLACES_MAX);
	h->listeners[h->listener_count++] = fd;
}

int https_start(struct https *h, MHD_AccessHandlerCallback handler, void *context)
{
	int code;

	h->stop = eventfd(0, EFD_CLOEXEC);
	if (h->stop < 0)
		return errno;
	/* The limit leaves room for connections whose end libmicrohttpd has not yet noticed. */
	h->daemon = MHD_start_daemon(MHD_USE_EPOLL | MHD_USE_NO_LISTEN_SOCKET, 0, NULL, NULL,
				     handler, context, MHD_OPTION_CONNECTION_LIMIT,
				     2u * WEB_CONNECTIONS_MAX, MHD_OPTION_CONNECTION_TIMEOUT,
				     (unsigned)WEB_CONNECTION_TIMEOUT_S,
				     MHD_OPTION_NOTIFY_CONNECTION, connection_notify, h,
				     MHD_OPTION_END);
	if (h->daemon == NULL)
		return errno != 0 ? errno : EAGAIN;
	code = pthread_create(&h->thread, NULL, https_main, h);
	h->is_started = code == 0;
	return code;
}

void https_free(struct https *h)
{
	if (h == NULL)
		return;
	if (h->is_started) {
		CHECK(eventfd_write(h->stop, 1) == 0);
		CHECK(pthread_join(h->thread, NULL) == 0);
	}
	while (h->listener_count > 0)
		close(h->listeners[--h->listener_count]);
	while (h->count > 0)
		relay_close(h, &h->relays[h->count - 1]);
	if (h->daemon != NULL)
		MHD_stop_daemon(h->daemon);
	if (h->stop >= 0)
		close(h->stop);
	tls_server_free(h->tls);
	free(h);
}
