/*
 * What a power cut would leave of the files of one chubbyd.
 *
 * All that changes below the directory CHAOS_DISK is written down in CHAOS_JOURNAL before it is
 * done, with what stood there before; a sync strikes out what it makes durable. So the journals
 * hold, at any instant and whoever kills the process, what is written and not synced: of each file
 * in a journal named by its inode, since a file keeps its bytes when its name changes, and of the
 * names in the journal "names", which only the sync of a directory empties. What loses its last
 * name is copied to "gone-INODE" first. power.py takes any part of all that back.
 *
 * The journals outlive the process: what one life left unsynced is unsynced in the next one. They
 * lie on another disk, whose own cuts nobody plays.
 *
 * Left out are shared memory ("-shm"), which SQLite makes anew, and the files "lock" and "probe",
 * whose contents nobody reads. A sync that fails leaves unsynced what it found (test/store/disk.h
 * is harder). What is not foreseen here, a write at the file's own offset for one, ends the
 * process: a disk that does not see everything proves nothing.
 */
#include "shim.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <pthread.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/uio.h>
#include <unistd.h>

#define DESCRIPTORS 4096
#define PATH_BYTES 512
#define PIECE_BYTES 65536u
#define NAMES "names"

enum kind { WRITE = 1, SHORT, TRUNCATE, SYNCED, CREATE, RENAME, UNLINK };

/* power.py reads it. `before` and `after` bytes follow. */
struct record {
	uint64_t sequence;
	uint64_t kind;
	/* Of the write; the new size; the inode of a name; how much the last write wrote after all;
	 * the sequence up to which all is synced. */
	uint64_t offset;
	uint64_t old_size; /* of the file; the inode whose name a rename takes, or 0 */
	uint64_t before_size;
	uint64_t after_size;
};

struct descriptor {
	bool known;
	bool directory;
	int journal;
	/* When the sync that is under way began. */
	uint64_t begun_at;
	uint64_t journal_size;
};

static struct disk {
	pthread_mutex_t mutex;
	int names; /* the journal; 0: not open yet */
	struct descriptor descriptors[DESCRIPTORS];
	uint8_t piece[PIECE_BYTES]; /* memory may be what the process is short of */
} disk = {.mutex = PTHREAD_MUTEX_INITIALIZER};

static _Noreturn void give_up(const char *what, const char *path)
{
	fprintf(stderr, "chaos disk: %s: %s: %s\n", what, path, strerror(errno));
	abort();
}

/* The path below the root; "": the root itself; NULL: not ours. */
static const char *name_below(const char *path)
{
	static const char *const not_ours[] = {"lock", "probe", "ballast"};
	const char *root = getenv("CHAOS_DISK");
	size_t size = root != NULL ? strlen(root) : 0;
	const char *end;

	if (size == 0 || strncmp(path, root, size) != 0)
		return NULL;
	if (path[size] == '\0')
		return path + size;
	if (path[size] != '/')
		return NULL;
	path += size + 1;
	end = strrchr(path, '-');
	if (end != NULL && strcmp(end, "-shm") == 0)
		return NULL;
	for (size_t i = 0; i < sizeof(not_ours) / sizeof(not_ours[0]); i++)
		if (strcmp(path, not_ours[i]) == 0)
			return NULL;
	return path;
}

static int real_open(const char *path, int flags, mode_t mode)
{
	return (int)syscall(SYS_openat, AT_FDCWD, path, flags, mode);
}

static int real_close(int fd)
{
	return (int)syscall(SYS_close, fd);
}

static void journal_path(const char *name, uint64_t inode, char *ret_path)
{
	int size = inode == 0
			   ? snprintf(ret_path, PATH_BYTES, "%s/%s", getenv("CHAOS_JOURNAL"), name)
			   : snprintf(ret_path, PATH_BYTES, "%s/%s-%llu", getenv("CHAOS_JOURNAL"),
				      name, (unsigned long long)inode);

	if (size >= PATH_BYTES)
		give_up("too long a path", ret_path);
}

