/*
 * Inside store: which thread may touch what, and when.
 *
 *   part              thread
 *   log, trimming     log thread after store_start(), main thread before and after
 *   state, checkpoint state thread after store_start(), main thread before and after
 *   reader            any thread, under its own mutex
 *   scrub_files       scrub thread, main thread after
 *   shared            any thread, under its mutex; held for a few instructions, never over I/O
 *
 * Lock order: no function holds both mutexes.
 *
 * Invariants
 *   S1  tail and durable in memory are what the last commit wrote
 *   S2  the promise file is never ahead of the database
 *   S3  state.slot <= newest slot that log.db has synced; tail.trimmed <= state.slot, except after
 *       the install of a snapshot
 *   S4  after `failed` no thread writes, and closing leaves the files as they are
 *   S5  a checkpoint on another connection than the commits begins only when commits are not
 *       copied yet, and no other checkpoint runs beside it
 *   S6  a log that was never trimmed begins with the cell that genesis makes; one that is trimmed
 *       up to the slot in its row "first", with that of store_genesis_by_clock()
 *
 * S5 keeps SQLite before 3.51.3 from damaging a database ("WAL-reset bug" in its documentation). In
 * those versions a checkpoint that finds everything copied may miss that a commit restarts the WAL,
 * and take later commits for copied ones. As long as commits are left to copy, no commit can
 * restart it. These connections commit and copy:
 *
 *   log.db    commits: log thread. Copies: the state thread, when the log thread asks for it right
 *             after a commit; then the log thread copies what is left, and only then asks again
 *             (enum checkpoint_step). When it cannot wait, the log thread withdraws its request and
 *             copies all. The reader's and the scrub's connections do neither.
 *   state.db  commits and copies: one connection. Snapshots, backups and the scrub read through
 *             others.
 *   the rest  has one connection at a time: genesis, the open until the threads start, the close
 *             after they ended, snapshots that are made and that come in.
 *
 * Only the last connection to close copies as it closes, and no other process gets at the files
 * while a replica runs (vfs.c).
 */
#ifndef CHUBBY_STORE_INTERNAL_H
#define CHUBBY_STORE_INTERNAL_H

#include "store.h"

#include "base/check.h"
#include "store/budget.h"
#include "store/files/files.h"
#include "store/files/shrink.h"

#include <pthread.h>
#include <sqlite3.h>
#include <sys/types.h>

#define STORE_PAGE_BYTES 4096u

/* Frames in the WAL of log.db from which on it is copied into the database, in the background. As
 * measured, SQLite's own default is faster than never copying,
 * since the file is then overwritten, not extended. */
#ifndef STORE_CHECKPOINT_FRAMES
#define STORE_CHECKPOINT_FRAMES 1000
#endif
/* The same for state.db. Nobody waits for the state, so its own commits may copy the WAL. */
#ifndef STORE_STATE_CHECKPOINT_FRAMES
#define STORE_STATE_CHECKPOINT_FRAMES 1000
#endif

/* Pages that one vacuum step moves at most, and unused pages that are worth a vacuum. */
#ifndef STORE_VACUUM_PAGES
#define STORE_VACUUM_PAGES 128
#endif
#define STORE_VACUUM_MIN_PAGES (2 * STORE_VACUUM_PAGES)

/* Rows and bytes that one transaction trims at most, so that it delays no commit for long. */
#define STORE_TRIM_ROWS 512
#define STORE_TRIM_BYTES ((uint64_t)4 << 20)

#define STORE_APPLICATION_LOG 0x4348424c   /* "CHBL" */
#define STORE_APPLICATION_STATE 0x43484253 /* "CHBS" */

#define STORE_FILE_LOG "log.db"
#define STORE_FILE_STATE "state.db"
#define STORE_FILE_PROMISE "promise"
#define STORE_FILE_LOCK "lock"
#define STORE_FILE_PROBE "probe"
/* Suffix of the files that genesis builds.
 * They are renamed when all are on the disk, log.db last. */
