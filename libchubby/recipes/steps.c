/* The requests that recipes make, each with the attempt's deadline and cancellation. */
#include "recipes/recipe.h"

#include <string.h>

#include "base/check.h"
#include "base/clock.h"

/* ---- nodes ---------------------------------------------------------------------------------- */

enum chubby_code step_open(struct attempt *a, const char *path, int flags, const char *initial,
			   struct chubby_handle **ret_handle)
{
	struct chubby_call *call;
	enum chubby_code code = chubby_open_start(a->recipe->cell, path, flags, initial,
						  initial != NULL ? strlen(initial) : 0, NULL, NULL,
						  &call, &a->error);

	if (code == CHUBBY_OK)
		code = attempt_step(a, call);
	return code == CHUBBY_OK ? chubby_open_finish(call, ret_handle, NULL, &a->error) : code;
}

enum chubby_code step_stat(struct attempt *a, struct chubby_handle *h, struct chubby_stat *ret_stat)
{
	struct chubby_call *call;
	enum chubby_code code = chubby_stat_start(h, NULL, NULL, &call, &a->error);

	if (code == CHUBBY_OK)
		code = attempt_step(a, call);
	return code == CHUBBY_OK ? chubby_stat_finish(call, ret_stat, &a->error) : code;
}

enum chubby_code step_directory(struct attempt *a, struct chubby_handle **ret_handle)
{
	const int flags = CHUBBY_READ | CHUBBY_WRITE;
	struct chubby_handle *h = NULL;
	struct chubby_stat s;
	enum chubby_code code = step_open(a, a->recipe->path, flags, NULL, &h);

	if (code == CHUBBY_NOT_FOUND)
		code = step_open(a, a->recipe->path, flags | CHUBBY_CREATE | CHUBBY_DIRECTORY, NULL,
				 &h);
	if (code == CHUBBY_OK)
		code = step_stat(a, h, &s);
	if (code == CHUBBY_OK && s.kind == CHUBBY_ZNODE)
		code = attempt_fail(a, CHUBBY_WRONG_KIND,
				    "this is a znode, which only ZooKeeper's clients change: "
				    "take another path");
	if (code == CHUBBY_OK && s.kind != CHUBBY_DIR)
		code = attempt_fail(a, CHUBBY_NOT_DIRECTORY,
				    "this is a file, and a directory is needed: take another path");
	/* The path is valid here, so it begins with "/ls/". */
	if (code == CHUBBY_OK && strchr(a->recipe->path + strlen("/ls/"), '/') == NULL)
		code = attempt_fail(a, CHUBBY_INVALID_PATH,
				    "this is the cell's root: name a directory below it");
	if (code == CHUBBY_OK)
		*ret_handle = h;
	else
		chubby_close_start(h);
	return code;
}

enum chubby_code step_read(struct attempt *a, const char *path,
			   struct chubby_contents *ret_contents, struct chubby_stat *ret_stat)
{
	struct chubby_call *call;
	enum chubby_code code = chubby_read_start(a->recipe->cell, path, NULL, NULL, &call,
						  &a->error);

	if (code == CHUBBY_OK)
		code = attempt_step(a, call);
	return code == CHUBBY_OK ? chubby_read_finish(call, ret_contents, ret_stat, &a->error)
				 : code;
}

enum chubby_code step_list(struct attempt *a, struct chubby_handle *directory,
			   struct chubby_dir *ret_dir)
{
	struct chubby_call *call;
	enum chubby_code code = chubby_read_dir_start(directory, NULL, NULL, &call, &a->error);

	if (code == CHUBBY_OK)
		code = attempt_step(a, call);
	return code == CHUBBY_OK ? chubby_read_dir_finish(call, ret_dir, &a->error) : code;
}

enum chubby_code step_list_path(struct attempt *a, const char *path, struct chubby_dir *ret_dir)
{
	struct chubby_handle *h = NULL;
	enum chubby_code code = step_open(a, path, CHUBBY_READ, NULL, &h);

	if (code == CHUBBY_OK)
		code = step_list(a, h, ret_dir);
	chubby_close_start(h);
	if (code == CHUBBY_HANDLE_STALE)
		return attempt_fail(a, CHUBBY_NOT_FOUND, "%.100s was removed", path);
	return code;
}

