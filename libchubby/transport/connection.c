/*
 * Connections to servers. A connection is dialled when the first call needs it, carries calls,
 * stays for a while without any, and is closed.
 *
 * A connection that failed stays for a moment, and fails new calls, so that a missing server is not
 * dialled again for each question. But if the server has answered before, perhaps only this
 * connection was cut, by a firewall for instance. Then the next question dials at once. All bytes
 * pass through connection_read() and connection_write(). With TLS, received bytes pass through
 * receive_tls() as well, and connection_send() encrypts what it has gathered.
 */
#include "transport/transport_internal.h"

#include <errno.h>
#include <linux/sockios.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <stdio.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/socket.h>
#include <utlist.h>

#include "base/clock.h"
#include "base/os/tcp.h"

/* Most sessions on one connection; further ones get another. Servers take a few more on one
 * stream. */
#define LINKS_PER_CONNECTION 512u
/* Time without calls after which a connection is closed. Load balancers forget idle connections,
 * some of them after a minute. */
#define REST_NS (10 * NS_PER_S)
#define FAILED_NS (100 * NS_PER_MS)
/* Longest wait for the first word of a server. When a master has failed, all its clients connect
 * to the next one at the same time, and it does one handshake after the other. A client that
 * hung up and connected again would wait from the beginning. */
#define GREETING_NS (20 * NS_PER_S)
/* A client that keeps its handshake waits longer, because the server's timeout does not run while
 * the connection is in its queue. */
#define QUEUED_GREETING_NS (60 * NS_PER_S)
/* Most connections to one address that wait for the first word. A load balancer may have chosen
 * a server that stands still, and may choose another one the second time. */
#define GREETINGS_MAX 2u
/* This exceeds the longest lease, so that the kernel does not discard a connection before. */
#define UNACKNOWLEDGED_MS 120000
#define KEPT_BYTES ((size_t)4 << 10)

/* ---- life ----------------------------------------------------------------------------------- */

static void dial_over(struct connection *c)
{
	struct transport *t = c->transport;

	if (c->dial == NULL)
		return;
	dial_free(t, c->dial);
	c->dial = NULL;
	timers_cancel(&t->timers, &c->timer);
	DL_DELETE2(t->dialling, c, previous_dialling, next_dialling);
}

void connection_free(struct connection *c)
{
	struct transport *t = c->transport;

	CHECK(c->mux == NULL && c->questions == NULL);
	racing_leave(c);
	dial_over(c);
	timers_cancel(&t->timers, &c->timer);
	source_remove(t, &c->source, false);
	if (c->due)
		LL_DELETE2(t->due, c, next_due);
	DL_DELETE2(*c->list, c, previous, next);
	pool_leave(t, c->pool);
	http2_free(c->http2);
	tls_destroy(c->tls);
	buffer_release(&c->unsent);
	told_release(&c->told);
	free(c->recalled);
	free(c->tls_directory);
	free(c->address);
	free(c);
}

/* Returns the time until which a failed connection fails new calls. A link does not wait for the
 * backoff of a large cell, because a replica has just named its server as the master. */
static int64_t failed_until_ns(const struct connection *c, bool for_link)
{
	const bool backs_off = !for_link && c->pool != NULL && c->pace.is_large_cell;

	return c->failed_ns + time_later(FAILED_NS, backs_off ? c->pace.least_pause_ns : 0);
}

void connection_fail(struct connection *c, const char *trouble)
{
	struct transport *t = c->transport;

	if (c->failed)
		return;
	c->failed = true;
	racing_leave(c);
	snprintf(c->trouble, sizeof(c->trouble), "%s", trouble);
	dial_over(c);
	source_remove(t, &c->source, false);
	while (c->questions != NULL)
		question_fail(c->questions, c);
	if (c->mux != NULL)
		mux_fail(c->mux);
	c->timer.kind = TIMER_CONNECTION;
	c->failed_ns = clock_now_ns();
	timers_set(&t->timers, &c->timer, failed_until_ns(c, false));
}

/* Whether the server has not sent its first word yet. */
static bool awaits_greeting(const struct connection *c)
{
	return c->tls != NULL ? !c->greeted : c->heard_ns == 0;
}

enum contact connection_contact(const struct connection *c)
{
	if (c->failed || c->dial != NULL)
		return CONTACT_NONE;
	return awaits_greeting(c) ? CONTACT_HANDSHAKE : CONTACT_ESTABLISHED;
}

