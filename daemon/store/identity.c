/*
 * Tells whose the files of a directory are. The databases name their replica and its cell, the
 * promise file has their numbers, each with a checksum:
 * so a wrong name is never just a flipped bit.
 */
#include "store_internal.h"

#include <string.h>

enum error store_identity_of(const char *directory, const char *file, int64_t application,
			     struct store_identity *ret_identity, char **ret_trouble)
{
	sqlite3 *db = NULL;
	enum error e = db_open(directory, file, true, &db, ret_trouble);

	if (e == ERROR_OK)
		e = db_check_version(db, file, application, ret_trouble);
	if (e == ERROR_OK)
		e = meta_get_identity(db, file, ret_identity, ret_trouble);
	db_close(db, false);
	return e;
}

bool identity_equal(const struct store_identity *a, const struct store_identity *b)
{
	return a->cell_id_high == b->cell_id_high && a->cell_id_low == b->cell_id_low &&
	       replica_equal(a->self, b->self) && incarnation_equal(a->incarnation, b->incarnation);
}

enum error identity_find(const char *directory, struct store_identity *ret_identity,
			 char **ret_trouble)
{
	char *trouble = NULL;
	enum error e = store_identity_of(directory, STORE_FILE_LOG, STORE_APPLICATION_LOG,
					 ret_identity, &trouble);

	if (e != ERROR_OK && e != ERROR_STORAGE_VERSION) {
		free(trouble);
		trouble = NULL;
		e = store_identity_of(directory, STORE_FILE_STATE, STORE_APPLICATION_STATE,
				      ret_identity, &trouble);
	}
	if (e == ERROR_OK)
		return ERROR_OK;
	if (e == ERROR_STORAGE_VERSION) {
		*ret_trouble = trouble;
		return e;
	}
	free(trouble);
	*ret_trouble = mem_format("%s: neither log.db nor state.db says whose they are: set the "
				  "directory aside and join the cell again",
				  directory);
	return ERROR_STORAGE_CORRUPT;
}

enum error store_read_identity(const char *directory, struct store_identity *ret_identity)
{
	char *trouble = NULL;
	enum error e = identity_find(directory, ret_identity, &trouble);

	free(trouble);
	return e;
}

/* ---- files of different replicas ------------------------------------------------------------ */

struct owner {
	const char *file; /* NULL: it does not tell */
	uint64_t cell_high, cell_low;
	struct replica_id replica;
};

static struct owner owner_of(const char *directory, const char *file, int64_t application)
{
	struct store_identity id;
	char *silent = NULL;

	if (store_identity_of(directory, file, application, &id, &silent) != ERROR_OK) {
		free(silent);
		return (struct owner){0};
	}
	return (struct owner){file, id.cell_id_high, id.cell_id_low, id.self};
}

static bool same_cell(const struct owner *a, const struct owner *b)
{
	return a->cell_high == b->cell_high && a->cell_low == b->cell_low;
}

enum error identity_check_files(const char *directory, const struct promise_file *promise,
				char **ret_trouble)
{
	const struct promise_record *p = &promise->newest;
	struct owner owners[] = {
		owner_of(directory, STORE_FILE_LOG, STORE_APPLICATION_LOG),
		{STORE_FILE_PROMISE, p->cell_id_high, p->cell_id_low, p->replica},
		owner_of(directory, STORE_FILE_STATE, STORE_APPLICATION_STATE),
	};
	const struct owner *first = NULL, *other = NULL;

	if (promise->readable == 0)
		owners[1].file = NULL;
	/* Two files that agree settle it:
	 * if a third one differs, it is the state, which can be made anew. */
	for (size_t i = 0; i < sizeof(owners) / sizeof(owners[0]) && other == NULL; i++) {
		if (owners[i].file != NULL)
			*(first == NULL ? &first : &other) = &owners[i];
	}
	if (other == NULL ||
	    (same_cell(first, other) && replica_equal(first->replica, other->replica)))
		return ERROR_OK;
	*ret_trouble = mem_format("these files belong to different replicas: %s to replica %u, %s "
				  "to replica %u of %s cell. Put the right file back; nothing was "
				  "changed",
				  first->file, first->replica.n, other->file, other->replica.n,
				  same_cell(first, other) ? "the same" : "another");
	return ERROR_INVALID_ARGUMENT;
}
