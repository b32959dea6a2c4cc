#include "tls/acceptor.h"

#include "base/clock.h"
#include "base/os/tcp.h"
#include "support/limit_report.h"

#include <errno.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <openssl/err.h>
#include <sys/epoll.h>
#include <sys/socket.h>
#include <unistd.h>
#include <utlist.h>

/* Many calls at once would keep the replica's thread busy for as long as others notice. So after
 * several in one piece the next one is small: a dozen calls. */
#define SMALL_PIECE_BYTES ((size_t)512)
#define MANY_CALLS_FRAMES 4
/* Time to send what is left, and for the client to close its end. An end that closes first, with
 * something unread, takes back what it sent last. */
#define CLOSING_TIMEOUT_NS (2 * NS_PER_S)
/* Connections that may be closing; further ones are closed at once. */
#define CLOSING_MAX 1024
/* The handshake pays for what a connection begins with. Else thousands of clients of one name,
 * which all come back after a failover, would have to wait for each other. */
#define FREE_FRAMES 8
/* Clients also give up a question now and then, while the master has others to answer. */
#define FREE_RESETS 10
/* Handshakes that are under way. When there is another one the oldest is closed. */
#define HANDSHAKES_MAX 16384
/* The first byte of a handshake. */
#define TLS_HANDSHAKE_RECORD 22
/* A client that acknowledges nothing for this long is dead. gRPC would find out on a socket of its
 * own, and cannot here. */
#define UNACKNOWLEDGED_MS 20000

/* ---- queues and states ---------------------------------------------------------------------- */

void tls_connection_unqueue(struct tls_acceptor *a, struct tls_connection *c)
{
	if (c->queue != QUEUE_NONE)
		DL_DELETE2(a->queues[c->queue], c, queue_prev, queue_next);
	c->queue = QUEUE_NONE;
}

void tls_connection_enqueue(struct tls_acceptor *a, struct tls_connection *c,
			    enum connection_queue queue)
{
	if (c->queue == queue)
		return;
	tls_connection_unqueue(a, c);
	c->queue = queue;
	/* A handshake that has begun comes before those that have not: else thousands of clients
	 * that come at once would all lose patience half-way. */
	if (c->state == CONNECTION_HANDSHAKE && c->answered)
		DL_PREPEND2(a->queues[queue], c, queue_prev, queue_next);
	else
		DL_APPEND2(a->queues[queue], c, queue_prev, queue_next);
}

static enum connection_queue queue_of(const struct tls_acceptor *a, struct tls_connection *c)
{
	if (c->state != CONNECTION_OPEN)
		return QUEUE_OTHERS;
	return c->client.readable && !tls_connection_is_verified(a, c, c->identity)
		       ? QUEUE_UNVERIFIED
		       : QUEUE_OPEN;
}

void tls_connection_wake(struct tls_acceptor *a, struct tls_connection *c)
{
	if (!c->delayed || c->plain.readable || c->client.ending || c->to_client.size > 0)
		tls_connection_enqueue(a, c, queue_of(a, c));
}

void tls_connection_set_state(struct tls_acceptor *a, struct tls_connection *c,
			      enum connection_state state)
{
	tls_connection_unqueue(a, c);
	a->count[c->state]--;
	DL_DELETE(a->connections[c->state], c);
	c->state = state;
	a->count[state]++;
	DL_APPEND(a->connections[state], c);
}

static void restart_timeout(struct tls_acceptor *a, struct tls_connection *c, int64_t now_ns)
{
	c->until_ns = now_ns + TLS_HANDSHAKE_TIMEOUT_NS;
	DL_DELETE(a->connections[c->state], c);
	DL_APPEND(a->connections[c->state], c);
}

