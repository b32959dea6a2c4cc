#include "base/os/directory.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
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

bool directory_sync_of(const char *file)
{
	char *directory = mem_strdup(file), *slash = strrchr(directory, '/');
	bool synced;
	int code;

	if (slash != NULL)
		slash[slash == directory ? 1 : 0] = '\0';
	synced = directory_sync(slash != NULL ? directory : ".");
	code = errno;
	free(directory);
	errno = code;
	return synced;
}
