/*
 * Clients over TLS: they speak only to the server that they mean, say why not to others, and follow
 * their files when these change.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <cmocka.h>

#include <netdb.h>
#include <sys/stat.h>

#include "base/clock.h"
#include "base/time.h"
#include "tls_server.h"
#include "transport/credentials.h"
#include "transport/transport.h"

#define HOUR 3600L
#define GOOD_NAMES "DNS:localhost,IP:127.0.0.1"

/* What most tests need: an authority, a client of it, and a directory with the client's files. */
struct setup {
	struct certificate authority, stranger, client;
	char directory[64];
};

static void files_write(const struct setup *s, const struct certificate *client)
{
	certificate_write(&s->authority, s->directory, "ca.crt");
	certificate_write(client, s->directory, "tls.crt");
	certificate_write_key(client, s->directory);
}

static int set_up(void **state)
{
	struct setup *s = mem_zalloc(sizeof(*s));

	s->authority = certificate_new("our authority", NULL, NULL, -HOUR, HOUR);
	s->stranger = certificate_new("another authority", NULL, NULL, -HOUR, HOUR);
	s->client = certificate_new("client", "URI:spiffe://local/client/a", &s->authority, -HOUR,
				    HOUR);
	snprintf(s->directory, sizeof(s->directory), "/tmp/chubby-tls-XXXXXX");
	CHECK(mkdtemp(s->directory) != NULL);
	files_write(s, &s->client);
	*state = s;
	return 0;
}

static void file_remove(const char *directory, const char *name)
{
	char path[300];

	snprintf(path, sizeof(path), "%s/%s", directory, name);
	(void)remove(path);
}

static int tear_down(void **state)
{
	struct setup *s = *state;

	file_remove(s->directory, "ca.crt");
	file_remove(s->directory, "tls.crt");
	file_remove(s->directory, "tls.key");
	CHECK(rmdir(s->directory) == 0);
	certificate_free(&s->authority);
	certificate_free(&s->stranger);
	certificate_free(&s->client);
	free(s);
	return 0;
}

/* Copies what came of it into `text`; empty: it was answered. */
static enum error ask_as(struct transport *t, struct transport_user *u, const char *address,
			 const struct request *r, char text[300])
{
	struct transport_event ev = {.kind = TRANSPORT_TIMEOUT};
	enum error e;

	assert_true(transport_ask(u, address, 0, 1, r, 10 * NS_PER_S));
	while (ev.kind != TRANSPORT_ANSWER)
		transport_next(t, clock_now_ns() + NS_PER_S, &ev);
	snprintf(text, 300, "%.*s", ev.answered ? 0 : (int)ev.reply.message.size,
		 ev.reply.message.size > 0 ? (const char *)ev.reply.message.data : "");
	e = ev.reply.error;
	assert_int_equal(ev.answered, text[0] == '\0');
	arena_release(&ev.arena);
	return e;
}

/* Asks once, over a new connection. */
static enum error ask(const char *address, const char *tls, size_t data_bytes, char text[300])
{
	struct request r = {.kind = MESSAGE_FIND_MASTER};
	struct transport *t = transport_new();
	struct transport_user *u;
	uint8_t *data = mem_zalloc(data_bytes + 1);
	enum error e;

	if (data_bytes > 0) {
		r.kind = MESSAGE_SET_CONTENTS;
		r.set_contents.contents = (struct bytes){data, data_bytes};
	}
	assert_non_null(t);
	u = transport_user_new(t, text, true);
	transport_user_secure(u, tls);
	transport_enter(t);
	e = ask_as(t, u, address, &r, text);
	transport_leave(t);
	transport_user_end(u);
	transport_free(t);
	free(data);
	return e;
}

static void expect_text(const char *text, const char *wanted)
{
	if (wanted[0] == '\0' ? text[0] != '\0' : strstr(text, wanted) == NULL)
		fail_msg("\"%s\", wanted \"%s\"", text, wanted);
}

