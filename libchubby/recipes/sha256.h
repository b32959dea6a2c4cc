/*
 * SHA-256 (FIPS 180-4), for numbers that programs in every language must compute alike. The library
 * loads OpenSSL only for TLS, so it cannot take the function from there. Nothing secret is hashed.
 */
#ifndef CHUBBY_RECIPES_SHA256_H
#define CHUBBY_RECIPES_SHA256_H

#include "base/bytes.h"

#define SHA256_BYTES 32

void sha256(struct bytes message, uint8_t ret_digest[SHA256_BYTES]);
/* Returns the first 8 bytes of the digest as a big-endian number. */
uint64_t sha256_prefix(struct bytes message);

#endif
