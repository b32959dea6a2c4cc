/*
 * Replaces a damaged state beside a whole log. Nothing is lost, since every change stands in the
 * log or in another replica's state.
 *
 * The damaged files are set aside first. After a crash anywhere behind that step state.db is gone,
 * which leads here again.
 */
#include "store_internal.h"

#include <string.h>

static void close_state(struct store *s)
{
	state_finalize(&s->state);
	db_close(s->state.db, false);
	s->state = (struct state_db){0};
}

/* Loads an open state, if the log goes on from it. */
static enum error load(struct store *s, struct cell **ret_cell, char **ret_trouble)
{
	uint64_t slot = s->state.mark.slot.n;

	if (slot < s->log.tail.trimmed.n || slot > s->log.tail.newest.n) {
		*ret_trouble = mem_format("state.db holds slot %llu, which the log does not know",
					  (unsigned long long)slot);
		/* A state above the log's end shows that the log went back:
		 * the next open says so. */
		return slot > s->log.tail.newest.n ? ERROR_STORAGE_IO : ERROR_STORAGE_CORRUPT;
	}
	return state_load(s->state.db, STORE_FILE_STATE, &s->identity, &s->state.mark, ret_cell,
			  ret_trouble);
}

static enum error reopen(struct store *s, struct cell **ret_cell, char **ret_trouble)
{
	enum error e = state_open(s, ret_trouble);

	return e == ERROR_OK ? load(s, ret_cell, ret_trouble) : e;
}

/* Reads a damaged state again. SQLite reports a page as damaged that could not be read once, so
 * only damage that is found twice counts. STORAGE_CORRUPT: it was. */
static enum error load_again(struct store *s, struct cell **ret_cell, char **ret_trouble)
{
	char *trouble = NULL;
	enum error e;

	if (s->install_recorded || !store_exists(s->directory, STORE_FILE_STATE) ||
	    s->damage.file == NULL || strcmp(s->damage.file, STORE_FILE_STATE) != 0)
		return ERROR_STORAGE_CORRUPT;
	close_state(s);
	e = reopen(s, ret_cell, &trouble);
	if (e != ERROR_OK && e != ERROR_STORAGE_CORRUPT) {
		*ret_trouble = trouble;
		return e;
	}
	free(trouble);
	return e;
}

static void state_clear_trouble(struct store *s)
{
	free(s->state_trouble);
	s->state_trouble = NULL;
}

enum error state_put_aside(struct store *s, char **ret_trouble)
{
	char *where = NULL, *before = s->state_trouble;
	enum error e;

	if (!store_exists(s->directory, STORE_FILE_STATE) &&
	    !store_exists(s->directory, STORE_FILE_STATE "-wal"))
		return ERROR_OK;
	e = state_set_aside(s->directory, before, &where, ret_trouble);
	if (e != ERROR_OK)
		return e;
	s->state_trouble = mem_format("%s (set aside in %s)", before, where);
	free(before);
	free(s->damage.moved_to);
	s->damage.moved_to = where;
	return ERROR_OK;
}

/* Drops an install that was begun and cannot end: its snapshot is what was damaged. */
static enum error drop_install(struct store *s, char **ret_trouble)
{
	int rc;

	if (!s->install_recorded)
		return ERROR_OK;
	store_unlink(s->directory, STORE_FILE_READY);
	rc = db_exec(s->log.db, "DELETE FROM meta WHERE key = 'install'");
	if (rc != SQLITE_OK)
		return db_error(rc, STORE_FILE_LOG, ret_trouble);
	s->installing = s->install_recorded = false;
	return ERROR_OK;
}

enum error store_members(struct store *s, struct buffer *ret_members, char **ret_trouble)
{
	enum error e;

	buffer_init(ret_members, CELL_MEMBERS_MAX_BYTES);
	e = meta_get(s->log.db, STORE_FILE_LOG, &s->identity, META_MEMBERS, ret_members,
		     ret_trouble);
	if (e != ERROR_NOT_FOUND)
		return e;
	free(*ret_trouble);
	*ret_trouble = NULL;
	return ERROR_OK;
}

/* Tells whether the log goes on from the cell that genesis made, and from which slot. */
static bool reaches_back(struct store *s, struct slot *ret_first)
{
	struct state_mark made, again;
	struct buffer record;
	char *absent = NULL;
	bool found;

	*ret_first = (struct slot){0};
	if (s->log.tail.trimmed.n == 0)
		return true;
	buffer_init(&record, RECORD_MAX_BYTES);
	found = meta_get(s->log.db, STORE_FILE_LOG, &s->identity, META_FIRST, &record, &absent) ==
			ERROR_OK &&
		record_get_mark(buffer_view(&record), &made) && made.slot.n > 0 &&
		made.slot.n >= s->log.tail.trimmed.n;
	buffer_release(&record);
	free(absent);
	if (!found)
		return false;
	again = state_first_mark(&s->identity, made.slot);
	*ret_first = made.slot;
	return again.revision.n == made.revision.n && again.digest.high == made.digest.high &&
	       again.digest.low == made.digest.low;
}