static int journal_open(const char *name, uint64_t inode, int flags)
{
	char path[PATH_BYTES];

	journal_path(name, inode, path);
	return real_open(path, O_CREAT | O_WRONLY | O_APPEND | O_CLOEXEC | flags, 0600);
}

/* In one call, so that a kill leaves all of it, or too few bytes to be a record. */
static void put(int journal, struct record r, const void *before, const void *after)
{
	struct iovec parts[] = {{&r, sizeof(r)},
				{(void *)(uintptr_t)before, r.before_size},
				{(void *)(uintptr_t)after, r.after_size}};

	r.sequence = __atomic_add_fetch(&shim_control()->sequence, 1, __ATOMIC_SEQ_CST);
	if (writev(journal, parts, 3) != (ssize_t)(sizeof(r) + r.before_size + r.after_size))
		give_up("cannot write a journal", getenv("CHAOS_JOURNAL"));
}

static void put_name(enum kind kind, uint64_t inode, uint64_t replaced, const char *name,
		     const char *to)
{
	put(disk.names,
	    (struct record){.kind = kind,
			    .offset = inode,
			    .old_size = replaced,
			    .before_size = strlen(name),
			    .after_size = strlen(to)},
	    name, to);
}

static struct descriptor *find(int fd)
{
	if (fd < 0 || fd >= DESCRIPTORS || !disk.descriptors[fd].known)
		return NULL;
	return &disk.descriptors[fd];
}

/* ---- names ---------------------------------------------------------------------------------- */

static bool opened(int fd, const char *name, bool created)
{
	struct descriptor d = {.known = true, .journal = -1};
	struct stat st;

	if (fd >= DESCRIPTORS || fstat(fd, &st) != 0)
		give_up("cannot follow a file", name);
	if (disk.names == 0) {
		d.journal = journal_open(NAMES, 0, 0);
		if (d.journal < 0)
			return false;
		disk.names = d.journal;
	}
	d.directory = S_ISDIR(st.st_mode);
	if (!d.directory) {
		/* A new file may have the inode of one that is gone. */
		d.journal = journal_open("file", st.st_ino, created ? O_TRUNC : 0);
		if (d.journal < 0)
			return false;
	}
	if (created)
		put_name(CREATE, st.st_ino, 0, name, "");
	disk.descriptors[fd] = d;
	return true;
}

static int open_ours(const char *path, const char *name, int flags, mode_t mode)
{
	bool there, created;
	int fd, error;

	if ((flags & O_TRUNC) != 0)
		give_up("a file that is truncated as it is opened", path);
	/* What a write replaces is read. */
	if ((flags & O_ACCMODE) == O_WRONLY)
		flags = (flags & ~O_ACCMODE) | O_RDWR;
	pthread_mutex_lock(&disk.mutex);
	there = access(path, F_OK) == 0;
	created = (flags & O_CREAT) != 0 && !there;
	fd = real_open(path, flags, mode);
	if (fd >= 0 && !opened(fd, name, created)) {
		error = errno;
		if (created)
			syscall(SYS_unlinkat, AT_FDCWD, path, 0);
		real_close(fd);
		errno = error;
		fd = -1;
	}
	pthread_mutex_unlock(&disk.mutex);
	return fd;
}

SHIM int open(const char *path, int flags, ...)
{
	const char *name = name_below(path);
	va_list arguments;
	mode_t mode = 0;

	va_start(arguments, flags);
	if ((flags & (O_CREAT | O_TMPFILE)) != 0)
		mode = va_arg(arguments, mode_t);
	va_end(arguments);
	return name == NULL ? real_open(path, flags, mode) : open_ours(path, name, flags, mode);
}

SHIM int close(int fd)
{
	struct descriptor *d;

	pthread_mutex_lock(&disk.mutex);
	d = find(fd);
	if (d != NULL) {
		if (d->journal >= 0)
			real_close(d->journal);
		*d = (struct descriptor){.known = false};
	}
	pthread_mutex_unlock(&disk.mutex);
	return real_close(fd);
}

