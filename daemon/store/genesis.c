/*
 * Genesis creates one replica's directory, completely or not at all: it builds all files under
 * names that end in ".new", syncs them, and renames them, log.db last. A directory with log.db.new
 * and without log.db is an unfinished genesis, which may be repeated;
 * one with log.db holds a store.
 */
#include "store_internal.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

static const char *const files[] = {STORE_FILE_STATE, STORE_FILE_PROMISE, STORE_FILE_LOG};
#define FILE_COUNT (sizeof(files) / sizeof(files[0]))

static bool directory_taken(const char *directory)
{
	if (store_exists(directory, STORE_FILE_LOG))
		return true;
	if (store_exists(directory, STORE_FILE_LOG STORE_NEW))
		return false;
	return store_exists(directory, STORE_FILE_STATE) ||
	       store_exists(directory, STORE_FILE_PROMISE);
}

/* Removes what an interrupted genesis left;
 * log.db.new last, since it says that nothing here counts. */
static enum error remove_leftovers(const char *directory, char **ret_trouble)
{
	enum error e;

	if (!store_exists(directory, STORE_FILE_LOG STORE_NEW))
		return ERROR_OK;
	store_unlink(directory, STORE_FILE_STATE);
	store_unlink(directory, STORE_FILE_STATE STORE_NEW);
	store_unlink(directory, STORE_FILE_PROMISE);
	store_unlink(directory, STORE_FILE_PROMISE STORE_NEW);
	e = store_sync(directory, NULL, ret_trouble);
	if (e == ERROR_OK)
		store_unlink(directory, STORE_FILE_LOG STORE_NEW);
	return e;
}

/* Copies everything into the main file, which alone gets its final name. Closing would do that as
 * well, but could not tell that it failed. */
static int complete(sqlite3 *db)
{
	return sqlite3_wal_checkpoint_v2(db, NULL, SQLITE_CHECKPOINT_TRUNCATE, NULL, NULL);
}

static int put_first(struct log_db *log, const struct store_identity *identity, struct slot first)
{
	struct state_mark mark = state_first_mark(identity, first);
	const uint8_t format = (uint8_t)identity->format;
	struct buffer record;
	int rc;

	buffer_init(&record, RECORD_MAX_BYTES);
	record_put_mark(&record, &mark);
	rc = meta_put(log->put_meta, identity, META_FIRST, buffer_view(&record));
	if (rc == SQLITE_OK && format > STORE_SCHEMA_MEMBERS)
		rc = meta_put(log->put_meta, identity, META_FIRST_FORMAT,
			      (struct bytes){&format, 1});
	buffer_release(&record);
	return rc;
}

static enum error create_log(const char *directory, const struct store_identity *identity,
			     struct slot first, struct bytes members, char **ret_trouble)
{
	struct store s = {
		.identity = *identity,
		.log.durable = {.chosen = first, .trimmed = first},
		.log.tail = {.newest = first, .trimmed = first},
	};
	enum error e = db_create(directory, STORE_FILE_LOG STORE_NEW, STORE_APPLICATION_LOG,
				 identity, &s.log.db, ret_trouble);
	int rc;

	if (e != ERROR_OK)
		return e;
	rc = log_prepare(&s.log);
	if (rc == SQLITE_OK)
		rc = log_put_meta(&s, &s.log.durable, &s.log.tail);
	if (rc == SQLITE_OK && first.n > 0)
		rc = put_first(&s.log, identity, first);
	/* The log has the members too, in case the state is lost. */
	if (rc == SQLITE_OK && members.size > 0)
		rc = meta_put(s.log.put_meta, identity, META_MEMBERS, members);
	if (rc == SQLITE_OK)
		rc = complete(s.log.db);
	if (rc != SQLITE_OK)
		e = db_error(rc, STORE_FILE_LOG, ret_trouble);
	log_finalize(&s.log);
	db_close(s.log.db, true);
	return e;
}

