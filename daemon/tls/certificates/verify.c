#include "tls/certificates/verify.h"

#include "base/units.h"
#include "base/check.h"

#include <openssl/err.h>
#include <stdio.h>
#include <string.h>
#include <time.h>

#define CHAIN_DEPTH_MAX 10
/* OpenSSL's level of 112 bits: no SHA-1, no RSA below 2048. */
#define SECURITY_LEVEL 2
#define UNREADABLE "the presented certificate cannot be parsed"

/* Returns the sentence for what OpenSSL found. */
static char *refusal_of(const struct credentials *c, const X509_STORE_CTX *context,
			const X509 *certificate, bool serves)
{
	int code = X509_STORE_CTX_get_error(context);
	const X509 *at = X509_STORE_CTX_get_current_cert(context);
	char subject[NAME_TEXT_BYTES], other[NAME_TEXT_BYTES], when[TIME_TEXT_BYTES];
	bool own = at == NULL || X509_cmp(at, certificate) == 0;

	text_of_certificate(certificate, subject);
	at = at != NULL ? at : certificate;
	text_of_name(X509_get_subject_name(at), other);
	switch (code) {
	case X509_V_ERR_CERT_HAS_EXPIRED:
		text_of_time(unix_s_of(X509_get0_notAfter(at)), when);
		return own ? mem_format("the certificate of %s expired on %s", subject, when)
			   : mem_format("the certificate of %s comes from the authority \"%s\", "
					"whose own expired on %s",
					subject, other, when);
	case X509_V_ERR_CERT_NOT_YET_VALID:
		text_of_time(unix_s_of(X509_get0_notBefore(at)), when);
		return mem_format(
			"the certificate of %s%s is not valid before %s; check the clocks", subject,
			own ? "" : ", or that of its authority,", when);
	case X509_V_ERR_INVALID_PURPOSE:
		if (own)
			return mem_format("the certificate of %s is not valid for a %s", subject,
					  serves ? "server" : "client");
		break;
	case X509_V_ERR_UNABLE_TO_GET_ISSUER_CERT:
	case X509_V_ERR_UNABLE_TO_GET_ISSUER_CERT_LOCALLY:
	case X509_V_ERR_UNABLE_TO_VERIFY_LEAF_SIGNATURE:
	case X509_V_ERR_DEPTH_ZERO_SELF_SIGNED_CERT:
	case X509_V_ERR_SELF_SIGNED_CERT_IN_CHAIN:
	case X509_V_ERR_CERT_SIGNATURE_FAILURE:
		text_of_name(X509_get_issuer_name(at), other);
		return mem_format("the certificate of %s comes from the authority \"%s\", which is "
				  "not among those in the replica's %s/ca.crt",
				  subject, other, c->directory);
	default:
		break;
	}
	return mem_format("the certificate of %s is refused: %s", subject,
			  X509_verify_cert_error_string(code));
}

/* Prepares the verification. False: OpenSSL refuses. */
static bool verify_begin(const struct credentials *c, X509_STORE_CTX *context, X509 *certificate,
			 STACK_OF(X509) * others, int64_t now_unix_s, bool serves)
{
	X509_VERIFY_PARAM *param;

	if (context == NULL || X509_STORE_CTX_init(context, c->store, certificate, others) != 1)
		return false;
	param = X509_STORE_CTX_get0_param(context);
	X509_VERIFY_PARAM_set_depth(param, CHAIN_DEPTH_MAX);
	X509_VERIFY_PARAM_set_auth_level(param, SECURITY_LEVEL);
	if (now_unix_s != TLS_ANY_TIME)
		X509_VERIFY_PARAM_set_time(param, (time_t)now_unix_s);
	/* ca.crt may hold an authority that has one above it. */
	return X509_VERIFY_PARAM_set_purpose(param, serves ? X509_PURPOSE_SSL_SERVER
							   : X509_PURPOSE_SSL_CLIENT) == 1 &&
	       X509_VERIFY_PARAM_set_flags(param, X509_V_FLAG_PARTIAL_CHAIN) == 1 &&
	       (now_unix_s != TLS_ANY_TIME ||
		X509_VERIFY_PARAM_set_flags(param, X509_V_FLAG_NO_CHECK_TIME) == 1);
}

