#include "base/os/directory.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "base/check.h"

bool directory_sync(const char *path)
{
	int fd = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	int code;

	if (fd < 0)
		return false;
	code = fsync(fd) == 0 || errno == EINVAL ? 0 : errno;
	close(fd);
	errno = code;
	return code == 0;
}

char *directory_of(const char *file)
{
	const char *slash = strrchr(file, '/');

	if (slash == NULL)
		return mem_strdup(".");
	return mem_format("%.*s", slash == file ? 1 : (int)(slash - file), file);
}

bool directory_sync_of(const char *file)
{
	char *directory = directory_of(file);
	const bool synced = directory_sync(directory);
	const int code = errno;

	free(directory);
	errno = code;
	return synced;
}

#ifndef RENAME_NOREPLACE
/* Older versions of musl have neither this function nor its flags. */
#define RENAME_NOREPLACE (1 << 0)
#define RENAME_EXCHANGE (1 << 1)
#define renameat2(...) ((int)syscall(SYS_renameat2, __VA_ARGS__))
#endif

int rename_without_replacing(const char *from, const char *to)
{
	return renameat2(AT_FDCWD, from, AT_FDCWD, to, RENAME_NOREPLACE);
}

int rename_exchanging(const char *from, const char *to)
{
	return renameat2(AT_FDCWD, from, AT_FDCWD, to, RENAME_EXCHANGE);
}
