/*
 * Tells one-off lock names from those of long-lived locks.
 *
 * After its first hold, the lock of a nightly job looks like the lock of an order. The difference
 * is that an order has thousands of similar names around it. So each path counts in four nested
 * groups: its principal, the program, the pattern of its directory, and the pattern of its name. A
 * pattern is a text without its numbers, such as "/orders/order-#".
 *
 * A new path is ordinary while all of its groups have room. Otherwise it joins the crowd of the
 * narrowest full group, and is not counted. A flood thus fills only the narrowest group that
 * describes it, and never displaces a path that came before it.
 *
 * A path's crowd is stored in its last page. The groups are derived from the ordinary paths.
 */
#include "cell/history.h"
#include "cell/space/space.h"

#include "base/check.h"

#include <stdlib.h>
#include <string.h>
#include <xxhash.h>

enum group_level { BY_PRINCIPAL, BY_PROGRAM, BY_DIRECTORY, BY_NAME, GROUP_LEVELS };

/* The narrowest group has room for one path for each of these parts of the history's size. */
#define SIZE_FOR_A_PATH_BYTES (UINT64_C(64) << 10)
#define GROUP_PATHS_MIN 4
#define HEX_WORD_MIN_BYTES 4
/* A path leaves its crowd when it has been used that often, or for that long. */
#define REUSED_HOLDS 16
#define REUSED_SPAN_MS (UINT64_C(12) * 3600 * 1000)

struct name_group {
	RB_ENTRY(name_group) link;
	uint64_t key;
	uint64_t path_count;
	struct name_group *wider;
	struct group_tree narrower; /* owned */
};

static int compare_keys(const struct name_group *a, const struct name_group *b)
{
	return a->key < b->key ? -1 : a->key > b->key;
}

RB_PROTOTYPE(group_tree, name_group, link, compare_keys)
RB_GENERATE(group_tree, name_group, link, compare_keys)

/* ---- patterns: they must not depend on the locale ------------------------------------------- */

static bool is_digit(uint8_t byte)
{
	return byte >= '0' && byte <= '9';
}

static bool is_letter_up_to(uint8_t byte, uint8_t last)
{
	return (byte | 0x20) >= 'a' && (byte | 0x20) <= last;
}

struct word {
	size_t size;
	size_t stem_size; /* the rest is a number or a random identifier */
};

/* Measures the letters and digits that begin a text. The stem of "job" and "job17" is "job". The
 * words "17", "beef" and "x7k2" have no stem. */
static struct word word_at(const uint8_t *text, size_t size)
{
	size_t at = 0, digits = 0;
	bool is_hex = true, is_mixed = false;

	for (; at < size; at++) {
		if (is_digit(text[at])) {
			digits++;
		} else if (is_letter_up_to(text[at], 'z')) {
			is_mixed = is_mixed || digits > 0;
			is_hex = is_hex && is_letter_up_to(text[at], 'f');
		} else {
			break;
		}
	}
	return (struct word){at,
			     is_mixed || (is_hex && at >= HEX_WORD_MIN_BYTES) ? 0 : at - digits};
}

/* The text is a part of a path, or a command. */
static uint64_t pattern_hash(struct bytes text, uint64_t seed)
{
	uint8_t pattern[CELL_PATH_MAX_BYTES];
	size_t size = 0;

	_Static_assert(CELL_TEXT_MAX_BYTES <= sizeof(pattern), "a command fits");
	if (text.size == 0)
		return seed;
	for (size_t at = 0; at < text.size;) {
		const struct word w = word_at(text.data + at, text.size - at);

		memcpy(pattern + size, text.data + at, w.stem_size);
		size += w.stem_size;
		if (w.stem_size < w.size)
			pattern[size++] = '#';
		at += w.size;
		if (at < text.size)
			pattern[size++] = text.data[at++];
	}
	return XXH3_64bits_withSeed(pattern, size, seed);
}

/* ---- groups -------------------------------------------------------------------------------- */

static uint64_t principal_hash(struct bytes principal, uint64_t seed)
{
	(void)seed;
	return bytes_hash(principal);
}

static uint64_t cached_key(struct key_cache *cache, uint64_t (*hash)(struct bytes, uint64_t),
			   struct bytes text, uint64_t seed)
{
	if (cache->key != 0 && seed == cache->seed &&
	    bytes_equal(text, (struct bytes){cache->text, cache->size}))
		return cache->key;
	CHECK(text.size <= sizeof(cache->text));
	if (text.size > 0)
		memcpy(cache->text, text.data, text.size);
	cache->size = text.size;
	cache->seed = seed;
	cache->key = hash(text, seed);
	return cache->key;
}

