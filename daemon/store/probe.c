/*
 * Tests whether a directory takes writes. Callers are about to use something up that they get only
 * once, or want to know why SQLite could not write: SQLite says "disk I/O error" also for a full
 * quota, and for a file system that is read-only now. Others measure how long a write takes.
 */
#include "store/store_internal.h"

#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <unistd.h>

/* Blocks of 4 KiB that must fit, so that what comes after does not fail at once again. */
#define BLOCKS 1024

/* Writes and syncs the blocks; returns 0 or errno. */
static int write_blocks(int fd)
{
	static const char block[4096];

	for (int i = 0; i < BLOCKS; i++) {
		ssize_t n = write(fd, block, sizeof(block));

		/* A short write does not say why; the next one does. */
		if (n <= 0)
			return n < 0 ? errno : ENOSPC;
	}
	return fsync(fd) == 0 ? 0 : errno;
}

enum error store_probe(const char *directory, char **ret_trouble)
{
	char *path = store_path(directory, STORE_FILE_PROBE), *why;
	int fd = open(path, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
	int code = fd < 0 ? errno : 0;
	bool full;

	/* Remove the name at once, so that nothing is left if the process ends meanwhile. */
	unlink(path);
	free(path);
	if (fd >= 0) {
		code = write_blocks(fd);
		close(fd);
	}
	if (code == 0)
		return ERROR_OK;
	full = code == ENOSPC || code == EDQUOT || code == EFBIG;
	why = store_explain_errno(directory, code);
	*ret_trouble = mem_format("cannot write to %s: %s%s", directory,
				  full ? "the disk is full: " : "", why);
	free(why);
	return full ? ERROR_STORAGE_FULL : ERROR_STORAGE_IO;
}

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
