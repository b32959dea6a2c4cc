/*
 * A semaphore: each slot is a file, and who holds its lock is inside. The file "slots" has their
 * number. Every user holds a shared lock of that file, so nobody can remove it, and make the
 * semaphore anew with another number, while anybody is inside or waits.
 *
 * An operator can revoke that lock, and then remove the file. So the file is not made anew while a
 * slot is taken, and a user that has got a slot reads the number once more.
 */
#include "recipes/recipe.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/check.h"
#include "support/error_report.h"
#include "api/owner.h"

#define SLOT_PREFIX "slot-"

struct chubby_semaphore {
	struct recipe recipe;
	char *slots_path; /* owned */
	uint32_t slots;
	uint32_t slot;                   /* from 1; 0: none is held */
	struct chubby_handle *lock;      /* owned; of that slot */
	struct chubby_handle *agreement; /* owned; of the file with the number */
};

enum chubby_code chubby_semaphore_new(struct chubby *cell, const char *path, uint32_t slots,
				      struct chubby_semaphore **ret_semaphore,
				      struct chubby_error *ret_error)
{
	enum chubby_code code = recipe_check(cell, "semaphore", path, ret_error);
	struct chubby_semaphore *s;

	if (code != CHUBBY_OK)
		return code;
	if (slots < 1 || slots > CHUBBY_SEMAPHORE_MAX_SLOTS)
		return error_report(ret_error, CHUBBY_INVALID_ARGUMENT,
				    "semaphore %.100s: want 1 to %d slots, not %" PRIu32, path,
				    CHUBBY_SEMAPHORE_MAX_SLOTS, slots);
	s = mem_zalloc(sizeof(*s));
	recipe_init(&s->recipe, cell, "semaphore", path);
	s->slots_path = mem_format("%s/slots", path);
	s->slots = slots;
	*ret_semaphore = s;
	return CHUBBY_OK;
}

enum chubby_code chubby_semaphore_set_owner(struct chubby_semaphore *s, const char *owner,
					    struct chubby_error *ret_error)
{
	enum chubby_code code = owner_check(owner, ret_error);

	if (code == CHUBBY_OK)
		snprintf(s->recipe.owner, sizeof(s->recipe.owner), "%s",
			 owner != NULL ? owner : "");
	return code;
}

/* Returns the number of a slot's file; 0 if the entry is something else. */
static uint64_t slot_of(const struct chubby_dir_entry *e)
{
	uint64_t slot = 0;
	const char *rest = number_behind(e->name, SLOT_PREFIX, &slot);

	return rest != NULL && rest[0] == '\0' ? slot : 0;
}

/* Refuses if the file with the number is missing while a slot is taken. Nobody knows then which
 * number the user of that slot relies on. */
static enum chubby_code unused_check(struct attempt *a, struct chubby_handle *directory)
{
	bool has_number = false;
	struct chubby_dir dir;
	uint64_t taken = 0;
	enum chubby_code code = step_list(a, directory, &dir);

	if (code != CHUBBY_OK)
		return code;
	for (size_t i = 0; i < dir.count; i++) {
		has_number |= strcmp(dir.entries[i].name, "slots") == 0;
		if (taken == 0 && dir.entries[i].stat.lock_mode != CHUBBY_FREE)
			taken = slot_of(&dir.entries[i]);
	}
	chubby_dir_free(&dir);
	if (has_number || taken == 0)
		return CHUBBY_OK;
	return attempt_fail(a, CHUBBY_LOCK_HELD,
			    "its file \"slots\" was removed, and " SLOT_PREFIX "%" PRIu64
			    " is in use: try again when all slots are free",
			    taken);
}

/* Makes sure that the semaphore has as many slots as this user believes. */
static enum chubby_code number_check(struct chubby_semaphore *s, struct attempt *a)
{
	struct chubby_contents file = {0};
	enum chubby_code code = step_read(a, s->slots_path, &file, NULL);
	uint64_t slots = 0;

	if (code == CHUBBY_NOT_FOUND)
		return attempt_fail(a, CHUBBY_LOCK_LOST,
				    "its file \"slots\" was removed meanwhile: try again");
	if (code == CHUBBY_OK && number_behind(file.data, "", &slots) == NULL)
		code = attempt_fail(a, CHUBBY_INVALID_ARGUMENT,
				    "its file \"slots\" holds no number: take another path");
	else if (code == CHUBBY_OK && slots != s->slots)
		code = attempt_fail(a, CHUBBY_INVALID_ARGUMENT,
				    "its number of slots is %" PRIu64 ", not %" PRIu32
				    ". All users must name the same number; to change it, remove "
				    "the directory while nobody uses it",
				    slots, s->slots);
	chubby_contents_free(&file);
	return code;
}

