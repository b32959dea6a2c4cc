/* The hash of SASL DIGEST-MD5, in the only layer of the daemon that uses OpenSSL. */
#ifndef CHUBBY_TLS_MD5_H
#define CHUBBY_TLS_MD5_H

#include "base/bytes.h"

#define TLS_MD5_BYTES 16

/* Returns false if OpenSSL's configuration forbids MD5, as in FIPS mode. */
bool tls_has_md5(void);
/* Without MD5 the result is random, so that no password matches. */
void tls_md5(struct bytes input, uint8_t ret_hash[TLS_MD5_BYTES]);

#endif
