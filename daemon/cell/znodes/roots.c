/* Lists the roots of znodes, and empties a root that is no longer used. */
#include "cell/znodes/znodes.h"
#include "cell/nodes.h"

#include "base/check.h"

static void root_forget(struct cell *c, struct reapable *listed)
{
	CHECK(listed != NULL);
	RB_REMOVE(reapable_tree, &c->index->znode_roots, listed);
	free(listed);
}

void znode_root_count(struct cell *c, const struct node *n, int sign)
{
	struct reapable key = {.instance = n->instance}, *listed;

	if (n->ephemeral)
		n->znode->root->znode->ephemeral_count += (uint32_t)sign;
	if (!node_is_znode_root(n))
		return;
	if (sign < 0) {
		root_forget(c, RB_FIND(reapable_tree, &c->index->znode_roots, &key));
		return;
	}
	listed = mem_alloc(sizeof(*listed));
	*listed = key;
	CHECK(RB_INSERT(reapable_tree, &c->index->znode_roots, listed) == NULL);
}

void znode_roots_free(struct cell *c)
{
	while (!RB_EMPTY(&c->index->znode_roots))
		root_forget(c, RB_MIN(reapable_tree, &c->index->znode_roots));
}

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
