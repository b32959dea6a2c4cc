/*
 * Deletes the ephemeral nodes of a guest that has ended.
 *
 * As in ZooKeeper, they all disappear at one revision. If that needs more steps than the entry's
 * batch has, the entry deletes none of them. An ENTRY_CONTINUE then deletes them all, and exceeds
 * its batch by at most this one guest. Other entries therefore get their turns while many large
 * guests end together.
 *
 * Entries without `ends_guests_atomically` delete one batch at a time. The newest nodes go first,
 * so the nodes that a leader created are gone before the node by which it led.
 */
#include "cell/znodes/znodes.h"
#include "cell/nodes.h"
#include "cell/locks.h"

#include "base/check.h"

#include <stdlib.h>

/* Returns the guest's newest node with an instance below `before`, or NULL. */
static struct node_entry *node_before(const struct cell *c, struct session_id guest,
				      uint64_t before)
{
	struct keep key = {.session = guest, .instance = before};
	struct keep *behind = RB_NFIND(keep_tree, &c->index->keeps, &key);
	const struct keep *k = behind != NULL ? RB_PREV(keep_tree, &c->index->keeps, behind)
					      : RB_MAX(keep_tree, &c->index->keeps);

	return k != NULL && k->session.n == guest.n ? node_find(c, k->instance) : NULL;
}

/* Deletes the newest node, and the next ones of the same parent. These leave the parent's lock
 * together, so that a long queue moves once. */
static void delete_siblings(struct cell *c, struct session_id guest, enum hold_end end)
{
	struct node_entry *n = node_before(c, guest, UINT64_MAX), *parent = node_parent(c, n);
	struct pending_drops gaps = {0};
	uint32_t count = 0;

	for (; n != NULL && n->node.parent == parent->node.instance && c->steps_left > 0; count++) {
		c->steps_left -= znode_steps(n->node.path.size);
		(void)znode_lock_leave(c, parent, &n->node, end, &gaps);
		n = node_before(c, guest, n->node.instance);
	}
	znode_lock_close_gaps(c, parent, &gaps);
	while (count-- > 0)
		znode_delete(c, node_before(c, guest, UINT64_MAX));
}

/* A node of the guest. The sort keys are copies, so that sorting does not read the nodes. */
struct owned_node {
	uint64_t parent_instance, instance;
	struct node_entry *parent, *node;
};

/* Returns all nodes of the guest, the newest first. */
static struct owned_node *nodes_of(const struct cell *c, const struct session *s)
{
	struct owned_node *nodes = mem_alloc(s->guest->ephemeral_count * sizeof(*nodes));
	struct keep *k = keep_first(c, s->id);

	for (uint32_t i = s->guest->ephemeral_count; i > 0; i--, k = RB_NEXT(keep_tree, NULL, k)) {
		struct node_entry *n = node_find(c, k->instance);

		nodes[i - 1] = (struct owned_node){n->node.parent, k->instance, node_parent(c, n),
						   n};
	}
	return nodes;
}

static void prefetch_nodes(const struct owned_node *nodes, uint32_t count)
{
	if (count <= 2)
		return;
	node_prefetch((uintptr_t)nodes[2].node);
	node_prefetch((uintptr_t)nodes[2].parent);
	znode_prefetch_parts(nodes[1].parent, nodes[1].node);
}

static int newest_parent_first(const void *left, const void *right)
{
	const struct owned_node *a = left, *b = right;

	if (a->parent_instance != b->parent_instance)
		return a->parent_instance > b->parent_instance ? -1 : 1;
	return a->instance > b->instance ? -1 : a->instance < b->instance;
}

/* Leaves one lock after another, so that each queue moves once. */
static void leave_locks(struct cell *c, const struct owned_node *all, uint32_t count,
			enum hold_end end)
{
	struct owned_node *nodes = mem_dup(all, count * sizeof(*nodes));

	qsort(nodes, count, sizeof(*nodes), newest_parent_first);
	for (uint32_t i = 0; i < count;) {
		struct node_entry *parent = nodes[i].parent;
		struct pending_drops gaps = {0};

		for (; i < count && nodes[i].parent == parent; i++) {
			prefetch_nodes(nodes + i, count - i);
			(void)znode_lock_leave(c, parent, &nodes[i].node->node, end, &gaps);
		}
		znode_lock_close_gaps(c, parent, &gaps);
	}
	free(nodes);
}

static void delete_all(struct cell *c, const struct session *s, enum hold_end end)
{
	const uint32_t count = s->guest->ephemeral_count;
	struct owned_node *nodes = nodes_of(c, s);

	effects_reserve(c, count + s->lock_count);
	if (s->lock_count > 0)
		leave_locks(c, nodes, count, end);
	for (uint32_t i = 0; i < count; i++) {
		prefetch_nodes(nodes + i, count - i);
		znode_unlink(c, nodes[i].parent, nodes[i].node, c->meta.revision.n);
		/* Further deletions at this revision do not change the parent's row. */
		if (i == 0 || nodes[i].parent != nodes[i - 1].parent)
			node_touch(c, nodes[i].parent);
		znode_finish_delete(c, nodes[i].parent, nodes[i].node);
	}
	free(nodes);
}

/* Returns the steps for deleting all nodes, but stops counting beyond the batch. */
static int64_t deleting_steps(const struct cell *c, const struct session *s)
{
	struct keep *k = keep_first(c, s->id);
	int64_t steps = 0;

	for (uint32_t i = 0; i < s->guest->ephemeral_count && steps <= c->steps_left; i++) {
		steps += znode_steps(cell_node(c, k->instance)->path.size);
		k = RB_NEXT(keep_tree, NULL, k);
	}
	return steps;
}

static void delete_all_or_none(struct cell *c, const struct session *s, enum hold_end end)
{
	const int64_t steps = deleting_steps(c, s);

	if (steps > c->steps_left && c->guest_ending != GUEST_ENDS_AT_ONCE)
		return;
	if (s->guest->ephemeral_count > 0)
		delete_all(c, s, end);
	c->steps_left -= steps;
}

void guest_delete_nodes(struct cell *c, const struct session_entry *s, enum hold_end end)
{
	parts_discard(c, s->session.guest);
	if (c->guest_ending != GUEST_ENDS_IN_BATCHES) {
		delete_all_or_none(c, &s->session, end);
		return;
	}
	while (s->session.guest->ephemeral_count > 0 && c->steps_left > 0)
		delete_siblings(c, s->session.id, end);
}
