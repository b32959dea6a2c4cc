#include "master/watch/changes.h"

#include "base/check.h"

#include <stdlib.h>
#include <string.h>

#define CAPACITY_LEAST 64u

void changes_init(struct changes *c, uint64_t own_since, uint64_t revision, uint32_t most)
{
	CHECK(most > 0);
	*c = (struct changes){.most = most,
			      .path_bytes_most = CHANGES_PATHS_MAX_BYTES,
			      .first = 1,
			      .end = 1,
			      .since = revision,
			      .znodes_since = revision,
			      .locks_since = UINT64_MAX,
			      .own_since = own_since};
}

uint64_t path_hash(struct bytes path)
{
	uint64_t hash = bytes_hash(path);

	return hash != 0 ? hash : 1;
}

static struct change *slot_of(const struct changes *c, uint64_t number)
{
	return &c->ring[number & (c->capacity - 1)];
}

const struct change *change_at(const struct changes *c, uint64_t number)
{
	CHECK(number >= c->first && number < c->end);
	return slot_of(c, number);
}

static void drop_oldest(struct changes *c)
{
	struct change *oldest = slot_of(c, c->first);

	/* Another change of the same entry may still be there, but not all of them. */
	c->since = oldest->revision;
	if (oldest->is_znode)
		c->znodes_since = oldest->revision;
	c->path_bytes -= oldest->path.size + oldest->rights_bytes;
	free((void *)(uintptr_t)oldest->path.data);
	oldest->path = BYTES_NONE;
	c->first++;
}

void changes_release(struct changes *c)
{
	while (c->first < c->end)
		drop_oldest(c);
	free(c->ring);
	c->ring = NULL;
}

static void grow(struct changes *c)
{
	const uint64_t former = c->capacity;

	c->capacity = former == 0 ? CAPACITY_LEAST : c->capacity * 2;
	c->ring = mem_realloc_array(c->ring, c->capacity, sizeof(*c->ring));
	/* A change either keeps its position, or moves to the new half. */
	for (uint64_t n = c->first; n < c->end; n++) {
		if ((n & former) != 0)
			*slot_of(c, n) = c->ring[n & (former - 1)];
	}
}

void changes_widen(struct changes *c, uint32_t most)
{
	CHECK(most >= c->most);
	c->most = most;
	c->path_bytes_most = CHANGES_PATHS_OF_ZNODES_MAX_BYTES;
}

void changes_add(struct changes *c, const struct change *change, struct bytes rights)
{
	const size_t size = change->path.size + rights.size;
	uint8_t *text = mem_alloc(size);
	struct change *added;

	if (c->end - c->first == c->capacity && c->capacity < c->most)
		grow(c);
	while (c->end - c->first == c->most ||
	       (c->first < c->end && c->path_bytes + size > c->path_bytes_most))
		drop_oldest(c);
	added = slot_of(c, c->end++);
	*added = *change;
	added->path.data = memcpy(text, change->path.data, change->path.size);
	added->rights_bytes = (uint16_t)rights.size;
	if (rights.size > 0)
		memcpy(text + change->path.size, rights.data, rights.size);
	c->path_bytes += size;
}

void changes_skip(struct changes *c, uint64_t first, uint64_t end)
{
	struct changes_gap *oldest = &c->gaps[c->gap_count++ % CHANGES_GAPS_MAX];

	if (c->own_since < oldest->end)
		c->own_since = oldest->end;
	*oldest = (struct changes_gap){first, end};
}

bool changes_skipped(const struct changes *c, uint64_t revision)
{
	for (uint32_t i = 0; i < c->gap_count && i < CHANGES_GAPS_MAX; i++) {
		if (revision >= c->gaps[i].first && revision < c->gaps[i].end)
			return true;
	}
	return false;
}

bool changes_had_revision(const struct changes *c, uint64_t revision)
{
	return !changes_skipped(c, revision) && revision >= c->own_since;
}

uint64_t changes_after(const struct changes *c, uint64_t revision)
{
	uint64_t low = c->first, high = c->end;

	while (low < high) {
		uint64_t middle = low + (high - low) / 2;

		if (change_at(c, middle)->revision <= revision)
			low = middle + 1;
		else
			high = middle;
	}
	return low;
}

uint64_t changes_revision_before(const struct changes *c, uint64_t number)
{
	if (number < c->first)
		return 0;
	for (; number > c->first; number--) {
		uint64_t revision = change_at(c, number - 1)->revision;

		if (number == c->end || revision != change_at(c, number)->revision)
			return revision;
	}
	return 0;
}
