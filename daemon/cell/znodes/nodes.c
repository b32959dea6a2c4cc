/* Finds, describes and deletes znodes. node_make() makes them, as it makes other nodes. */
#include "cell/znodes/znodes.h"
#include "cell/nodes.h"

#include "base/check.h"
#include "base/utf8.h"

#include <string.h>

/* A path of this size has up to 16 components, each of which is looked up, and may be watched. */
#define PATH_BYTES_OF_A_STEP 32

struct node_entry *znode_find(struct node_entry *root, struct bytes path)
{
	struct node_entry *at = root;

	if (path.size == 0 || path.data[0] != '/')
		return NULL;
	for (size_t start = 1; at != NULL && path.size > 1 && start <= path.size;) {
		const uint8_t *slash = memchr(path.data + start, '/', path.size - start);
		const size_t end = slash != NULL ? (size_t)(slash - path.data) : path.size;

		at = node_child(at, (struct bytes){path.data + start, end - start});
		start = end + 1;
	}
	return at;
}

struct node_entry *znode_root_find(const struct cell *c, uint64_t instance)
{
	struct node_entry *n = node_find(c, instance);

	return n != NULL && node_is_znode_root(&n->node) ? n : NULL;
}

bool znode_text_is_plain(struct bytes text)
{
	for (size_t i = 0, size; i < text.size; i += size) {
		uint32_t point = text.data[i];

		size = point < 0x80 ? 1 : utf8_read(text.data + i, text.size - i, &point);
		if (size == 0 || point < 0x20 || (point >= 0x7f && point < 0xa0))
			return false;
	}
	return true;
}

void znode_attach(struct cell *c, struct node_entry *n, const struct node_entry *parent)
{
	n->node.znode->root = parent->node.znode != NULL ? parent->node.znode->root : &n->node;
	c->znode_count++;
	znode_root_count(c, &n->node, 1);
}

void znode_describe(struct cell *c, const struct node *n, struct effect *f)
{
	/* A later operation of the same entry may delete the last node that has these rights. */
	struct bytes rights = owned_copy(n->znode->rights);

	f->root = n->znode->root->instance;
	f->rights = rights;
	if (rights.size > 0)
		deleted_path_keep(c, &rights);
}

uint32_t znode_steps(size_t path_bytes)
{
	return 1 + (uint32_t)(path_bytes / PATH_BYTES_OF_A_STEP);
}

/* ---- deleting ------------------------------------------------------------------------------ */

void znode_unlink(struct cell *c, struct node_entry *parent, struct node_entry *n,
		  uint64_t revision)
{
	node_unlink(c, parent, n);
	/* An earlier operation of the entry may have made a child at a revision of its own. */
	if (parent->node.znode->children_generation < revision)
		parent->node.znode->children_generation = revision;
}

void znode_finish_delete(struct cell *c, struct node_entry *parent, struct node_entry *n)
{
	/* Without a keeper, and without parties in its lock (Z3), the node goes in this entry. */
	if (n->node.ephemeral) {
		guest_count_node(session_find(c, n->node.keepers[0].session)->session.guest,
				 &n->node, -1);
		node_remove_keeper(c, n, n->node.keepers[0]);
	}
	node_finish_delete_in(c, parent, n);
}

void znode_prefetch_parts(const struct node_entry *parent, const struct node_entry *n)
{
	__builtin_prefetch(n->node.contents.data);
	__builtin_prefetch(n->node.keepers);
	if (parent->node.lock != NULL)
		node_prefetch((uintptr_t)parent->node.lock);
}

void znode_delete(struct cell *c, struct node_entry *n)
{
	struct node_entry *parent = node_parent(c, n);

	znode_unlink(c, parent, n, c->meta.revision.n);
	node_touch(c, parent);
	znode_finish_delete(c, parent, n);
}

/* ---- lookups from outside ------------------------------------------------------------------ */

static struct node_entry *entry_of(const struct node *n)
{
	return (struct node_entry *)(uintptr_t)n;
}

const struct node *znode_at(const struct node *root, struct bytes path)
{
	const struct node_entry *n = znode_find(entry_of(root), path);

	return n != NULL ? &n->node : NULL;
}

const struct node *znode_child_after(const struct node *parent, const struct node *last)
{
	const struct node_entry *n = last == NULL ? RB_MIN(name_tree, &entry_of(parent)->children)
						  : RB_NEXT(name_tree, NULL, entry_of(last));

	return n != NULL ? &n->node : NULL;
}

struct znode_view znode_view_of(const struct node *n)
{
	return (struct znode_view){
		.instance = n->instance,
		.contents_generation = n->contents_generation,
		.children_generation = n->znode->children_generation,
		.owner = n->keeper_count > 0 ? n->keepers[0].session.n : 0,
		.counters = {.created_unix_ms = n->created_unix_ms,
			     .modified_unix_ms = n->modified_unix_ms,
			     .writes = n->znode->writes,
			     .children_made = n->znode->children_made,
			     .rights_writes = n->znode->rights_writes},
		.size_bytes = (uint32_t)n->contents.size,
		.child_count = n->child_count,
		.is_null = n->znode->is_null,
		.container = n->znode->container,
	};
}

struct bytes znode_inner_path(const struct node *root, struct bytes path, const uint32_t *number,
			      uint8_t ret_text[ZNODE_INNER_PATH_BYTES])
{
	size_t size = root->path.size;

	CHECK(path.size <= ZNODE_PATH_MAX_BYTES);
	memcpy(ret_text, root->path.data, size);
	if (path.size > 1 || (path.size == 1 && number != NULL)) {
		memcpy(ret_text + size, path.data, path.size);
		size += path.size;
	}
	if (number != NULL) {
		/* As "%010d" of a signed number: ten places, the minus sign among them if it
		 * fits. */
		const bool is_negative = *number > INT32_MAX;
		uint32_t rest = is_negative ? 0 - *number : *number;
		const size_t places = is_negative && rest >= 1000000000 ? 11 : 10;

		for (size_t i = places; i > 0; i--, rest /= 10)
			ret_text[size + i - 1] = (uint8_t)('0' + rest % 10);
		if (is_negative)
			ret_text[size] = '-';
		size += places;
	}
	return (struct bytes){ret_text, size};
}

const struct node *cell_empty_container_after(const struct cell *c, uint64_t after)
{
	struct reapable key = {.instance = after + 1};
	const struct reapable *r = RB_NFIND(reapable_tree, &c->index->empty_containers, &key);

	return r != NULL ? cell_node(c, r->instance) : NULL;
}

uint64_t cell_znode_count(const struct cell *c)
{
	return c->znode_count;
}

uint64_t cell_znodes_changed_at(const struct cell *c)
{
	uint64_t latest = 0;

	if (c->znode_count == 0)
		return 0;
	for (struct node_entry *n = node_from(c, 0); n != NULL; n = node_next(n)) {
		if (n->node.znode == NULL)
			continue;
		if (latest < n->node.contents_generation)
			latest = n->node.contents_generation;
		if (latest < n->node.znode->children_generation)
			latest = n->node.znode->children_generation;
	}
	return latest;
}
