/*
 * Leader election. The leader holds the lock of the directory, and keeps an ephemeral file in it
 * with its sequencer and its address. The file may outlive the lock, so a reader believes it only
 * after the master has confirmed the sequencer.
 */
#include "recipes/recipe.h"

#include <stdio.h>
#include <string.h>

#include "base/check.h"
#include "base/utf8.h"

struct chubby_election {
	struct recipe recipe;
	char *leader_path;               /* owned */
	struct chubby_handle *lock;      /* owned; NULL: this candidate was not elected */
	struct chubby_handle *announced; /* owned; keeps the file with the address */
};

enum chubby_code chubby_election_new(struct chubby *cell, const char *path,
				     struct chubby_election **ret_election,
				     struct chubby_error *ret_error)
{
	enum chubby_code code = recipe_check(cell, "election", path, ret_error);
	struct chubby_election *e;

	if (code != CHUBBY_OK)
		return code;
	e = mem_zalloc(sizeof(*e));
	recipe_init(&e->recipe, cell, "election", path);
	e->leader_path = mem_format("%s/leader", path);
	*ret_election = e;
	return CHUBBY_OK;
}

void chubby_election_cancel(struct chubby_election *e)
{
	recipe_cancel(&e->recipe);
}

void chubby_election_free(struct chubby_election *e)
{
	if (e == NULL)
		return;
	chubby_close_start(e->announced);
	chubby_close_start(e->lock);
	recipe_release(&e->recipe);
	free(e->leader_path);
	free(e);
}

/* ---- candidates ----------------------------------------------------------------------------- */

static enum chubby_code lock_obtain(struct attempt *a, struct chubby_handle **ret_lock)
{
	struct chubby_handle *directory;
	enum chubby_code code = step_directory(a, &directory);

	if (code != CHUBBY_OK)
		return code;
	/* A short wait could be over before the cell has granted a lock that is free. */
	code = a->until_ns == TIME_NEVER
		       ? CHUBBY_BUSY
		       : step_lock(a, a->recipe->path, 0, NULL, CHUBBY_EXCLUSIVE_MODE, ret_lock);
	if (code == CHUBBY_BUSY && !a->is_try) {
		code = wait_lock(a, directory, a->lock_delay_ms);
		if (code == CHUBBY_OK) {
			*ret_lock = directory;
			return CHUBBY_OK;
		}
	}
	chubby_close_start(directory);
	if (code == CHUBBY_BUSY || code == CHUBBY_DEADLINE_EXCEEDED)
		return attempt_fail(a, code, "another candidate leads%s",
				    a->is_try ? "" : ", and the wait timed out");
	return code;
}

static enum chubby_code announce(struct chubby_election *e, struct attempt *a,
				 struct chubby_handle *lock, const char *address)
{
	const char *sequencer = chubby_sequencer(lock);
	enum chubby_code code;
	char *text;

	if (sequencer == NULL)
		return attempt_fail(a, CHUBBY_LOCK_LOST,
				    "the lock was granted, and lost at once: try again");
	text = mem_format("%s\n%s", sequencer, address);
	code = step_announce(a, lock, e->leader_path, text, &e->announced);
	free(text);
	return code;
}

/* Takes as much of the address as can be the owner of a lock. */
static void owner_from(char owner[CHUBBY_OWNER_MAX_BYTES + 1], const char *address)
{
	size_t most = strnlen(address, CHUBBY_OWNER_MAX_BYTES), size = 0, more = 1;
	uint32_t point;

	while (size < most && more > 0) {
		more = utf8_read((const uint8_t *)address + size, most - size, &point);
		size += more;
	}
	snprintf(owner, CHUBBY_OWNER_MAX_BYTES + 1, "%.*s", (int)size, address);
}

static enum chubby_code campaign(struct chubby_election *e, struct attempt *a, const char *address)
{
	struct chubby_handle *lock = NULL;
	enum chubby_code code;

	if (e->lock != NULL)
		return attempt_fail(a, CHUBBY_ALREADY_HELD,
				    "this candidate was elected already: resign first");
	if (strlen(address) > CHUBBY_ADDRESS_MAX_BYTES)
		return attempt_fail(a, CHUBBY_TOO_LARGE, "an address may have at most %d bytes",
				    CHUBBY_ADDRESS_MAX_BYTES);
	owner_from(e->recipe.owner, address);
	code = lock_obtain(a, &lock);
	if (code == CHUBBY_OK)
		code = announce(e, a, lock, address);
	if (code == CHUBBY_OK)
		e->lock = lock;
	else
		chubby_close_start(lock);
	return code;
}

