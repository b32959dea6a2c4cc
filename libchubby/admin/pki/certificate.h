/*
 * Makes, reads and checks keys and certificates in memory. They use ECDSA P-256 and SHA-256.
 */
#ifndef CHUBBY_PKI_CERTIFICATE_H
#define CHUBBY_PKI_CERTIFICATE_H

#include <openssl/evp.h>
#include <openssl/x509v3.h>
#include <stdbool.h>
#include <stddef.h>

#include "base/bytes.h"

struct certificate {
	X509 *x509;            /* owned */
	EVP_PKEY *key;         /* owned; NULL: it is not known here */
	STACK_OF(X509) * more; /* owned; NULL or certificates that stand behind the first */
};

/* The uses that a certificate allows. */
enum certificate_use { CERTIFICATE_SIGNS, CERTIFICATE_DIALS, CERTIFICATE_SERVES_AND_DIALS };

struct certificate_plan {
	enum certificate_use use;
	const char *cell, *name; /* its subject, for people to read */
	const GENERAL_NAMES *names;
	int days;
};

/* Makes a new key and its certificate, signed by `by`, or by itself if that is NULL. False: OpenSSL
 * cannot; certificate_trouble() says why. */
bool certificate_make(const struct certificate_plan *p, const struct certificate *by,
		      struct certificate *ret_made);
void certificate_release(struct certificate *c);

/* "PLACE: WHAT", and what OpenSSL has to say about it last: a sentence that the caller frees. */
char *certificate_trouble(const char *place, const char *what);

/* PEM, one or several certificates. False if there is none, or one cannot be read. */
bool certificate_read(struct bytes pem, struct certificate *ret_certificate);
/* Its key, from PEM without a password. False if there is none, or it belongs to another. */
bool certificate_read_key(struct certificate *c, struct bytes pem);
/* The caller frees them with BIO_free(), which wipes what they hold. NULL: OpenSSL cannot;
 * certificate_trouble() says why. */
BIO *certificate_write(const struct certificate *c);
BIO *certificate_write_key(const struct certificate *c);
/* Borrows the bytes; there are none if `b` is NULL. */
struct bytes certificate_bytes(BIO *b);

/* Whether `by` signed it, or one of the certificates behind `by`. */
bool certificate_signed_by(const struct certificate *c, const struct certificate *by);
bool certificate_expired(const struct certificate *c);
/* Copies the subject's common name; false if there is none, or it is too long. */
bool certificate_common_name(const struct certificate *c, char *text, size_t size_bytes);
/* Copies the first URI name; false if there is none, or it is too long. */
bool certificate_uri(const struct certificate *c, char *text, size_t size_bytes);
int64_t certificate_until_unix_ms(const struct certificate *c);
/* Returns the number of whole days for which it was issued. */
int certificate_days(const struct certificate *c);

/* Adds a name. An address is one of IPv4 or IPv6 in digits. */
bool names_add_uri(GENERAL_NAMES *names, const char *uri);
bool names_add_host(GENERAL_NAMES *names, const char *host, bool is_address);

#endif