static void group_keys(struct history *h, struct bytes path, const struct past_hold *hold,
		       uint64_t ret_keys[GROUP_LEVELS])
{
	const struct bytes directory = path_directory(path);
	const struct bytes name = {path.data + directory.size, path.size - directory.size};

	ret_keys[BY_PRINCIPAL] = cached_key(&h->latest_principal, principal_hash, hold->principal,
					    0);
	ret_keys[BY_PROGRAM] = cached_key(&h->latest_program, pattern_hash, hold->command,
					  ret_keys[BY_PRINCIPAL]);
	ret_keys[BY_DIRECTORY] = cached_key(&h->latest_directory, pattern_hash, directory,
					    ret_keys[BY_PROGRAM]);
	ret_keys[BY_NAME] = cached_key(&h->latest_name, pattern_hash, name, ret_keys[BY_DIRECTORY]);
}

static struct group_tree *groups_within(struct history *h, struct name_group *wider)
{
	return wider != NULL ? &wider->narrower : &h->groups;
}

static struct name_group *group_find(struct history *h, struct name_group *wider, uint64_t key)
{
	struct name_group wanted = {.key = key};

	return RB_FIND(group_tree, groups_within(h, wider), &wanted);
}

void groups_leave(struct history *h, struct path_history *of)
{
	while (of->group != NULL) {
		struct name_group *g = of->group;

		of->group = g->wider;
		if (--g->path_count > 0)
			continue;
		RB_REMOVE(group_tree, groups_within(h, g->wider), g);
		free(g);
	}
}

void groups_join(struct history *h, struct path_history *of, const struct past_hold *first)
{
	struct name_group *wider = NULL;
	uint64_t keys[GROUP_LEVELS];

	if (of->series != SERIES_RECENT ||
	    TAILQ_LAST(&of->pages, page_list)->page.crowd != CROWD_NONE)
		return;
	group_keys(h, of->path, first, keys);
	for (int level = 0; level < GROUP_LEVELS; level++) {
		struct name_group *g = group_find(h, wider, keys[level]);

		if (g == NULL) {
			g = mem_zalloc(sizeof(*g));
			g->key = keys[level];
			g->wider = wider;
			RB_INSERT(group_tree, groups_within(h, wider), g);
		}
		g->path_count++;
		wider = g;
	}
	groups_leave(h, of);
	of->group = wider;
}

/* ---- crowds -------------------------------------------------------------------------------- */

static uint32_t crowd_of_new_path(const struct cell *c, struct bytes path,
				  const struct past_hold *hold)
{
	static const uint64_t factors[GROUP_LEVELS] = {16, 8, 4, 1};
	const uint64_t by_size = space_for_history(c) / SIZE_FOR_A_PATH_BYTES;
	const uint64_t room = by_size > GROUP_PATHS_MIN ? by_size : GROUP_PATHS_MIN;
	struct name_group *g = NULL;
	uint64_t keys[GROUP_LEVELS];
	uint32_t crowd = CROWD_NONE;

	group_keys(c->history, path, hold, keys);
	for (int level = 0; level < GROUP_LEVELS; level++) {
		g = group_find(c->history, g, keys[level]);
		if (g == NULL)
			break;
		if (g->path_count >= factors[level] * room)
			crowd = CROWD_FIRST + (uint32_t)level + (uint32_t)(g->key >> 33);
	}
	return crowd;
}

uint32_t crowd_with_hold(const struct cell *c, const struct path_history *of,
			 const struct past_hold *hold)
{
	const struct page_entry *last = TAILQ_LAST(&of->pages, page_list);
	int64_t from_unix_ms;

	if (c->meta.format < CELL_FORMAT_CROWDS || of->series != SERIES_RECENT)
		return CROWD_NONE;
	if (last == NULL)
		return crowd_of_new_path(c, of->path, hold);
	if (last->page.crowd < CROWD_FIRST)
		return last->page.crowd;
	from_unix_ms = TAILQ_FIRST(&of->pages)->from_unix_ms;
	if (of->holds + 1 >= REUSED_HOLDS ||
	    (hold->ended_unix_ms > from_unix_ms &&
	     (uint64_t)hold->ended_unix_ms - (uint64_t)from_unix_ms >= REUSED_SPAN_MS))
		return CROWD_LEFT;
	return last->page.crowd;
}
