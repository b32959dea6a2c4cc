/* Makes and frees a cell; small functions that all files use. */
#include "cell/claims/claims_internal.h"
#include "cell/history.h"
#include "cell/locks.h"
#include "cell/nodes.h"
#include "cell/space/space.h"
#include "cell/znodes/znodes.h"

#include "base/check.h"

#include <stdlib.h>
#include <string.h>

/* Instance of the root. Genesis counts as the first command, so that no node ever shares it. */
#define GENESIS_REVISION 1

struct bytes owned_copy(struct bytes b)
{
	if (b.size == 0)
		return BYTES_NONE;
	return (struct bytes){mem_dup(b.data, b.size), b.size};
}

void owned_free(struct bytes *b)
{
	free((void *)(uintptr_t)b->data);
	*b = BYTES_NONE;
}

uint32_t grown_capacity(uint32_t capacity, uint32_t needed)
{
	if (capacity == 0)
		capacity = 1;
	while (capacity < needed) {
		CHECK(capacity <= UINT32_MAX / 2);
		capacity *= 2;
	}
	return capacity;
}

void effects_reserve(struct cell *c, uint32_t count)
{
	if (c->effect_count + count <= c->effect_capacity)
		return;
	c->effect_capacity = grown_capacity(c->effect_capacity, c->effect_count + count);
	c->effects = mem_realloc_array(c->effects, c->effect_capacity, sizeof(c->effects[0]));
}

struct effect *effect_add(struct cell *c, enum effect_kind kind)
{
	struct effect *f;

	effects_reserve(c, 1);
	f = &c->effects[c->effect_count++];
	memset(f, 0, sizeof(*f));
	f->kind = kind;
	return f;
}

void deleted_path_keep(struct cell *c, struct bytes *path)
{
	if (c->deleted_count == c->deleted_capacity) {
		c->deleted_capacity = grown_capacity(c->deleted_capacity, c->deleted_count + 1);
		c->deleted_paths = mem_realloc_array(c->deleted_paths, c->deleted_capacity,
						     sizeof(*path));
	}
	c->deleted_paths[c->deleted_count++] = *path;
	*path = BYTES_NONE;
}

void deleted_paths_free(struct cell *c)
{
	while (c->deleted_count > 0)
		owned_free(&c->deleted_paths[--c->deleted_count]);
}

void revision_advance(struct cell *c)
{
	CHECK(c->meta.revision.n < REVISION_MAX);
	c->meta.revision.n++;
}

struct cell *cell_alloc(void)
{
	struct cell *c = mem_zalloc(sizeof(*c));

	c->index = mem_zalloc(sizeof(*c->index));
	c->history = history_new();
	c->space = mem_zalloc(sizeof(*c->space));
	c->ring = mem_zalloc(DIGEST_RING * sizeof(c->ring[0]));
	return c;
}

struct cell *cell_new(const struct cell_genesis *genesis)
{
	struct cell *c = cell_alloc();
	struct node_entry *root;

	c->meta.cell_id_high = genesis->cell_id_high;
	c->meta.cell_id_low = genesis->cell_id_low;
	c->meta.name = owned_copy(genesis->name);
	memcpy(c->meta.handle_key, genesis->handle_key, sizeof(c->meta.handle_key));
	c->meta.wall_unix_ms = genesis->wall_unix_ms;
	c->meta.revision.n = GENESIS_REVISION;
	c->meta.format = genesis->format;
	if (genesis->format >= CELL_FORMAT_CLOCK)
		c->meta.first_revision = c->meta.revision;

	root = node_entry_new(GENESIS_REVISION, bytes_of_text("/"), NODE_DIRECTORY);
	root->node.acl_generation = GENESIS_REVISION;
	root->node.created_unix_ms = genesis->wall_unix_ms;
	root->node.modified_unix_ms = genesis->wall_unix_ms;
	RB_INSERT(node_tree, &c->index->nodes, root);
	c->index->root = root;
	c->node_count = 1;
	space_count_all(c);
	node_touch(c, root);
	meta_touch(c);
	digest_remember(c);
	return c;
}

