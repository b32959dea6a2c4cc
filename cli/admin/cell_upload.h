/* Uploads the backup of `chubby cell init --from-backup` to a blank replica, from a local file or
 * from another replica's backup directory. Statuses are those of cell_calls.h. */
#ifndef CHUBBY_CLI_CELL_UPLOAD_H
#define CHUBBY_CLI_CELL_UPLOAD_H

#include "cell_calls.h"

struct upload_source {
	int fd;            /* The caller closes it. With -1, a replica supplies the backup. */
	uint32_t position; /* of that replica */
	uint64_t digest, total_bytes;
};

/* Opens a backup file, or standard input for "-", and reads its digest. The replicas verify it. */
int upload_source_open(const char *path, struct upload_source *ret_source);
/* Sends the STAGE request with each piece that the replica lacks, and returns the last reply. */
int upload_run(struct cell_calls *c, const struct upload_source *source, uint32_t position,
	       struct request stage, struct arena *arena, struct reply *ret_reply);

#endif
