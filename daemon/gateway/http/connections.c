#include "gateway/http/connections.h"

#include <errno.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <microhttpd.h>
#include <string.h>
#include <sys/epoll.h>
#include <unistd.h>
#include <utlist.h>

#include "base/check.h"
#include "base/clock.h"
#include "base/table.h"
#include "base/timers.h"
#include "gateway/http/request.h"
#include "support/log.h"
#include "support/log_limit.h"

#define EVENTS_AT_ONCE 128
#define ACCEPTS_AT_ONCE 64
#define FILES_PER_CONNECTION 3
#define RECEIVE_BYTES ((size_t)8 << 10)
#define INPUT_MAX_BYTES (HTTP_HEAD_MAX_BYTES + RECEIVE_BYTES + TLS_STREAM_KEPT_BYTES)
#define OUTPUT_MAX_BYTES (2 * HTTP_BODY_MAX_BYTES)
/* At the limit, a new connection replaces one that has been in its state for this long. */
#define EVICT_AFTER_NS (500 * NS_PER_MS)
#define CONTINUE_LINE "HTTP/1.1 100 "

enum state {
	IDLE,
	READING, /* The head of a request is incomplete. */
	PARSING, /* The server has the head. */
	SERVING, /* The server has accepted the request. */
	WRITING, /* The client has yet to take the whole response. */
	CLOSING, /* Input is discarded, since a reset would destroy the last response. */
	CLOSED,
};

static const int64_t timeouts_s[] = {
	[IDLE] = 75, [READING] = 10, [PARSING] = 10, [WRITING] = 10, [CLOSING] = 2, [CLOSED] = 0};

/* Each epoll event points to one of these. */
struct source {
	enum { OF_CLIENT, OF_PAIR, OF_LISTENER, OF_HANDSHAKES, OF_SERVER } kind;
	struct http_connection *connection;
};

struct origin {
	char host[PLACE_TEXT_BYTES];
	int64_t connections;
	UT_hash_handle hh;
};

struct http_connection {
	struct http_connections *all;
	enum state state;
	int64_t since_ns;
	struct timer timer;
	int fd, epoll; /* the client's socket, and the epoll that watches it */
	uint32_t events;
	int pair, server_fd; /* -1: none */
	struct source of_client, of_pair;
	struct origin *origin;
	bool is_excess;         /* beyond the limit of its address */
	struct tls_stream *tls; /* owned; NULL: plaintext */
	struct buffer input, output;
	struct http_head_scan scan;
	void *request;
	struct http_connection *prev, *next;
	UT_hash_handle hh;
};

struct http_connections {
	struct http_port port;
	struct http_callbacks callbacks;
	/* Each iteration takes only one step of a handshake, so that requests have priority. */
	int epoll, handshakes;
	struct source of_listener, of_handshakes, of_server;
	bool accepts;
	/* One of these lists owns each connection, oldest first. Closed connections are freed
	 * later, because events may still point to them. */
	struct http_connection *evictable, *serving, *closed;
	struct http_connection *by_server_fd;
	struct origin *origins; /* owned */
	struct timers timers;
	struct log_limit log_limit;
};

static bool control(int epoll, int what, int fd, uint32_t events, struct source *source)
{
	return epoll_ctl(epoll, what, fd, &(struct epoll_event){events, {.ptr = source}}) == 0;
}

static void buffer_consume(struct buffer *b, size_t size)
{
	b->size -= size;
	if (b->size > 0)
		memmove(b->data, b->data + size, b->size);
	else
		buffer_release(b);
}

/* ---- states --------------------------------------------------------------------------------- */

static struct http_connection **list_of(const struct http_connection *c)
{
	if (c->state == CLOSED)
		return &c->all->closed;
	return c->state == SERVING ? &c->all->serving : &c->all->evictable;
}

