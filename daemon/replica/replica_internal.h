/*
 * What the files of the replica share.
 *
 *   start.c           reads the disk, replays the log, listens
 *   replica.c         the loop, the end
 *   engine_output.c   does what the engine puts out
 *   posted_events.c   what other threads post to the loop
 *   reader.c          the thread that reads the log for peers
 *   snapshots.c       the thread for snapshots in both directions
 *   readmission.c     a new start, after the Paxos state was lost
 *   discovery.c       where the others are, when there is no master
 *   disk.c            waits for a disk that failed
 *   reclaim.c         returns unused memory and log space
 *   reload.c          settings that are read again
 */
#ifndef CHUBBY_REPLICA_INTERNAL_H
#define CHUBBY_REPLICA_INTERNAL_H

#include <pthread.h>
#include <stdatomic.h>
#include <string.h>
#include <time.h>

#include "base/check.h"
#include "base/clock.h"
#include "support/log.h"
#include "support/log_limit.h"
#include "base/version.h"
#include "replica/common/clock_watch.h"
#include "config/config.h"
#include "engine/engine.h"
#include "net/net.h"
#include "replica/backup/backups.h"
#include "replica/reclaim.h"
#include "replica/replica.h"
#include "replica/common/common.h"
#include "replica/report/report.h"
#include "replica/resources/resources.h"
#include "store/store.h"
#include "web/web.h"

#define REPLAY_CHUNK_BYTES ((size_t)1 << 20)
#define FRAME_ARENA_MAX_BYTES ((size_t)8 << 20)

enum post_kind {
	POST_PERSISTED,
	POST_STORE_FAILED,
	POST_VALUES_DONE,
	POST_STATE_PERSISTED,
	POST_TRIMMED,
	POST_DAMAGED,
	POST_STATE_REPLACED,
	POST_LOG_READ,
	POST_SNAPSHOT_READ,
	POST_SNAPSHOT_TAKEN,
	POST_BACKUP_READ,
	POST_STOP,
	POST_STOP_NOW,
	POST_RELOAD,
};

/* An event that another thread posts to the loop; whoever takes it owns it. */
struct posted_event {
	enum post_kind kind;
	uint64_t number;       /* PERSISTED; SNAPSHOT_TAKEN: bytes so far; STATE_RENEWED:
	                        * directories of damaged files */
	enum error error;      /* STORE_FAILED, LOG_READ, SNAPSHOT_…, BACKUP_READ */
	char *text;            /* STORE_FAILED, SNAPSHOT_…, BACKUP_READ, DAMAGED: owned;
	                        * STATE_RENEWED: the notice about them */
	struct value **values; /* VALUES_DONE: owned array */
	uint32_t count;
	struct slot slot;               /* STATE_PERSISTED, TRIMMED */
	struct replica_id peer;         /* LOG_READ, SNAPSHOT_READ */
	struct store_slots slots;       /* LOG_READ: owned */
	struct codec_snapshot snapshot; /* SNAPSHOT_…; its data is not used */
	struct buffer data;             /* SNAPSHOT_READ, BACKUP_READ: owned */
	struct backup_piece piece;      /* BACKUP_READ */
	bool ready;                     /* SNAPSHOT_TAKEN: complete, verified, can be installed */
	bool log;                       /* DAMAGED: true: the log; false: the state */
};

struct frame {
	struct replica_id to;
	struct buffer bytes; /* gathers the messages of one output for this peer */
	uint32_t messages;   /* in it */
};

/* See discovery.c. */
struct discovery {
	struct discovery_job *job; /* under way; NULL: none */
	uint32_t taken;            /* how many of its results were used */
	int64_t next_ns;
	int64_t pause_ns; /* grows as long as there is no master */
};

struct replica {
	struct config *config;
	const struct store_identity *identity;
	struct store *store;
	struct engine *engine;
	struct net *net;
	struct survey survey;
	struct wait_survey wait_survey;
	struct web *web;
	struct meters *meters; /* owned */
	struct board *board;   /* owned; NULL while nobody looks */
	int64_t board_at_ns;   /* when to go on with it; TIME_NEVER: never */
	int64_t board_began_ns;
	struct audit *audit; /* owned; NULL: there is no audit log */
	struct worker reader;
	struct worker snapshots;
	struct backups *backups; /* owned; NULL before the start */
	struct service service;