/* What the file holds is kept, for a cut that brings the name back; false: no descriptor left. */
static bool keep(const char *path, uint64_t inode)
{
	int from = real_open(path, O_RDONLY | O_CLOEXEC, 0);
	int to = from >= 0 ? journal_open("gone", inode, O_TRUNC) : -1;
	ssize_t n = 0;

	while (to >= 0 && (n = syscall(SYS_read, from, disk.piece, PIECE_BYTES)) > 0)
		if (syscall(SYS_write, to, disk.piece, (size_t)n) != n)
			give_up("cannot keep what goes", path);
	if (n < 0)
		give_up("cannot read what goes", path);
	if (to >= 0)
		real_close(to);
	if (from >= 0)
		real_close(from);
	return to >= 0;
}

static int rename_ours(const char *from, const char *from_name, const char *to, const char *to_name)
{
	struct stat st, replaced = {0};

	if (stat(from, &st) != 0)
		return -1;
	if (stat(to, &replaced) == 0 && !keep(to, replaced.st_ino))
		return -1;
	if (syscall(SYS_renameat, AT_FDCWD, from, AT_FDCWD, to) != 0)
		return -1;
	put_name(RENAME, st.st_ino, replaced.st_ino, from_name, to_name);
	return 0;
}

SHIM int rename(const char *from, const char *to)
{
	const char *from_name = name_below(from), *to_name = name_below(to);
	int result;

	if (from_name == NULL || to_name == NULL)
		return (int)syscall(SYS_renameat, AT_FDCWD, from, AT_FDCWD, to);
	pthread_mutex_lock(&disk.mutex);
	result = rename_ours(from, from_name, to, to_name);
	pthread_mutex_unlock(&disk.mutex);
	return result;
}

static int unlink_ours(const char *path, const char *name)
{
	struct stat st;

	if (stat(path, &st) != 0 || !keep(path, st.st_ino))
		return -1;
	if (syscall(SYS_unlinkat, AT_FDCWD, path, 0) != 0)
		return -1;
	put_name(UNLINK, st.st_ino, 0, name, "");
	return 0;
}

SHIM int unlink(const char *path)
{
	const char *name = name_below(path);
	int result;

	if (name == NULL)
		return (int)syscall(SYS_unlinkat, AT_FDCWD, path, 0);
	pthread_mutex_lock(&disk.mutex);
	result = unlink_ours(path, name);
	pthread_mutex_unlock(&disk.mutex);
	return result;
}

SHIM int mkdir(const char *path, mode_t mode)
{
	if (name_below(path) != NULL && access(path, F_OK) != 0)
		give_up("a directory in the directory", path);
	return (int)syscall(SYS_mkdirat, AT_FDCWD, path, mode);
}

/* ---- bytes ---------------------------------------------------------------------------------- */

static uint64_t size_of(int fd)
{
	struct stat st;

	if (fstat(fd, &st) != 0)
		give_up("cannot tell the size", "of a file");
	return (uint64_t)st.st_size;
}

static size_t read_before(int fd, uint64_t offset, size_t size)
{
	ssize_t n = syscall(SYS_pread64, fd, disk.piece, size, offset);

	if (n < 0)
		give_up("cannot read", "what a write replaces");
	return (size_t)n;
}

static ssize_t write_piece(const struct descriptor *d, int fd, const void *data, size_t size,
			   uint64_t offset)
{
	ssize_t n;
	struct record r = {.kind = WRITE,
			   .offset = offset,
			   .old_size = size_of(fd),
			   .before_size = read_before(fd, offset, size),
			   .after_size = size};

	put(d->journal, r, disk.piece, data);
	n = syscall(SYS_pwrite64, fd, data, size, offset);
	if (n != (ssize_t)size)
		put(d->journal, (struct record){.kind = SHORT, .offset = n > 0 ? (uint64_t)n : 0},
		    NULL, NULL);
	return n;
}

