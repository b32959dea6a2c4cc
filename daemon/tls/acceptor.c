/* The thread: accepts connections, and says whose turn it is. */
#include "tls/acceptor.h"

#include "base/clock.h"
#include "support/limit_report.h"

#include <errno.h>
#include <sys/epoll.h>
#include <sys/eventfd.h>
#include <sys/socket.h>
#include <unistd.h>
#include <utlist.h>

#define EVENTS_AT_ONCE 256
#define ACCEPTS_AT_ONCE 32
/* Between two rounds of the established connections, one step verifies certificates again and
 * advances handshakes for these times. A busy replica still takes a step in every interval. */
#define STEP_VERIFICATIONS_NS (2 * NS_PER_MS)
#define STEP_HANDSHAKES_NS (250 * NS_PER_US)
#define BUSY_STEP_EVERY_NS (5 * NS_PER_MS)
/* When the daemon ends: time for answers that gRPC has given. */
#define ENDING_TIMEOUT_NS NS_PER_S
#define SWEEP_EVERY_NS NS_PER_S
/* The pause when there are no descriptors for a new connection. */
#define ACCEPT_PAUSE_NS (5 * NS_PER_MS)
/* When descriptors are short, a client has only this long for each step of its handshake. */
#define HANDSHAKE_STALLED_NS (2 * NS_PER_S)

static void watch_listeners(struct tls_acceptor *a, bool watched)
{
	a->accept_again_ns = watched ? TIME_NEVER : clock_now_ns() + ACCEPT_PAUSE_NS;
	for (uint32_t i = 0; i < a->listener_count; i++) {
		struct epoll_event event = {
			.events = watched ? EPOLLIN : 0,
			.data.ptr = &a->listeners[i],
		};

		CHECK(epoll_ctl(a->epoll, EPOLL_CTL_MOD, a->listeners[i], &event) == 0);
	}
}

static bool has_room(const struct tls_acceptor *a)
{
	return a->callbacks.has_room(a->callbacks.context,
				     a->count[CONNECTION_HANDSHAKE] + a->count[CONNECTION_CLOSING]);
}

/* Connections that serve nobody are closed before any established one. */
static void make_room(struct tls_acceptor *a)
{
	struct tls_connection *closing = a->connections[CONNECTION_CLOSING];
	struct tls_connection *oldest = a->connections[CONNECTION_HANDSHAKE];

	if (closing != NULL && closing->all_sent) {
		tls_connection_free(a, closing);
	} else if (oldest != NULL && oldest->queue == QUEUE_NONE && !oldest->delayed &&
		   oldest->until_ns - TLS_HANDSHAKE_TIMEOUT_NS + HANDSHAKE_STALLED_NS <=
			   clock_now_ns()) {
		limit_report(HIT_OPEN_FILES, 0, oldest->address);
		tls_connection_free(a, oldest);
	} else {
		a->callbacks.make_room(a->callbacks.context);
		watch_listeners(a, false);
	}
}

static void accept_some(struct tls_acceptor *a, int listener)
{
	if (!has_room(a))
		make_room(a);
	for (int i = 0; i < ACCEPTS_AT_ONCE && has_room(a); i++) {
		struct names_place client = {.size = sizeof(client.address)};
		int fd = accept4(listener, (struct sockaddr *)&client.address, &client.size,
				 SOCK_CLOEXEC | SOCK_NONBLOCK);

		if (fd < 0) {
			const int code = errno;

			if (code == EMFILE || code == ENFILE)
				limit_report(HIT_OPEN_FILES, 0, "");
			if (code != EAGAIN && code != EINTR && code != ECONNABORTED)
				watch_listeners(a, false);
			return;
		}
		place_unmap(&client);
		tls_connection_new(a, fd, &client);
	}
}

static bool is_listener(const struct tls_acceptor *a, const void *p)
{
	return p >= (const void *)a->listeners &&
	       p < (const void *)(a->listeners + NAMES_PLACES_MAX);
}

static void take_event(struct tls_acceptor *a, const struct epoll_event *event)
{
	struct connection_socket *s = event->data.ptr;
	uint64_t unused;

	if (event->data.ptr == a) {
		(void)!read(a->wake, &unused, sizeof(unused));
		return;
	}
	if (is_listener(a, event->data.ptr))
		return;
	if ((event->events & (EPOLLRDHUP | EPOLLERR | EPOLLHUP)) != 0)
		s->ending = true;
	if ((event->events & EPOLLIN) != 0 || s->ending)
		s->readable = true;
	if ((event->events & (EPOLLOUT | EPOLLERR | EPOLLHUP)) != 0 && !s->writable) {
		s->writable = true;
		connection_socket_watch(a, s, EPOLL_CTL_MOD);
	}
	tls_connection_wake(a, s->connection);
}

