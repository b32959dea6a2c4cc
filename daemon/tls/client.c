#include "tls/tls.h"

#include <openssl/err.h>
#include <openssl/ssl.h>
#include <stdio.h>
#include <string.h>

#include "base/check.h"

struct tls_client {
	SSL_CTX *context;
	SSL *connection;
	char trouble[256];
};

static const char *reason_of(unsigned long error)
{
	const char *reason = ERR_GET_LIB(error) == ERR_LIB_SYS ? strerror(ERR_GET_REASON(error))
							       : ERR_reason_error_string(error);

	return reason != NULL ? reason : "the connection was closed";
}

static char *files_load(SSL_CTX *context, const struct tls_client_files *f)
{
	ERR_clear_error();
	if (SSL_CTX_load_verify_locations(context, f->authorities, NULL) != 1)
		return mem_format("cannot load PEM certificates from %s: %s", f->authorities,
				  reason_of(ERR_get_error()));
	if (f->certificate == NULL)
		return NULL;
	if (SSL_CTX_use_certificate_chain_file(context, f->certificate) != 1)
		return mem_format("cannot load a PEM certificate from %s: %s", f->certificate,
				  reason_of(ERR_get_error()));
	if (SSL_CTX_use_PrivateKey_file(context, f->key, SSL_FILETYPE_PEM) != 1 ||
	    SSL_CTX_check_private_key(context) != 1)
		return mem_format("cannot load the certificate's PEM key from %s: %s", f->key,
				  reason_of(ERR_get_error()));
	return NULL;
}

char *tls_client_new(const struct tls_client_files *files, struct tls_client **ret_client)
{
	struct tls_client *t = mem_zalloc(sizeof(*t));
	char *trouble;

	t->context = SSL_CTX_new(TLS_client_method());
	CHECK(t->context != NULL);
	/* The system may want a newer version. */
	if (SSL_CTX_get_min_proto_version(t->context) < TLS1_2_VERSION)
		CHECK(SSL_CTX_set_min_proto_version(t->context, TLS1_2_VERSION) == 1);
	SSL_CTX_set_verify(t->context, SSL_VERIFY_PEER, NULL);
	SSL_CTX_set_mode(t->context,
			 SSL_MODE_ENABLE_PARTIAL_WRITE | SSL_MODE_ACCEPT_MOVING_WRITE_BUFFER);
	/* As in a Java truststore, a trusted certificate need not be a root. */
	X509_VERIFY_PARAM_set_flags(SSL_CTX_get0_param(t->context), X509_V_FLAG_PARTIAL_CHAIN);
	trouble = files_load(t->context, files);
	ERR_clear_error();
	if (trouble != NULL)
		tls_client_free(t);
	else
		*ret_client = t;
	return trouble;
}

void tls_client_free(struct tls_client *t)
{
	if (t == NULL)
		return;
	SSL_free(t->connection);
	SSL_CTX_free(t->context);
	free(t);
}

bool tls_client_begin(struct tls_client *t, int fd, const char *host)
{
	SSL_free(t->connection);
	t->connection = SSL_new(t->context);
	CHECK(t->connection != NULL && SSL_set_fd(t->connection, fd) == 1);
	if (X509_VERIFY_PARAM_set1_ip_asc(SSL_get0_param(t->connection), host) != 1) {
		char *name;

		if (X509_VERIFY_PARAM_set1_host(SSL_get0_param(t->connection), host, 0) != 1)
			return false;
		name = mem_strdup(host);
		(void)SSL_set_tlsext_host_name(t->connection, name);
		free(name);
	}
	SSL_set_connect_state(t->connection);
	return true;
}

static enum error result_of(struct tls_client *t, int status)
{
	const int kind = SSL_get_error(t->connection, status);
	const long verdict = SSL_get_verify_result(t->connection);
	const unsigned long error = ERR_peek_error();

	ERR_clear_error();
	if (kind == SSL_ERROR_NONE || kind == SSL_ERROR_WANT_READ || kind == SSL_ERROR_WANT_WRITE)
		return ERROR_OK;
	if (verdict != X509_V_OK) {
		snprintf(t->trouble, sizeof(t->trouble), "its certificate is not trusted: %s",
			 X509_verify_cert_error_string(verdict));
		return ERROR_UNAUTHENTICATED;
	}
	snprintf(t->trouble, sizeof(t->trouble),
		 "TLS failed: %s; check that this is its TLS port, and that it trusts the client "
		 "certificate",
		 reason_of(error));
	/* Reasons in this range are alerts from the server. */
	return ERR_GET_REASON(error) > SSL_AD_REASON_OFFSET &&
			       ERR_GET_REASON(error) <= SSL_AD_REASON_OFFSET + UINT8_MAX
		       ? ERROR_UNAUTHENTICATED
		       : ERROR_UNAVAILABLE;
}

/* Advances the handshake, and returns whether the server has proved its identity. */
static bool is_authenticated(struct tls_client *t, enum error *ret_error)
{
	int status;

	ERR_clear_error();
	status = SSL_do_handshake(t->connection);
	*ret_error = result_of(t, status);
	/* OpenSSL verifies nothing with an anonymous cipher, which openssl.cnf may allow. */
	if (status == 1 && SSL_get0_peer_certificate(t->connection) == NULL) {
		snprintf(t->trouble, sizeof(t->trouble), "it presented no certificate");
		*ret_error = ERROR_UNAUTHENTICATED;
	}
	return status == 1 && *ret_error == ERROR_OK;
}

enum error tls_client_send(struct tls_client *t, struct bytes b, size_t *ret_size)
{
	size_t size = 0;
	enum error e;
	int status;

	*ret_size = 0;
	if (!is_authenticated(t, &e))
		return e;
	status = SSL_write_ex(t->connection, b.data, b.size, &size);
	*ret_size = status == 1 ? size : 0;
	return result_of(t, status);
}

enum error tls_client_receive(struct tls_client *t, uint8_t *room, size_t room_bytes,
			      size_t *ret_size)
{
	size_t size = 0;
	enum error e;
	int status;

	*ret_size = 0;
	if (!is_authenticated(t, &e))
		return e;
	status = SSL_read_ex(t->connection, room, room_bytes, &size);
	*ret_size = status == 1 ? size : 0;
	return result_of(t, status);
}

bool tls_client_awaits_server(const struct tls_client *t)
{
	return SSL_want_read(t->connection);
}

const char *tls_client_trouble(const struct tls_client *t)
{
	return t->trouble;
}
