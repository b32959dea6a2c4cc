/* Receives a backup on a blank replica, and creates the store from it. The caller frees the
 * message of a function that fails. */
#ifndef CHUBBY_BLANK_HOST_RESTORE_H
#define CHUBBY_BLANK_HOST_RESTORE_H

#include "blank/host_disk.h"

/* The upload in progress. After a restart of the replica, the sender starts over. */
struct upload {
	uint64_t digest, total_bytes, received_bytes;
};

/* Returns whether the request carries the next piece of the upload, but not its first or last.
 * Such a piece changes no state, so upload_append() can store it while the disk is closed. */
bool upload_continues(const struct upload *u, const struct request *r);
MUST_USE enum error upload_append(struct upload *u, const char *directory, struct bytes piece,
				  char **ret_trouble);
/* Performs BLANK_STAGE on an open disk. Once the backup is complete, this checks that the plan can
 * be carried out, so that an unusable backup is rejected before any disk is reserved. It may
 * set a warning about the plan, which the caller frees in any case. */
MUST_USE enum error upload_stage(struct upload *u, struct blank_disk *d, const char *cell,
				 const struct request *r, char **ret_warning, char **ret_trouble);
/* Creates the store from the staged backup. The state depends only on the backup and the plan, so
 * it is the same on all replicas. */
MUST_USE enum error restore_staged(const struct blank_disk *d,
				   const struct store_identity *identity, char **ret_trouble);

#endif