/* Returns the cell that every replica starts from: it is the same everywhere. */
static struct cell *first_cell(const struct store_identity *identity, struct slot first)
{
	struct cell_genesis genesis = {
		.cell_id_high = identity->cell_id_high,
		.cell_id_low = identity->cell_id_low,
		.name = bytes_of_text(identity->cell_name),
		.wall_unix_ms = identity->created_unix_ms,
		/* Without a first state the log says when the format rises. */
		.format = first.n > 0 && identity->format > STORE_SCHEMA_MEMBERS ? identity->format
										 : 0,
	};

	memcpy(genesis.handle_key, identity->handle_key, sizeof(genesis.handle_key));
	return first.n > 0 ? cell_new_by_clock(&genesis) : cell_new(&genesis);
}

struct state_mark state_first_mark(const struct store_identity *identity, struct slot first)
{
	struct cell *c = first_cell(identity, first);
	struct state_mark mark = {first, cell_meta(c)->revision, cell_digest(c)};

	cell_free(c);
	return mark;
}

static void encode_genesis(const struct store_identity *identity, struct slot first,
			   struct bytes members, struct state_save *save)
{
	struct cell *c = first_cell(identity, first);
	struct row row = {0};

	if (members.size > 0)
		cell_set_members(c, members);
	while (cell_row_after(c, &row, &row)) {
		state_encode_row(&save->rows, &row);
		save->row_count++;
	}
	save->format = format_of_state(c);
	save->mark = (struct state_mark){first, cell_meta(c)->revision, cell_digest(c)};
	cell_free(c);
}

enum error state_create_of(const char *directory, const struct store_identity *identity,
			   const struct state_save *save, char **ret_trouble)
{
	struct state_db state = {0};
	enum error e = db_create(directory, STORE_FILE_STATE STORE_NEW, STORE_APPLICATION_STATE,
				 identity, &state.db, ret_trouble);
	int rc;

	if (e != ERROR_OK)
		return e;
	rc = state_prepare(&state);
	if (rc == SQLITE_OK)
		rc = state_write(&state, identity, save);
	if (rc == SQLITE_OK)
		rc = complete(state.db);
	if (rc != SQLITE_OK)
		e = db_error(rc, STORE_FILE_STATE, ret_trouble);
	state_finalize(&state);
	db_close(state.db, true);
	return e;
}

enum error state_create(const char *directory, const struct store_identity *identity,
			struct slot first, struct bytes members, char **ret_trouble)
{
	struct state_save save = {0};
	enum error e;

	buffer_init(&save.rows, RECORD_MAX_BYTES + CELL_MEMBERS_MAX_BYTES);
	encode_genesis(identity, first, members, &save);
	e = state_create_of(directory, identity, &save, ret_trouble);
	buffer_release(&save.rows);
	return e;
}

static enum error create_all(const char *directory, const struct store_identity *identity,
			     struct slot first, struct bytes members, char **ret_trouble)
{
	struct promise_record promise = {
		.cell_id_high = identity->cell_id_high,
		.cell_id_low = identity->cell_id_low,
		.replica = identity->self,
		.incarnation = identity->incarnation,
	};
	enum error e = create_log(directory, identity, first, members, ret_trouble);

	if (e == ERROR_OK)
		e = state_create(directory, identity, first, members, ret_trouble);
	if (e == ERROR_OK)
		e = promise_create(directory, STORE_FILE_PROMISE STORE_NEW, &promise, ret_trouble);
	if (e == ERROR_OK)
		e = store_sync(directory, STORE_FILE_LOG STORE_NEW, ret_trouble);
	if (e == ERROR_OK)
		e = store_sync(directory, STORE_FILE_STATE STORE_NEW, ret_trouble);
	if (e == ERROR_OK)
		e = store_sync(directory, NULL, ret_trouble);
	return e;
}

/* Renames the files. The directory is synced before the last rename, so that log.db stands only
 * beside all the others. */
static enum error rename_all(const char *directory, char **ret_trouble)
{
	enum error e = ERROR_OK;

