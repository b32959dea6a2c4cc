/*
 * state.db: the cell's rows at one slot.
 *
 * Rows travel to the state thread encoded one after the other: kind, key, whether the row is
 * deleted, size (four 64-bit words in the byte order of this machine), and the stored form.
 */
#include "store_internal.h"

#include <stdio.h>

#include "codec/codec.h"

#include <string.h>

struct row_head {
	uint64_t kind;
	uint64_t key;
	uint64_t deleted;
	uint64_t size;
};

int state_prepare(struct state_db *state)
{
	int rc = db_prepare(state->db, "BEGIN IMMEDIATE", &state->begin);

	if (rc == SQLITE_OK)
		rc = db_prepare(state->db, "COMMIT", &state->commit);
	if (rc == SQLITE_OK)
		rc = db_prepare(state->db,
				"INSERT INTO rows(kind, key, data, checksum) VALUES(?1, ?2, ?3, ?4)"
				" ON CONFLICT(kind, key) DO UPDATE SET data = ?3, checksum = ?4",
				&state->put);
	if (rc == SQLITE_OK)
		rc = db_prepare(state->db, "DELETE FROM rows WHERE kind = ?1 AND key = ?2",
				&state->delete);
	if (rc == SQLITE_OK)
		rc = db_prepare(state->db, meta_put_sql, &state->put_meta);
	return rc;
}

/*
 * Copies the write-ahead log of the state once it is long, right after a commit. SQLite would do so
 * by itself, but it would tell nobody that a sync of the database failed, and go on. Pages that
 * were copied before, beside a reader, and not synced yet would be lost,
 * and nobody would write them again.
 */
static int copy_wal(void *context, sqlite3 *db, const char *name, int frames)
{
	struct state_db *state = context;
	int rc = frames >= STORE_STATE_CHECKPOINT_FRAMES ? store_checkpoint(db) : SQLITE_OK;

	(void)name;
	state->wal_frames = frames;
	/* A full disk refuses to write, but nothing is lost: the next commit tries again. */
	return (rc & 0xff) == SQLITE_FULL ? SQLITE_OK : rc;
}

void state_enable_checkpoints(struct state_db *state)
{
	sqlite3_wal_hook(state->db, copy_wal, state);
}

void state_finalize(struct state_db *state)
{
	sqlite3_finalize(state->begin);
	sqlite3_finalize(state->commit);
	sqlite3_finalize(state->put);
	sqlite3_finalize(state->delete);
	sqlite3_finalize(state->put_meta);
	state->begin = state->commit = state->put = state->delete = state->put_meta = NULL;
}

void state_encode_row(struct buffer *rows, const struct row *row)
{
	struct row_head head = {row->kind, row->key, row->deleted, 0};
	size_t at = rows->size;
	enum error e = ERROR_OK;
	bool fits = buffer_append(rows, (struct bytes){(const uint8_t *)&head, sizeof(head)});

	CHECK(fits);
	if (!row->deleted)
		e = codec_encode_row(row, rows);
	CHECK(e == ERROR_OK); /* the cell's own limits keep every row encodable */
	head.size = rows->size - at - sizeof(head);
	memcpy(rows->data + at, &head, sizeof(head));
}

static int put_row(struct state_db *state, const struct store_identity *identity,
		   const struct row_head *head, struct bytes data)
{
	sqlite3_stmt *st = head->deleted ? state->delete : state->put;
	uint64_t checksum;
	int rc = sqlite3_bind_int64(st, 1, (int64_t)head->kind);

	if (rc == SQLITE_OK)
		rc = sqlite3_bind_int64(st, 2, (int64_t)head->key);
	if (rc == SQLITE_OK && !head->deleted) {
		checksum = record_state_checksum(identity, (uint32_t)head->kind, head->key, data);
		rc = data.size == 0
			     ? sqlite3_bind_zeroblob(st, 3, 0)
			     : sqlite3_bind_blob64(st, 3, data.data, data.size, SQLITE_STATIC);
		if (rc == SQLITE_OK)
			rc = sqlite3_bind_int64(st, 4, (int64_t)checksum);
	}
	return rc == SQLITE_OK ? db_run(st) : rc;
}

/* A key above which the table has no row of that kind. */
struct key_bound {
	uint64_t kind;
	bool is_known;
	int64_t highest;
};

static int key_bound_read(sqlite3 *db, struct key_bound *bound)
{
	/* Without rows the result reads as 0, which is a bound too. */
	char *sql = mem_format("SELECT max(key) FROM rows WHERE kind = %llu",
			       (unsigned long long)bound->kind);
	const int rc = db_number(db, sql, &bound->highest);

	free(sql);
	bound->is_known = rc == SQLITE_OK;
	return rc;
}

/* Keys are assigned in ascending order. A row that was created and deleted since the last save,
 * such as that of a one-off lock, is therefore above the bound, and needs no statement. */
static int put_row_if_needed(struct state_db *state, const struct store_identity *identity,
			     const struct row_head *head, struct bytes data,
			     struct key_bound *bound)
{
	const int rc = head->deleted && !bound->is_known ? key_bound_read(state->db, bound)
							 : SQLITE_OK;
	const bool is_above = (int64_t)head->key > bound->highest;