static void state_set(struct http_connection *c, enum state state)
{
	struct http_connection **list = list_of(c);

	DL_DELETE(*list, c);
	c->state = state;
	c->since_ns = clock_now_ns();
	list = list_of(c);
	DL_APPEND(*list, c);
	if (timeouts_s[state] > 0)
		timers_set(&c->all->timers, &c->timer, c->since_ns + timeouts_s[state] * NS_PER_S);
	else
		timers_cancel(&c->all->timers, &c->timer);
}

static void pair_close(struct http_connection *c)
{
	if (c->request != NULL)
		c->all->callbacks.abandoned(c->all->callbacks.context, c->request);
	if (c->server_fd >= 0)
		HASH_DEL(c->all->by_server_fd, c);
	if (c->pair >= 0)
		close(c->pair);
	c->request = NULL;
	c->pair = c->server_fd = -1;
}

static void connection_close(struct http_connection *c)
{
	if (c->state == CLOSED)
		return;
	pair_close(c);
	/* Otherwise the kernel would keep the output that the client does not read. */
	if (c->output.size > 0)
		(void)setsockopt(c->fd, SOL_SOCKET, SO_LINGER, &(struct linger){1, 0},
				 sizeof(struct linger));
	close(c->fd);
	if (--c->origin->connections == 0) {
		HASH_DEL(c->all->origins, c->origin);
		free(c->origin);
	}
	c->all->port.figures->connections--;
	state_set(c, CLOSED);
}

static void closed_free(struct http_connections *all)
{
	while (all->closed != NULL) {
		struct http_connection *c = all->closed;

		all->closed = c->next;
		tls_stream_free(c->tls);
		buffer_release(&c->input);
		buffer_release(&c->output);
		free(c);
	}
}

/* ---- output --------------------------------------------------------------------------------- */

static void output_add(struct http_connection *c, struct bytes b)
{
	if (c->tls != NULL ? !tls_stream_send(c->tls, b, &c->output)
			   : !buffer_append(&c->output, b))
		connection_close(c);
}

static void output_send(struct http_connection *c)
{
	ssize_t size;

	if (c->state == CLOSED)
		return;
	size = c->output.size > 0 ? send(c->fd, c->output.data, c->output.size, MSG_NOSIGNAL) : 0;
	if (size > 0)
		buffer_consume(&c->output, (size_t)size);
	else if (size < 0 && errno != EAGAIN && errno != EINTR)
		connection_close(c);
	if (c->state == CLOSING && c->output.size == 0)
		(void)shutdown(c->fd, SHUT_WR);
}

static void closing_begin(struct http_connection *c)
{
	if (c->state >= CLOSING)
		return;
	pair_close(c);
	buffer_release(&c->input);
	if (c->tls != NULL)
		tls_stream_close(c->tls, &c->output);
	state_set(c, CLOSING);
	output_send(c);
}

/* Answers without the server, and ends the connection. */
static void refuse(struct http_connection *c, unsigned status, enum error e, const char *message)
{
	struct http_response r = http_response_error(status, e, message);
	char *text = mem_format("HTTP/1.1 %u %s\r\nConnection: close\r\n"
				"Content-Type: application/json\r\nContent-Length: %zu\r\n\r\n%.*s",
				status, MHD_get_reason_phrase_for(status), r.body.size,
				(int)r.body.size, (const char *)r.body.data);

	c->all->port.figures->responses[http_outcome_of(status)]++;
	output_add(c, bytes_of_text(text));
	free(text);
	buffer_release(&r.body);
	closing_begin(c);
}

static void refuse_malformed(struct http_connection *c)
{
	refuse(c, MHD_HTTP_BAD_REQUEST, ERROR_MALFORMED,
	       "the request is not valid HTTP/1.1: check its headers, and percent-encode the URL");
}

