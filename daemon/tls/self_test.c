/*
 * Tries a handshake in memory before a certificate is used. OpenSSL reads certificates that it does
 * not show, since their keys are too weak for this system or of an unusual kind: each client would
 * see a connection that ends.
 */
#include "tls/context.h"

#include "base/check.h"

#include <openssl/err.h>

/* Each side sends something twice. */
#define TURNS_MAX 8

/* Goes on with one side. Returns 1: it is done; 0: it waits for the other side; -1: it failed. */
static int step(SSL *side)
{
	int result = SSL_do_handshake(side);

	if (result == 1)
		return 1;
	return SSL_get_error(side, result) == SSL_ERROR_WANT_READ ? 0 : -1;
}

static bool exchange(SSL *server, SSL *client)
{
	for (int turn = 0; turn < TURNS_MAX; turn++) {
		int asked = step(client), answered = asked >= 0 ? step(server) : -1;

		if (asked < 0 || answered < 0)
			return false;
		if (asked == 1 && answered == 1)
			return true;
	}
	return false;
}

/* Takes both contexts, of which either may be NULL: OpenSSL made none. */
static bool try_handexchange(SSL_CTX *serves, SSL_CTX *dials)
{
	BIO *there = BIO_new(BIO_s_mem()), *back = BIO_new(BIO_s_mem());
	SSL *server = serves != NULL ? SSL_new(serves) : NULL;
	SSL *client = dials != NULL ? SSL_new(dials) : NULL;
	bool good = false;

	if (server != NULL && client != NULL && there != NULL && back != NULL) {
		CHECK(BIO_up_ref(there) == 1 && BIO_up_ref(back) == 1); /* they only count */
		SSL_set_bio(server, there, back);
		SSL_set_bio(client, back, there);
		SSL_set_accept_state(server);
		SSL_set_connect_state(client);
		good = exchange(server, client);
	} else {
		BIO_free(there);
		BIO_free(back);
	}
	SSL_free(server);
	SSL_free(client);
	SSL_CTX_free(serves);
	SSL_CTX_free(dials);
	return good;
}

static const char *advice_on(unsigned long code)
{
	switch (ERR_GET_LIB(code) == ERR_LIB_SSL ? ERR_GET_REASON(code) : 0) {
	case SSL_R_EE_KEY_TOO_SMALL:
	case SSL_R_CA_KEY_TOO_SMALL:
		return "use a certificate and a CA whose keys have at least 2048 bits (RSA) or "
		       "256 bits (EC)";
	default:
		return "issue another one with `chubby pki issue`, or change what this "
		       "machine's openssl.cnf allows";
	}
}

char *credentials_self_test(const struct credentials *c)
{
	const char *reason;
	unsigned long code;
	SSL_CTX *client;
	char *trouble;

	ERR_clear_error();
	client = SSL_CTX_new(TLS_client_method());
	/* Clients have limits of their own for the length of a chain. */
	if (client != NULL) {
		SSL_CTX_set_max_cert_list(client, (long)CREDENTIALS_FILE_MAX_BYTES);
		/* This client has no CAs, and VerifyMode in openssl.cnf may ask it to verify. */
		SSL_CTX_set_verify(client, SSL_VERIFY_NONE, NULL);
		/* The server may have to use groups that openssl.cnf forbids. */
		(void)tls_policy_apply(client);
	}
	if (try_handexchange(tls_context_new(c), client)) {
		ERR_clear_error();
		return NULL;
	}
	code = ERR_peek_error(); /* the first is the cause of the others */
	reason = code != 0 ? ERR_reason_error_string(code) : NULL;
	trouble = mem_format("nobody could connect, since OpenSSL does not use its certificate "
			     "(%s): %s",
			     reason != NULL ? reason : "no reason was given", advice_on(code));
	ERR_clear_error();
	return trouble;
}
