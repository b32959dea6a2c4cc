/*
 * net with certificates: each client is known, one that is refused hears why, and authorities can
 * change while connections are open. And by a UNIX socket, where no certificate is needed.
 */
#include "net_tls_fixture.h"

#include "net/clients/clients.h"
#include "net/accept/connections.h"
#include "net/peers/peers.h"
#include "tls/ports.h"

#include <arpa/inet.h>
#include <fcntl.h>
#include <netdb.h>
#include <openssl/ssl.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <sys/un.h>

#define WATCH_HEALTH "/grpc.health.v1.Health/Watch"

static void expect_refused(struct world *w, struct raw_call *k, const char *words)
{
	char *text;

	finish_refused(&w->f, k, GRPC_STATUS_UNAUTHENTICATED);
	text = bytes_to_text(raw_text(k));
	if (strstr(text, words) == NULL)
		fail_msg("\"%s\" does not say \"%s\"", text, words);
	free(text);
	raw_end(k);
}

/* A certificate's first name is the principal, of unary calls and of each envelope. */
static void test_principal(void **state)
{
	struct world *w = *state;
	struct fixture *f = &w->f;
	struct raw_call *k = &f->calls[0];

	open_client(w, &w->anna);
	call_as(w, "spiffe://c/client/anna", "127.0.0.1:");
	open_stream(f, k, 1);
	for (uint64_t id = 2; id < 5; id++) {
		struct net_event event = raw_expect(&f->client, f->net, NET_REQUEST);

		expect_text(event.request->principal, "spiffe://c/client/anna");
		assert_memory_equal(event.request->from.data, "127.0.0.1:", 10);
		raw_until(&f->client, f->net, &k->sending, false);
		raw_send(k, envelope(f, id, 0), false);
	}
}

/* A client without a certificate, or with one of another authority, hears why: by any method. */
static void test_refused(void **state)
{
	struct world *w = *state;
	struct fixture *f = &w->f;
	struct raw_call *k = &f->calls[0];
	struct pki wrong = issue(&w->peer_authority, "URI:spiffe://c/replica/1", BOTH);

	open_client(w, NULL);
	raw_unary(&f->client, k, FIND_MASTER, find_master(f, 0));
	expect_refused(w, k, "no certificate");
	open_stream(f, k, 1);
	expect_refused(w, k, "no certificate");
	raw_close(&f->client);

	open_client(w, &wrong);
	raw_unary(&f->client, k, FIND_MASTER, find_master(f, 0));
	expect_refused(w, k, "\"CN = peers\"");
	pki_release(&wrong);
}

/* A connection that has ended does not change who the client of a later one is, though both had the
 * same number. */
static void test_number_used_again(void **state)
{
	struct world *w = *state;
	struct client_identity *former = client_identity_new("former", "10.0.0.1:1", NULL, 0);
	struct client_identity *other = client_identity_new("other", "10.0.0.1:1", NULL, 0);

	open_client(w, &w->anna);
	call_as(w, "spiffe://c/client/anna", "127.0.0.1:");
	for (int number = 0; number < 100000; number++) {
		connections_identify(w->f.net->connections, number, former, other);
		connections_identify(w->f.net->connections, number, former, NULL);
	}
	call_as(w, "spiffe://c/client/anna", "127.0.0.1:");
	client_identity_unref(former);
	client_identity_unref(other);
}

/* The only client that is there by name. */
static struct client_usage *usage_of(const struct world *w, const char *name)
{
	struct client_usage *u = w->f.net->usages;

	assert_non_null(u);
	assert_memory_equal(u->principal, name, strlen(name));
	return u;
}

