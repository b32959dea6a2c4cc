#include "tls/context.h"

#include "base/check.h"

#include <openssl/err.h>
#include <openssl/pem.h>
#include <pthread.h>
#include <stdio.h>
#include <string.h>

/* The longest chain that a client may show. To read one certificate takes OpenSSL a fifth of a
 * millisecond. */
#define SHOWN_MAX_BYTES (16 << 10)

static const unsigned char protocol[] = {2, 'h', '2'};

/* ---- a context ------------------------------------------------------------------------------ */

static int accept_any(X509_STORE_CTX *store, void *context)
{
	(void)store;
	(void)context;
	return 1;
}

static int choose_protocol(SSL *ssl, const unsigned char **ret_chosen, unsigned char *ret_size,
			   const unsigned char *offered, unsigned int size, void *context)
{
	(void)ssl;
	(void)context;
	if (SSL_select_next_proto((unsigned char **)(uintptr_t)ret_chosen, ret_size, protocol,
				  sizeof(protocol), offered, size) != OPENSSL_NPN_NEGOTIATED)
		return SSL_TLSEXT_ERR_ALERT_FATAL;
	return SSL_TLSEXT_ERR_OK;
}

/* Shows all of tls.crt: the first certificate is the own one, the others lead to its authority. */
static bool show_certificates(SSL_CTX *c, const char *pem)
{
	BIO *b = BIO_new_mem_buf(pem, -1);
	X509 *one = b != NULL ? PEM_read_bio_X509(b, NULL, NULL, NULL) : NULL;
	bool good = one != NULL && SSL_CTX_use_certificate(c, one) == 1;

	X509_free(one);
	while (good && (one = PEM_read_bio_X509(b, NULL, NULL, NULL)) != NULL) {
		good = SSL_CTX_add1_chain_cert(c, one) == 1;
		X509_free(one);
	}
	BIO_free(b);
	if (good)
		ERR_clear_error(); /* of the end of the file */
	return good;
}

static bool use_key(SSL_CTX *c, const char *pem)
{
	BIO *b = BIO_new_mem_buf(pem, -1);
	EVP_PKEY *key = b != NULL ? PEM_read_bio_PrivateKey(b, NULL, NULL, NULL) : NULL;
	bool good = key != NULL && SSL_CTX_use_PrivateKey(c, key) == 1;

	EVP_PKEY_free(key);
	BIO_free(b);
	return good;
}

/* Names the authorities of clients, by which some clients choose the certificate that they show. */
static void name_authorities(SSL_CTX *c, const char *pem)
{
	BIO *b = BIO_new_mem_buf(pem, -1);
	X509 *one;

	while (b != NULL && (one = PEM_read_bio_X509(b, NULL, NULL, NULL)) != NULL) {
		(void)SSL_CTX_add_client_CA(c, one);
		X509_free(one);
	}
	BIO_free(b);
	ERR_clear_error();
}

SSL_CTX *tls_context_new(const struct credentials *own)
{
	SSL_CTX *c = SSL_CTX_new(TLS_server_method());

	if (c == NULL)
		return NULL;
	/* The system may want a newer one. */
	if (SSL_CTX_get_min_proto_version(c) < TLS1_2_VERSION)
		(void)SSL_CTX_set_min_proto_version(c, TLS1_2_VERSION);
	if (!tls_policy_apply(c) || !show_certificates(c, credentials_certificates(own)) ||
	    !use_key(c, credentials_key(own))) {
		SSL_CTX_free(c);
		return NULL;
	}
	name_authorities(c, credentials_authorities(own));
	SSL_CTX_set_verify(c, SSL_VERIFY_PEER, NULL);
	SSL_CTX_set_cert_verify_callback(c, accept_any, NULL);
	SSL_CTX_set_max_cert_list(c, SHOWN_MAX_BYTES);
	SSL_CTX_set_alpn_select_cb(c, choose_protocol, NULL);
	/* A client that resumes a session shows no certificate, and its former one may be refused
	 * by now. */
	SSL_CTX_set_options(c, SSL_OP_NO_TICKET | SSL_OP_NO_RENEGOTIATION | SSL_OP_NO_COMPRESSION);
	SSL_CTX_set_session_cache_mode(c, SSL_SESS_CACHE_OFF);
	(void)SSL_CTX_set_num_tickets(c, 0);
	SSL_CTX_set_mode(c, SSL_MODE_RELEASE_BUFFERS);
	return c;
}