/* Takes the server's output. If that is the library's own error page, a JSON error replaces it. */
static void pair_read(struct http_connection *c)
{
	uint8_t room[RECEIVE_BYTES];
	ssize_t size = sizeof(room);

	while (c->pair >= 0 && size == (ssize_t)sizeof(room)) {
		bool is_interim;

		size = recv(c->pair, room, sizeof(room), 0);
		if (size < 0 && (errno == EAGAIN || errno == EINTR))
			return;
		is_interim = size >= (ssize_t)strlen(CONTINUE_LINE) &&
			     memcmp(room, CONTINUE_LINE, strlen(CONTINUE_LINE)) == 0;
		if (size > 0 && (c->state == SERVING || is_interim))
			output_add(c, (struct bytes){room, (size_t)size});
		else if (c->state == PARSING)
			refuse_malformed(c);
		else
			closing_begin(c);
	}
}

/* ---- input ---------------------------------------------------------------------------------- */

static bool pair_open(struct http_connection *c)
{
	struct http_connections *all = c->all;
	struct http_connection *former;
	int fds[2];

	if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0, fds) != 0)
		return false;
	c->pair = fds[0];
	c->server_fd = fds[1];
	/* The server may have closed a descriptor of this number a moment ago. */
	HASH_REPLACE_INT(all->by_server_fd, server_fd, c, former);
	if (former != NULL)
		former->server_fd = -1;
	return all->callbacks.opened(all->callbacks.context, fds[1]) &&
	       !listener_is_short_of_files(fds[1]) &&
	       control(all->epoll, EPOLL_CTL_ADD, c->pair, EPOLLIN, &c->of_pair);
}

static void head_pass(struct http_connection *c)
{
	const size_t size = c->scan.size_bytes;

	if (c->is_excess) {
		refuse(c, MHD_HTTP_TOO_MANY_REQUESTS, ERROR_RESOURCE_EXHAUSTED,
		       "your address has too many connections: close some, or raise the gateway's "
		       "--max-connections-per-address");
	} else if (c->pair < 0 && !pair_open(c)) {
		refuse(c, MHD_HTTP_TOO_MANY_REQUESTS, ERROR_RESOURCE_EXHAUSTED,
		       "the gateway has reached its limit of open files: retry later");
	} else if (send(c->pair, c->input.data, size, MSG_NOSIGNAL) != (ssize_t)size) {
		closing_begin(c);
	} else {
		buffer_consume(&c->input, size);
		c->scan = (struct http_head_scan){0};
		state_set(c, PARSING);
	}
}

static void refuse_body(struct http_connection *c)
{
	refuse(c, MHD_HTTP_CONTENT_TOO_LARGE, ERROR_TOO_LARGE,
	       "requests must not have a body: put the parameters into the URL, as in "
	       "?id=ID&for=30m");
}

static void input_scan(struct http_connection *c)
{
	/* An attached request awaits its chunks, and the first one must have the size 0. */
	if (c->request != NULL && c->input.data[0] != '0') {
		refuse_body(c);
		return;
	}
	switch (http_head_scan(&c->scan, buffer_view(&c->input))) {
	case HTTP_HEAD_PARTIAL:
		if (c->state == IDLE)
			state_set(c, READING);
		break;
	case HTTP_HEAD_COMPLETE:
		head_pass(c);
		break;
	case HTTP_HEAD_MALFORMED:
		refuse_malformed(c);
		break;
	case HTTP_HEAD_LONG_URL:
		refuse(c, MHD_HTTP_URI_TOO_LONG, ERROR_TOO_LARGE,
		       "the URL exceeds 8000 bytes: use at most 1024 for the path, and "
		       "128 for the id");
		break;
	case HTTP_HEAD_TOO_LARGE:
		refuse(c, MHD_HTTP_REQUEST_HEADER_FIELDS_TOO_LARGE, ERROR_TOO_LARGE,
		       "the request exceeds 8000 bytes or 100 fields: send fewer or "
		       "shorter headers");
		break;
	}
}