/* However many streams one client opens, there is room for those of others. */
static void test_streams_of_one_client(void **state)
{
	struct world *w = *state;
	struct fixture *f = &w->f;
	struct raw_call *k = &f->calls[0];
	struct raw_client other;
	struct client_usage *anna;
	char target[100];

	open_client(w, &w->anna);
	open_stream(f, &k[0], 1);
	(void)raw_expect(&f->client, f->net, NET_REQUEST);
	anna = usage_of(w, "spiffe://c/client/anna");
	anna->streams += client_limits[LIMIT_STREAMS];
	open_stream(f, &k[1], 1);
	finish_refused(f, &k[1], GRPC_STATUS_RESOURCE_EXHAUSTED);
	snprintf(target, sizeof(target), "unix:%s", w->socket);
	raw_open_at(&other, target, grpc_insecure_credentials_create());
	raw_begin(&other, &k[2], SESSION);
	raw_send(&k[2], envelope(f, 1, 0), true);
	(void)raw_expect(&other, f->net, NET_REQUEST);
	assert_int_equal(limit_total(HIT_STREAMS), 1);
	anna->streams -= client_limits[LIMIT_STREAMS];
	raw_abandon(&k[2]);
	raw_close(&other);
}

/* A client that asks and never reads the answers, by whatever number of calls, is cut off. */
static void test_answers_that_nobody_reads(void **state)
{
	struct world *w = *state;
	struct fixture *f = &w->f;
	struct raw_call *k = &f->calls[0];
	const struct reply answer = master_is("x", 1);
	struct net_event by_stream, alone;
	struct client_usage *anna;

	open_client(w, &w->anna);
	open_stream(f, &k[0], 1);
	by_stream = raw_expect(&f->client, f->net, NET_REQUEST);
	raw_unary(&f->client, &k[1], FIND_MASTER, find_master(f, 0));
	alone = raw_expect(&f->client, f->net, NET_REQUEST);
	anna = usage_of(w, "spiffe://c/client/anna");
	anna->unread_bytes += client_limits[LIMIT_UNREAD_BYTES];
	net_reply(f->net, by_stream.call, &answer);
	net_reply(f->net, alone.call, &answer);
	assert_int_equal(limit_total(HIT_UNREAD_RESPONSES), 2);
	anna->unread_bytes -= client_limits[LIMIT_UNREAD_BYTES];
	finish_refused(f, &k[0], GRPC_STATUS_RESOURCE_EXHAUSTED);
	finish_refused(f, &k[1], GRPC_STATUS_RESOURCE_EXHAUSTED);
	raw_end(&k[0]);
	raw_end(&k[1]);
	call_as(w, "spiffe://c/client/anna", "127.0.0.1:");
	for (int i = 0; i < 100 && f->net->usages != NULL; i++)
		(void)raw_pump(&f->client, f->net);
	assert_null(f->net->usages);
}

/* Any client that reaches the port may watch the health. One that does so all the time takes the
 * place of no other: a load balancer is told all the same. */
static void test_watchers(void **state)
{
	enum { MANY = 1100 };
	struct world *w = *state;
	struct fixture *f = &w->f;
	struct raw_call *many = mem_zalloc(MANY * sizeof(*many)), *k = &f->calls[0];
	int64_t end_ns = clock_now_ns() + RAW_PATIENCE_NS;
	struct raw_client balancer;
	char target[100];
	int refused = 0;

	open_client(w, NULL);
	for (int i = 0; i < MANY; i++) {
		raw_begin(&f->client, &many[i], WATCH_HEALTH);
		raw_send(&many[i], BYTES_NONE, true);
		raw_read(&many[i], true);
	}
	while (refused == 0) {
		assert_int_equal(raw_pump(&f->client, f->net).kind, NET_TIMEOUT);
		assert_true(clock_now_ns() < end_ns);
		for (int i = 0; i < MANY; i++)
			refused += many[i].ended;
	}
	snprintf(target, sizeof(target), "unix:%s", w->socket);
	raw_open_at(&balancer, target, grpc_insecure_credentials_create());
	raw_begin(&balancer, k, WATCH_HEALTH);
	raw_send(k, BYTES_NONE, true);
	raw_read(k, true);
	raw_until(&balancer, f->net, &k->reading, false);
	assert_true(raw_take(k, &f->in));
	assert_false(k->ended);
	raw_abandon(k);
	raw_close(&balancer);
	for (int i = 0; i < MANY; i++)
		raw_abandon(&many[i]);
	free(many);
}

