#include "tls/tls.h"

#include <string.h>

/* "... fatal error SSL_ERROR_SSL: error:0A00010B:SSL routines::wrong version number." */
const char *tls_plain_reason(const char *message)
{
	static const struct {
		const char *openssl, *reason;
	} table[] = {
		{"wrong version number", "it does not speak TLS"},
		{"http request", "it does not speak TLS"},
		{"packet length too long", "it does not speak TLS"},
		{"unsupported protocol", "its TLS version is too old"},
		{"version too low", "its TLS version is too old"},
		{"peer did not return a certificate", "it presented no certificate"},
		{"no shared cipher", "it supports none of the permitted ciphers"},
		{"alert unknown ca", "it does not trust the CA of this replica's certificate"},
		{"alert certificate expired",
		 "it reports that this replica's certificate has expired"},
		{"alert bad certificate", "it does not accept this replica's certificate"},
		{"alert certificate unknown", "it does not accept this replica's certificate"},
	};

	for (size_t i = 0; i < sizeof(table) / sizeof(table[0]); i++) {
		if (strstr(message, table[i].openssl) != NULL)
			return table[i].reason;
	}
	return NULL;
}
