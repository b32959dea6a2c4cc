#include "tls/certificates/certificate.h"

#include "base/units.h"
#include "base/check.h"

#include <ctype.h>
#include <openssl/err.h>
#include <openssl/pem.h>
#include <stdio.h>
#include <string.h>
#include <strings.h>
#include <time.h>

/* The most in one chain or file. */
#define CERTIFICATES_MAX 1000

int64_t unix_s_of(const ASN1_TIME *time)
{
	struct tm tm;

	return ASN1_TIME_to_tm(time, &tm) == 1 ? (int64_t)timegm(&tm) : 0;
}

void text_of_time(int64_t unix_s, char ret_text[TIME_TEXT_BYTES])
{
	utc_format(unix_s * 1000, UTC_MINUTES, ret_text, TIME_TEXT_BYTES);
}

STACK_OF(X509) * certificates_of(struct bytes pem)
{
	STACK_OF(X509) *all = sk_X509_new_null();
	BIO *in = BIO_new_mem_buf(pem.data != NULL ? (const void *)pem.data : "", (int)pem.size);
	bool taken = all != NULL && in != NULL;
	unsigned long last;
	X509 *one;

	ERR_clear_error();
	while (taken && sk_X509_num(all) < CERTIFICATES_MAX &&
	       (one = PEM_read_bio_X509(in, NULL, NULL, NULL)) != NULL) {
		taken = sk_X509_push(all, one) > 0;
		if (!taken)
			X509_free(one);
	}
	last = ERR_peek_last_error();
	ERR_clear_error();
	BIO_free(in);
	if (taken && ERR_GET_LIB(last) == ERR_LIB_PEM &&
	    ERR_GET_REASON(last) == PEM_R_NO_START_LINE)
		return all;
	sk_X509_pop_free(all, X509_free);
	return NULL;
}

void text_of_name(const X509_NAME *name, char ret_text[NAME_TEXT_BYTES])
{
	BIO *out = BIO_new(BIO_s_mem());
	int size = 0;

	if (out != NULL) {
		X509_NAME_print_ex(out, name, 0,
				   (XN_FLAG_ONELINE & ~(unsigned long)ASN1_STRFLGS_ESC_QUOTE) |
					   ASN1_STRFLGS_ESC_CTRL | ASN1_STRFLGS_ESC_MSB);
		size = BIO_read(out, ret_text, NAME_TEXT_BYTES - 1);
	}
	ret_text[size > 0 ? size : 0] = '\0';
	BIO_free(out);
	if (size <= 0)
		snprintf(ret_text, NAME_TEXT_BYTES, "without a name");
}

/* Whether a name can stand in a line of an ACL, and in a log. */
static bool name_is_plain(struct bytes name)
{
	if (name.size == 0 || name.size > CERTIFICATE_NAME_MAX_BYTES ||
	    name.data[name.size - 1] == '*')
		return false;
	for (size_t i = 0; i < name.size; i++) {
		if (name.data[i] <= ' ' || name.data[i] > '~')
			return false;
	}
	return true;
}

bool name_at(const GENERAL_NAMES *names, int kind, int n, struct bytes *ret_name)
{
	for (int i = 0; i < sk_GENERAL_NAME_num(names); i++) {
		const GENERAL_NAME *one = sk_GENERAL_NAME_value(names, i);

		if (one->type != kind || n-- > 0)
			continue;
		/* URI and DNS names are both IA5 strings. */
		*ret_name = (struct bytes){ASN1_STRING_get0_data(one->d.ia5),
					   (size_t)ASN1_STRING_length(one->d.ia5)};
		return true;
	}
	return false;
}

GENERAL_NAMES *names_of(const X509 *certificate)
{
	return X509_get_ext_d2i(certificate, NID_subject_alt_name, NULL, NULL);
}

static bool begins_with(struct bytes name, const char *start)
{
	return name.size >= strlen(start) &&
	       strncasecmp((const char *)name.data, start, strlen(start)) == 0;
}

char *principal_of(const X509 *certificate, const char **ret_why)
{
	GENERAL_NAMES *names = names_of(certificate);
	char *principal = NULL;
	struct bytes name;

	if (name_at(names, GEN_URI, 0, &name)) {
		if (!name_is_plain(name) || !isalpha(name.data[0]))
			*ret_why = "has a URI name that is too long or has unusual characters";
		else if (begins_with(name, "uid:") || begins_with(name, "dns:"))
			*ret_why = "has a URI name that belongs to another kind of principal";
		else
			principal = mem_format("%.*s", (int)name.size, (const char *)name.data);
	} else if (name_at(names, GEN_DNS, 0, &name)) {
		if (!name_is_plain(name))
			*ret_why = "has a DNS name that is too long or has unusual characters";
		else
			principal = mem_format("dns:%.*s", (int)name.size, (const char *)name.data);
	} else {
		*ret_why = "has neither a URI name nor a DNS name";
	}
	GENERAL_NAMES_free(names);
	return principal;
}

void text_of_certificate(const X509 *certificate, char ret_text[NAME_TEXT_BYTES])
{
	const char *why;
	char *principal = principal_of(certificate, &why);

	if (principal != NULL)
		snprintf(ret_text, NAME_TEXT_BYTES, "%s", principal);
	else
		text_of_name(X509_get_subject_name(certificate), ret_text);
	free(principal);
}

int64_t first_end_unix_s(const STACK_OF(X509) * chain)
{
	int64_t first = INT64_MAX;

	for (int i = 0; i < sk_X509_num(chain); i++) {
		int64_t end = unix_s_of(X509_get0_notAfter(sk_X509_value(chain, i)));

		first = end < first ? end : first;
	}
	return first;
}