/* Locks the file with the number, so that it stays, and checks the number. */
static enum chubby_code agree(struct chubby_semaphore *s, struct attempt *a,
			      struct chubby_handle *directory)
{
	enum chubby_code code = step_lock(a, s->slots_path, 0, NULL, CHUBBY_SHARED, &s->agreement);
	char own[16];

	if (code == CHUBBY_NOT_FOUND) {
		snprintf(own, sizeof(own), "%" PRIu32 "\n", s->slots);
		code = unused_check(a, directory);
		if (code == CHUBBY_OK)
			code = step_lock(a, s->slots_path, CHUBBY_CREATE, own, CHUBBY_SHARED,
					 &s->agreement);
	}
	return code == CHUBBY_OK ? number_check(s, a) : code;
}

static enum chubby_code look(void *semaphore, struct attempt *a, struct chubby_handle *directory,
			     struct busy *busy)
{
	bool is_taken[CHUBBY_SEMAPHORE_MAX_SLOTS + 1] = {false};
	struct chubby_semaphore *s = semaphore;
	struct chubby_dir dir;
	enum chubby_code code = step_list(a, directory, &dir);

	if (code != CHUBBY_OK)
		return code;
	for (size_t i = 0; i < dir.count; i++) {
		const uint64_t slot = slot_of(&dir.entries[i]);

		if (slot <= s->slots)
			is_taken[slot] = dir.entries[i].stat.lock_mode != CHUBBY_FREE;
	}
	chubby_dir_free(&dir);
	code = CHUBBY_BUSY;
	for (uint32_t slot = 1; slot <= s->slots && code == CHUBBY_BUSY; slot++) {
		char *path = mem_format("%s/" SLOT_PREFIX "%" PRIu32, s->recipe.path, slot);

		if (!is_taken[slot])
			code = step_lock(a, path, CHUBBY_CREATE, NULL, CHUBBY_EXCLUSIVE_MODE,
					 &s->lock);
		if (code == CHUBBY_OK)
			s->slot = slot;
		else
			busy_add(busy, path);
		free(path);
	}
	return code;
}

static enum chubby_code enter(struct chubby_semaphore *s, struct attempt *a)
{
	const struct search search = {.look = look, .context = s, .nothing = "all slots are taken"};
	struct chubby_handle *directory = NULL;
	enum chubby_code code;

	if (s->lock != NULL)
		return attempt_fail(a, CHUBBY_ALREADY_HELD,
				    "this object has a slot already: release it first, or make "
				    "another object for a second slot");
	code = step_directory(a, &directory);
	if (code == CHUBBY_OK)
		code = agree(s, a, directory);
	if (code == CHUBBY_OK)
		code = turn_search(a, directory, &search);
	chubby_close_start(directory);
	if (code == CHUBBY_OK)
		code = number_check(s, a);
	if (code != CHUBBY_OK) {
		chubby_close_start(s->lock);
		chubby_close_start(s->agreement);
		s->agreement = s->lock = NULL;
		s->slot = 0;
	}
	return code;
}

enum chubby_code chubby_semaphore_acquire(struct chubby_semaphore *s,
					  const struct chubby_acquire_options *options,
					  struct chubby_error *ret_error)
{
	struct attempt a;
	enum chubby_code code = attempt_begin_locking(&a, &s->recipe, options);

	if (code == CHUBBY_OK)
		code = enter(s, &a);
	return attempt_end(&a, code, ret_error);
}

struct chubby_handle *chubby_semaphore_handle(const struct chubby_semaphore *s)
{
	return s->lock;
}

uint32_t chubby_semaphore_slot(const struct chubby_semaphore *s)
{
	return s->slot;
}

void chubby_semaphore_release(struct chubby_semaphore *s)
{
	chubby_close_start(s->agreement);
	chubby_close(s->lock);
	s->agreement = s->lock = NULL;
	s->slot = 0;
}

void chubby_semaphore_cancel(struct chubby_semaphore *s)
{
	recipe_cancel(&s->recipe);
}

void chubby_semaphore_free(struct chubby_semaphore *s)
{
	if (s == NULL)
		return;
	chubby_close_start(s->lock);
	chubby_close_start(s->agreement);
	recipe_release(&s->recipe);
	free(s->slots_path);
	free(s);
}
