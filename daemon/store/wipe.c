/*
 * Overwrites what earlier programs left on the disk when they deleted it.
 *
 * Those programs did not overwrite deleted rows, and they stored the commands of `chubby lock` with
 * all arguments, passwords among them. A backup copies the pages of the state as they are. So the
 * first start after such a program writes the state's pages anew, and gives the free pages of the
 * log back; the rows that the log still has are overwritten when they are trimmed. A row in each
 * database tells that this was done.
 * If it fails, the next start tries again: nothing else waits for it.
 */
#include "store_internal.h"
#include "store/wipe.h"

#include <stdio.h>
#include <stdlib.h>

#define WIPED_KEY "wiped"
#define NUMBER_BYTES 24

/* Returns false if there is no such row. */
static bool find(sqlite3 *db, const char *file, const struct store_identity *identity,
		 struct slot *ret_slot)
{
	struct buffer record;
	char *absent = NULL;
	bool found;

	buffer_init(&record, NUMBER_BYTES);
	found = meta_get(db, file, identity, WIPED_KEY, &record, &absent) == ERROR_OK &&
		buffer_append(&record, (struct bytes){(const uint8_t *)"", 1});
	if (found)
		ret_slot->n = strtoull((const char *)record.data, NULL, 10);
	buffer_release(&record);
	free(absent);
	return found;
}

int wipe_note(sqlite3_stmt *put, const struct store_identity *identity, struct slot slot)
{
	char text[NUMBER_BYTES];

	(void)snprintf(text, sizeof(text), "%llu", (unsigned long long)slot.n);
	return meta_put(put, identity, WIPED_KEY, bytes_of_text(text));
}

void wipe_state(struct store *s)
{
	struct slot done;

	if (!find(s->state.db, STORE_FILE_STATE, &s->identity, &done) &&
	    db_exec(s->state.db, "VACUUM") == SQLITE_OK)
		(void)wipe_note(s->state.put_meta, &s->identity, s->state.mark.slot);
}

void wipe_log(struct store *s)
{
	struct slot last = s->log.tail.newest;

	if (!find(s->log.db, STORE_FILE_LOG, &s->identity, &last) &&
	    (db_exec(s->log.db, "PRAGMA incremental_vacuum") != SQLITE_OK ||
	     wipe_note(s->log.put_meta, &s->identity, last) != SQLITE_OK))
		return;
	if (s->log.tail.trimmed.n < last.n &&
	    db_exec(s->log.db, "PRAGMA secure_delete=ON") == SQLITE_OK)
		s->log.wiped_until = last;
}

int wipe_end(struct store *s)
{
	if (s->log.wiped_until.n == 0 || s->log.tail.trimmed.n < s->log.wiped_until.n)
		return SQLITE_OK;
	s->log.wiped_until.n = 0;
	return db_exec(s->log.db, "PRAGMA secure_delete=OFF");
}