/* A client that waits for this thread is not late. */
void tls_connection_time_out(struct tls_acceptor *a, struct tls_connection *c, int64_t now_ns)
{
	if (c->state == CONNECTION_CLOSING || (c->queue == QUEUE_NONE && !c->delayed)) {
		if (c->state == CONNECTION_HANDSHAKE)
			limit_report(HIT_HANDSHAKE_TIME, TLS_HANDSHAKE_TIMEOUT_NS / NS_PER_S,
				     c->address);
		tls_connection_free(a, c);
	} else {
		restart_timeout(a, c, now_ns);
	}
}

/* ---- begin and end -------------------------------------------------------------------------- */

/* Asks to be told of room to write only where there was none: else each piece that the other side
 * takes would wake this thread. */
void connection_socket_watch(struct tls_acceptor *a, struct connection_socket *s, int operation)
{
	struct epoll_event event = {
		.events = EPOLLIN | EPOLLRDHUP | EPOLLET | (s->writable ? 0 : EPOLLOUT),
		.data.ptr = s,
	};

	CHECK(epoll_ctl(a->epoll, operation, s->fd, &event) == 0);
}

void tls_connection_new(struct tls_acceptor *a, int fd, const struct names_place *client)
{
	struct tls_connection *c;

	if (a->count[CONNECTION_HANDSHAKE] >= HANDSHAKES_MAX) {
		struct tls_connection *oldest = a->connections[CONNECTION_HANDSHAKE];

		limit_report(HIT_HANDSHAKES, HANDSHAKES_MAX, oldest->address);
		tls_connection_free(a, oldest);
	}
	tcp_configure(fd, UNACKNOWLEDGED_MS);
	c = mem_zalloc(sizeof(*c));
	c->state = CONNECTION_HANDSHAKE;
	c->client = (struct connection_socket){.fd = fd, .connection = c, .writable = true};
	c->plain = (struct connection_socket){.fd = -1, .connection = c};
	buffer_init(&c->to_client, 2 * OUT_MAX_BYTES);
	buffer_init(&c->to_plain, 2 * PIECE_BYTES);
	buffer_init(&c->received, PIECE_BYTES);
	place_format(client, c->address);
	c->throttle = throttle_of_address(a, c->address);
	c->throttle->connections++;
	c->many_calls = true;
	c->free_frames = FREE_FRAMES;
	c->free_resets = FREE_RESETS;
	c->until_ns = clock_now_ns() + TLS_HANDSHAKE_TIMEOUT_NS;
	DL_APPEND(a->connections[CONNECTION_HANDSHAKE], c);
	a->count[CONNECTION_HANDSHAKE]++;
	connection_socket_watch(a, &c->client, EPOLL_CTL_ADD);
	COUNT(a, connections, 1);
}

void tls_connection_free(struct tls_acceptor *a, struct tls_connection *c)
{
	tls_connection_unqueue(a, c);
	throttle_resume(a, c);
	a->count[c->state]--;
	DL_DELETE(a->connections[c->state], c);
	c->throttle->connections--;
	/* Closing takes them out of epoll too. */
	close(c->client.fd);
	if (c->plain.fd >= 0)
		close(c->plain.fd);
	SSL_free(c->ssl);
	client_identity_unref(c->presented);
	X509_free(c->authority);
	buffer_release(&c->to_client);
	buffer_release(&c->to_plain);
	buffer_release(&c->received);
	tls_connection_forget(a, c);
	free(c);
	COUNT(a, connections, -1);
}

/* ---- bytes ---------------------------------------------------------------------------------- */

enum sent { SENT_ALL, SENT_SOME, SENT_FAILED };

/* Writes what is kept, and then `more`; keeps what is not taken. */
static enum sent send_bytes(struct tls_acceptor *a, struct connection_socket *s,
			    struct buffer *kept, size_t *kept_sent, struct bytes more)
{
	struct bytes parts[2] = {{kept->data + *kept_sent, kept->size - *kept_sent}, more};

