/*
 * Builds the trees of children when a cell is loaded.
 *
 * Inserting a million random names into one tree misses the CPU cache at almost every comparison,
 * and takes longer than the rest of a restart. So the nodes are first sorted by parent and name,
 * with a radix sort that reads each node only a few times, and are then appended to their trees.
 */
#include "cell/nodes.h"

#include "base/check.h"

#include <stdlib.h>
#include <string.h>

#define RADIX_MIN_ITEMS 48 /* an insertion sort is faster for fewer */
#define PREFETCH_AHEAD 8

struct item {
	uint64_t key; /* the parent's instance, or eight bytes of the name */
	struct node_entry *node;
};

static void insertion_sort(struct item *items, size_t count)
{
	for (size_t i = 1; i < count; i++) {
		const struct item item = items[i];
		size_t at = i;

		for (; at > 0 && items[at - 1].key > item.key; at--)
			items[at] = items[at - 1];
		items[at] = item;
	}
}

static void sort_by_byte(struct item *items, size_t count, unsigned shift, struct item *spare)
{
	size_t next[UINT8_MAX + 2] = {0};

	for (size_t i = 0; i < count; i++)
		next[(uint8_t)(items[i].key >> shift) + 1]++;
	for (size_t byte = 1; byte <= UINT8_MAX; byte++)
		next[byte] += next[byte - 1];
	for (size_t i = 0; i < count; i++)
		spare[next[(uint8_t)(items[i].key >> shift)]++] = items[i];
	memcpy(items, spare, count * sizeof(items[0]));
}

static void sort_by_key(struct item *items, size_t count, struct item *spare)
{
	uint64_t varying_bits = 0;
	bool is_sorted = true;

	if (count < RADIX_MIN_ITEMS) {
		insertion_sort(items, count);
		return;
	}
	for (size_t i = 1; i < count; i++) {
		varying_bits |= items[i - 1].key ^ items[i].key;
		is_sorted &= items[i - 1].key <= items[i].key;
	}
	for (unsigned shift = 0; shift < 64 && !is_sorted; shift += 8) {
		if ((uint8_t)(varying_bits >> shift) != 0)
			sort_by_byte(items, count, shift, spare);
	}
}

static void read_keys(struct item *items, size_t count, size_t offset)
{
	for (size_t i = 0; i < count; i++) {
		const struct bytes name = node_entry_name(items[i].node);
		uint64_t key = 0;

		if (i + PREFETCH_AHEAD < count)
			node_prefetch((uintptr_t)items[i + PREFETCH_AHEAD].node);
		for (size_t at = offset; at < offset + sizeof(key); at++)
			key = key << 8 | (at < name.size ? name.data[at] : 0);
		items[i].key = key;
	}
}

/* Sorts by key, and items with equal keys by their names from `offset` on. */
static void sort(struct item *items, size_t count, size_t offset, struct item *spare)
{
	sort_by_key(items, count, spare);
	for (size_t first = 0, end = 1; first < count; first = end++) {
		while (end < count && items[end].key == items[first].key)
			end++;
		if (end - first == 1 || offset >= CELL_NAME_MAX_BYTES)
			continue;
		read_keys(items + first, end - first, offset);
		sort(items + first, end - first, offset + sizeof(items->key), spare);
	}
}

/* Returns the first node whose name is taken. The result is correct in any order of the items. */
static const struct node_entry *append_all(struct cell *c, const struct item *items, size_t count)
{
	struct node_entry *parent = NULL, *last = NULL;

	for (size_t i = 0; i < count; i++) {
		struct node_entry *n = items[i].node;

		if (i + PREFETCH_AHEAD < count)
			node_prefetch((uintptr_t)items[i + PREFETCH_AHEAD].node);
		if (last != NULL && last->node.parent == n->node.parent &&
		    abbreviation_compare(node_entry_name(last), node_entry_name(n),
					 CELL_NAME_MAX_BYTES) < 0) {
			RB_SET(n, last, by_name);
			RB_RIGHT(last, by_name) = n;
			name_tree_RB_INSERT_COLOR(&parent->children, n);
			last = n;
		} else {
			parent = node_parent(c, n);
			if (RB_INSERT(name_tree, &parent->children, n) != NULL)
				return n;
			last = RB_MAX(name_tree, &parent->children);
		}
		if (parent->node.child_count++ == 0)
			node_update_reapable(c, parent);
	}
	return NULL;
}

const struct node_entry *children_link(struct cell *c)
{
	struct item *items = mem_realloc_array(NULL, 2 * c->node_count, sizeof(*items));
	const struct node_entry *duplicate;
	size_t count = 0;

	for (struct node_entry *n = node_from(c, 0); n != NULL; n = node_next(n)) {
		if (!n->node.deleted && n->node.parent != 0)
			items[count++] = (struct item){n->node.parent, n};
	}
	sort(items, count, 0, items + count);
	duplicate = append_all(c, items, count);
	free(items);
	return duplicate;
}
