#include "gateway/zookeeper/sockets.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <sys/epoll.h>
#include <unistd.h>
#include <utlist.h>

#include "base/clock.h"
#include "base/table.h"
#include "base/timers.h"
#include "support/log.h"
#include "support/log_limit.h"

#define EVENTS_AT_ONCE 256
#define ACCEPTS_AT_ONCE 64
#define RECEIVE_BYTES ((size_t)64 << 10)
#define ENCRYPT_BYTES ((size_t)64 << 10)
/* Room for what is encrypted at once, or for a handshake. */
#define ENCRYPTED_MAX_BYTES ((size_t)256 << 10)
/* A client may close its socket right behind its last requests, or its session before it has read
 * the last answers. The connection is served for so much longer. */
#define LINGER_NS NS_PER_S

/* An event of epoll points to this first member of a connection. */
enum source_of_event { EVENT_OF_CLIENT, EVENT_OF_LISTENER, EVENT_OF_HANDSHAKES, EVENT_OF_SIGNALS };

/* An address from which clients are connected. */
struct origin {
	char host[PLACE_TEXT_BYTES];
	int64_t connections;
	UT_hash_handle hh;
};

struct client_socket {
	enum source_of_event source;
	int fd;
	uint32_t events; /* that epoll watches */
	uint16_t port;
	bool is_blocked; /* the socket takes no more now */
	bool has_ended;  /* the client sends no more, and the socket has left epoll */
	int64_t received_ns;
	struct origin *origin;
	struct zookeeper_client *client; /* owned; NULL during the handshake */
	struct tls_stream *tls;          /* owned; NULL: plaintext */
	struct buffer encrypted;         /* what the socket has not taken yet */
	/* Counts the layer's unsent bytes that are in `encrypted`. They are sent only when all
	 * of it has left, so that the layer can still hold them back (G8). */
	size_t encrypted_plain_bytes;
	struct timer timer; /* the end of its handshake, or of its lingering */
	struct client_socket *previous, *next;
};

struct sockets {
	const struct gateway_settings *settings;
	const struct listener *listener;
	struct tls_server *tls;
	struct zookeeper *layer;
	/* Handshakes have an epoll of their own, of which each iteration takes one event. A step
	 * takes a millisecond, and open connections must not wait behind thousands of them. */
	int epoll, handshakes;
	enum source_of_event of_listener, of_handshakes, of_signals;
	bool accepts;
	bool has_closed;           /* a client of the layer, since sockets_write() last returned */
	struct client_socket *all; /* owned */
	struct origin *origins;    /* owned; by host */
	struct timers timers;
	struct log_limit log_limit;
	struct sockets_figures figures;
	struct buffer plain;
	uint8_t received[RECEIVE_BYTES];
};

static bool control(int epoll, int what, int fd, uint32_t events, void *source)
{
	return epoll_ctl(epoll, what, fd, &(struct epoll_event){events, {.ptr = source}}) == 0;
}

/* ---- the log -------------------------------------------------------------------------------- */

/* The limit counts by address and kind: another port or session each time is no other client. */
static bool may_log(struct sockets *s, const char *host, const char *kind)
{
	char line[2 * PLACE_TEXT_BYTES];

	snprintf(line, sizeof(line), "%s %s", host, kind);
	return s->settings->log_level == LOG_LEVEL_DEBUG ||
	       log_limit_allows(&s->log_limit, line, clock_now_ns());
}

static void refusal_note(struct sockets *s, enum sockets_refusal kind, const char *host,
			 const char *why)
{
	s->figures.refused[kind]++;
	if (may_log(s, host, why))
		log_warning("refused a connection of %s: %s", host, why);
}

static enum log_level level_of(enum zookeeper_end end)
{
	switch (end) {
	case ZOOKEEPER_END_NONE:
	case ZOOKEEPER_END_CLOSED:
	case ZOOKEEPER_END_GONE:
	case ZOOKEEPER_END_NOT_READY: /* the gateway has logged the cause once */
		return LOG_LEVEL_DEBUG;
	case ZOOKEEPER_END_EXPIRED:
	case ZOOKEEPER_END_SILENT:
	case ZOOKEEPER_END_MOVED:
		return LOG_LEVEL_INFO;
	default:
		return LOG_LEVEL_WARNING;
	}
}