static void expect_forgotten(struct world *w)
{
	int64_t end_ns = clock_now_ns() + RAW_PATIENCE_NS;

	assert_int_not_equal(connections_count(w->f.net->connections), 0);
	raw_close(&w->f.client);
	w->f.client.queue = NULL;
	while (connections_count(w->f.net->connections) > 0)
		assert_true(clock_now_ns() < end_ns);
}

/* Anybody can connect, as often as it likes: nothing is kept of a client that is gone. */
static void test_clients_that_left_are_forgotten(void **state)
{
	struct world *w = *state;
	struct pki wrong = issue(&w->peer_authority, "URI:spiffe://c/replica/1", BOTH);

	open_client(w, &wrong);
	raw_unary(&w->f.client, &w->f.calls[0], FIND_MASTER, find_master(&w->f, 0));
	expect_refused(w, &w->f.calls[0], "\"CN = peers\"");
	expect_forgotten(w);
	pki_release(&wrong);
	open_client(w, &w->anna);
	call_as(w, "spiffe://c/client/anna", "127.0.0.1:");
	expect_forgotten(w);
}

/* With all authorities of the world in tls.crt, clients refuse the replica, and the daemon goes on.
 */
static void test_long_chain(void **state)
{
	struct world *w = *state;
	struct net_config config = config_of(w);
	char *own = pki_pem(w->server.certificate);
	struct buffer chain;

	buffer_init(&chain, CREDENTIALS_FILE_MAX_BYTES);
	while (chain.size < CREDENTIALS_FILE_MAX_BYTES / 4)
		assert_true(buffer_append(&chain, bytes_of_text(own)));
	assert_true(buffer_append(&chain, (struct bytes){(const uint8_t *)"", 1}));
	net_close(w->f.net);
	pki_write(w->clients, "tls.crt", (const char *)chain.data);
	w->f.net = open_net(&config);
	open_client(w, &w->anna);
	raw_unary(&w->f.client, &w->f.calls[0], FIND_MASTER, find_master(&w->f, 0));
	finish_refused(&w->f, &w->f.calls[0], GRPC_STATUS_UNAVAILABLE);
	raw_end(&w->f.calls[0]);
	buffer_release(&chain);
	free(own);
}

/* An authority that is not believed any more: open connections end, and a new one is taken on. */
static void test_other_authority(void **state)
{
	struct world *w = *state;
	struct fixture *f = &w->f;
	struct raw_call *k = &f->calls[0];
	struct pki next = pki_make(NULL, (struct pki_wish){.common_name = "next"});
	struct pki bert = issue(&next, "DNS:bert", "clientAuth");
	int64_t begin_ns = clock_now_ns(), end_ns = begin_ns + RAW_PATIENCE_NS;
	char *authority = pki_pem(next.certificate);
	uint64_t id = 1;

	open_client(w, &w->anna);
	open_stream(f, k, id++);
	(void)raw_expect(&f->client, f->net, NET_REQUEST);
	pki_write(w->clients, "ca.crt", authority);
	free(authority);
	while (!k->ended) {
		struct net_event event = raw_pump(&f->client, f->net);

		assert_true(event.kind == NET_TIMEOUT || event.kind == NET_REQUEST ||
			    event.kind == NET_STREAM_CLOSED);
		assert_true(clock_now_ns() < end_ns);
		if (!k->sending && !k->ended &&
		    clock_now_ns() - begin_ns > (int64_t)id * 50 * NS_PER_MS)
			raw_send(k, envelope(f, id++, 0), false);
	}
	expect_refused(w, k, "\"CN = clients\"");
	raw_close(&f->client);
	open_client(w, &bert);
	call_as(w, "dns:bert", "127.0.0.1:");
	pki_release(&bert);
	pki_release(&next);
}

