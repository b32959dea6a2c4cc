#include "transport/tls.h"

#include <arpa/inet.h>
#include <limits.h>
#include <pthread.h>
#include <stdio.h>
#include <string.h>

#include "base/check.h"
#include "transport/credentials.h"
#include "transport/certificate_error.h"

#define HOST_BYTES 256
/* The smallest first byte of a TLS record. */
#define RECORD_FIRST 20
#define RECORD_LAST 23

struct tls {
	SSL *ssl;           /* owned */
	struct buffer *out; /* borrowed */
	struct bytes in;
	char host[HOST_BYTES];
	char *directory; /* owned */
	bool ready;
	bool heard;   /* the server has sent something */
	bool starved; /* OpenSSL needs more bytes than have arrived */
	bool distrusts;
	char trouble[TLS_TROUBLE_BYTES];
};

/* ---- where OpenSSL reads and writes --------------------------------------------------------- */

static int on_write(BIO *b, const char *data, int size)
{
	const struct tls *t = openssl.BIO_get_data(b);

	if (size <= 0)
		return 0;
	return buffer_append(t->out, (struct bytes){(const uint8_t *)data, (size_t)size}) ? size
											  : -1;
}

static int on_read(BIO *b, char *to, int room)
{
	struct tls *t = openssl.BIO_get_data(b);
	size_t size = room > 0 ? (size_t)room : 0;

	openssl.BIO_clear_flags(b, BIO_FLAGS_RWS | BIO_FLAGS_SHOULD_RETRY);
	t->starved = t->in.size == 0;
	if (t->starved) {
		openssl.BIO_set_flags(b, BIO_FLAGS_READ | BIO_FLAGS_SHOULD_RETRY);
		return -1;
	}
	if (size > t->in.size)
		size = t->in.size;
	memcpy(to, t->in.data, size);
	t->in.data += size;
	t->in.size -= size;
	return (int)size;
}

static long on_control(BIO *b, int what, long number, void *pointer)
{
	return what == BIO_CTRL_FLUSH ? 1 : 0;
}

static pthread_once_t made = PTHREAD_ONCE_INIT;
static BIO_METHOD *method; /* NULL: OpenSSL makes none */

static void make_method(void)
{
	BIO_METHOD *m = openssl.BIO_meth_new(openssl.BIO_get_new_index() | BIO_TYPE_SOURCE_SINK,
					     "chubby");

	if (m != NULL && openssl.BIO_meth_set_write(m, on_write) == 1 &&
	    openssl.BIO_meth_set_read(m, on_read) == 1 &&
	    openssl.BIO_meth_set_ctrl(m, on_control) == 1)
		method = m;
}

/* ---- who the server is ---------------------------------------------------------------------- */

/* Called for each fault of the server's certificate. */
static int on_verify(int good, X509_STORE_CTX *chain)
{
	const SSL *ssl = openssl.X509_STORE_CTX_get_ex_data(
		chain, openssl.SSL_get_ex_data_X509_STORE_CTX_idx());
	struct tls *t = openssl.SSL_get_ex_data(ssl, 0);

	if (good == 0) {
		certificate_error_write(chain, t->host, t->directory, t->trouble);
		t->distrusts = true;
	}
	return good;
}

static bool is_address(const char *host)
{
	unsigned char bytes[sizeof(struct in6_addr)];

	return inet_pton(AF_INET, host, bytes) == 1 || inet_pton(AF_INET6, host, bytes) == 1;
}

static bool expect_host(struct tls *t)
{
	X509_VERIFY_PARAM *wanted = openssl.SSL_get0_param(t->ssl);

	if (is_address(t->host))
		return openssl.X509_VERIFY_PARAM_set1_ip_asc(wanted, t->host) == 1;
	openssl.X509_VERIFY_PARAM_set_hostflags(wanted,
						X509_CHECK_FLAG_NO_PARTIAL_WILDCARDS |
							X509_CHECK_FLAG_NEVER_CHECK_SUBJECT);
	(void)openssl.SSL_ctrl(t->ssl, SSL_CTRL_SET_TLSEXT_HOSTNAME, TLSEXT_NAMETYPE_host_name,
			       t->host);
	return openssl.X509_VERIFY_PARAM_set1_host(wanted, t->host, 0) == 1;
}

/* ---- life ----------------------------------------------------------------------------------- */