	uint32_t frame_count;
	struct frame frames[MEMBERS_MAX];
	struct arena frame_arena; /* for the frame that is handled */

	struct turn turn;
	struct reclaim reclaim;
	bool gathering; /* the state is being copied for its save, some of it in each turn */
	uint32_t damage_set_aside; /* directories of damaged files */
	bool log_damaged;          /* found while it runs */
	char *damage_notice;       /* owned; NULL: none */
	char *machine_notice;      /* owned; NULL: none */
	enum wire_trouble machine_trouble;
	struct epoch seen_epoch; /* see expect_sessions() */
	struct master_changes master_changes;
	struct log_limit notes;
	struct slow slow;
	struct resources resources;
	bool storage_failed;
	bool disk_full; /* the reason why it could not start */
	bool stop_asked;
	atomic_bool loop_ended; /* the signal thread may end */
	bool clock_failed;
	struct clock_watch clock_watch;
	struct discovery discovery;
	struct readmission *readmission; /* after its Paxos state was lost: under way, or done */
	bool readmitted;
	struct disk_test *disk_test; /* after storage failed: under way, or not read yet */
	bool deaf;                   /* gRPC accepts no more connections */
	bool drained;
};

static inline struct engine_time replica_time(void)
{
	return (struct engine_time){clock_now_ns(), clock_wall_unix_ms()};
}

/* ---- start.c */
/* Starts the replica. False: the reason is in the log; what was made so far is in `r`. */
bool replica_start(struct replica *r);

/* ---- engine_output.c */
/* Makes sure that there is a frame for that replica. */
void frame_begin(struct replica *r, struct replica_id to);
/* Reports to the network layer which replicas the engine speaks with, and where. */
void replica_update_peers(struct replica *r);
/* Does what must be done at once. Called after each event. */
void replica_answer(struct replica *r);
/* Does the rest at the end of a turn, or as much of it as keeps the turn short. */
void replica_flush(struct replica *r);
/* Does all of it, when nobody waits for this replica. */
void replica_flush_all(struct replica *r);

/* ---- reader.c */
void *replica_reader_main(void *replica);

/* ---- snapshots.c */
void *replica_snapshots_main(void *replica);

/* ---- readmission.c */
/* Returns true when the master has admitted this replica again: then the process should end. */
bool readmission_turn(struct replica *r);
/* Creates the new store, after the old one was closed. False: the reason is in the log. */
bool readmission_create_store(struct replica *r);
void readmission_end(struct replica *r);
/* Returns the join token with which this replica can return after it was removed. */
void readmission_token(const struct replica *r, uint8_t ret_token[WIRE_INCARNATION_BYTES]);
/* Tries that token once. Nothing changes unless an administrator has added a member with it. */
void readmission_invite(struct replica *r);

/* ---- discovery.c */
/* Asks where the others are, while there is no master. Called in each turn of the loop. */
void discovery_turn(struct replica *r, int64_t now_ns);
void discovery_end(struct replica *r);
/* Returns "host:port,…": where clients reach the other replicas, or did. The caller frees it. */
char *replica_other_addresses(const struct replica *r);

/* ---- reload.c */
void replica_reload(struct replica *r);

/* ---- disk.c */
/* Returns whether the disk takes writes again. Never waits: call it in each turn. */
bool replica_disk_works_again(struct replica *r);
/* Ends the test, when the result does not matter any more. */
void replica_disk_test_end(struct replica *r);
/* Waits, after a start that found the disk full, until it takes writes again, or for a signal. */
enum replica_exit replica_await_room(const struct replica *r);

/* ---- posted_events.c */
struct store_callbacks replica_store_callbacks(struct replica *r);
void replica_handle_posted(struct replica *r, struct posted_event *p);
/* Frees an event with all that it owns, when the loop has ended. */
void replica_drop_posted(struct posted_event *p);

#endif
