#include "admin/pki/certificate.h"

#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/rand.h>
#include <string.h>
#include <time.h>

#include "base/check.h"
#include "base/clock.h"
#include "base/formats/pem.h"

/* Certificates begin a little in the past, so that machines accept them whose clocks are behind. */
#define BACKDATED_S (-300)
#define SERIAL_BYTES 16

char *certificate_trouble(const char *place, const char *what)
{
	unsigned long code = ERR_peek_last_error();
	const char *reason = code != 0 ? ERR_reason_error_string(code) : NULL;

	ERR_clear_error();
	return reason != NULL ? mem_format("%s: %s (%s)", place, what, reason)
			      : mem_format("%s: %s", place, what);
}

void certificate_release(struct certificate *c)
{
	X509_free(c->x509);
	EVP_PKEY_free(c->key);
	sk_X509_pop_free(c->more, X509_free);
	*c = (struct certificate){NULL, NULL, NULL};
}

/* ---- making one ------------------------------------------------------------------------------ */

static bool set_serial(X509 *x)
{
	uint8_t random[SERIAL_BYTES];
	BIGNUM *n;
	bool good;

	if (RAND_bytes(random, sizeof(random)) != 1)
		return false;
	random[0] = (uint8_t)((random[0] & 0x7F) | 0x40); /* positive, and of one length */
	n = BN_bin2bn(random, sizeof(random), NULL);
	good = n != NULL && BN_to_ASN1_INTEGER(n, X509_get_serialNumber(x)) != NULL;
	BN_free(n);
	return good;
}

static bool set_subject(X509 *x, const struct certificate_plan *p)
{
	X509_NAME *n = X509_NAME_new();
	bool good = n != NULL &&
		    X509_NAME_add_entry_by_txt(n, "O", MBSTRING_ASC, (const unsigned char *)p->cell,
					       -1, -1, 0) == 1 &&
		    X509_NAME_add_entry_by_txt(n, "CN", MBSTRING_ASC,
					       (const unsigned char *)p->name, -1, -1, 0) == 1 &&
		    X509_set_subject_name(x, n) == 1;

	X509_NAME_free(n);
	return good;
}

static bool set_times(X509 *x, int days, const X509 *by)
{
	if (X509_gmtime_adj(X509_getm_notBefore(x), BACKDATED_S) == NULL ||
	    X509_time_adj_ex(X509_getm_notAfter(x), days, 0, NULL) == NULL)
		return false;
	/* A certificate must not outlive its authority: it would be refused then, which would be
	 * a surprise. */
	return ASN1_TIME_compare(X509_get0_notAfter(x), X509_get0_notAfter(by)) <= 0 ||
	       X509_set1_notAfter(x, X509_get0_notAfter(by)) == 1;
}

static bool extend(X509 *x, X509V3_CTX *context, int nid, const char *value)
{
	X509_EXTENSION *e = X509V3_EXT_conf_nid(NULL, context, nid, value);
	bool good = e != NULL && X509_add_ext(x, e, -1) == 1;

	X509_EXTENSION_free(e);
	return good;
}

static bool set_extensions(X509 *x, const struct certificate_plan *p, X509 *by)
{
	bool signs = p->use == CERTIFICATE_SIGNS;
	const char *use = p->use == CERTIFICATE_DIALS ? "clientAuth" : "serverAuth,clientAuth";
	X509V3_CTX context;

	X509V3_set_ctx(&context, by, x, NULL, NULL, 0);
	return extend(x, &context, NID_basic_constraints,
		      signs ? "critical,CA:TRUE,pathlen:0" : "critical,CA:FALSE") &&
	       extend(x, &context, NID_key_usage,
		      signs ? "critical,keyCertSign,cRLSign" : "critical,digitalSignature") &&
	       (signs || extend(x, &context, NID_ext_key_usage, use)) &&
	       extend(x, &context, NID_subject_key_identifier, "hash") &&
	       extend(x, &context, NID_authority_key_identifier, "keyid:always") &&
	       X509_add1_ext_i2d(x, NID_subject_alt_name, (void *)(uintptr_t)p->names, 0,
				 X509V3_ADD_DEFAULT) == 1;
}

bool certificate_make(const struct certificate_plan *p, const struct certificate *by,
		      struct certificate *ret_made)
{
	struct certificate c = {.x509 = X509_new(), .key = EVP_EC_gen("P-256")};
	X509 *issuer = by != NULL ? by->x509 : c.x509;

	if (c.x509 != NULL && c.key != NULL && X509_set_version(c.x509, X509_VERSION_3) == 1 &&
	    set_serial(c.x509) && set_subject(c.x509, p) &&
	    X509_set_issuer_name(c.x509, X509_get_subject_name(issuer)) == 1 &&
	    X509_set_pubkey(c.x509, c.key) == 1 && set_times(c.x509, p->days, issuer) &&
	    set_extensions(c.x509, p, issuer) &&
	    X509_sign(c.x509, by != NULL ? by->key : c.key, EVP_sha256()) > 0) {
		*ret_made = c;
		return true;
	}
	certificate_release(&c);
	return false;
}

/* ---- names ----------------------------------------------------------------------------------- */

static bool names_add(GENERAL_NAMES *names, int type, void *value)
{
	GENERAL_NAME *n = value != NULL ? GENERAL_NAME_new() : NULL;

	if (n == NULL) {
		ASN1_STRING_free(value);
		return false;
	}
	GENERAL_NAME_set0_value(n, type, value);
	if (sk_GENERAL_NAME_push(names, n) > 0)
		return true;
	GENERAL_NAME_free(n);
	return false;
}

