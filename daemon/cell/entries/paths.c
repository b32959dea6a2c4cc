/*
 * The paths whose cached copies an entry makes invalid. They are computed before the entry is
 * proposed, so they depend on nothing that earlier entries can still change: a node keeps its path
 * for life, and generations only rise.
 */
#include "cell/entries/entries.h"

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

void paths_of_multi(const struct cell *c, const struct entry *e, struct changed_paths *out)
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

void paths_of_prune(const struct cell *c, const struct entry *e, struct changed_paths *out)
{
	for (uint32_t i = 0; i < e->prune.count && i < PRUNE_NODES_MAX; i++) {
		const struct node *n = cell_node(c, e->prune.instances[i]);

		if (n != NULL)
			add_deleted(out, n->path);
	}
}

void paths_of_node_create(const struct cell *c, const struct entry *e, struct changed_paths *out)
{
	(void)c;
	if (!e->node_create.must_exist)
		add_created(out, e->node_create.path, false);
}

void paths_of_node_write(const struct cell *c, const struct entry *e, struct changed_paths *out)
{
	const struct node *n = target(c, e->node_write.instance, e->node_write.expected_generation,
				      false);

	if (n != NULL)
		add(out, n->path, PATH_CHANGED);
}

void paths_of_set_acl(const struct cell *c, const struct entry *e, struct changed_paths *out)
{
	const struct node *n = target(c, e->node_set_acl.instance,
				      e->node_set_acl.expected_generation, true);

	if (n != NULL)
		add(out, n->path, PATH_CHANGED);
}

void paths_of_node_delete(const struct cell *c, const struct entry *e, struct changed_paths *out)
{
	const struct node *n = target(c, e->node_delete.instance,
				      e->node_delete.expected_generation, false);

	if (n != NULL)
		add_deleted(out, n->path);
}

void paths_of_reap(const struct cell *c, const struct entry *e, struct changed_paths *out)
{
	const struct node *n = cell_node(c, e->keep.instance);

	if (n != NULL)
		add_deleted(out, n->path);
}

void paths_of_close(const struct cell *c, const struct entry *e, struct changed_paths *out)
{
	if (e->keep.reaps)
		paths_of_reap(c, e, out);
}

void paths_of_claim(const struct cell *c, const struct entry *e, struct changed_paths *out)
{
	(void)c;
	if (e->claim.creates)
		add_created(out, e->claim.path, false);
}

void paths_of_unclaim(const struct cell *c, const struct entry *e, struct changed_paths *out)
{
	(void)c;
	if (e->claim.reaps)
		add_deleted(out, e->claim.path);
}