/* A certificate ends: the client hears so with its next message. */
static void test_expiry(void **state)
{
	struct world *w = *state;
	struct fixture *f = &w->f;
	struct raw_call *k = &f->calls[0];
	int64_t end_ns = clock_now_ns() + RAW_PATIENCE_NS, sent_ns = clock_now_ns();
	struct pki short_lived =
		pki_make(&w->client_authority,
			 (struct pki_wish){.common_name = "x",
					   .names = "URI:urn:x",
					   .usage = "clientAuth",
					   .until_unix_s = clock_wall_unix_ms() / 1000 + 2});

	open_client(w, &short_lived);
	open_stream(f, k, 1);
	(void)raw_expect(&f->client, f->net, NET_REQUEST);
	for (uint64_t id = 2; !k->ended;) {
		(void)raw_pump(&f->client, f->net);
		assert_true(clock_now_ns() < end_ns);
		if (k->sending || k->ended || clock_now_ns() - sent_ns < 100 * NS_PER_MS)
			continue;
		sent_ns = clock_now_ns();
		raw_send(k, envelope(f, id++, 0), false);
	}
	expect_refused(w, k, "expired on");
	pki_release(&short_lived);
}

/* By a UNIX socket the user counts. What a killed process left there is no hindrance, what belongs
 * to somebody else is, and nothing is left at the end. */
static void test_local(void **state)
{
	struct world *w = *state;
	struct sockaddr_un a = {.sun_family = AF_UNIX};
	struct net_config config = config_of(w);
	char target[100], user[32], *trouble = NULL;
	struct net *second;
	int fd;

	snprintf(target, sizeof(target), "unix:%s", w->socket);
	snprintf(user, sizeof(user), "uid:%u", getuid());
	raw_open_at(&w->f.client, target, grpc_insecure_credentials_create());
	call_as(w, user, "process ");
	call_as(w, user, "process ");
	raw_close(&w->f.client);

	assert_int_equal(net_open(&config, &second, &trouble), ERROR_UNAVAILABLE);
	assert_non_null(strstr(trouble, "another process listens"));
	free(trouble);
	net_close(w->f.net);
	assert_int_equal(access(w->socket, F_OK), -1);

	fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);
	memcpy(a.sun_path, w->socket, strlen(w->socket));
	assert_int_equal(bind(fd, (struct sockaddr *)&a, sizeof(a)), 0);
	close(fd);
	w->f.net = open_net(&config);
	raw_open_at(&w->f.client, target, grpc_insecure_credentials_create());
	call_as(w, user, "process ");
}

/* Whether gRPC greets a new connection; else it is closed. */
static bool is_greeted(struct world *w, int *ret_fd)
{
	struct sockaddr_un a = {.sun_family = AF_UNIX};
	int64_t end_ns = clock_now_ns() + RAW_PATIENCE_NS;
	ssize_t size;
	char byte;

	memcpy(a.sun_path, w->socket, sizeof(w->socket));
	*ret_fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);
	assert_int_equal(connect(*ret_fd, (const struct sockaddr *)&a, sizeof(a)), 0);
	do {
		struct net_event event;

		net_turn(w->f.net);
		net_next(w->f.net, 0, &event);
		size = recv(*ret_fd, &byte, 1, MSG_DONTWAIT);
		assert_true(clock_now_ns() < end_ns);
	} while (size < 0);
	return size > 0;
}

/* The connections of one user leave descriptors for the others, and there is room again when the
 * user has closed some. */
