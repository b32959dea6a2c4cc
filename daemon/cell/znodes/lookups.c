/*
 * A search in a large directory spends most of its time on cache misses. Several searches therefore
 * advance in turn, and each prefetches its next node while the others compare names.
 */
#include "cell/znodes/znodes.h"
#include "cell/nodes.h"

#include "base/check.h"

struct lookup {
	const struct node_entry *next; /* to compare with `name`; NULL: the search has ended */
	struct bytes name;
	size_t name_at; /* where the names of these siblings begin, from the start of a node */
};

static struct lookup lookup_below(const struct node_entry *parent, struct bytes path, size_t slash)
{
	return (struct lookup){RB_ROOT(&parent->children), path_name_after(path, slash),
			       sizeof(*parent) + sizeof(struct znode) + parent->node.path.size + 1};
}

static void lookup_step(struct lookup *l, struct bytes path, const struct node **ret_node)
{
	const struct node_entry *n = l->next;
	const int order = abbreviation_compare(l->name, node_entry_name(n), CELL_NAME_MAX_BYTES);
	const size_t end = (size_t)(l->name.data - path.data) + l->name.size;

	if (order != 0) {
		/* An index avoids a branch that cannot be predicted. */
		const struct node_entry *const sides[] = {RB_LEFT(n, by_name),
							  RB_RIGHT(n, by_name)};

		l->next = sides[order > 0];
	} else if (end < path.size) {
		*l = lookup_below(n, path, end);
	} else {
		*ret_node = &n->node;
		l->next = NULL;
		node_prefetch((uintptr_t)n);
	}
	if (l->next == NULL)
		return;
	__builtin_prefetch(&l->next->node.path);
	__builtin_prefetch(&l->next->by_name);
	__builtin_prefetch(&l->next->name_offset);
	__builtin_prefetch((const uint8_t *)l->next + l->name_at);
}

void znodes_at(const struct node *root, const struct bytes *paths, uint32_t count,
	       const struct node **ret_nodes)
{
	struct lookup lookups[ZNODE_LOOKUPS_MAX] = {0};

	CHECK(count <= ZNODE_LOOKUPS_MAX);
	for (uint32_t i = 0; i < count; i++) {
		const bool is_absolute = paths[i].size > 0 && paths[i].data[0] == '/';

		ret_nodes[i] = is_absolute && paths[i].size == 1 ? root : NULL;
		if (is_absolute && paths[i].size > 1)
			lookups[i] = lookup_below((const struct node_entry *)root, paths[i], 0);
	}
	for (bool has_stepped = true; has_stepped;) {
		has_stepped = false;
		for (uint32_t i = 0; i < count; i++) {
			if (lookups[i].next == NULL)
				continue;
			lookup_step(&lookups[i], paths[i], &ret_nodes[i]);
			has_stepped = true;
		}
	}
}
