/*
 * store: what a replica keeps on its disk (docs/design.md, 6).
 *
 * A data directory holds
 *   log.db      the log, the promise, the identity of cell and replica; one sync for each batch
 *   state.db    the cell's rows at one slot, written lazily
 *   promise     two 4 KiB slots that repeat incarnation, promise and longest lease, so that the
 *               replica notices when the database went back
 *   lock        locked with flock() while a daemon uses the directory
 *   snapshot.*  a snapshot that is made (tmp), comes in (part), or waits to be installed (ready)
 *   suspect     an empty file: a store failed over damage, and the next open checks all pages
 *   damaged-*   directories with damaged files, for a person to look at; the newest three
 *
 * Threads: store_open(), store_load() and store_close() block and belong to the main thread. After
 * store_start() the replica's thread submits writes and never waits. Two writer threads (log,
 * state) make the writes and report through the callbacks, *on the writer threads*: the host passes
 * the reports on to its loop. The store takes references to the values inside submitted writes, and
 * hands them back with the report, since value references belong to the replica's thread.
 *
 * Order of durability: the transaction is committed and synced; then, if the promise changed, the
 * promise file is written and synced; then the write is reported. State is never written past what
 * log.db has synced. The log is trimmed only below what state.db has synced.
 *
 * Errors: after the first failed write or sync the store writes nothing more, and reports nothing
 * as done (fsyncgate). The host stops promising, and reopens the store from the disk.
 */
#ifndef CHUBBY_STORE_STORE_H
#define CHUBBY_STORE_STORE_H

#include "support/histogram.h"
#include "cell/cell.h"
#include "paxos/paxos.h"
#include "store/staging.h"
#include "store/successor.h"
#include "store/volume.h"

/* The newest format that this program reads. A database leaves the first format when it first holds
 * other members than those that the cell was made with; from then on older versions refuse the
 * directory. It gets a later format when it first holds the change that raises the cell to it, or a
 * state of that format. See CONTRIBUTING.md. */
#define STORE_SCHEMA_VERSION CELL_FORMAT
#define STORE_SCHEMA_MEMBERS 2
#define STORE_SCHEMA_FIRST 1
#define STORE_TEXT_MAX_BYTES 256

/* Slots kept in the log below the state, for replicas that are behind. A small volume keeps less
 * (budget.h). */
#define STORE_KEEP_SLOTS_DEFAULT 500000
#define STORE_KEEP_BYTES_DEFAULT ((uint64_t)1 << 30)
/* The log that remains although no replica needs it. */
#define STORE_KEEP_REPLICATED_BYTES ((uint64_t)32 << 20)

struct store_member {
	struct replica_id replica;
	struct incarnation incarnation;
	char address[STORE_TEXT_MAX_BYTES]; /* for clients: host:port */
	char peer_address[STORE_TEXT_MAX_BYTES];
	char web_address[STORE_TEXT_MAX_BYTES]; /* may be empty */
};

/* The identity of a replica; genesis writes it once. */
struct store_identity {
	uint64_t cell_id_high;
	uint64_t cell_id_low;
	char cell_name[STORE_TEXT_MAX_BYTES];
	uint8_t handle_key[32];
	int64_t created_unix_ms;
	struct replica_id self;
	struct incarnation incarnation;
	uint32_t member_count;
	struct store_member members[MEMBERS_MAX];
	uint32_t format; /* STORE_SCHEMA_…; 0 at genesis: the first */
};

/*
 * Creates a data directory for one replica of a new cell: identity, empty log, the state of an
 * empty cell, promise file. EXISTS if the directory already holds a store. *ret_trouble, here and
 * below, is a sentence for people, which the caller frees.
 */
MUST_USE enum error store_genesis(const char *directory, const struct store_identity *identity,
				  char **ret_trouble);
/*
 * Does the same, but the cell's numbers begin at its clock (cell_new_by_clock()): for a cell that
 * may take the place of an earlier one. This first state stands at slot 1, and the log begins
 * behind it. So a replica that joins later fetches the state, whatever version its program has. If
 * the log were empty, it would begin with the numbers of store_genesis().
 */
MUST_USE enum error store_genesis_by_clock(const char *directory,
					   const struct store_identity *identity,
					   char **ret_trouble);
/* Creates the directory of a replica that joins a cell:
 * `members` is what cell_set_members() takes. */
MUST_USE enum error store_join(const char *directory, const struct store_identity *identity,
			       struct bytes members, char **ret_trouble);