	for (int i = 0; i < 2; i++) {
		while (parts[i].size > 0 && s->writable) {
			ssize_t n = send(s->fd, parts[i].data, parts[i].size, MSG_NOSIGNAL);

			if (n < 0 && errno == EINTR)
				continue;
			if (n < 0 && errno != EAGAIN)
				return SENT_FAILED;
			if (n < 0) {
				s->writable = false;
				connection_socket_watch(a, s, EPOLL_CTL_MOD);
				break;
			}
			parts[i].data += n;
			parts[i].size -= (size_t)n;
		}
	}
	*kept_sent = kept->size - parts[0].size;
	if (parts[0].size == 0) {
		buffer_release(kept);
		*kept_sent = 0;
	}
	if (parts[1].size > 0)
		CHECK(buffer_append(kept, parts[1]));
	return parts[0].size + parts[1].size == 0 ? SENT_ALL : SENT_SOME;
}

/* Sends what OpenSSL wrote since the last time. */
static enum sent send_to_client(struct tls_acceptor *a, struct tls_connection *c)
{
	enum sent s = send_bytes(a, &c->client, &c->to_client, &c->to_client_sent,
				 buffer_view(&a->out));

	buffer_clear(&a->out);
	return s;
}

/* Receives what is there. False: the other end is closed, or broken. */
static bool receive_bytes(struct connection_socket *s, uint8_t *to, size_t room, size_t *ret_size)
{
	ssize_t n;

	do
		n = recv(s->fd, to, room, 0);
	while (n < 0 && errno == EINTR);
	*ret_size = n > 0 ? (size_t)n : 0;
	/* There was less than there was room for: epoll will tell of more, but not once more of the
	 * end. */
	if (n < 0 || (n < (ssize_t)room && !s->ending))
		s->readable = false;
	return n > 0 || (n < 0 && errno == EAGAIN);
}

/* ---- from the client ------------------------------------------------------------------------ */

/* Returns how many of `count` are not free. */
static uint32_t take_free(uint32_t count, uint32_t *free_ones)
{
	uint32_t taken = count < *free_ones ? count : *free_ones;

	*free_ones -= taken;
	return count - taken;
}

/* Counts what was decrypted, and passes it on. */
static bool pass_decrypted(struct tls_acceptor *a, struct tls_connection *c, int64_t now_ns,
			   size_t size)
{
	struct frame_counts counts;

	frame_scan(&c->scan, a->decrypted, size, &counts);
	counts.frames = take_free(counts.frames, &c->free_frames);
	counts.resets = take_free(counts.resets, &c->free_resets);
	throttle_count(c->throttle, now_ns, counts.frames, size);
	c->many_calls = counts.frames >= MANY_CALLS_FRAMES;
	if (!throttle_allows_resets(c->throttle, now_ns, counts.resets)) {
		limit_report(HIT_RESETS, client_limits[LIMIT_RESETS_PER_S], c->throttle->name);
		COUNT(a, closed, 1);
		return false; /* an open one would use up the rate of the client's others */
	}
	return tls_connection_identify(a, c) &&
	       send_bytes(a, &c->plain, &c->to_plain, &c->to_plain_sent,
			  (struct bytes){a->decrypted, size}) != SENT_FAILED;
}

/* Goes on with the handshake. False: the connection is to be closed. */
static bool shake_hands(struct tls_acceptor *a, struct tls_connection *c, int64_t now_ns)
{
	int result = SSL_do_handshake(c->ssl);

	if (result == 1) {
		if (!tls_handshake_end(a, c))
			return false;
		c->wire.handshakes = 0;
		return true;
	}
	if (a->out.size > 0 && !c->answered) {
		/* The answer has a signature, which is what a handshake costs. */
		throttle_count(c->throttle, now_ns, THROTTLE_HANDSHAKE_FRAMES, 0);
		restart_timeout(a, c, now_ns);
		c->answered = true;
	}
	if (SSL_get_error(c->ssl, result) == SSL_ERROR_WANT_READ)
		return true;
	tls_handshake_log_failure(a, c);
	return false;
}