/* A question is answered, also a large one, and the server sees who asks. */
static void answered_over_tls(void **state)
{
	struct setup *s = *state;
	struct certificate own = certificate_new("lock1", GOOD_NAMES, &s->authority, -HOUR, HOUR);
	struct tls_server server = {.certificate = &own};
	char text[300], by_name[100];

	tls_server_start(&server, NULL);
	assert_int_equal(ask(server.address, s->directory, 0, text), ERROR_UNIMPLEMENTED);
	expect_text(text, "");
	assert_int_equal(atomic_load(&server.client_serial),
			 ASN1_INTEGER_get(X509_get0_serialNumber(s->client.x509)));
	assert_int_equal(ask(server.address, s->directory, 250000, text), ERROR_UNIMPLEMENTED);
	expect_text(text, "");
	assert_true(atomic_load(&server.heard_bytes) > 250000);
	snprintf(by_name, sizeof(by_name), "localhost%s", strchr(server.address, ':'));
	assert_int_equal(ask(by_name, s->directory, 0, text), ERROR_UNIMPLEMENTED);
	expect_text(text, "");
	tls_server_stop(&server);
	certificate_free(&own);
}

/* Each cause has its own sentence, and is known as one that waiting does not mend. */
static void refused_servers(void **state)
{
	static const struct {
		const char *names;
		bool stranger;
		long from_s, to_s;
		const char *wanted;
	} rows[] = {
		{GOOD_NAMES, false, -2 * HOUR, -HOUR, "its certificate expired on 20"},
		{GOOD_NAMES, false, HOUR, 2 * HOUR, "its certificate is not valid before 20"},
		{GOOD_NAMES, true, -HOUR, HOUR, "/ca.crt: another authority"},
		{"DNS:lock2.example,IP:10.0.0.2", false, -HOUR, HOUR,
		 "its certificate is not for 127.0.0.1 but for lock2.example, 10.0.0.2"},
		{NULL, false, -HOUR, HOUR, "not for 127.0.0.1: it contains no host name"},
	};
	struct setup *s = *state;

	for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
		struct certificate own = certificate_new("127.0.0.1", rows[i].names,
							 rows[i].stranger ? &s->stranger
									  : &s->authority,
							 rows[i].from_s, rows[i].to_s);
		struct tls_server server = {.certificate = &own};
		char text[300];

		tls_server_start(&server, NULL);
		assert_int_equal(ask(server.address, s->directory, 0, text), ERROR_UNAUTHENTICATED);
		expect_text(text, rows[i].wanted);
		assert_int_equal(atomic_load(&server.heard_bytes), 0);
		tls_server_stop(&server);
		certificate_free(&own);
	}
}

/* What listens there is no server of gRPC over TLS. */
static void other_servers(void **state)
{
	struct setup *s = *state;
	struct certificate own = certificate_new("lock1", GOOD_NAMES, &s->authority, -HOUR, HOUR);
	const struct {
		struct tls_server server;
		bool secure;
		const char *wanted;
	} rows[] = {
		{{.certificate = NULL}, true, "the server does not use TLS"},
		{{.certificate = &own}, false, "requires TLS, use --tls or set CHUBBY_TLS"},
		{{.certificate = &own, .newest = TLS1_1_VERSION}, true, "does not support TLS 1.2"},
		{{.certificate = &own, .newest = TLS1_2_VERSION}, true, ""},
		{{.certificate = &own, .no_http2 = SSL_TLSEXT_ERR_NOACK}, true, "but not gRPC"},
		{{.certificate = &own, .no_http2 = SSL_TLSEXT_ERR_ALERT_FATAL},
		 true,
		 "but not gRPC"},
		{{.certificate = NULL}, false, ""},
	};

	for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
		struct tls_server server = rows[i].server;
		char text[300];

		tls_server_start(&server, NULL);
		ask(server.address, rows[i].secure ? s->directory : NULL, 0, text);
		expect_text(text, rows[i].wanted);
		tls_server_stop(&server);
	}
	certificate_free(&own);
}

