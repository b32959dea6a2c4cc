/*
 * backup: copies of this replica's state, made on their own thread: for clients, which fetch them
 * piece by piece, and on a schedule, into a directory.
 *
 * A backup holds all that was applied when it was asked for. state.db is behind that. So the loop
 * first saves the state, and gives the thread its job when the state is on the disk. A scheduled
 * backup also waits until this replica has applied every write that the cell had acknowledged when
 * the backup became due. The file carries that time, not the time at which it was written.
 *
 * All functions belong to the replica's thread.
 */
#ifndef CHUBBY_REPLICA_BACKUPS_H
#define CHUBBY_REPLICA_BACKUPS_H

#include "net/net.h"

struct replica;
struct backups;
struct store_backup;

/* The answer of the thread to a call; call 0 is the schedule. */
struct backup_piece {
	struct net_call call;
	uint64_t id, total_bytes;
	struct revision revision;
	struct store_backup *backup; /* of the schedule: whoever gets this owns it */
};

struct backup_figures {
	int64_t good_unix_ms; /* when the last good scheduled one was made; 0: there is none */
	uint64_t good_bytes;
	uint64_t failures;     /* since the start */
	uint32_t failures_now; /* since the last good one, with these settings */
};

struct backups *backups_start(struct replica *r);
/* Takes over new settings. */
void backups_reconfigure(struct replica *r);
/* NULL is allowed. */
void backups_stop(struct backups *b);
void backups_request(struct replica *r, struct net_call call, const struct request *request);
/* Called in each turn of the loop. Gives the thread the jobs whose state is on the disk by now, and
 * begins a scheduled backup that is due. */
void backups_turn(struct replica *r);
void backups_answer(struct replica *r, struct backup_piece piece, enum error error,
		    const char *trouble, struct bytes data);
struct backup_figures backups_figures(const struct backups *b);

#endif
