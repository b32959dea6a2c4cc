/* Checks loaded znodes and guests, computes what is derived of them, and checks Z1 to Z4. */
#include "cell/znodes/znodes.h"
#include "cell/nodes.h"
#include "cell/locks.h"

bool znode_is_sound(const struct node *n)
{
	const struct znode *z = n->znode;

	return !n->deleted && n->contents.size <= ZNODE_LARGE_CONTENTS_MAX_BYTES &&
	       n->keeper_count == (n->ephemeral ? 1 : 0) && !(n->ephemeral && z->container) &&
	       z->rights.size <= ZNODE_RIGHTS_MAX_BYTES && znode_rights_are_whole(z->rights);
}

bool guest_is_sound(const struct session *s)
{
	return s->guest->visit >= s->id.n && s->lease_ns >= CELL_SESSION_LEASE_MIN_NS &&
	       s->lease_ns <= CELL_GUEST_LEASE_MAX_NS && s->mark_left_ns < 0 && !s->caches &&
	       s->within.n == 0 && s->nonce == 0 && s->guest->staged.size <= ZNODE_PACKED_MAX_BYTES;
}

const char *znodes_link(struct cell *c)
{
	struct session_entry *s;

	RB_FOREACH(s, session_tree, &c->index->sessions) {
		struct guest *g = s->session.guest;

		if (g == NULL)
			continue;
		if (znode_root_find(c, g->root) == NULL)
			return "Z4: a guest has no root";
		guest_attach(c, g);
		for (struct keep *k = keep_first(c, s->session.id);
		     k != NULL && k->session.n == s->session.id.n;
		     k = RB_NEXT(keep_tree, &c->index->keeps, k))
			guest_count_node(g, &node_find_also_deleted(c, k->instance)->node, 1);
	}
	return NULL;
}

/* ---- invariants ---------------------------------------------------------------------------- */

static bool stands_for_child(const struct cell *c, const struct node *parent,
			     struct session_id session, struct handle_id handle)
{
	const struct node *child = cell_node(c, handle.n);

	return child != NULL && child->parent == parent->instance && child->keeper_count == 1 &&
	       child->keepers[0].session.n == session.n;
}

static bool lock_is_of_children(const struct cell *c, const struct node *n)
{
	const struct lock *l = n->lock;

	for (uint32_t i = 0; i < l->holder_count; i++) {
		if (!stands_for_child(c, n, lock_holder_at(l, i)->session,
				      lock_holder_at(l, i)->handle) ||
		    lock_holder_at(l, i)->lock_delay_ns != 0)
			return false;
	}
	for (uint32_t i = 0; i < l->waiter_count; i++) {
		if (!stands_for_child(c, n, lock_waiter_at(l, i)->session,
				      lock_waiter_at(l, i)->handle) ||
		    lock_waiter_at(l, i)->lock_delay_ns != 0 || lock_waiter_at(l, i)->wait_ns != 0)
			return false;
	}
	return !lock_delayed(l);
}

static const char *check_znode(const struct cell *c, const struct node *n)
{
	const struct node *parent = cell_node(c, n->parent), *root = n->znode->root;

	if (parent == NULL || parent->ephemeral || (root == n && n->ephemeral) ||
	    (root == n && n->znode->container) ||
	    root != (parent->znode != NULL ? parent->znode->root : n))
		return "Z1: a znode has an ephemeral parent, or a wrong root";
	if (!znode_is_sound(n) || n->znode->children_generation > c->meta.revision.n)
		return "a znode contradicts itself, or is of the future";
	if (n->ephemeral && cell_guest(c, root->instance, n->keepers[0].session) == NULL)
		return "Z2: an ephemeral znode is kept by no guest of its root";
	if (n->lock != NULL && !lock_is_of_children(c, n))
		return "Z3: the lock of a znode has a party that stands for no child";
	return NULL;
}

static const char *check_guest(const struct cell *c, const struct session *s)
{
	const struct node *n;
	uint32_t count = 0;
	size_t path_bytes = 0;

	if (!guest_is_sound(s) || s->guest->visit > c->meta.revision.n ||
	    znode_root_find(c, s->guest->root) == NULL)
		return "Z4: a guest contradicts itself, or has no root";
	for (struct keep *k = keep_first(c, s->id); k != NULL && k->session.n == s->id.n;
	     k = RB_NEXT(keep_tree, &c->index->keeps, k), count++) {
		n = cell_node(c, k->instance);
		if (n == NULL || n->znode == NULL)
			return "Z4: a guest keeps a node that is no znode";
		path_bytes += n->path.size;
	}
	for (uint32_t i = 0; i < s->lock_count; i++) {
		n = cell_node(c, s->locks[i]);
		if (n == NULL || n->znode == NULL)
			return "Z4: a guest has the lock of a node that is no znode";
	}
	return count == s->guest->ephemeral_count && path_bytes == s->guest->ephemeral_path_bytes
		       ? NULL
		       : "a guest miscounts its nodes";
}

const char *znodes_check(const struct cell *c)
{
	uint64_t znodes = 0, guests = 0, guests_of_roots = 0, staged_bytes = 0;
	uint64_t ephemerals = 0, ephemerals_of_roots = 0;
	const char *broken = NULL;
	struct session_entry *s;
	struct node_entry *n;

	if (c->znode_count + c->guest_count == 0)
		return NULL;
	if (c->meta.format < CELL_FORMAT_ZNODES)
		return "the cell has znodes before its format has them";
	for (n = node_from(c, 0); n != NULL; n = node_next(n)) {
		if (n->node.znode == NULL || broken != NULL)
			continue;
		znodes++;
		guests_of_roots += n->node.znode->guest_count;
		ephemerals += n->node.ephemeral;
		ephemerals_of_roots += n->node.znode->ephemeral_count;
		broken = check_znode(c, &n->node);
	}
	RB_FOREACH(s, session_tree, &c->index->sessions) {
		if (s->session.guest == NULL || broken != NULL)
			continue;
		guests++;
		staged_bytes += s->session.guest->staged.size;
		broken = check_guest(c, &s->session);
	}
	if (broken == NULL && (znodes != c->znode_count || guests != c->guest_count ||
			       ephemerals != ephemerals_of_roots || guests != guests_of_roots ||
			       staged_bytes != c->staged_bytes))
		return "the cell miscounts its znodes or guests";
	return broken;
}
