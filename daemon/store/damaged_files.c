/*
 * Sets damaged files aside: into a directory "damaged-<UTC time>" of the data directory, where only
 * people read them.
 *
 * The order of the moves decides what a crash between them leaves:
 *
 *   promise        first, and synced. From here on every start says that the memory is lost, even
 *                  if the rest looks whole: log.db without its write-ahead log is an older log
 *   all the rest   in any order
 *   log.db         last, when the others are synced: it says that a store is here, and whose. If it
 *                  can no longer tell whose, state.db is the last
 *
 * So until the last move there is a store that nobody trusts, and that still tells whose it is. The
 * next attempt goes on from there, into another directory.
 *
 * If only state.db is set aside, its main file goes first: without that file there is no state,
 * while the main file without its write-ahead log would be an older state.
 */
#include "store_internal.h"

#include "base/units.h"
#include "base/clock.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define DAMAGED_PREFIX "damaged-"
/* Directories that are kept; the oldest is removed when there are more. */
#define DAMAGED_DIRECTORIES_MAX 3
/* Directories that get a name within one second. */
#define SAME_NAME_MAX 100
#define WHY_MAX_BYTES 512

/* Files that move after the promise and before the two databases. */
static const char *const other_files[] = {
	STORE_FILE_IMAGE,        STORE_FILE_PART,         STORE_FILE_PART "-wal",
	STORE_FILE_PART "-shm",  STORE_FILE_READY,        STORE_FILE_STATE STORE_NEW,
	STORE_FILE_STATE "-wal", STORE_FILE_STATE "-shm", STORE_FILE_LOG "-wal",
	STORE_FILE_LOG "-shm",   STORE_FILE_SUSPECT,
};

static enum error move_failed(const char *what, const char *path, int error, char **ret_trouble)
{
	*ret_trouble = mem_format("cannot %s %s: %s", what, path, strerror(error));
	return error == ENOSPC || error == EDQUOT ? ERROR_STORAGE_FULL : ERROR_STORAGE_IO;
}

/* ---- the directory -------------------------------------------------------------------------- */

/* Writes the reason for people. The files count as set aside also if this fails. */
static void write_why(const char *where, const char *why)
{
	char *path = store_path(where, "why");
	int fd = open(path, O_CREAT | O_EXCL | O_WRONLY | O_CLOEXEC, 0600);
	char *line = mem_format("%s\n", why);

	if (fd >= 0) {
		if (pwrite(fd, line, strlen(line), 0) < 0)
			unlink(path);
		close(fd);
	}
	free(line);
	free(path);
}

static enum error make_directory(const char *directory, const char *why, char **ret_where,
				 char **ret_trouble)
{
	char when[UTC_TEXT_BYTES];
	char *where = NULL;
	int error = EEXIST;

	utc_format(clock_wall_unix_ms(), UTC_FILE_NAME, when, sizeof(when));
	for (int i = 0; i < SAME_NAME_MAX && error == EEXIST; i++) {
		free(where);
		where = i == 0 ? mem_format("%s/" DAMAGED_PREFIX "%s", directory, when)
			       : mem_format("%s/" DAMAGED_PREFIX "%s-%02d", directory, when, i);
		error = mkdir(where, 0700) == 0 ? 0 : errno;
	}
	if (error != 0) {
		enum error e = move_failed("create", where, error, ret_trouble);

		free(where);
		return e;
	}
	write_why(where, why);
	*ret_where = where;
	return ERROR_OK;
}

/* Removes what it can: files that stay are found the next time. */
void store_discard_aside(const char *path)
{
	DIR *d = opendir(path);
	const struct dirent *entry;

	while (d != NULL && (entry = readdir(d)) != NULL) {
		char *inner = store_path(path, entry->d_name);

		if (strcmp(entry->d_name, ".") != 0 && strcmp(entry->d_name, "..") != 0)
			unlink(inner);
		free(inner);
	}
	if (d != NULL)
		closedir(d);
	rmdir(path);
}

/* The directories of damaged files. Their names sort by time. */
struct damaged_directories {
	uint32_t count;
	char *oldest; /* owned; NULL: none */
	char *newest; /* owned; likewise */
};

static void replace_path(char **path, const char *by)
{
	free(*path);
	*path = mem_strdup(by);
}

/* Finds these directories. `but` never counts as the oldest, whatever the clock said when it was
 * made; NULL: none. */
static struct damaged_directories find_directories(const char *directory, const char *but)
{
	DIR *d = opendir(directory);
	const struct dirent *entry;
	struct damaged_directories found = {0};

	while (d != NULL && (entry = readdir(d)) != NULL) {
		char *path;

		if (strncmp(entry->d_name, DAMAGED_PREFIX, strlen(DAMAGED_PREFIX)) != 0)
			continue;
		path = store_path(directory, entry->d_name);
		found.count++;
		if ((but == NULL || strcmp(path, but) != 0) &&
		    (found.oldest == NULL || strcmp(path, found.oldest) < 0))
			replace_path(&found.oldest, path);
		if (found.newest == NULL || strcmp(path, found.newest) > 0)
			replace_path(&found.newest, path);
		free(path);
	}
	if (d != NULL)
		closedir(d);
	return found;
}

static void release_directories(struct damaged_directories *found)
{
	free(found->oldest);
	free(found->newest);
}

/* Removes the oldest directories beyond the maximum.
 * If one cannot be removed, it stays, with all newer ones. */
