/*
 * The queue of events under the client library: who wakes it, and addresses that are none.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <cmocka.h>

#include <netinet/in.h>
#include <poll.h>
#include <pthread.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <time.h>
#include <unistd.h>

#include "base/clock.h"
#include "base/time.h"
#include "transport/transport.h"

struct waiter {
	struct transport *transport;
	atomic_bool stop;
};

static void *wait_for_events(void *argument)
{
	struct waiter *w = argument;

	transport_enter(w->transport);
	while (!atomic_load(&w->stop)) {
		struct transport_event ev;

		transport_next(w->transport, TIME_NEVER, &ev);
		arena_release(&ev.arena);
	}
	transport_leave(w->transport);
	return NULL;
}

/* Who wants the thread itself must not depend on a post, which any visitor may serve. */
static void test_stirred_although_served(void **state)
{
	for (int round = 0; round < 200; round++) {
		struct waiter w = {.transport = transport_new()};
		struct timespec until;
		pthread_t thread;

		assert_non_null(w.transport);
		assert_int_equal(pthread_create(&thread, NULL, wait_for_events, &w), 0);
		atomic_store(&w.stop, true);
		transport_post(w.transport);
		transport_stir(w.transport);
		if (transport_visit(w.transport))
			transport_visit_end(w.transport, TIME_NEVER);
		clock_gettime(CLOCK_MONOTONIC, &until);
		until.tv_sec += 10;
		assert_int_equal(pthread_clockjoin_np(thread, NULL, CLOCK_MONOTONIC, &until), 0);
		transport_free(w.transport);
	}
}

/* A server may give any text as the master's address. */
static void test_no_address(void **state)
{
	static const char *const texts[] = {"nonsense", "::1:7401", "a b:1", ":1", "lock1:99999"};
	const struct request r = {.kind = MESSAGE_FIND_MASTER};
	struct transport *t = transport_new();
	struct transport_user *u;

	assert_non_null(t);
	u = transport_user_new(t, state, false);
	transport_enter(t);
	for (size_t i = 0; i < sizeof(texts) / sizeof(texts[0]); i++) {
		struct transport_event ev = {.kind = TRANSPORT_TIMEOUT};

		assert_true(transport_ask(u, texts[i], 0, i + 1, &r, 10 * NS_PER_S));
		while (ev.kind != TRANSPORT_ANSWER)
			transport_next(t, clock_now_ns() + NS_PER_S, &ev);
		assert_int_equal(ev.question, i + 1);
		assert_false(ev.answered);
		assert_true(ev.reply.message.size > 0);
		assert_null(memmem(ev.reply.message.data, ev.reply.message.size, "no answer", 9));
		arena_release(&ev.arena);
	}
	transport_leave(t);
	transport_user_end(u);
	transport_free(t);
}

/* A socket that greets callers, as the system does, and says nothing. */
static int silent_server(char address[32])
{
	struct sockaddr_in to = {.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
	socklen_t size = sizeof(to);
	int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);

	assert_true(fd >= 0);
	assert_int_equal(bind(fd, (struct sockaddr *)&to, size), 0);
	assert_int_equal(listen(fd, 8), 0);
	assert_int_equal(getsockname(fd, (struct sockaddr *)&to, &size), 0);
	snprintf(address, 32, "127.0.0.1:%d", ntohs(to.sin_port));
	return fd;
}

/* A process is late only for as long as it has not looked at what came. If each deadline that
 * passes counted as lateness, a client would never notice that its server is silent. */
static void test_silence_is_no_lateness(void **state)
{
	const struct request r = {.kind = MESSAGE_KEEP_ALIVE};
	struct transport *t = transport_new();
	struct transport_user *u;
	char address[32];
	int fd = silent_server(address);
	int64_t sent_ns, now_ns;

	assert_non_null(t);
	u = transport_user_new(t, state, false);
	transport_enter(t);
	transport_connect(u, address, 1);
	assert_true(transport_send(u, 1, 1, &r));
	do {
		struct transport_event ev;

		transport_next(t, clock_now_ns() + 10 * NS_PER_MS, &ev);
		assert_int_equal(ev.kind, TRANSPORT_TIMEOUT);
		arena_release(&ev.arena);
	} while (transport_moved(u, 1) == 0);
	sent_ns = now_ns = clock_now_ns();
	while (now_ns < sent_ns + 200 * NS_PER_MS) {
		struct transport_event ev;
		int64_t moved_ns, deadline_ns = now_ns;

		transport_next(t, deadline_ns, &ev);
		assert_int_equal(ev.kind, TRANSPORT_TIMEOUT);
		arena_release(&ev.arena);
		moved_ns = transport_moved(u, 1);
		now_ns = clock_now_ns();
		assert_true(moved_ns <= sent_ns + (now_ns - deadline_ns));
	}
	transport_leave(t);
	transport_user_end(u);
	transport_free(t);
	close(fd);
}

static const struct reconnect_pace large_cell = {.lease_end_ns = TIME_NEVER,
						 .least_pause_ns = 600 * NS_PER_S,
						 .is_large_cell = true};

/* Serves the transport for this long, or until it reports something. */
static enum transport_event_kind serve(struct transport *t, int64_t for_ns)
{
	const int64_t end_ns = clock_now_ns() + for_ns;
	struct transport_event ev;

	do {
		transport_next(t, end_ns, &ev);
		arena_release(&ev.arena);
	} while (ev.kind == TRANSPORT_TIMEOUT && clock_now_ns() < end_ns);
	return ev.kind;
}

