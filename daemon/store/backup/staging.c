#include "store/staging.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "store/backup/backup.h"

#define STAGING_STORE "new-cell.store"

static enum error failed(const char *verb, const char *path, char **ret_trouble)
{
	const bool is_full = errno == ENOSPC || errno == EDQUOT || errno == EFBIG;

	*ret_trouble = mem_format("cannot %s %s: %s", verb, path, strerror(errno));
	return is_full ? ERROR_STORAGE_FULL : ERROR_STORAGE_IO;
}

enum error staging_write(const char *directory, uint64_t offset, struct bytes piece,
			 char **ret_trouble)
{
	char *path = store_path(directory, STAGING_UPLOAD);
	const int fd = open(path, O_WRONLY | O_CLOEXEC | (offset == 0 ? O_CREAT | O_TRUNC : 0),
			    0600);
	enum error e = fd >= 0 ? ERROR_OK : failed("write", path, ret_trouble);

	for (size_t done = 0; e == ERROR_OK && done < piece.size;) {
		const ssize_t n = pwrite(fd, piece.data + done, piece.size - done,
					 (off_t)(offset + done));

		if (n > 0)
			done += (size_t)n;
		else
			e = failed("write", path, ret_trouble);
	}
	if (fd >= 0 && close(fd) != 0 && e == ERROR_OK)
		e = failed("write", path, ret_trouble);
	free(path);
	return e;
}

static enum error move_durably(const char *directory, const char *from, const char *to,
			       char **ret_trouble)
{
	char *old_path = store_path(directory, from), *new_path = store_path(directory, to);
	enum error e = store_sync(directory, from, ret_trouble);

	if (e == ERROR_OK)
		e = rename(old_path, new_path) == 0 ? store_sync(directory, NULL, ret_trouble)
						    : failed("rename", old_path, ret_trouble);
	free(old_path);
	free(new_path);
	return e;
}

enum error staging_commit(const char *directory, char **ret_trouble)
{
	return move_durably(directory, STAGING_UPLOAD, STAGING_BACKUP, ret_trouble);
}

void staging_discard_upload(const char *directory)
{
	store_unlink(directory, STAGING_UPLOAD);
}

uint64_t staging_digest(const char *directory)
{
	char *path = store_path(directory, STAGING_BACKUP), *trouble = NULL;
	struct backup_about about;
	const enum error e = backup_verify(path, &about, &trouble);

	free(trouble);
	free(path);
	return e == ERROR_OK ? about.digest : 0;
}

enum error staging_genesis(const char *directory, const struct store_identity *identity,
			   const struct cell *cell, char **ret_trouble)
{
	/* As in genesis.c, log.db.new marks the directory as unfinished until the last step. */
	static const char *const moves[][2] = {
		{STAGING_STORE "/" STORE_FILE_LOG, STORE_FILE_LOG STORE_NEW},
		{STAGING_STORE "/" STORE_FILE_STATE, STORE_FILE_STATE},
		{STAGING_STORE "/" STORE_FILE_PROMISE, STORE_FILE_PROMISE},
		{STORE_FILE_LOG STORE_NEW, STORE_FILE_LOG},
	};
	char *inner = store_path(directory, STAGING_STORE);
	enum error e;

	store_genesis_undo(inner);
	e = store_genesis_from(inner, identity, cell, NULL, ret_trouble);
	/* A write-ahead log remains only if the checkpoint has failed when its database closed. */
	if (e == ERROR_OK && (store_exists(inner, STORE_FILE_LOG "-wal") ||
			      store_exists(inner, STORE_FILE_STATE "-wal"))) {
		*ret_trouble = mem_format("cannot finish writing %s: check the disk", inner);
		e = ERROR_STORAGE_IO;
	}
	for (size_t i = 0; e == ERROR_OK && i < sizeof(moves) / sizeof(moves[0]); i++)
		e = move_durably(directory, moves[i][0], moves[i][1], ret_trouble);
	store_genesis_undo(inner);
	free(inner);
	return e;
}

void staging_remove(const char *directory)
{
	char *inner = store_path(directory, STAGING_STORE);

	store_genesis_undo(inner);
	store_unlink(directory, STAGING_UPLOAD);
	store_unlink(directory, STAGING_BACKUP);
	free(inner);
}