/* Comes after all other events: a new connection may close an old one. */
static void take_connections(struct tls_acceptor *a, const struct epoll_event *events, int count)
{
	for (int i = 0; i < count; i++)
		if (is_listener(a, events[i].data.ptr))
			accept_some(a, *(const int *)events[i].data.ptr);
}

static void sweep(struct tls_acceptor *a, int64_t now_ns)
{
	static const enum connection_state timed[] = {CONNECTION_HANDSHAKE, CONNECTION_CLOSING};

	if (now_ns < a->sweep_ns)
		return;
	a->sweep_ns = now_ns + SWEEP_EVERY_NS;
	for (int i = 0; i < 2; i++)
		while (a->connections[timed[i]] != NULL &&
		       a->connections[timed[i]]->until_ns <= now_ns)
			tls_connection_time_out(a, a->connections[timed[i]], now_ns);
	tls_ended_connections_forget(a);
	tls_connections_census(a);
	throttles_sweep(a, now_ns);
	(void)has_room(a); /* updates the count of pending connections */
}

/* Gives a turn to those that stand in the queue now, until the time is used up. */
static void give_turns(struct tls_acceptor *a, enum connection_queue queue, int64_t until_ns,
		       int64_t now_ns)
{
	const struct tls_connection *last = a->queues[queue] != NULL ? a->queues[queue]->queue_prev
								     : NULL;
	bool more = last != NULL;

	while (more && a->queues[queue] != NULL) {
		struct tls_connection *c = a->queues[queue];

		more = c != last;
		tls_connection_unqueue(a, c);
		tls_connection_turn(a, c, now_ns);
		more = more && (until_ns == TIME_NEVER || clock_now_ns() < until_ns);
	}
}

static bool needs_spare_time(const struct tls_acceptor *a)
{
	return a->queues[QUEUE_UNVERIFIED] != NULL || a->queues[QUEUE_OTHERS] != NULL;
}

static void use_spare_time(struct tls_acceptor *a, int64_t now_ns)
{
	if (needs_spare_time(a) && spare_time_allows(&a->spare, now_ns)) {
		spare_time_take(&a->spare, now_ns);
		give_turns(a, QUEUE_UNVERIFIED, clock_now_ns() + STEP_VERIFICATIONS_NS, now_ns);
		give_turns(a, QUEUE_OTHERS, clock_now_ns() + STEP_HANDSHAKES_NS, now_ns);
	}
	if (needs_spare_time(a) != (atomic_load(&a->waits_ns) != 0))
		atomic_store(&a->waits_ns, needs_spare_time(a) ? now_ns : 0);
}

static int patience_ms(const struct tls_acceptor *a, int64_t now_ns)
{
	int64_t until_ns = time_earlier(time_earlier(a->sweep_ns, a->throttles_due_ns),
					a->accept_again_ns);

	if (a->queues[QUEUE_OPEN] != NULL)
		return 0;
	if (needs_spare_time(a))
		return spare_time_allows(&a->spare, now_ns) ? 0 : 1;
	return until_ns <= now_ns ? 0 : (int)((until_ns - now_ns) / NS_PER_MS + 1);
}

/* Whether clients have gRPC's last answers. */
static bool all_is_sent(const struct tls_acceptor *a)
{
	const struct tls_connection *c;

	DL_FOREACH(a->connections[CONNECTION_CLOSING], c)
		if (!c->all_sent)
			return false;
	return a->connections[CONNECTION_OPEN] == NULL;
}

