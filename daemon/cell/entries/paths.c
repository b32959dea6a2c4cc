/*
 * The paths whose cached copies an entry makes invalid. They are computed before the entry is
 * proposed, so they depend on nothing that earlier entries can still change: a node keeps its path
 * for life, and generations only rise.
 */
#include "cell/cell_internal.h"

struct bytes path_directory(struct bytes path)
{
	size_t size = path.size;

	while (size > 1 && path.data[size - 1] != '/')
		size--;
	return (struct bytes){path.data, size > 1 ? size - 1 : size};
}

static void add(struct changed_paths *out, struct bytes path, enum path_change change)
{
	out->paths[out->count++] = (struct changed_path){path, change};
}

static void add_created(struct changed_paths *out, struct bytes path, bool numbered)
{
	if (!numbered)
		add(out, path, PATH_CREATED);
	add(out, path_directory(path), PATH_GETS_CHILD);
}

static void add_deleted(struct changed_paths *out, struct bytes path)
{
	add(out, path, PATH_DELETED);
	add(out, path_directory(path), PATH_CHANGED);
}

/* Returns the node that the entry may change; NULL: the entry will be refused. */
static const struct node *target(const struct cell *c, uint64_t instance, uint64_t expected,
				 bool of_acl)
{
	const struct node *n = cell_node(c, instance);

	if (n == NULL || expected == 0)
		return n;
	return expected < (of_acl ? n->acl_generation : n->contents_generation) ? NULL : n;
}

static void add_multi(const struct cell *c, const struct entry *e, struct changed_paths *out)
{
	for (uint32_t i = 0; i < e->multi.count && i < MULTI_OPS_MAX; i++) {
		const struct multi_op *op = &e->multi.ops[i];
		const struct node *n = op->path.size == 0 ? cell_node(c, op->instance) : NULL;
		struct bytes path = n != NULL ? n->path : op->path;

		if (path.size == 0)
			continue;
		if (op->kind == MULTI_CREATE)
			add_created(out, path, op->numbered);
		else if (op->kind == MULTI_WRITE)
			add(out, path, PATH_CHANGED);
		else if (op->kind == MULTI_DELETE)
			add_deleted(out, path);
	}
}

static void add_pruned(const struct cell *c, const struct entry *e, struct changed_paths *out)
{
	for (uint32_t i = 0; i < e->prune.count && i < PRUNE_NODES_MAX; i++) {
		const struct node *n = cell_node(c, e->prune.instances[i]);

		if (n != NULL)
			add_deleted(out, n->path);
	}
}

void cell_changed_paths(const struct cell *c, const struct entry *e,
			struct changed_paths *ret_paths)
{
	const bool reaps = e->kind == ENTRY_NODE_REAP || (e->kind == ENTRY_CLOSE && e->keep.reaps);
	const struct node *n = NULL;

	ret_paths->count = 0;
	if (e->kind == ENTRY_NODE_CREATE && !e->node_create.must_exist)
		add_created(ret_paths, e->node_create.path, false);
	else if (e->kind == ENTRY_CLAIM && e->claim.creates)
		add_created(ret_paths, e->claim.path, false);
	else if (e->kind == ENTRY_UNCLAIM && e->claim.reaps)
		add_deleted(ret_paths, e->claim.path);
	else if (e->kind == ENTRY_MULTI)
		add_multi(c, e, ret_paths);
	else if (e->kind == ENTRY_PRUNE)
		add_pruned(c, e, ret_paths);
	else if (e->kind == ENTRY_NODE_WRITE)
		n = target(c, e->node_write.instance, e->node_write.expected_generation, false);
	else if (e->kind == ENTRY_NODE_SET_ACL)
		n = target(c, e->node_set_acl.instance, e->node_set_acl.expected_generation, true);
	else if (e->kind == ENTRY_NODE_DELETE)
		n = target(c, e->node_delete.instance, e->node_delete.expected_generation, false);
	else if (reaps)
		n = cell_node(c, e->keep.instance);
	if (n != NULL && (e->kind == ENTRY_NODE_DELETE || reaps))
		add_deleted(ret_paths, n->path);
	else if (n != NULL)
		add(ret_paths, n->path, PATH_CHANGED);
}

bool path_may_be_numbered(struct bytes path)
{
	for (size_t i = 1; i <= CELL_NUMBER_DIGITS; i++) {
		if (i > path.size || path.data[path.size - i] < '0' ||
		    path.data[path.size - i] > '9')
			return false;
	}
	return true;
}
