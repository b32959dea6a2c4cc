/*
 * A semaphore: each slot is a file, and who holds its lock is inside. The file "slots" has their
 * number. Every user holds a shared lock of that file, so nobody can remove it, and make the
 * semaphore anew with another number, while anybody is inside or waits.
 *
 * An operator can revoke that lock, and then remove the file. So the file is not made anew while a
 * slot is taken, and a user that has got a slot reads the number once more.
 *
 * A file that was written after its creation has been resized. Then its number counts, whatever a
 * user names. After a reduction, slots beyond it may still be taken. The file is then closed: it
 * reads "0 then N", and a user that has got a slot also counts the taken ones. Earlier versions do
 * not count, and cannot read a closed file. test/model/slots.c checks these rules.
 */
#include "recipes/recipe.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/check.h"
#include "support/error_report.h"
#include "api/owner.h"

/* The contents of the file "slots". */
struct number {
	uint64_t slots, generation;
	bool is_resized, is_closed;
};

/* The slots that have a holder, according to a listing. */
struct usage {
	bool has_shards, has_members; /* both: the directory is a group of shards */
	bool is_taken[CHUBBY_SEMAPHORE_MAX_SLOTS + 1];
	uint32_t taken;
	uint64_t last;       /* the largest slot that is taken; 0: none */
	uint64_t generation; /* of the file "slots"; 0: there is none */
};

struct chubby_semaphore {
	struct recipe recipe;
	char *slots_path;                /* owned */
	uint32_t slots;                  /* as this user names them */
	struct number number;            /* as it was read last */
	uint32_t slot;                   /* from 1; 0: none is held */
	struct chubby_lock *lock;        /* owned; of that slot */
	struct chubby_handle *agreement; /* owned; of the file with the number */
	struct chubby_call *claim;       /* owned; keeps the file of claim_start() open */
};

static enum chubby_code slots_check(const char *path, uint32_t slots,
				    struct chubby_error *ret_error)
{
	if (slots >= 1 && slots <= CHUBBY_SEMAPHORE_MAX_SLOTS)
		return CHUBBY_OK;
	return error_report(ret_error, CHUBBY_INVALID_ARGUMENT,
			    "semaphore %.100s: want 1 to %d slots, not %" PRIu32, path,
			    CHUBBY_SEMAPHORE_MAX_SLOTS, slots);
}

enum chubby_code chubby_semaphore_new(struct chubby *cell, const char *path, uint32_t slots,
				      struct chubby_semaphore **ret_semaphore,
				      struct chubby_error *ret_error)
{
	enum chubby_code code = recipe_check(cell, "semaphore", path, ret_error);
	struct chubby_semaphore *s;

	if (code == CHUBBY_OK)
		code = slots_check(path, slots, ret_error);
	if (code != CHUBBY_OK)
		return code;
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

/* ---- the files ------------------------------------------------------------------------------ */

static enum chubby_code usage_read(struct attempt *a, struct usage *ret_usage)
{
	struct usage u = {0};
	struct chubby_dir dir;
	enum chubby_code code = step_list_path(a, a->recipe->path, &dir);

	if (code != CHUBBY_OK)
		return code;
	for (size_t i = 0; i < dir.count; i++) {
		const struct chubby_dir_entry *e = &dir.entries[i];
		const uint64_t slot = slot_of_name(bytes_of_text(e->name));

		u.has_shards |= strcmp(e->name, "shards") == 0;
		u.has_members |= strcmp(e->name, "members") == 0;
		if (strcmp(e->name, "slots") == 0)
			u.generation = e->stat.contents_generation;
		if (slot == 0 || e->stat.lock_mode == CHUBBY_FREE || u.is_taken[slot])
			continue;
		u.is_taken[slot] = true;
		u.taken++;
		u.last = slot > u.last ? slot : u.last;
	}
	chubby_dir_free(&dir);
	*ret_usage = u;
	return CHUBBY_OK;
}

static enum chubby_code number_read(struct chubby_semaphore *s, struct attempt *a)
{
	struct chubby_contents file;
	struct chubby_stat stat;
	struct slot_count count;
	enum chubby_code code = step_read(a, s->slots_path, &file, &stat);
	bool is_valid;

