/*
 * chubby fence read and write: the fence for a file.
 *
 * FILE.fence keeps the largest token, always as 20 digits at the same place, so that a crash does
 * not leave half of one. Its flock() makes one step of comparing the token and opening or replacing
 * FILE. The token is on the disk before FILE changes.
 *
 * The name of the lock is in a file of its own, because earlier programs refuse a FILE.fence that
 * has anything but a token. The same flock() guards it.
 */
#include "fence.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <limits.h>
#include <poll.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/atomic_file.h"
#include "base/check.h"
#include "base/os/directory.h"
#include "wire/path.h"

#define DIGITS 20
#define NAME_MAX_BYTES (sizeof("/ls/") + PATH_CELL_MAX_BYTES + PATH_INNER_MAX_BYTES)
#define POLL_MS 2
#define CHUNK_BYTES ((size_t)64 << 10)
#define JSON_CONTENTS_MAX_BYTES ((size_t)16 << 20)

static int failed(const char *path, const char *what)
{
	say("%s: cannot %s: %s", path, what, strerror(errno));
	return 1;
}

static int path_check(const char *path)
{
	struct stat there;

	if (path[0] == '\0') {
		say("the name of the file is empty");
		return EXIT_USAGE;
	}
	/* A symbolic link would give the file a second name, with a second fence. */
	if (lstat(path, &there) == 0 && !S_ISREG(there.st_mode)) {
		say("%s is a link or no ordinary file, and cannot have a fence", path);
		return 1;
	}
	return 0;
}

static int fence_lock(const struct cli *c, const char *fence, int fd)
{
	for (int64_t left_ms = timeout_ms(c); flock(fd, LOCK_EX | LOCK_NB) != 0;
	     left_ms -= POLL_MS) {
		if (errno != EWOULDBLOCK)
			return failed(fence, "lock");
		if (left_ms <= 0) {
			say("%s is still locked by another process, which may be suspended", fence);
			return error_exit_code(ERROR_BUSY);
		}
		poll(NULL, 0, POLL_MS);
	}
	return 0;
}

/* Reads the largest token; 0 if the fence is new. */
static int token_read(const char *fence, int fd, uint64_t *ret_token)
{
	char text[DIGITS + 3] = "";
	const ssize_t size = pread(fd, text, DIGITS + 2, 0);
	const bool whole = size == DIGITS + 1 && text[DIGITS] == '\n';
	uint64_t seen = 0;

	if (size < 0)
		return failed(fence, "read");
	text[DIGITS] = '\0';
	if (size > 0 && (!whole || strlen(text) != DIGITS || !number_parse(text, &seen))) {
		say("%s holds no token: it is damaged, or belongs to another program", fence);
		return 1;
	}
	*ret_token = seen;
	return 0;
}

/* The name of a new fence is on the disk before it has a token. */
static int token_write(const char *fence, int fd, uint64_t token, bool is_first)
{
	char text[DIGITS + 2];

	if (is_first && !directory_sync_of(fence))
		return failed(fence, "write");
	snprintf(text, sizeof(text), "%0*" PRIu64 "\n", DIGITS, token);
	errno = ENOSPC; /* a short write sets none */
	if (pwrite(fd, text, DIGITS + 1, 0) != DIGITS + 1 || fdatasync(fd) != 0)
		return failed(fence, "write");
	return 0;
}

/* Reads the name of the lock. It is empty if there is none, or if its writer did not get as far as
 * the newline. */
static int name_read(const char *path, char ret_name[NAME_MAX_BYTES + 1])
{
	const int fd = open(path, O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC);
	ssize_t size;
	char *end;

	ret_name[0] = '\0';
	if (fd < 0)
		return errno == ENOENT || errno == ENAMETOOLONG ? 0 : failed(path, "open");
	size = read(fd, ret_name, NAME_MAX_BYTES + 1);
	if (size < 0)
		failed(path, "read");
	close(fd);
	if (size < 0)
		return 1;
	end = memchr(ret_name, '\n', (size_t)size);
	*(end != NULL ? end : ret_name) = '\0';
	if (end == NULL || (strlen(ret_name) + 1 == (size_t)size && fence_name_is_valid(ret_name)))
		return 0;
	say("%s holds no name of a lock: it is damaged, or belongs to another program", path);
	return 1;
}

