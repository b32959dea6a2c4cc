/* Locks FILE.fence, and compares and records the token and the name of the lock. */
#include "file_fence/file_fence.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <poll.h>
#include <stdio.h>
#include <string.h>
#include <sys/file.h>
#include <sys/vfs.h>
#include <unistd.h>

#include "base/check.h"
#include "base/clock.h"
#include "base/os/directory.h"
#include "base/time.h"
#include "base/units.h"

#define POLL_MS 2

/* ---- errors --------------------------------------------------------------------------------- */

enum error file_fence_fail(struct file_fence *f, enum error e, const char *format, ...)
{
	va_list arguments;

	free(f->trouble);
	va_start(arguments, format);
	f->trouble = mem_vformat(format, arguments);
	va_end(arguments);
	return e;
}

static enum error error_of_errno(int number)
{
	switch (number) {
	case EACCES:
	case EPERM:
	case EROFS:
		return ERROR_PERMISSION_DENIED;
	case ENOSPC:
	case EDQUOT:
		return ERROR_STORAGE_FULL;
	case EMFILE:
	case ENFILE:
	case ENOMEM:
		return ERROR_RESOURCE_EXHAUSTED;
	default:
		return ERROR_STORAGE_IO;
	}
}

enum error file_fence_fail_errno(struct file_fence *f, const char *path, const char *what)
{
	const int number = errno;

	return file_fence_fail(f, error_of_errno(number), "%s: cannot %s: %s", path, what,
			       strerror(number));
}

/* ---- the name of the lock ------------------------------------------------------------------- */

bool fence_name_is_valid(const char *name)
{
	struct bytes cell, inner;
	const char *why;

	return path_parse(bytes_of_text(name), &cell, &inner, &why) == ERROR_OK;
}

bool fence_names_match(const char *a, const char *b)
{
	const struct bytes local = bytes_of_text("local");
	struct bytes cell_a, cell_b, inner_a, inner_b;
	const char *why;

	return path_parse(bytes_of_text(a), &cell_a, &inner_a, &why) == ERROR_OK &&
	       path_parse(bytes_of_text(b), &cell_b, &inner_b, &why) == ERROR_OK &&
	       bytes_equal(inner_a, inner_b) &&
	       (bytes_equal(cell_a, cell_b) || bytes_equal(cell_a, local) ||
		bytes_equal(cell_b, local));
}

/* The name stays empty if there is none, or if its writer did not get as far as the newline. */
static enum error name_read(struct file_fence *f)
{
	const int fd = open(f->name_path, O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC);
	enum error e = ERROR_OK;
	ssize_t size;
	char *end;

	f->guard[0] = '\0';
	if (fd < 0)
		return errno == ENOENT || errno == ENAMETOOLONG
			       ? ERROR_OK
			       : file_fence_fail_errno(f, f->name_path, "open");
	size = read(fd, f->guard, sizeof(f->guard));
	if (size < 0)
		e = file_fence_fail_errno(f, f->name_path, "read");
	close(fd);
	if (size < 0)
		return e;
	end = memchr(f->guard, '\n', (size_t)size);
	*(end != NULL ? end : f->guard) = '\0';
	if (end == NULL || (strlen(f->guard) + 1 == (size_t)size && fence_name_is_valid(f->guard)))
		return ERROR_OK;
	return file_fence_fail(
		f, ERROR_STORAGE_CORRUPT,
		"%s holds no name of a lock: it is damaged, or belongs to another program",
		f->name_path);
}

static enum error name_write(struct file_fence *f, const char *name)
{
	bool is_written;
	int fd;

	(void)unlink(f->name_path);
	fd = open(f->name_path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0644);
	/* A reader need not be able to make files here. It leaves the name to the next writer. */
	if (fd < 0)
		return errno == EACCES || errno == EROFS || errno == ENAMETOOLONG
			       ? ERROR_OK
			       : file_fence_fail_errno(f, f->name_path, "write");
	/* Everybody who passes the fence must read the name, whatever the umask is. */
	(void)fchmod(fd, 0644);
	is_written = dprintf(fd, "%s\n", name) > 0 && fsync(fd) == 0;
	if (close(fd) == 0 && is_written && directory_sync(f->directory))
		return ERROR_OK;
	return file_fence_fail_errno(f, f->name_path, "write");
}