static void end_log(struct sockets *s, const struct client_socket *c)
{
	const enum zookeeper_end told = zookeeper_client_end(c->client);
	const enum zookeeper_end end = told != ZOOKEEPER_END_NONE ? told : ZOOKEEPER_END_GONE;
	const char *why = zookeeper_client_why(c->client), *name = zookeeper_end_name(end);

	if (level_of(end) <= s->settings->log_level && may_log(s, c->origin->host, name))
		log_write(level_of(end), "disconnected %s port %u, session 0x%" PRIx64 " (%s)%s%s",
			  c->origin->host, c->port, zookeeper_client_guest(c->client), name,
			  why != NULL ? ": " : "", why != NULL ? why : "");
}

/* ---- closing -------------------------------------------------------------------------------- */

static void socket_close(struct sockets *s, struct client_socket *c)
{
	if (c->client != NULL) {
		end_log(s, c);
		if (zookeeper_client_end(c->client) == ZOOKEEPER_END_SESSIONS)
			s->figures.refused[REFUSED_ADDRESS_LIMIT]++;
		zookeeper_client_free(c->client);
		s->has_closed = true;
	}
	if (c->is_blocked) {
		/* Otherwise the kernel would keep what the client does not read. */
		(void)setsockopt(c->fd, SOL_SOCKET, SO_LINGER, &(struct linger){1, 0},
				 sizeof(struct linger));
	} else if (c->tls != NULL && c->encrypted_plain_bytes == 0) {
		tls_stream_close(c->tls, &c->encrypted); /* or an alert is there already */
		(void)send(c->fd, c->encrypted.data, c->encrypted.size, MSG_NOSIGNAL);
	}
	close(c->fd);
	tls_stream_free(c->tls);
	buffer_release(&c->encrypted);
	timers_cancel(&s->timers, &c->timer);
	if (--c->origin->connections == 0) {
		HASH_DEL(s->origins, c->origin);
		free(c->origin);
	}
	DL_DELETE2(s->all, c, previous, next);
	s->figures.connections--;
	free(c);
}

/* ---- writing -------------------------------------------------------------------------------- */

/* Returns how many bytes the socket took; -1: it has failed. */
static ssize_t socket_send(struct client_socket *c, struct bytes b)
{
	ssize_t size = send(c->fd, b.data, b.size, MSG_NOSIGNAL);

	if (size < 0 && errno != EAGAIN && errno != EINTR)
		return -1;
	c->is_blocked = size != (ssize_t)b.size;
	return size > 0 ? size : 0;
}

static bool encrypted_send(struct client_socket *c)
{
	struct buffer *b = &c->encrypted;
	const ssize_t size = b->size > 0 ? socket_send(c, buffer_view(b)) : 0;

	if (size <= 0)
		return size == 0;
	b->size -= (size_t)size;
	memmove(b->data, b->data + size, b->size);
	if (b->size == 0)
		buffer_release(b);
	return true;
}

/* Returns how many of the unsent bytes have left; -1: the connection has failed. */
static ssize_t tls_send_unsent(struct client_socket *c, struct bytes unsent)
{
	size_t size = c->encrypted_plain_bytes;

	if (size > unsent.size)
		return -1; /* the layer has dropped them, since it ends the client */
	if (size == 0) {
		size = unsent.size < ENCRYPT_BYTES ? unsent.size : ENCRYPT_BYTES;
		if (!tls_stream_send(c->tls, (struct bytes){unsent.data, size}, &c->encrypted))
			return -1;
		c->encrypted_plain_bytes = size;
	}
	if (!encrypted_send(c))
		return -1;
	if (c->is_blocked)
		return 0;
	c->encrypted_plain_bytes = 0;
	return (ssize_t)size;
}

/* Sends until the socket or the layer allows no more. False: the connection has failed. */
static bool unsent_send(struct client_socket *c)
{
	while (!c->is_blocked) {
		const struct bytes unsent = zookeeper_client_unsent(c->client, clock_now_ns());
		ssize_t size;

		if (unsent.size == 0)
			break;
		size = c->tls != NULL ? tls_send_unsent(c, unsent) : socket_send(c, unsent);
		if (size < 0)
			return false;
		if (size > 0)
			zookeeper_client_sent(c->client, (size_t)size);
		if ((size_t)size == unsent.size)
			break;
	}
	return true;
}

static void events_set(struct sockets *s, struct client_socket *c)
{
	const bool reads = c->client == NULL || zookeeper_client_wants_bytes(c->client);
	const uint32_t events = (reads ? EPOLLIN : 0) | (c->is_blocked ? EPOLLOUT : 0);

	if (events != c->events && !c->has_ended)
		CHECK(control(c->client != NULL ? s->epoll : s->handshakes, EPOLL_CTL_MOD, c->fd,
			      events, c));
	c->events = events;
}