/* Lowers the identity's format to the one with which the cell began. The log says when it rose. */
static enum error format_go_back(struct store *s, struct store_identity *identity,
				 char **ret_trouble)
{
	struct buffer record;
	enum error e;

	if (identity->format <= STORE_SCHEMA_MEMBERS)
		return ERROR_OK;
	identity->format = STORE_SCHEMA_MEMBERS;
	buffer_init(&record, RECORD_MAX_BYTES);
	e = meta_get(s->log.db, STORE_FILE_LOG, identity, META_FIRST_FORMAT, &record, ret_trouble);
	if (e == ERROR_OK && record.size == 1)
		identity->format = buffer_view(&record).data[0];
	buffer_release(&record);
	if (e != ERROR_NOT_FOUND)
		return e;
	free(*ret_trouble);
	*ret_trouble = NULL;
	return ERROR_OK;
}

/* Creates the cell of the first slot.
 * It does not tell who belongs to the cell by now; the log does. */
static enum error create(struct store *s, struct slot first, char **ret_trouble)
{
	struct store_identity identity = s->identity;
	struct buffer members;
	enum error e = store_members(s, &members, ret_trouble);

	if (e == ERROR_OK)
		e = format_go_back(s, &identity, ret_trouble);
	if (e == ERROR_OK)
		e = state_create(s->directory, &identity, first, buffer_view(&members),
				 ret_trouble);
	buffer_release(&members);
	return e;
}

static enum error begin_anew(struct store *s, struct slot first, char **ret_trouble)
{
	enum error e;

	store_unlink(s->directory, STORE_FILE_STATE STORE_NEW);
	e = create(s, first, ret_trouble);
	if (e == ERROR_OK)
		e = store_sync(s->directory, STORE_FILE_STATE STORE_NEW, ret_trouble);
	return e == ERROR_OK ? state_take_new(s, ret_trouble) : e;
}

/* Finishes what state_replace.c began, if a crash ended it behind its second step: then the new
 * state is there, and whole. What a crash left in its first step is useless. STORAGE_CORRUPT: there
 * is no new state that helps. */
static enum error finish_renewal(struct store *s, struct cell **ret_cell, char **ret_trouble)
{
	enum error e;

	if (!store_exists(s->directory, STORE_FILE_STATE STORE_NEW))
		return ERROR_STORAGE_CORRUPT;
	e = state_take_new(s, ret_trouble);
	if (e == ERROR_OK)
		e = load(s, ret_cell, ret_trouble);
	if (e != ERROR_STORAGE_CORRUPT)
		return e;
	free(*ret_trouble);
	*ret_trouble = NULL;
	close_state(s);
	store_unlink(s->directory, STORE_FILE_STATE);
	store_unlink(s->directory, STORE_FILE_STATE "-wal");
	store_unlink(s->directory, STORE_FILE_STATE "-shm");
	return e;
}

enum error state_rebuild(struct store *s, struct cell **ret_cell, char **ret_trouble)
{
	struct slot first;
	enum error e;

	CHECK(s->memory != PAXOS_MEMORY_LOST && s->state_trouble != NULL);
	e = load_again(s, ret_cell, ret_trouble);
	if (e == ERROR_OK)
		state_clear_trouble(s);
	if (e != ERROR_STORAGE_CORRUPT)
		return e;
	close_state(s);
	e = state_put_aside(s, ret_trouble);
	if (e == ERROR_OK)
		e = drop_install(s, ret_trouble);
	if (e != ERROR_OK)
		return e;
	e = finish_renewal(s, ret_cell, ret_trouble);
	if (e == ERROR_OK)
		state_clear_trouble(s);
	if (e != ERROR_STORAGE_CORRUPT)
		return e;
	if (!reaches_back(s, &first)) {
		*ret_trouble = mem_strdup(s->state_trouble);
		return ERROR_STORAGE_CORRUPT;
	}
	e = begin_anew(s, first, ret_trouble);
	if (e == ERROR_OK)
		e = state_load(s->state.db, STORE_FILE_STATE, &s->identity, &s->state.mark,
			       ret_cell, ret_trouble);
	if (e == ERROR_OK)
		state_clear_trouble(s);
	return e;
}