/* ---- the token ------------------------------------------------------------------------------ */

static enum error token_read(struct file_fence *f)
{
	char text[FENCE_TOKEN_DIGITS + 3] = "";
	const ssize_t size = pread(f->fd, text, FENCE_TOKEN_DIGITS + 2, 0);
	const bool is_whole = size == FENCE_TOKEN_DIGITS + 1 && text[FENCE_TOKEN_DIGITS] == '\n';

	if (size < 0)
		return file_fence_fail_errno(f, f->fence_path, "read");
	text[FENCE_TOKEN_DIGITS] = '\0';
	f->seen = 0;
	if (size == 0 ||
	    (is_whole && strlen(text) == FENCE_TOKEN_DIGITS && number_parse(text, &f->seen)))
		return ERROR_OK;
	return file_fence_fail(f, ERROR_STORAGE_CORRUPT,
			       "%s holds no token: it is damaged, or belongs to another program",
			       f->fence_path);
}

static enum error token_write(struct file_fence *f, uint64_t token)
{
	char text[FENCE_TOKEN_DIGITS + 2];

	/* The directory entry of a new fence is on the disk before it has a token. */
	if (f->seen == 0 && !directory_sync(f->directory))
		return file_fence_fail_errno(f, f->fence_path, "write");
	(void)snprintf(text, sizeof(text), "%0*" PRIu64 "\n", FENCE_TOKEN_DIGITS, token);
	errno = ENOSPC; /* A short write does not set errno. */
	if (pwrite(f->fd, text, FENCE_TOKEN_DIGITS + 1, 0) != FENCE_TOKEN_DIGITS + 1 ||
	    fdatasync(f->fd) != 0)
		return file_fence_fail_errno(f, f->fence_path, "write");
	f->seen = token;
	return ERROR_OK;
}

/* ---- the fence ------------------------------------------------------------------------------ */

/* The steps for network file systems do no harm elsewhere, so they are taken in case of doubt. */
static bool is_on_network(const char *directory)
{
	/* NFS, SMB 1 and 2, Ceph, Lustre, GPFS, 9P and FUSE. */
	static const uint32_t types[] = {0x6969,     0xff534d42, 0xfe534d42, 0x00c36400,
					 0x0bd00bd0, 0x47504653, 0x01021997, 0x65735546};
	struct statfs system;

	if (statfs(directory, &system) != 0)
		return true;
	for (size_t i = 0; i < sizeof(types) / sizeof(types[0]); i++) {
		if ((uint32_t)system.f_type == types[i])
			return true;
	}
	return false;
}

/* No file may get the number of a closed standard stream, because any thread's message would then
 * overwrite it. Reads and writes fail on the placeholder, as they did on the closed descriptor. */
static void standard_descriptors_occupy(void)
{
	for (int number = 0; number <= STDERR_FILENO; number++) {
		const int fd = fcntl(number, F_GETFD) < 0 ? open("/", O_PATH | O_CLOEXEC) : -1;

		if (fd > STDERR_FILENO)
			close(fd);
	}
}

enum error file_fence_init(struct file_fence *f, const char *path)
{
	struct stat there;

	*f = (struct file_fence){.path = path,
				 .directory = directory_of(path),
				 .fence_path = mem_format("%s.fence", path),
				 .name_path = mem_format("%s" FENCE_NAME_SUFFIX, path),
				 .fd = -1};
	if (path[0] == '\0')
		return file_fence_fail(f, ERROR_INVALID_ARGUMENT, "the name of the file is empty");
	/* A symbolic link would give the file a second name, with a second fence. */
	if (lstat(path, &there) == 0 && !S_ISREG(there.st_mode))
		return file_fence_fail(f, ERROR_WRONG_KIND,
				       "%s is a link or no ordinary file, and cannot have a fence",
				       path);
	standard_descriptors_occupy();
	f->is_network = is_on_network(f->directory);
	return ERROR_OK;
}

void file_fence_release(struct file_fence *f)
{
	file_fence_unlock(f);
	free(f->directory);
	free(f->fence_path);
	free(f->name_path);
	free(f->trouble);
}