enum chubby_code step_multi(struct attempt *a, const struct chubby_op *ops, size_t count)
{
	struct chubby_call *call;
	enum chubby_code code = chubby_multi_start(a->recipe->cell, ops, count, NULL, NULL, &call,
						   &a->error);

	if (code == CHUBBY_OK)
		code = attempt_step(a, call);
	return code == CHUBBY_OK ? chubby_multi_finish(call, NULL, NULL, &a->error) : code;
}

/* The deepest one is tried first, because upper ones may be inaccessible. */
enum chubby_code step_parents_by(struct attempt *a, const char *path, step_change *change,
				 void *context)
{
	const char *end = strrchr(path, '/');
	enum chubby_code code = CHUBBY_OK;

	while (code == CHUBBY_OK && end != NULL) {
		char *parent = mem_format("%.*s", (int)(end - path), path);
		const struct chubby_op op = {.kind = CHUBBY_OP_CREATE,
					     .path = parent,
					     .node_kind = CHUBBY_DIR};

		code = change(context, a, op);
		free(parent);
		end = code == CHUBBY_NOT_FOUND ? memrchr(path, '/', (size_t)(end - path))
					       : strchr(end + 1, '/');
		if (code == CHUBBY_NOT_FOUND || code == CHUBBY_EXISTS)
			code = CHUBBY_OK;
	}
	return code;
}

static enum chubby_code unguarded(void *context, struct attempt *a, struct chubby_op op)
{
	return step_multi(a, &op, 1);
}

enum chubby_code step_parents(struct attempt *a, const char *path)
{
	return step_parents_by(a, path, unguarded, NULL);
}

enum chubby_code step_revision(struct attempt *a, const char *path, uint64_t *ret_revision)
{
	struct chubby_changes changes;
	struct chubby_call *call;
	enum chubby_code code = chubby_changes_start(a->recipe->cell, path, 0, 0, NULL, NULL, &call,
						     &a->error);

	if (code == CHUBBY_OK)
		code = attempt_step(a, call);
	if (code == CHUBBY_OK)
		code = chubby_changes_finish(call, &changes, &a->error);
	if (code != CHUBBY_OK)
		return code;
	*ret_revision = changes.revision > 0 ? changes.revision : 1;
	chubby_changes_free(&changes);
	return CHUBBY_OK;
}

enum chubby_code wait_change(struct attempt *a, const char *path, uint64_t *after)
{
	struct chubby_changes changes;
	struct chubby_call *call;
	/* With 0 the cell would leave out what has changed since the caller has read the file. */
	enum chubby_code code = chubby_changes_start(a->recipe->cell, path, 0,
						     *after > 0 ? *after : 1, NULL, NULL, &call,
						     &a->error);

	if (code == CHUBBY_OK)
		code = attempt_wait(a, call);
	if (code == CHUBBY_OK)
		code = chubby_changes_finish(call, &changes, &a->error);
	if (code != CHUBBY_OK)
		return code;
	*after = changes.revision;
	chubby_changes_free(&changes);
	return CHUBBY_OK;
}

enum chubby_code wait_change_in_session(struct attempt *a, const char *path, uint64_t *after)
{
	enum chubby_code code;

	do
		code = wait_change(a, path, after);
	while (code == CHUBBY_UNAVAILABLE && !chubby_session_is_expired(a->recipe->cell));
	return code;
}

/* ---- locks ---------------------------------------------------------------------------------- */

enum chubby_code step_check(struct attempt *a, const char *sequencer, uint64_t *ret_token)
{
	struct chubby_call *call;
	enum chubby_code code = chubby_check_sequencer_start(a->recipe->cell, sequencer, NULL, NULL,
							     &call, &a->error);

	if (code == CHUBBY_OK)
		code = attempt_step(a, call);
	return code == CHUBBY_OK ? chubby_check_sequencer_finish(call, ret_token, &a->error) : code;
}

static enum chubby_code acquire_start(struct attempt *a, struct chubby_handle *h,
				      const struct chubby_acquire_options *options,
				      struct chubby_call **ret_call)
{
	enum chubby_code code = chubby_set_owner(h, a->recipe->owner, &a->error);

	return code == CHUBBY_OK ? chubby_acquire_start(h, options, NULL, NULL, ret_call, &a->error)
				 : code;
}