/* A UNIX socket needs no TLS, and gets none. */
static void unix_socket(void **state)
{
	struct setup *s = *state;
	struct tls_server server = {.certificate = NULL};
	char path[100], text[300];

	snprintf(path, sizeof(path), "%s/socket", s->directory);
	tls_server_start(&server, path);
	assert_int_equal(ask(server.address, s->directory, 0, text), ERROR_UNIMPLEMENTED);
	assert_int_equal(ask(server.address, NULL, 0, text), ERROR_UNIMPLEMENTED);
	tls_server_stop(&server);
	ask(server.address, NULL, 0, text);
	expect_text(text, "nothing listens there");
	file_remove(s->directory, "socket");
	ask(server.address, NULL, 0, text);
	expect_text(text, "No such file or directory");
}

static void text_write(const char *directory, const char *name, const char *text)
{
	FILE *f = certificate_file(directory, name);

	CHECK(fputs(text, f) >= 0 && fclose(f) == 0);
}

/* Files that cannot be used are named, each with what is wrong. */
static void bad_files(void **state)
{
	struct setup *s = *state;
	struct certificate other = certificate_new("other", NULL, &s->authority, -HOUR, HOUR);
	char trouble[CREDENTIALS_TROUBLE_BYTES] = "", directory[100];

	snprintf(directory, sizeof(directory), "%s/nowhere", s->directory);
	assert_false(credentials_check(directory, trouble));
	expect_text(trouble, "nowhere/tls.crt: No such file or directory");
	text_write(s->directory, "tls.crt", "nonsense\n");
	assert_false(credentials_check(s->directory, trouble));
	expect_text(trouble, "/tls.crt: it contains no certificate");
	certificate_write(&other, s->directory, "tls.crt");
	assert_false(credentials_check(s->directory, trouble));
	expect_text(trouble, "tls.key is not the key of the certificate in tls.crt");
	text_write(s->directory, "tls.key", "");
	assert_false(credentials_check(s->directory, trouble));
	expect_text(trouble, "/tls.key: it contains no private key");
	certificate_write_key(&other, s->directory);
	file_remove(s->directory, "ca.crt");
	assert_false(credentials_check(s->directory, trouble));
	expect_text(trouble, "/ca.crt: No such file or directory");
	snprintf(directory, sizeof(directory), "%s/ca.crt", s->directory);
	assert_int_equal(mkfifo(directory, 0600), 0);
	assert_false(credentials_check(s->directory, trouble));
	expect_text(trouble, "/ca.crt: it is not a file");
	file_remove(s->directory, "ca.crt");
	certificate_write(&s->authority, s->directory, "ca.crt");
	assert_true(credentials_check(s->directory, trouble));
	certificate_free(&other);
}

/* One that OpenSSL reads and does not use: the file is fine, and the reason is told. */
static void weak_key(void **state)
{
	struct setup *s = *state;
	struct certificate weak = certificate_new("weak", NULL, &s->authority, -HOUR, HOUR);
	char trouble[CREDENTIALS_TROUBLE_BYTES] = "";

	EVP_PKEY_free(weak.key);
	weak.key = EVP_RSA_gen(1024);
	assert_non_null(weak.key);
	assert_int_equal(X509_set_pubkey(weak.x509, weak.key), 1);
	assert_true(X509_sign(weak.x509, s->authority.key, EVP_sha256()) > 0);
	certificate_write(&weak, s->directory, "tls.crt");
	certificate_write_key(&weak, s->directory);
	assert_false(credentials_check(s->directory, trouble));
	expect_text(trouble, "/tls.crt: OpenSSL refuses it on this machine: ee key too small");
	certificate_free(&weak);
}

/* Each authority counts in a ca.crt that `cat` made of files whose last line has no end, and in one
 * where something damaged stands between them. */
