/*
 * files/ knows the files of a data directory one at a time: how they are opened, the encoding of
 * their records, and their integrity checks. It calls nothing else in the store.
 */
#ifndef CHUBBY_STORE_FILES_FILES_H
#define CHUBBY_STORE_FILES_FILES_H

#include "store/store.h"

#include <sqlite3.h>

/* ---- records: what stands in meta rows and in the promise file (record.c) ------------------- */

/* Sums over all rows of the log. */
struct log_tail {
	struct slot newest;
	struct slot trimmed; /* no row stands at or below it */
	uint64_t count;
	uint64_t value_bytes;
	/* Sum modulo 2^64 of the row checksums. Replacing and trimming need to know only the rows
	 * that go and come, in any order. */
	uint64_t sum;
};

/* The slot, revision and digest of the state in state.db. */
struct state_mark {
	struct slot slot;
	struct revision revision;
	struct digest digest;
};

#define RECORD_MAX_BYTES ((size_t)16 << 10)

void record_put_identity(struct buffer *b, const struct store_identity *identity);
MUST_USE bool record_get_identity(struct bytes b, struct store_identity *ret_identity);
void record_put_durable(struct buffer *b, const struct paxos_durable *durable);
MUST_USE bool record_get_durable(struct bytes b, struct paxos_durable *ret_durable);
void record_put_tail(struct buffer *b, const struct log_tail *tail);
MUST_USE bool record_get_tail(struct bytes b, struct log_tail *ret_tail);
void record_put_mark(struct buffer *b, const struct state_mark *mark);
MUST_USE bool record_get_mark(struct bytes b, struct state_mark *ret_mark);

struct promise_record {
	uint64_t sequence; /* even or odd: the number of the slot that it stands in */
	uint64_t cell_id_high;
	uint64_t cell_id_low;
	struct replica_id replica;
	struct incarnation incarnation;
	struct ballot promised;
	int64_t longest_lease_ns;
};
void record_put_promise(struct buffer *b, const struct promise_record *r);
MUST_USE bool record_get_promise(struct bytes b, struct promise_record *ret_record);

/* The checksums also cover the place of the content.
 * `identity` is NULL for the identity's own row. */
uint64_t record_meta_checksum(const struct store_identity *identity, const char *key,
			      struct bytes value);
uint64_t record_log_checksum(const struct store_identity *identity, struct slot slot,
			     struct ballot ballot, uint64_t value_checksum);
uint64_t record_state_checksum(const struct store_identity *identity, uint32_t kind, uint64_t key,
			       struct bytes data);

/* ---- the walk through a write-ahead log (wal_walk.c) ---------------------------------------- */

enum wal_verdict {
	WAL_CLEAN,    /* ends with a commit */
	WAL_DOUBTFUL, /* something is wrong that a torn last write can explain */
	WAL_DAMAGED,  /* something is wrong before commits that were synced */
};

/* Checks a write-ahead log. Only reads; call it before SQLite opens the database. A file that is
 * not there is clean. One that the disk cannot read is damaged. STORAGE_IO: another failure.
 * *ret_trouble is a sentence, NULL when clean. */
MUST_USE enum error wal_walk(const char *path, enum wal_verdict *ret_verdict, char **ret_trouble);

/* Writes the same bytes again and syncs them (wal_rewrite.c): then the disk also has what an
 * earlier sync could not write. Call it before SQLite opens the database.
 * A file that is not there is no error. */
MUST_USE enum error wal_rewrite(const char *path, char **ret_trouble);

/* ---- databases (schema.c) ------------------------------------------------------------------- */

/* Turns the result of a failed SQLite call into an error and a sentence.
 * `file` names the database. */
MUST_USE enum error db_error(int rc, const char *file, char **ret_trouble);
/* Opens an existing database for one thread. With `immutable` it reads the main file alone. */
MUST_USE enum error db_open(const char *directory, const char *file, bool immutable,
			    sqlite3 **ret_db, char **ret_trouble);
/* Closes a database; unless `checkpoint`, the write-ahead log stays as it is. NULL is allowed. */
void db_close(sqlite3 *db, bool checkpoint);
MUST_USE int db_exec(sqlite3 *db, const char *sql);
MUST_USE int db_prepare(sqlite3 *db, const char *sql, sqlite3_stmt **ret_statement);
/* Runs a statement that returns no rows, and resets it. Returns SQLITE_OK or the failure. */
MUST_USE int db_run(sqlite3_stmt *statement);
MUST_USE int db_number(sqlite3 *db, const char *sql, int64_t *ret_number);
/* Returns the name of the SQLite VFS with which the databases are opened (vfs.c). */
const char *db_vfs(void);
/* Checks application id and schema version. STORAGE_VERSION: a newer program wrote the database. */
MUST_USE enum error db_check_version(sqlite3 *db, const char *file, int64_t application,
				     char **ret_trouble);