/* Sets the verdict's refusal, or else its authority and its expiry time. */
static void verify_chain(const struct credentials *c, X509 *certificate, STACK_OF(X509) * others,
			 int64_t now_unix_s, bool serves, struct client_verdict *ret_verdict)
{
	X509_STORE_CTX *context = X509_STORE_CTX_new();
	struct client_verdict v = {0};

	if (certificate == NULL) {
		v.refusal = mem_strdup(UNREADABLE);
	} else if (!verify_begin(c, context, certificate, others, now_unix_s, serves)) {
		v.refusal = mem_strdup(
			"OpenSSL cannot verify certificates on this replica's machine");
	} else if (X509_verify_cert(context) != 1) {
		v.refusal = refusal_of(c, context, certificate, serves);
	} else {
		const STACK_OF(X509) *chain = X509_STORE_CTX_get0_chain(context);

		v.until_unix_s = first_end_unix_s(chain);
		v.authority = sk_X509_value(chain, X509_STORE_CTX_get_num_untrusted(context));
		if (v.authority != NULL)
			CHECK(X509_up_ref(v.authority) == 1);
		if (v.authority != NULL && !authority_is_by_pki(v.authority))
			v.life_s = unix_s_of(X509_get0_notAfter(certificate)) -
				   unix_s_of(X509_get0_notBefore(certificate));
	}
	X509_STORE_CTX_free(context);
	ERR_clear_error();
	*ret_verdict = v;
}

void verify_presented(const struct credentials *c, X509 *certificate, STACK_OF(X509) * others,
		      int64_t now_unix_s, struct client_verdict *ret_verdict)
{
	struct client_verdict v = {0};
	char subject[NAME_TEXT_BYTES];
	const char *why = NULL;

	if (certificate == NULL)
		v.refusal = mem_strdup(
			"the client presented no certificate, and this cell serves only "
			"clients with one");
	else
		verify_chain(c, certificate, others, now_unix_s, false, &v);
	if (v.refusal == NULL)
		v.principal = principal_of(certificate, &why);
	if (v.refusal == NULL && v.principal == NULL) {
		text_of_name(X509_get_subject_name(certificate), subject);
		v.refusal = mem_format("the certificate of \"%s\" %s", subject, why);
	}
	*ret_verdict = v;
}

/* Returns the first certificate of a PEM text, or NULL. The caller frees it. */
static X509 *first_certificate_of(struct bytes pem)
{
	STACK_OF(X509) *all = certificates_of(pem);
	X509 *first = all != NULL ? sk_X509_shift(all) : NULL;

	sk_X509_pop_free(all, X509_free);
	ERR_clear_error();
	return first;
}

void verify_client(const struct credentials *c, const struct certificate_chain *shown,
		   int64_t now_unix_s, struct client_verdict *ret_verdict)
{
	STACK_OF(X509) *others = certificates_of(shown->others);
	X509 *certificate = first_certificate_of(shown->certificate);

	if (certificate == NULL && shown->certificate.size > 0)
		*ret_verdict = (struct client_verdict){.refusal = mem_strdup(UNREADABLE)};
	else
		verify_presented(c, certificate, others, now_unix_s, ret_verdict);
	X509_free(certificate);
	sk_X509_pop_free(others, X509_free);
}

void verify_subject(const struct credentials *c, X509 *certificate, STACK_OF(X509) * others,
		    int64_t now_unix_s, struct client_verdict *ret_verdict)
{
	struct client_verdict v;

	verify_chain(c, certificate, others, now_unix_s, false, &v);
	if (v.refusal == NULL)
		v.principal = text_of_subject(certificate);
	if (v.refusal == NULL && v.principal == NULL)
		v.refusal =
			mem_format("the subject of its certificate cannot be read, or is longer "
				   "than %d bytes",
				   SUBJECT_MAX_BYTES);
	*ret_verdict = v;
}

bool verify_still_trusts(const struct credentials *c, const X509 *authority)
{
	for (int i = 0; authority != NULL && i < sk_X509_num(c->authority_stack); i++)
		if (X509_cmp(sk_X509_value(c->authority_stack, i), authority) == 0)
			return true;
	return false;
}

void client_verdict_release(struct client_verdict *v)
{
	free(v->principal);
	free(v->refusal);
	X509_free(v->authority);
	*v = (struct client_verdict){0};
}

/* ---- peers ---------------------------------------------------------------------------------- */

