/* The temporary file that replaces a fenced file. Its name is FILE.part-RANDOM, and on a network
 * file system finally FILE.part-RANDOM.TOKEN, with a token of 20 digits. */
#include "file_fence/file_fence.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "base/check.h"
#include "base/clock.h"
#include "base/os/directory.h"
#include "base/units.h"

#define INFIX ".part-"
#define RANDOM_BYTES 6
#define CREATE_TRIES 100

static const char alphabet[] = "0123456789abcdefghijklmnopqrstuvwxyz";

static enum error write_fail(const struct fence_part *p)
{
	return file_fence_fail_errno(p->fence, p->fence->path, "write");
}

/* mkstemp() always sets the mode 0600, and only umask() could then tell the mode of a new file. */
enum error fence_part_init(struct fence_part *p, struct file_fence *f)
{
	char *random;

	*p = (struct fence_part){.fence = f, .fd = -1};
	p->plain = mem_format("%s" INFIX "%*s", f->path, RANDOM_BYTES, "");
	p->has_old = stat(f->path, &p->old) == 0;
	random = p->plain + strlen(p->plain) - RANDOM_BYTES;
	for (int tries = 0; tries < CREATE_TRIES; tries++) {
		clock_random_bytes(random, RANDOM_BYTES);
		for (size_t i = 0; i < RANDOM_BYTES; i++)
			random[i] = alphabet[(uint8_t)random[i] % (sizeof(alphabet) - 1)];
		p->fd = open(p->plain, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC,
			     p->has_old ? 0600 : 0666);
		if (p->fd >= 0 || errno != EEXIST)
			break;
	}
	if (p->fd < 0)
		return write_fail(p);
	p->path = p->plain;
	return ERROR_OK;
}

void fence_part_release(struct fence_part *p)
{
	if (p->fd >= 0)
		close(p->fd);
	if (p->path != NULL)
		(void)unlink(p->path);
	free(p->plain);
	free(p->labelled);
}

enum error fence_part_add(struct fence_part *p, struct bytes data)
{
	while (data.size > 0) {
		const ssize_t size = write(p->fd, data.data, data.size);

		if (size < 0 && errno == EINTR)
			continue;
		if (size <= 0)
			return write_fail(p);
		data.data += size;
		data.size -= (size_t)size;
	}
	return ERROR_OK;
}

/* Gives the new file the mode of the old one, and its owner and group where that is allowed. */
static bool mode_keep(struct fence_part *p)
{
	struct stat now;

	if (stat(p->fence->path, &now) == 0) {
		p->old = now;
		p->has_old = true;
	}
	if (!p->has_old)
		return true;
	/* The rights of the old group must not go to another group. */
	if (fchown(p->fd, p->old.st_uid, p->old.st_gid) != 0 &&
	    fchown(p->fd, (uid_t)-1, p->old.st_gid) != 0)
		p->old.st_mode &= ~(mode_t)S_IRWXG;
	return fchmod(p->fd, p->old.st_mode & 0777) == 0;
}

enum error fence_part_close(struct fence_part *p)
{
	const int fd = p->fd;

	if (!mode_keep(p) || fsync(fd) != 0)
		return write_fail(p);
	p->fd = -1;
	return close(fd) == 0 ? ERROR_OK : write_fail(p);
}

enum error fence_part_label(struct fence_part *p, uint64_t token)
{
	if (!p->fence->is_network)
		return ERROR_OK;
	p->labelled = mem_format("%s.%0*" PRIu64, p->plain, FENCE_TOKEN_DIGITS, token);
	/* A file whose name leaves no room for the token can still be written. */
	if (rename(p->plain, p->labelled) != 0)
		return errno == ENAMETOOLONG ? ERROR_OK : write_fail(p);
	p->path = p->labelled;
	return ERROR_OK;
}

enum error fence_part_commit(struct fence_part *p)
{
	struct file_fence *f = p->fence;

	if (rename(p->path, f->path) == 0) {
		p->path = NULL;
		return directory_sync(f->directory)
			       ? ERROR_OK
			       : file_fence_fail_errno(f, f->path, "sync its directory");
	}
	if (p->path != p->labelled || (errno != ENOENT && errno != ESTALE))
		return file_fence_fail_errno(f, f->path, "make the file");
	return file_fence_fail(f, ERROR_LOCK_LOST,
			       "fencing token %" PRIu64
			       " is too old: a later holder has removed the temporary file %s",
			       f->seen, p->path);
}

/* Returns the token in the name of a temporary file of `file`, or 0 if it has none. */
static uint64_t label_of(const char *entry, const char *file)
{
	const size_t size = strlen(file);
	uint64_t token = 0;

	if (strncmp(entry, file, size) != 0 || strncmp(entry + size, INFIX, strlen(INFIX)) != 0)
		return 0;
	entry += size + strlen(INFIX);
	entry += strspn(entry, alphabet);
	return entry[0] == '.' && strlen(entry + 1) == FENCE_TOKEN_DIGITS &&
			       number_parse(entry + 1, &token)
		       ? token
		       : 0;
}

void fence_parts_remove_older(const struct file_fence *f, uint64_t token)
{
	const char *slash = strrchr(f->path, '/');
	const char *file = slash != NULL ? slash + 1 : f->path;
	DIR *directory = opendir(f->directory);

	if (directory == NULL)
		return;
	for (const struct dirent *entry; (entry = readdir(directory)) != NULL;) {
		const uint64_t label = label_of(entry->d_name, file);

		if (label != 0 && label < token)
			(void)unlinkat(dirfd(directory), entry->d_name, 0);
	}
	closedir(directory);
}