static void test_local_limit(void **state)
{
	enum { MOST = 100 };
	struct world *w = *state;
	struct net_config config = config_of(w);
	int64_t end_ns = clock_now_ns() + RAW_PATIENCE_NS;
	struct rlimit before, few;
	int fds[MOST + 1];

	net_close(w->f.net);
	assert_int_equal(getrlimit(RLIMIT_NOFILE, &before), 0);
	few = before;
	few.rlim_cur = 4 * MOST;
	assert_int_equal(setrlimit(RLIMIT_NOFILE, &few), 0);
	w->f.net = open_net(&config);
	assert_int_equal(setrlimit(RLIMIT_NOFILE, &before), 0);
	for (int i = 0; i < MOST; i++)
		assert_true(is_greeted(w, &fds[i]));
	assert_false(is_greeted(w, &fds[MOST]));
	assert_int_equal(limit_total(HIT_LOCAL_CONNECTIONS), 1);
	for (int i = 0; i <= MOST; i++)
		close(fds[i]);
	while (!is_greeted(w, &fds[0])) {
		close(fds[0]);
		assert_true(clock_now_ns() < end_ns);
	}
	close(fds[0]);
}

/* ---- peers ---------------------------------------------------------------------------------- */

struct pair {
	struct net *a, *b;
};

static void turn(struct net *n, bool *ret_connected)
{
	struct net_event event;

	net_turn(n);
	net_next(n, clock_now_ns() + NS_PER_MS, &event);
	if (event.kind == NET_PEER_CONNECTED)
		*ret_connected = true;
	else if (event.kind == NET_PEER_LOST)
		*ret_connected = false;
}

static void expect_connection(const struct pair *p, bool expected, bool connected[2])
{
	int64_t end_ns = clock_now_ns() + RAW_PATIENCE_NS;

	while (connected[0] != expected || connected[1] != expected) {
		turn(p->a, &connected[0]);
		turn(p->b, &connected[1]);
		assert_true(clock_now_ns() < end_ns);
	}
}

/* Replica 1, and 2 with the certificate of that directory. */
/* Returns a socket that keeps a port from other tests, and still lets a replica listen on it. */
static int port_reserve(char ret_address[32])
{
	struct sockaddr_in at = {.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
	const int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0), on = 1;
	socklen_t size = sizeof(at);

	assert_int_equal(setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &on, sizeof(on)), 0);
	assert_int_equal(bind(fd, (struct sockaddr *)&at, size), 0);
	assert_int_equal(getsockname(fd, (struct sockaddr *)&at, &size), 0);
	snprintf(ret_address, 32, "127.0.0.1:%d", ntohs(at.sin_port));
	return fd;
}

static struct pair open_pair(struct world *w, const char *directory)
{
	struct net_config a = config_of(w), b = a;
	char listen_a[32], listen_b[32];
	const int reserved_a = port_reserve(listen_a), reserved_b = port_reserve(listen_b);
	struct pair p;

	net_close(w->f.net);
	w->f.net = NULL;
	a.listen_unix = b.listen_unix = NULL;
	a.listen_peer = listen_a;
	b.listen_peer = listen_b;
	b.self.replica.n = 2;
	b.tls_peer = directory;
	a.peer_count = b.peer_count = 1;
	a.peers[0] = (struct net_peer_config){.replica = {2}, .address = listen_b};
	b.peers[0] = (struct net_peer_config){.replica = {1}, .address = listen_a};
	p = (struct pair){open_net(&a), open_net(&b)};
	close(reserved_a);
	close(reserved_b);
	return p;
}

/* Replica 2 connects with its own certificate, and not with one that names another; where its
 * authority is not believed any more, the connection ends. */
static void test_peers(void **state)
{
	struct world *w = *state;
	struct pki two = issue(&w->peer_authority, "URI:spiffe://c/replica/2", BOTH);
	struct pki next = pki_make(NULL, (struct pki_wish){.common_name = "next"});
	struct pki three = issue(&w->peer_authority, "URI:spiffe://c/replica/3", BOTH);
	bool connected[2] = {false, false};
	char directory[80];
	struct pair p;

	snprintf(directory, sizeof(directory), "%s/two", w->root);
	pki_directory(directory, &three, NULL, &w->peer_authority);
	p = open_pair(w, directory);
	for (int i = 0; i < 500; i++) {
		turn(p.a, &connected[0]);
		turn(p.b, &connected[1]);
		assert_false(connected[0] || connected[1]);
	}
	pki_directory(directory, &two, NULL, &w->peer_authority);
	expect_connection(&p, true, connected);
	pki_directory(directory, &two, NULL, &next);
	expect_connection(&p, false, connected);
	net_close(p.a);
	net_close(p.b);
	pki_remove(directory);
	pki_release(&two);
	pki_release(&three);
	pki_release(&next);
}

