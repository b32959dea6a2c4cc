/*
 * pem: files of certificates as people make them.
 *
 * `cat one.crt two.crt` puts two lines into one where the last line of the first file has no end:
 * "-----END CERTIFICATE----------BEGIN CERTIFICATE-----". OpenSSL finds neither certificate then.
 */
#ifndef CHUBBY_BASE_PEM_H
#define CHUBBY_BASE_PEM_H

#include "base/bytes.h"

/* Returns a NUL-terminated copy of the text, which the caller frees, with a line break in each
 * such place. */
char *pem_separate(struct bytes text);

#endif