static bool decrypt(struct tls_acceptor *a, struct tls_connection *c, int64_t now_ns)
{
	ERR_clear_error();
	if (c->state == CONNECTION_HANDSHAKE) {
		if (!shake_hands(a, c, now_ns))
			return false;
		if (c->state == CONNECTION_HANDSHAKE)
			return true;
	}
	for (;;) {
		size_t room = c->many_calls ? SMALL_PIECE_BYTES : sizeof(a->decrypted);
		int result = SSL_read(c->ssl, a->decrypted, (int)room);

		/* New keys take as long as a call, and gRPC never hears of them. */
		throttle_count(c->throttle, now_ns, c->wire.handshakes, 0);
		c->wire.handshakes = 0;
		if (result <= 0)
			return SSL_get_error(c->ssl, result) == SSL_ERROR_WANT_READ;
		if (!pass_decrypted(a, c, now_ns, (size_t)result))
			return false;
		/* A read that finds nothing would still allocate and free a record buffer. */
		if (c->wire.in.size == 0 && SSL_has_pending(c->ssl) == 0)
			return true;
		c->pending = throttle_delays_until(c->throttle, now_ns) != 0;
		if (c->pending)
			return true;
	}
}

/* Takes a piece of what the client sent, or what was left of the last one when the client was over
 * its rate: hundreds of calls fit into one record. */
static bool take_from_client(struct tls_acceptor *a, struct tls_connection *c, int64_t now_ns)
{
	struct buffer left = c->received;
	size_t size = 0;
	bool well;

	if (c->pending) {
		c->wire.in = buffer_view(&left);
		buffer_init(&c->received, PIECE_BYTES);
		c->pending = false;
	} else {
		if (!receive_bytes(&c->client, a->received, PIECE_BYTES, &size))
			return false;
		if (size == 0)
			return true;
		c->wire.in = (struct bytes){a->received, size};
		if (c->ssl == NULL && !tls_handshake_begin(a, c))
			return false;
	}
	well = decrypt(a, c, now_ns) && send_to_client(a, c) != SENT_FAILED;
	if (c->pending)
		CHECK(buffer_append(&c->received, c->wire.in));
	c->wire.in = BYTES_NONE;
	if (size == 0)
		buffer_release(&left);
	return well;
}

/* ---- to the client -------------------------------------------------------------------------- */

/* Sends a piece of what gRPC answers, after the window updates that were kept. False: gRPC has
 * closed its end. */
static bool send_answers(struct tls_acceptor *a, struct tls_connection *c)
{
	uint8_t *piece = a->received + WINDOW_UPDATES_MAX_BYTES;
	const uint8_t *begin;
	size_t size, written;

	if (!receive_bytes(&c->plain, piece, PIECE_BYTES, &size))
		return false;
	if (size == 0 || window_updates_keep(&c->updates, piece, size))
		return true;
	begin = window_updates_take(&c->updates, piece);
	size += (size_t)(piece - begin);
	ERR_clear_error();
	return SSL_write_ex(c->ssl, begin, size, &written) == 1 && written == size &&
	       send_to_client(a, c) != SENT_FAILED;
}

/* Whether all that was kept is sent. */
static bool flush(struct tls_acceptor *a, struct connection_socket *s, struct buffer *kept,
		  size_t *kept_sent, bool *ret_failed)
{
	enum sent sent = kept->size > 0 ? send_bytes(a, s, kept, kept_sent, BYTES_NONE) : SENT_ALL;

	*ret_failed = *ret_failed || sent == SENT_FAILED;
	return sent == SENT_ALL;
}

/* ---- closing -------------------------------------------------------------------------------- */

