/*
 * Creates a directory for a replica of a new cell that begins with a given state.
 *
 * Genesis makes the directory, with the state of an empty cell at slot 0. The given state waits
 * there at slot 1, as a snapshot from a peer does, and the first open installs it. Then the log is
 * trimmed up to that slot, and a replica that joins later fetches the
 * state instead of beginning with none.
 */
#include "store/backup/backup.h"
#include "store/wipe.h"

#include "codec/codec.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#define FIRST_SLOT 1u
/* Rows of one INSERT. SQLite keeps its position in the table only within a statement. */
#define BATCH_ROWS 32
#define ROWS_MAX_BYTES ((size_t)1 << 30)

struct batch {
	int count;
	struct {
		enum row_kind kind;
		uint64_t key;
		size_t offset, size; /* in `data` */
	} rows[BATCH_ROWS];
	struct buffer data;
};

/* Encodes the rows after `position`, and advances it. */
static void batch_fill(struct batch *b, const struct cell *cell, struct row *position)
{
	buffer_clear(&b->data);
	for (b->count = 0; b->count < BATCH_ROWS && cell_row_after(cell, position, position);
	     b->count++) {
		const size_t offset = b->data.size;

		CHECK(codec_encode_row(position, &b->data) == ERROR_OK);
		b->rows[b->count].kind = position->kind;
		b->rows[b->count].key = position->key;
		b->rows[b->count].offset = offset;
		b->rows[b->count].size = b->data.size - offset;
	}
}

/* OR FAIL spares SQLite a journal for the statement. */
static int prepare_insert(sqlite3 *db, int count, sqlite3_stmt **ret_insert)
{
	sqlite3_str *text = sqlite3_str_new(db);
	char *sql;
	int rc;

	sqlite3_str_appendall(text, "INSERT OR FAIL INTO rows(kind, key, data, checksum) VALUES");
	for (int i = 0; i < count; i++)
		sqlite3_str_appendf(text, "%s(?, ?, ?, ?)", i > 0 ? "," : "");
	sql = sqlite3_str_finish(text);
	rc = sql != NULL ? db_prepare(db, sql, ret_insert) : SQLITE_NOMEM;
	sqlite3_free(sql);
	return rc;
}

static int batch_insert(const struct batch *b, const struct store_identity *identity,
			sqlite3_stmt *insert)
{
	int rc = SQLITE_OK;

	for (int i = 0; i < b->count && rc == SQLITE_OK; i++) {
		const struct bytes data = {b->data.data + b->rows[i].offset, b->rows[i].size};
		const uint64_t checksum = record_state_checksum(identity, b->rows[i].kind,
								b->rows[i].key, data);

		rc = sqlite3_bind_int64(insert, 4 * i + 1, b->rows[i].kind);
		if (rc == SQLITE_OK)
			rc = sqlite3_bind_int64(insert, 4 * i + 2, (int64_t)b->rows[i].key);
		if (rc == SQLITE_OK)
			rc = sqlite3_bind_blob64(insert, 4 * i + 3, data.data, data.size,
						 SQLITE_STATIC);
		if (rc == SQLITE_OK)
			rc = sqlite3_bind_int64(insert, 4 * i + 4, (int64_t)checksum);
	}
	return rc == SQLITE_OK ? db_run(insert) : rc;
}

static int put_rows(struct state_db *state, const struct store_identity *identity,
		    const struct cell *cell)
{
	sqlite3_stmt *insert = NULL;
	struct row position = {0};
	struct batch b;
	int rc = db_run(state->begin);

	buffer_init(&b.data, ROWS_MAX_BYTES);
	batch_fill(&b, cell, &position);
	for (; b.count > 0 && rc == SQLITE_OK; batch_fill(&b, cell, &position)) {
		if (insert == NULL || b.count < BATCH_ROWS) {
			sqlite3_finalize(insert);
			insert = NULL;
			rc = prepare_insert(state->db, b.count, &insert);
		}
		if (rc == SQLITE_OK)
			rc = batch_insert(&b, identity, insert);
	}
	sqlite3_finalize(insert);
	buffer_release(&b.data);
	return rc == SQLITE_OK ? db_run(state->commit) : rc;
}

