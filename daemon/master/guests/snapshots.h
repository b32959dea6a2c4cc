/*
 * Snapshot reads return a result that exceeds one message in pages, all at one revision.
 *
 * When the last items arrive, the master copies their metadata, ACLs and contents. Directory
 * listings are not copied, because a directory may have a million children. Each page continues
 * through the live directory instead, and skips the children that were created after the revision.
 * The names of children that are deleted in the meantime are saved. A read therefore finishes
 * however fast the directory changes.
 *
 * Snapshots exist only in the master's memory. After a failover the gateway starts again.
 */
#ifndef CHUBBY_MASTER_SNAPSHOTS_H
#define CHUBBY_MASTER_SNAPSHOTS_H

#include "master/calls/calls.h"

struct read_snapshots {
	struct read_snapshot *list; /* owned, oldest first */
};

/* Answers a Look that names a snapshot. The caller has resolved its root. */
void read_snapshot_request(struct master *m, struct inbound *in);
/* Saves the names that an applied entry has removed from directories that are being listed. */
void read_snapshots_applied(struct read_snapshots *all, const struct outcome *o);
/* Discards the snapshots that have been idle for too long, or all of them at TIME_NEVER. */
void read_snapshots_expire(struct read_snapshots *all, int64_t now_ns);

#endif
