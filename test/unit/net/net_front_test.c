/*
 * The port for clients over TLS: a client that asks too much, or does nothing but cost time, is
 * delayed, and the others notice nothing.
 */
#include "net_tls_fixture.h"

#include "support/limit_report.h"
#include "tls/acceptor.h"

#include <arpa/inet.h>
#include <openssl/ssl.h>
#include <signal.h>
#include <sys/resource.h>
#include <utlist.h>

#define BUSY_CONNECTIONS 8
#define PREFACE "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\0\0\0\4\0\0\0\0\0"

/* A connection by OpenSSL, which says what a client of gRPC cannot be made to say. */
static SSL *dial(const struct world *w)
{
	const struct sockaddr_in to = {
		.sin_family = AF_INET,
		.sin_port = htons((uint16_t)net_client_port(w->f.net)),
		.sin_addr.s_addr = htonl(INADDR_LOOPBACK),
	};
	SSL_CTX *context = SSL_CTX_new(TLS_client_method());
	int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
	SSL *ssl = SSL_new(context);

	SSL_CTX_free(context);
	assert_int_equal(connect(fd, (const struct sockaddr *)&to, sizeof(to)), 0);
	assert_int_equal(SSL_set_alpn_protos(ssl, (const unsigned char *)"\2h2", 3), 0);
	assert_int_equal(SSL_set_fd(ssl, fd), 1);
	assert_int_equal(SSL_connect(ssl), 1);
	assert_int_equal(SSL_write(ssl, PREFACE, sizeof(PREFACE) - 1), sizeof(PREFACE) - 1);
	return ssl;
}

static void hang_up(SSL *ssl)
{
	close(SSL_get_fd(ssl));
	SSL_free(ssl);
}

/* Lets gRPC read what has come in. */
static void pump(const struct world *w)
{
	struct net_event event;

	net_turn(w->f.net);
	net_next(w->f.net, clock_now_ns() + NS_PER_MS, &event);
}

static uint64_t slowed(const struct world *w)
{
	struct net_counters c;

	net_counters(w->f.net, &c);
	return c.tls_slowed;
}

/* ---- clients that are refused --------------------------------------------------------------- */

/* Here, so that its thread outlives a test that fails. */
static struct busy {
	SSL *ssl[BUSY_CONNECTIONS];
	atomic_bool over;
} busy;

/* Frames that gRPC passes over, and that count, as fast as they are taken. */
static void *busy_main(void *context)
{
	static const uint8_t priority[14] = {0, 0, 5, 2, 0, 0, 0, 0, 1, 0, 0, 0, 0, 1};
	struct busy *b = context;
	uint8_t frames[100 * sizeof(priority)];

	for (size_t i = 0; i < sizeof(frames); i++)
		frames[i] = priority[i % sizeof(priority)];
	while (!atomic_load(&b->over))
		for (int i = 0; i < BUSY_CONNECTIONS; i++)
			(void)SSL_write(b->ssl[i], frames, sizeof(frames));
	return NULL;
}

/* A program whose certificate does not count, and that asks all the time, keeps no client of the
 * same address from coming in. */
static void test_busy_stranger(void **state)
{
	struct world *w = *state;
	struct busy *b = &busy;
	pthread_t thread;

	for (int i = 0; i < BUSY_CONNECTIONS; i++)
		b->ssl[i] = dial(w);
	assert_int_equal(pthread_create(&thread, NULL, busy_main, b), 0);
	while (slowed(w) < BUSY_CONNECTIONS)
		pump(w);
	open_client(w, &w->anna);
	call_as(w, "spiffe://c/client/anna", "127.0.0.1:");
	assert_true(limit_total(HIT_CALL_RATE) > 0);
	atomic_store(&b->over, true);
	for (int i = 0; i < BUSY_CONNECTIONS; i++)
		(void)shutdown(SSL_get_fd(b->ssl[i]), SHUT_RDWR);
	assert_int_equal(pthread_join(thread, NULL), 0);
	for (int i = 0; i < BUSY_CONNECTIONS; i++)
		hang_up(b->ssl[i]);
}

/* A client that has used up the streams which it may reset does not get others by coming back. */
static void test_resets_are_remembered(void **state)
{
	struct tls_acceptor *a = mem_zalloc(sizeof(*a));
	struct throttle *t = throttle_of_address(a, "10.0.0.1:1");
	int64_t now_ns = 1000 * NS_PER_S;

	assert_true(
		throttle_allows_resets(t, now_ns, (uint32_t)client_limits[LIMIT_RESETS_AT_ONCE]));
	now_ns += NS_PER_S;
	throttles_sweep(a, now_ns);
	t = throttle_of_address(a, "10.0.0.1:2");
	assert_false(
		throttle_allows_resets(t, now_ns, 2 * (uint32_t)client_limits[LIMIT_RESETS_PER_S]));
	/* But in the end the client is forgotten. */
	throttles_sweep(a, now_ns + 3600 * NS_PER_S);
	assert_null(a->throttles);
	throttles_free(a);
	free(a);
}

/* All connections of one client are delayed: when the client may go on, only the first of them gets
 * a turn, and the next one after it. */
