/* Maintains the index of the roots of znodes, and their counters. */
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

void znode_detach(struct cell *c, const struct node *n)
{
	c->znode_count--;
	znode_root_count(c, n, -1);
}