/* A connection that is being made while its authority is given up does not outlive it. */
static void test_other_authority_while_greeting(void **state)
{
	struct world *w = *state;
	struct pki two = issue(&w->peer_authority, "URI:spiffe://c/replica/2", BOTH);
	struct pki next = pki_make(NULL, (struct pki_wish){.common_name = "next"});
	int64_t end_ns = clock_now_ns() + RAW_PATIENCE_NS;
	bool connected[2] = {false, false};
	char directory[80], other[80], *trouble = NULL;
	struct credentials *newest;
	struct pair p;

	snprintf(directory, sizeof(directory), "%s/two", w->root);
	snprintf(other, sizeof(other), "%s/other", w->root);
	pki_directory(directory, &two, NULL, &w->peer_authority);
	pki_directory(other, &w->peer, NULL, &next);
	p = open_pair(w, directory);
	/* The second has said hello, and the first has not heard it yet. */
	while (p.b->peers->all[0].inbound[0] == NULL) {
		turn(p.a, &connected[0]);
		turn(p.b, &connected[1]);
		assert_true(clock_now_ns() < end_ns);
	}
	assert_int_equal(p.a->peers->all[0].links[0].state, LINK_CALLING);
	assert_int_equal(credentials_load(other, &newest, &trouble), ERROR_OK);
	tls_port_replace(p.a->tls, TLS_PEERS, newest);
	net_wake(p.a);
	for (int i = 0; i < 500; i++) {
		turn(p.a, &connected[0]);
		turn(p.b, &connected[1]);
	}
	assert_false(net_peer_connected(p.a, (struct replica_id){2}));
	net_close(p.a);
	net_close(p.b);
	pki_remove(directory);
	pki_remove(other);
	pki_release(&two);
	pki_release(&next);
}

/* "two.test" is 127.0.0.1 and 127.0.0.2. */
int __real_getaddrinfo(const char *host, const char *port, const struct addrinfo *hints,
		       struct addrinfo **ret_list);
int __wrap_getaddrinfo(const char *host, const char *port, const struct addrinfo *hints,
		       struct addrinfo **ret_list);

int __wrap_getaddrinfo(const char *host, const char *port, const struct addrinfo *hints,
		       struct addrinfo **ret_list)
{
	struct addrinfo *last;
	int code;

	if (strcmp(host, "two.test") != 0)
		return __real_getaddrinfo(host, port, hints, ret_list);
	code = __real_getaddrinfo("127.0.0.1", port, hints, ret_list);
	if (code != 0)
		return code;
	for (last = *ret_list; last->ai_next != NULL; last = last->ai_next)
		;
	return __real_getaddrinfo("127.0.0.2", port, hints, &last->ai_next);
}

/* The serial number of the certificate that the port for peers shows at that address. */
static long shown_at(struct net *n, const char *address)
{
	struct sockaddr_in to = {
		.sin_family = AF_INET,
		.sin_port = htons((uint16_t)net_peer_port(n)),
	};
	SSL_CTX *context = SSL_CTX_new(TLS_client_method());
	int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
	int64_t end_ns = clock_now_ns() + RAW_PATIENCE_NS;
	SSL *ssl = SSL_new(context);
	bool unused = false;
	X509 *shown;
	long serial;
	int result;

	assert_int_equal(inet_pton(AF_INET, address, &to.sin_addr), 1);
	assert_int_equal(connect(fd, (const struct sockaddr *)&to, sizeof(to)), 0);
	assert_int_equal(fcntl(fd, F_SETFL, O_NONBLOCK), 0);
	assert_int_equal(SSL_set_alpn_protos(ssl, (const unsigned char *)"\2h2", 3), 0);
	assert_int_equal(SSL_set_fd(ssl, fd), 1);
	while ((result = SSL_connect(ssl)) != 1) {
		assert_int_equal(SSL_get_error(ssl, result), SSL_ERROR_WANT_READ);
		assert_true(clock_now_ns() < end_ns);
		turn(n, &unused);
	}
	shown = SSL_get1_peer_certificate(ssl);
	serial = ASN1_INTEGER_get(X509_get0_serialNumber(shown));
	X509_free(shown);
	SSL_free(ssl);
	SSL_CTX_free(context);
	close(fd);
	return serial;
}