	if (rc != SQLITE_OK || (head->deleted && is_above))
		return rc;
	if (is_above)
		bound->highest = (int64_t)head->key;
	return put_row(state, identity, head, data);
}

static int put_rows(struct state_db *state, const struct store_identity *identity,
		    const struct state_save *save)
{
	struct bytes left = buffer_view(&save->rows);
	struct key_bound bound = {0};
	int rc = SQLITE_OK;

	while (left.size > 0 && rc == SQLITE_OK) {
		struct row_head head;

		CHECK(left.size >= sizeof(head));
		memcpy(&head, left.data, sizeof(head));
		left.data += sizeof(head);
		left.size -= sizeof(head);
		CHECK(head.size <= left.size);
		if (bound.kind != head.kind)
			bound = (struct key_bound){.kind = head.kind};
		rc = put_row_if_needed(state, identity, &head, (struct bytes){left.data, head.size},
				       &bound);
		left.data += head.size;
		left.size -= head.size;
	}
	return rc;
}

enum error state_check_row(const struct store_identity *identity, sqlite3_stmt *row,
			   char **ret_trouble)
{
	int64_t kind = sqlite3_column_int64(row, 0), key = sqlite3_column_int64(row, 1);
	struct bytes data = {sqlite3_column_blob(row, 2), (size_t)sqlite3_column_bytes(row, 2)};
	uint64_t checksum = record_state_checksum(identity, (uint32_t)kind, (uint64_t)key, data);

	if (checksum == (uint64_t)sqlite3_column_int64(row, 3))
		return ERROR_OK;
	*ret_trouble = mem_format("state.db: the row of kind %lld with key %llu has a wrong "
				  "checksum",
				  (long long)kind, (unsigned long long)key);
	return ERROR_STORAGE_CORRUPT;
}

int state_put_mark(sqlite3_stmt *put, const struct store_identity *identity,
		   const struct state_mark *mark)
{
	struct buffer record;
	int rc;

	buffer_init(&record, RECORD_MAX_BYTES);
	record_put_mark(&record, mark);
	rc = meta_put(put, identity, "state", buffer_view(&record));
	buffer_release(&record);
	return rc;
}

enum error state_read_mark(sqlite3 *db, const char *file, const struct store_identity *identity,
			   struct state_mark *ret_mark, char **ret_trouble)
{
	struct buffer record;
	enum error e;

	buffer_init(&record, RECORD_MAX_BYTES);
	e = meta_get(db, file, identity, "state", &record, ret_trouble);
	if (e == ERROR_OK && !record_get_mark(buffer_view(&record), ret_mark)) {
		*ret_trouble = mem_format("%s: its slot and digest cannot be decoded", file);
		e = ERROR_STORAGE_CORRUPT;
	}
	buffer_release(&record);
	return e == ERROR_NOT_FOUND ? ERROR_STORAGE_CORRUPT : e;
}

/* Row with the slot of a state that waited until the log knew that slot as chosen. Programs before
 * 0.2.2 neither waited nor wrote this row: after them it names another slot than the state has. */
#define KEPT_KEY "kept"
#define KEPT_BYTES 24

static int put_kept(sqlite3_stmt *put, const struct store_identity *identity, struct slot slot)
{
	char text[KEPT_BYTES];

	(void)snprintf(text, sizeof(text), "%llu", (unsigned long long)slot.n);
	return meta_put(put, identity, KEPT_KEY, bytes_of_text(text));
}

bool state_is_kept(sqlite3 *db, const struct store_identity *identity, struct slot slot)
{
	char text[KEPT_BYTES], *absent = NULL;
	struct buffer record;
	bool kept;

	(void)snprintf(text, sizeof(text), "%llu", (unsigned long long)slot.n);
	buffer_init(&record, RECORD_MAX_BYTES);
	kept = meta_get(db, STORE_FILE_STATE, identity, KEPT_KEY, &record, &absent) == ERROR_OK &&
	       bytes_equal(buffer_view(&record), bytes_of_text(text));
	buffer_release(&record);
	free(absent);
	return kept;
}

int state_write(struct state_db *state, const struct store_identity *identity,
		const struct state_save *save)
{
	int rc = db_run(state->begin);

	if (rc == SQLITE_OK && save->format != 0)
		rc = db_raise_format(state->db, save->format);
	if (rc == SQLITE_OK)
		rc = save->why != NULL ? db_exec(state->db, "DELETE FROM rows") : SQLITE_OK;
	if (rc == SQLITE_OK)
		rc = put_rows(state, identity, save);
	if (rc == SQLITE_OK)
		rc = state_put_mark(state->put_meta, identity, &save->mark);
	if (rc == SQLITE_OK)
		rc = put_kept(state->put_meta, identity, save->mark.slot);
	if (rc == SQLITE_OK)
		rc = db_run(state->commit);
	if (rc == SQLITE_OK)
		state->mark = save->mark;
	return rc;
}
