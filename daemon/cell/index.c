/* The ordered trees, generated once for all files, and the simple lookups. */
#include "cell/cell_internal.h"
#include "cell/nodes.h"

#define CACHE_LINE_BYTES 64
#define PREFETCH_AHEAD_BYTES 8192

static int compare_u64(uint64_t a, uint64_t b)
{
	return a < b ? -1 : a > b;
}

static int node_compare_instances(const struct node_entry *a, const struct node_entry *b)
{
	return compare_u64(a->node.instance, b->node.instance);
}

static int node_compare_names(const struct node_entry *a, const struct node_entry *b)
{
	return abbreviation_compare(node_entry_name(a), node_entry_name(b), CELL_NAME_MAX_BYTES);
}

static int lock_compare(const struct lock_entry *a, const struct lock_entry *b)
{
	return compare_u64(a->lock.instance, b->lock.instance);
}

static int session_compare(const struct session_entry *a, const struct session_entry *b)
{
	return compare_u64(a->session.id.n, b->session.id.n);
}

static int lock_user_compare(const struct lock_user *a, const struct lock_user *b)
{
	int order = compare_u64(a->session.n, b->session.n);

	if (order == 0)
		order = compare_u64(a->instance, b->instance);
	if (order == 0)
		order = compare_u64(a->handle.n, b->handle.n);
	return order;
}

static int keep_compare(const struct keep *a, const struct keep *b)
{
	int order = compare_u64(a->session.n, b->session.n);

	if (order == 0)
		order = compare_u64(a->instance, b->instance);
	return order != 0 ? order : compare_u64(a->handle.n, b->handle.n);
}

static int reapable_compare(const struct reapable *a, const struct reapable *b)
{
	return compare_u64(a->instance, b->instance);
}

static int acl_compare(const struct acl_name *a, const struct acl_name *b)
{
	return bytes_compare(a->name, b->name);
}

RB_GENERATE(name_tree, node_entry, by_name, node_compare_names)
RB_GENERATE(lock_tree, lock_entry, by_instance, lock_compare)
RB_GENERATE(session_tree, session_entry, by_id, session_compare)
RB_GENERATE(lock_user_tree, lock_user, link, lock_user_compare)
RB_GENERATE(keep_tree, keep, link, keep_compare)
RB_GENERATE(reapable_tree, reapable, link, reapable_compare)
RB_GENERATE(acl_tree, acl_name, link, acl_compare)

static bool leads_to_lock(const struct node_entry *n)
{
	return n != NULL && n->subtree_has_lock;
}

bool subtree_has_lock(const struct node_entry *n)
{
	return n->node.lock != NULL || leads_to_lock(RB_LEFT(n, by_instance)) ||
	       leads_to_lock(RB_RIGHT(n, by_instance));
}

/* The tree calls this for each node whose subtrees it rearranges. A node has no lock when it is
 * inserted or removed, so the flags further up stay correct. */
#undef RB_AUGMENT
#define RB_AUGMENT(n) ((n)->subtree_has_lock = subtree_has_lock(n))
RB_GENERATE(node_tree, node_entry, by_instance, node_compare_instances)

void node_set_lock(struct node_entry *n, struct lock *lock)
{
	n->node.lock = lock;
	for (; n != NULL && n->subtree_has_lock != subtree_has_lock(n);
	     n = RB_PARENT(n, by_instance))
		n->subtree_has_lock = !n->subtree_has_lock;
}

struct node_entry *node_find_also_deleted(const struct cell *c, uint64_t instance)
{
	struct found_node *found = &c->index->found[instance % FOUND_NODES];
	struct node_entry key, *n;

	if (found->instance == instance)
		return found->node;
	key.node.instance = instance;
	n = RB_FIND(node_tree, &c->index->nodes, &key);
	if (n != NULL)
		*found = (struct found_node){instance, n};
	return n;
}

struct node_entry *node_find(const struct cell *c, uint64_t instance)
{
	struct node_entry *n = node_find_also_deleted(c, instance);

	return n != NULL && !n->node.deleted ? n : NULL;
}

/* A walk through all rows asks for one node after the other, which needs no search. */
struct node_entry *node_from(const struct cell *c, uint64_t instance)
{
	struct cell_index *index = c->index;
	struct node_entry key;

	key.node.instance = instance;
	if (index->walked != NULL && instance > 0 && index->walked->node.instance == instance - 1)
		index->walked = node_next(index->walked);
	else
		index->walked = RB_NFIND(node_tree, &index->nodes, &key);
	return index->walked;
}

void node_prefetch(uintptr_t address)
{
	/* The path follows the entry. */
	for (size_t at = 0; at <= sizeof(struct node_entry) + CACHE_LINE_BYTES;
	     at += CACHE_LINE_BYTES)
		__builtin_prefetch((const void *)(address + at));
	/* Otherwise GCC finds no side effect here, and removes the calls. */
	__asm__ volatile("");
}

/* Loaded nodes lie in memory in the order of their instances, but the tree jumps back and forth
 * too much for the CPU to notice. */
struct node_entry *node_next(struct node_entry *n)
{
	node_prefetch((uintptr_t)n + PREFETCH_AHEAD_BYTES);
	return RB_NEXT(node_tree, NULL, n);
}

static struct node_entry *leftmost_child(struct node_entry *n)
{
	for (;; n = RB_LEFT(n, by_name)) {
		if (RB_LEFT(n, by_name) == NULL)
			return n;
		node_prefetch((uintptr_t)RB_LEFT(n, by_name));
		node_prefetch((uintptr_t)RB_RIGHT(n, by_name));
	}
}

struct node_entry *child_first(const struct node_entry *parent)
{
	return RB_EMPTY(&parent->children) ? NULL : leftmost_child(RB_ROOT(&parent->children));
}

struct node_entry *child_next(struct node_entry *child)
{
	struct node_entry *right = RB_RIGHT(child, by_name);

	return right != NULL ? leftmost_child(right) : RB_NEXT(name_tree, NULL, child);
}

struct lock_entry *lock_find(const struct cell *c, uint64_t instance)
{
	struct lock_entry key;

	key.lock.instance = instance;
	return RB_FIND(lock_tree, &c->index->locks, &key);
}

struct node_entry *locked_node_from(const struct cell *c, uint64_t instance)
{
	struct node_entry *n = RB_ROOT(&c->index->nodes), *best = node_from(c, instance);

	if (best == NULL || best->node.lock != NULL)
		return best;
	/* Each descent finds the node, or the one whose right subtree contains it. */
	for (;;) {
		best = NULL;
		while (leads_to_lock(n)) {
			struct node_entry *right = RB_RIGHT(n, by_instance);

			if (n->node.instance < instance) {
				n = right;
				continue;
			}
			if (n->node.lock != NULL || leads_to_lock(right))
				best = n;
			n = RB_LEFT(n, by_instance);
		}
		if (best == NULL || best->node.lock != NULL)
			return best;
		n = RB_RIGHT(best, by_instance);
	}
}

struct session_entry *session_find(const struct cell *c, struct session_id id)
{
	struct session_entry key, *s;

	key.session.id = id;
	s = RB_FIND(session_tree, &c->index->sessions, &key);
	return s != NULL ? s : RB_FIND(session_tree, &c->index->claims, &key);
}

struct session_entry *session_from(const struct cell *c, struct session_id id)
{
	struct session_entry key;

	key.session.id = id;
	return RB_NFIND(session_tree, &c->index->sessions, &key);
}
