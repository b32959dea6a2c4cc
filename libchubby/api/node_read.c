/*
 * Reads that block, and that the cache may answer: contents, metadata, and the names in a
 * directory. Each looks for a copy first, and otherwise asks the master.
 */
#include "api/api.h"

static enum chubby_code flags_check(const char *verb, int flags, struct chubby_error *ret_error)
{
	if ((flags & ~(CHUBBY_WITHOUT_LOCK_STATE | CHUBBY_FROM_MASTER)) == 0)
		return CHUBBY_OK;
	return error_report(ret_error, CHUBBY_INVALID_ARGUMENT,
			    "%s: known flags are CHUBBY_WITHOUT_LOCK_STATE and CHUBBY_FROM_MASTER",
			    verb);
}

/* Asks the master. `may_keep`: see struct cache_wish. */
typedef enum chubby_code master_read(const struct cache_read *read, bool may_keep,
				     struct chubby_error *ret_error);

static enum chubby_code read_somewhere(const char *verb, struct cache_read *read, int flags,
				       master_read *ask, struct chubby_error *ret_error)
{
	const bool hides_lock = read->ret_stat != NULL && (flags & CHUBBY_WITHOUT_LOCK_STATE) != 0;
	const bool uses_cache = (flags & CHUBBY_FROM_MASTER) == 0 &&
				(read->ret_stat == NULL || hides_lock);
	enum chubby_code code = flags_check(verb, flags, ret_error);

	if (code != CHUBBY_OK || (uses_cache && cache_answers(read, &code, ret_error)))
		return code;
	code = ask(read, uses_cache, ret_error);
	cache_read_end(read);
	if (code == CHUBBY_OK && hides_lock)
		stat_forget_lock(read->ret_stat);
	return code;
}

/* ---- by a handle ---------------------------------------------------------------------------- */

static enum chubby_code handle_ask(const struct cache_read *read, bool may_keep,
				   struct chubby_error *ret_error)
{
	const bool is_stat = read->kind == MESSAGE_GET_STAT;
	const struct client_request ask = {
		.request.kind = read->kind,
		.verb = is_stat ? "stat" : "get",
		.may_keep = may_keep,
	};
	struct chubby_call call;
	enum chubby_code code = client_call_start_on(read->handle, &ask, form_blocking(&call),
						     ret_error);

	if (code != CHUBBY_OK)
		return code;
	return is_stat ? chubby_stat_finish(&call, read->ret_stat, ret_error)
		       : chubby_get_finish(&call, read->ret_contents, read->ret_stat, ret_error);
}

enum chubby_code chubby_get_with(struct chubby_handle *h, int flags,
				 struct chubby_contents *ret_contents, struct chubby_stat *ret_stat,
				 struct chubby_error *ret_error)
{
	struct cache_read read = {
		.kind = MESSAGE_GET_CONTENTS_AND_STAT,
		.cell = h != NULL ? h->cell : NULL,
		.handle = h,
		.ret_contents = ret_contents,
		.ret_stat = ret_stat,
	};

	return read_somewhere("get", &read, flags, handle_ask, ret_error);
}

enum chubby_code chubby_get(struct chubby_handle *h, struct chubby_contents *ret_contents,
			    struct chubby_stat *ret_stat, struct chubby_error *ret_error)
{
	return chubby_get_with(h, 0, ret_contents, ret_stat, ret_error);
}

enum chubby_code chubby_stat_with(struct chubby_handle *h, int flags, struct chubby_stat *ret_stat,
				  struct chubby_error *ret_error)
{
	struct cache_read read = {
		.kind = MESSAGE_GET_STAT,
		.cell = h != NULL ? h->cell : NULL,
		.handle = h,
		.ret_stat = ret_stat,
	};

	return read_somewhere("stat", &read, flags, handle_ask, ret_error);
}

enum chubby_code chubby_stat(struct chubby_handle *h, struct chubby_stat *ret_stat,
			     struct chubby_error *ret_error)
{
	return chubby_stat_with(h, 0, ret_stat, ret_error);
}

/* ---- a file by its path --------------------------------------------------------------------- */

/* Reads a file in three calls, from a master of an older version. */
static enum chubby_code read_by_handle(const struct cache_read *read,
				       struct chubby_error *ret_error)
{
	struct chubby_handle *h = NULL;
	enum chubby_code code = handle_open_to_read(read->cell, read->path, false, &h, ret_error);