enum chubby_code chubby_election_await(struct chubby_election *e, const char *address,
				       const struct chubby_acquire_options *options,
				       struct chubby_error *ret_error)
{
	struct attempt a;
	enum chubby_code code = attempt_begin_locking(&a, &e->recipe, options);

	if (code == CHUBBY_OK)
		code = campaign(e, &a, address != NULL ? address : "");
	return attempt_end(&a, code, ret_error);
}

struct chubby_handle *chubby_election_handle(const struct chubby_election *e)
{
	return e->lock;
}

void chubby_election_resign(struct chubby_election *e)
{
	chubby_close_start(e->announced);
	chubby_close(e->lock);
	e->announced = e->lock = NULL;
}

/* ---- followers ------------------------------------------------------------------------------ */

struct leader {
	struct chubby_contents address; /* owned; empty if nobody leads */
	uint64_t token;                 /* 0: nobody leads */
};

/* Refuses a path that is a file: nobody can ever lead there. Other failures say nothing of that. */
static enum chubby_code file_refuse(struct attempt *a)
{
	struct chubby_contents file;

	if (step_read(a, a->recipe->path, &file, NULL) != CHUBBY_OK)
		return CHUBBY_OK;
	chubby_contents_free(&file);
	return attempt_fail(a, CHUBBY_NOT_DIRECTORY,
			    "this is a file, and a directory is needed: take another path");
}

/* Reads who leads, and advances `*after` to the revision of the file. */
static enum chubby_code leader_read(struct attempt *a, const char *path, uint64_t *after,
				    struct leader *ret_leader)
{
	struct chubby_contents file = {0};
	const char *address = "";
	struct chubby_stat s;
	uint64_t token = 0;
	enum chubby_code code = step_read(a, path, &file, &s);
	char *line_end = code == CHUBBY_OK ? strchr(file.data, '\n') : NULL;

	if (code == CHUBBY_OK && s.contents_generation > *after)
		*after = s.contents_generation;
	if (line_end != NULL) {
		*line_end = '\0';
		code = step_check(a, file.data, &token);
		address = code == CHUBBY_OK ? line_end + 1 : "";
	}
	if (code == CHUBBY_NOT_FOUND)
		code = file_refuse(a);
	if (code == CHUBBY_SEQUENCER_INVALID)
		code = CHUBBY_OK;
	if (code == CHUBBY_OK)
		*ret_leader = (struct leader){{mem_strdup(address), strlen(address)}, token};
	chubby_contents_free(&file);
	return code;
}

enum chubby_code wait_leader(struct attempt *a, uint64_t known, struct chubby_contents *ret_address,
			     uint64_t *ret_token)
{
	char *path = mem_format("%s/leader", a->recipe->path);
	enum chubby_code code;
	struct leader leader;
	uint64_t after = 0;

	while ((code = leader_read(a, path, &after, &leader)) == CHUBBY_OK) {
		if (leader.token != known) {
			*ret_address = leader.address;
			*ret_token = leader.token;
			break;
		}
		chubby_contents_free(&leader.address);
		code = wait_change(a, path, &after);
		if (code != CHUBBY_OK)
			break;
	}
	free(path);
	return code;
}

enum chubby_code chubby_election_next_leader(struct chubby_election *e, uint64_t known_token,
					     int64_t wait_ms, struct chubby_contents *ret_address,
					     uint64_t *ret_token, struct chubby_error *ret_error)
{
	struct attempt a;

	attempt_begin(&a, &e->recipe, wait_ms);
	return attempt_end(&a, wait_leader(&a, known_token, ret_address, ret_token), ret_error);
}

enum chubby_code chubby_election_get_leader(struct chubby_election *e,
					    struct chubby_contents *ret_address,
					    uint64_t *ret_token, struct chubby_error *ret_error)
{
	return chubby_election_next_leader(e, VERSION_UNKNOWN, -1, ret_address, ret_token,
					   ret_error);
}