/* Does everything that the connection's buffers allow. */
static void advance(struct http_connection *c)
{
	uint32_t events = EPOLLRDHUP;

	output_send(c);
	if (c->state == WRITING && c->output.size == 0)
		state_set(c, IDLE);
	if (c->state <= READING && c->input.size > 0)
		input_scan(c);
	events |= c->input.size <= HTTP_HEAD_MAX_BYTES ? EPOLLIN : 0;
	events |= c->output.size > 0 ? EPOLLOUT : 0;
	if (c->state != CLOSED && events != c->events)
		CHECK(control(c->epoll, EPOLL_CTL_MOD, c->fd, events, &c->of_client));
	c->events = events;
}

static void tls_received(struct http_connection *c, struct bytes b)
{
	const enum tls_progress progress = tls_stream_receive(c->tls, b, &c->input, &c->output);

	if (progress == TLS_STREAM_FAILED &&
	    log_limit_allows(&c->all->log_limit, c->origin->host, clock_now_ns()))
		log_warning("refused an HTTPS connection of %s: %s", c->origin->host,
			    tls_stream_trouble(c->tls));
	if (progress != TLS_STREAM_GOES_ON) {
		closing_begin(c);
	} else if (c->epoll == c->all->handshakes && tls_stream_subject(c->tls) != NULL) {
		CHECK(control(c->epoll, EPOLL_CTL_DEL, c->fd, 0, NULL));
		c->epoll = c->all->epoll;
		if (!control(c->epoll, EPOLL_CTL_ADD, c->fd, c->events, &c->of_client))
			connection_close(c);
	}
}

static void client_read(struct http_connection *c)
{
	uint8_t room[RECEIVE_BYTES];
	const ssize_t size = recv(c->fd, room, sizeof(room), 0);

	if (size <= 0 || c->state == CLOSING)
		return;
	if (c->all->port.tls == NULL) {
		CHECK(buffer_append(&c->input, (struct bytes){room, (size_t)size}));
		return;
	}
	/* An HTTP method starts with a letter, and a TLS record does not. */
	if (c->tls == NULL && room[0] >= 'A' && room[0] <= 'Z') {
		refuse(c, MHD_HTTP_BAD_REQUEST, ERROR_MALFORMED,
		       "this port requires TLS: use https://");
		return;
	}
	if (c->tls == NULL)
		c->tls = tls_stream_new(c->all->port.tls);
	if (c->tls != NULL)
		tls_received(c, (struct bytes){room, (size_t)size});
	else
		connection_close(c);
}

static void client_event(struct http_connection *c, uint32_t events)
{
	if ((events & EPOLLIN) != 0 && c->input.size <= HTTP_HEAD_MAX_BYTES)
		client_read(c);
	if ((events & (EPOLLRDHUP | EPOLLHUP | EPOLLERR)) == 0)
		return;
	/* A client that has closed only its sending side looks like one that is gone (H1). */
	if (c->state < WRITING && (c->state != IDLE || c->input.size > 0))
		refuse(c, MHD_HTTP_BAD_REQUEST, ERROR_CANCELLED,
		       "keep the connection open in both directions until the response arrives");
	connection_close(c);
}

/* ---- accepting ------------------------------------------------------------------------------ */

static void accepting_set(struct http_connections *all, bool accepts)
{
	const struct listener *l = all->port.listener;

	for (uint32_t i = 0; i < l->count && accepts != all->accepts; i++)
		CHECK(control(all->epoll, EPOLL_CTL_MOD, l->fds[i], accepts ? EPOLLIN : 0,
			      &all->of_listener));
	all->accepts = accepts;
}

