/*
 * The tree of nodes: found by instance, or component by component along a path.
 *
 * There is no table of paths. Each directory has its children in order of their names, which
 * listing needs anyway, and a walk costs a logarithm for each component.
 */
#include "cell/cell_internal.h"
#include "cell/nodes.h"
#include "cell/znodes/znodes.h"
#include "cell/space/space.h"

#include "base/check.h"

#include <stdlib.h>
#include <string.h>

static enum error path_check_within(struct bytes path, size_t max_bytes, size_t name_max_bytes)
{
	size_t start = 1;

	if (path.size == 0 || path.size > max_bytes || path.data[0] != '/')
		return ERROR_INVALID_PATH;
	if (path.size == 1)
		return ERROR_OK;
	for (size_t i = 1; i <= path.size; i++) {
		if (i < path.size && path.data[i] != '/')
			continue;
		if (i == start || i - start > name_max_bytes)
			return ERROR_INVALID_PATH;
		start = i + 1;
	}
	return ERROR_OK;
}

enum error path_check(struct bytes path)
{
	return path_check_within(path, CELL_PATH_MAX_BYTES, CELL_NAME_MAX_BYTES);
}

enum error path_check_long(struct bytes path)
{
	return path_check_within(path, CELL_LONG_PATH_MAX_BYTES, CELL_LONG_PATH_MAX_BYTES);
}

static size_t last_component(struct bytes path)
{
	size_t offset = path.size;

	CHECK(path.size > 0 && path.data[0] == '/');
	while (path.data[offset - 1] != '/')
		offset--;
	return offset;
}

bool node_path_extends(const struct node_entry *n, const struct node_entry *parent)
{
	const size_t parent_size = parent->node.path.size > 1 ? parent->node.path.size : 0;

	return n->name_offset == parent_size + 1 &&
	       memcmp(n->node.path.data, parent->node.path.data, parent_size) == 0;
}

struct bytes node_name(const struct node *n)
{
	return node_entry_name((const struct node_entry *)n);
}

struct node_entry *node_child(const struct node_entry *parent, struct bytes name)
{
	struct node_entry key;
	struct name_tree children = parent->children;

	key.node.path = name;
	key.name_offset = 0;
	return RB_FIND(name_tree, &children, &key);
}

enum error node_parent_of(const struct cell *c, struct bytes path, struct node_entry **ret_parent)
{
	struct node_entry *at = c->index->root;
	size_t name_offset = last_component(path);
	size_t start = 1;

	for (size_t i = 1; i < name_offset; i++) {
		if (path.data[i] != '/')
			continue;
		at = node_child(at, (struct bytes){path.data + start, i - start});
		if (at == NULL)
			return ERROR_NOT_FOUND;
		if (at->node.kind == NODE_FILE)
			return ERROR_NOT_DIRECTORY;
		start = i + 1;
	}
	CHECK(at->node.kind != NODE_FILE);
	*ret_parent = at;
	return ERROR_OK;
}

struct node_entry *node_at(const struct cell *c, struct bytes path)
{
	struct node_entry *parent;
	size_t name_offset;

	if (path_check_long(path) != ERROR_OK)
		return NULL;
	if (path.size == 1)
		return c->index->root;
	if (node_parent_of(c, path, &parent) != ERROR_OK)
		return NULL;
	name_offset = last_component(path);
	return node_child(parent, (struct bytes){path.data + name_offset, path.size - name_offset});
}

struct node_entry *node_parent(const struct cell *c, const struct node_entry *n)
{
	return n->node.parent == 0 ? NULL : node_find(c, n->node.parent);
}

struct node_entry *node_entry_new(uint64_t instance, struct bytes path, enum node_kind kind)
{
	const size_t path_at = sizeof(struct node_entry) +
			       (kind == NODE_ZNODE ? sizeof(struct znode) : 0);
	struct node_entry *n = mem_zalloc(path_at + path.size);

	if (kind == NODE_ZNODE)
		n->node.znode = (struct znode *)(n + 1);
	n->node.kind = kind;
	n->node.instance = instance;
	n->node.path = (struct bytes){memcpy((uint8_t *)n + path_at, path.data, path.size),
				      path.size};
	n->node.acl = acl_none;
	n->name_offset = (uint16_t)last_component(path);
	RB_INIT(&n->children);
	return n;
}

void node_link(struct cell *c, struct node_entry *parent, struct node_entry *n)
{
	struct node_entry *other = RB_INSERT(name_tree, &parent->children, n);

	CHECK(other == NULL);
	CHECK(parent->node.kind != NODE_FILE);
	parent->node.child_count++;
	space_count_node(c, parent, &n->node, 1);
}

void node_unlink(struct cell *c, struct node_entry *parent, struct node_entry *n)
{
	CHECK(parent->node.child_count > 0);
	RB_REMOVE(name_tree, &parent->children, n);
	parent->node.child_count--;
	space_count_node(c, parent, &n->node, -1);
}