static ASN1_IA5STRING *ia5(const char *text)
{
	ASN1_IA5STRING *s = ASN1_IA5STRING_new();

	if (s != NULL && ASN1_STRING_set(s, text, (int)strlen(text)) != 1) {
		ASN1_IA5STRING_free(s);
		return NULL;
	}
	return s;
}

bool names_add_uri(GENERAL_NAMES *names, const char *uri)
{
	return names_add(names, GEN_URI, ia5(uri));
}

bool names_add_host(GENERAL_NAMES *names, const char *host, bool is_address)
{
	return is_address ? names_add(names, GEN_IPADD, a2i_IPADDRESS(host))
			  : names_add(names, GEN_DNS, ia5(host));
}

/* Returns false if the value is empty or too long, or contains a null byte. */
static bool copy_text(const ASN1_STRING *value, char *text, size_t size_bytes)
{
	size_t size = (size_t)ASN1_STRING_length(value);

	if (size == 0 || size >= size_bytes ||
	    memchr(ASN1_STRING_get0_data(value), '\0', size) != NULL)
		return false;
	memcpy(text, ASN1_STRING_get0_data(value), size);
	text[size] = '\0';
	return true;
}

bool certificate_common_name(const struct certificate *c, char *text, size_t size_bytes)
{
	const X509_NAME *subject = X509_get_subject_name(c->x509);
	const int index = X509_NAME_get_index_by_NID(subject, NID_commonName, -1);

	return index >= 0 &&
	       copy_text(X509_NAME_ENTRY_get_data(X509_NAME_get_entry(subject, index)), text,
			 size_bytes);
}

bool certificate_uri(const struct certificate *c, char *text, size_t size_bytes)
{
	GENERAL_NAMES *names = X509_get_ext_d2i(c->x509, NID_subject_alt_name, NULL, NULL);
	bool found = false;

	for (int i = 0; i < sk_GENERAL_NAME_num(names) && !found; i++) {
		const GENERAL_NAME *n = sk_GENERAL_NAME_value(names, i);

		found = n->type == GEN_URI &&
			copy_text(n->d.uniformResourceIdentifier, text, size_bytes);
	}
	GENERAL_NAMES_free(names);
	return found;
}

/* ---- reading and writing --------------------------------------------------------------------- */

bool certificate_read(struct bytes pem, struct certificate *ret_certificate)
{
	struct certificate c = {.more = sk_X509_new_null()};
	char *separate = pem_separate(pem);
	BIO *b = BIO_new_mem_buf(separate, -1);
	bool taken = b != NULL && c.more != NULL;
	X509 *x;

	c.x509 = taken ? PEM_read_bio_X509(b, NULL, NULL, NULL) : NULL;
	while (taken && c.x509 != NULL && (x = PEM_read_bio_X509(b, NULL, NULL, NULL)) != NULL) {
		taken = sk_X509_push(c.more, x) > 0;
		if (!taken)
			X509_free(x);
	}
	BIO_free(b);
	free(separate);
	/* At the end of the file OpenSSL reports an error as well: that no further certificate
	 * begins. */
	if (taken && c.x509 != NULL &&
	    ERR_GET_REASON(ERR_peek_last_error()) == PEM_R_NO_START_LINE) {
		ERR_clear_error();
		*ret_certificate = c;
		return true;
	}
	certificate_release(&c);
	return false;
}

/* Refuses keys with a password, since no person can type it. */
static int no_password(char *text, int size, int writes, void *context)
{
	return -1;
}

bool certificate_read_key(struct certificate *c, struct bytes pem)
{
	BIO *b = BIO_new_mem_buf(pem.data, (int)pem.size);

	c->key = b != NULL ? PEM_read_bio_PrivateKey(b, NULL, no_password, NULL) : NULL;
	BIO_free(b);
	return c->key != NULL && X509_check_private_key(c->x509, c->key) == 1;
}

BIO *certificate_write(const struct certificate *c)
{
	BIO *b = BIO_new(BIO_s_mem());

	if (b != NULL && PEM_write_bio_X509(b, c->x509) == 1)
		return b;
	BIO_free(b);
	return NULL;
}

BIO *certificate_write_key(const struct certificate *c)
{
	BIO *b = BIO_new(BIO_s_mem());

	if (b != NULL && PEM_write_bio_PKCS8PrivateKey(b, c->key, NULL, NULL, 0, NULL, NULL) == 1)
		return b;
	BIO_free(b);
	return NULL;
}

struct bytes certificate_bytes(BIO *b)
{
	char *data = NULL;
	long size = b != NULL ? BIO_get_mem_data(b, &data) : 0;

	return (struct bytes){(const uint8_t *)data, (size_t)size};
}

/* ---- judging --------------------------------------------------------------------------------- */

bool certificate_signed_by(const struct certificate *c, const struct certificate *by)
{
	bool good = X509_verify(c->x509, X509_get0_pubkey(by->x509)) == 1;

	for (int i = 0; i < sk_X509_num(by->more) && !good; i++)
		good = X509_verify(c->x509, X509_get0_pubkey(sk_X509_value(by->more, i))) == 1;
	ERR_clear_error();
	return good;
}

bool certificate_expired(const struct certificate *c)
{
	return certificate_until_unix_ms(c) <= clock_wall_unix_ms();
}

int certificate_days(const struct certificate *c)
{
	int days = 0, seconds = 0;

	if (ASN1_TIME_diff(&days, &seconds, X509_get0_notBefore(c->x509),
			   X509_get0_notAfter(c->x509)) != 1)
		return 0;
	return days;
}

int64_t certificate_until_unix_ms(const struct certificate *c)
{
	struct tm tm;

	if (ASN1_TIME_to_tm(X509_get0_notAfter(c->x509), &tm) != 1)
		return 0;
	return (int64_t)timegm(&tm) * 1000;
}
