/*
 * The files with which a blank replica restores a backup. In its data directory,
 *
 *   new-cell.backup.new  receives the upload,
 *   new-cell.backup      is the staged backup: complete, verified and durable, and
 *   new-cell.store/      holds the new store until that is complete.
 *
 * The caller holds the directory's lock, and frees the message of a function that fails.
 */
#ifndef CHUBBY_STORE_STAGING_H
#define CHUBBY_STORE_STAGING_H

#include "cell/cell.h"

struct store_identity;

#define STAGING_BACKUP "new-cell.backup"
#define STAGING_UPLOAD "new-cell.backup.new"

/* Writes a piece of the upload, and needs no lock. The piece at offset 0 begins a new upload. */
MUST_USE enum error staging_write(const char *directory, uint64_t offset, struct bytes piece,
				  char **ret_trouble);
/* Makes the upload the staged backup. */
MUST_USE enum error staging_commit(const char *directory, char **ret_trouble);
void staging_discard_upload(const char *directory);
/* Verifies the staged backup and returns its digest, or 0 if it is missing or damaged. */
uint64_t staging_digest(const char *directory);
/* Does what store_genesis_from() does, but atomically and in a directory that already exists. */
MUST_USE enum error staging_genesis(const char *directory, const struct store_identity *identity,
				    const struct cell *cell, char **ret_trouble);
/* Deletes all of these files. */
void staging_remove(const char *directory);

#endif
