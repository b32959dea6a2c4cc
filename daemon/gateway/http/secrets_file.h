/* secrets_file: reads the file that the setting http-secrets names, and notices changes. */
#ifndef CHUBBY_GATEWAY_HTTP_SECRETS_FILE_H
#define CHUBBY_GATEWAY_HTTP_SECRETS_FILE_H

#include "gateway/http/secrets.h"

struct secrets_file {
	const char *path;    /* borrowed */
	uint64_t last_state; /* the hash of the last contents, or the last errno */
	bool has_failed;     /* In that state, the file is unreadable or invalid. */
};

/* Returns NULL, or a message that the caller frees. The file must contain a secret. */
char *secrets_file_read(struct secrets_file *f, struct http_secrets **ret_secrets);
/* Logs new errors. Returns the new secrets, or NULL if the file is unchanged or invalid. An empty
 * file revokes all secrets. */
struct http_secrets *secrets_file_reload(struct secrets_file *f);

#endif