#define STORE_NEW ".new"
#define STORE_FILE_IMAGE "snapshot.tmp"
#define STORE_FILE_PART "snapshot.part"
#define STORE_FILE_READY "snapshot.ready"
#define STORE_FILE_BACKUP "backup.tmp"
#define STORE_FILE_SUSPECT "suspect"

/* ---- log.db --------------------------------------------------------------------------------- */

struct log_db {
	sqlite3 *db; /* owned; NULL when memory is lost */
	sqlite3_stmt *begin, *commit, *checksum_of, *put, *put_meta, *put_two_meta, *trim_scan,
		*trim;
	struct paxos_durable durable;
	struct log_tail tail;
	bool doubt;  /* stored: memory was not whole at a start, and was not vetted since */
	bool unsure; /* ... because the disk may have gone back */
	int wal_frames;
	int wal_retained;       /* as last given to wal_retain() */
	uint64_t wal_commits;   /* transactions that wrote to the WAL */
	int block_fd;           /* for store_sync_block() */
	struct budget budget;   /* the log thread's copy */
	struct slot replicated; /* likewise */
	bool vacuums;
	struct slot wiped_until; /* rows up to here are overwritten when deleted; 0: none is */
};

/* The row "doubt" holds this word if the disk may have gone back,
 * and "yes" if only the last write may be torn. */
#define LOG_DOUBT_KEY "doubt"
#define LOG_UNSURE "unsure"

MUST_USE int log_prepare(struct log_db *log);
void log_finalize(struct log_db *log);
/* Reads the promise and the tail, and verifies the whole log, row by row, against its checksums and
 * the tail (log.c). */
MUST_USE enum error log_verify(struct store *s, char **ret_trouble);
MUST_USE int log_put_row(struct store *s, const struct paxos_accepted *a, struct log_tail *tail);
MUST_USE int log_put_meta(struct store *s, const struct paxos_durable *durable,
			  const struct log_tail *tail);
/* Reads the row at which a statement stands that selects LOG_ROW_COLUMNS. */
MUST_USE enum error log_read_row(const struct store_identity *identity, sqlite3_stmt *row,
				 struct paxos_accepted *ret_accepted, uint64_t *ret_checksum,
				 char **ret_trouble);
#define LOG_ROW_COLUMNS                                                                            \
	"slot, round, replica, incarnation_high, incarnation_low, value_checksum, row_checksum,"   \
	" value"

/* Trimming (trim.c). */
uint64_t log_weight(const struct log_tail *tail);
bool trim_due(const struct store *s, struct slot state_slot);
MUST_USE int trim_some(struct store *s, struct slot state_slot, struct log_tail *tail);

/* ---- state.db ------------------------------------------------------------------------------- */

struct state_db {
	sqlite3 *db; /* owned; NULL when state.db cannot be used */
	sqlite3_stmt *begin, *commit, *put, *delete, *put_meta;
	int wal_frames; /* length of the WAL at the last commit */
	struct state_mark mark;
};

/* Rows on their way to the disk, encoded one after the other. */
struct state_save {
	struct state_mark mark;
	struct buffer rows;
	uint64_t row_count;
	uint64_t after_write; /* number of the log write that must be durable first */
	uint32_t format;      /* that the rows need; 0: the first */
	struct row walked;    /* while all rows are gathered: the last one, by kind and key */
	bool all_walked;
	int64_t began_ns;
	char *why; /* owned; the damage for which these are all rows. NULL: the file is whole */
};

void state_save_free(struct state_save *save);
MUST_USE int state_prepare(struct state_db *state);
void state_enable_checkpoints(
	struct state_db *state); /* by its commits, which fail if that fails */
void state_finalize(struct state_db *state);
void state_encode_row(struct buffer *rows, const struct row *row);
/* Tells whether the log knew that slot as chosen before the state was saved with it. */
bool state_is_kept(sqlite3 *db, const struct store_identity *identity, struct slot slot);
/* Writes the rows in one transaction. */
MUST_USE int state_write(struct state_db *state, const struct store_identity *identity,
			 const struct state_save *save);

