/* secrets: the bearer secrets of the HTTP API, from lines of the form NAME DIRECTORY SECRET. */
#ifndef CHUBBY_GATEWAY_HTTP_SECRETS_H
#define CHUBBY_GATEWAY_HTTP_SECRETS_H

#include "base/bytes.h"

#define HTTP_SECRETS_MAX_BYTES ((size_t)1 << 20)
#define HTTP_SECRET_HASH_BYTES 32

struct http_bearer {
	/* Lookups compare hashes, so that their timing does not reveal a prefix of a secret. */
	uint8_t hash[HTTP_SECRET_HASH_BYTES];
	char *name, *directory; /* owned */
	size_t line;
};

struct http_secrets {
	struct http_bearer *bearers; /* owned; sorted by hash */
	size_t count, capacity;
};

/* Returns NULL, or a message that the caller frees. The message never quotes the text. */
char *http_secrets_parse(struct bytes text, struct http_secrets **ret_secrets);
void http_secrets_free(struct http_secrets *s); /* NULL is allowed. */

/* Returns the bearer that an Authorization header identifies, or NULL. The header may be NULL. */
const struct http_bearer *http_secrets_find(const struct http_secrets *s, const char *header);
/* Returns the path to send to the cell, which the caller frees, or NULL if `path` is outside the
 * bearer's directory. */
char *http_bearer_confine(const struct http_bearer *b, struct bytes path);

#endif
