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
#include "support/log.h"

#define PIECE_BYTES ((size_t)1 << 20)
#define TIME_FORMAT "%Y%m%dT%H%M%SZ"
#define SUFFIX ".backup"
/* Length of a time such as "20261219T042113Z". */
#define TIME_BYTES 16u
#define LISTED_MAX (1u << 20)
/* The disk space is measured every second, so a sample of the files must do. */
#define MEASURED_MAX 256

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

static char *unfinished_path(const struct backup_directory *d)
{
	return mem_format("%s/%s-%u-unfinished", d->path, d->cell, d->replica.n);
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

/* Returns whether a file may be deleted or replaced: it is a backup of this very cell, or empty.
 * A file that cannot be read may be all that is left of another cell. */
static bool is_ours(const struct backup_directory *d, const char *path, const struct stat *st)
{
	struct backup_about about;

	return st->st_size == 0 ||
	       (backup_peek(path, &about) && about.cell_id_high == d->cell_id_high &&
		about.cell_id_low == d->cell_id_low);
}

struct found {
	uint32_t count;
	struct found_file {
		char *path; /* owned */
		int64_t unix_ms;
		uint64_t bytes, disk_bytes;
	} * files;              /* owned; the oldest first */
	uint32_t foreign_count; /* files that are only named like our backups */
};

static int compare_ages(const void *a, const void *b)
{
	const struct found_file *x = a, *y = b;

	return (x->unix_ms > y->unix_ms) - (x->unix_ms < y->unix_ms);
}

static void found_add(struct found *f, const struct backup_directory *d, const char *name,
		      int64_t unix_ms)
{
	char *path = mem_format("%s/%s", d->path, name);
	struct stat st;

	if (stat(path, &st) != 0 || !is_ours(d, path, &st)) {
		f->foreign_count++;
		free(path);
		return;
	}
	f->files = mem_realloc_array(f->files, f->count + 1, sizeof(f->files[0]));
	f->files[f->count++] = (struct found_file){path, unix_ms, (uint64_t)st.st_size,
						   (uint64_t)st.st_blocks * 512};
}

static void found_release(struct found *f)
{
	for (uint32_t i = 0; i < f->count; i++)
		free(f->files[i].path);
	free(f->files);
}

/* Lists our backups, until it has `limit` of them. A backup that seems to be made after now
 * was made while the clock was wrong, and counts as older than all others:
 * otherwise it would outlive them. */
static struct found look(const struct backup_directory *d, int64_t now_unix_ms, uint32_t limit)
{
	DIR *names = opendir(d->path);
	struct found f = {0};
	const struct dirent *entry;
	char *before;

	if (names == NULL)
		return f;
	before = prefix(d);
	while (f.count < limit && (entry = readdir(names)) != NULL) {
		int64_t unix_ms = time_of(entry->d_name, before);

		if (unix_ms != 0)
			found_add(&f, d, entry->d_name, unix_ms > now_unix_ms ? 0 : unix_ms);
	}
	free(before);
	closedir(names);
	if (f.count > 0)
		qsort(f.files, f.count, sizeof(f.files[0]), compare_ages);
	return f;
}

bool backup_directory_newest(const struct backup_directory *d, int64_t now_unix_ms,
			     int64_t *ret_unix_ms, uint64_t *ret_bytes)
{
	struct found f = look(d, now_unix_ms, LISTED_MAX);
	bool there = false;

	if (f.foreign_count > 0)
		log_info("backups in %s that are of another cell or unreadable: %u; they are kept "
			 "until you delete them",
			 d->path, f.foreign_count);
	for (uint32_t i = 0; i < f.count; i++) {
		if (f.files[i].unix_ms == 0 || f.files[i].bytes == 0)
			continue;
		*ret_unix_ms = f.files[i].unix_ms;
		*ret_bytes = f.files[i].bytes;
		there = true;
	}
	found_release(&f);
	return there;
}

uint64_t backup_directory_bytes(const struct backup_directory *d)
{
	struct found f = look(d, INT64_MAX, MEASURED_MAX);
	uint64_t bytes = 0, count = f.count;
	char *part = unfinished_path(d);
	struct stat st;

	for (uint32_t i = 0; i < f.count; i++)
		bytes += f.files[i].disk_bytes;
	if (lstat(part, &st) == 0) {
		bytes += (uint64_t)st.st_blocks * 512;
		count++;
	}
	free(part);
	found_release(&f);
	return count > d->keep ? bytes / count * d->keep : bytes;
}

static void remove_oldest(const struct backup_directory *d, int64_t now_unix_ms)
{
	struct found f = look(d, now_unix_ms, LISTED_MAX);

	for (uint32_t i = 0; f.count - i > d->keep; i++) {
		if (unlink(f.files[i].path) != 0)
			break;
	}
	found_release(&f);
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
	char *part = unfinished_path(d);
	enum error e = write_part(b, part, ret_trouble);
	struct stat st;

	if (e == ERROR_OK && stat(path, &st) == 0 && !is_ours(d, path, &st)) {
		*ret_trouble = mem_format(
			"%s belongs to another cell: give each cell its own backup-directory",
			path);
		e = ERROR_STORAGE_IO;
	}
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
	if (e != ERROR_OK) {
		free(path);
		return e;
	}
	remove_oldest(d, store_backup_about(b)->taken_unix_ms);
	*ret_path = path;
	return ERROR_OK;
}