	if (code != CHUBBY_OK)
		return code;
	is_valid = slot_count_parse((struct bytes){(const uint8_t *)file.data, file.size_bytes},
				    &count);
	chubby_contents_free(&file);
	if (!is_valid)
		return attempt_fail(a, CHUBBY_INVALID_ARGUMENT,
				    "its file \"slots\" holds no number from 1 to %d: take another "
				    "path",
				    CHUBBY_SEMAPHORE_MAX_SLOTS);
	s->number = (struct number){count.slots, stat.contents_generation,
				    stat.contents_generation != stat.instance, count.is_closed};
	return CHUBBY_OK;
}

/* GENERATION_MISMATCH: the file has changed since it was read. */
static enum chubby_code number_write(struct chubby_semaphore *s, struct attempt *a, uint64_t slots,
				     bool is_closed)
{
	char text[40];
	struct chubby_op op = {.kind = CHUBBY_OP_WRITE,
			       .path = s->slots_path,
			       .number = s->number.generation,
			       .data = text};

	op.size_bytes = (size_t)snprintf(text, sizeof(text), "%s%" PRIu64 "\n",
					 is_closed ? SLOTS_CLOSED_PREFIX : "", slots);
	return step_multi(a, &op, 1);
}

/* Admits earlier versions again, if they can do no harm. The listing must have begun after the
 * number was read. */
static enum chubby_code number_reopen(struct chubby_semaphore *s, struct attempt *a,
				      const struct usage *u)
{
	enum chubby_code code = CHUBBY_OK;

	if (s->number.is_closed && u->last <= s->number.slots)
		code = number_write(s, a, s->number.slots, false);
	return code == CHUBBY_GENERATION_MISMATCH ? CHUBBY_OK : code;
}

/* Reads the number, and refuses this user if it should have named it. */
static enum chubby_code number_check(void *semaphore, struct attempt *a)
{
	struct chubby_semaphore *s = semaphore;
	enum chubby_code code = number_read(s, a);

	if (code == CHUBBY_NOT_FOUND)
		return attempt_fail(a, CHUBBY_LOCK_LOST,
				    "its file \"slots\" was removed meanwhile: try again");
	if (code == CHUBBY_OK && !s->number.is_resized && s->number.slots != s->slots)
		return attempt_fail(a, CHUBBY_INVALID_ARGUMENT,
				    "its number of slots is %" PRIu64 ", not %" PRIu32
				    ". All users must name the same number; `chubby semaphore PATH "
				    "N` changes it",
				    s->number.slots, s->slots);
	return code;
}

/* Locks the file with the number, so that it stays. It is not made anew while a slot is taken:
 * nobody knows then which number the user of that slot relies on. */
static enum chubby_code number_lock(struct chubby_semaphore *s, struct attempt *a, uint32_t initial,
				    struct chubby_handle **ret_handle)
{
	enum chubby_code code = step_lock(a, s->slots_path, 0, NULL, CHUBBY_SHARED, ret_handle);
	struct chubby_handle *directory = NULL;
	struct usage u;
	char text[16];

	if (code != CHUBBY_NOT_FOUND && code != CHUBBY_NOT_DIRECTORY)
		return code;
	code = step_directory(a, &directory);
	chubby_close_start(directory);
	if (code == CHUBBY_OK)
		code = usage_read(a, &u);
	if (code != CHUBBY_OK)
		return code;
	if (u.has_shards && u.has_members)
		return attempt_fail(a, CHUBBY_INVALID_ARGUMENT,
				    "this is a group of shards; to change their number, stop all "
				    "workers, and remove the file \"shards\" in this directory");
	if (u.generation == 0 && u.taken > 0)
		return attempt_fail(a, CHUBBY_LOCK_HELD,
				    "its file \"slots\" was removed, and " SLOT_PREFIX "%" PRIu64
				    " is in use: try again when all slots are free",
				    u.last);
	snprintf(text, sizeof(text), "%" PRIu32 "\n", initial);
	return step_lock(a, s->slots_path, CHUBBY_CREATE, text, CHUBBY_SHARED, ret_handle);
}

/* ---- entering ------------------------------------------------------------------------------- */

/* Decides whether the user that has locked this slot may enter. Of all who are inside, the one that
 * has read the number last has seen the slots of all others. BUSY: it may not. */
static enum chubby_code admit(struct chubby_semaphore *s, struct attempt *a, uint64_t slot)
{
	enum chubby_code code = number_check(s, a);
	struct usage u = {0};

	if (code == CHUBBY_OK && s->number.is_closed)
		code = usage_read(a, &u);
	if (code != CHUBBY_OK)
		return code;
	if (slot > s->number.slots || u.taken > s->number.slots)
		return CHUBBY_BUSY;
	return number_reopen(s, a, &u);
}

/* Creates an ephemeral file, whose deletion tells the waiters outside the master's line that the
 * slot is free. The result does not matter, because they also poll. */
static void claim_start(struct chubby_semaphore *s)
{
	char *path = mem_format("%s/held-%" PRIu64, s->recipe.path, chubby_lock_token(s->lock));

	if (chubby_open_start(s->recipe.cell, path, CHUBBY_READ | CHUBBY_CREATE | CHUBBY_EPHEMERAL,
			      NULL, 0, NULL, NULL, &s->claim, NULL) != CHUBBY_OK)
		s->claim = NULL;
	free(path);
}

/* Releases the slot in the background. */
static void slot_drop(struct chubby_semaphore *s)
{
	if (s->lock != NULL)
		(void)!chubby_unlock_start(s->lock, NULL, NULL, NULL, NULL);
	s->lock = NULL;
}

static enum chubby_code slot_take(void *semaphore, struct attempt *a, const struct offer *offer)
{
	struct chubby_semaphore *s = semaphore;
	const uint64_t slot = offer->node.number;
	enum chubby_code code;
	char *path;