SHIM ssize_t pwrite(int fd, const void *data, size_t size, off_t offset)
{
	struct descriptor *d;
	ssize_t n;

	pthread_mutex_lock(&disk.mutex);
	d = find(fd);
	/* Who writes much is used to having written less. */
	n = d == NULL ? 0
		      : write_piece(d, fd, data, size < PIECE_BYTES ? size : PIECE_BYTES,
				    (uint64_t)offset);
	pthread_mutex_unlock(&disk.mutex);
	return d != NULL ? n : syscall(SYS_pwrite64, fd, data, size, offset);
}

SHIM ssize_t write(int fd, const void *data, size_t size)
{
	bool ours;

	pthread_mutex_lock(&disk.mutex);
	ours = find(fd) != NULL;
	pthread_mutex_unlock(&disk.mutex);
	if (ours)
		give_up("a write at the file's own offset", "is not foreseen");
	return syscall(SYS_write, fd, data, size);
}

static int truncate_ours(const struct descriptor *d, int fd, uint64_t size)
{
	uint64_t old = size_of(fd);

	/* The journal gets it in steps, from the end. The file is cut at once, since no signal can
	 * stop the kernel halfway. */
	do {
		uint64_t to = old > size + PIECE_BYTES ? old - PIECE_BYTES : size;
		size_t cut = old > to ? (size_t)(old - to) : 0;
		struct record r = {.kind = TRUNCATE,
				   .offset = to,
				   .old_size = old,
				   .before_size = cut > 0 ? read_before(fd, to, cut) : 0};

		put(d->journal, r, disk.piece, NULL);
		old = to;
	} while (old > size);
	return (int)syscall(SYS_ftruncate, fd, size);
}

SHIM int ftruncate(int fd, off_t size)
{
	struct descriptor *d;
	int result = 0;

	pthread_mutex_lock(&disk.mutex);
	d = find(fd);
	if (d != NULL)
		result = truncate_ours(d, fd, (uint64_t)size);
	pthread_mutex_unlock(&disk.mutex);
	return d != NULL ? result : (int)syscall(SYS_ftruncate, fd, size);
}

/* ---- syncs ---------------------------------------------------------------------------------- */

static int journal_of(const struct descriptor *d)
{
	return d->directory ? disk.names : d->journal;
}

void shim_sync_begins(int fd)
{
	struct descriptor *d;

	pthread_mutex_lock(&disk.mutex);
	d = find(fd);
	if (d != NULL) {
		d->begun_at = __atomic_load_n(&shim_control()->sequence, __ATOMIC_SEQ_CST);
		d->journal_size = size_of(journal_of(d));
	}
	pthread_mutex_unlock(&disk.mutex);
}

/* What lost its last name for good. */
static void forget_gone(void)
{
	const char *path = getenv("CHAOS_JOURNAL");
	DIR *directory = opendir(path);
	struct dirent *entry;
	char inner[PATH_BYTES];

	while (directory != NULL && (entry = readdir(directory)) != NULL) {
		if (strncmp(entry->d_name, "gone-", 5) != 0)
			continue;
		if (snprintf(inner, sizeof(inner), "%s/%s", path, entry->d_name) < PATH_BYTES)
			syscall(SYS_unlinkat, AT_FDCWD, inner, 0);
	}
	if (directory != NULL)
		closedir(directory);
}

void shim_synced(int fd)
{
	struct descriptor *d;

	pthread_mutex_lock(&disk.mutex);
	d = find(fd);
	if (d != NULL && size_of(journal_of(d)) != d->journal_size) {
		/* What came meanwhile is not synced. */
		put(journal_of(d), (struct record){.kind = SYNCED, .offset = d->begun_at}, NULL,
		    NULL);
	} else if (d != NULL) {
		if (syscall(SYS_ftruncate, journal_of(d), 0) != 0)
			give_up("cannot empty a journal", "after a sync");
		if (d->directory && d->journal_size > 0)
			forget_gone();
	}
	pthread_mutex_unlock(&disk.mutex);
}