static void node_entry_release(struct cell *c, struct node_entry *n)
{
	acl_clear(c, &n->node);
	if (n->node.znode != NULL)
		acl_name_unref(c, &n->node.znode->rights);
	owned_free(&n->node.contents);
	free(n->node.keepers);
}

void node_entry_free(struct cell *c, struct node_entry *n)
{
	node_entry_release(c, n);
	free(n);
}

static struct reapable_tree *reapables_of(const struct cell *c, const struct node_entry *n)
{
	return n->node.znode != NULL ? &c->index->empty_containers : &c->index->reapables;
}

void node_destroy(struct cell *c, struct node_entry *n)
{
	struct reapable key = {.instance = n->node.instance};
	struct reapable *listed;

	CHECK(n->node.child_count == 0 && n->node.lock == NULL);
	while (n->node.keeper_count > 0)
		node_remove_keeper(c, n, n->node.keepers[n->node.keeper_count - 1]);
	if (n->reapable) {
		listed = RB_FIND(reapable_tree, reapables_of(c, n), &key);
		CHECK(listed != NULL);
		RB_REMOVE(reapable_tree, reapables_of(c, n), listed);
		free(listed);
	}
	row_forget(c, ROW_NODE, n->node.instance, &n->row);
	c->index->walked = NULL;
	c->index->found[n->node.instance % FOUND_NODES] = (struct found_node){0};
	RB_REMOVE(node_tree, &c->index->nodes, n);
	c->node_count -= !n->node.deleted;
	if (n->node.znode != NULL)
		znode_detach(c, &n->node);
	node_entry_release(c, n);
	/* Effects point to the path, which is in the same allocation. */
	deleted_path_keep(c, &(struct bytes){(const uint8_t *)n, sizeof(*n)});
}

void node_set_contents(struct cell *c, struct node_entry *n, struct bytes contents)
{
	struct bytes old = n->node.contents;

	n->node.contents = owned_copy(contents);
	owned_free(&old);
	n->node.contents_generation = c->meta.revision.n;
	n->node.checksum = bytes_hash(contents);
}

/* ---- keepers ------------------------------------------------------------------------------- */

bool keeper_before(struct keeper a, struct keeper b)
{
	return a.session.n < b.session.n || (a.session.n == b.session.n && a.handle.n < b.handle.n);
}

static uint32_t keeper_position(const struct node *n, struct keeper keeper)
{
	uint32_t low = 0, high = n->keeper_count;

	while (low < high) {
		uint32_t middle = low + (high - low) / 2;

		if (keeper_before(n->keepers[middle], keeper))
			low = middle + 1;
		else
			high = middle;
	}
	return low;
}

bool node_has_keeper(const struct node_entry *n, struct keeper keeper)
{
	uint32_t at = keeper_position(&n->node, keeper);

	return at < n->node.keeper_count && !keeper_before(keeper, n->node.keepers[at]);
}

void node_add_keeper(struct cell *c, struct node_entry *n, struct keeper keeper)
{
	struct node *node = &n->node;
	uint32_t at = keeper_position(node, keeper);
	struct keep *k = mem_zalloc(sizeof(*k));

	CHECK(node->ephemeral && !node_has_keeper(n, keeper));
	if (node->keeper_count == n->keeper_capacity) {
		n->keeper_capacity = grown_capacity(n->keeper_capacity, node->keeper_count + 1);
		node->keepers = mem_realloc_array(node->keepers, n->keeper_capacity,
						  sizeof(node->keepers[0]));
	}
	memmove(node->keepers + at + 1, node->keepers + at,
		(node->keeper_count - at) * sizeof(node->keepers[0]));
	node->keepers[at] = keeper;
	node->keeper_count++;
	space_count_keeper(c, keeper.session, 1);
	*k = (struct keep){
		.session = keeper.session,
		.instance = node->instance,
		.handle = keeper.handle,
	};
	CHECK(RB_INSERT(keep_tree, &c->index->keeps, k) == NULL);
	digest_add(&c->digest, digest_of_keeper(node->instance, keeper));
	n->row.added_bytes += sizeof(keeper);
}

static void remove_keepers(struct cell *c, struct node_entry *n, uint32_t at, uint32_t count)
{
	struct node *node = &n->node;

	CHECK(count > 0 && at + count <= node->keeper_count);
	for (uint32_t i = at; i < at + count; i++) {
		struct keep *k = keep_find(c, node->instance, node->keepers[i]);

		CHECK(k != NULL);
		space_count_keeper(c, k->session, -1);
		RB_REMOVE(keep_tree, &c->index->keeps, k);
		free(k);
		digest_subtract(&c->digest, digest_of_keeper(node->instance, node->keepers[i]));
	}
	node->keeper_count -= count;
	memmove(node->keepers + at, node->keepers + at + count,
		(node->keeper_count - at) * sizeof(node->keepers[0]));
	if (node->keeper_count == 0) {
		free(node->keepers);
		node->keepers = NULL;
		n->keeper_capacity = 0;
	}
}

void node_remove_keeper(struct cell *c, struct node_entry *n, struct keeper keeper)
{
	CHECK(node_has_keeper(n, keeper));
	remove_keepers(c, n, keeper_position(&n->node, keeper), 1);
}