static void joined_authorities(void **state)
{
	struct setup *s = *state;
	struct certificate own = certificate_new("lock1", GOOD_NAMES, &s->authority, -HOUR, HOUR);
	struct tls_server server = {.certificate = &own};
	const char *const between[] = {"", "\n-----BEGIN CERTIFICATE-----\nAAAA\n"
					   "-----END CERTIFICATE-----\n"};

	tls_server_start(&server, NULL);
	for (size_t i = 0; i < sizeof(between) / sizeof(between[0]); i++) {
		FILE *f = certificate_file(s->directory, "ca.crt");
		char text[300];

		CHECK(PEM_write_X509(f, s->stranger.x509) == 1 && fseek(f, -1, SEEK_END) == 0 &&
		      fputs(between[i], f) >= 0 && PEM_write_X509(f, s->authority.x509) == 1 &&
		      fclose(f) == 0);
		assert_int_equal(ask(server.address, s->directory, 0, text), ERROR_UNIMPLEMENTED);
	}
	tls_server_stop(&server);
	certificate_free(&own);
}

static long serial_seen(struct tls_server *server, const struct setup *s)
{
	char text[300];

	assert_int_equal(ask(server->address, s->directory, 0, text), ERROR_UNIMPLEMENTED);
	return atomic_load(&server->client_serial);
}

/* New connections show the new certificate; while a pair is half replaced, the old one. */
static void replaced_files(void **state)
{
	struct setup *s = *state;
	struct certificate own = certificate_new("lock1", GOOD_NAMES, &s->authority, -HOUR, HOUR);
	struct certificate newer = certificate_new("client", NULL, &s->authority, -HOUR, HOUR);
	struct tls_server server = {.certificate = &own};
	long first = ASN1_INTEGER_get(X509_get0_serialNumber(s->client.x509));
	long second = ASN1_INTEGER_get(X509_get0_serialNumber(newer.x509));

	tls_server_start(&server, NULL);
	assert_int_equal(serial_seen(&server, s), first);
	certificate_write(&newer, s->directory, "tls.crt");
	assert_int_equal(serial_seen(&server, s), first);
	certificate_write_key(&newer, s->directory);
	assert_int_equal(serial_seen(&server, s), second);
	file_remove(s->directory, "tls.key");
	assert_int_equal(serial_seen(&server, s), second);
	files_write(s, &s->client);
	assert_int_equal(serial_seen(&server, s), first);
	tls_server_stop(&server);
	certificate_free(&own);
	certificate_free(&newer);
}

/* A connection that stands goes on after a refusal, unless there is another certificate to show. */
static void refused_client(void **state)
{
	const struct request r = {.kind = MESSAGE_FIND_MASTER};
	struct setup *s = *state;
	struct certificate own = certificate_new("lock1", GOOD_NAMES, &s->authority, -HOUR, HOUR);
	struct certificate newer = certificate_new("client", NULL, &s->authority, -HOUR, HOUR);
	struct tls_server server = {.certificate = &own, .status = "16"};
	struct transport *t = transport_new();
	struct transport_user *u;
	char text[300];

	assert_non_null(t);
	tls_server_start(&server, NULL);
	u = transport_user_new(t, text, false);
	transport_user_secure(u, s->directory);
	transport_enter(t);
	for (int asked = 0; asked < 3; asked++) {
		ask_as(t, u, server.address, &r, text);
		expect_text(text, "gRPC status 16");
	}
	assert_int_equal(atomic_load(&server.connections), 1);
	files_write(s, &newer);
	ask_as(t, u, server.address, &r, text);
	ask_as(t, u, server.address, &r, text);
	assert_int_equal(atomic_load(&server.connections), 2);
	assert_int_equal(atomic_load(&server.client_serial),
			 ASN1_INTEGER_get(X509_get0_serialNumber(newer.x509)));
	transport_leave(t);
	transport_user_end(u);
	transport_free(t);
	tls_server_stop(&server);
	certificate_free(&own);
	certificate_free(&newer);
}

