/*
 * Acquires several locks, one after the other. All callers of this function take them in one order,
 * so that no two of them wait for each other. (chubby_multi() takes several locks at one instant,
 * but does not wait: docs/design.md, 4.)
 */
#include "api/api.h"

#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "base/clock.h"
#include "support/cancellation.h"
#include "wire/path.h"

#define LOCK_ALL_MAX 64

struct wanted {
	struct wanted_lock lock;
	struct bytes inner; /* without the cell, which may be named or "local" */
	size_t position;    /* in the caller's arrays */
};

static int compare(const void *a, const void *b)
{
	const struct wanted *x = a, *y = b;

	return bytes_compare(x->inner, y->inner);
}

static enum chubby_code wanted_of(const char *const paths[], size_t count, struct wanted *wanted,
				  struct chubby_error *ret_error)
{
	struct bytes named = BYTES_NONE;

	if (paths == NULL || count == 0 || count > LOCK_ALL_MAX)
		return error_report(ret_error, CHUBBY_INVALID_ARGUMENT,
				    "lock all: want 1 to %d paths, not %zu", LOCK_ALL_MAX,
				    paths == NULL ? 0 : count);
	for (size_t i = 0; i < count; i++) {
		struct bytes cell;
		const char *why = "a path is needed";

		wanted[i] = (struct wanted){.lock.path = paths[i], .position = i};
		if (paths[i] == NULL ||
		    path_parse(bytes_of_text(paths[i]), &cell, &wanted[i].inner, &why) != ERROR_OK)
			return error_report(ret_error, CHUBBY_INVALID_PATH,
					    "lock all: path %zu, counted from 0: %s", i, why);
		if (bytes_equal(cell, bytes_of_text("local")))
			continue;
		if (named.size > 0 && !bytes_equal(named, cell))
			return error_report(ret_error, CHUBBY_WRONG_CELL,
					    "lock all: the paths are of two cells, %.*s and %.*s: "
					    "make one connection and one call for each cell",
					    (int)named.size, (const char *)named.data,
					    (int)cell.size, (const char *)cell.data);
		named = cell;
	}
	qsort(wanted, count, sizeof(*wanted), compare);
	for (size_t i = 1; i < count; i++) {
		if (bytes_equal(wanted[i - 1].inner, wanted[i].inner))
			return error_report(ret_error, CHUBBY_INVALID_ARGUMENT,
					    "lock all: %.100s is named twice: name each lock once",
					    wanted[i].lock.path);
	}
	return CHUBBY_OK;
}

/* Opens all nodes first, so that a wrong path is found before any lock is waited for. */
static enum chubby_code open_each(struct wanted *wanted, size_t count,
				  struct chubby_error *ret_error)
{
	for (size_t i = 0; i < count; i++) {
		enum chubby_code code = lock_prepare(&wanted[i].lock, ret_error);

		if (code != CHUBBY_OK)
			return code;
	}
	return CHUBBY_OK;
}

static enum chubby_code acquire_each(struct wanted *wanted, size_t count,
				     const struct lock_until *until, int64_t wait_ms,
				     struct chubby_error *ret_error)
{
	for (size_t i = 0; i < count; i++) {
		const bool is_late = clock_now_ns() >= until->deadline_ns;
		enum chubby_code code = lock_obtain(&wanted[i].lock, ret_error);

		if (is_late && code == CHUBBY_DEADLINE_EXCEEDED)
			return error_report(ret_error, CHUBBY_DEADLINE_EXCEEDED,
					    "lock all: %zu of %zu locks in %lld ms, not %.100s: "
					    "give wait_ms more, or try again",
					    i, count, (long long)wait_ms, wanted[i].lock.path);
		if (code != CHUBBY_OK)
			return code;
	}
	return CHUBBY_OK;
}

struct all {
	struct wanted *wanted;
	size_t count;
};

static void abandon_each(void *all)
{
	const struct all *a = all;

	for (size_t i = 0; i < a->count; i++)
		lock_abandon(&a->wanted[i].lock);
}

static enum chubby_code lock_all(struct chubby *cell, bool ephemeral, const char *const paths[],
				 size_t count, const struct chubby_acquire_options *options,
				 struct chubby_lock *ret_locks[], struct chubby_error *ret_error)
{
	struct chubby_acquire_options o = options != NULL ? *options
							  : chubby_acquire_options_default();
	struct wanted wanted[LOCK_ALL_MAX];
	struct all all = {wanted, count};
	enum chubby_code code = wanted_of(paths, count, wanted, ret_error);
	struct lock_until until;

	if (code == CHUBBY_OK)
		code = acquire_options_check(&o, ret_error);
	/* As in chubby_lock(), the thread stays inside until the last handle is closed or
	 * returned. */
	if (code == CHUBBY_OK)
		code = client_enter(cell, ret_error);
	if (code != CHUBBY_OK)
		return code;
	until = lock_until(cell, &o);
	for (size_t i = 0; i < count; i++) {
		wanted[i].lock.cell = cell;
		wanted[i].lock.ephemeral = ephemeral;
		wanted[i].lock.options = &o;
		wanted[i].lock.until = &until;
	}
	cancellation_undo_set(abandon_each, &all);
	code = open_each(wanted, count, ret_error);
	if (code == CHUBBY_OK)
		code = acquire_each(wanted, count, &until, o.wait_ms, ret_error);
	cancellation_undo_set(NULL, NULL);
	for (size_t i = 0; i < count; i++) {
		if (code == CHUBBY_OK)
			ret_locks[wanted[i].position] = lock_of_handle(wanted[i].lock.handle);
		else
			lock_give_up(&wanted[i].lock, code);
	}
	client_leave(cell);
	return code;
}

enum chubby_code chubby_lock_all(struct chubby *cell, const char *const paths[], size_t count,
				 const struct chubby_acquire_options *options,
				 struct chubby_lock *ret_locks[], struct chubby_error *ret_error)
{
	return lock_all(cell, false, paths, count, options, ret_locks, ret_error);
}

enum chubby_code chubby_lock_all_ephemeral(struct chubby *cell, const char *const paths[],
					   size_t count,
					   const struct chubby_acquire_options *options,
					   struct chubby_lock *ret_locks[],
					   struct chubby_error *ret_error)
{
	return lock_all(cell, true, paths, count, options, ret_locks, ret_error);
}
