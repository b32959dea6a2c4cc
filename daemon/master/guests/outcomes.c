#include "master/guests/outcomes.h"

#include "base/check.h"

#include <stdlib.h>
#include <string.h>

/* The view of a Change has no rights, contents or names. */
#define VIEW_BYTES offsetof(struct znode_view, rights)
#define BYTES_OF_A_BUCKET 1024u

_Static_assert(VIEW_BYTES % _Alignof(struct change_outcome) == 0, "outcomes are aligned");
_Static_assert(sizeof(struct change_outcome) + ZNODE_OPS_MAX * VIEW_BYTES <= OUTCOMES_MIN_BYTES,
	       "the largest outcome fits");
_Static_assert(ZNODE_LARGE_OPS_MAX <= UINT16_MAX, "an outcome can count its operations");

void outcomes_init(struct outcomes *all, uint32_t size_bytes)
{
	CHECK(size_bytes >= OUTCOMES_MIN_BYTES && size_bytes % BYTES_OF_A_BUCKET == 0);
	/* The first round is left out, so that no outcome has the position 0. */
	*all = (struct outcomes){.size_bytes = size_bytes, .end = size_bytes};
}

void outcomes_release(struct outcomes *all)
{
	free(all->ring);
	free(all->buckets);
}

static uint64_t *bucket_of(const struct outcomes *all, const struct change_name *name)
{
	const uint64_t hash = bytes_hash((struct bytes){(const uint8_t *)name, sizeof(*name)});

	return &all->buckets[hash % (all->size_bytes / BYTES_OF_A_BUCKET)];
}

static struct change_outcome *outcome_at(const struct outcomes *all, uint64_t position)
{
	return (struct change_outcome *)(void *)(all->ring + position % all->size_bytes);
}

void outcomes_reserve(struct outcomes *all)
{
	if (all->ring == NULL) {
		all->ring = mem_alloc(all->size_bytes);
		all->buckets = mem_zalloc(all->size_bytes / BYTES_OF_A_BUCKET * sizeof(uint64_t));
	}
}

void outcomes_add(struct outcomes *all, const struct entry *e, const struct outcome *o)
{
	const struct change_name name = {e->change.root, e->session.n, e->change.visit,
					 e->change.ordinal};
	const uint32_t count = o->result.error == ERROR_OK ? e->change.count : 0;
	const size_t size = sizeof(struct change_outcome) + count * VIEW_BYTES;
	const size_t left = all->size_bytes - all->end % all->size_bytes;
	struct change_outcome *added;
	uint64_t *bucket;

	if (o->result.session.n == 0)
		return;
	CHECK(size <= all->size_bytes);
	outcomes_reserve(all);
	if (size > left)
		all->end += left;
	bucket = bucket_of(all, &name);
	added = outcome_at(all, all->end);
	*added = (struct change_outcome){.name = name,
					 .revision = o->result.revision.n,
					 .previous = *bucket,
					 .refusal = o->result.error,
					 .failed_op = (uint16_t)o->result.generation,
					 .count = (uint16_t)count};
	for (uint32_t i = 0; i < count; i++)
		memcpy((uint8_t *)(added + 1) + i * VIEW_BYTES, &o->views[i], VIEW_BYTES);
	*bucket = all->end;
	all->end += size;
}

const struct change_outcome *outcomes_find(const struct outcomes *all,
					   const struct change_name *name)
{
	uint64_t position = all->ring != NULL ? *bucket_of(all, name) : 0;

	while (position != 0 && all->end - position <= all->size_bytes) {
		const struct change_outcome *o = outcome_at(all, position);

		if (memcmp(&o->name, name, sizeof(*name)) == 0)
			return o;
		position = o->previous;
	}
	return NULL;
}

void outcome_views(const struct change_outcome *o, struct znode_view *ret_views)
{
	for (uint32_t i = 0; i < o->count; i++)
		memcpy(&ret_views[i], (const uint8_t *)(o + 1) + i * VIEW_BYTES, VIEW_BYTES);
}