static int name_write(const char *path, const char *name)
{
	bool written;
	int fd;

	(void)unlink(path);
	fd = open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0644);
	/* A reader need not be able to make files here. It leaves the name to the next writer. */
	if (fd < 0)
		return errno == EACCES || errno == EROFS || errno == ENAMETOOLONG
			       ? 0
			       : failed(path, "write");
	/* Everybody who passes the fence must read the name, whatever the umask is. */
	(void)fchmod(fd, 0644);
	written = dprintf(fd, "%s\n", name) > 0 && fsync(fd) == 0;
	return close(fd) == 0 && written && directory_sync_of(path) ? 0 : failed(path, "write");
}

/* Chooses the token, and refuses it or makes it the largest one. The fence is locked. */
static int fence_raise(const struct fence_locks *locks, const char *file, const char *fence, int fd,
		       uint64_t *ret_token)
{
	char *name_path = mem_format("%s" FENCE_NAME_SUFFIX, file), guard[NAME_MAX_BYTES + 1] = "";
	struct fence_hold h = {0};
	uint64_t seen = 0;
	int status = token_read(fence, fd, &seen);

	/* Whoever deletes the token wants a new fence, perhaps for a new cell. */
	if (status == 0 && seen == 0)
		(void)unlink(name_path);
	if (status == 0)
		status = name_read(name_path, guard);
	if (status == 0)
		status = fence_locks_choose(locks, file, guard[0] != '\0' ? guard : NULL, &h);
	if (status == 0 && h.token < seen) {
		say("fencing token %" PRIu64 " is too old: %s has seen %" PRIu64, h.token, fence,
		    seen);
		status = EXIT_FENCED;
	}
	if (status == 0 && guard[0] == '\0' && h.name != NULL)
		status = name_write(name_path, h.name);
	if (status == 0 && h.token > seen)
		status = token_write(fence, fd, h.token, seen == 0);
	if (status == 0)
		*ret_token = h.token;
	free(name_path);
	return status;
}

/* Opens the fence. It must not get the number of a closed standard error, because a message would
 * then overwrite the token. */
static int fence_open(const char *fence)
{
	const int fd = open(fence, O_RDWR | O_CREAT | O_NOFOLLOW | O_CLOEXEC, 0666);
	int moved, error;

	if (fd < 0 || fd > STDERR_FILENO)
		return fd;
	moved = fcntl(fd, F_DUPFD_CLOEXEC, STDERR_FILENO + 1);
	error = errno;
	close(fd);
	errno = error;
	return moved;
}

/* Passes the fence. If it returns 0, nobody else passes until the caller closes *ret_fd. */
static int fence_pass(const struct cli *c, const struct fence_locks *locks, uint64_t *ret_token,
		      int *ret_fd)
{
	char *fence = mem_format("%s.fence", c->arguments[1]);
	int fd = fence_open(fence);
	int status = fd < 0 ? failed(fence, "open") : fence_lock(c, fence, fd);

	if (status == 0)
		status = fence_raise(locks, c->arguments[1], fence, fd, ret_token);
	if (status == 0)
		*ret_fd = fd;
	else if (fd >= 0)
		close(fd);
	free(fence);
	return status;
}

static json_t *result_of(const char *path, uint64_t token)
{
	return json_pack("{s:o, s:I}", "file", json_of_bytes(bytes_of_text(path)), "fencing_token",
			 (json_int_t)token);
}

/* ---- read ------------------------------------------------------------------------------------ */

static int contents_print(const char *path, FILE *f)
{
	uint8_t chunk[CHUNK_BYTES];
	size_t size;

	while ((size = fread(chunk, 1, sizeof(chunk), f)) > 0) {
		if (fwrite(chunk, 1, size, stdout) != size)
			return output_failed();
	}
	return ferror(f) ? failed(path, "read") : 0;
}

static int contents_print_json(const char *path, FILE *f, uint64_t token)
{
	uint8_t *data = mem_alloc(JSON_CONTENTS_MAX_BYTES + 1);
	const size_t size = fread(data, 1, JSON_CONTENTS_MAX_BYTES + 1, f);
	int status = 1;

	if (ferror(f)) {
		status = failed(path, "read");
	} else if (size > JSON_CONTENTS_MAX_BYTES) {
		say("%s has more than %zu MiB: read it without --json", path,
		    JSON_CONTENTS_MAX_BYTES >> 20);
	} else {
		json_t *result = result_of(path, token);

		json_set_exact(result, "contents", (struct bytes){data, size});
		status = print_json(result);
	}
	free(data);
	return status;
}