/* The record of a blank replica (daemon/blank), in a directory that holds no store yet. */
struct store_blank;
#define STORE_BLANK_MAX_BYTES 8192

bool store_blank_is_there(const char *directory);
/* Makes the directory if need be, locks it, and appends its record, if it has one. */
MUST_USE enum error store_blank_open(const char *directory, struct store_blank **ret_blank,
				     struct buffer *ret_record, char **ret_trouble);
/* Replaces the record, durably and as a whole. */
MUST_USE enum error store_blank_write(struct store_blank *b, struct bytes record,
				      char **ret_trouble);
/* Does what store_genesis_by_clock() does. It closes *b in any case, and sets it to NULL. */
MUST_USE enum error store_blank_genesis(struct store_blank **b,
					const struct store_identity *identity, char **ret_trouble);
/* Unlocks the directory. NULL is allowed. */
void store_blank_close(struct store_blank *b);
/* Deletes the record durably, if there is one. No replica may run beside a record. */
MUST_USE enum error store_blank_remove(const char *directory, char **ret_trouble);

/* Makes the directory if need be, and finds out whether it takes writes, as store_probe() does.
 * Call it before you ask the cell for what only store_join() can use, since the cell gives that
 * once. A directory that this function made is not empty afterwards. */
MUST_USE enum error store_prepare(const char *directory, char **ret_trouble);

/* Tests whether the directory takes a few megabytes, durably, in a file that is removed again.
 * STORAGE_FULL: the disk or a quota is full. STORAGE_IO: any other cause, such as a file system
 * that became read-only. May block for as long as the disk does; any thread may call it. */
MUST_USE enum error store_probe(const char *directory, char **ret_trouble);
/* Writes and syncs one block of an unnamed file in the directory. `*fd` is -1 at first, and then
 * holds the file, which the caller closes. Errors are left for the next real write to report. */
void store_sync_block(const char *directory, int *fd);

/* Tells whether the directory holds a store, whole or not. */
bool store_is_there(const char *directory);

/* Returns the process that uses the directory; 0:
 * there is none, or it cannot be known. Only reads. */
int store_using_process(const char *directory);

/* Explains why the system refused something in the directory; `code` is errno. If the files belong
 * to another user, the text also has the command that helps. The caller frees it. */
char *store_explain_errno(const char *directory, int code);

/*
 * Moves all files of a store that nobody has open, except the lock file, into a new directory
 * "damaged-<UTC time>" inside `directory`, and writes the sentence `why` into a file "why" there.
 * *ret_where is the path of the new directory, which the caller frees. After a crash in the middle
 * the directory still holds a store that tells whose it is, but whose memory is lost: call this
 * again. NOT_FOUND: no store; BUSY: another process uses it; STORAGE_IO, STORAGE_FULL.
 */
MUST_USE enum error store_set_aside(const char *directory, const char *why, char **ret_where,
				    char **ret_trouble);

/* Does the same with state.db alone, when the state in it is whole and yet wrong. The next
 * store_load() makes the state anew from the log, or finds none. */
MUST_USE enum error store_set_state_aside(const char *directory, const char *why, char **ret_where,
					  char **ret_trouble);

/* Deletes a directory that store_set_aside() has created. */
void store_discard_aside(const char *path);

/* Returns a sentence about the damaged files that are still set aside, which the caller frees;
 * NULL: there are none. *ret_count is the number of their directories.
 * Blocks; any thread may call it. */
char *store_damaged_files_notice(const char *directory, uint32_t *ret_count);

/*
 * Reads whose a store is or was, from log.db or else from state.db, whatever became of the other
 * files; also in a directory that store_set_aside() made. Only reads. STORAGE_CORRUPT: neither file
 * tells; STORAGE_VERSION: a newer program wrote it.
 */
MUST_USE enum error store_read_identity(const char *directory, struct store_identity *ret_identity);

struct store;

struct store_options {
	uint64_t keep_slots; /* 0: the default */
	uint64_t keep_bytes;
	int64_t scrub_pause_ns; /* between two pieces that the scrub reads; 0: the default */
	/* A replica that goes on with these files sets both;
	 * a program that only reads them does not. */
	bool distrust_copies; /* a directory that was copied back may be an old copy */
	bool distrust_disk;   /* a power cut may cost what the disk reported as durable */
};