/* The rows and their checksums are the same on all replicas of a cell. */
static int copy_rows(sqlite3 *db, const char *sibling)
{
	/* The prefix keeps SQLite from reading a relative path as a URI. */
	char *path = mem_format("%s%s/" STORE_FILE_STATE, sibling[0] == '/' ? "" : "./", sibling);
	sqlite3_stmt *attach = NULL;
	int rc = db_prepare(db, "ATTACH ?1 AS sibling", &attach);

	if (rc == SQLITE_OK)
		rc = sqlite3_bind_text(attach, 1, path, -1, SQLITE_STATIC);
	if (rc == SQLITE_OK)
		rc = db_run(attach);
	sqlite3_finalize(attach);
	free(path);
	if (rc == SQLITE_OK)
		rc = db_exec(db,
			     "INSERT INTO main.rows SELECT * FROM sibling.rows; DETACH sibling");
	return rc;
}

/* Writes the state without a write-ahead log, and syncs it once, when all is there:
 * nobody reads it before it has its name. */
static enum error write_state(const char *directory, const struct store_identity *identity,
			      const struct cell *cell, const char *sibling, char **ret_trouble)
{
	const struct state_save mark_only = {
		.mark = {{FIRST_SLOT}, cell_meta(cell)->revision, cell_digest(cell)},
	};
	struct state_db state = {0};
	enum error e = db_create(directory, STORE_FILE_PART, STORE_APPLICATION_STATE, identity,
				 &state.db, ret_trouble);
	int rc;

	if (e != ERROR_OK)
		return e;
	rc = db_exec(state.db, "PRAGMA synchronous=OFF; PRAGMA journal_mode=MEMORY");
	if (rc == SQLITE_OK)
		rc = state_prepare(&state);
	if (rc == SQLITE_OK)
		rc = sibling != NULL ? copy_rows(state.db, sibling)
				     : put_rows(&state, identity, cell);
	if (rc == SQLITE_OK)
		rc = state_write(&state, identity, &mark_only);
	if (rc == SQLITE_OK)
		rc = wipe_note(state.put_meta, identity, state.mark.slot);
	if (rc == SQLITE_OK)
		rc = db_exec(state.db, "PRAGMA journal_mode=WAL");
	if (rc != SQLITE_OK)
		e = db_error(rc, STORE_FILE_PART, ret_trouble);
	state_finalize(&state);
	db_close(state.db, true);
	return e;
}

static enum error make_ready(const char *directory, char **ret_trouble)
{
	char *from = store_path(directory, STORE_FILE_PART);
	char *to = store_path(directory, STORE_FILE_READY);
	enum error e = store_sync(directory, STORE_FILE_PART, ret_trouble);

	if (e == ERROR_OK && rename(from, to) != 0) {
		*ret_trouble = mem_format("cannot rename %s: %s", from, strerror(errno));
		e = ERROR_STORAGE_IO;
	}
	if (e == ERROR_OK)
		e = store_sync(directory, NULL, ret_trouble);
	free(from);
	free(to);
	return e;
}

/* Opens the store, which verifies all of the state and installs it. */
static enum error install(const char *directory, char **ret_trouble)
{
	struct store *s;
	enum error e = store_open(directory, NULL, &s, ret_trouble);

	if (e != ERROR_OK)
		return e;
	if (s->memory != PAXOS_MEMORY_WHOLE || s->state_trouble != NULL ||
	    s->state.mark.slot.n != FIRST_SLOT) {
		*ret_trouble = mem_format("%s does not hold what was written there", directory);
		e = ERROR_STORAGE_CORRUPT;
	}
	store_close(s);
	return e;
}

enum error store_genesis_from(const char *directory, const struct store_identity *identity,
			      const struct cell *cell, const char *sibling, char **ret_trouble)
{
	enum error e = store_genesis(directory, identity, ret_trouble);

	if (e == ERROR_OK)
		e = write_state(directory, identity, cell, sibling, ret_trouble);
	if (e == ERROR_OK)
		e = make_ready(directory, ret_trouble);
	if (e == ERROR_OK)
		e = install(directory, ret_trouble);
	return e;
}

void store_genesis_undo(const char *directory)
{
	static const char *const files[] = {
		STORE_FILE_PART,
		STORE_FILE_READY,
		STORE_FILE_LOG STORE_NEW,
		STORE_FILE_STATE STORE_NEW,
		STORE_FILE_PROMISE STORE_NEW,
		STORE_FILE_LOG,
		STORE_FILE_STATE,
		STORE_FILE_PROMISE,
		STORE_FILE_LOCK,
	};

	for (size_t i = 0; i < sizeof(files) / sizeof(files[0]); i++)
		store_unlink(directory, files[i]);
	rmdir(directory);
}
