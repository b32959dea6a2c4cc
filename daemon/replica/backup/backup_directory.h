/* The directory of the scheduled backups of one replica: CELL-ID-TIME.backup. The oldest of them
 * are removed; other files there are not touched. A cell that was recreated or restored has the
 * same name, so only the cell id in a file tells whose backup it is. */
#ifndef CHUBBY_REPLICA_BACKUP_DIRECTORY_H
#define CHUBBY_REPLICA_BACKUP_DIRECTORY_H

#include "store/store.h"

struct backup_directory {
	const char *path;
	const char *cell;
	struct replica_id replica;
	uint32_t keep;
	uint64_t cell_id_high, cell_id_low;
};

/* Copies the backup there, verifies the copy, and removes the oldest beyond `keep`. The file gets
 * its name when it is whole. The caller owns *ret_path, or else the message *ret_trouble. */
MUST_USE enum error backup_directory_add(const struct backup_directory *directory,
					 const struct store_backup *b, char **ret_path,
					 char **ret_trouble);
/* Finds the newest backup, by the time in its name, that is not later than now.
 * False: there is none. */
bool backup_directory_newest(const struct backup_directory *directory, int64_t now_unix_ms,
			     int64_t *ret_unix_ms, uint64_t *ret_bytes);
/* Returns the disk space that the backups take, including an unfinished one. If there are more than
 * `keep`, it returns the share of that many. */
uint64_t backup_directory_bytes(const struct backup_directory *directory);

#endif
