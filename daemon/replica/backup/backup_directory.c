#include "replica/backup/backup_directory.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include "base/units.h"
#include "base/check.h"
#include "base/os/directory.h"

#define PIECE_BYTES ((size_t)1 << 20)
#define TIME_FORMAT "%Y%m%dT%H%M%SZ"
#define SUFFIX ".backup"
/* Length of a time such as "20261219T042113Z". */
#define TIME_BYTES 16u

/* ---- names ---------------------------------------------------------------------------------- */

static char *prefix(const struct backup_directory *d)
{
	return mem_format("%s-%u-", d->cell, d->replica.n);
}

static char *path_of(const struct backup_directory *d, int64_t unix_ms)
{
	char text[TIME_BYTES + 1] = "", *before = prefix(d), *path;

	utc_format(unix_ms, UTC_FILE_NAME, text, sizeof(text));
	path = mem_format("%s/%s%s" SUFFIX, d->path, before, text);
	free(before);
	return path;
}

/* Returns the time in the name of one of our backups; 0: it is none. */
static int64_t time_of(const char *name, const char *before)
{
	struct tm utc = {0};
	const char *end;

	if (strncmp(name, before, strlen(before)) != 0)
		return 0;
	name += strlen(before);
	end = strptime(name, TIME_FORMAT, &utc);
	if (end != name + TIME_BYTES || strcmp(end, SUFFIX) != 0)
		return 0;
	return (int64_t)timegm(&utc) * 1000;
}

/* ---- existing backups ----------------------------------------------------------------------- */

struct found {
	uint32_t count;
	char oldest[NAME_MAX + 1], newest[NAME_MAX + 1];
	int64_t oldest_unix_ms, newest_unix_ms;
};

/* Looks for backups. False: the directory cannot be read. A backup that seems to be made after now
 * was made while the clock was wrong, and counts as older than all others:
 * otherwise it would outlive them. */
static bool look(const struct backup_directory *d, int64_t now_unix_ms, struct found *ret_found)
{
	DIR *names = opendir(d->path);
	struct found f = {0};
	const struct dirent *entry;
	char *before;

	if (names == NULL)
		return false;
	before = prefix(d);
	while ((entry = readdir(names)) != NULL) {
		int64_t unix_ms = time_of(entry->d_name, before);

		if (unix_ms == 0)
			continue;
		if (unix_ms > now_unix_ms)
			unix_ms = 0;
		if (f.count == 0 || unix_ms < f.oldest_unix_ms) {
			f.oldest_unix_ms = unix_ms;
			snprintf(f.oldest, sizeof(f.oldest), "%s", entry->d_name);
		}
		if (f.count == 0 || unix_ms > f.newest_unix_ms) {
			f.newest_unix_ms = unix_ms;
			snprintf(f.newest, sizeof(f.newest), "%s", entry->d_name);
		}
		f.count++;
	}
	free(before);
	closedir(names);
	*ret_found = f;
	return true;
}

bool backup_directory_newest(const struct backup_directory *d, int64_t now_unix_ms,
			     int64_t *ret_unix_ms, uint64_t *ret_bytes)
{
	struct found f;
	struct stat st;
	char *path;
	bool there;

	if (!look(d, now_unix_ms, &f) || f.newest_unix_ms == 0)
		return false;
	path = mem_format("%s/%s", d->path, f.newest);
	there = stat(path, &st) == 0;
	free(path);
	if (!there)
		return false;
	*ret_unix_ms = f.newest_unix_ms;
	*ret_bytes = (uint64_t)st.st_size;
	return true;
}

uint64_t backup_directory_bytes(const struct backup_directory *d)
{
	DIR *names = opendir(d->path);
	uint64_t bytes = 0, count = 0;
	const struct dirent *entry;
	struct stat st;
	char *before;

	if (names == NULL)
		return 0;
	before = prefix(d);
	while ((entry = readdir(names)) != NULL) {
		if (strncmp(entry->d_name, before, strlen(before)) != 0 ||
		    fstatat(dirfd(names), entry->d_name, &st, AT_SYMLINK_NOFOLLOW) != 0)
			continue;
		bytes += (uint64_t)st.st_blocks * 512;
		count++;
	}
	free(before);
	closedir(names);
	return count > d->keep ? bytes / count * d->keep : bytes;
}