/* Selects the rows of state.db, or of a copy, for state_check_row(): kind, key, data, checksum. */
#define STATE_ROWS_SQL "SELECT kind, key, data, checksum FROM rows"
MUST_USE enum error state_check_row(const struct store_identity *identity, sqlite3_stmt *row,
				    char **ret_trouble);
/* Reads which slot, revision and digest a state database holds. */
MUST_USE enum error state_read_mark(sqlite3 *db, const char *file,
				    const struct store_identity *identity,
				    struct state_mark *ret_mark, char **ret_trouble);
MUST_USE int state_put_mark(sqlite3_stmt *put, const struct store_identity *identity,
			    const struct state_mark *mark);
/* Creates state.db.new with the cell that every replica starts from; `first` is its slot, and
 * `members` are as for store_join() (genesis.c). */
MUST_USE enum error state_create(const char *directory, const struct store_identity *identity,
				 struct slot first, struct bytes members, char **ret_trouble);
/* Returns the mark of the state that state_create() makes at that slot without `members`. */
struct state_mark state_first_mark(const struct store_identity *identity, struct slot first);
/* Creates state.db.new with the rows of any cell. */
MUST_USE enum error state_create_of(const char *directory, const struct store_identity *identity,
				    const struct state_save *save, char **ret_trouble);
/* Opens state.db and reads its mark (open.c). STORAGE_CORRUPT: it cannot be used. */
MUST_USE enum error state_open(struct store *s, char **ret_trouble);
/*
 * Replaces a state that cannot be used, beside a log that is whole (rebuild.c): sets it aside, and
 * begins a new one if the log reaches back to the first state; replaying the log then completes it.
 * STORAGE_CORRUPT: the log does not reach back, so the state must come from another replica.
 */
MUST_USE enum error state_rebuild(struct store *s, struct cell **ret_cell, char **ret_trouble);
/* Writes all rows into a new state.db, in place of a damaged one (state_replace.c). */
MUST_USE enum error state_replace(struct store *s, const struct state_save *save,
				  char **ret_trouble);
/* Renames state.db.new, which is synced, to state.db, which must be gone, and opens it. */
MUST_USE enum error state_take_new(struct store *s, char **ret_trouble);
/* Sets the damaged files aside, as the first step of state_rebuild(); `state_trouble` then tells
 * where they are. Nobody may have them open. */
MUST_USE enum error state_put_aside(struct store *s, char **ret_trouble);
/* Loads all rows and verifies them:
 * checksums, the digest and revision of `mark`, the cell (load.c). */
MUST_USE enum error state_load(sqlite3 *db, const char *file, const struct store_identity *identity,
			       const struct state_mark *mark, struct cell **ret_cell,
			       char **ret_trouble);

/* ---- snapshots ------------------------------------------------------------------------------ */

/* Tells whether the log can continue after `size` more bytes are written (budget.c). */
bool store_room_for(const char *directory, uint64_t size);
/* Copies one consistent state of state.db, beside its writer, into a new file; a file of that name
 * is removed before. Does not sync. STORAGE_FULL also if the disk would not keep room for the log
 * beside the copy. Any thread but the replica's may call it (image.c). */
MUST_USE enum error state_copy(struct store *s, const char *directory, const char *file,
			       struct state_mark *ret_mark, char **ret_trouble);
/* Checks that a database has the two tables of a state and nothing else: no view, trigger or
 * virtual table that somebody added (snapshot_receiver.c). */
MUST_USE enum error state_check_tables(sqlite3 *db, const char *file, char **ret_trouble);
/* Computes the checksum over the first `size` bytes of a file;
 * false with errno if they cannot be read. */