static enum error lock_await(struct file_fence *f, int64_t wait_ms)
{
	const int64_t until_ns = wait_ms == -1 || wait_ms > DURATION_MAX_MS
					 ? TIME_NEVER
					 : clock_now_ns() + time_later(wait_ms, 0) * NS_PER_MS;

	while (flock(f->fd, LOCK_EX | LOCK_NB) != 0) {
		if (errno != EWOULDBLOCK && errno != EINTR)
			return file_fence_fail_errno(f, f->fence_path, "lock");
		if (clock_now_ns() >= until_ns)
			return file_fence_fail(
				f, wait_ms > 0 ? ERROR_DEADLINE_EXCEEDED : ERROR_BUSY,
				"%s is still locked by another process, which may be suspended",
				f->fence_path);
		poll(NULL, 0, POLL_MS);
	}
	return ERROR_OK;
}

/* NFS refreshes the locked file, but would go on using its cached answer to which file has the name
 * FILE. Opening the directory makes it check that with the server. Linux skips that check for a
 * path that ends with "/.", but never for "." alone. */
static void names_refresh(const struct file_fence *f)
{
	const int place = open(f->directory, O_PATH | O_DIRECTORY | O_CLOEXEC);
	const int fd = place >= 0 ? openat(place, ".", O_RDONLY | O_DIRECTORY | O_CLOEXEC) : -1;

	if (fd >= 0)
		close(fd);
	if (place >= 0)
		close(place);
}

enum error file_fence_lock(struct file_fence *f, int64_t wait_ms)
{
	enum error e;

	CHECK(f->fd < 0);
	f->fd = open(f->fence_path, O_RDWR | O_CREAT | O_NOFOLLOW | O_CLOEXEC, 0666);
	if (f->fd < 0)
		return file_fence_fail_errno(f, f->fence_path, "open");
	e = lock_await(f, wait_ms);
	if (e == ERROR_OK)
		e = token_read(f);
	if (e != ERROR_OK)
		return e;
	if (f->is_network)
		names_refresh(f);
	/* Deleting the token asks for a new fence, perhaps for a new cell. */
	if (f->seen == 0)
		(void)unlink(f->name_path);
	return name_read(f);
}

enum error file_fence_raise(struct file_fence *f, struct fence_hold hold)
{
	enum error e = ERROR_OK;

	if (hold.name != NULL && f->guard[0] != '\0' && !fence_names_match(f->guard, hold.name))
		return file_fence_fail(f, ERROR_INVALID_ARGUMENT,
				       "%s is guarded by the lock %s, not by %s: use that lock, or "
				       "delete %s when none of its holders is left",
				       f->path, f->guard, hold.name, f->name_path);
	if (hold.token < f->seen)
		return file_fence_fail(f, ERROR_LOCK_LOST,
				       "fencing token %" PRIu64 " is too old: %s has seen %" PRIu64,
				       hold.token, f->fence_path, f->seen);
	if (hold.name != NULL && f->guard[0] == '\0')
		e = name_write(f, hold.name);
	if (e != ERROR_OK || hold.token == f->seen)
		return e;
	if (f->is_network)
		fence_parts_remove_older(f, hold.token);
	return token_write(f, hold.token);
}

enum error file_fence_sync(struct file_fence *f)
{
	return fdatasync(f->fd) == 0 ? ERROR_OK
				     : file_fence_fail_errno(f, f->path, "sync its fence");
}

enum error file_fence_open(struct file_fence *f, int *ret_fd)
{
	enum error e = file_fence_sync(f);
	const int fd = e == ERROR_OK ? open(f->path, O_RDONLY | O_CLOEXEC) : -1;

	if (fd >= 0) {
		*ret_fd = fd;
	} else if (e == ERROR_OK) {
		const bool is_missing = errno == ENOENT;

		e = file_fence_fail_errno(f, f->path, "read");
		e = is_missing ? ERROR_NOT_FOUND : e;
	}
	file_fence_unlock(f);
	return e;
}

void file_fence_unlock(struct file_fence *f)
{
	if (f->fd < 0)
		return;
	/* Closing is not enough, because a child that was forked meanwhile shares the lock. */
	(void)flock(f->fd, LOCK_UN);
	close(f->fd);
	f->fd = -1;
}
