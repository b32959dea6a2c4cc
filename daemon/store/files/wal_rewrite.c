/*
 * Writes a write-ahead log once more, byte for byte, before anything builds on it.
 *
 * After a sync that failed, the kernel still serves the data that it could not write, and takes it
 * for written: a later sync has nothing to do and succeeds. A start would read those frames, copy
 * them into the database and empty the log. If the power went before the emptied log was on the
 * disk, the disk would still have the frames before the lost ones, and SQLite would copy these over
 * the newer pages. Writing the bytes again makes the next sync a real one.
 */
#include "store/store_internal.h"

#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <unistd.h>

#define PIECE_BYTES ((size_t)256 << 10)

/* Writes `size` bytes of a file back to the place that they came from. */
static bool write_back(int fd, const uint8_t *data, size_t size, off_t offset)
{
	size_t done = 0;

	while (done < size) {
		ssize_t n = pwrite(fd, data + done, size - done, offset + (off_t)done);

		if (n < 0 && errno == EINTR)
			continue;
		if (n <= 0)
			return false;
		done += (size_t)n;
	}
	return true;
}

static bool rewrite(int fd, uint8_t *piece)
{
	off_t offset = 0;

	for (;;) {
		ssize_t n = pread(fd, piece, PIECE_BYTES, offset);

		if (n < 0 && errno == EINTR)
			continue;
		if (n < 0)
			return false;
		if (n == 0)
			return offset == 0 || fsync(fd) == 0;
		if (!write_back(fd, piece, (size_t)n, offset))
			return false;
		offset += n;
	}
}

enum error wal_rewrite(const char *path, char **ret_trouble)
{
	int fd = open(path, O_RDWR | O_CLOEXEC);
	uint8_t *piece;
	bool written;

	if (fd < 0 && errno == ENOENT)
		return ERROR_OK;
	piece = mem_alloc(PIECE_BYTES);
	written = fd >= 0 && rewrite(fd, piece);
	if (!written)
		*ret_trouble = mem_format("cannot write %s once more: %s", path, strerror(errno));
	free(piece);
	if (fd >= 0)
		close(fd);
	return written ? ERROR_OK : ERROR_STORAGE_IO;
}
