/* Verifies a backup file byte by byte, and loads it. The file is only read. */
#include "store/backup/backup.h"

#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

static enum error unreadable(const char *path, int error, char **ret_trouble)
{
	*ret_trouble = mem_format("cannot read %s: %s", path, strerror(error));
	return error == ENOENT ? ERROR_NOT_FOUND : ERROR_STORAGE_IO;
}

/* Tells a file that never was a backup from one that was cut off,
 * or that has more behind its end. */
static bool begins_as_state(int fd)
{
	static const char magic[] = "SQLite format 3"; /* with its NUL */
	char found[sizeof(magic)];

	return pread(fd, found, sizeof(found), 0) == (ssize_t)sizeof(found) &&
	       memcmp(found, magic, sizeof(magic)) == 0;
}

static enum error no_seal(int fd, const char *path, char **ret_trouble)
{
	*ret_trouble = begins_as_state(fd)
			       ? mem_format("%s is not whole: it does not end as a backup does",
					    path)
			       : mem_format("%s is no backup of a cell", path);
	return ERROR_STORAGE_CORRUPT;
}

static enum error read_seal(int fd, uint64_t size, const char *path, struct backup_about *ret_about,
			    char **ret_trouble)
{
	uint8_t seal[BACKUP_SEAL_BYTES];
	enum error e;
	ssize_t n;

	if (size < sizeof(seal))
		return no_seal(fd, path, ret_trouble);
	n = pread(fd, seal, sizeof(seal), (off_t)(size - sizeof(seal)));
	if (n != (ssize_t)sizeof(seal))
		return unreadable(path, n < 0 ? errno : EIO, ret_trouble);
	e = seal_decode(seal, ret_about);
	if (e == ERROR_STORAGE_VERSION)
		*ret_trouble = mem_format("%s was made by a newer version of this program", path);
	return e == ERROR_STORAGE_CORRUPT ? no_seal(fd, path, ret_trouble) : e;
}

bool backup_peek(const char *path, struct backup_about *ret_about)
{
	const int fd = open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK);
	char *trouble = NULL;
	struct stat st;
	bool sealed;

	if (fd < 0)
		return false;
	sealed = fstat(fd, &st) == 0 &&
		 read_seal(fd, (uint64_t)st.st_size, path, ret_about, &trouble) == ERROR_OK;
	free(trouble);
	close(fd);
	return sealed;
}

static enum error verify_open(int fd, const char *path, struct backup_about *ret_about,
			      char **ret_trouble)
{
	struct backup_about about;
	uint64_t checksum;
	struct stat st;
	enum error e;

	if (fstat(fd, &st) != 0)
		return unreadable(path, errno, ret_trouble);
	if (!S_ISREG(st.st_mode)) {
		*ret_trouble = mem_format("%s is no file", path);
		return ERROR_STORAGE_CORRUPT;
	}
	e = read_seal(fd, (uint64_t)st.st_size, path, &about, ret_trouble);
	if (e != ERROR_OK)
		return e;
	if (about.state_bytes != (uint64_t)st.st_size - BACKUP_SEAL_BYTES) {
		*ret_trouble = mem_format("%s is not whole: it has %lld bytes and should have %llu",
					  path, (long long)st.st_size,
					  (unsigned long long)about.state_bytes +
						  BACKUP_SEAL_BYTES);
		return ERROR_STORAGE_CORRUPT;
	}
	if (!image_checksum(fd, about.state_bytes, &checksum))
		return unreadable(path, errno, ret_trouble);
	if (checksum != about.state_checksum) {
		*ret_trouble = mem_format("%s is damaged: its checksum is wrong", path);
		return ERROR_STORAGE_CORRUPT;
	}
	*ret_about = about;
	return ERROR_OK;
}

enum error backup_verify(const char *path, struct backup_about *ret_about, char **ret_trouble)
{
	int fd = open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK); /* a pipe must not block it */
	enum error e;

	if (fd < 0)
		return unreadable(path, errno, ret_trouble);
	e = verify_open(fd, path, ret_about, ret_trouble);
	close(fd);
	return e;
}

/* Loads the state. What the seal says of it must be what it says itself. */
static enum error load_state(sqlite3 *db, const char *file, const struct backup_about *about,
			     struct cell **ret_cell, char **ret_trouble)
{
	struct store_identity identity;
	struct state_mark mark;
	enum error e = state_check_tables(db, file, ret_trouble);

	if (e == ERROR_OK)
		e = db_check_version(db, file, STORE_APPLICATION_STATE, ret_trouble);
	if (e == ERROR_OK)
		e = meta_get_identity(db, file, &identity, ret_trouble);
	if (e == ERROR_OK)
		e = state_read_mark(db, file, &identity, &mark, ret_trouble);
	if (e == ERROR_OK &&
	    (identity.cell_id_high != about->cell_id_high ||
	     identity.cell_id_low != about->cell_id_low || mark.slot.n != about->slot.n ||
	     mark.revision.n != about->revision.n)) {
		*ret_trouble = mem_format("%s: its end describes another state than it holds",
					  file);
		e = ERROR_STORAGE_CORRUPT;
	}
	return e == ERROR_OK ? state_load(db, file, &identity, &mark, ret_cell, ret_trouble) : e;
}

enum error backup_load(const char *path, struct backup_about *ret_about, struct cell **ret_cell,
		       char **ret_trouble)
{
	const char *slash = strrchr(path, '/'), *file = slash != NULL ? slash + 1 : path;
	char *directory = slash == NULL ? mem_strdup(".") : mem_strdup(path);
	struct backup_about about;
	sqlite3 *db = NULL;
	enum error e;

	if (slash != NULL)
		directory[slash - path] = '\0'; /* empty for the root */
	e = backup_verify(path, &about, ret_trouble);
	if (e == ERROR_OK)
		e = db_open(directory, file, true, &db, ret_trouble);
	if (e == ERROR_OK)
		e = load_state(db, file, &about, ret_cell, ret_trouble);
	db_close(db, false);
	free(directory);
	if (e == ERROR_OK)
		*ret_about = about;
	return e;
}