/* Copies the host, without the interface of "fe80::1%eth0", and without the dot that ends a full
 * name. */
static void take_host(struct tls *t, const char *host)
{
	size_t size = strcspn(host, strchr(host, ':') != NULL ? "%" : "");

	if (size >= sizeof(t->host))
		size = sizeof(t->host) - 1;
	memcpy(t->host, host, size);
	if (size > 1 && t->host[size - 1] == '.')
		t->host[size - 1] = '\0';
}

/* Begins the handshake. False: OpenSSL refuses something that is needed. */
static bool begin(struct tls *t, SSL_CTX *context)
{
	BIO *b;

	pthread_once(&made, make_method);
	if (method == NULL)
		return false;
	t->ssl = openssl.SSL_new(context);
	b = t->ssl != NULL ? openssl.BIO_new(method) : NULL;
	if (b == NULL)
		return false;
	openssl.BIO_set_data(b, t);
	openssl.BIO_set_init(b, 1);
	openssl.SSL_set_bio(t->ssl, b, b);
	if (openssl.SSL_set_ex_data(t->ssl, 0, t) != 1 || !expect_host(t))
		return false;
	openssl.SSL_set_verify(t->ssl, SSL_VERIFY_PEER, on_verify);
	openssl.SSL_set_connect_state(t->ssl);
	(void)openssl.SSL_do_handshake(t->ssl); /* this only makes the first bytes */
	return t->out->size > 0;
}

struct tls *tls_new(const char *directory, const char *host, struct buffer *out,
		    char trouble[TLS_TROUBLE_BYTES])
{
	SSL_CTX *context = credentials_context(directory, trouble);
	struct tls *t;
	bool begun;

	if (context == NULL)
		return NULL;
	if (!openssl_enter()) {
		snprintf(trouble, TLS_TROUBLE_BYTES, "%s", openssl_has_ended);
		return NULL;
	}
	t = mem_zalloc(sizeof(*t));
	t->out = out;
	take_host(t, host);
	t->directory = mem_strdup(directory);
	begun = begin(t, context);
	if (!begun)
		snprintf(trouble, TLS_TROUBLE_BYTES,
			 "OpenSSL cannot start a TLS handshake on this machine: %s: see its "
			 "openssl.cnf",
			 openssl_reason());
	openssl.SSL_CTX_free(context);
	openssl_leave();
	if (begun)
		return t;
	tls_destroy(t);
	return NULL;
}

void tls_destroy(struct tls *t)
{
	if (t == NULL)
		return;
	if (openssl_enter()) {
		openssl.SSL_free(t->ssl);
		openssl_leave();
	}
	free(t->directory);
	free(t);
}

void tls_send_to(struct tls *t, struct buffer *out)
{
	t->out = out;
}

const char *tls_trouble(const struct tls *t)
{
	return t->trouble;
}

bool tls_distrusts(const struct tls *t)
{
	return t->distrusts;
}

bool tls_is_outdated(const struct tls *t, const char *directory)
{
	char trouble[CREDENTIALS_TROUBLE_BYTES];
	SSL_CTX *context = credentials_context(directory, trouble);
	bool outdated;

	if (context == NULL || !openssl_enter())
		return false;
	outdated = openssl.SSL_get_SSL_CTX(t->ssl) != context;
	openssl.SSL_CTX_free(context);
	openssl_leave();
	return outdated;
}

bool tls_is_ready(const struct tls *t)
{
	return t->ready;
}

/* ---- what the server says ------------------------------------------------------------------- */

void tls_receive(struct tls *t, struct bytes received)
{
	t->in = received;
}

/* Writes the reason for which the server ends the connection. */
static void alert_trouble(struct tls *t, int alert)
{
	bool ours = (alert >= SSL_AD_NO_CERTIFICATE && alert <= SSL_AD_CERTIFICATE_UNKNOWN) ||
		    alert == SSL_AD_UNKNOWN_CA || alert == SSL_AD_ACCESS_DENIED ||
		    alert == SSL_AD_CERTIFICATE_REQUIRED;
	char *text = t->trouble;

	t->distrusts = ours;
	if (alert == SSL_AD_PROTOCOL_VERSION)
		snprintf(text, TLS_TROUBLE_BYTES, "it does not support TLS 1.2 or later");
	else if (alert == SSL_AD_NO_APPLICATION_PROTOCOL)
		snprintf(text, TLS_TROUBLE_BYTES,
			 "the server speaks TLS, but not gRPC: another program, or a port "
			 "that is not for clients");
	else
		snprintf(text, TLS_TROUBLE_BYTES, "it refuses %s: %s",
			 ours ? "the certificate in tls.crt" : "to speak TLS with this side",
			 openssl.SSL_alert_desc_string_long(alert));
}

