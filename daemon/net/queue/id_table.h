/*
 * Ids for objects that come and go: an id is found again in constant time, and never used twice.
 *
 * An id is (generation, index). An entry's generation grows with each use; an entry that has used
 * up its generations is retired, so that an id kept for years still names nothing else.
 */
#ifndef CHUBBY_NET_ID_TABLE_H
#define CHUBBY_NET_ID_TABLE_H

#include <stdint.h>

#define ID_TABLE_INDEX_BITS 20
#define ID_TABLE_MAX (UINT32_C(1) << ID_TABLE_INDEX_BITS)

struct id_table_entry;

struct id_table {
	struct id_table_entry *entries; /* owned */
	uint32_t count;                 /* of entries ever used */
	uint32_t capacity;
	uint32_t used;
	uint32_t free_head; /* index + 1; 0: none */
};

void id_table_release(struct id_table *t);
/* Returns the object's id; 0: ID_TABLE_MAX objects are in. The object stays the caller's. */
uint64_t id_table_add(struct id_table *t, void *object);
/* Returns NULL for an id that is not in, or no longer. */
void *id_table_find(const struct id_table *t, uint64_t id);
/* Forgets an id, which must be in. */
void id_table_remove(struct id_table *t, uint64_t id);

#endif