static void remove_old(const char *directory, const char *made)
{
	uint32_t before = UINT32_MAX;

	for (;;) {
		struct damaged_directories found = find_directories(directory, made);
		bool more = found.count > DAMAGED_DIRECTORIES_MAX && found.count < before;

		before = found.count;
		if (more)
			store_discard_aside(found.oldest);
		release_directories(&found);
		if (!more)
			return;
	}
}

/* Returns the first line of the file "why"; the caller frees it. */
static char *read_why(const char *where)
{
	char line[WHY_MAX_BYTES] = "";
	char *path = store_path(where, "why");
	FILE *f = fopen(path, "re");

	if (f != NULL && fgets(line, sizeof(line), f) != NULL)
		line[strcspn(line, "\n")] = '\0';
	if (f != NULL)
		fclose(f);
	free(path);
	return mem_strdup(line[0] != '\0' ? line : "nothing there says why");
}

char *store_damaged_files_notice(const char *directory, uint32_t *ret_count)
{
	struct damaged_directories found = find_directories(directory, NULL);
	char *notice = NULL;

	if (found.count > 0) {
		char *why = read_why(found.newest);

		notice =
			mem_format("damaged files were replaced, and are kept in %s until somebody "
				   "removes them: %s",
				   found.newest, why);
		free(why);
	}
	release_directories(&found);
	*ret_count = found.count;
	return notice;
}

/* ---- the moves ------------------------------------------------------------------------------ */

/* Moves a file. One that is not there is no error. */
static enum error move(const char *directory, const char *where, const char *file,
		       char **ret_trouble)
{
	char *from = store_path(directory, file);
	char *to = store_path(where, file);
	enum error e = ERROR_OK;

	if (rename(from, to) != 0 && errno != ENOENT)
		e = move_failed("set aside", from, errno, ret_trouble);
	free(from);
	free(to);
	return e;
}

/* Moves a file durably. The new directory is synced first,
 * so that the file is always in one of them. */
static enum error move_synced(const char *directory, const char *where, const char *file,
			      char **ret_trouble)
{
	enum error e = move(directory, where, file, ret_trouble);

	if (e == ERROR_OK)
		e = store_sync(where, NULL, ret_trouble);
	if (e == ERROR_OK)
		e = store_sync(directory, NULL, ret_trouble);
	return e;
}

static enum error move_store(const char *directory, const char *where, char **ret_trouble)
{
	struct store_identity unused;
	char *silent = NULL;
	bool log_tells = store_identity_of(directory, STORE_FILE_LOG, STORE_APPLICATION_LOG,
					   &unused, &silent) == ERROR_OK;
	enum error e = move_synced(directory, where, STORE_FILE_PROMISE, ret_trouble);

	free(silent);
	for (size_t i = 0; i < sizeof(other_files) / sizeof(other_files[0]) && e == ERROR_OK; i++)
		e = move(directory, where, other_files[i], ret_trouble);
	if (e == ERROR_OK)
		e = move_synced(directory, where, log_tells ? STORE_FILE_STATE : STORE_FILE_LOG,
				ret_trouble);
	if (e == ERROR_OK)
		e = move_synced(directory, where, log_tells ? STORE_FILE_LOG : STORE_FILE_STATE,
				ret_trouble);
	return e;
}

static enum error move_state(const char *directory, const char *where, char **ret_trouble)
{
	enum error e = move_synced(directory, where, STORE_FILE_STATE, ret_trouble);

	if (e == ERROR_OK)
		e = move(directory, where, STORE_FILE_STATE "-shm", ret_trouble);
	if (e == ERROR_OK)
		e = move_synced(directory, where, STORE_FILE_STATE "-wal", ret_trouble);
	return e;
}

static enum error set_aside(const char *directory,
			    enum error (*move_files)(const char *, const char *, char **),
			    const char *why, char **ret_where, char **ret_trouble)
{
	char *where = NULL;
	enum error e = make_directory(directory, why, &where, ret_trouble);

	if (e == ERROR_OK)
		e = move_files(directory, where, ret_trouble);
	if (e != ERROR_OK) {
		free(where);
		return e;
	}
	remove_old(directory, where);
	*ret_where = where;
	return ERROR_OK;
}

static enum error set_aside_unused(const char *directory,
				   enum error (*move_files)(const char *, const char *, char **),
				   const char *why, char **ret_where, char **ret_trouble)
{
	int lock_fd = -1;
	enum error e;

	if (!holds_store(directory)) {
		*ret_trouble = mem_format("%s holds no store", directory);
		return ERROR_NOT_FOUND;
	}
	e = store_lock(directory, &lock_fd, ret_trouble);
	if (e != ERROR_OK)
		return e;
	e = set_aside(directory, move_files, why, ret_where, ret_trouble);
	close(lock_fd);
	return e;
}

enum error store_set_aside(const char *directory, const char *why, char **ret_where,
			   char **ret_trouble)
{
	return set_aside_unused(directory, move_store, why, ret_where, ret_trouble);
}

enum error store_set_state_aside(const char *directory, const char *why, char **ret_where,
				 char **ret_trouble)
{
	return set_aside_unused(directory, move_state, why, ret_where, ret_trouble);
}

enum error state_set_aside(const char *directory, const char *why, char **ret_where,
			   char **ret_trouble)
{
	return set_aside(directory, move_state, why, ret_where, ret_trouble);
}