/* Writes why the handshake failed, unless a fault of the certificate is already noted. */
static enum tls_result failed(struct tls *t)
{
	unsigned long error = openssl.ERR_peek_last_error();
	int reason = ERR_GET_REASON(error);
	const char *text = openssl.ERR_reason_error_string(error);

	if (t->trouble[0] != '\0')
		return TLS_FAILED;
	if (reason > SSL_AD_REASON_OFFSET && reason < SSL_AD_REASON_OFFSET + 256)
		alert_trouble(t, reason - SSL_AD_REASON_OFFSET);
	else if (reason == SSL_R_UNSUPPORTED_PROTOCOL)
		alert_trouble(t, SSL_AD_PROTOCOL_VERSION);
	else
		snprintf(t->trouble, sizeof(t->trouble), "TLS with it failed: %s",
			 text != NULL ? text : "it closed the connection");
	return TLS_FAILED;
}

/* Goes on with the handshake. It succeeds when the server has proved its identity, and speaks
 * HTTP/2. */
static enum tls_result handshake(struct tls *t)
{
	const unsigned char *protocol = NULL;
	unsigned size = 0;

	if (openssl.SSL_do_handshake(t->ssl) != 1)
		return t->starved ? TLS_MORE : failed(t);
	/* OpenSSL verifies nothing with an anonymous cipher, which openssl.cnf may allow. */
	if (openssl.SSL_get0_peer_certificate(t->ssl) == NULL) {
		snprintf(t->trouble, sizeof(t->trouble), "it presented no certificate");
		t->distrusts = true;
		return TLS_FAILED;
	}
	openssl.SSL_get0_alpn_selected(t->ssl, &protocol, &size);
	if (size != 2 || memcmp(protocol, "h2", 2) != 0) {
		alert_trouble(t, SSL_AD_NO_APPLICATION_PROTOCOL);
		return TLS_FAILED;
	}
	t->ready = true;
	return TLS_PLAIN;
}

static enum tls_result take(struct tls *t, uint8_t room[TLS_RECORD_BYTES], size_t *ret_size)
{
	enum tls_result r = t->ready ? TLS_PLAIN : handshake(t);
	int size;

	if (r != TLS_PLAIN)
		return r;
	size = openssl.SSL_read(t->ssl, room, (int)TLS_RECORD_BYTES);
	if (size > 0) {
		*ret_size = (size_t)size;
		return TLS_PLAIN;
	}
	return t->starved ? TLS_MORE : failed(t);
}

enum tls_result tls_take(struct tls *t, uint8_t room[TLS_RECORD_BYTES], size_t *ret_size)
{
	enum tls_result r;

	if (!t->heard && t->in.size > 0 &&
	    (t->in.data[0] < RECORD_FIRST || t->in.data[0] > RECORD_LAST)) {
		snprintf(t->trouble, sizeof(t->trouble),
			 "the server does not use TLS, but --tls or CHUBBY_TLS is set");
		return TLS_FAILED;
	}
	t->heard = t->heard || t->in.size > 0;
	t->starved = false;
	if (!openssl_enter()) {
		snprintf(t->trouble, sizeof(t->trouble), "%s", openssl_has_ended);
		return TLS_FAILED;
	}
	r = take(t, room, ret_size);
	openssl_leave();
	return r;
}

/* ---- what it is told ------------------------------------------------------------------------ */

bool tls_send(struct tls *t, struct bytes plain)
{
	bool sent = true;

	if (!openssl_enter())
		return false;
	while (sent && plain.size > 0) {
		int size = plain.size < INT_MAX ? (int)plain.size : INT_MAX;

		size = openssl.SSL_write(t->ssl, plain.data, size);
		sent = size > 0;
		plain.data += sent ? size : 0;
		plain.size -= sent ? (size_t)size : 0;
	}
	openssl_leave();
	return sent;
}