/*
 * Opens a store and verifies it: walks the write-ahead logs before SQLite sees them, and checks
 * every row's checksum, the promise file and the schema version. NOT_FOUND: the directory holds no
 * store ("join only"). STORAGE_VERSION: a newer version wrote it. BUSY: another daemon uses it.
 * INVALID_ARGUMENT: the files belong to different replicas. STORAGE_IO and STORAGE_FULL: the files
 * could not even be read. Damage is no error here: store_recover() reports it as the state of the
 * memory (LOST, DOUBTFUL or UNSURE) with a sentence, so that the daemon can start and say so.
 */
MUST_USE enum error store_open(const char *directory, const struct store_options *options,
			       struct store **ret_store, char **ret_trouble);

const struct store_identity *store_identity(const struct store *s);
/* Tells whether no replica has run here before, as far as the files show:
 * versions before 0.2.2 did not note it. */
bool store_is_untouched(const struct store *s);

/* Returns the members for a cell whose state is damaged, as of some slot that the log has, or up to
 * which it is trimmed. Empty: they are those of the identity. The caller releases the buffer, also
 * after an error. */
MUST_USE enum error store_members(struct store *s, struct buffer *ret_members, char **ret_trouble);

/* The first damage that was found when this store was opened and loaded, repaired since or not. The
 * sentence `found` says more exactly what was damaged.
 * store_damage() returns NULL if there was none. */
struct store_damage {
	const char *file; /* its name in the directory */
	char *found;
	char *moved_to; /* the directory into which the file was moved; NULL: it was not */
};
const struct store_damage *store_damage(const struct store *s);

/* Returns what paxos needs. `ret_recovered->tail` is an array that the caller frees with free()
 * after paxos_new() took the references.
 * *ret_trouble says why the memory is not whole, or is NULL. */
MUST_USE enum error store_recover(struct store *s, struct paxos_recovered *ret_recovered,
				  char **ret_trouble);

/*
 * Loads the state, which is complete up to *ret_applied; its rows go through codec and
 * cell_load_row(). The caller then replays store_read_log() from there to the watermark. A damaged
 * state is set aside; if the log still reaches back to the first state of the cell, that one takes
 * its place. STORAGE_CORRUPT, with a sentence: no state is left, and the log alone does not make
 * one. The replica can then go on as an acceptor, without state, until a snapshot from another one
 * is ready. Call it after store_recover(). If the memory is LOST, all files stay as they are: then
 * the state is whole, or there is none.
 */
MUST_USE enum error store_load(struct store *s, struct cell **ret_cell, struct slot *ret_applied,
			       char **ret_trouble);

/*
 * Reads the stored slots between `from` and `through`, both included, in ascending order: at most
 * `max_bytes` of values, but at least one slot. Verifies each entry's checksum (STORAGE_CORRUPT).
 * The caller owns the array and its references. Any thread may call it: it uses a connection of its
 * own under a mutex.
 */
struct store_slots {
	uint32_t count;
	struct paxos_accepted *entries;
};
MUST_USE enum error store_read_log(struct store *s, struct slot from, struct slot through,
				   size_t max_bytes, struct store_slots *ret_slots);
void store_slots_release(struct store_slots *slots);

/* ---- running -------------------------------------------------------------------------------- */

/* Reports of a running store. The last two may be NULL. */
struct store_callbacks {
	void *context;
	/* All log writes up to `number` are durable; `count` of them were in the batch. Called once
	 * for each sync, on the log thread. */
	void (*log_persisted)(void *context, uint64_t number, uint32_t count);
	/* A write or sync failed: nothing more will come. `trouble` is valid during the call. */
	void (*failed)(void *context, enum error e, const char *trouble);
	/* The store no longer needs these values: they are to be unreferenced on the replica's
	 * thread. The callee frees the array. Called on the log thread, just before
	 * log_persisted. */
	void (*values_done)(void *context, struct value **values, uint32_t count);
	/* State up to `slot` is durable. Called on the state thread. */
	void (*state_persisted)(void *context, struct slot slot);
	/* The log was trimmed up to `slot`. Called on the log thread. */
	void (*trimmed)(void *context, struct slot slot);
	/*
	 * Stored data is damaged, although the store works. If it is the state, the next
	 * store_save_state() writes all of it anew, and should come soon. If it is the log, what
	 * paxos and the cell hold in memory is whole, but the next open will call the memory LOST.
	 * Called once for each damage, on the scrub thread. `found` is valid during the call.
	 */
	void (*damaged)(void *context, bool log, const char *found);
	/* The state was written anew; the damaged one is in the directory `aside`.
	 * Called on the state thread. */
	void (*state_replaced)(void *context, const char *moved_to);
};

/* Starts the threads. A store whose memory is LOST stays as it is: store_start() succeeds, but
 * writes are dropped and never reported, and the state is not saved. */