	for (size_t i = 0; i < FILE_COUNT && e == ERROR_OK; i++) {
		char *from = mem_format("%s/%s" STORE_NEW, directory, files[i]);
		char *to = store_path(directory, files[i]);

		if (i == FILE_COUNT - 1)
			e = store_sync(directory, NULL, ret_trouble);
		if (e == ERROR_OK && rename(from, to) != 0) {
			*ret_trouble = mem_format("cannot rename %s: %s", from, strerror(errno));
			e = ERROR_STORAGE_IO;
		}
		free(from);
		free(to);
	}
	if (e == ERROR_OK)
		e = store_sync(directory, NULL, ret_trouble);
	return e;
}

/* Makes the directory so that it outlives a power cut too. If that is not sure, it is removed, and
 * the next genesis makes it again. */
static enum error make_directory(const char *directory, char **ret_trouble)
{
	char *parent;
	enum error e;

	if (mkdir(directory, 0700) != 0) {
		if (errno == EEXIST)
			return ERROR_OK;
		*ret_trouble = mem_format("cannot create the directory %s: %s", directory,
					  strerror(errno));
		return ERROR_STORAGE_IO;
	}
	parent = mem_format("%s/..", directory);
	e = store_sync(parent, NULL, ret_trouble);
	if (e != ERROR_OK)
		rmdir(directory);
	free(parent);
	return e;
}

enum error genesis_locked(const char *directory, const struct store_identity *identity,
			  struct slot first, struct bytes members, char **ret_trouble)
{
	enum error e;

	if (directory_taken(directory)) {
		/* An earlier genesis may have failed at the very last step. Sync, so that the store
		 * that we report stays there. */
		e = store_sync(directory, NULL, ret_trouble);
		if (e != ERROR_OK)
			return e;
		*ret_trouble = mem_format("%s holds a store already; nothing was changed",
					  directory);
		return ERROR_EXISTS;
	}
	e = remove_leftovers(directory, ret_trouble);
	if (e == ERROR_OK)
		e = create_all(directory, identity, first, members, ret_trouble);
	return e == ERROR_OK ? rename_all(directory, ret_trouble) : e;
}

static enum error create_directory(const char *directory, const struct store_identity *identity,
				   struct slot first, struct bytes members, char **ret_trouble)
{
	enum error e = make_directory(directory, ret_trouble);
	int lock_fd = -1;

	if (e == ERROR_OK)
		e = store_lock(directory, &lock_fd, ret_trouble);
	if (e == ERROR_OK)
		e = genesis_locked(directory, identity, first, members, ret_trouble);
	if (lock_fd >= 0)
		close(lock_fd);
	return e;
}

enum error store_genesis(const char *directory, const struct store_identity *identity,
			 char **ret_trouble)
{
	return create_directory(directory, identity, (struct slot){0}, BYTES_NONE, ret_trouble);
}

enum error store_genesis_by_clock(const char *directory, const struct store_identity *identity,
				  char **ret_trouble)
{
	return create_directory(directory, identity, (struct slot){1}, BYTES_NONE, ret_trouble);
}

enum error store_join(const char *directory, const struct store_identity *identity,
		      struct bytes members, char **ret_trouble)
{
	return create_directory(directory, identity, (struct slot){0}, members, ret_trouble);
}

enum error store_prepare(const char *directory, char **ret_trouble)
{
	bool there = store_exists(directory, ".");
	enum error e = make_directory(directory, ret_trouble);
	int lock_fd = -1;

	if (e == ERROR_OK)
		e = store_probe(directory, ret_trouble);
	if (there)
		return e;
	/* The lock file stays in the new directory: an empty one could later pass for one where a
	 * volume is to be mounted. */
	if (e == ERROR_OK)
		e = store_lock(directory, &lock_fd, ret_trouble);
	if (lock_fd >= 0)
		close(lock_fd);
	if (e != ERROR_OK)
		rmdir(directory);
	return e;
}

bool store_is_there(const char *directory)
{
	return directory_taken(directory);
}
