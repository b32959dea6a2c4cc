/* Lists the roots of znodes, and empties a root that is no longer used. */
#include "cell/znodes/znodes.h"
#include "cell/nodes.h"

const struct node *cell_znode_root_after(const struct cell *c, uint64_t after)
{
	struct reapable key = {.instance = after + 1};
	const struct reapable *r = RB_NFIND(reapable_tree, &c->index->znode_roots, &key);

	return r != NULL ? cell_node(c, r->instance) : NULL;
}

enum error znode_root_purge(struct cell *c, uint64_t instance, struct result *r)
{
	struct node_entry *root = znode_root_find(c, instance), *at = root;

	if (root == NULL)
		return ERROR_NOT_FOUND;
	/* Without guests, no znode is ephemeral or locked (Z2, Z3). */
	if (root->node.znode->guest_count > 0)
		return ERROR_BUSY;
	for (uint32_t steps = 0; steps < ZNODE_PURGE_STEPS && root->node.child_count > 0;) {
		struct node_entry *leaf = at;

		while (leaf->node.child_count > 0)
			leaf = RB_MIN(name_tree, &leaf->children);
		at = node_parent(c, leaf);
		steps += znode_steps(leaf->node.path.size);
		znode_delete(c, leaf);
		r->generation++;
	}
	return ERROR_OK;
}