/* "several.test" is 127.0.0.2, where somebody listens and says nothing, and then 127.0.0.1. */
int __real_getaddrinfo(const char *host, const char *port, const struct addrinfo *hints,
		       struct addrinfo **ret_list);
int __wrap_getaddrinfo(const char *host, const char *port, const struct addrinfo *hints,
		       struct addrinfo **ret_list);

int __wrap_getaddrinfo(const char *host, const char *port, const struct addrinfo *hints,
		       struct addrinfo **ret_list)
{
	int code;

	if (strcmp(host, "several.test") != 0)
		return __real_getaddrinfo(host, port, hints, ret_list);
	code = __real_getaddrinfo("127.0.0.2", port, hints, ret_list);
	return code != 0 ? code
			 : __real_getaddrinfo("127.0.0.1", port, hints, &(*ret_list)->ai_next);
}

/* Behind a name with several addresses the one is found that answers. Servers of TLS do not speak
 * first: each is greeted. */
static void several_addresses(void **state)
{
	struct sockaddr_in silent = {.sin_family = AF_INET,
				     .sin_addr.s_addr = htonl(INADDR_LOOPBACK + 1)};
	struct setup *s = *state;
	struct certificate own = certificate_new("lock1", "DNS:several.test", &s->authority, -HOUR,
						 HOUR);
	struct tls_server server = {.certificate = &own};
	int listener = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
	char text[300], by_name[100];

	tls_server_start(&server, NULL);
	silent.sin_port = htons((uint16_t)strtoul(strchr(server.address, ':') + 1, NULL, 10));
	assert_int_equal(bind(listener, (struct sockaddr *)&silent, sizeof(silent)), 0);
	assert_int_equal(listen(listener, 16), 0);
	snprintf(by_name, sizeof(by_name), "several.test%s", strchr(server.address, ':'));
	assert_int_equal(ask(by_name, s->directory, 0, text), ERROR_UNIMPLEMENTED);
	expect_text(text, "");
	close(listener);
	tls_server_stop(&server);
	certificate_free(&own);
}

/* Without TLS too: a proxy may wait for the client's first words before it says its own. */
static void greeted_in_plain_text(void **state)
{
	static const char preface[] = "PRI * HTTP/2.0\r\n";
	struct sockaddr_in silent = {.sin_family = AF_INET,
				     .sin_addr.s_addr = htonl(INADDR_LOOPBACK + 1)};
	struct tls_server server = {.certificate = NULL};
	int listener = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0), caller;
	char text[300], by_name[100], heard[sizeof(preface)] = "";

	(void)state;
	tls_server_start(&server, NULL);
	silent.sin_port = htons((uint16_t)strtoul(strchr(server.address, ':') + 1, NULL, 10));
	assert_int_equal(bind(listener, (struct sockaddr *)&silent, sizeof(silent)), 0);
	assert_int_equal(listen(listener, 16), 0);
	snprintf(by_name, sizeof(by_name), "several.test%s", strchr(server.address, ':'));
	assert_int_equal(ask(by_name, NULL, 0, text), ERROR_UNIMPLEMENTED);
	caller = accept(listener, NULL, NULL);
	assert_true(caller >= 0);
	assert_int_equal(recv(caller, heard, sizeof(heard) - 1, MSG_WAITALL), sizeof(heard) - 1);
	assert_string_equal(heard, preface);
	close(caller);
	close(listener);
	tls_server_stop(&server);
}

#define TEST(function) cmocka_unit_test_setup_teardown(function, set_up, tear_down)

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(answered_over_tls),
		TEST(refused_servers),
		TEST(other_servers),
		TEST(unix_socket),
		TEST(bad_files),
		TEST(replaced_files),
		TEST(refused_client),
		TEST(several_addresses),
		TEST(joined_authorities),
		TEST(weak_key),
		TEST(greeted_in_plain_text),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
