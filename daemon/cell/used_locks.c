/*
 * The index of the locks that are in use, by their paths. Most locks of a large cell are free, so
 * the lists of operators come from here. A second tree has only the locks with waiters.
 */
#include "cell/cell_internal.h"
#include "cell/locks.h"

#include "base/check.h"

#include <stdlib.h>
#include <string.h>

/* Clients skip the locks of a page that do not sort after the previous page. The index therefore
 * uses the path that they see, which is the alias if a znode has a long path. */
struct aliased_lock {
	struct used_lock used;
	size_t size;
	uint8_t alias[];
};

static bool has_alias(const struct node *n)
{
	return n->path.size > CELL_NAME_MAX_BYTES && n->znode != NULL;
}

static struct bytes key_of(const struct used_lock *used)
{
	const struct aliased_lock *a = (const struct aliased_lock *)used;

	return has_alias(used->node) ? (struct bytes){a->alias, a->size} : used->node->path;
}

static struct used_lock *aliased_lock_new(const struct node *n)
{
	uint8_t text[CELL_PATH_MAX_BYTES];
	const struct bytes alias = path_alias(n->path, n->instance, text);
	struct aliased_lock *a = mem_zalloc(sizeof(*a) + alias.size);

	a->size = alias.size;
	memcpy(a->alias, alias.data, alias.size);
	return &a->used;
}

/* Inside a multi, a node may have the path of one that is not destroyed yet. */
static int used_compare(const struct used_lock *a, const struct used_lock *b)
{
	const int order = bytes_compare(key_of(a), key_of(b));

	if (order != 0)
		return order;
	return a->node->instance < b->node->instance ? -1 : a->node->instance > b->node->instance;
}

RB_PROTOTYPE(used_tree, used_lock, by_path, used_compare)
RB_PROTOTYPE(awaited_tree, used_lock, awaited_by_path, used_compare)
RB_GENERATE(used_tree, used_lock, by_path, used_compare)
RB_GENERATE(awaited_tree, used_lock, awaited_by_path, used_compare)

static void set_awaited(struct cell *c, struct used_lock *used, bool awaited)
{
	if (awaited && !used->awaited)
		CHECK(RB_INSERT(awaited_tree, &c->index->awaited_locks, used) == NULL);
	else if (!awaited && used->awaited)
		RB_REMOVE(awaited_tree, &c->index->awaited_locks, used);
	used->awaited = awaited;
}

void used_lock_remove(struct cell *c, struct lock_entry *l)
{
	if (l->used == NULL)
		return;
	set_awaited(c, l->used, false);
	RB_REMOVE(used_tree, &c->index->used_locks, l->used);
	c->index->used_lock_count--;
	free(l->used);
	l->used = NULL;
}

void used_lock_update(struct cell *c, struct node_entry *n)
{
	struct lock_entry *l = lock_of(n);

	if (n->node.deleted || !lock_is_in_use(&l->lock)) {
		used_lock_remove(c, l);
		return;
	}
	if (l->used == NULL) {
		l->used = has_alias(&n->node) ? aliased_lock_new(&n->node)
					      : mem_zalloc(sizeof(*l->used));
		l->used->node = &n->node;
		CHECK(RB_INSERT(used_tree, &c->index->used_locks, l->used) == NULL);
		c->index->used_lock_count++;
	}
	set_awaited(c, l->used, l->lock.waiter_count > 0);
}

/* Callers name a position by a real path or by an alias. */
static struct bytes key_at(const struct cell *c, struct bytes path, uint8_t *ret_text)
{
	const bool may_differ = path.size > CELL_NAME_MAX_BYTES && c->znode_count > 0;
	const struct node *n = may_differ ? cell_node_at(c, path) : NULL;

	return n != NULL ? path_alias(path, n->instance, ret_text) : path;
}

const struct node *cell_used_lock_after(const struct cell *c, struct bytes after, bool awaited)
{
	uint8_t text[CELL_PATH_MAX_BYTES];
	const struct node last = {.path = key_at(c, after, text), .instance = UINT64_MAX};
	struct used_lock key = {.node = &last};
	const struct used_lock *used = awaited ? RB_NFIND(awaited_tree, &c->index->awaited_locks,
							  &key)
					       : RB_NFIND(used_tree, &c->index->used_locks, &key);

	return used != NULL ? used->node : NULL;
}

size_t cell_used_lock_count(const struct cell *c)
{
	return c->index->used_lock_count;
}

const char *used_locks_check(const struct cell *c)
{
	struct lock_entry *l;
	size_t count = 0;

	RB_FOREACH(l, lock_tree, &c->index->locks) {
		const bool is_used = lock_is_in_use(&l->lock) &&
				     node_find(c, l->lock.instance) != NULL;

		if ((l->used != NULL) != is_used ||
		    (l->used != NULL && l->used->awaited != (l->lock.waiter_count > 0)))
			return "the index of the locks in use does not agree with a lock";
		count += l->used != NULL;
	}
	return count == cell_used_lock_count(c) ? NULL : "the count of the locks in use is wrong";
}
