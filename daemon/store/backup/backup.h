/*
 * backup/ writes, verifies and restores backups. A backup is an image of state.db followed by a
 * seal. store.h declares the public functions; the rest of the store never calls this folder.
 */
#ifndef CHUBBY_STORE_BACKUP_BACKUP_H
#define CHUBBY_STORE_BACKUP_BACKUP_H

#include "store/store_internal.h"

/* ---- the end of a backup (seal.c) ----------------------------------------------------------- */

/* Encodes the seal and returns the digest, which `about` need not have. */
uint64_t seal_encode(const struct backup_about *about, uint8_t ret_seal[BACKUP_SEAL_BYTES]);
/* Decodes a seal. STORAGE_CORRUPT, STORAGE_VERSION. */
MUST_USE enum error seal_decode(const uint8_t seal[BACKUP_SEAL_BYTES],
				struct backup_about *ret_about);

#endif