void tls_last_error(char *ret_text, size_t size)
{
	unsigned long code = ERR_peek_last_error();
	const char *reason = code != 0 ? ERR_reason_error_string(code) : NULL;

	snprintf(ret_text, size, "%s", reason != NULL ? reason : "it closed the connection");
	ERR_clear_error();
}

/* ---- bytes ---------------------------------------------------------------------------------- */

static int wire_read(BIO *b, char *data, size_t size, size_t *ret_size)
{
	struct tls_wire *w = BIO_get_data(b);

	BIO_clear_retry_flags(b);
	if (size > w->in.size)
		size = w->in.size;
	*ret_size = size;
	if (size == 0) {
		BIO_set_retry_read(b);
		return 0;
	}
	memcpy(data, w->in.data, size);
	w->in.data += size;
	w->in.size -= size;
	return 1;
}

static int wire_write(BIO *b, const char *data, size_t size, size_t *ret_size)
{
	struct tls_wire *w = BIO_get_data(b);

	BIO_clear_retry_flags(b);
	/* OpenSSL chooses how much it writes at once. */
	if (!buffer_append(w->out, (struct bytes){(const uint8_t *)data, size}))
		return 0;
	*ret_size = size;
	return 1;
}

/* Counts records of a handshake. Since TLS 1.3 the kind of a record is encrypted, and comes after
 * its header. */
static void record_came(int sent, int version, int what, const void *data, size_t size, SSL *ssl,
			void *context)
{
	struct tls_wire *w = context;

	(void)version;
	(void)ssl;
	if (sent == 0 && size > 0 &&
	    (what == SSL3_RT_HEADER || what == SSL3_RT_INNER_CONTENT_TYPE) &&
	    *(const uint8_t *)data == SSL3_RT_HANDSHAKE)
		w->handshakes++;
}

static long wire_control(BIO *b, int command, long number, void *pointer)
{
	(void)b;
	(void)number;
	(void)pointer;
	return command == BIO_CTRL_FLUSH ? 1 : 0;
}

static pthread_once_t method_once = PTHREAD_ONCE_INIT;
static BIO_METHOD *method; /* NULL: OpenSSL makes none */

static void method_make(void)
{
	BIO_METHOD *m = BIO_meth_new(BIO_get_new_index() | BIO_TYPE_SOURCE_SINK, "chubby");

	if (m != NULL && BIO_meth_set_read_ex(m, wire_read) == 1 &&
	    BIO_meth_set_write_ex(m, wire_write) == 1 && BIO_meth_set_ctrl(m, wire_control) == 1)
		method = m;
}

static BIO *wire_new(struct tls_wire *w)
{
	BIO *b = method != NULL ? BIO_new(method) : NULL;

	if (b == NULL)
		return NULL;
	BIO_set_data(b, w);
	BIO_set_init(b, 1);
	return b;
}

SSL *tls_session_new(SSL_CTX *context, struct tls_wire *w)
{
	SSL *ssl = SSL_new(context);
	BIO *in, *out;

	CHECK(pthread_once(&method_once, method_make) == 0);
	in = wire_new(w);
	out = wire_new(w);
	if (ssl == NULL || in == NULL || out == NULL) {
		BIO_free(in);
		BIO_free(out);
		SSL_free(ssl);
		return NULL;
	}
	SSL_set0_rbio(ssl, in);
	SSL_set0_wbio(ssl, out);
	SSL_set_accept_state(ssl);
	SSL_set_msg_callback(ssl, record_came);
	SSL_set_msg_callback_arg(ssl, w);
	return ssl;
}