static enum chubby_code step_try(struct attempt *a, struct chubby_handle *h, enum chubby_mode mode)
{
	const struct chubby_acquire_options o = {.mode = mode,
						 .wait_ms = -1,
						 .lock_delay_ms = a->lock_delay_ms};
	struct chubby_call *call;
	enum chubby_code code = acquire_start(a, h, &o, &call);

	if (code == CHUBBY_OK)
		code = attempt_step(a, call);
	return code == CHUBBY_OK ? chubby_acquire_finish(call, &a->error) : code;
}

static enum chubby_code wait_with(struct attempt *a, struct chubby_handle *h,
				  const struct chubby_acquire_options *o)
{
	struct chubby_call *call;
	enum chubby_code code = acquire_start(a, h, o, &call);

	if (code == CHUBBY_OK)
		code = attempt_wait(a, call);
	return code == CHUBBY_OK ? chubby_acquire_finish(call, &a->error) : code;
}

/* Tells whether a try failed for a reason that says nothing about the lock. A try gives the master
 * only three seconds; the next open waits for it, or finds that the session is over. */
static bool is_worth_repeating(const struct attempt *a, enum chubby_code code)
{
	if (code == CHUBBY_UNAVAILABLE || code == CHUBBY_OUTCOME_UNKNOWN)
		return clock_now_ns() < a->until_ns;
	return code == CHUBBY_HANDLE_STALE || code == CHUBBY_LOCK_LOST;
}

enum chubby_code step_lock(struct attempt *a, const char *path, int flags, const char *initial,
			   enum chubby_mode mode, struct chubby_handle **ret_handle)
{
	const struct chubby_acquire_options o = {.mode = mode, .lock_delay_ms = a->lock_delay_ms};
	struct chubby_handle *h;
	enum chubby_code code;

	do {
		code = step_open(a, path, flags | CHUBBY_READ | CHUBBY_WRITE, initial, &h);
		if (code != CHUBBY_OK)
			return code;
		code = step_try(a, h, mode);
		if (code == CHUBBY_BUSY && mode == CHUBBY_SHARED && !a->is_try)
			code = wait_with(a, h, &o);
		if (code == CHUBBY_OK)
			*ret_handle = h;
		else
			chubby_close_start(h);
	} while (is_worth_repeating(a, code));
	return code;
}

enum chubby_code step_open_locked(struct attempt *a, const char *path,
				  struct chubby_lock **ret_lock)
{
	const struct chubby_acquire_options o = {.wait_ms = -1, .lock_delay_ms = a->lock_delay_ms};
	struct chubby_call *call;
	enum chubby_code code;

	code = chubby_open_locked_start(a->recipe->cell, path, a->recipe->owner, &o, NULL, NULL,
					&call, &a->error);
	if (code == CHUBBY_OK)
		code = attempt_step(a, call);
	if (code == CHUBBY_OK)
		code = chubby_open_locked_finish(call, ret_lock, &a->error);
	return is_worth_repeating(a, code) ? CHUBBY_BUSY : code;
}

enum chubby_code wait_lock(struct attempt *a, struct chubby_handle *h, int64_t lock_delay_ms)
{
	return wait_with(a, h, &(struct chubby_acquire_options){.lock_delay_ms = lock_delay_ms});
}

enum chubby_code step_announce(struct attempt *a, struct chubby_handle *holder, const char *path,
			       const char *text, struct chubby_handle **ret_handle)
{
	const int flags = CHUBBY_READ | CHUBBY_CREATE | CHUBBY_EXCLUSIVE | CHUBBY_EPHEMERAL;
	const struct chubby_op clear[] = {
		{.kind = CHUBBY_GUARD_HOLDER, .handle = holder},
		{.kind = CHUBBY_OP_DELETE, .path = path},
	};
	enum chubby_code code;

	/* Nobody writes such a file, and only the present holder can remove it. So a client that
	 * has lost the lock cannot replace the file of its successor. */
	while ((code = step_open(a, path, flags, text, ret_handle)) == CHUBBY_EXISTS) {
		code = step_multi(a, clear, 2);
		if (code == CHUBBY_GUARD_FAILED)
			return attempt_fail(a, CHUBBY_LOCK_LOST,
					    "the lock was granted, and lost at once: try again");
		if (code != CHUBBY_OK && code != CHUBBY_NOT_FOUND)
			break;
	}
	return code;
}
