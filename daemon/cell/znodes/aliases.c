/* Finds a znode by its alias: see cell/path_alias.c. */
#include "cell/znodes/znodes.h"
#include "cell/nodes.h"

/* A long name stands directly before its abbreviation in the order of children. */
static struct node_entry *child_shown_as(const struct node_entry *parent, struct bytes name)
{
	struct node_entry key = {.node.path = name}, *n;
	struct name_tree children = parent->children;

	n = RB_NFIND(name_tree, &children, &key);
	if (n != NULL && bytes_equal(node_entry_name(n), name))
		return n;
	n = n != NULL ? RB_PREV(name_tree, &children, n) : RB_MAX(name_tree, &children);
	if (n == NULL || !abbreviation_matches(name, node_entry_name(n), CELL_NAME_MAX_BYTES))
		return NULL;
	return n;
}

/* Returns the znode whose alias is this path and ends with its instance, or NULL. */
static struct node_entry *folded_at(const struct cell *c, struct bytes path)
{
	uint8_t text[CELL_PATH_MAX_BYTES];
	uint64_t instance = 0;
	struct node_entry *n;

	if (!path_may_be_numbered(path))
		return NULL;
	for (size_t i = path.size - CELL_NUMBER_DIGITS; i < path.size; i++)
		instance = instance * 10 + (uint64_t)(path.data[i] - '0');
	n = node_find(c, instance);
	if (n == NULL || n->node.znode == NULL)
		return NULL;
	return bytes_equal(path, path_alias(n->node.path, instance, text)) ? n : NULL;
}

const struct node *cell_node_shown_at(const struct cell *c, struct bytes path)
{
	const struct node_entry *n = c->index->root;

	if (path.size <= CELL_NAME_MAX_BYTES - ABBREVIATION_SUFFIX_BYTES)
		return cell_node_at(c, path);
	for (size_t at = 0; n != NULL && at < path.size;) {
		const struct bytes name = path_name_after(path, at);

		at += 1 + name.size;
		n = child_shown_as(n, name);
		if (n == NULL)
			n = folded_at(c, (struct bytes){path.data, at});
	}
	return n != NULL ? &n->node : NULL;
}