void connection_doubt(struct connection *c, const struct transport_user *u)
{
	bool greets = awaits_greeting(c);
	int64_t since_ns = c->heard_ns != 0 ? c->heard_ns : c->connected_ns;
	/* After a slow handshake, a slow answer is no sign of a broken connection either. */
	const bool is_queued = u->pace.keeps_handshake && (greets || c->doubted) &&
			       clock_now_ns() - c->created_ns < QUEUED_GREETING_NS;
	/* The kernel of a busy server would have acknowledged the first bytes. */
	const bool is_dropped = u->pace.keeps_handshake &&
				connection_contact(c) == CONTACT_HANDSHAKE &&
				connection_has_unacknowledged(c);

	if (!greets && u->pace.lease_end_ns != 0)
		race_doubt(&c->race);
	else if (is_dropped ||
		 (!is_queued && (!greets || clock_now_ns() - since_ns >= GREETING_NS)))
		c->retired = true;
	else
		c->doubted = true;
}

static bool is_outdated(const struct connection *c, const char *directory)
{
	return c->tls != NULL && strcmp(c->tls_directory, directory) == 0 &&
	       tls_is_outdated(c->tls, directory);
}

bool connection_refused(struct connection *c)
{
	if (!is_outdated(c, c->tls_directory))
		return false;
	c->retired = true;
	/* The standby connections would be refused too, and a search would try them first. Their
	 * timers free them, because the caller may be iterating over the list. */
	for (struct connection *other = *c->list; other != NULL; other = other->next) {
		if (other->mux != NULL || connection_contact(other) != CONTACT_ESTABLISHED ||
		    !is_outdated(other, c->tls_directory))
			continue;
		other->retired = true;
		timers_set(&c->transport->timers, &other->timer, clock_now_ns());
	}
	return true;
}

void connection_check_cell(struct connection *c, const struct reply *r)
{
	if (c != NULL && r->error == ERROR_WRONG_CELL)
		c->retired = true;
}

/* Whether the first word is late: the connection waits for its turn at the server, or for a
 * server that stands still. */
static bool greeting_is_doubted(const struct connection *c)
{
	return c->doubted && awaits_greeting(c);
}

void connection_settle(struct connection *c)
{
	bool idle = c->mux == NULL && c->questions == NULL;

	if (c->failed || !idle || c->dial != NULL)
		return; /* its timer or its calls decide */
	if (c->challenger != NULL && c->challenger->dial != NULL)
		connection_free(c->challenger);
	if (c->retired || !http2_takes_calls(c->http2)) {
		connection_free(c);
		return;
	}
	timers_set(&c->transport->timers, &c->timer,
		   time_later(clock_now_ns() + (greeting_is_doubted(c) ? GREETING_NS : REST_NS),
			      c->kept_until_ns));
}

void connection_tick(struct connection *c, int64_t now_ns)
{
	(void)now_ns;
	if (c->mux == NULL && c->questions == NULL)
		connection_free(c);
}

struct connection *connection_new(struct transport_user *u, const char *address, uint32_t place)
{
	struct transport *t = u->transport;
	struct connection *c = mem_zalloc(sizeof(*c));
	bool is_unix = address_unix_path(bytes_of_text(address)) != NULL;
	int64_t now_ns = clock_now_ns();

	c->transport = t;
	c->pool = u->pool != NULL ? pool_join(t, u->tls) : NULL;
	c->list = c->pool != NULL ? &c->pool->connections : &u->connections;
	c->address = mem_strdup(address);
	c->place = place;
	c->pace = u->pace;
	c->created_ns = now_ns;
	c->tls_directory = u->tls != NULL && !is_unix ? mem_strdup(u->tls) : NULL;
	c->http2 = http2_new(is_unix ? "localhost" : address,
			     c->tls_directory != NULL ? "https" : "http");
	c->source = (struct source){SOURCE_CONNECTION, -1, c};
	buffer_init(&c->unsent, 2 * SEND_BYTES);
	DL_APPEND2(*c->list, c, previous, next);
	c->dial = dial_new(c, now_ns);
	DL_APPEND2(t->dialling, c, previous_dialling, next_dialling);
	c->timer = (struct timer){.kind = TIMER_DIAL, .owner = c};
	timers_set(&t->timers, &c->timer, now_ns); /* its first step */
	return c;
}

/* Whether the connection leads to this address for this user. Users with different certificates
 * share no connection. A retired connection and a challenger lead nowhere. */