MUST_USE enum error store_start(struct store *s, const struct store_callbacks *callbacks,
				char **ret_trouble);

/* Queues a write: copies its rows and its state, and takes one reference to each value. Never
 * blocks. Writes that gather while one sync runs go into the next transaction. */
void store_write(struct store *s, const struct paxos_write *w);

/* Notes that all members have the log up to `slot`. */
void store_set_replicated(struct store *s, struct slot slot);
/* Returns how much log the volume has room to retain. */
uint64_t store_log_room_bytes(struct store *s);

/* Notes that a majority has vetted this replica's memory. A doubt about the end of the write-ahead
 * log is remembered over restarts; it ends with the next write. Any thread may call it. */
void store_vetted(struct store *s);

/*
 * Saves all rows that are dirty at the end of `slot`, in one transaction. The store copies
 * (encodes) them during the call, and clears the cell's dirty set. Returns false, and does nothing,
 * while an earlier save is under way. The write waits until log.db has synced `slot`.
 */
MUST_USE bool store_save_state(struct store *s, struct cell *c, struct slot slot);
/* Does the same, but copies for some milliseconds only, since a hundred thousand rows may be dirty.
 * GATHER_GOES_ON: the host calls it again in its next turn,
 * with the slot that is applied by then. */
enum store_gathered { GATHER_REFUSED, GATHER_GOES_ON, GATHER_DONE };
MUST_USE enum store_gathered store_gather_state(struct store *s, struct cell *c, struct slot slot);
/* Tells whether the log has grown so much that the state should be saved now, even if no row is
 * dirty: only then can the log be trimmed. For the replica's thread. */
bool store_wants_save(struct store *s, struct slot applied);
/* Returns the size of the rows that the last save copied. For the replica's thread. */
size_t store_saved_bytes(const struct store *s);

/* ---- snapshots -------------------------------------------------------------------------------
 *
 * A replica whose missing slots are trimmed everywhere takes over another one's state.
 *
 *   sender     an image of state.db, copied beside its writer, and read piece by piece; the file
 *              has no name in the directory and vanishes with the process
 *   receiver   pieces gather in snapshot.part. When all are there the image is verified as a whole,
 *              made this replica's own, and called snapshot.ready
 *   install    by the next store_open(): intent in log.db, state.db replaced, log trimmed up to the
 *              snapshot's slot; promise, accepted slots above it and incarnation stay. After a
 *              crash anywhere between these steps the next store_open() goes on from there
 *
 * These functions block. Any thread but the replica's may call them, one call at a time for each
 * object.
 */
struct store_snapshot {
	struct slot slot; /* the state is complete up to here */
	struct revision revision;
	uint64_t total_bytes;
	uint64_t checksum; /* of the image, as peer.proto says */
};

struct store_image;
/*
 * Copies what state.db holds now. From then on the log is trimmed no further than to the image's
 * slot, so that snapshot and log meet when the receiver asks for the rest. This lasts until the
 * image is freed, or until the caller finds that it has been held for long enough, and calls
 * store_image_release_log(), or until the log outgrows its share of the volume.
 * One image at a time. STORAGE_FULL: the disk would not keep room for
 * the log beside the copy. STORAGE_IO. STORAGE_CORRUPT: there is no state to copy.
 */
MUST_USE enum error store_image_make(struct store *s, struct store_image **ret_image,
				     char **ret_trouble);
const struct store_snapshot *store_image_about(const struct store_image *image);
/* Appends at most `size` bytes from `offset` on; fewer only at the end. INVALID_ARGUMENT: `offset`
 * is beyond the end. STORAGE_IO. */
MUST_USE enum error store_image_read(const struct store_image *image, uint64_t offset, size_t size,
				     struct buffer *ret_data);
void store_image_release_log(struct store_image *image);
void store_image_free(struct store_image *image);

struct store_receiver;
/* Begins to receive a snapshot. STORAGE_FULL:
 * the disk would not keep room for the log beside it. */
MUST_USE enum error store_receiver_begin(struct store *s, const struct store_snapshot *about,
					 struct store_receiver **ret_receiver, char **ret_trouble);
/* Takes the next piece. INVALID_ARGUMENT: it does not begin where the last one ended, or it ends
 * beyond the image. STORAGE_IO, STORAGE_FULL. */
MUST_USE enum error store_receiver_write(struct store_receiver *r, uint64_t offset,
					 struct bytes data, char **ret_trouble);