/* Does what the layer wants for the client. False: the connection is closed. */
static bool socket_write(struct sockets *s, struct client_socket *c)
{
	const enum zookeeper_end end = zookeeper_client_end(c->client);
	const bool has_failed = !unsent_send(c);
	const bool lingers = end == ZOOKEEPER_END_CLOSED && c->is_blocked;

	if (has_failed || (end != ZOOKEEPER_END_NONE && !lingers)) {
		socket_close(s, c);
		return false;
	}
	if (lingers && c->timer.position == 0)
		timers_set(&s->timers, &c->timer, clock_now_ns() + LINGER_NS);
	events_set(s, c);
	return true;
}

bool sockets_write(struct sockets *s)
{
	struct client_socket *c;
	bool has_closed;

	while (s->layer != NULL && (c = zookeeper_next_ready(s->layer)) != NULL)
		(void)socket_write(s, c);
	has_closed = s->has_closed;
	s->has_closed = false;
	return has_closed;
}

/* ---- reading -------------------------------------------------------------------------------- */

/* Notes that nothing more comes from the client. */
static void socket_ended(struct sockets *s, struct client_socket *c)
{
	/* Tools such as nc close their side after a four-letter word, and wait for the answer. */
	if (c->client != NULL && zookeeper_client_has_word(c->client)) {
		(void)socket_write(s, c);
		return;
	}
	/* A first frame is not served now: its Visit could end the client's next connection. */
	if (c->client == NULL || zookeeper_client_guest(c->client) == 0 ||
	    clock_now_ns() >= c->received_ns + LINGER_NS) {
		if (c->client != NULL)
			(void)unsent_send(c);
		socket_close(s, c);
		return;
	}
	CHECK(control(s->epoll, EPOLL_CTL_DEL, c->fd, 0, c));
	c->has_ended = true;
	timers_set(&s->timers, &c->timer, c->received_ns + LINGER_NS);
}

/* Gives the connection to the layer. False: epoll has no room for it. */
static bool client_begin(struct sockets *s, struct client_socket *c, const char *subject)
{
	c->events = EPOLLIN;
	if (!control(s->epoll, EPOLL_CTL_ADD, c->fd, c->events, c))
		return false;
	c->client = zookeeper_client_new(s->layer, clock_now_ns(), bytes_of_text(c->origin->host),
					 c->port, bytes_of_text(subject), c);
	return true;
}

static void client_give(struct client_socket *c, struct bytes b)
{
	c->received_ns = clock_now_ns();
	zookeeper_client_received(c->client, c->received_ns, b);
}

/* Sends the next step of the handshake, and begins the client after the last. False: it failed. */
static bool handshake_go_on(struct sockets *s, struct client_socket *c)
{
	const char *subject = tls_stream_subject(c->tls);

	if (!encrypted_send(c))
		return false;
	if (subject != NULL) {
		timers_cancel(&s->timers, &c->timer);
		CHECK(control(s->handshakes, EPOLL_CTL_DEL, c->fd, 0, c));
		c->is_blocked = false; /* what is left goes with the first answer */
		return client_begin(s, c, subject);
	}
	events_set(s, c);
	return true;
}

static void tls_received(struct sockets *s, struct client_socket *c, struct bytes received)
{
	enum tls_progress progress;

	buffer_clear(&s->plain);
	progress = tls_stream_receive(c->tls, received, &s->plain, &c->encrypted);
	if (progress == TLS_STREAM_FAILED)
		refusal_note(s, REFUSED_TLS, c->origin->host, tls_stream_trouble(c->tls));
	if (progress == TLS_STREAM_FAILED || (c->client == NULL && !handshake_go_on(s, c))) {
		socket_close(s, c);
		return;
	}
	if (s->plain.size > 0)
		client_give(c, buffer_view(&s->plain));
	if (progress == TLS_STREAM_CLOSED)
		socket_ended(s, c);
}

static void socket_read(struct sockets *s, struct client_socket *c)
{
	const size_t room = RECEIVE_BYTES - (c->tls != NULL ? TLS_STREAM_KEPT_BYTES : 0);
	const ssize_t size = recv(c->fd, s->received, room, 0);

	if (size > 0 && c->tls != NULL)
		tls_received(s, c, (struct bytes){s->received, (size_t)size});
	else if (size > 0)
		client_give(c, (struct bytes){s->received, (size_t)size});
	else if (size == 0 || (errno != EAGAIN && errno != EINTR))
		socket_ended(s, c);
}

