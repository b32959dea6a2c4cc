#include "net/queue/id_table.h"

#include "base/check.h"

#include <stddef.h>

#define ID_TABLE_GENERATION_MAX ((UINT64_C(1) << (64 - ID_TABLE_INDEX_BITS)) - 1)

struct id_table_entry {
	void *object; /* NULL: free or retired */
	uint64_t generation;
	uint32_t next_free;
};

void id_table_release(struct id_table *t)
{
	free(t->entries);
	*t = (struct id_table){0};
}

/* Takes a free entry, or makes a further one. Returns its index, or ID_TABLE_MAX when all are
 * taken. */
static uint32_t id_table_take(struct id_table *t)
{
	uint32_t index;

	if (t->free_head != 0) {
		index = t->free_head - 1;
		t->free_head = t->entries[index].next_free;
		return index;
	}
	if (t->count == ID_TABLE_MAX)
		return ID_TABLE_MAX;
	GROW(t->entries, t->count, t->capacity);
	index = t->count++;
	t->entries[index] = (struct id_table_entry){0};
	return index;
}

uint64_t id_table_add(struct id_table *t, void *object)
{
	uint32_t index = id_table_take(t);
	struct id_table_entry *e;

	CHECK(object != NULL);
	if (index == ID_TABLE_MAX)
		return 0;
	e = &t->entries[index];
	e->object = object;
	e->generation++;
	t->used++;
	return e->generation << ID_TABLE_INDEX_BITS | index;
}

static struct id_table_entry *id_table_entry(const struct id_table *t, uint64_t id)
{
	uint32_t index = (uint32_t)(id & (ID_TABLE_MAX - 1));
	struct id_table_entry *e;

	if (index >= t->count)
		return NULL;
	e = &t->entries[index];
	return e->object != NULL && e->generation == id >> ID_TABLE_INDEX_BITS ? e : NULL;
}

void *id_table_find(const struct id_table *t, uint64_t id)
{
	const struct id_table_entry *e = id_table_entry(t, id);

	return e != NULL ? e->object : NULL;
}

void id_table_remove(struct id_table *t, uint64_t id)
{
	struct id_table_entry *e = id_table_entry(t, id);

	CHECK(e != NULL);
	e->object = NULL;
	t->used--;
	if (e->generation == ID_TABLE_GENERATION_MAX)
		return;
	e->next_free = t->free_head;
	t->free_head = (uint32_t)(e - t->entries) + 1;
}