static bool leads_to(const struct connection *c, const struct transport_user *u,
		     const char *address, uint32_t place)
{
	if (c->retired || c->incumbent != NULL || strcmp(c->address, address) != 0 ||
	    c->place != place)
		return false;
	if (c->tls_directory == NULL || u->tls == NULL)
		return c->tls_directory == u->tls ||
		       address_unix_path(bytes_of_text(address)) != NULL;
	return strcmp(c->tls_directory, u->tls) == 0;
}

struct connection *connection_to(struct transport_user *u, const char *address, uint32_t place,
				 bool for_link)
{
	struct connection *list = user_connections(u);
	int64_t now_ns = clock_now_ns();
	struct connection *c, *doubted = NULL;
	uint32_t greetings = 0;

	DL_FOREACH2(list, c, next)
	{
		if (!leads_to(c, u, address, place))
			continue;
		(void)old_address_is_possible(c, false); /* This may retire it. */
		/* The timer runs only while a thread waits for events. */
		if (c->failed && (c->served || now_ns >= failed_until_ns(c, for_link)))
			c->retired = true;
		if (c->retired || (!c->failed && !http2_takes_calls(c->http2)) ||
		    (for_link && connection_links(c) >= LINKS_PER_CONNECTION))
			continue;
		c->pace = u->pace;
		if (!greeting_is_doubted(c))
			return c;
		doubted = doubted != NULL ? doubted : c; /* the first one has waited longest */
		greetings++;
	}
	return greetings >= (u->pace.is_large_cell || u->pace.keeps_handshake ? 1 : GREETINGS_MAX)
		       ? doubted
		       : connection_new(u, address, place);
}

enum contact transport_contact(const void *user, const char *address)
{
	const struct transport_user *u = user;
	const struct connection *c = user_connections(u);
	enum contact best = CONTACT_NONE;

	for (; c != NULL; c = c->next) {
		if (connection_contact(c) > best && leads_to(c, u, address, 0) &&
		    !c->race.is_silent)
			best = connection_contact(c);
	}
	return best;
}

/* The minimum age keeps the sessions that share a connection from replacing it in turn. */
void transport_redial(struct transport_user *u, const char *address)
{
	struct connection *list = user_connections(u);
	const int64_t now_ns = clock_now_ns();
	struct connection *c, *next;

	DL_FOREACH_SAFE2(list, c, next, next)
	{
		if (c->mux != NULL || c->questions != NULL || c->race.is_silent ||
		    now_ns - c->created_ns < FAILED_NS || !leads_to(c, u, address, 0))
			continue;
		if (connection_contact(c) == CONTACT_ESTABLISHED ||
		    racing_handshake_is_overdue(c, now_ns))
			connection_free(c);
	}
}

void transport_withdraw(struct transport_user *u, const char *address)
{
	struct connection *c = user_connections(u);

	for (; c != NULL; c = c->next) {
		bool is_needed = c->mux != NULL || c->kept_until_ns != 0;

		if (c->tls == NULL || c->heard_ns != 0 || c->challenger != NULL ||
		    !leads_to(c, u, address, 0))
			continue;
		for (const struct question *q = c->questions; q != NULL; q = q->next)
			is_needed = is_needed || q->user != u || q->followers != NULL;
		if (is_needed)
			continue;
		connection_fail(c, "another replica answered first");
		c->retired = true;
	}
}

/* ---- dialling ------------------------------------------------------------------------------- */

void connection_dial_on(struct connection *c, int64_t now_ns)
{
	struct transport *t = c->transport;
	char trouble[TROUBLE_BYTES];
	int fd = -1;

	if (c->incumbent != NULL && racing_call_off(c->incumbent))
		return;
	switch (dial_step(t, c->dial, now_ns, &fd, &c->tls)) {
	case DIAL_UNDER_WAY:
		timers_set(&t->timers, &c->timer, dial_next_step(c->dial));
		return;
	case DIAL_FAILED:
		memcpy(trouble, c->dial->trouble, sizeof(trouble));
		c->cause = c->dial->wants_tls ? ERROR_PERMISSION_DENIED : ERROR_OK;
		c->shortage = c->dial->wants_tls ? SHORTAGE_NONE : c->dial->shortage;
		connection_fail(c, trouble);
		return;
	case DIAL_CONNECTED:
		c->places = c->dial->places;
		if (c->dial->has_recalled)
			c->recalled = mem_dup(&(struct recalled){c->dial->address,
								 c->dial->reached},
					      sizeof(*c->recalled));
		c->sent_ns = c->dial->greeted ? now_ns : 0; /* its first bytes are on their way */
		if (c->dial->greeted && c->tls == NULL)
			http2_greeting_sent(c->http2);
		break;
	}
	dial_over(c);
	if (c->tls != NULL)
		tls_send_to(c->tls, &c->unsent);
	c->timer.kind = TIMER_CONNECTION;
	c->connected_ns = now_ns;
	tcp_configure(fd, UNACKNOWLEDGED_MS);
	source_add(t, &c->source, fd, EPOLLIN);
	connection_due(c);
	connection_settle(c);
}