static int file_read(const struct cli *c, const struct fence_locks *locks)
{
	const char *path = c->arguments[1];
	uint64_t token = 0;
	int fence = -1, status = path_check(path);
	FILE *f;

	if (status == 0)
		status = fence_pass(c, locks, &token, &fence);
	if (status != 0)
		return status;
	/* An earlier process may have written this token, and ended before it was on the disk. */
	if (fdatasync(fence) != 0) {
		status = failed(path, "sync its fence");
		close(fence);
		return status;
	}
	f = fopen(path, "re");
	if (f == NULL) {
		status = errno == ENOENT ? error_exit_code(ERROR_NOT_FOUND) : 1;
		failed(path, "read");
	}
	/* Writers replace the file, so what is open stays as it is. A slow reader blocks nobody. */
	close(fence);
	if (f == NULL)
		return status;
	status = c->json ? contents_print_json(path, f, token) : contents_print(path, f);
	fclose(f);
	return status;
}

/* ---- write ----------------------------------------------------------------------------------- */

/* Gives the new file the mode of the old one, and its owner and group where that is allowed. */
static bool mode_keep(const struct atomic_file *f)
{
	const mode_t mask = umask(0);
	struct stat old;

	umask(mask);
	if (stat(f->path, &old) != 0)
		return errno == ENOENT && fchmod(f->fd, 0666 & ~mask) == 0;
	/* The rights of the old group must not go to another group. */
	if (fchown(f->fd, old.st_uid, old.st_gid) != 0 && fchown(f->fd, (uid_t)-1, old.st_gid) != 0)
		old.st_mode &= ~(mode_t)S_IRWXG;
	return fchmod(f->fd, old.st_mode & 0777) == 0;
}

static int input_take(struct atomic_file *f)
{
	uint8_t chunk[CHUNK_BYTES];
	size_t size;

	while ((size = fread(chunk, 1, sizeof(chunk), stdin)) > 0) {
		if (!atomic_file_add(f, (struct bytes){.data = chunk, .size = size}))
			return 1;
	}
	return ferror(stdin) ? failed("standard input", "read") : 0;
}

/* The fence is passed before the command too, so that the command may read the file. */
static int output_take(const struct cli *c, const struct fence_locks *locks, struct atomic_file *f)
{
	uint64_t token;
	int fence = -1, status = fence_pass(c, locks, &token, &fence);

	if (status != 0)
		return status;
	if (fdatasync(fence) != 0)
		status = failed(f->path, "sync its fence");
	close(fence);
	return status != 0 ? status : fence_command_run(c, &c->arguments[2], f);
}

/* Brings the new contents to the disk, before anybody has to wait for this process. */
static int contents_take(const struct cli *c, const struct fence_locks *locks,
			 struct atomic_file *f)
{
	const int status = c->argument_count > 2 ? output_take(c, locks, f) : input_take(f);

	if (status != 0)
		return status;
	/* A signal to the process group may have ended the producer, and not have arrived here yet.
	 * This call changes nothing, but waits until the kernel has signalled the whole group. */
	(void)setpgid(INT_MAX, 1);
	return mode_keep(f) && fsync(f->fd) == 0 ? 0 : failed(f->path, "write");
}

static bool erases_data(const struct atomic_file *f)
{
	struct stat old;

	return lseek(f->fd, 0, SEEK_CUR) == 0 && stat(f->path, &old) == 0 && old.st_size > 0;
}

static int file_write(const struct cli *c, const struct fence_locks *locks)
{
	const char *path = c->arguments[1];
	uint64_t token = 0;
	int fence = -1, status = path_check(path);
	struct atomic_file f;

	if (status != 0)
		return status;
	status = atomic_file_begin(&f, path, true) ? contents_take(c, locks, &f) : 1;
	if (status == 0)
		status = fence_pass(c, locks, &token, &fence);
	if (status == 0) {
		const bool erases = erases_data(&f);

		status = atomic_file_finish(&f) ? 0 : 1;
		close(fence);
		if (status == 0 && erases)
			say("warning: %s had data and is now empty%s", path,
			    c->argument_count > 2
				    ? ", because the command printed nothing"
				    : "; `chubby fence write FILE -- COMMAND` keeps the "
				      "data if COMMAND fails");
	}
	atomic_file_release(&f);
	return status == 0 && c->json ? print_json(result_of(path, token)) : status;
}

static int with_locks(const struct cli *c, const char *token, const char *lock,
		      int (*verb)(const struct cli *c, const struct fence_locks *locks))
{
	struct fence_locks locks;
	int status = fence_locks_init(&locks, token, lock);

	if (status == 0)
		status = verb(c, &locks);
	fence_locks_release(&locks);
	return status;
}

int fence_read(const struct cli *c, const char *token, const char *lock)
{
	return with_locks(c, token, lock, file_read);
}

int fence_write(const struct cli *c, const char *token, const char *lock)
{
	return with_locks(c, token, lock, file_write);
}