	if (slot == 0)
		return CHUBBY_BUSY;
	path = mem_format("%s/" SLOT_PREFIX "%" PRIu64, s->recipe.path, slot);
	code = step_open_locked(a, path, &s->lock);
	free(path);
	if (code == CHUBBY_OK)
		code = admit(s, a, slot);
	if (code != CHUBBY_OK) {
		slot_drop(s);
		return code;
	}
	s->slot = (uint32_t)slot;
	if (offer->has_older_waiters)
		claim_start(s);
	return CHUBBY_OK;
}

static enum chubby_code slots_look(void *semaphore, struct attempt *a)
{
	struct chubby_semaphore *s = semaphore;
	struct offer offer = {.has_older_waiters = true};
	struct usage u;
	enum chubby_code code = usage_read(a, &u);

	if (code == CHUBBY_OK && (u.generation == 0 || u.generation != s->number.generation))
		code = number_check(s, a);
	if (code != CHUBBY_OK)
		return code;
	code = CHUBBY_BUSY;
	while (code == CHUBBY_BUSY && u.taken < s->number.slots &&
	       ++offer.node.number <= s->number.slots) {
		if (!u.is_taken[offer.node.number])
			code = slot_take(s, a, &offer);
	}
	return code;
}

static enum chubby_code enter(struct chubby_semaphore *s, struct attempt *a)
{
	const struct search search = {s->slots,     slot_take, slots_look,
				      number_check, s,         "all slots are taken"};
	enum chubby_code code;

	if (s->lock != NULL)
		return attempt_fail(a, CHUBBY_ALREADY_HELD,
				    "this object has a slot already: release it first, or make "
				    "another object for a second slot");
	code = number_lock(s, a, s->slots, &s->agreement);
	if (code == CHUBBY_OK)
		code = line_wait(a, &search);
	if (code != CHUBBY_OK) {
		chubby_close_start(s->agreement);
		s->agreement = NULL;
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
	return s->lock != NULL ? chubby_lock_handle(s->lock) : NULL;
}

uint32_t chubby_semaphore_slot(const struct chubby_semaphore *s)
{
	return s->slot;
}

void chubby_semaphore_release(struct chubby_semaphore *s)
{
	chubby_close_start(s->agreement);
	chubby_unlock(s->lock);
	chubby_call_discard(s->claim);
	s->claim = NULL;
	s->agreement = NULL;
	s->lock = NULL;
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
	slot_drop(s);
	chubby_call_discard(s->claim);
	chubby_close_start(s->agreement);
	recipe_release(&s->recipe);
	free(s->slots_path);
	free(s);
}

/* ---- the number of slots -------------------------------------------------------------------- */

static enum chubby_code resize(struct chubby_semaphore *s, struct attempt *a, uint32_t slots)
{
	enum chubby_code code;
	struct usage u;

	do {
		code = number_read(s, a);
		if (code == CHUBBY_OK)
			code = number_write(s, a, slots,
					    s->number.is_closed || slots < s->number.slots);
	} while (code == CHUBBY_GENERATION_MISMATCH);
	if (code == CHUBBY_OK)
		code = number_read(s, a);
	if (code == CHUBBY_OK)
		code = usage_read(a, &u);
	return code == CHUBBY_OK ? number_reopen(s, a, &u) : code;
}

enum chubby_code chubby_semaphore_resize(struct chubby_semaphore *s, uint32_t slots,
					 struct chubby_error *ret_error)
{
	struct chubby_handle *agreement = NULL;
	enum chubby_code code = slots_check(s->recipe.path, slots, ret_error);
	struct attempt a;

	if (code != CHUBBY_OK)
		return code;
	attempt_begin(&a, &s->recipe, -1);
	code = number_lock(s, &a, slots, &agreement);
	if (code == CHUBBY_OK)
		code = resize(s, &a, slots);
	chubby_close_start(agreement);
	return attempt_end(&a, code, ret_error);
}

enum chubby_code chubby_semaphore_get_usage(struct chubby_semaphore *s, uint32_t *ret_slots,
					    uint32_t *ret_taken, struct chubby_error *ret_error)
{
	enum chubby_code code;
	struct attempt a;
	struct usage u;

	attempt_begin(&a, &s->recipe, -1);
	code = number_read(s, &a);
	if (code == CHUBBY_OK)
		code = usage_read(&a, &u);
	if (code == CHUBBY_OK) {
		*ret_slots = (uint32_t)s->number.slots;
		*ret_taken = u.taken;
	}
	return attempt_end(&a, code, ret_error);
}
