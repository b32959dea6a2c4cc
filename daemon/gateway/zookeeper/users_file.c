#include "gateway/zookeeper/users_file.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "support/log.h"
#include "tls/tls.h"

static char *file_parse(const char *path, struct sasl_users *ret_users)
{
	FILE *file = fopen(path, "re");
	uint8_t *text;
	char *trouble;
	size_t size;

	if (file == NULL)
		return mem_strdup(strerror(errno));
	text = mem_alloc(SASL_USERS_MAX_BYTES + 1);
	size = fread(text, 1, SASL_USERS_MAX_BYTES + 1, file);
	trouble = ferror(file) != 0 ? mem_strdup(strerror(errno))
				    : sasl_users_parse((struct bytes){text, size}, ret_users);
	free(text);
	(void)fclose(file);
	return trouble;
}

char *users_file_read(const char *path, struct sasl_users *users)
{
	struct sasl_users fresh = {0};
	char *cause, *trouble;

	if (path == NULL)
		return NULL;
	if (!tls_has_md5())
		return mem_strdup(
			"sasl-users needs MD5, which OpenSSL's configuration forbids: use "
			"client certificates instead");
	cause = file_parse(path, &fresh);
	if (cause == NULL) {
		sasl_users_release(users);
		*users = fresh;
		return NULL;
	}
	trouble = mem_format("sasl-users %s: %s", path, cause);
	free(cause);
	return trouble;
}

void users_file_reload(const char *path, struct sasl_users *users)
{
	char *trouble = users_file_read(path, users);

	if (trouble != NULL)
		log_error("the SASL users stay as they were: %s", trouble);
	else if (path != NULL)
		log_info("read the SASL users again, and found %zu", users->count);
	free(trouble);
}
