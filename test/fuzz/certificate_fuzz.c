/*
 * A client's or a peer's certificate that an authority of ours has signed, whatever stands in it:
 * its principal can stand in a line of an ACL and is nobody's of another kind, and what is said of
 * it has no control characters. Seeds: certificates in DER.
 */
#include "fuzz.h"

#include "tls/certificates/verify.h"

#include <openssl/err.h>
#include <openssl/pem.h>
#include <stdlib.h>

static void check_plain(const char *text, char least)
{
	for (const char *c = text; *c != '\0'; c++)
		CHECK(*c >= least && *c <= '~');
}

static void check_client(const struct credentials *c, const struct certificate_chain *shown,
			 int64_t now_s)
{
	struct client_verdict v;

	verify_client(c, shown, now_s, &v);
	CHECK((v.principal == NULL) != (v.refusal == NULL));
	if (v.principal != NULL) {
		check_plain(v.principal, '!');
		CHECK(v.principal[0] != '\0' &&
		      strlen(v.principal) <= CERTIFICATE_NAME_MAX_BYTES + 4 &&
		      strncasecmp(v.principal, "uid:", 4) != 0);
	} else {
		check_plain(v.refusal, ' ');
	}
	client_verdict_release(&v);
}

static void check_peer(const struct credentials *c, const struct certificate_chain *shown)
{
	for (uint32_t replica = 1; replica < 3; replica++) {
		char *refusal = tls_verify_peer(c, shown, TLS_ANY_TIME,
						(struct replica_id){replica}, "lock1.example",
						replica == 1);

		if (refusal != NULL)
			check_plain(refusal, ' ');
		free(refusal);
	}
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	const unsigned char *at = data;
	X509 *c = d2i_X509(NULL, &at, (long)size);
	BIO *out = BIO_new(BIO_s_mem());
	struct certificate_chain shown = {0};
	struct credentials own = {0};
	char *pem;

	CHECK(out != NULL);
	if (c != NULL && PEM_write_bio_X509(out, c) == 1) {
		shown.certificate.size = (size_t)BIO_get_mem_data(out, &pem);
		shown.certificate.data = (const uint8_t *)pem;
		/* A certificate that stands in the store itself needs no signature. */
		own.own = c;
		own.store = X509_STORE_new();
		CHECK(own.store != NULL && X509_STORE_add_cert(own.store, c) == 1);
		check_client(&own, &shown, unix_s_of(X509_get0_notAfter(c)) - 1);
		check_client(&own, &shown, 0);
		check_peer(&own, &shown);
		X509_STORE_free(own.store);
	}
	X509_free(c);
	BIO_free(out);
	ERR_clear_error();
	return 0;
}