uint64_t store_receiver_size(const struct store_receiver *r);
/* Verifies the snapshot and makes it ready, when all pieces are there. STORAGE_CORRUPT: it is not
 * an intact state of this cell at that slot. STORAGE_VERSION, STORAGE_IO, STORAGE_FULL. */
MUST_USE enum error store_receiver_finish(struct store_receiver *r, char **ret_trouble);
/* Removes the snapshot, unless it is ready. NULL is allowed. */
void store_receiver_free(struct store_receiver *r);

/* ---- backups and restored cells --------------------------------------------------------------
 *
 * A backup is a copy of state.db, an SQLite file, with a seal of BACKUP_SEAL_BYTES at its end. The
 * seal says in lines of text whose state it is, and has a checksum over all bytes (seal.c). To copy
 * a backup, it is enough to copy its bytes. All functions here block.
 */
#define BACKUP_SEAL_BYTES 512u

struct backup_about {
	char cell_name[STORE_TEXT_MAX_BYTES];
	uint64_t cell_id_high;
	uint64_t cell_id_low;
	struct replica_id replica; /* whose state it is */
	struct slot slot;          /* the state is complete up to here */
	struct revision revision;
	int64_t taken_unix_ms;
	uint64_t state_bytes; /* the file has BACKUP_SEAL_BYTES more */
	uint64_t state_checksum;
	uint64_t digest; /* of the whole file: its last 16 digits */
};

/* A backup of a store that runs. */
struct store_backup;

/*
 * Makes a backup of what state.db holds now, in a file without a name that vanishes with the
 * process. It works beside the store's writers: any thread but the replica's may call it.
 * STORAGE_FULL: the disk would not keep room for the log beside it. STORAGE_CORRUPT: there is no
 * state to copy, or it is damaged.
 */
MUST_USE enum error store_backup_make(struct store *s, int64_t taken_unix_ms,
				      struct store_backup **ret_backup, char **ret_trouble);
const struct backup_about *store_backup_about(const struct store_backup *b);
uint64_t store_backup_bytes(const struct store_backup *b);
/* Appends at most `size` bytes from `offset` on; fewer only at the end. INVALID_ARGUMENT: `offset`
 * is beyond the end. STORAGE_IO. */
MUST_USE enum error store_backup_read(const struct store_backup *b, uint64_t offset, size_t size,
				      struct buffer *ret_data);
/* NULL is allowed. */
void store_backup_free(struct store_backup *b);

/* Reads only the end of a backup file, which describes it. False: that is damaged or unreadable. */
bool backup_peek(const char *path, struct backup_about *ret_about);
/* Verifies a backup file: reads every byte once. NOT_FOUND. STORAGE_CORRUPT: a byte is not as it
 * was written, or the file is no backup. STORAGE_VERSION, STORAGE_IO. */
MUST_USE enum error backup_verify(const char *path, struct backup_about *ret_about,
				  char **ret_trouble);
/* Does the same, and loads the cell that the backup holds. */
MUST_USE enum error backup_load(const char *path, struct backup_about *ret_about,
				struct cell **ret_cell, char **ret_trouble);

/*
 * Does what store_genesis() does, but with a given state. The log begins behind that state, so that
 * nobody takes the cell for one that began empty. A directory that this function could not finish
 * must not be used: build it under another name.
 * `sibling` is NULL, or a directory just made from the same state, whose rows are then copied.
 */
MUST_USE enum error store_genesis_from(const char *directory, const struct store_identity *identity,
				       const struct cell *cell, const char *sibling,
				       char **ret_trouble);
/* Removes a directory that a genesis made, or left unfinished, and that no replica has used. */
void store_genesis_undo(const char *directory);

/* ---- the end -------------------------------------------------------------------------------- */

/* Writes since the start, for metrics and tests: transactions, rows and their bytes, of log and
 * state; syncs of the promise file. */
struct store_counters {
	uint64_t log_commits, log_rows, state_commits, state_rows, promise_syncs;
	uint64_t log_bytes, state_bytes;
	uint64_t scrub_rounds;     /* rounds over all that is stored */
	struct histogram log_sync; /* duration of log transactions until they were durable */
	struct slot trimmed, state_slot;
};
void store_counters(struct store *s, struct store_counters *ret_counters);

/* The version of the library that is loaded. */
extern const char *const store_sqlite_version;

/* Waits for what is queued (unless the store failed), stops the threads and closes the files. It
 * drops references that a failure left inside, so call it on the replica's thread, or after that
 * thread has ended. */
void store_close(struct store *s);

#endif
