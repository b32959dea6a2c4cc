/*
 * The steps into a group of shards: a session, the agreement on the number, and a member's file.
 *
 * Every worker holds a shared lock of the file with the number, so nobody can remove that file, and
 * make it anew with another number, while anybody works. An operator can revoke that lock. So the
 * file is not made anew while a shard is held, and shard.c asks for a shard only under that lock.
 */
#include "recipes/shards.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/check.h"

/* ---- what the nodes say --------------------------------------------------------------------- */

uint32_t shards_number_parse(const char *text)
{
	uint64_t number = 0;
	const char *rest = number_behind(text, "", &number);

	return rest != NULL && rest[strspn(rest, " \r\n")] == '\0' &&
			       number <= CHUBBY_SHARDS_MAX_COUNT
		       ? (uint32_t)number
		       : 0;
}

uint32_t shard_name_parse(const char *name)
{
	uint64_t number = 0;
	const char *rest = number_behind(name, SHARD_PREFIX, &number);

	if (rest == NULL || rest[0] != '\0' || number >= CHUBBY_SHARDS_MAX_COUNT)
		return CHUBBY_SHARDS_MAX_COUNT;
	return (uint32_t)number;
}

static int oldest_first(const void *a, const void *b)
{
	const uint64_t x = ((const struct chubby_dir_entry *)a)->stat.instance;
	const uint64_t y = ((const struct chubby_dir_entry *)b)->stat.instance;

	return (x > y) - (x < y);
}

size_t shards_members(struct chubby_dir *listing, const char *ret_names[CHUBBY_SHARDS_MAX_WORKERS])
{
	size_t count = 0;

	if (listing->count > CHUBBY_SHARDS_MAX_WORKERS)
		qsort(listing->entries, listing->count, sizeof(*listing->entries), oldest_first);
	/* A file that no session keeps is no worker, and its shards would rest for ever. */
	for (size_t i = 0; i < listing->count && count < CHUBBY_SHARDS_MAX_WORKERS; i++) {
		if (listing->entries[i].stat.ephemeral)
			ret_names[count++] = listing->entries[i].name;
	}
	return count;
}

/* ---- news ----------------------------------------------------------------------------------- */

static void on_session(void *worker, enum chubby_session_event event, enum chubby_code reason)
{
	(void)event;
	(void)reason;
	shards_on_done(worker, NULL);
}

static void on_event(void *followed, struct chubby_handle *handle, const struct chubby_event *event)
{
	struct followed *f = followed;

	(void)handle;
	if (event->kind == CHUBBY_EVENT_HANDLE_INVALID || event->kind == CHUBBY_EVENT_LOCK_LOST)
		atomic_store(&f->is_lost, true);
	atomic_store(&f->has_changed, true);
	shards_on_done(f->worker, NULL);
}

static enum chubby_code follow(struct membership *m, struct followed *f, int flags)
{
	struct attempt *a = m->attempt;
	struct chubby_call *call;
	enum chubby_code code;

	f->worker = m->worker;
	f->due_ns = TIME_NEVER;
	code = chubby_watch_start(f->handle, flags | CHUBBY_WATCH_END, on_event, f, NULL, NULL,
				  &call, &a->error);
	if (code == CHUBBY_OK)
		code = attempt_step(a, call);
	return code == CHUBBY_OK ? chubby_watch_finish(call, &a->error) : code;
}

enum chubby_code membership_connect(struct membership *m, const struct chubby_config *config)
{
	return chubby_config_connect_start(config, on_session, m->worker, &m->worker->recipe.cell,
					   &m->attempt->error);
}

/* ---- the number ----------------------------------------------------------------------------- */

/* Refuses if the file with the number is missing while a shard is held. The listing has that file
 * behind the shards, so it is not missed if it was made before one of them was taken. */
static enum chubby_code unused_check(struct attempt *a, struct chubby_handle *directory)
{
	uint32_t held = CHUBBY_SHARDS_MAX_COUNT;
	bool has_number = false;
	struct chubby_dir dir;
	enum chubby_code code = step_list(a, directory, &dir);

	if (code != CHUBBY_OK)
		return code;
	for (size_t i = 0; i < dir.count; i++) {
		const struct chubby_dir_entry *e = &dir.entries[i];

		has_number |= strcmp(e->name, SHARDS_NUMBER_FILE) == 0;
		if (held == CHUBBY_SHARDS_MAX_COUNT &&
		    (e->stat.lock_mode != CHUBBY_FREE || e->stat.lock_waiters > 0))
			held = shard_name_parse(e->name);
	}
	chubby_dir_free(&dir);
	if (has_number || held == CHUBBY_SHARDS_MAX_COUNT)
		return CHUBBY_OK;
	return attempt_fail(a, CHUBBY_LOCK_HELD,
			    "its file \"" SHARDS_NUMBER_FILE "\" was removed, and " SHARD_PREFIX
			    "%" PRIu32 " is in use: try again when all shards are free",
			    held);
}

enum chubby_code membership_check_number(struct membership *m, const char *text)
{
	const uint32_t number = shards_number_parse(text);

	if (number == m->worker->count)
		return CHUBBY_OK;
	if (number == 0)
		return attempt_fail(
			m->attempt, CHUBBY_INVALID_ARGUMENT,
			"its file \"" SHARDS_NUMBER_FILE
			"\" holds no number from 1 to %d: remove it, or take another path",
			CHUBBY_SHARDS_MAX_COUNT);
	return attempt_fail(m->attempt, CHUBBY_INVALID_ARGUMENT,
			    "the group has %" PRIu32 " shards, not %" PRIu32
			    ". All workers must name the same number; to change it, stop them all, "
			    "and remove the file \"" SHARDS_NUMBER_FILE "\" in this directory",
			    number, m->worker->count);
}

