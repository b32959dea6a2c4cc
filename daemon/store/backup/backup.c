/* Makes a backup of a store that runs:
 * a copy of its state, with a seal, in a file without a name. */
#include "store/backup/backup.h"

#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "store/volume.h"

struct store_backup {
	int fd; /* owned */
	struct backup_about about;
};

static enum error failed(const char *what, int error, char **ret_trouble)
{
	*ret_trouble = mem_format("cannot %s " STORE_FILE_BACKUP ": %s", what, strerror(error));
	return error == ENOSPC || error == EDQUOT || error == EFBIG ? ERROR_STORAGE_FULL
								    : ERROR_STORAGE_IO;
}

/* Checks the rows of the copy. The seal vouches for the bytes of the copy, not for the state: if
 * that was damaged before it was copied, no restore would take it. */
static enum error check_copy(const struct store *s, char **ret_trouble)
{
	sqlite3_stmt *rows = NULL;
	sqlite3 *db = NULL;
	enum error e = db_open(s->directory, STORE_FILE_BACKUP, true, &db, ret_trouble);
	int rc;

	if (e == ERROR_OK)
		e = db_check_pages(db, STORE_FILE_STATE, ret_trouble);
	if (e == ERROR_OK) {
		rc = db_prepare(db, STATE_ROWS_SQL, &rows);
		while (rc == SQLITE_OK && e == ERROR_OK) {
			rc = sqlite3_step(rows);
			if (rc != SQLITE_ROW)
				break;
			e = state_check_row(&s->identity, rows, ret_trouble);
			rc = SQLITE_OK;
		}
		if (rc != SQLITE_OK && rc != SQLITE_DONE)
			e = db_error(rc, STORE_FILE_STATE, ret_trouble);
	}
	sqlite3_finalize(rows);
	db_close(db, false);
	return e;
}

/* Opens the copy, so that it outlives its name, and writes the seal behind it. */
static enum error take_copy(struct store *s, struct store_backup *b, char **ret_trouble)
{
	char *path = store_path(s->directory, STORE_FILE_BACKUP);
	uint8_t seal[BACKUP_SEAL_BYTES];
	struct stat st;
	ssize_t n;

	b->fd = open(path, O_RDWR | O_CLOEXEC);
	free(path);
	if (b->fd < 0)
		return failed("open", errno, ret_trouble);
	if (fstat(b->fd, &st) != 0 ||
	    !image_checksum(b->fd, (uint64_t)st.st_size, &b->about.state_checksum))
		return failed("read", errno, ret_trouble);
	b->about.state_bytes = (uint64_t)st.st_size;
	b->about.digest = seal_encode(&b->about, seal);
	n = pwrite(b->fd, seal, sizeof(seal), st.st_size);
	if (n != (ssize_t)sizeof(seal))
		return failed("write", n < 0 ? errno : ENOSPC, ret_trouble);
	return ERROR_OK;
}

enum error store_backup_make(struct store *s, int64_t taken_unix_ms,
			     struct store_backup **ret_backup, char **ret_trouble)
{
	struct store_backup *b;
	struct state_mark mark;
	enum error e;

	if (s->memory == PAXOS_MEMORY_LOST || s->state_trouble != NULL) {
		*ret_trouble = mem_format("the state of this replica is damaged itself");
		return ERROR_STORAGE_CORRUPT;
	}
	b = mem_zalloc(sizeof(*b));
	b->fd = -1;
	e = state_copy(s, s->directory, STORE_FILE_BACKUP, &mark, ret_trouble);
	if (e == ERROR_OK)
		e = check_copy(s, ret_trouble);
	if (e == ERROR_OK) {
		memcpy(b->about.cell_name, s->identity.cell_name, sizeof(b->about.cell_name));
		b->about.cell_id_high = s->identity.cell_id_high;
		b->about.cell_id_low = s->identity.cell_id_low;
		b->about.replica = s->identity.self;
		b->about.slot = mark.slot;
		b->about.revision = mark.revision;
		b->about.taken_unix_ms = taken_unix_ms;
		e = take_copy(s, b, ret_trouble);
	}
	store_unlink(s->directory, STORE_FILE_BACKUP);
	store_volume_count_unnamed((int64_t)b->about.state_bytes);
	if (e != ERROR_OK) {
		store_backup_free(b);
		return e;
	}
	*ret_backup = b;
	return ERROR_OK;
}

const struct backup_about *store_backup_about(const struct store_backup *b)
{
	return &b->about;
}

uint64_t store_backup_bytes(const struct store_backup *b)
{
	return b->about.state_bytes + BACKUP_SEAL_BYTES;
}

enum error store_backup_read(const struct store_backup *b, uint64_t offset, size_t size,
			     struct buffer *ret_data)
{
	return image_read(b->fd, store_backup_bytes(b), offset, size, ret_data);
}

void store_backup_free(struct store_backup *b)
{
	if (b == NULL)
		return;
	if (b->fd >= 0)
		close(b->fd);
	store_volume_count_unnamed(-(int64_t)b->about.state_bytes);
	free(b);
}
