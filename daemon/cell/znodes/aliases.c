/*
 * Gives every znode an alias: a path within the native limits, which clients of all versions accept.
 *
 * Each long name in the path is abbreviated. If the result is still too long or too deep, its last
 * components are replaced by one, which consists of "...#" and the node's instance. The lock history
 * stores aliases, so their form is a part of the data format.
 */
#include "cell/znodes/znodes.h"
#include "cell/nodes.h"

#include <string.h>

#define FOLD_MARK "/...#"
#define MARK_BYTES (sizeof(FOLD_MARK) - 1)
#define FOLD_BYTES (MARK_BYTES + CELL_NUMBER_DIGITS)

/* Returns the component that follows the slash at this offset. */
static struct bytes name_after(struct bytes path, size_t slash)
{
	const uint8_t *start = path.data + slash + 1;
	const size_t rest = path.size - slash - 1;
	const uint8_t *end = memchr(start, '/', rest);

	return (struct bytes){start, end != NULL ? (size_t)(end - start) : rest};
}

static struct bytes fold(uint8_t *text, size_t kept, uint64_t instance)
{
	memcpy(text + kept, FOLD_MARK, MARK_BYTES);
	for (size_t i = FOLD_BYTES; i > MARK_BYTES; i--, instance /= 10)
		text[kept + i - 1] = (uint8_t)('0' + instance % 10);
	return (struct bytes){text, kept + FOLD_BYTES};
}

struct bytes path_alias(struct bytes path, uint64_t instance, uint8_t ret_text[CELL_PATH_MAX_BYTES])
{
	size_t size = 0, kept = 0;

	if (path.size <= CELL_NAME_MAX_BYTES)
		return path;
	for (size_t at = 0, depth = 1; at < path.size; depth++) {
		uint8_t text[CELL_NAME_MAX_BYTES];
		const struct bytes name = name_after(path, at);
		const struct bytes shown = abbreviate(name, sizeof(text), text);

		if (size + 1 + shown.size > CELL_PATH_MAX_BYTES || depth > NATIVE_DEPTH_MAX)
			return fold(ret_text, kept, instance);
		ret_text[size] = '/';
		memcpy(ret_text + size + 1, shown.data, shown.size);
		size += 1 + shown.size;
		at += 1 + name.size;
		if (size + FOLD_BYTES <= CELL_PATH_MAX_BYTES && depth < NATIVE_DEPTH_MAX)
			kept = size;
	}
	return (struct bytes){ret_text, size};
}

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
		const struct bytes name = name_after(path, at);

		at += 1 + name.size;
		n = child_shown_as(n, name);
		if (n == NULL)
			n = folded_at(c, (struct bytes){path.data, at});
	}
	return n != NULL ? &n->node : NULL;
}