static void socket_event(struct sockets *s, struct client_socket *c, uint32_t events)
{
	if ((events & EPOLLOUT) != 0) {
		c->is_blocked = false;
		if (!socket_write(s, c))
			return;
	}
	if ((events & ~(uint32_t)EPOLLOUT) == 0)
		return;
	/* A failed socket is reported even while the layer wants no bytes. */
	if ((c->events & EPOLLIN) != 0)
		socket_read(s, c);
	else if ((events & (EPOLLERR | EPOLLHUP)) != 0)
		socket_close(s, c);
}

static void handshake_step(struct sockets *s)
{
	struct epoll_event e;
	struct client_socket *c;

	if (epoll_wait(s->handshakes, &e, 1, 0) != 1)
		return;
	c = e.data.ptr;
	if (e.events != EPOLLOUT)
		socket_read(s, c);
	else if (!handshake_go_on(s, c))
		socket_close(s, c);
}

/* ---- accepting ------------------------------------------------------------------------------ */

static void accepting_set(struct sockets *s, bool accepts)
{
	for (uint32_t i = 0; i < s->listener->count && accepts != s->accepts; i++)
		CHECK(control(s->epoll, EPOLL_CTL_MOD, s->listener->fds[i], accepts ? EPOLLIN : 0,
			      &s->of_listener));
	s->accepts = accepts;
}

/* Returns the origin, with one more connection. NULL: that would be beyond a limit. */
static struct origin *origin_count(struct sockets *s, const struct names_place *from)
{
	char text[PLACE_TEXT_BYTES];
	const char *host = text;
	struct origin *o;

	place_format(from, text);
	*strrchr(text, ':') = '\0';
	text[strcspn(text, "%]")] = '\0';
	host += text[0] == '[';
	HASH_FIND_STR(s->origins, host, o);
	if (s->figures.connections >= s->figures.connections_limit) {
		refusal_note(s, REFUSED_LIMIT, host,
			     (int64_t)s->figures.connections_limit < s->settings->connections_max
				     ? "the limit of open files allows no more; raise it"
				     : "the gateway has as many as --max-connections allows");
		return NULL;
	}
	if (o != NULL && o->connections >= s->settings->address_connections_max) {
		refusal_note(s, REFUSED_ADDRESS_LIMIT, host,
			     "it has as many as --max-connections-per-address allows");
		return NULL;
	}
	if (o == NULL) {
		o = mem_zalloc(sizeof(*o));
		snprintf(o->host, sizeof(o->host), "%s", host);
		HASH_ADD_STR(s->origins, host, o);
	}
	o->connections++;
	return o;
}

static bool handshake_begin(struct sockets *s, struct client_socket *c)
{
	c->tls = tls_stream_new(s->tls);
	c->events = EPOLLIN;
	timers_set(&s->timers, &c->timer, clock_now_ns() + TLS_HANDSHAKE_TIMEOUT_NS);
	return c->tls != NULL && control(s->handshakes, EPOLL_CTL_ADD, c->fd, c->events, c);
}

static void socket_take(struct sockets *s, int fd, const struct names_place *from)
{
	struct origin *o = origin_count(s, from);
	struct client_socket *c;

	if (o == NULL) {
		close(fd);
		return;
	}
	c = mem_zalloc(sizeof(*c));
	c->source = EVENT_OF_CLIENT;
	c->fd = fd;
	c->origin = o;
	c->port = place_port(from);
	c->timer.owner = c;
	buffer_init(&c->encrypted, ENCRYPTED_MAX_BYTES);
	DL_APPEND2(s->all, c, previous, next);
	s->figures.connections++;
	if ((s->settings->http == NULL || !listener_is_short_of_files(fd)) &&
	    (s->tls != NULL ? handshake_begin(s, c) : client_begin(s, c, "")))
		return;
	refusal_note(s, REFUSED_FILES, o->host, "the system has no room for it");
	socket_close(s, c);
}

