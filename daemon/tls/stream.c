/* TLS for the clients of a gateway or the web port. As on the client port, the handshake takes any
 * certificate, which is verified afterwards, and again when it expires or the CAs change. */
#include "tls/context.h"
#include "tls/ports.h"
#include "tls/certificates/verify.h"

#include <openssl/err.h>
#include <string.h>

#include "base/check.h"
#include "base/clock.h"

struct tls_server {
	struct tls_ports *ports;         /* owned, unless `shares_ports` */
	struct credentials *credentials; /* owned */
	SSL_CTX *context;                /* owned; NULL: OpenSSL makes none */
	uint64_t generation;             /* counts the changes of the credentials */
	int64_t now_unix_s;
	bool needs_certificate, is_https, is_web, shares_ports;
};

struct tls_stream {
	struct tls_server *server;
	SSL *ssl; /* owned */
	struct tls_wire wire;
	char *subject, *trouble; /* owned; NULL: none */
	uint64_t generation;     /* of the credentials that accepted the client */
	int64_t until_unix_s;
	struct client_verdict verdict; /* for tls_stream_principal() */
};

/* ---- the server ----------------------------------------------------------------------------- */

static enum error server_open(const char *directory, bool needs_certificate, bool is_https,
			      struct tls_server **ret_server, char **ret_trouble)
{
	struct tls_ports *ports = NULL;
	enum error e = is_https ? tls_ports_open_server_only(directory, &ports, ret_trouble)
				: tls_ports_open(directory, NULL, &ports, ret_trouble);
	struct tls_server *s;

	if (e != ERROR_OK)
		return e;
	s = mem_zalloc(sizeof(*s));
	s->ports = ports;
	s->needs_certificate = needs_certificate;
	s->is_https = is_https;
	(void)tls_server_renew(s);
	tls_ports_watch(ports, NULL, NULL);
	*ret_server = s;
	return ERROR_OK;
}

enum error tls_server_open(const char *directory, bool needs_certificate,
			   struct tls_server **ret_server, char **ret_trouble)
{
	return server_open(directory, needs_certificate, false, ret_server, ret_trouble);
}

enum error tls_server_open_https(const char *directory, struct tls_server **ret_server,
				 char **ret_trouble)
{
	return server_open(directory, false, true, ret_server, ret_trouble);
}

enum error tls_server_open_web(const char *directory, struct tls_ports *shared,
			       struct tls_server **ret_server, char **ret_trouble)
{
	struct tls_ports *ports = shared;
	struct tls_server *s;

	if (shared == NULL) {
		enum error e = tls_ports_open(directory, NULL, &ports, ret_trouble);

		if (e != ERROR_OK)
			return e;
		tls_ports_watch(ports, NULL, NULL);
	}
	s = mem_zalloc(sizeof(*s));
	*s = (struct tls_server){.ports = ports, .is_web = true, .shares_ports = shared != NULL};
	(void)tls_server_renew(s);
	*ret_server = s;
	return ERROR_OK;
}

struct tls_expiry tls_server_renew(struct tls_server *s)
{
	struct credentials *newest = tls_port_credentials(s->ports, TLS_CLIENTS);

	CHECK(newest != NULL);
	if (newest != s->credentials) {
		SSL_CTX *context = tls_context_new(newest);

		/* Without ALPN, clients use HTTP/1.1. */
		if (context != NULL && (s->is_https || s->is_web))
			SSL_CTX_set_alpn_select_cb(context, NULL, NULL);
		if (context != NULL && s->is_https)
			SSL_CTX_set_verify(context, SSL_VERIFY_NONE, NULL);
		if (context != NULL) {
			SSL_CTX_free(s->context);
			s->context = context;
		}
		if (s->credentials != NULL &&
		    strcmp(s->credentials->authorities, newest->authorities) != 0)
			s->generation++;
	}
	credentials_unref(s->credentials);
	s->credentials = newest;
	s->now_unix_s = clock_wall_unix_ms() / 1000;
	return (struct tls_expiry){newest->expires_unix_s - s->now_unix_s,
				   credentials_warning_s(newest)};
}

void tls_server_free(struct tls_server *s)
{
	if (s == NULL)
		return;
	SSL_CTX_free(s->context);
	credentials_unref(s->credentials);
	if (!s->shares_ports)
		tls_ports_free(s->ports);
	free(s);
}

/* ---- streams -------------------------------------------------------------------------------- */

struct tls_stream *tls_stream_new(struct tls_server *s)
{
	struct tls_stream *t = mem_zalloc(sizeof(*t));

	t->server = s;
	t->ssl = s->context != NULL ? tls_session_new(s->context, &t->wire) : NULL;
	if (t->ssl != NULL)
		return t;
	ERR_clear_error();
	free(t);
	return NULL;
}

