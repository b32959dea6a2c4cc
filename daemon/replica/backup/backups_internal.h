/*
 * What the loop and the thread of the backups share.
 *
 *   backups.c           the loop's side: what waits for the disk, answers, the schedule
 *   backup_thread.c     makes backups, and reads pieces of them
 *   backup_copy.c       copies a scheduled backup into the directory for backups
 *   backup_directory.c  that directory
 */
#ifndef CHUBBY_REPLICA_BACKUPS_INTERNAL_H
#define CHUBBY_REPLICA_BACKUPS_INTERNAL_H

#include <stdatomic.h>

#include "replica/backup/backup_directory.h"
#include "replica/replica_internal.h"

/* Most calls that wait for their state to be on the disk. */
#define BACKUPS_WAITING_MAX 16
#define BACKUPS_JOBS_MAX 64
/* Most backups that clients fetch at once. Each takes as much of the disk as the state. */
#define BACKUPS_MADE_MAX 4
/* Time after which a backup is removed that nobody reads. */
#define BACKUPS_UNUSED_NS (60 * NS_PER_S)

/* A job for the thread. Call 0 is the schedule, whose backup is copied into the directory. */
struct backup_job {
	struct net_call call;
	uint64_t id; /* 0: make a new one */
	uint64_t offset;
	int64_t taken_unix_ms; /* of a new one */
};

struct backup_made {
	struct store_backup *backup; /* owned; NULL: free */
	uint64_t id;
	int64_t used_ns;
	bool read; /* to its end */
};

/* A copy job with a thread of its own. Its results are there once `done` is true. */
struct backup_copy {
	atomic_bool done; /* the thread or the loop has let go: the other one frees it */
	int64_t began_ns;
	bool is_slow;                      /* and the log says so */
	char *path, *cell;                 /* owned */
	struct backup_directory directory; /* its texts are these two */
	struct store_backup *backup;       /* owned; NULL: only look for existing backups */

	enum error error;
	char *text;             /* owned; the path of the file, or why there is none */
	int64_t newest_unix_ms; /* 0: there is none */
	uint64_t newest_bytes;
};

struct backups {
	struct replica *replica;

	/* These belong to the loop. */
	struct backup_directory directory; /* path NULL: there is none */
	struct backup_copy *copy;          /* owned; NULL: none is under way */
	int64_t due_ns;                    /* of the schedule; TIME_NEVER: none, or under way */
	struct backup_figures figures;
	uint32_t waiting_count;
	struct backup_waiting {
		struct net_call call;
		uint64_t revision;   /* that must be applied */
		struct slot slot;    /* that must be on the disk; 0: not known yet */
		struct slot horizon; /* that a scheduled one must have applied */
		bool has_horizon;
		int64_t taken_unix_ms, began_ns, until_ns;
	} waiting[BACKUPS_WAITING_MAX];

	/* Belongs to the thread. */
	struct backup_made made[BACKUPS_MADE_MAX];

	pthread_t thread;
	pthread_mutex_t mutex; /* for all below */
	pthread_cond_t condition;
	bool stop;
	uint32_t job_count;
	struct backup_job jobs[BACKUPS_JOBS_MAX];
};

/* ---- backup_thread.c */
void *backup_thread_main(void *backups);

/* ---- backup_copy.c */

/* Starts the job, and takes over `backup`, which may be NULL. */
struct backup_copy *backup_copy_begin(const struct backup_directory *directory,
				      struct store_backup *backup);
/* Lets go of the job. NULL is allowed. */
void backup_copy_unref(struct backup_copy *c);

#endif
