#include "tls/tls.h"

#include <openssl/evp.h>

#include "base/clock.h"

bool tls_has_md5(void)
{
	uint8_t hash[TLS_MD5_BYTES];

	return EVP_Digest("", 0, hash, NULL, EVP_md5(), NULL) == 1;
}

void tls_md5(struct bytes input, uint8_t ret_hash[TLS_MD5_BYTES])
{
	if (EVP_Digest(input.data, input.size, ret_hash, NULL, EVP_md5(), NULL) != 1)
		clock_random_bytes(ret_hash, TLS_MD5_BYTES);
}
