/*
 * Deletes files only if they are unused. These are the guards that the replicated state can decide.
 * Only the master knows the open handles: see master/requests/prune.c.
 */
#include "cell/nodes.h"
#include "cell/znodes/znodes.h"

#include <string.h>

#include "base/formats/recipe_nodes.h"

static bool has_prefix(struct bytes text, const char *prefix)
{
	return text.size >= strlen(prefix) && memcmp(text.data, prefix, strlen(prefix)) == 0;
}

/* Returns the number of digits that follow the prefix; 0 also if the name begins otherwise. */
static size_t digits_after(struct bytes name, const char *prefix)
{
	size_t at = strlen(prefix);

	if (!has_prefix(name, prefix))
		return 0;
	while (at < name.size && name.data[at] >= '0' && name.data[at] <= '9')
		at++;
	return at - strlen(prefix);
}

/* A recipe's count is a file with contents, unlike a lock that happens to have the same name. */
static bool has_count_beside(const struct cell *c, const struct node *n, const char *name)
{
	const struct bytes own = node_name(n), other = bytes_of_text(name);
	const size_t directory_size = n->path.size - own.size;
	uint8_t path[CELL_PATH_MAX_BYTES + CELL_NAME_MAX_BYTES];
	const struct node *count;

	memcpy(path, n->path.data, directory_size);
	memcpy(path + directory_size, other.data, other.size);
	count = cell_node_at(c, (struct bytes){path, directory_size + other.size});
	return count != NULL && count->contents.size > 0;
}

/* Recognizes the persistent files of docs/recipes/node-layouts.md that can be empty. */
static bool is_of_recipe(const struct cell *c, const struct node *n, const struct node *parent)
{
	const struct bytes name = node_name(n);

	if (digits_after(name, JOB_PREFIX) == CELL_NUMBER_DIGITS)
		return digits_after(node_name(parent), BATCH_PREFIX) == CELL_NUMBER_DIGITS ||
		       bytes_equal(node_name(parent), bytes_of_text(DEAD_NAME));
	if (digits_after(name, SLOT_PREFIX) > 0)
		return has_count_beside(c, n, SLOTS_NAME);
	if (digits_after(name, SHARD_PREFIX) > 0)
		return has_count_beside(c, n, SHARDS_NUMBER_FILE);
	return digits_after(name, BARRIER_OPENED_PREFIX) > 0 ||
	       bytes_equal(name, bytes_of_text(BARRIER_LEFT_NAME)) ||
	       bytes_equal(name, bytes_of_text(QUEUE_CLOCK_NAME));
}

enum node_use cell_node_use(const struct cell *c, const struct node *n)
{
	const struct node *parent = cell_node(c, n->parent);

	if (n->ephemeral || n->deleted || (n->lock != NULL && lock_is_in_use(n->lock)))
		return USE_ACTIVE;
	if (n->kind != NODE_FILE || n->contents.size > 0 || has_prefix(n->path, "/acl/"))
		return USE_DATA;
	if (is_of_recipe(c, n, parent))
		return USE_RECIPE;
	for (int i = 0; i < CELL_ACL_NAMES; i++) {
		if (!bytes_equal(node_acl(n)[i], node_acl(parent)[i]))
			return USE_OWN_ACL;
	}
	return USE_NONE;
}

bool node_is_unused_since(const struct cell *c, const struct node *n, struct revision since)
{
	return cell_node_use(c, n) == USE_NONE &&
	       (n->lock == NULL || node_lock(n).period.n <= since.n);
}

enum error apply_prune(struct cell *c, const struct entry *e, struct result *r)
{
	if (c->meta.format < CELL_FORMAT_PRUNE || e->prune.count > PRUNE_NODES_MAX)
		return ERROR_MALFORMED;
	if (e->prune.znode_root != 0)
		return znode_root_purge(c, e->prune.znode_root, r);
	for (uint32_t i = 0; i < e->prune.count; i++) {
		struct node_entry *n = node_find(c, e->prune.instances[i]);

		if (n == NULL || !node_is_unused_since(c, &n->node, e->prune.unused_since))
			continue;
		node_unlink(c, node_parent(c, n), n);
		node_finish_delete(c, n);
		r->generation++;
	}
	return ERROR_OK;
}
