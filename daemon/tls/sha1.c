/* The hash of ZooKeeper's passwords. It is here because only this layer knows OpenSSL. */
#include "tls/tls.h"

#include <openssl/evp.h>
#include <openssl/sha.h>
#include <string.h>

#include "base/clock.h"

void tls_sha1_text(struct bytes secret, char ret_text[TLS_SHA1_TEXT_BYTES])
{
	unsigned char hash[SHA_DIGEST_LENGTH], text[TLS_SHA1_TEXT_BYTES + 1];

	/* No password matches if OpenSSL may not use SHA-1. */
	if (EVP_Digest(secret.data, secret.size, hash, NULL, EVP_sha1(), NULL) != 1)
		clock_random_bytes(hash, sizeof(hash));
	(void)EVP_EncodeBlock(text, hash, sizeof(hash));
	memcpy(ret_text, text, TLS_SHA1_TEXT_BYTES);
}
