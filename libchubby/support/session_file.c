/*
 * Creates and removes one session file.
 */
#include "support/session_file.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <unistd.h>

#include "base/check.h"
#include "base/clock.h"

#define BOOT_ID_PATH "/proc/sys/kernel/random/boot_id"
#define BOOT_ID_BYTES 36
/* Daemons and shell scripts redirect low descriptors without checking whether they are in use. */
#define PREFERRED_DESCRIPTOR 40

static bool boot_id_read(char ret_id[BOOT_ID_BYTES])
{
	const int fd = open(BOOT_ID_PATH, O_RDONLY | O_CLOEXEC);
	bool is_read;

	if (fd < 0)
		return false;
	is_read = read(fd, ret_id, BOOT_ID_BYTES) == BOOT_ID_BYTES;
	close(fd);
	errno = ENODATA;
	return is_read;
}

/* Protects the open file against a program that closes or replaces descriptors. */
static bool pin(struct session_file *f, bool is_inherited)
{
	const int fd = fcntl(f->fd, is_inherited ? F_DUPFD : F_DUPFD_CLOEXEC, PREFERRED_DESCRIPTOR);

	if (fd < 0) {
		errno = EMFILE; /* a very low limit is reported as EINVAL */
		return false;
	}
	close(f->fd);
	f->fd = fd;
	/* On most file systems a mapping keeps the file open too, and forks inherit it. */
	f->mapping = mmap(NULL, 1, PROT_NONE, MAP_SHARED, fd, 0);
	return true;
}

static const char *fill(struct session_file *f, const char boot_id[BOOT_ID_BYTES],
			bool is_inherited, int64_t until_ns)
{
	char line[BOOT_ID_BYTES + 64];
	int size;

	if (fstat(f->fd, &f->identity) != 0 || fchmod(f->fd, 0600) != 0 || !pin(f, is_inherited))
		return "prepare a file";
	if (clock_now_ns() >= until_ns) { /* F2 */
		errno = ETIME;
		return "create a file in time";
	}
	size = snprintf(line, sizeof(line), "%.*s %ju %ju\n", BOOT_ID_BYTES, boot_id,
			(uintmax_t)f->identity.st_dev, (uintmax_t)f->identity.st_ino);
	errno = ENOSPC; /* a short write does not set it */
	return write(f->fd, line, (size_t)size) == size ? NULL : "write to a file";
}

const char *session_file_create(const char *directory, const char *name, bool is_inherited,
				int64_t until_ns, struct session_file *ret_file)
{
	struct session_file f = {.mapping = MAP_FAILED};
	char boot_id[BOOT_ID_BYTES], *absolute;
	const char *step;
	int error;

	if (!boot_id_read(boot_id))
		return "read " BOOT_ID_PATH;
	absolute = realpath(directory, NULL); /* the working directory may change */
	if (absolute == NULL)
		return "find the directory";
	f.path = mem_format("%s/%s", absolute, name);
	free(absolute);
	f.fd = open(f.path, O_RDWR | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
	step = f.fd < 0 ? "create a file" : fill(&f, boot_id, is_inherited, until_ns);
	error = errno;
	if (step == NULL)
		*ret_file = f;
	else if (f.fd >= 0)
		session_file_remove(&f);
	else
		free(f.path);
	errno = error;
	return step;
}

static bool is_same_file(const struct stat *a, const struct stat *b)
{
	return a->st_dev == b->st_dev && a->st_ino == b->st_ino;
}

void session_file_remove(struct session_file *f)
{
	struct stat now;
	bool is_empty;

	if (f->path == NULL)
		return;
	/* If the program has closed the descriptor, its number may now belong to another file. */
	is_empty = fstat(f->fd, &now) == 0 && is_same_file(&now, &f->identity) &&
		   (now.st_size == 0 || ftruncate(f->fd, 0) == 0);
	(void)unlink(f->path);
	free(f->path);
	f->path = NULL;
	if (!is_empty)
		return; /* F1 */
	if (f->mapping != MAP_FAILED)
		munmap(f->mapping, 1);
	close(f->fd);
}
