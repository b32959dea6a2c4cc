/*
 * The two computations on which all users of a group of shards agree: the shard of a key, and the
 * member that should work on each shard. chubby_shard_of(3) defines them, and
 * test/unit/library/shard_vectors.txt has results for every language.
 *
 * The hashes of a member are kept while it stays, so a join costs one hash for each shard.
 */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/check.h"
#include "recipes/sha256.h"
#include "chubby.h"
#include "support/error_report.h"

/* That of any node, so that every listing of the members can be assigned. */
#define NAME_MAX_BYTES 255

struct member {
	char *name;       /* owned */
	uint64_t *hashes; /* owned; one for each shard */
	uint32_t index;   /* in the caller's list */
	uint32_t load;
};

struct chubby_assignment {
	uint32_t shards;
	struct member *members; /* owned; in byte order of their names */
	size_t count;
};

static enum chubby_code shards_check(uint32_t shards, struct chubby_error *ret_error)
{
	if (shards >= 1 && shards <= CHUBBY_SHARDS_MAX_COUNT)
		return CHUBBY_OK;
	return error_report(ret_error, CHUBBY_INVALID_ARGUMENT,
			    "want 1 to %d shards, not %" PRIu32
			    ": let each shard have more keys, or make several groups",
			    CHUBBY_SHARDS_MAX_COUNT, shards);
}

enum chubby_code chubby_shard_of(const void *key, size_t size_bytes, uint32_t shards,
				 uint32_t *ret_shard, struct chubby_error *ret_error)
{
	enum chubby_code code = shards_check(shards, ret_error);

	if (code == CHUBBY_OK)
		*ret_shard = (uint32_t)(sha256_prefix((struct bytes){key, size_bytes}) % shards);
	return code;
}

/* ---- the members ---------------------------------------------------------------------------- */

static void members_free(struct member *members, size_t count)
{
	for (size_t i = 0; i < count; i++) {
		free(members[i].name);
		free(members[i].hashes);
	}
	free(members);
}

static int member_compare(const void *a, const void *b)
{
	return strcmp(((const struct member *)a)->name, ((const struct member *)b)->name);
}

static enum chubby_code names_check(const char *const names[], size_t count,
				    struct chubby_error *ret_error)
{
	if (count < 1 || count > CHUBBY_SHARDS_MAX_WORKERS)
		return error_report(ret_error, CHUBBY_INVALID_ARGUMENT,
				    "want 1 to %d members, not %zu", CHUBBY_SHARDS_MAX_WORKERS,
				    count);
	for (size_t i = 0; i < count; i++) {
		if (names[i][0] == '\0' || strlen(names[i]) > NAME_MAX_BYTES)
			return error_report(ret_error, CHUBBY_INVALID_ARGUMENT,
					    "the name of member %zu must have 1 to %d bytes", i,
					    NAME_MAX_BYTES);
	}
	return CHUBBY_OK;
}

static uint64_t *hashes_new(const char *name, uint32_t shards)
{
	uint64_t *hashes = mem_realloc_array(NULL, shards, sizeof(*hashes));
	char text[16 + NAME_MAX_BYTES];
	char *const slash = text + 14;
	const char *const end = slash + snprintf(slash, NAME_MAX_BYTES + 2, "/%s", name);

	for (uint32_t shard = 0; shard < shards; shard++) {
		uint32_t rest = shard;
		char *first = slash;

		do
			*--first = (char)('0' + rest % 10);
		while ((rest /= 10) > 0);
		hashes[shard] = sha256_prefix(
			(struct bytes){(const uint8_t *)first, (size_t)(end - first)});
	}
	return hashes;
}

/* Replaces the members by `fresh`, which are sorted, and have no hashes yet. */
static void members_replace(struct chubby_assignment *a, struct member *fresh, size_t count)
{
	size_t old = 0;

	for (size_t i = 0; i < count; i++) {
		while (old < a->count && member_compare(&a->members[old], &fresh[i]) < 0)
			old++;
		if (old < a->count && member_compare(&a->members[old], &fresh[i]) == 0) {
			fresh[i].hashes = a->members[old].hashes;
			a->members[old].hashes = NULL;
		} else {
			fresh[i].hashes = hashes_new(fresh[i].name, a->shards);
		}
	}
	members_free(a->members, a->count);
	a->members = fresh;
	a->count = count;
}

/* ---- the assignment ------------------------------------------------------------------------- */

/* Returns the member with the largest hash among those with fewer shards than `room`. Of equal
 * hashes the larger name wins. */
static struct member *member_best(const struct chubby_assignment *a, uint32_t shard, uint32_t room)
{
	struct member *best = NULL;
	uint64_t largest = 0;

	for (struct member *m = a->members; m < a->members + a->count; m++) {
		if (m->hashes[shard] >= largest && m->load < room) {
			best = m;
			largest = m->hashes[shard];
		}
	}
	CHECK(best != NULL);
	return best;
}

static void shards_divide(struct chubby_assignment *a, uint32_t ret_members[])
{
	const uint32_t each = a->shards / (uint32_t)a->count;
	uint32_t spare = a->shards % (uint32_t)a->count;

	for (uint32_t shard = 0; shard < a->shards; shard++) {
		struct member *m = member_best(a, shard, spare > 0 ? each + 1 : each);

		if (m->load++ == each)
			spare--;
		ret_members[shard] = m->index;
	}
}

enum chubby_code chubby_assignment_new(uint32_t shards, struct chubby_assignment **ret_assignment,
				       struct chubby_error *ret_error)
{
	enum chubby_code code = shards_check(shards, ret_error);

	if (code != CHUBBY_OK)
		return code;
	*ret_assignment = mem_zalloc(sizeof(**ret_assignment));
	(*ret_assignment)->shards = shards;
	return CHUBBY_OK;
}

enum chubby_code chubby_assignment_compute(struct chubby_assignment *a, const char *const names[],
					   size_t count, uint32_t ret_members[],
					   struct chubby_error *ret_error)
{
	enum chubby_code code = names_check(names, count, ret_error);
	struct member *fresh;

	if (code != CHUBBY_OK)
		return code;
	fresh = mem_realloc_array(NULL, count, sizeof(*fresh));
	for (size_t i = 0; i < count; i++)
		fresh[i] = (struct member){.name = mem_strdup(names[i]), .index = (uint32_t)i};
	qsort(fresh, count, sizeof(*fresh), member_compare);
	for (size_t i = 1; i < count; i++) {
		if (member_compare(&fresh[i - 1], &fresh[i]) == 0) {
			code = error_report(ret_error, CHUBBY_INVALID_ARGUMENT,
					    "two members have the name %s", fresh[i].name);
			members_free(fresh, count);
			return code;
		}
	}
	members_replace(a, fresh, count);
	shards_divide(a, ret_members);
	return CHUBBY_OK;
}

void chubby_assignment_free(struct chubby_assignment *a)
{
	if (a == NULL)
		return;
	members_free(a->members, a->count);
	free(a);
}