MUST_USE bool image_checksum(int fd, uint64_t size, uint64_t *ret_checksum);
/* Appends at most `size` bytes, from `offset` on, of a file that has `total`. INVALID_ARGUMENT:
 * `offset` is beyond the end. STORAGE_IO. */
MUST_USE enum error image_read(int fd, uint64_t total, uint64_t offset, size_t size,
			       struct buffer *ret_data);

/* Verifies a whole state database that nobody has open: it must hold an intact state of the cell of
 * `identity`. Returns whose it is, and what it holds (snapshot_receiver.c). */
MUST_USE enum error snapshot_verify(const char *directory, const char *file,
				    const struct store_identity *identity,
				    struct store_identity *ret_inside, struct state_mark *ret_mark,
				    char **ret_trouble);

/*
 * Installs a snapshot, at open (install.c). Each of these steps is durable before the next begins:
 *
 *   1  "install" in log.db: the snapshot's mark         nothing has changed yet
 *   2  state.db's WAL removed                           from here on only forward
 *   3  snapshot.ready renamed to state.db
 *   4  log trimmed up to the mark, "install" removed    one transaction
 *
 * install_pending() finds an install that was recorded but not finished. install_find() finds a
 * snapshot that is ready and useful, and removes one that is not useful.
 */
MUST_USE enum error install_pending(struct store *s, char **ret_trouble);
MUST_USE enum error install_find(struct store *s, char **ret_trouble);
MUST_USE enum error install_record(struct store *s, char **ret_trouble);
MUST_USE enum error install_swap(struct store *s, char **ret_trouble);
/* Checks that the state that was swapped in is the recorded one, or a later one. */
MUST_USE enum error install_check(const struct store *s, char **ret_trouble);
MUST_USE enum error install_finish(struct store *s, char **ret_trouble);

/* ---- damaged files (damaged_files.c) -------------------------------------------------------- */

/* Moves state.db alone, which nobody has open, into a directory "damaged-<UTC time>". */
MUST_USE enum error state_set_aside(const char *directory, const char *why, char **ret_where,
				    char **ret_trouble);

/* ---- whose the files are (identity.c) ------------------------------------------------------- */

/* Reads the identity from the main file of one database alone. */
MUST_USE enum error store_identity_of(const char *directory, const char *file, int64_t application,
				      struct store_identity *ret_identity, char **ret_trouble);
bool identity_equal(const struct store_identity *a, const struct store_identity *b);
/* Does what store_read_identity() does, and also gives a sentence. */
MUST_USE enum error identity_find(const char *directory, struct store_identity *ret_identity,
				  char **ret_trouble);
/* Checks that log.db, the promise file and state.db belong to one replica. INVALID_ARGUMENT: they
 * do not, and leave open whose memory this is.
 * Incarnations are not compared: those are one replica's. */
MUST_USE enum error identity_check_files(const char *directory, const struct promise_file *promise,
					 char **ret_trouble);

/* ---- the store ------------------------------------------------------------------------------ */

struct queued_write {
	struct queued_write *next;
	uint64_t number;
	bool promise_changed, unsure;
	struct paxos_durable durable;
	uint32_t accepted_count;
	struct paxos_accepted accepted[];
};

/* Progress of copying log.db's WAL. The state thread copies only in COPYING,
 * the log thread only after it has set IDLE: S5. */
enum checkpoint_step { CHECKPOINT_IDLE, CHECKPOINT_WANTED, CHECKPOINT_COPYING, CHECKPOINT_COPIED };

