/* Chooses the ciphers and groups: those of our lists that this machine's openssl.cnf allows too. */
#include "tls/context.h"

#include "base/check.h"
#include "base/formats/tls_groups.h"
#include "support/log.h"

#include <openssl/err.h>
#include <pthread.h>
#include <string.h>

#define CIPHERS "ECDHE+AESGCM:ECDHE+CHACHA20"

static pthread_once_t once = PTHREAD_ONCE_INIT;
static char *ciphers; /* NULL: all of CIPHERS */
static char groups[] = TLS_GROUPS;

static void warn_of_none(const char *what, const char *list)
{
	log_warning(
		"net: openssl.cnf allows none of the %s that chubby uses (%s), so they are used "
		"in spite of it",
		what, list);
}

/* TLS 1.3 has a separate list, which we leave to openssl.cnf. */
static void ciphers_choose(const SSL_CTX *system)
{
	SSL_CTX *ours = SSL_CTX_new(TLS_server_method());
	const STACK_OF(SSL_CIPHER) *allowed = SSL_CTX_get_ciphers(system), *wanted = NULL;

	if (ours != NULL && SSL_CTX_set_cipher_list(ours, CIPHERS) == 1)
		wanted = SSL_CTX_get_ciphers(ours);
	for (int i = 0; i < sk_SSL_CIPHER_num(wanted); i++) {
		const SSL_CIPHER *one = sk_SSL_CIPHER_value(wanted, i);
		char *before = ciphers;
		int k = sk_SSL_CIPHER_num(allowed);

		while (k > 0 && sk_SSL_CIPHER_value(allowed, k - 1) != one)
			k--;
		if (k <= 0 || SSL_CIPHER_get_kx_nid(one) == NID_kx_any)
			continue;
		ciphers = mem_format("%s%s:", before != NULL ? before : "",
				     SSL_CIPHER_get_name(one));
		free(before);
	}
	SSL_CTX_free(ours);
	if (ciphers == NULL && !tls_system_wants_newest())
		warn_of_none("TLS 1.2 ciphers", CIPHERS);
}

static void groups_choose(SSL_CTX *system)
{
	SSL *client = SSL_new(system);
	BIO *wire = client != NULL ? BIO_new(BIO_s_mem()) : NULL;
	uint8_t hello[TLS_HELLO_MAX_BYTES];
	int size = 0;

	if (wire != NULL) {
		SSL_set_bio(client, BIO_new_mem_buf("", 0), wire);
		(void)SSL_connect(client);
		size = BIO_read(wire, hello, sizeof(hello));
	}
	SSL_free(client);
	if (!tls_groups_offered((struct bytes){hello, size > 0 ? (size_t)size : 0}, groups))
		warn_of_none("groups", TLS_GROUPS);
}

static void choose(void)
{
	SSL_CTX *system = SSL_CTX_new(TLS_client_method());

	if (system != NULL) {
		ciphers_choose(system);
		groups_choose(system);
	}
	SSL_CTX_free(system);
	ERR_clear_error();
}

bool tls_policy_apply(SSL_CTX *c)
{
	char list[sizeof(groups)];

	CHECK(pthread_once(&once, choose) == 0);
	/* OpenSSL 3.0 gets ready for all groups that it knows, which takes longer than the rest of
	 * a handshake. */
	(void)SSL_CTX_set1_groups_list(c, (char *)memcpy(list, groups, sizeof(groups)));
	return SSL_CTX_set_cipher_list(c, ciphers != NULL ? ciphers : CIPHERS) == 1;
}
