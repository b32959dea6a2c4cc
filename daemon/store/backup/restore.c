/*
 * Creates a directory for a replica of a new cell that begins with a given state.
 *
 * Genesis makes the directory, with the state of an empty cell at slot 0. The given state waits
 * there at slot 1, as a snapshot from a peer does, and the first open installs it. Then the log is
 * trimmed up to that slot, and a replica that joins later fetches the
 * state instead of beginning with none.
 */
#include "store/backup/backup.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#define FIRST_SLOT 1u
/* Size to which rows gather between two transactions. One row may be larger by far. */
#define BATCH_BYTES ((size_t)4 << 20)
#define ROWS_MAX_BYTES ((size_t)1 << 30)

static int put_rows(struct state_db *state, const struct store_identity *identity,
		    const struct cell *cell)
{
	struct state_save save = {
		.mark = {{FIRST_SLOT}, cell_meta(cell)->revision, cell_digest(cell)},
	};
	struct row row = {0};
	bool more = true;
	int rc = SQLITE_OK;

	buffer_init(&save.rows, ROWS_MAX_BYTES);
	while (more && rc == SQLITE_OK) {
		more = cell_row_after(cell, &row, &row);
		if (more)
			state_encode_row(&save.rows, &row);
		if (!more || save.rows.size >= BATCH_BYTES) {
			rc = state_write(state, identity, &save);
			buffer_clear(&save.rows);
		}
	}
	buffer_release(&save.rows);
	return rc;
}

/* Writes the state, and syncs it once, when all is there:
 * nobody reads it before it has its name. */
static enum error write_state(const char *directory, const struct store_identity *identity,
			      const struct cell *cell, char **ret_trouble)
{
	struct state_db state = {0};
	enum error e = db_create(directory, STORE_FILE_PART, STORE_APPLICATION_STATE, identity,
				 &state.db, ret_trouble);
	int rc;

	if (e != ERROR_OK)
		return e;
	rc = db_exec(state.db, "PRAGMA synchronous=OFF; PRAGMA wal_autocheckpoint=1000");
	if (rc == SQLITE_OK)
		rc = state_prepare(&state);
	if (rc == SQLITE_OK)
		rc = put_rows(&state, identity, cell);
	if (rc == SQLITE_OK)
		rc = sqlite3_wal_checkpoint_v2(state.db, NULL, SQLITE_CHECKPOINT_TRUNCATE, NULL,
					       NULL);
	if (rc != SQLITE_OK)
		e = db_error(rc, STORE_FILE_PART, ret_trouble);
	state_finalize(&state);
	db_close(state.db, true); /* closing removes the write-ahead log */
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
			      const struct cell *cell, char **ret_trouble)
{
	enum error e = store_genesis(directory, identity, ret_trouble);

	if (e == ERROR_OK)
		e = write_state(directory, identity, cell, ret_trouble);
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