void node_remove_keepers_of(struct cell *c, struct node_entry *n, struct session_id session)
{
	uint32_t first = keeper_position(&n->node, (struct keeper){.session = session});
	uint32_t end = first;

	do
		end++;
	while (--c->steps_left > 0 && end < n->node.keeper_count &&
	       n->node.keepers[end].session.n == session.n);
	c->steps_left -= moving_steps(n->node.keeper_count - end);
	remove_keepers(c, n, first, end - first);
}

void node_remove_some_keepers(struct cell *c, struct node_entry *n)
{
	for (; n->node.keeper_count > 0 && c->steps_left > 0; c->steps_left--)
		remove_keepers(c, n, n->node.keeper_count - 1, 1);
}

struct keep *keep_find(const struct cell *c, uint64_t instance, struct keeper keeper)
{
	struct keep key = {
		.session = keeper.session,
		.instance = instance,
		.handle = keeper.handle,
	};

	return RB_FIND(keep_tree, &c->index->keeps, &key);
}

bool cell_keeps(const struct cell *c, uint64_t instance, struct session_id session,
		struct handle_id handle)
{
	return keep_find(c, instance, (struct keeper){session, handle}) != NULL;
}

struct keep *keep_first(const struct cell *c, struct session_id session)
{
	struct keep key = {.session = session};
	struct keep *k = RB_NFIND(keep_tree, &c->index->keeps, &key);

	return k != NULL && k->session.n == session.n ? k : NULL;
}

bool node_is_reapable(const struct node *n)
{
	if (n->znode != NULL)
		return n->znode->container && n->znode->children_made != 0 && n->child_count == 0;
	return n->ephemeral && !n->deleted && n->keeper_count == 0 && n->child_count == 0 &&
	       (n->lock == NULL || !lock_is_in_use(n->lock));
}

void node_update_reapable(struct cell *c, struct node_entry *n)
{
	const bool reapable = node_is_reapable(&n->node);
	struct reapable *listed;

	if (reapable == n->reapable)
		return;
	n->reapable = reapable;
	if (reapable) {
		listed = mem_zalloc(sizeof(*listed));
		listed->instance = n->node.instance;
		CHECK(RB_INSERT(reapable_tree, reapables_of(c, n), listed) == NULL);
		if (n->node.znode == NULL)
			node_effect(c, EFFECT_NODE_REAPABLE, n);
	} else {
		struct reapable key = {.instance = n->node.instance};

		listed = RB_FIND(reapable_tree, reapables_of(c, n), &key);
		CHECK(listed != NULL);
		RB_REMOVE(reapable_tree, reapables_of(c, n), listed);
		free(listed);
	}
}

/* ---- lookups from outside ------------------------------------------------------------------ */

const struct node *cell_node_at(const struct cell *c, struct bytes path)
{
	struct node_entry *n = node_at(c, path);

	return n == NULL ? NULL : &n->node;
}

const struct node *cell_node_nearest(const struct cell *c, struct bytes path)
{
	const struct node_entry *at = c->index->root, *child = at;

	for (size_t start = 1, end = 1; child != NULL && start < path.size; start = ++end) {
		while (end < path.size && path.data[end] != '/')
			end++;
		child = node_child(at, (struct bytes){path.data + start, end - start});
		at = child != NULL ? child : at;
	}
	return &at->node;
}

const struct node *cell_node(const struct cell *c, uint64_t instance)
{
	struct node_entry *n = node_find(c, instance);

	return n == NULL ? NULL : &n->node;
}

const struct node *cell_child_after(const struct cell *c, uint64_t parent, struct bytes after)
{
	struct node_entry *directory = node_find(c, parent);
	struct node_entry key, *child;

	if (directory == NULL)
		return NULL;
	key.node.path = after;
	key.name_offset = 0;
	child = RB_NFIND(name_tree, &directory->children, &key);
	if (child != NULL && bytes_equal(node_entry_name(child), after))
		child = RB_NEXT(name_tree, &directory->children, child);
	return child == NULL ? NULL : &child->node;
}

const struct node *cell_locked_after(const struct cell *c, uint64_t after)
{
	const struct node_entry *n;

	while (after != UINT64_MAX && (n = locked_node_from(c, after + 1)) != NULL) {
		if (!n->node.deleted)
			return &n->node;
		after = n->node.instance;
	}
	return NULL;
}

const struct node *cell_reapable_after(const struct cell *c, uint64_t after)
{
	struct reapable key = {.instance = after + 1};
	struct reapable *r = after == UINT64_MAX
				     ? NULL
				     : RB_NFIND(reapable_tree, &c->index->reapables, &key);

	return r == NULL ? NULL : cell_node(c, r->instance);
}

uint64_t cell_node_count(const struct cell *c)
{
	return c->node_count;
}

struct bytes path_directory(struct bytes path)
{
	size_t size = path.size;

	while (size > 1 && path.data[size - 1] != '/')
		size--;
	return (struct bytes){path.data, size > 1 ? size - 1 : size};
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