/* Raises a database to a format, unless it has a later one. Called in the transaction that writes
 * what only that format has. */
MUST_USE int db_raise_format(sqlite3 *db, uint32_t format);
/* Returns the format that the rows of this state need; 0: the first. */
uint32_t format_of_state(const struct cell *c);
/* Checks that a database can be written. STORAGE_IO: permissions make it read-only.
 * STORAGE_CORRUPT: a damaged header does. */
MUST_USE enum error db_check_writable(sqlite3 *db, const char *file, char **ret_trouble);
/* Creates a database with its tables and the identity, in a file that must not exist. */
MUST_USE enum error db_create(const char *directory, const char *file, int64_t application,
			      const struct store_identity *identity, sqlite3 **ret_db,
			      char **ret_trouble);

/* Reads a row of the table `meta`. NOT_FOUND: there is no such row.
 * STORAGE_CORRUPT: its checksum is wrong. */
MUST_USE enum error meta_get(sqlite3 *db, const char *file, const struct store_identity *identity,
			     const char *key, struct buffer *ret_value, char **ret_trouble);
MUST_USE int meta_put(sqlite3_stmt *put, const struct store_identity *identity, const char *key,
		      struct bytes value);
MUST_USE enum error meta_get_identity(sqlite3 *db, const char *file,
				      struct store_identity *ret_identity, char **ret_trouble);

extern const char meta_put_sql[];
/* Binds a key, a value and their checksum as the row with that number, from 0, of a statement. */
int meta_bind(sqlite3_stmt *put, int row, const struct store_identity *identity, const char *key,
	      struct bytes value);

/* Row of log.db with the members, as the state had them lately, or as a replica was told when it
 * joined. It is written before the log is trimmed up to that state:
 * a start needs it if the state is damaged. */
#define META_MEMBERS "members"
/* Row of log.db with the mark of the first state, if genesis made one by the clock. A start needs
 * it if the state is damaged and the log still reaches back to that first state. */
#define META_FIRST "first"
/* Row of log.db with the format of that first state, as one byte, from format 3 on. The schema
 * version does not tell it, since a change that is accepted and never chosen raises that too. */
#define META_FIRST_FORMAT "first_format"

/* Returns directory/file, which the caller frees. */
char *store_path(const char *directory, const char *file);
bool store_exists(const char *directory, const char *file);
/* Removes a database with the files that SQLite keeps beside it.
 * One that is not there is no error. */
void store_unlink(const char *directory, const char *file);
/* Syncs a directory, or a file in it. */
MUST_USE enum error store_sync(const char *directory, const char *file, char **ret_trouble);

/* ---- the promise file (promise.c) ----------------------------------------------------------- */

struct promise_file {
	int fd;            /* owned; -1: none */
	uint32_t readable; /* slots that could be read at open: 0..2 */
	struct promise_record newest;
};

MUST_USE enum error promise_create(const char *directory, const char *file,
				   const struct promise_record *record, char **ret_trouble);
/* Opens the promise file. If it is missing, this succeeds, with `readable` 0. */
MUST_USE enum error promise_open(struct promise_file *p, const char *directory, char **ret_trouble);
void promise_close(struct promise_file *p);
/* Writes the older slot and syncs. */
MUST_USE enum error promise_write(struct promise_file *p, struct ballot promised,
				  int64_t longest_lease_ns, char **ret_trouble);

enum promise_verdict {
	PROMISE_EQUAL,
	PROMISE_BEHIND, /* a crash came between the two writes: the database is right */
	PROMISE_AHEAD,  /* the database went back to an earlier state */
	PROMISE_LOST,   /* the file tells nothing about this database */
};
enum promise_verdict promise_compare(const struct promise_file *p,
				     const struct store_identity *identity,
				     const struct paxos_durable *durable, char **ret_trouble);

/* ---- a check of all pages (page_check.c) ---------------------------------------------------- */

void page_check_request(const char *directory);
void page_check_clear(const char *directory);
/* Has SQLite check all pages, the free ones too. STORAGE_CORRUPT; STORAGE_IO. */
MUST_USE enum error db_check_pages(sqlite3 *db, const char *file, char **ret_trouble);

/* ---- how the last run ended (last_run.c) ---------------------------------------------------- */

/* Checks the files against what the last run noted. *ret_why says why they may lack what this
 * replica has said, or stays unchanged. The caller frees it. */
MUST_USE enum error last_run_check(struct store *s, char **ret_why, char **ret_trouble);
/* last_run_note_start() notes that this process writes the files from now on, last_run_note_end()
 * that it has stopped in order. */
MUST_USE enum error last_run_note_start(struct store *s, char **ret_trouble);
void last_run_note_end(struct store *s);

#endif
