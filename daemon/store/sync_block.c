#include "store/sync_block.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <unistd.h>

#include "base/check.h"

static int open_unnamed(const char *directory)
{
	int fd = open(directory, O_WRONLY | O_TMPFILE | O_CLOEXEC, 0600);
	char *path;

	if (fd >= 0 || (errno != EOPNOTSUPP && errno != EISDIR))
		return fd;
	path = mem_format("%s/probe-sync", directory);
	fd = open(path, O_WRONLY | O_CREAT | O_NOFOLLOW | O_CLOEXEC, 0600);
	unlink(path);
	free(path);
	return fd;
}

void store_sync_block(const char *directory, int *fd)
{
	static const char block[4096] = {1}; /* some file systems do not store zeros */

	if (*fd < 0)
		*fd = open_unnamed(directory);
	if (*fd >= 0 && pwrite(*fd, block, sizeof(block), 0) > 0)
		(void)fdatasync(*fd);
}