static struct http_connection *connection_add(struct http_connections *all, int fd,
					      const struct names_place *from)
{
	struct http_connection *c = mem_alloc(sizeof(*c));
	struct origin key = {0};

	*c = (struct http_connection){
		.all = all,
		.timer.owner = c,
		.fd = fd,
		.epoll = all->port.tls != NULL ? all->handshakes : all->epoll,
		.events = EPOLLIN | EPOLLRDHUP,
		.pair = -1,
		.server_fd = -1,
		.of_client = {OF_CLIENT, c},
		.of_pair = {OF_PAIR, c},
	};
	place_format(from, key.host);
	*strrchr(key.host, ':') = '\0';
	HASH_FIND_STR(all->origins, key.host, c->origin);
	if (c->origin == NULL) {
		c->origin = mem_dup(&key, sizeof(key));
		HASH_ADD_STR(all->origins, host, c->origin);
	}
	c->is_excess = ++c->origin->connections > all->port.limits->address_connections_max;
	all->port.figures->connections++;
	buffer_init(&c->input, INPUT_MAX_BYTES);
	buffer_init(&c->output, OUTPUT_MAX_BYTES);
	DL_APPEND(all->evictable, c);
	state_set(c, IDLE);
	if (listener_is_short_of_files(fd) ||
	    !control(c->epoll, EPOLL_CTL_ADD, fd, c->events, &c->of_client))
		connection_close(c);
	return c;
}

/* Returns the time since we last sent data, or else since the kernel established the connection. */
static int64_t unanswered_ns(const struct http_connection *c)
{
	struct tcp_info info;
	socklen_t size = sizeof(info);

	if (getsockopt(c->fd, IPPROTO_TCP, TCP_INFO, &info, &size) != 0)
		return 0;
	return info.tcpi_last_data_sent * NS_PER_MS;
}

/* Closes a new connection that has already been idle or stalled in the kernel's backlog. If each of
 * those got its own EVICT_AFTER_NS, the clients behind them would wait for minutes. */
static void close_if_stalled(struct http_connection *c)
{
	if (c->state == CLOSED || unanswered_ns(c) < EVICT_AFTER_NS)
		return;
	client_read(c);
	advance(c);
	if (c->state <= READING && unanswered_ns(c) >= EVICT_AFTER_NS)
		connection_close(c);
}

/* Returns false if no connection can be accepted now. Without room, new connections wait in the
 * kernel until the next tick. */
static bool accept_one(struct http_connections *all, int listener)
{
	const bool is_full = all->port.figures->connections >= all->port.figures->connections_limit;
	struct http_connection *oldest = all->evictable, *c;
	struct names_place from = {.size = sizeof(from.address)};
	int fd;

	if (is_full && (oldest == NULL || clock_now_ns() < oldest->since_ns + EVICT_AFTER_NS)) {
		accepting_set(all, false);
		return false;
	}
	fd = accept4(listener, (struct sockaddr *)&from.address, &from.size,
		     SOCK_CLOEXEC | SOCK_NONBLOCK);
	if (fd < 0) {
		if (errno == EMFILE || errno == ENFILE || errno == ENOBUFS || errno == ENOMEM)
			accepting_set(all, false);
		return false;
	}
	place_unmap(&from);
	c = connection_add(all, fd, &from);
	if (is_full)
		close_if_stalled(c);
	if (is_full && c->state != CLOSED)
		connection_close(oldest);
	return true;
}

static void accept_some(struct http_connections *all)
{
	const struct listener *l = all->port.listener;

	for (uint32_t i = 0; i < l->count; i++) {
		for (int n = 0; n < ACCEPTS_AT_ONCE && accept_one(all, l->fds[i]); n++)
			continue;
	}
}

/* ---- all connections ------------------------------------------------------------------------ */

void http_connections_run(struct http_connections *all)
{
	struct epoll_event events[EVENTS_AT_ONCE];
	const int count = epoll_wait(all->epoll, events, EVENTS_AT_ONCE, 0);

	for (int i = 0; i < count; i++) {
		const struct source *s = events[i].data.ptr;

		if (s->kind == OF_HANDSHAKES && epoll_wait(all->handshakes, &events[i], 1, 0) == 1)
			s = events[i].data.ptr;
		if (s->kind == OF_LISTENER)
			accept_some(all);
		if (s->connection == NULL || s->connection->state == CLOSED)
			continue;
		if (s->kind == OF_CLIENT)
			client_event(s->connection, events[i].events);
		else
			pair_read(s->connection);
		advance(s->connection);
	}
	if (all->closed != NULL)
		accepting_set(all, true);
	closed_free(all);
}