	if (code == CHUBBY_OK)
		code = chubby_get_with(h, CHUBBY_FROM_MASTER, read->ret_contents, read->ret_stat,
				       ret_error);
	chubby_close(h);
	if (code == CHUBBY_HANDLE_STALE)
		return error_report(ret_error, CHUBBY_NOT_FOUND,
				    "read %.100s: the file was deleted just now", read->path);
	return code;
}

static enum chubby_code path_ask(const struct cache_read *read, bool may_keep,
				 struct chubby_error *ret_error)
{
	struct client_request ask;
	enum chubby_code code = read_prepare(read->path, &ask, ret_error);
	struct chubby_call call;

	/* This thread stays inside from the first call to the last. */
	if (code == CHUBBY_OK)
		code = client_enter(read->cell, ret_error);
	if (code != CHUBBY_OK)
		return code;
	ask.may_keep = may_keep;
	code = client_call_start_in(read->cell, &ask, form_blocking(&call), ret_error);
	if (code == CHUBBY_OK)
		code = chubby_read_finish(&call, read->ret_contents, read->ret_stat, ret_error);
	if (code == CHUBBY_UNIMPLEMENTED)
		code = read_by_handle(read, ret_error);
	client_leave(read->cell);
	return code;
}

enum chubby_code chubby_read_with(struct chubby *cell, const char *path, int flags,
				  struct chubby_contents *ret_contents,
				  struct chubby_stat *ret_stat, struct chubby_error *ret_error)
{
	struct cache_read read = {
		.kind = MESSAGE_READ,
		.cell = cell,
		.path = path,
		.ret_contents = ret_contents,
		.ret_stat = ret_stat,
	};

	return read_somewhere("read", &read, flags, path_ask, ret_error);
}

enum chubby_code chubby_read(struct chubby *cell, const char *path,
			     struct chubby_contents *ret_contents, struct chubby_stat *ret_stat,
			     struct chubby_error *ret_error)
{
	return chubby_read_with(cell, path, 0, ret_contents, ret_stat, ret_error);
}

/* ---- a directory by its path ---------------------------------------------------------------- */

static enum chubby_code names_read(struct chubby_handle *h, bool may_keep,
				   struct chubby_dir *ret_dir, struct chubby_error *ret_error)
{
	const struct client_request ask = {
		.request.kind = MESSAGE_READ_DIR,
		.verb = "list",
		.may_keep = may_keep,
	};
	struct chubby_call call;
	enum chubby_code code = client_call_start_on(h, &ask, form_blocking(&call), ret_error);

	if (code == CHUBBY_OK)
		code = chubby_read_dir_finish(&call, ret_dir, ret_error);
	/* The rest changes without an invalidation of the directory, so a copy cannot have it. */
	for (size_t i = 0; code == CHUBBY_OK && i < ret_dir->count; i++) {
		struct chubby_stat *stat = &ret_dir->entries[i].stat;

		*stat = (struct chubby_stat){.kind = stat->kind, .instance = stat->instance};
	}
	return code;
}

static enum chubby_code names_ask(const struct cache_read *read, bool may_keep,
				  struct chubby_error *ret_error)
{
	enum chubby_code code = path_argument_check("list", read->path, ret_error);
	struct chubby_handle *h = NULL;

	/* This thread stays inside from the first call to the last. */
	if (code == CHUBBY_OK)
		code = client_enter(read->cell, ret_error);
	if (code != CHUBBY_OK)
		return code;
	code = handle_open_to_read(read->cell, read->path, may_keep, &h, ret_error);
	if (code == CHUBBY_OK) {
		code = names_read(h, may_keep, read->ret_dir, ret_error);
		handle_give_back(h);
	}
	client_leave(read->cell);
	if (code == CHUBBY_HANDLE_STALE)
		return error_report(ret_error, CHUBBY_NOT_FOUND,
				    "list %.100s: the directory was deleted just now", read->path);
	return code;
}

enum chubby_code chubby_list(struct chubby *cell, const char *path, int flags,
			     struct chubby_dir *ret_dir, struct chubby_error *ret_error)
{
	struct cache_read read = {MESSAGE_READ_DIR, cell, path, .ret_dir = ret_dir};

	return read_somewhere("list", &read, flags, names_ask, ret_error);
}
