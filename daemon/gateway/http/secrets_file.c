#include "gateway/http/secrets_file.h"

#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/check.h"
#include "support/log.h"

/* Returns 0, or an errno. A pipe is refused, because it would seem empty at the next reload. */
static int contents_read(const char *path, uint8_t *room, size_t *size)
{
	const int fd = open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK);
	struct stat s;
	int code = 0;

	if (fd < 0)
		return errno;
	if (fstat(fd, &s) != 0 || !S_ISREG(s.st_mode))
		code = ESPIPE;
	for (ssize_t n = 1; code == 0 && n > 0 && *size <= HTTP_SECRETS_MAX_BYTES;) {
		n = read(fd, room + *size, HTTP_SECRETS_MAX_BYTES + 1 - *size);
		if (n < 0)
			code = errno;
		else
			*size += (size_t)n;
	}
	close(fd);
	return code;
}

/* Yields neither secrets nor a message if nothing has changed. */
static char *change_read(struct secrets_file *f, struct http_secrets **ret_secrets)
{
	uint8_t *text = mem_alloc(HTTP_SECRETS_MAX_BYTES + 1);
	size_t size = 0;
	const int code = contents_read(f->path, text, &size);
	const uint64_t state = code != 0 ? (uint64_t)code : bytes_hash((struct bytes){text, size});
	char *cause = NULL, *trouble = NULL;

	if (state != f->last_state && code != 0)
		cause = mem_strdup(code == ESPIPE ? "it must be a regular file" : strerror(code));
	else if (state != f->last_state)
		cause = http_secrets_parse((struct bytes){text, size}, ret_secrets);
	if (state != f->last_state)
		f->has_failed = cause != NULL;
	f->last_state = state;
	if (cause != NULL)
		trouble = mem_format("http-secrets %s: %s", f->path, cause);
	explicit_bzero(text, size);
	free(text);
	free(cause);
	return trouble;
}

char *secrets_file_read(struct secrets_file *f, struct http_secrets **ret_secrets)
{
	struct http_secrets *secrets = NULL;
	char *trouble = change_read(f, &secrets);

	if (trouble != NULL)
		return trouble;
	if (secrets != NULL && secrets->count > 0) {
		*ret_secrets = secrets;
		return NULL;
	}
	http_secrets_free(secrets);
	return mem_format("http-secrets %s has no secrets: add a line NAME DIRECTORY SECRET",
			  f->path);
}

struct http_secrets *secrets_file_reload(struct secrets_file *f)
{
	struct http_secrets *secrets = NULL;
	char *trouble = change_read(f, &secrets);

	if (trouble != NULL)
		log_error("the HTTP secrets stay as they were: %s", trouble);
	free(trouble);
	return secrets;
}