/* A replica whose name has two addresses shows its certificate at both, and the next one too. */
static void test_two_addresses(void **state)
{
	static const char *const addresses[] = {"127.0.0.1", "127.0.0.2"};
	struct world *w = *state;
	struct net_config config = config_of(w);
	struct pki next = issue(&w->peer_authority, "URI:spiffe://c/replica/1", BOTH);
	long before = ASN1_INTEGER_get(X509_get0_serialNumber(w->peer.certificate));
	long after = ASN1_INTEGER_get(X509_get0_serialNumber(next.certificate));
	int64_t end_ns = clock_now_ns() + RAW_PATIENCE_NS;

	net_close(w->f.net);
	config.listen_peer = "two.test:0";
	w->f.net = open_net(&config);
	for (int i = 0; i < 2; i++)
		assert_int_equal(shown_at(w->f.net, addresses[i]), before);
	pki_directory(w->peers, &next, NULL, &w->peer_authority);
	for (int i = 0; i < 2; i++) {
		while (shown_at(w->f.net, addresses[i]) != after)
			assert_true(clock_now_ns() < end_ns);
	}
	pki_release(&next);
}

/* Clients' certificates must never open the port for peers. */
static void test_common_authority(void **state)
{
	struct world *w = *state;
	struct net_config config = config_of(w);
	char *trouble = NULL;
	struct net *n;

	config.listen_unix = NULL;
	config.tls_peer = w->clients;
	assert_int_equal(net_open(&config, &n, &trouble), ERROR_INVALID_ARGUMENT);
	assert_non_null(strstr(trouble, "share the authority \"CN = clients\""));
	free(trouble);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup_teardown(test_principal, world_setup, world_teardown),
		cmocka_unit_test_setup_teardown(test_refused, world_setup, world_teardown),
		cmocka_unit_test_setup_teardown(test_number_used_again, world_setup,
						world_teardown),
		cmocka_unit_test_setup_teardown(test_streams_of_one_client, world_setup,
						world_teardown),
		cmocka_unit_test_setup_teardown(test_answers_that_nobody_reads, world_setup,
						world_teardown),
		cmocka_unit_test_setup_teardown(test_watchers, world_setup, world_teardown),
		cmocka_unit_test_setup_teardown(test_clients_that_left_are_forgotten, world_setup,
						world_teardown),
		cmocka_unit_test_setup_teardown(test_long_chain, world_setup, world_teardown),
		cmocka_unit_test_setup_teardown(test_other_authority, world_setup, world_teardown),
		cmocka_unit_test_setup_teardown(test_expiry, world_setup, world_teardown),
		cmocka_unit_test_setup_teardown(test_local, world_setup, world_teardown),
		cmocka_unit_test_setup_teardown(test_local_limit, world_setup, world_teardown),
		cmocka_unit_test_setup_teardown(test_peers, world_setup, world_teardown),
		cmocka_unit_test_setup_teardown(test_other_authority_while_greeting, world_setup,
						world_teardown),
		cmocka_unit_test_setup_teardown(test_two_addresses, world_setup, world_teardown),
		cmocka_unit_test_setup_teardown(test_common_authority, world_setup, world_teardown),
	};

	/* Before the certificates, as net_open() does it before all else. */
	assert_int_equal(OPENSSL_init_crypto(OPENSSL_INIT_NO_ATEXIT, NULL), 1);
	return cmocka_run_group_tests(tests, NULL, NULL);
}