static void test_one_after_the_other(void **state)
{
	enum { MANY = 100 };
	struct tls_acceptor *a = tls_acceptor_new(NULL, false, &(struct tls_callbacks){0});
	struct names_place from = {.size = sizeof(struct sockaddr_in)};
	struct throttle *t = throttle_of_address(a, "10.0.0.1:1");
	int64_t now_ns = clock_now_ns();
	const struct tls_connection *c;
	const uint64_t delays = limit_total(HIT_HANDSHAKE_RATE);
	int clients[MANY], count;

	*(struct sockaddr_in *)&from.address =
		(struct sockaddr_in){.sin_family = AF_INET, .sin_addr.s_addr = htonl(0x0a000001)};
	throttle_count(t, now_ns, (uint32_t)client_limits[LIMIT_FRAMES_PER_S], 0);
	for (int i = 0; i < MANY; i++) {
		int pair[2];

		assert_int_equal(socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, pair), 0);
		clients[i] = pair[0];
		tls_connection_new(a, pair[1], &from);
		a->connections[CONNECTION_HANDSHAKE]->prev->client.readable = true;
		tls_connection_turn(a, a->connections[CONNECTION_HANDSHAKE]->prev, now_ns);
	}
	assert_int_equal(t->connections, MANY);
	assert_int_equal(limit_total(HIT_HANDSHAKE_RATE) - delays, MANY);
	throttles_tick(a, now_ns);
	assert_null(a->queues[QUEUE_OTHERS]);
	for (int i = 0; i < 3; i++) {
		throttles_tick(a, now_ns + NS_PER_S);
		DL_COUNT2(a->queues[QUEUE_OTHERS], c, count, queue_next);
		assert_int_equal(count, 1);
		assert_ptr_equal(a->queues[QUEUE_OTHERS], a->connections[CONNECTION_HANDSHAKE]);
		tls_connection_free(a, a->connections[CONNECTION_HANDSHAKE]);
	}
	tls_acceptor_free(a);
	for (int i = 0; i < MANY; i++)
		close(clients[i]);
}

/* New keys cost this end as much as a call, though they ask for nothing: they count. */
static void test_new_keys(void **state)
{
	struct world *w = *state;
	int64_t end_ns = clock_now_ns() + RAW_PATIENCE_NS;
	SSL *ssl = dial(w);

	while (slowed(w) == 0) {
		assert_int_equal(SSL_key_update(ssl, SSL_KEY_UPDATE_NOT_REQUESTED), 1);
		assert_int_equal(SSL_do_handshake(ssl), 1);
		assert_true(clock_now_ns() < end_ns);
	}
	hang_up(ssl);
}

static void test_excess_connections_are_reported(void **state)
{
	enum { MOST = 256 };
	int64_t end_ns;
	struct world *w = *state;
	struct rlimit files;
	SSL *ssl[MOST + 1];

	assert_int_equal(getrlimit(RLIMIT_NOFILE, &files), 0);
	files.rlim_cur = files.rlim_max;
	assert_int_equal(setrlimit(RLIMIT_NOFILE, &files), 0);
	for (int i = 0; i <= MOST; i++) {
		assert_int_equal(limit_total(HIT_REFUSED_CONNECTIONS), 0);
		ssl[i] = dial(w);
		pump(w);
	}
	end_ns = clock_now_ns() + RAW_PATIENCE_NS;
	while (limit_total(HIT_REFUSED_CONNECTIONS) == 0) {
		assert_true(clock_now_ns() < end_ns);
		pump(w);
	}
	for (int i = 0; i <= MOST; i++)
		hang_up(ssl[i]);
}

static void test_dropped_handshakes_are_reported(void **state)
{
	enum { OTHERS = 16383 };
	struct tls_acceptor *a = tls_acceptor_new(NULL, false, &(struct tls_callbacks){0});
	const struct names_place from = {.address.ss_family = AF_INET,
					 .size = sizeof(struct sockaddr_in)};

	a->count[CONNECTION_HANDSHAKE] += OTHERS;
	for (int i = 0; i < 2; i++) {
		tls_connection_new(a, socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0), &from);
		assert_int_equal(limit_total(HIT_HANDSHAKES), i);
	}
	a->count[CONNECTION_HANDSHAKE] -= OTHERS;
	tls_connection_time_out(a, a->connections[CONNECTION_HANDSHAKE], clock_now_ns());
	assert_int_equal(limit_total(HIT_HANDSHAKE_TIME), 1);
	tls_acceptor_free(a);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup_teardown(test_busy_stranger, world_setup, world_teardown),
		cmocka_unit_test(test_resets_are_remembered),
		cmocka_unit_test(test_one_after_the_other),
		cmocka_unit_test_setup_teardown(test_new_keys, world_setup, world_teardown),
		cmocka_unit_test_setup_teardown(test_excess_connections_are_reported, world_setup,
						world_teardown),
		cmocka_unit_test(test_dropped_handshakes_are_reported),
	};

	/* As the daemon does. */
	(void)signal(SIGPIPE, SIG_IGN);
	return cmocka_run_group_tests(tests, NULL, NULL);
}