void tls_stream_free(struct tls_stream *t)
{
	if (t == NULL)
		return;
	SSL_free(t->ssl);
	client_verdict_release(&t->verdict);
	free(t->subject);
	free(t->trouble);
	free(t);
}

static enum tls_progress fail(struct tls_stream *t)
{
	char openssl[128];
	const char *plain;

	tls_last_error(openssl, sizeof(openssl));
	plain = tls_plain_reason(openssl);
	if (t->trouble == NULL)
		t->trouble = mem_strdup(plain != NULL ? plain : openssl);
	return TLS_STREAM_FAILED;
}

/* Verifies the client's certificate. False: it is refused. */
static bool identify(struct tls_stream *t)
{
	const struct tls_server *s = t->server;
	struct client_verdict v = {.until_unix_s = INT64_MAX};
	X509 *certificate = SSL_get0_peer_certificate(t->ssl);

	if (certificate != NULL)
		verify_subject(s->credentials, certificate, SSL_get_peer_cert_chain(t->ssl),
			       clock_wall_unix_ms() / 1000, &v);
	else if (s->needs_certificate)
		v.refusal = mem_strdup("it presented no certificate; see --client-certificates");
	else
		v.principal = mem_strdup("");
	X509_free(v.authority);
	free(t->subject);
	t->subject = v.principal;
	t->trouble = v.refusal;
	t->until_unix_s = v.until_unix_s;
	t->generation = s->generation;
	return t->subject != NULL;
}

static bool is_identified(const struct tls_stream *t)
{
	return t->subject != NULL && t->generation == t->server->generation &&
	       t->server->now_unix_s <= t->until_unix_s;
}

static enum tls_progress progress_of(struct tls_stream *t, int result)
{
	const int error = SSL_get_error(t->ssl, result);

	if (error == SSL_ERROR_WANT_READ)
		return TLS_STREAM_GOES_ON;
	return error == SSL_ERROR_ZERO_RETURN ? TLS_STREAM_CLOSED : fail(t);
}

enum tls_progress tls_stream_receive(struct tls_stream *t, struct bytes received,
				     struct buffer *plain, struct buffer *out)
{
	uint8_t record[SSL3_RT_MAX_PLAIN_LENGTH];
	int result;

	CHECK(t->trouble == NULL);
	t->wire.in = received;
	t->wire.out = out;
	ERR_clear_error();
	if (t->subject == NULL && (result = SSL_do_handshake(t->ssl)) != 1)
		return progress_of(t, result);
	if (t->server->is_web && t->subject == NULL)
		t->subject = mem_strdup(""); /* marks the end of the handshake */
	if (!t->server->is_web && !is_identified(t) && !identify(t))
		return TLS_STREAM_FAILED;
	while ((result = SSL_read(t->ssl, record, sizeof(record))) > 0)
		CHECK(buffer_append(plain, (struct bytes){record, (size_t)result}));
	return progress_of(t, result);
}

bool tls_stream_send(struct tls_stream *t, struct bytes plain, struct buffer *out)
{
	size_t size;

	if (t->trouble != NULL)
		return false;
	t->wire.out = out;
	ERR_clear_error();
	if (SSL_write_ex(t->ssl, plain.data, plain.size, &size) == 1)
		return true;
	(void)fail(t);
	return false;
}

void tls_stream_close(struct tls_stream *t, struct buffer *out)
{
	if (t->trouble != NULL || t->subject == NULL)
		return;
	t->wire.in = BYTES_NONE;
	t->wire.out = out;
	(void)SSL_shutdown(t->ssl);
	ERR_clear_error();
}

const char *tls_stream_subject(const struct tls_stream *t)
{
	return t->subject;
}

const char *tls_stream_principal(struct tls_stream *t, const char **ret_refusal)
{
	const struct tls_server *s = t->server;
	struct client_verdict *v = &t->verdict;

	CHECK(s->is_web && t->subject != NULL);
	if (!is_identified(t)) {
		client_verdict_release(v);
		verify_presented(s->credentials, SSL_get0_peer_certificate(t->ssl),
				 SSL_get_peer_cert_chain(t->ssl), s->now_unix_s, v);
		t->generation = s->generation;
		/* A rejected certificate may become valid in the next second. */
		t->until_unix_s = v->refusal == NULL ? v->until_unix_s : s->now_unix_s;
	}
	*ret_refusal = v->refusal;
	return v->principal;
}

bool tls_stream_has_certificate(const struct tls_stream *t)
{
	return SSL_get0_peer_certificate(t->ssl) != NULL;
}

int64_t tls_stream_left_s(const struct tls_stream *t)
{
	return t->until_unix_s - t->server->now_unix_s;
}

const char *tls_stream_trouble(const struct tls_stream *t)
{
	return t->trouble;
}