/* Takes one connection. False: there is none, or none can be taken now. */
static bool accept_one(struct sockets *s, int listener)
{
	struct names_place from = {.size = sizeof(from.address)};
	const int fd = accept4(listener, (struct sockaddr *)&from.address, &from.size,
			       SOCK_CLOEXEC | SOCK_NONBLOCK);
	const int code = errno;

	if (fd >= 0) {
		place_unmap(&from);
		socket_take(s, fd, &from);
	} else if (code == EMFILE || code == ENFILE || code == ENOBUFS || code == ENOMEM) {
		/* The listener stays ready, so it pauses until the next tick. */
		accepting_set(s, false);
		s->figures.refused[REFUSED_FILES]++;
		if (may_log(s, "", "files"))
			log_warning("cannot accept connections for now: %s", strerror(code));
	}
	return fd >= 0;
}

static void accept_some(struct sockets *s)
{
	for (uint32_t i = 0; i < s->listener->count && s->accepts; i++) {
		for (int n = 0; n < ACCEPTS_AT_ONCE && accept_one(s, s->listener->fds[i]); n++)
			continue;
	}
}

/* ---- all of them ---------------------------------------------------------------------------- */

bool sockets_read(struct sockets *s)
{
	struct epoll_event events[EVENTS_AT_ONCE];
	const int count = epoll_wait(s->epoll, events, EVENTS_AT_ONCE, 0);
	bool has_signals = false;

	/* An event closes no other connection than its own, so the later ones stay valid. */
	for (int i = 0; i < count; i++) {
		switch (*(const enum source_of_event *)events[i].data.ptr) {
		case EVENT_OF_CLIENT:
			socket_event(s, events[i].data.ptr, events[i].events);
			break;
		case EVENT_OF_LISTENER:
			accept_some(s);
			break;
		case EVENT_OF_HANDSHAKES:
			handshake_step(s);
			break;
		case EVENT_OF_SIGNALS:
			has_signals = true;
			break;
		}
	}
	return has_signals;
}

static uint64_t connections_limit(const struct gateway_settings *settings)
{
	const uint64_t wanted = (uint64_t)settings->connections_max;
	const uint64_t possible = listener_files_for_clients();

	return possible < wanted ? possible : wanted;
}

void sockets_tick(struct sockets *s, int64_t now_ns)
{
	struct timer *timer;

	s->figures.connections_limit = connections_limit(s->settings);
	accepting_set(s, s->layer != NULL);
	while ((timer = timers_expire(&s->timers, now_ns)) != NULL) {
		struct client_socket *c = timer->owner;

		if (c->client == NULL)
			refusal_note(s, REFUSED_TLS, c->origin->host,
				     "its handshake took too long");
		socket_close(s, c);
	}
}

void sockets_serve(struct sockets *s, struct zookeeper *z)
{
	(void)sockets_write(s);
	while (s->all != NULL)
		socket_close(s, s->all);
	s->layer = z;
	accepting_set(s, z != NULL);
}

struct sockets *sockets_new(const struct gateway_settings *settings, const struct listener *l,
			    struct tls_server *tls, int signals)
{
	struct sockets *s = mem_zalloc(sizeof(*s));
	bool good;

	s->settings = settings;
	s->listener = l;
	s->tls = tls;
	s->of_listener = EVENT_OF_LISTENER;
	s->of_handshakes = EVENT_OF_HANDSHAKES;
	s->of_signals = EVENT_OF_SIGNALS;
	s->figures.connections_limit = connections_limit(settings);
	buffer_init(&s->plain, RECEIVE_BYTES);
	s->epoll = epoll_create1(EPOLL_CLOEXEC);
	s->handshakes = epoll_create1(EPOLL_CLOEXEC);
	good = control(s->epoll, EPOLL_CTL_ADD, s->handshakes, EPOLLIN, &s->of_handshakes) &&
	       control(s->epoll, EPOLL_CTL_ADD, signals, EPOLLIN, &s->of_signals);
	for (uint32_t i = 0; good && i < l->count; i++)
		good = control(s->epoll, EPOLL_CTL_ADD, l->fds[i], 0, &s->of_listener);
	if (good)
		return s;
	sockets_free(s);
	return NULL;
}

void sockets_free(struct sockets *s)
{
	if (s == NULL)
		return;
	sockets_serve(s, NULL);
	if (s->epoll >= 0)
		close(s->epoll);
	if (s->handshakes >= 0)
		close(s->handshakes);
	timers_release(&s->timers);
	buffer_release(&s->plain);
	free(s);
}

int sockets_descriptor(const struct sockets *s)
{
	return s->epoll;
}

const struct sockets_figures *sockets_figures(const struct sockets *s)
{
	return &s->figures;
}