static void *acceptor_main(void *argument)
{
	struct tls_acceptor *a = argument;
	struct epoll_event events[EVENTS_AT_ONCE];
	int64_t end_ns = 0;

	pthread_setname_np(pthread_self(), "tls");
	for (;;) {
		int count = epoll_wait(a->epoll, events, EVENTS_AT_ONCE,
				       end_ns != 0 ? 1 : patience_ms(a, clock_now_ns()));
		int64_t now_ns = clock_now_ns();

		tls_acceptor_renew(a);
		for (int i = 0; i < count; i++)
			take_event(a, &events[i]);
		if (atomic_load(&a->stopped)) {
			while (a->listener_count > 0)
				close(a->listeners[--a->listener_count]);
		} else {
			take_connections(a, events, count);
		}
		if (now_ns >= a->accept_again_ns)
			watch_listeners(a, true);
		throttles_tick(a, now_ns);
		give_turns(a, QUEUE_OPEN, TIME_NEVER, now_ns);
		use_spare_time(a, now_ns);
		sweep(a, now_ns);
		if (end_ns == 0 && atomic_load(&a->ending))
			end_ns = now_ns + ENDING_TIMEOUT_NS;
		if (end_ns != 0 && (all_is_sent(a) || now_ns >= end_ns))
			return NULL;
	}
}

/* ---- from other threads --------------------------------------------------------------------- */

struct tls_acceptor *tls_acceptor_new(struct tls_ports *ports, bool refuses_in_handshake,
				      const struct tls_callbacks *callbacks)
{
	struct tls_acceptor *a = mem_zalloc(sizeof(*a));
	struct epoll_event event = {.events = EPOLLIN, .data.ptr = a};

	a->ports = ports;
	a->refuses_in_handshake = refuses_in_handshake;
	a->callbacks = *callbacks;
	a->spare = (struct spare_time){.load = callbacks->load, .every_ns = BUSY_STEP_EVERY_NS};
	a->throttles_due_ns = TIME_NEVER;
	a->accept_again_ns = TIME_NEVER;
	a->epoll = epoll_create1(EPOLL_CLOEXEC);
	a->wake = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
	CHECK(a->epoll >= 0 && a->wake >= 0);
	CHECK(epoll_ctl(a->epoll, EPOLL_CTL_ADD, a->wake, &event) == 0);
	CHECK(pthread_mutex_init(&a->counting, NULL) == 0);
	CHECK(pthread_mutex_init(&a->opening, NULL) == 0);
	buffer_init(&a->out, OUT_MAX_BYTES);
	return a;
}

void tls_acceptor_listen(struct tls_acceptor *a, int fd)
{
	struct epoll_event event = {.events = EPOLLIN};

	CHECK(!a->started && a->listener_count < NAMES_PLACES_MAX);
	a->listeners[a->listener_count] = fd;
	event.data.ptr = &a->listeners[a->listener_count++];
	CHECK(epoll_ctl(a->epoll, EPOLL_CTL_ADD, fd, &event) == 0);
}

void tls_acceptor_start(struct tls_acceptor *a)
{
	a->started = true;
	CHECK(pthread_create(&a->thread, NULL, acceptor_main, a) == 0);
}

int64_t tls_acceptor_waits_since(const struct tls_acceptor *a)
{
	return atomic_load(&a->waits_ns);
}

static void wake(struct tls_acceptor *a)
{
	const uint64_t one = 1;

	CHECK(write(a->wake, &one, sizeof(one)) == sizeof(one));
}

void tls_acceptor_stop(struct tls_acceptor *a)
{
	pthread_mutex_lock(&a->opening);
	atomic_store(&a->stopped, true);
	pthread_mutex_unlock(&a->opening);
	if (a->started)
		wake(a);
}

void tls_acceptor_free(struct tls_acceptor *a)
{
	if (a == NULL)
		return;
	if (a->started) {
		atomic_store(&a->ending, true);
		wake(a);
		CHECK(pthread_join(a->thread, NULL) == 0);
	}
	for (int state = CONNECTION_HANDSHAKE; state <= CONNECTION_CLOSING; state++)
		while (a->connections[state] != NULL)
			tls_connection_free(a, a->connections[state]);
	for (int i = 0; i < 2; i++)
		tls_ended_connections_forget(a);
	throttles_free(a);
	while (a->listener_count > 0)
		close(a->listeners[--a->listener_count]);
	SSL_CTX_free(a->context);
	credentials_unref(a->credentials);
	close(a->wake);
	close(a->epoll);
	buffer_release(&a->out);
	pthread_mutex_destroy(&a->counting);
	pthread_mutex_destroy(&a->opening);
	free(a);
}

void tls_acceptor_counters(struct tls_acceptor *a, struct tls_counters *ret_counters)
{
	pthread_mutex_lock(&a->counting);
	*ret_counters = a->counters;
	pthread_mutex_unlock(&a->counting);
}