/* ---- sending -------------------------------------------------------------------------------- */

void connection_due(struct connection *c)
{
	if (c->due || c->failed)
		return;
	c->due = true;
	LL_PREPEND2(c->transport->due, c, next_due);
}

/* The time at which the server last confirmed bytes. This counts only while there is more to
 * send: a load balancer confirms the last small request itself, and may have no running server
 * behind it. */
int64_t connection_progress_ns(const struct connection *c)
{
	struct tcp_info info = {.tcpi_state = 0};
	socklen_t size = sizeof(info);
	int64_t taken_ns;
	int queued = 0, unread = 0;

	if (c->source.fd < 0)
		return c->heard_ns;
	/* Bytes have arrived, but this process had no time yet to read them. */
	if (ioctl(c->source.fd, FIONREAD, &unread) == 0 && unread > 0)
		return clock_now_ns();
	if (!c->blocked && (c->mux == NULL || !mux_waits(c->mux)) &&
	    (ioctl(c->source.fd, SIOCOUTQ, &queued) != 0 || queued == 0))
		return c->heard_ns;
	if (getsockopt(c->source.fd, IPPROTO_TCP, TCP_INFO, &info, &size) != 0)
		return c->heard_ns;
	taken_ns = clock_now_ns() - info.tcpi_last_ack_recv * NS_PER_MS;
	return taken_ns > c->heard_ns ? taken_ns : c->heard_ns;
}

/* The time at which bytes last moved. A process that waits for a processor is late itself, with
 * sending and with reading. The server is not silent then. */
int64_t connection_moved(const struct connection *c)
{
	int64_t now_ns = clock_now_ns(), at_ns = connection_progress_ns(c);
	int64_t asked_ns = c->dial != NULL ? dial_began(c->dial) : c->sent_ns;

	if (asked_ns == 0 || at_ns > c->transport->looked_ns)
		return c->failed ? at_ns : now_ns;
	if (at_ns < asked_ns)
		at_ns = asked_ns;
	return at_ns + (now_ns - c->transport->looked_ns);
}

/* Frees the room of what was sent. */
static void unsent_shrink(struct connection *c)
{
	size_t left = c->unsent.size - c->unsent_taken;

	if (left > 0 && c->unsent_taken > 0)
		memmove(c->unsent.data, c->unsent.data + c->unsent_taken, left);
	c->unsent.size = left;
	c->unsent_taken = 0;
	if (left == 0 && c->unsent.capacity > KEPT_BYTES)
		buffer_release(&c->unsent);
}

/* Writes to the socket. False: it takes no more now, or it failed. */
static bool connection_write(struct connection *c)
{
	while (c->unsent_taken < c->unsent.size) {
		ssize_t size = send(c->source.fd, c->unsent.data + c->unsent_taken,
				    c->unsent.size - c->unsent_taken, MSG_NOSIGNAL);

		if (size >= 0) {
			if (c->sent_ns <= c->heard_ns)
				c->sent_ns = clock_now_ns();
			c->unsent_taken += (size_t)size;
		} else if (errno == EAGAIN) {
			c->blocked = true;
			source_change(c->transport, &c->source, EPOLLIN | EPOLLOUT);
			unsent_shrink(c);
			return false;
		} else if (errno != EINTR) {
			char trouble[TROUBLE_BYTES];

			socket_trouble(errno, trouble);
			connection_fail(c, trouble);
			return false;
		}
	}
	unsent_shrink(c);
	return true;
}

/* Gathers what there is to send, as far as it fits into one write. False: that was all. */
static bool gather(struct connection *c, struct buffer *to)
{
	size_t room = SEND_BYTES - (c->unsent.size < SEND_BYTES ? c->unsent.size : SEND_BYTES);
	size_t until = to->size + room;

	while (to->size < until) {
		struct bytes out;

		if (c->mux != NULL)
			mux_send(c->mux);
		out = http2_output(c->http2);
		if (out.size == 0)
			return false;
		CHECK(buffer_append(to, out));
	}
	return true;
}

