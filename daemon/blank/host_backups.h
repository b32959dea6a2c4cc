/* The backups that an earlier cell of the same name has left in a blank replica's backup
 * directory. The directory is only read. */
#ifndef CHUBBY_BLANK_HOST_BACKUPS_H
#define CHUBBY_BLANK_HOST_BACKUPS_H

#include <limits.h>

#include "wire/message.h"

struct stored_backups {
	const char *directory; /* NULL if none is configured */
	const char *cell;
	struct wire_stored_backup latest;
	char latest_path[PATH_MAX];
	char warning[WIRE_TEXT_MAX_BYTES]; /* from the last scan; may be empty */
};

/* Returns whether the directory has backups of the cell, even damaged ones, or cannot be read.
 * With `verifies`, it also sets `latest` to the intact backup with the highest revision. */
bool stored_backups_scan(struct stored_backups *s, bool verifies);
/* Reads a piece of the latest backup, which must have this digest. The caller frees the message. */
MUST_USE enum error stored_backups_read(struct stored_backups *s, uint64_t digest, uint64_t offset,
					uint8_t room[WIRE_CONTENTS_MAX_BYTES],
					struct bytes *ret_piece, char **ret_trouble);

#endif