static void remove_oldest(const struct backup_directory *d, int64_t now_unix_ms)
{
	struct found f;

	while (look(d, now_unix_ms, &f) && f.count > d->keep) {
		char *path = mem_format("%s/%s", d->path, f.oldest);
		bool removed = unlink(path) == 0;

		free(path);
		if (!removed)
			return;
	}
}

/* ---- a new one ------------------------------------------------------------------------------ */

static enum error failed(const char *what, const char *path, char **ret_trouble)
{
	bool full = errno == ENOSPC || errno == EDQUOT || errno == EFBIG;

	*ret_trouble = mem_format("cannot %s %s: %s", what, path, strerror(errno));
	return full ? ERROR_STORAGE_FULL : ERROR_STORAGE_IO;
}

static bool write_all(int fd, struct bytes data)
{
	while (data.size > 0) {
		ssize_t n = write(fd, data.data, data.size);

		if (n < 0 && errno == EINTR)
			continue;
		if (n <= 0)
			return false;
		data.data += n;
		data.size -= (size_t)n;
	}
	return true;
}

static enum error copy(const struct store_backup *b, int fd, const char *path, char **ret_trouble)
{
	enum error e = ERROR_OK;
	struct buffer piece;

	buffer_init(&piece, PIECE_BYTES);
	for (uint64_t at = 0; at < store_backup_bytes(b) && e == ERROR_OK; at += piece.size) {
		buffer_clear(&piece);
		e = store_backup_read(b, at, PIECE_BYTES, &piece);
		if (e != ERROR_OK)
			*ret_trouble = mem_format("cannot read the copy of the state: %s",
						  error_text(e));
		else if (!write_all(fd, buffer_view(&piece)))
			e = failed("write", path, ret_trouble);
	}
	buffer_release(&piece);
	if (e == ERROR_OK && fsync(fd) != 0)
		e = failed("write", path, ret_trouble);
	/* Verify it from the disk, not from memory. */
	if (e == ERROR_OK)
		(void)posix_fadvise(fd, 0, 0, POSIX_FADV_DONTNEED);
	return e;
}

static enum error write_part(const struct store_backup *b, const char *path, char **ret_trouble)
{
	struct backup_about about;
	enum error e;
	int fd;

	unlink(path); /* left by a daemon that was killed */
	fd = open(path, O_CREAT | O_EXCL | O_WRONLY | O_CLOEXEC, 0600);
	if (fd < 0)
		return failed("write", path, ret_trouble);
	e = copy(b, fd, path, ret_trouble);
	if (close(fd) != 0 && e == ERROR_OK)
		e = failed("write", path, ret_trouble);
	return e == ERROR_OK ? backup_verify(path, &about, ret_trouble) : e;
}

enum error backup_directory_add(const struct backup_directory *d, const struct store_backup *b,
				char **ret_path, char **ret_trouble)
{
	char *path = path_of(d, store_backup_about(b)->taken_unix_ms);
	char *before = prefix(d), *part = mem_format("%s/%sunfinished", d->path, before);
	enum error e = write_part(b, part, ret_trouble);

	if (e == ERROR_OK && rename(part, path) != 0)
		e = failed("make", path, ret_trouble);
	if (e != ERROR_OK)
		unlink(part);
	if (e == ERROR_OK) {
		e = directory_sync(d->path) ? ERROR_OK : failed("sync", d->path, ret_trouble);
		/* This one counts as no backup. If it stayed, each later one would stay as well,
		 * since the oldest are removed only after a good one. */
		if (e != ERROR_OK)
			unlink(path);
	}
	free(part);
	free(before);
	if (e != ERROR_OK) {
		free(path);
		return e;
	}
	remove_oldest(d, store_backup_about(b)->taken_unix_ms);
	*ret_path = path;
	return ERROR_OK;
}