/* Splits ".../replica/N" into N and what stands before it. False: the URI is another one. */
static bool names_replica(struct bytes uri, uint64_t *ret_replica, struct bytes *ret_before)
{
	static const char word[] = "/replica/";
	const size_t length = sizeof(word) - 1;
	size_t digits = uri.size;

	while (digits > 0 && uri.data[digits - 1] >= '0' && uri.data[digits - 1] <= '9')
		digits--;
	if (digits == uri.size || uri.size - digits > 10 || digits < length ||
	    memcmp(uri.data + digits - length, word, length) != 0)
		return false;
	number_scan((struct bytes){uri.data + digits, uri.size - digits}, UINT64_MAX, ret_replica);
	*ret_before = (struct bytes){uri.data, digits - length};
	return true;
}

/* Finds the first URI that names a replica. */
static bool replica_of(const GENERAL_NAMES *names, uint64_t *ret_replica, struct bytes *ret_before)
{
	struct bytes uri;

	for (int i = 0; name_at(names, GEN_URI, i, &uri); i++) {
		if (names_replica(uri, ret_replica, ret_before))
			return true;
	}
	return false;
}

/* Whether both are of one cell, as far as their certificates tell: cells may share an authority. */
static bool is_of_own_cell(const struct credentials *c, struct bytes before)
{
	GENERAL_NAMES *names = names_of(c->own);
	struct bytes own;
	uint64_t replica;
	bool same = !replica_of(names, &replica, &own) || bytes_equal(own, before);

	GENERAL_NAMES_free(names);
	return same;
}

static bool is_host(X509 *certificate, const char *host)
{
	return X509_check_ip_asc(certificate, host, 0) == 1 ||
	       X509_check_host(certificate, host, strlen(host),
			       X509_CHECK_FLAG_NEVER_CHECK_SUBJECT |
				       X509_CHECK_FLAG_NO_PARTIAL_WILDCARDS,
			       NULL) == 1;
}

char *tls_verify_peer(const struct credentials *c, const struct certificate_chain *shown,
		      int64_t now_unix_s, struct replica_id replica, const char *host, bool serves)
{
	char subject[NAME_TEXT_BYTES], *refusal = NULL;
	GENERAL_NAMES *names;
	struct bytes before;
	struct client_verdict v;
	STACK_OF(X509) * others;
	X509 *certificate;
	uint64_t named;

	if (shown->certificate.size == 0)
		return mem_strdup("the peer presented no certificate");
	certificate = first_certificate_of(shown->certificate);
	others = certificates_of(shown->others);
	verify_chain(c, certificate, others, now_unix_s, serves, &v);
	sk_X509_pop_free(others, X509_free);
	X509_free(v.authority);
	if (v.refusal != NULL) {
		X509_free(certificate);
		return v.refusal;
	}
	text_of_certificate(certificate, subject);
	names = names_of(certificate);
	if (replica.n == 0) {
		refusal = NULL;
	} else if (replica_of(names, &named, &before)) {
		if (named != replica.n)
			refusal = mem_format("the certificate is that of %s, not of replica %u",
					     subject, replica.n);
		else if (!is_of_own_cell(c, before))
			refusal = mem_format("the certificate of %s is that of another cell",
					     subject);
	} else if (!is_host(certificate, host)) {
		refusal = mem_format("the certificate of %s names neither replica %u nor its host "
				     "%s",
				     subject, replica.n, host);
	}
	GENERAL_NAMES_free(names);
	X509_free(certificate);
	return refusal;
}

/* ---- the own one ---------------------------------------------------------------------------- */

bool verify_own_host(const struct credentials *c, const char *host)
{
	return is_host(c->own, host);
}

struct replica_id verify_own_replica(const struct credentials *c)
{
	GENERAL_NAMES *names = names_of(c->own);
	struct replica_id own = {0};
	struct bytes before;
	uint64_t named;

	if (replica_of(names, &named, &before) && named <= REPLICA_ID_MAX)
		own.n = (uint32_t)named;
	GENERAL_NAMES_free(names);
	return own;
}

char *verify_own_as_server(const struct credentials *c, int64_t now_unix_s)
{
	struct client_verdict v;

	verify_chain(c, c->own, c->own_chain, now_unix_s, true, &v);
	X509_free(v.authority);
	return v.refusal;
}

char *verify_own_as_peer(const struct credentials *c, int64_t now_unix_s, struct replica_id self,
			 const char *host)
{
	const struct bytes all = bytes_of_text(c->certificates);
	const struct certificate_chain chain = {all, all};
	char *refusal = tls_verify_peer(c, &chain, now_unix_s, self, host, true);

	/* A replica also dials, and a CA can be limited to one of the two uses. */
	return refusal != NULL ? refusal
			       : tls_verify_peer(c, &chain, now_unix_s, self, host, false);
}