/* Sends what is left, and then the end. What the client sends meanwhile is dropped. */
static void go_on_closing(struct tls_acceptor *a, struct tls_connection *c)
{
	bool failed = false;
	size_t size;

	if (!c->all_sent && flush(a, &c->client, &c->to_client, &c->to_client_sent, &failed)) {
		c->all_sent = true;
		(void)shutdown(c->client.fd, SHUT_WR);
	}
	if (!failed && c->client.readable)
		failed = !receive_bytes(&c->client, a->received, PIECE_BYTES, &size);
	if (failed)
		tls_connection_free(a, c);
	else if (c->client.readable)
		tls_connection_wake(a, c);
}

/* Begins after an alert of OpenSSL, or when gRPC has closed its end. */
static void begin_closing(struct tls_acceptor *a, struct tls_connection *c)
{
	if (c->state == CONNECTION_OPEN) {
		ERR_clear_error();
		(void)SSL_shutdown(c->ssl);
	}
	if (send_to_client(a, c) == SENT_FAILED || a->count[CONNECTION_CLOSING] >= CLOSING_MAX) {
		tls_connection_free(a, c);
		return;
	}
	if (c->plain.fd >= 0)
		close(c->plain.fd);
	c->plain.fd = -1;
	throttle_resume(a, c);
	c->until_ns = clock_now_ns() + CLOSING_TIMEOUT_NS;
	tls_connection_set_state(a, c, CONNECTION_CLOSING);
	go_on_closing(a, c);
}

/* ---- turns ---------------------------------------------------------------------------------- */

/* Whether something may be taken from the client now: not while it does not read its answers, not
 * when it is over its rate, and not before those of its connections that were delayed earlier. */
static bool client_may_go_on(struct tls_acceptor *a, struct tls_connection *c, int64_t now_ns)
{
	const struct throttle *t = c->throttle;
	bool asks = (c->client.readable || c->pending) && c->to_plain.size == 0 &&
		    c->to_client.size == 0;
	bool may = asks && (t->delayed == NULL || t->delayed == c) &&
		   throttle_delays_until(t, now_ns) == 0;

	if (!asks || may) {
		throttle_resume(a, c);
	} else if (!c->delayed) {
		throttle_delay(a, c);
		COUNT(a, slowed, 1);
	}
	return may;
}

/* Whether a client began a handshake and did not wait for its turn. To sign an answer would cost
 * those that wait for theirs. */
static bool client_gave_up(const struct tls_connection *c)
{
	uint8_t first;

	return c->state == CONNECTION_HANDSHAKE && c->ssl == NULL && c->client.ending &&
	       recv(c->client.fd, &first, 1, MSG_PEEK | MSG_DONTWAIT) == 1 &&
	       first == TLS_HANDSHAKE_RECORD;
}

void tls_connection_turn(struct tls_acceptor *a, struct tls_connection *c, int64_t now_ns)
{
	bool failed = false;

	if (c->state == CONNECTION_CLOSING) {
		go_on_closing(a, c);
		return;
	}
	if (client_gave_up(c)) {
		COUNT(a, failed_handshakes, 1);
		tls_connection_free(a, c);
		return;
	}
	(void)flush(a, &c->client, &c->to_client, &c->to_client_sent, &failed);
	if (c->plain.fd >= 0)
		(void)flush(a, &c->plain, &c->to_plain, &c->to_plain_sent, &failed);
	if (failed) {
		tls_connection_free(a, c);
		return;
	}
	if ((c->plain.readable && c->to_client.size == 0 && !send_answers(a, c)) ||
	    (client_may_go_on(a, c, now_ns) && !take_from_client(a, c, now_ns))) {
		begin_closing(a, c);
		return;
	}
	/* The client has gone: its other connections should not wait for what is left of this one.
	 */
	if (c->delayed && c->client.ending) {
		tls_connection_free(a, c);
		return;
	}
	if (c->to_client.size == 0 && (c->plain.readable || ((c->client.readable || c->pending) &&
							     c->to_plain.size == 0 && !c->delayed)))
		tls_connection_wake(a, c);
}