static enum chubby_code number_lock(struct membership *m, struct chubby_handle *directory,
				    const char *path)
{
	struct attempt *a = m->attempt;
	enum chubby_code code = step_lock(a, path, 0, NULL, CHUBBY_SHARED, &m->number.handle);
	char own[16];

	if (code != CHUBBY_NOT_FOUND)
		return code;
	snprintf(own, sizeof(own), "%" PRIu32 "\n", m->worker->count);
	code = unused_check(a, directory);
	if (code == CHUBBY_OK)
		code = step_lock(a, path, CHUBBY_CREATE, own, CHUBBY_SHARED, &m->number.handle);
	return code;
}

static enum chubby_code agree(struct membership *m, struct chubby_handle *directory)
{
	char *path = mem_format("%s/" SHARDS_NUMBER_FILE, m->worker->recipe.path);
	enum chubby_code code = number_lock(m, directory, path);
	struct chubby_contents file = {0};

	if (code == CHUBBY_OK)
		code = follow(m, &m->number, CHUBBY_WATCH_CONTENTS | CHUBBY_WATCH_LOST);
	if (code == CHUBBY_OK)
		code = step_read(m->attempt, path, &file, NULL);
	if (code == CHUBBY_OK)
		code = membership_check_number(m, file.data);
	if (code == CHUBBY_OK && (m->sequencer = chubby_sequencer(m->number.handle)) == NULL)
		code = attempt_fail(m->attempt, CHUBBY_SESSION_EXPIRED, "the session has expired");
	chubby_contents_free(&file);
	free(path);
	return code;
}

/* ---- the member's file ---------------------------------------------------------------------- */

/* Waits until the members may have changed, or the next request would fail. */
static void members_await(struct membership *m)
{
	while (!atomic_exchange(&m->members.has_changed, false) &&
	       !chubby_session_is_expired(m->worker->recipe.cell) &&
	       shards_await(m->worker, TIME_NEVER))
		gate_advance(&m->gate);
}

/* A file of this name belongs to another session, and opening it would keep it alive. */
static enum chubby_code file_make(struct membership *m, const char *directory)
{
	const int flags = CHUBBY_READ | CHUBBY_WRITE | CHUBBY_CREATE | CHUBBY_EXCLUSIVE |
			  CHUBBY_EPHEMERAL;
	char *path = mem_format("%s/%s", directory, m->worker->name);
	bool has_waited = false;
	enum chubby_code code;

	while ((code = step_open(m->attempt, path, flags, NULL, &m->own_file.handle)) ==
	       CHUBBY_EXISTS) {
		if (!has_waited)
			shards_log(m->worker,
				   "the name %s is taken; waiting until that worker has left, or "
				   "its session has expired",
				   m->worker->name);
		has_waited = true;
		members_await(m);
	}
	free(path);
	return code == CHUBBY_OK ? follow(m, &m->own_file, 0) : code;
}

/* A worker that replaces a member of the same name gets the same shards, so it skips the gate. */
static enum chubby_code enter(struct membership *m, const char *directory)
{
	struct chubby_dir dir;
	enum chubby_code code = step_list(m->attempt, m->members.handle, &dir);
	bool replaces;

	if (code != CHUBBY_OK)
		return code;
	replaces = shards_is_listed(&dir, m->worker->name);
	chubby_dir_free(&dir);
	if (!replaces)
		code = gate_pass(m);
	if (code == CHUBBY_OK)
		code = file_make(m, directory);
	if (code == CHUBBY_OK && replaces)
		gate_request(&m->gate, CHUBBY_SHARED);
	return code;
}

/* The listing need not be a snapshot. It has every older file that is still there at its end, and
 * all older files in it were there together when this worker made its own. */
static enum chubby_code room_check(struct membership *m)
{
	const char *names[CHUBBY_SHARDS_MAX_WORKERS];
	struct chubby_dir dir;
	enum chubby_code code = step_list(m->attempt, m->members.handle, &dir);

	if (code != CHUBBY_OK)
		return code;
	m->member_count = shards_members(&dir, names);
	m->is_refused = m->member_count == CHUBBY_SHARDS_MAX_WORKERS;
	for (size_t i = 0; i < m->member_count && m->is_refused; i++)
		m->is_refused = strcmp(names[i], m->worker->name) != 0;
	chubby_dir_free(&dir);
	if (!m->is_refused)
		return CHUBBY_OK;
	return attempt_fail(
		m->attempt, CHUBBY_RESOURCE_EXHAUSTED,
		"the group has %d workers, which is the limit: stop one of them, or make "
		"a second group",
		CHUBBY_SHARDS_MAX_WORKERS);
}

enum chubby_code membership_join(struct membership *m)
{
	char *members = mem_format("%s/" SHARDS_MEMBERS, m->worker->recipe.path);
	struct chubby_handle *directory = NULL;
	enum chubby_code code = step_directory(m->attempt, &directory);

	if (code == CHUBBY_OK)
		code = agree(m, directory);
	chubby_close_start(directory);
	if (code == CHUBBY_OK)
		code = step_open(m->attempt, members,
				 CHUBBY_READ | CHUBBY_CREATE | CHUBBY_DIRECTORY, NULL,
				 &m->members.handle);
	if (code == CHUBBY_OK)
		code = follow(m, &m->members, CHUBBY_WATCH_CHILDREN);
	if (code == CHUBBY_OK)
		code = enter(m, members);
	if (code == CHUBBY_OK)
		code = room_check(m);
	free(members);
	return code;
}
