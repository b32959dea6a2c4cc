#include "transport/certificate_error.h"

#include <arpa/inet.h>
#include <stdio.h>
#include <string.h>
#include <time.h>

#include "base/utf8.h"

#define NAME_BYTES 65

/* Writes a time: "2026-12-23 01:30:00 UTC". */
static void write_time(const ASN1_TIME *at, char text[NAME_BYTES])
{
	struct tm when;

	memset(&when, 0, sizeof(when));
	if (openssl.ASN1_TIME_to_tm(at, &when) != 1 ||
	    strftime(text, NAME_BYTES, "%Y-%m-%d %H:%M:%S UTC", &when) == 0)
		snprintf(text, NAME_BYTES, "an invalid date");
}

static bool write_attribute(const X509_NAME *name, int nid, char text[NAME_BYTES])
{
	const int index = openssl.X509_NAME_get_index_by_NID(name, nid, -1);
	const ASN1_STRING *value;
	int size;

	if (index < 0)
		return false;
	value = openssl.X509_NAME_ENTRY_get_data(openssl.X509_NAME_get_entry(name, index));
	size = openssl.ASN1_STRING_length(value);
	if (size <= 0)
		return false;
	snprintf(text, NAME_BYTES, "%.*s", size,
		 (const char *)openssl.ASN1_STRING_get0_data(value));
	return true;
}

/* Writes the name that people use: the common name, or else the organisation. */
static void write_name(const X509_NAME *name, char text[NAME_BYTES])
{
	if (!write_attribute(name, NID_commonName, text) &&
	    !write_attribute(name, NID_organizationName, text))
		snprintf(text, NAME_BYTES, "one without a name");
	/* Any server can show any certificate, and this text goes to people's terminals. */
	text[utf8_make_printable(text, strlen(text))] = '\0';
}

/* Writes a DNS name or an address; other names say nothing about a host. */
static bool write_host(const GENERAL_NAME *name, char text[NAME_BYTES])
{
	const ASN1_STRING *value;
	const unsigned char *data;
	int size;

	if (name->type != GEN_DNS && name->type != GEN_IPADD)
		return false;
	value = name->type == GEN_DNS ? name->d.dNSName : name->d.iPAddress;
	data = openssl.ASN1_STRING_get0_data(value);
	size = openssl.ASN1_STRING_length(value);
	if (name->type == GEN_IPADD)
		return (size == 4 || size == 16) &&
		       inet_ntop(size == 4 ? AF_INET : AF_INET6, data, text, NAME_BYTES) != NULL;
	for (int i = 0; i < size; i++) {
		if (data[i] <= ' ' || data[i] >= 127)
			return false;
	}
	snprintf(text, NAME_BYTES, "%.*s", size, (const char *)data);
	return size > 0;
}

static void write_hosts(const X509 *c, const char *host, char text[VERDICT_BYTES])
{
	GENERAL_NAMES *names = openssl.X509_get_ext_d2i(c, NID_subject_alt_name, NULL, NULL);
	const OPENSSL_STACK *stack = (const OPENSSL_STACK *)names;
	int count = names != NULL ? openssl.OPENSSL_sk_num(stack) : 0;
	size_t used = (size_t)snprintf(text, VERDICT_BYTES, "its certificate is not for %.64s",
				       host);
	char name[NAME_BYTES];
	bool first = true;

	for (int i = 0; i < count && used < VERDICT_BYTES; i++) {
		if (!write_host(openssl.OPENSSL_sk_value(stack, i), name))
			continue;
		used += (size_t)snprintf(text + used, VERDICT_BYTES - used, "%s%s",
					 first ? " but for " : ", ", name);
		first = false;
	}
	if (first && used < VERDICT_BYTES)
		snprintf(text + used, VERDICT_BYTES - used, ": it contains no host name");
	openssl.GENERAL_NAMES_free(names);
}

void certificate_error_write(X509_STORE_CTX *refused, const char *host, const char *directory,
			     char text[VERDICT_BYTES])
{
	const X509 *c = openssl.X509_STORE_CTX_get_current_cert(refused);
	int error = openssl.X509_STORE_CTX_get_error(refused);
	const char *whose = openssl.X509_STORE_CTX_get_error_depth(refused) == 0
				    ? "its certificate"
				    : "the certificate of its authority";
	char detail[NAME_BYTES] = "";

	switch (c != NULL ? error : X509_V_ERR_UNSPECIFIED) {
	case X509_V_ERR_CERT_HAS_EXPIRED:
		write_time(openssl.X509_get0_notAfter(c), detail);
		snprintf(text, VERDICT_BYTES, "%s expired on %s", whose, detail);
		return;
	case X509_V_ERR_CERT_NOT_YET_VALID:
		write_time(openssl.X509_get0_notBefore(c), detail);
		snprintf(text, VERDICT_BYTES, "%s is not valid before %s: check the clocks", whose,
			 detail);
		return;
	case X509_V_ERR_UNABLE_TO_GET_ISSUER_CERT:
	case X509_V_ERR_UNABLE_TO_GET_ISSUER_CERT_LOCALLY:
	case X509_V_ERR_UNABLE_TO_VERIFY_LEAF_SIGNATURE:
	case X509_V_ERR_DEPTH_ZERO_SELF_SIGNED_CERT:
	case X509_V_ERR_SELF_SIGNED_CERT_IN_CHAIN:
	case X509_V_ERR_CERT_SIGNATURE_FAILURE:
		write_name(openssl.X509_get_issuer_name(c), detail);
		snprintf(text, VERDICT_BYTES,
			 "its certificate is from an authority that is not in %.110s/ca.crt: %s",
			 directory, detail);
		return;
	case X509_V_ERR_HOSTNAME_MISMATCH:
	case X509_V_ERR_IP_ADDRESS_MISMATCH:
		write_hosts(c, host, text);
		return;
	case X509_V_ERR_INVALID_PURPOSE:
		snprintf(text, VERDICT_BYTES, "its certificate is not valid for a server");
		return;
	default:
		snprintf(text, VERDICT_BYTES, "%s is refused: %s", whose,
			 openssl.X509_verify_cert_error_string(error));
	}
}