struct store_shared {
	pthread_mutex_t mutex;
	pthread_cond_t log_wake;
	pthread_cond_t state_wake; /* on CLOCK_MONOTONIC */
	pthread_cond_t scrub_wake; /* on CLOCK_MONOTONIC */
	bool log_sleeps;
	bool state_sleeps;
	bool closing;
	bool log_done; /* the log thread will write nothing more */
	bool failed;
	bool vetted;
	/* The queue has no bound here: paxos has at most PAXOS_ALPHA slots open,
	 * and holds learnt ones back. */
	struct queued_write *queue, **queue_end;
	struct queued_write *batch;    /* under way; its content belongs to the log thread */
	uint64_t submitted, persisted; /* numbers of writes */
	struct slot synced;            /* newest slot or trim point that log.db has synced */
	struct slot kept;              /* newest slot that log.db, synced, knows as chosen */
	struct state_save *save; /* queued or under way; content belongs to the state thread */
	struct slot state_slot;
	char *state_damage; /* owned; damage of state.db, for which the next save writes it anew */
	struct buffer members; /* of the state that was saved or loaded last */
	bool members_new;      /* ... and log.db does not have them yet */
	uint32_t format;       /* of that state; see struct cell_meta */
	bool format_new;       /* ... and log.db may not have it yet */
	bool held;             /* an image holds the log: it is not trimmed beyond `hold` */
	struct slot hold;
	enum checkpoint_step checkpoint;
	struct budget budget;
	struct slot replicated; /* store_set_replicated() */
	struct store_counters counters;
};

struct store {
	char *directory;
	int lock_fd;
	struct store_options options;
	struct store_identity identity;
	bool identified;   /* identity is known */
	bool checks_pages; /* an earlier store failed over damage: the open checks all pages */
	bool untouched;    /* no replica has run on these files */
	enum paxos_memory memory;
	char *memory_trouble;       /* owned; why memory is not whole */
	char *state_trouble;        /* owned; why the state cannot be loaded */
	struct store_damage damage; /* owned; what was found first */
	bool installing;            /* during the open: a snapshot replaces the state */
	bool install_recorded;      /* ... and log.db says so */
	struct state_mark install;  /* which one */

	struct log_db log;
	struct promise_file promise;
	struct state_db state;
	sqlite3 *checkpointer; /* the state thread's connection to log.db */
	struct {
		pthread_mutex_t mutex;
		sqlite3 *db;
		sqlite3_stmt *range;
	} reader;

	struct store_callbacks callbacks;
	bool started;
	/* Size of the rows of the last state write.
	 * It belongs to the replica's thread, as the next ones do. */
	size_t saved_bytes;
	uint64_t unsaved_bytes;       /* weight that the log has gained since then */
	struct state_save *gathering; /* owned; not complete yet */
	pthread_t log_thread, state_thread, scrub_thread;
	bool scrubs_state; /* set before the threads start */
	struct scrub_file {
		int fd; /* -1: none */
		ino_t inode;
	} scrub_files[2]; /* of log.db and state.db; the scrub thread owns them */
	struct store_shared shared;
};

/* Keeps the cell's members and its format for log.db, which gets them with its next transaction. */
void store_keep_members(struct store *s, const struct cell *c);
/* Measures the volume, and publishes the new budget. Not for the replica's thread. */
struct budget store_update_budget(struct store *s);
/* Tells whether the state thread has a save to write. Call it under the mutex. */
bool save_ready(const struct store_shared *sh);
/* Notes damage for store_damage(); only the first counts. */
void store_note_damage(struct store *s, const char *file, const char *found);
/* Tells whether the directory holds a store, whole or not, but no unfinished genesis. */
bool holds_store(const char *directory);
/* Locks the directory for this process. BUSY: another daemon uses it. */
MUST_USE enum error store_lock(const char *directory, int *ret_fd, char **ret_trouble);
/* Makes a store in a directory that the caller has locked. EXISTS: it holds one already. */
MUST_USE enum error genesis_locked(const char *directory, const struct store_identity *identity,
				   struct slot first, struct bytes members, char **ret_trouble);

/* Reports the first failure to the host and stops all threads of the store.
 * Takes over `trouble`. */
void store_fail(struct store *s, enum error e, char *trouble);

void *log_thread_main(void *store);
void *state_thread_main(void *store);
void *scrub_thread_main(void *store);
/* Copies the write-ahead log into the database, as far as no other connection is in the way. */
MUST_USE int store_checkpoint(sqlite3 *db);

#endif