/* Frees the tree from its leaves upward, which needs no rebalancing. */
static void free_nodes(struct cell *c)
{
	struct node_entry *n = RB_ROOT(&c->index->nodes);

	while (n != NULL) {
		struct node_entry **down = RB_LEFT(n, by_instance) != NULL
						   ? &RB_LEFT(n, by_instance)
						   : &RB_RIGHT(n, by_instance);
		struct node_entry *next = *down;

		*down = NULL;
		if (next == NULL) {
			next = RB_PARENT(n, by_instance);
			node_entry_free(c, n);
		}
		n = next;
	}
}

static void free_objects(struct cell *c)
{
	struct cell_index *index = c->index;
	struct lock_entry *l;
	struct session_entry *s;

	free_nodes(c);
	while ((l = RB_ROOT(&index->locks)) != NULL) {
		RB_REMOVE(lock_tree, &index->locks, l);
		lock_entry_free(l);
	}
	while ((s = RB_ROOT(&index->sessions)) != NULL) {
		RB_REMOVE(session_tree, &index->sessions, s);
		session_entry_free(s);
	}
}

static void free_lists(struct cell_index *index)
{
	struct lock_user *user;
	struct keep *k;
	struct reapable *r;

	while ((user = RB_ROOT(&index->lock_users)) != NULL) {
		RB_REMOVE(lock_user_tree, &index->lock_users, user);
		free(user);
	}
	while ((k = RB_ROOT(&index->keeps)) != NULL) {
		RB_REMOVE(keep_tree, &index->keeps, k);
		free(k);
	}
	while ((r = RB_ROOT(&index->reapables)) != NULL) {
		RB_REMOVE(reapable_tree, &index->reapables, r);
		free(r);
	}
	while ((r = RB_ROOT(&index->empty_containers)) != NULL) {
		RB_REMOVE(reapable_tree, &index->empty_containers, r);
		free(r);
	}
}

void cell_free(struct cell *c)
{
	if (c == NULL)
		return;
	free_objects(c);
	claims_free(c);
	free_lists(c->index);
	znode_roots_free(c);
	unfinished_clear(c);
	CHECK(RB_EMPTY(&c->index->acl_names));
	owned_free(&c->meta.name);
	owned_free(&c->meta.cache.names);
	owned_free(&c->meta.members);
	owned_free(&c->meta.lineage);
	free(c->meta.delay_marks);
	history_free(c->history);
	space_free(c);
	free(c->index);
	free(c->ring);
	free(c->dirty.keys);
	free(c->effects);
	free(c->views);
	free(c->change_steps);
	deleted_paths_free(c);
	free(c->deleted_paths);
	free(c);
}

struct cell_lock_totals cell_lock_totals(const struct cell *c)
{
	return c->lock_totals;
}

const struct cell_meta *cell_meta(const struct cell *c)
{
	return &c->meta;
}

void cell_set_members(struct cell *c, struct bytes members)
{
	CHECK(members.size <= CELL_MEMBERS_MAX_BYTES);
	owned_free(&c->meta.members);
	c->meta.members = owned_copy(members);
	meta_touch(c);
}

void cell_set_lineage(struct cell *c, struct bytes lineage)
{
	CHECK(lineage.size <= CELL_LINEAGE_MAX_BYTES);
	owned_free(&c->meta.lineage);
	c->meta.lineage = owned_copy(lineage);
	meta_touch(c);
}

void cell_raise_format(struct cell *c, uint32_t format)
{
	if (format <= c->meta.format)
		return;
	if (format >= CELL_FORMAT_CLOCK && c->meta.format < CELL_FORMAT_CLOCK)
		c->meta.first_revision = c->meta.revision;
	c->meta.format = format;
	meta_touch(c);
}