/* Serves the transport until the descriptor can be read. */
static void serve_until_readable(struct transport *t, int fd)
{
	while (poll(&(struct pollfd){.fd = fd, .events = POLLIN}, 1, 0) == 0)
		assert_int_equal(serve(t, NS_PER_MS), TRANSPORT_TIMEOUT);
}

/* A slow replica of a large cell gets neither further bytes nor a new connection, until the lease
 * is nearly over. */
static void test_an_acknowledged_connection_is_raced_last(void **state)
{
	static const uint8_t settings[9] = {0, 0, 0, 4};
	struct transport *t = transport_new();
	struct transport_user *u = transport_user_new(t, state, false);
	struct reconnect_pace ending = {.is_large_cell = true};
	char address[32], received[4096];
	int listener = silent_server(address), fd;

	transport_enter(t);
	transport_user_pace(u, large_cell);
	transport_connect(u, address, 1);
	serve_until_readable(t, listener);
	fd = accept(listener, NULL, NULL);
	assert_int_equal(write(fd, settings, sizeof(settings)), sizeof(settings));
	while (transport_contact(u, address) != CONTACT_ESTABLISHED)
		assert_int_equal(serve(t, NS_PER_MS), TRANSPORT_TIMEOUT);
	/* The kernel delays an acknowledgement by at most 200 ms. */
	assert_int_equal(serve(t, 500 * NS_PER_MS), TRANSPORT_TIMEOUT);
	assert_true(read(fd, received, sizeof(received)) > 0);
	transport_race(u, 1);
	assert_int_equal(serve(t, 100 * NS_PER_MS), TRANSPORT_TIMEOUT);
	assert_int_equal(poll((struct pollfd[]){{.fd = fd, .events = POLLIN},
						{.fd = listener, .events = POLLIN}},
			      2, 0),
			 0);
	ending.lease_end_ns = clock_now_ns() + 3 * NS_PER_S;
	transport_user_pace(u, ending);
	transport_race(u, 1);
	serve_until_readable(t, listener);
	transport_leave(t);
	transport_user_end(u);
	transport_free(t);
	close(fd);
	close(listener);
}

/* Questions share the backoff after a refused connection, but a link dials the master at once. */
static void test_a_refusal_is_shared(void **state)
{
	const struct request r = {.kind = MESSAGE_FIND_MASTER};
	struct transport *t = transport_new();
	struct transport_user *u = transport_user_new(t, state, false);
	char address[32];
	int listener = silent_server(address);
	struct sockaddr_in at;
	socklen_t size = sizeof(at);

	assert_int_equal(getsockname(listener, (struct sockaddr *)&at, &size), 0);
	close(listener);
	listener = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
	assert_int_equal(bind(listener, (struct sockaddr *)&at, size), 0);
	transport_enter(t);
	transport_user_pace(u, large_cell);
	for (uint64_t number = 1; number <= 2; number++) {
		assert_true(transport_ask(u, address, 0, number, &r, 600 * NS_PER_S));
		assert_int_equal(serve(t, 20 * NS_PER_S), TRANSPORT_ANSWER);
		assert_int_equal(listen(listener, 8), 0);
		assert_int_equal(serve(t, 150 * NS_PER_MS), TRANSPORT_TIMEOUT);
	}
	transport_connect(u, address, 1);
	serve_until_readable(t, listener);
	transport_leave(t);
	transport_user_end(u);
	transport_free(t);
	close(listener);
}

static int interrupted_server;
static int64_t interrupted_until_ns;

/* Does what a stop of the process does: the wait ends with EINTR, after the deadline. */
static void interrupt(int number)
{
	close(interrupted_server);
	/* NOLINTNEXTLINE(bugprone-signal-handler,cert-sig30-c): it only reads clocks */
	while (clock_now_ns() <= interrupted_until_ns)
		continue;
}

static void test_what_came_during_a_stop_is_before_the_deadline(void **state)
{
	struct transport *t = transport_new();
	struct transport_event ev;
	struct transport_user *u;
	char address[32];

	assert_non_null(t);
	interrupted_server = silent_server(address);
	u = transport_user_new(t, state, false);
	transport_enter(t);
	transport_connect(u, address, 1);
	assert_true(transport_send(u, 1, 1, &(struct request){.kind = MESSAGE_KEEP_ALIVE}));
	while (transport_moved(u, 1) == 0)
		transport_next(t, clock_now_ns() + 10 * NS_PER_MS, &ev);
	interrupted_until_ns = clock_now_ns() + 300 * NS_PER_MS;
	signal(SIGALRM, interrupt);
	ualarm(50000, 0);
	/* An earlier alarm of the transport may end a wait too soon. */
	do
		transport_next(t, interrupted_until_ns, &ev);
	while (ev.kind == TRANSPORT_TIMEOUT && clock_now_ns() < interrupted_until_ns);
	assert_int_equal(ev.kind, TRANSPORT_LINK_LOST);
	arena_release(&ev.arena);
	transport_leave(t);
	transport_user_end(u);
	transport_free(t);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_stirred_although_served),
		cmocka_unit_test(test_no_address),
		cmocka_unit_test(test_an_acknowledged_connection_is_raced_last),
		cmocka_unit_test(test_a_refusal_is_shared),
		cmocka_unit_test(test_silence_is_no_lateness),
		cmocka_unit_test(test_what_came_during_a_stop_is_before_the_deadline),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
