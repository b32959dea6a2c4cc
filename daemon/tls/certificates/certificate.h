/* certificate: reads what a certificate says of itself. Anybody can write one. */
#ifndef CHUBBY_TLS_CERTIFICATE_H
#define CHUBBY_TLS_CERTIFICATE_H

#include "base/bytes.h"

#include <openssl/x509v3.h>

/* The longest name that a certificate may give to its owner; longer ones are refused. */
#define CERTIFICATE_NAME_MAX_BYTES 255
#define NAME_TEXT_BYTES 320

/* "2026-12-23 00:30 UTC" */
#define TIME_TEXT_BYTES 32
void text_of_time(int64_t unix_s, char ret_text[TIME_TEXT_BYTES]);

int64_t unix_s_of(const ASN1_TIME *time);
/* When the first of them ends. */
int64_t first_end_unix_s(const STACK_OF(X509) * chain);
/* All certificates of a PEM text; NULL: one of them cannot be read. */
STACK_OF(X509) * certificates_of(struct bytes pem);
/* "CN = Example, O = …", escaped. */
void text_of_name(const X509_NAME *name, char ret_text[NAME_TEXT_BYTES]);
/* The principal, or else the name. */
void text_of_certificate(const X509 *certificate, char ret_text[NAME_TEXT_BYTES]);
#define SUBJECT_MAX_BYTES 250
/* Returns the subject as Java's X500Principal.getName() does, and so ZooKeeper. The caller frees
 * it. NULL: it cannot be read, or is too long. */
char *text_of_subject(const X509 *certificate);
GENERAL_NAMES *names_of(const X509 *certificate);
/* The n-th name of that kind; false: there are fewer. Valid as long as `names`. */
bool name_at(const GENERAL_NAMES *names, int kind, int n, struct bytes *ret_name);
/* The principal of a certificate, or NULL with the reason. The caller frees it. A URI that reads
 * like another kind of principal would let its owner pass for a user of the machine. */
char *principal_of(const X509 *certificate, const char **ret_why);

#endif