/* Encrypts in few large records, not in one for each frame of HTTP/2. */
static bool gather_encrypted(struct connection *c)
{
	struct buffer *plain = &c->transport->plain;
	bool more, sent;

	if (!tls_is_ready(c->tls))
		return false; /* the handshake is in `unsent` */
	more = gather(c, plain);
	sent = tls_send(c->tls, buffer_view(plain));
	buffer_clear(plain);
	if (plain->capacity > KEPT_BYTES)
		buffer_release(plain);
	if (!sent)
		connection_fail(c, "TLS with it failed");
	return more;
}

static void connection_send(struct connection *c)
{
	bool more;

	if (c->failed || c->source.fd < 0 || c->blocked)
		return;
	do {
		more = c->tls != NULL ? gather_encrypted(c) : gather(c, &c->unsent);
	} while (!c->failed && connection_write(c) && more);
	if (!c->failed && http2_is_over(c->http2))
		connection_fail(c, "it closed the connection");
}

void connections_flush(struct transport *t)
{
	while (t->due != NULL) {
		struct connection *c = t->due;

		LL_DELETE2(t->due, c, next_due);
		c->due = false;
		connection_send(c);
	}
}

/* ---- receiving ------------------------------------------------------------------------------ */

/* Takes bytes of TLS. NULL, or a sentence: the connection cannot be used any more. */
static const char *receive_tls(struct connection *c, struct bytes received)
{
	uint8_t plain[TLS_RECORD_BYTES];
	const char *trouble = NULL;
	size_t size = 0;

	tls_receive(c->tls, received);
	for (;;) {
		switch (tls_take(c->tls, plain, &size)) {
		case TLS_MORE:
			return trouble;
		case TLS_PLAIN:
			c->greeted = true;
			/* After a failure the rest does not matter. */
			if (trouble == NULL)
				trouble = http2_receive(c->http2, (struct bytes){plain, size});
			break;
		case TLS_FAILED:
			c->cause = tls_distrusts(c->tls) && !old_address_is_possible(c, false)
					   ? ERROR_UNAUTHENTICATED
					   : ERROR_OK;
			/* The server may write the reason to its log. */
			(void)send(c->source.fd, c->unsent.data, c->unsent.size, MSG_NOSIGNAL);
			return tls_trouble(c->tls);
		}
	}
}

/* Takes received bytes. A server that wants TLS answers plain text with an alert at most. */
static const char *receive(struct connection *c, struct bytes received)
{
	bool first = c->heard_ns == 0;

	c->heard_ns = clock_now_ns();
	if (first)
		c->connected_ns = c->heard_ns;
	if (c->tls != NULL)
		return receive_tls(c, received);
	if (first && received.size >= 2 && received.data[0] == 21 && received.data[1] == 3) {
		c->cause = ERROR_PERMISSION_DENIED;
		return "the server requires TLS: use --tls, or set CHUBBY_TLS";
	}
	return http2_receive(c->http2, received);
}

static const char *closed(struct connection *c)
{
	if (c->heard_ns != 0 || address_unix_path(bytes_of_text(c->address)) != NULL)
		return "it closed the connection";
	if (c->tls != NULL)
		return "it closed the connection without responding: it may not support TLS";
	c->cause = ERROR_PERMISSION_DENIED;
	return dial_wants_tls;
}

static void connection_read(struct connection *c)
{
	struct transport *t = c->transport;
	ssize_t size = recv(c->source.fd, t->received, sizeof(t->received), 0);
	char text[TROUBLE_BYTES];
	const char *trouble = text;

	if (size > 0) {
		trouble = receive(c, (struct bytes){t->received, (size_t)size});
		connection_due(c); /* HTTP/2 may have to answer */
	} else if (size == 0 || (errno == ECONNRESET && c->heard_ns == 0)) {
		trouble = closed(c);
	} else if (errno == EAGAIN || errno == EINTR) {
		return;
	} else {
		socket_trouble(errno, text);
	}
	if (trouble != NULL) {
		connection_fail(c, trouble);
		return;
	}
	racing_heard(c);
	connection_settle(c);
}

void connection_event(struct connection *c, uint32_t events)
{
	if ((events & EPOLLOUT) != 0 && c->blocked) {
		c->blocked = false;
		source_change(c->transport, &c->source, EPOLLIN);
		connection_due(c);
	}
	if ((events & ~(uint32_t)EPOLLOUT) != 0)
		connection_read(c);
}
