/*
 * disk_watch: measures how long a durable write takes, and notices a disk that hangs.
 *
 * The measurements are the writes of the log. An idle replica has none, so it syncs one block of an
 * unnamed file in its data directory every two seconds. A thread does that, and nothing ever waits
 * for the thread. Errors are left to the store, which meets them with its next write.
 */
#ifndef CHUBBY_REPLICA_REPORT_DISK_WATCH_H
#define CHUBBY_REPLICA_REPORT_DISK_WATCH_H

#include <stdbool.h>
#include <stdint.h>

struct disk_watch {
	struct idle_sync *sync; /* shared with its thread; NULL: there was none yet */
	int64_t sync_began_ns;  /* 0: none is under way */
	int64_t took_ns[2];     /* the last two writes, the newest first */
	int64_t ended_ns;       /* of the newest */
	/* The results of disk_watch_turn(). One slow write alone does not count. */
	int64_t write_ns;
	bool hung;
};

/* Records a finished write. */
void disk_watch_note(struct disk_watch *w, int64_t began_ns, int64_t ended_ns);
/* Updates the results, and starts a sync if one is due. `log_began_ns` is the start of the
 * unfinished log write; 0: there is none. */
void disk_watch_turn(struct disk_watch *w, const char *directory, int64_t now_ns,
		     int64_t log_began_ns);
void disk_watch_release(struct disk_watch *w);

#endif