void http_connections_tick(struct http_connections *all, int64_t now_ns)
{
	const uint64_t possible = listener_files_for_clients() / FILES_PER_CONNECTION;
	const uint64_t wanted = (uint64_t)all->port.limits->connections_max;
	struct timer *timer;

	all->port.figures->connections_limit = possible < wanted ? possible : wanted;
	accepting_set(all, true);
	while ((timer = timers_expire(&all->timers, now_ns)) != NULL) {
		struct http_connection *c = timer->owner;

		if (c->state == READING || c->state == PARSING)
			refuse(c, MHD_HTTP_REQUEST_TIMEOUT, ERROR_DEADLINE_EXCEEDED,
			       "the request was incomplete after 10 seconds: send it again");
		else
			connection_close(c);
		advance(c);
	}
	closed_free(all);
}

struct http_connections *http_connections_new(const struct http_port *port,
					      const struct http_callbacks *callbacks, int server_fd)
{
	struct http_connections *all = mem_alloc(sizeof(*all));
	bool good;

	*all = (struct http_connections){
		.port = *port,
		.callbacks = *callbacks,
		.epoll = epoll_create1(EPOLL_CLOEXEC),
		.handshakes = epoll_create1(EPOLL_CLOEXEC),
		.of_listener.kind = OF_LISTENER,
		.of_handshakes.kind = OF_HANDSHAKES,
		.of_server.kind = OF_SERVER,
	};
	good = control(all->epoll, EPOLL_CTL_ADD, all->handshakes, EPOLLIN, &all->of_handshakes) &&
	       control(all->epoll, EPOLL_CTL_ADD, server_fd, EPOLLIN, &all->of_server);
	for (uint32_t i = 0; good && i < port->listener->count; i++)
		good = control(all->epoll, EPOLL_CTL_ADD, port->listener->fds[i], 0,
			       &all->of_listener);
	if (good)
		return all;
	http_connections_free(all);
	return NULL;
}

void http_connections_free(struct http_connections *all)
{
	if (all == NULL)
		return;
	while (all->serving != NULL)
		refuse(all->serving, MHD_HTTP_SERVICE_UNAVAILABLE, ERROR_UNAVAILABLE,
		       "the gateway is stopping; send the same request again");
	while (all->evictable != NULL)
		connection_close(all->evictable);
	closed_free(all);
	if (all->epoll >= 0)
		close(all->epoll);
	if (all->handshakes >= 0)
		close(all->handshakes);
	timers_release(&all->timers);
	free(all);
}

int http_connections_descriptor(const struct http_connections *all)
{
	return all->epoll;
}

/* ---- requests ------------------------------------------------------------------------------- */

struct http_connection *http_connection_attach(struct http_connections *all, int fd, void *request)
{
	struct http_connection *c;

	HASH_FIND_INT(all->by_server_fd, &fd, c);
	if (c == NULL || c->state != PARSING || c->request != NULL)
		return NULL;
	c->request = request;
	return c;
}

const char *http_connection_address(const struct http_connection *c)
{
	return c->origin->host;
}

void http_connection_read_more(struct http_connection *c)
{
	state_set(c, READING);
	advance(c);
}

void http_connection_refuse_body(struct http_connection *c)
{
	refuse_body(c);
	advance(c);
}

void http_connection_await(struct http_connection *c)
{
	state_set(c, SERVING);
}

void http_connection_detach(struct http_connection *c, bool was_answered)
{
	c->request = NULL;
	if (c->state != SERVING) {
		refuse_malformed(c);
	} else if (!was_answered) {
		connection_close(c);
	} else {
		pair_read(c);
		if (c->state == SERVING)
			state_set(c, WRITING);
	}
	advance(c);
}
