/*
 * Applies a Change: the operations of a guest, all or none.
 *
 * As in multi.c, each operation runs on what the former ones left, and records how to undo it. What
 * cannot be undone waits until all have succeeded. The checks have ZooKeeper's order, since its
 * clients see which one fails first.
 *
 * Each new node takes a revision of its own. All else happens at the first revision of the entry.
 */
#include "cell/znodes/znodes.h"
#include "cell/nodes.h"
#include "cell/locks.h"
#include "cell/space/space.h"

#include "base/check.h"

#include <stdlib.h>
#include <string.h>

/* A multi rebuilds a session's list of locks if that has at most so many for each operation. */
#define RELISTED_LOCKS_PER_OP 8

struct change_step {
	struct node_entry *node;
	struct node_entry *parent; /* CREATE, DELETE */
	/* The former fields of the parent, if there is one; otherwise of the node. */
	struct znode znode;
	int64_t created_unix_ms, modified_unix_ms;
	/* WRITE: the former contents. */
	struct bytes contents; /* owned */
	uint64_t contents_generation, checksum;
	const struct change_step *next_deleted_sibling; /* see chain_deletions() */
};

struct change_run {
	struct cell *c;
	const struct entry *e;
	struct guest *guest;
	struct node_entry *root;
	const struct identities *identities;
	uint64_t revision; /* the first one of the entry */
	bool are_deletions_chained;
	struct session_entry *relisted; /* see defer_lock_list(); may be NULL */
	/* Consecutive operations mostly share their parent and its rights, so the latest lookup and
	 * the latest permission are cached. Deleting that parent looks up another one first. */
	struct bytes parent_path;
	struct node_entry *parent;
	const uint8_t *allowing_rights; /* equal lists share their memory */
	unsigned allowed_right;
	const struct node_entry *touched_parent; /* see touch_parent() */
};

/* ---- the form ------------------------------------------------------------------------------ */

const char *znode_op_trouble(const struct znode_op *op)
{
	if (op->kind < ZNODE_CREATE || op->kind > ZNODE_SET_COUNTERS || op->mode > LOCK_EXCLUSIVE)
		return "there is no such kind of operation, or no such mode";
	if (op->ephemeral && op->container)
		return "a container cannot be ephemeral";
	if (op->rights.size > ZNODE_RIGHTS_MAX_BYTES || !znode_rights_are_whole(op->rights))
		return "the rights are no list of whole entries";
	return NULL;
}

static const char *op_trouble(const struct znode_op *op, uint32_t count)
{
	if (count > 1 && (op->kind == ZNODE_SET_RIGHTS || op->kind == ZNODE_END_GUEST))
		return "SET_RIGHTS and END_GUEST stand alone in their Change";
	if (op->contents.size > ZNODE_CONTENTS_MAX_BYTES)
		return "contents are limited to 1,024,000 bytes";
	return znode_op_trouble(op);
}

static const char *size_trouble(const struct entry *e)
{
	const struct change_part *part = &e->change.part;

	if (part->data.size == 0 && (part->offset_bytes != 0 || part->is_last))
		return "a part cannot be empty";
	if (part->data.size == 0)
		return e->change.count == 0 || e->change.count > ZNODE_OPS_MAX ||
				       e->change.ops == NULL
			       ? "a Change has 1 to 1024 operations"
			       : NULL;
	if (e->change.count > 0)
		return "a Change has either operations or a part";
	if ((uint64_t)part->offset_bytes + part->data.size > ZNODE_PACKED_MAX_BYTES)
		return "the parts of a Change are limited to 6 MiB in all";
	return NULL;
}

const char *change_trouble(const struct entry *e)
{
	const char *trouble = size_trouble(e);

	if (!identities_are_valid(e->change.identities))
		return "the identities are no list of whole entries";
	for (uint32_t i = 0; i < e->change.count && trouble == NULL; i++)
		trouble = op_trouble(&e->change.ops[i], e->change.count);
	return trouble;
}

static bool path_is_within(struct bytes path, size_t max_bytes, size_t depth_max)
{
	size_t depth = 0;

	for (size_t i = 0; path.size > 2 * depth_max && i < path.size; i++)
		depth += path.data[i] == '/';
	return path.size <= max_bytes && depth <= depth_max;
}

/* Checks the path inside the cell, and the name, of a new znode. */
static bool may_be_made(const struct change_run *run, struct bytes path, struct bytes name)
{
	const size_t root_size = run->root->node.path.size;

	if (name.size == 0 || !znode_text_is_plain(name) ||
	    (name.size <= 2 && name.data[0] == '.' && name.data[name.size - 1] == '.'))
		return false;
	if (run->e->change.long_paths)
		return path_is_within((struct bytes){path.data + root_size, path.size - root_size},
				      ZNODE_PATH_MAX_BYTES, ZNODE_DEPTH_MAX);
	return name.size <= CELL_NAME_MAX_BYTES &&
	       path_is_within(path, CELL_PATH_MAX_BYTES, NATIVE_DEPTH_MAX);
}

/* ---- operations ---------------------------------------------------------------------------- */

static bool allows(struct change_run *run, const struct node_entry *n, unsigned right)
{
	const struct bytes rights = n->node.znode->rights;

	if (rights.data == run->allowing_rights && right == run->allowed_right)
		return true;
	if (!identities_allow(run->identities, rights, right))
		return false;
	run->allowing_rights = rights.data;
	run->allowed_right = right;
	return true;
}

static bool has_version(const struct znode_op *op, uint32_t version)
{
	return op->version == ZNODE_ANY_VERSION || op->version == version;
}

static uint32_t next_version(uint32_t version)
{
	return version + 1 == ZNODE_ANY_VERSION ? 0 : version + 1;
}

static void step_save(struct change_step *step, const struct node *n)
{
	step->znode = *n->znode;
	step->created_unix_ms = n->created_unix_ms;
	step->modified_unix_ms = n->modified_unix_ms;
}

static size_t name_start(struct bytes path)
{
	size_t start = path.size;

	while (path.data[start - 1] != '/')
		start--;
	return start;
}

static struct node_entry *parent_lookup(struct change_run *run, struct bytes path, size_t start)
{
	const struct bytes parent_path = {path.data, start > 1 ? start - 1 : 1};

	if (run->parent == NULL || !bytes_equal(parent_path, run->parent_path))
		run->parent = znode_find(run->root, parent_path);
	run->parent_path = parent_path;
	return run->parent;
}

/* Returns the same as znode_find(), but uses the cached parent in a multi. */
static struct node_entry *node_lookup(struct change_run *run, struct bytes path)
{
	const size_t start = run->e->change.count > 1 ? name_start(path) : 0;
	const struct node_entry *parent;

	if (start <= 2)
		return znode_find(run->root, path);
	parent = parent_lookup(run, path, start);
	if (parent == NULL)
		return NULL;
	return node_child(parent, (struct bytes){path.data + start, path.size - start});
}

/* Finds the parent, checks its right, and returns the last component of the path. */
static enum error find_parent(struct change_run *run, struct bytes path, unsigned right,
			      struct change_step *step, struct bytes *ret_name)
{
	const size_t start = name_start(path);

	if (start == 2) /* "//" would pass for the root */
		return ERROR_INVALID_PATH;
	step->parent = parent_lookup(run, path, start);
	if (step->parent == NULL)
		return ERROR_NOT_FOUND;
	step_save(step, &step->parent->node);
	*ret_name = (struct bytes){path.data + start, path.size - start};
	return allows(run, step->parent, right) ? ERROR_OK : ERROR_PERMISSION_DENIED;
}

static void make(struct change_run *run, const struct znode_op *op, struct bytes path,
		 struct change_step *step)
{
	const struct node_plan plan = {.path = path,
				       .kind = NODE_ZNODE,
				       .contents = op->contents,
				       .ephemeral = op->ephemeral};
	struct znode *z;
	int64_t charge;

	step->node = node_make(run->c, step->parent, &plan);
	z = step->node->node.znode;
	z->is_null = op->is_null && op->contents.size == 0;
	z->container = op->container;
	charge = space_charge(&step->node->node);
	z->rights = acl_name_ref(run->c, op->rights);
	space_count_resize(run->c, &step->node->node, charge);
	step->parent->node.znode->children_made++;
	step->parent->node.znode->children_generation = step->node->node.instance;
	if (op->ephemeral) {
		node_add_keeper(run->c, step->node, (struct keeper){.session = run->e->session});
		guest_count_node(run->guest, &step->node->node, 1);
	}
}

static enum error do_create(struct change_run *run, const struct znode_op *op,
			    struct change_step *step)
{
	uint8_t text[ZNODE_INNER_PATH_BYTES];
	struct bytes path, name;
	enum error error;

	if (op->path.size == 1 && !op->numbered)
		return ERROR_EXISTS;
	error = find_parent(run, op->path, ZNODE_MAY_CREATE, step, &name);
	if (error != ERROR_OK)
		return error;
	if (op->path.size > ZNODE_PATH_MAX_BYTES)
		return ERROR_INVALID_PATH;
	path = znode_inner_path(&run->root->node, op->path,
				op->numbered ? &step->znode.children_made : NULL, text);
	name.size = path.size - step->parent->node.path.size - 1;
	name.data = path.data + path.size - name.size;
	if (!may_be_made(run, path, name))
		return ERROR_INVALID_PATH;
	if (node_child(step->parent, name) != NULL)
		return ERROR_EXISTS;
	if (step->parent->node.ephemeral)
		return ERROR_NOT_DIRECTORY;
	if (op->ephemeral &&
	    (run->guest->ephemeral_count >= GUEST_EPHEMERALS_MAX ||
	     run->guest->ephemeral_path_bytes + path.size > GUEST_EPHEMERAL_PATHS_MAX_BYTES))
		return ERROR_RESOURCE_EXHAUSTED;
	make(run, op, path, step);
	return ERROR_OK;
}

/* Takes the node out of the tree, so that its name is free. It is destroyed at the end. */
static enum error do_delete(struct change_run *run, const struct znode_op *op,
			    struct change_step *step)
{
	struct bytes name;
	const enum error error = op->path.size == 1 ? ERROR_INVALID_PATH
						    : find_parent(run, op->path, ZNODE_MAY_DELETE,
								  step, &name);

	if (error != ERROR_OK)
		return error;
	step->node = node_child(step->parent, name);
	if (step->node == NULL)
		return ERROR_NOT_FOUND;
	if (!has_version(op, step->node->node.znode->writes))
		return ERROR_GENERATION_MISMATCH;
	if (step->node->node.child_count > 0)
		return ERROR_NOT_EMPTY;
	znode_unlink(run->c, step->parent, step->node, run->revision);
	step->next_deleted_sibling = NULL;
	return ERROR_OK;
}

static void write_contents(struct change_run *run, const struct znode_op *op,
			   struct change_step *step)
{
	struct node *n = &step->node->node;

	step->contents = n->contents;
	step->contents_generation = n->contents_generation;
	step->checksum = n->checksum;
	n->contents = BYTES_NONE;
	node_set_contents(run->c, step->node, op->contents);
	n->contents_generation = n->instance > run->revision ? n->instance : run->revision;
	n->modified_unix_ms = run->c->meta.wall_unix_ms;
	n->znode->writes = next_version(n->znode->writes);
	n->znode->is_null = op->is_null && op->contents.size == 0;
}

static void set_rights(struct cell *c, struct znode *z, struct bytes rights)
{
	acl_name_unref(c, &z->rights);
	z->rights = acl_name_ref(c, rights);
	z->rights_writes = next_version(z->rights_writes);
}

static void set_counters(struct node *n, const struct znode_counters *counters)
{
	n->created_unix_ms = counters->created_unix_ms;
	n->modified_unix_ms = counters->modified_unix_ms;
	n->znode->writes = counters->writes;
	n->znode->children_made = counters->children_made;
	n->znode->rights_writes = counters->rights_writes;
}

static bool may_update(struct change_run *run, enum znode_op_kind kind, const struct node_entry *n)
{
	if (kind == ZNODE_SET_COUNTERS)
		return run->identities->is_super;
	if (kind == ZNODE_SET_RIGHTS)
		return allows(run, n, ZNODE_MAY_ADMINISTER);
	return allows(run, n, kind == ZNODE_WRITE ? ZNODE_MAY_WRITE : ZNODE_MAY_READ);
}

/* Does one of the operations that leave the tree as it is. */
static enum error do_update(struct change_run *run, const struct znode_op *op,
			    struct change_step *step)
{
	struct node *n;
	int64_t charge;

	step->parent = NULL;
	step->node = node_lookup(run, op->path);
	if (step->node == NULL)
		return ERROR_NOT_FOUND;
	n = &step->node->node;
	if (!may_update(run, op->kind, step->node))
		return ERROR_PERMISSION_DENIED;
	if (!has_version(op,
			 op->kind == ZNODE_SET_RIGHTS ? n->znode->rights_writes : n->znode->writes))
		return ERROR_GENERATION_MISMATCH;
	if (op->kind == ZNODE_SET_RIGHTS &&
	    space_admit_resize(run->c, run->e, n,
			       (int64_t)op->rights.size - (int64_t)n->znode->rights.size,
			       0) != ERROR_OK)
		return ERROR_STORAGE_FULL;
	charge = space_charge(n);
	step_save(step, n);
	if (op->kind == ZNODE_WRITE)
		write_contents(run, op, step);
	else if (op->kind == ZNODE_SET_RIGHTS) /* it stands alone, so it is never undone */
		set_rights(run->c, n->znode, op->rights);
	else if (op->kind == ZNODE_SET_COUNTERS)
		set_counters(n, &op->counters);
	space_count_resize(run->c, n, charge);
	return ERROR_OK;
}

static enum error do_step(struct change_run *run, const struct znode_op *op,
			  struct change_step *step, struct znode_view *ret_view)
{
	enum error error;

	if (op->path.size == 0 || op->path.data[0] != '/')
		return ERROR_INVALID_PATH;
	if (op->kind == ZNODE_CREATE)
		error = do_create(run, op, step);
	else if (op->kind == ZNODE_DELETE)
		error = do_delete(run, op, step);
	else
		error = do_update(run, op, step);
	if (error != ERROR_OK)
		return error;
	*ret_view = znode_view_of(&step->node->node);
	if (op->kind == ZNODE_CREATE && op->numbered)
		ret_view->number = step->znode.children_made;
	return ERROR_OK;
}

/* ---- undoing, and the end that is seen outside --------------------------------------------- */

static void undo_step(struct change_run *run, enum znode_op_kind kind,
		      const struct change_step *step)
{
	struct node_entry *saved = step->parent != NULL ? step->parent : step->node;
	struct node *n = &step->node->node;

	if (kind == ZNODE_CREATE) {
		if (n->ephemeral)
			guest_count_node(run->guest, n, -1);
		node_unlink(run->c, saved, step->node);
		node_destroy(run->c, step->node);
	} else if (kind == ZNODE_DELETE) {
		node_link(run->c, saved, step->node);
	} else if (kind == ZNODE_WRITE) {
		const int64_t charge = space_charge(n);

		owned_free(&n->contents);
		n->contents = step->contents;
		n->contents_generation = step->contents_generation;
		n->checksum = step->checksum;
		space_count_resize(run->c, n, charge);
	}
	*saved->node.znode = step->znode;
	saved->node.created_unix_ms = step->created_unix_ms;
	saved->node.modified_unix_ms = step->modified_unix_ms;
	node_update_reapable(run->c, saved);
}

static int by_parent_and_position(const void *left, const void *right)
{
	const struct change_step *a = *(struct change_step *const *)left;
	const struct change_step *b = *(struct change_step *const *)right;

	/* Only the grouping matters, so addresses will do, which saves reading the parents. */
	if (a->parent != b->parent)
		return (uintptr_t)a->parent < (uintptr_t)b->parent ? -1 : 1;
	return a < b ? -1 : a > b;
}

/* Links each deletion from the position `from` on to the next one that has the same parent. */
static void chain_deletions(struct change_run *run, size_t from)
{
	struct change_step **sorted = mem_alloc(run->e->change.count *
						sizeof(struct change_step *));
	size_t count = 0;

	for (size_t i = from; i < run->e->change.count; i++) {
		if (run->e->change.ops[i].kind == ZNODE_DELETE)
			sorted[count++] = &run->c->change_steps[i];
	}
	qsort(sorted, count, sizeof(struct change_step *), by_parent_and_position);
	for (size_t i = 1; i < count; i++) {
		if (sorted[i - 1]->parent == sorted[i]->parent)
			sorted[i - 1]->next_deleted_sibling = sorted[i];
	}
	free(sorted);
	run->are_deletions_chained = true;
}

/* Removing many locks one by one from a session's sorted list takes quadratic time. The list of
 * the node's owner is therefore left alone, and is rebuilt after the last step. */
static void defer_lock_list(struct change_run *run, const struct node *n)
{
	struct session_entry *s = session_find(run->c, n->keepers[0].session);

	if (s->session.lock_count > RELISTED_LOCKS_PER_OP * run->e->change.count)
		return;
	s->drops_locks = true;
	run->relisted = s;
}

/* A multi does not join locks, so the list cannot grow. */
static void rebuild_lock_list(const struct cell *c, struct session_entry *s)
{
	struct lock_user *user = lock_user_from(c, s->session.id, 0, (struct handle_id){0});
	uint32_t count = 0;

	for (; user != NULL; user = lock_user_next(user)) {
		CHECK(count < s->session.lock_count);
		s->session.locks[count++] = user->instance;
	}
	s->session.lock_count = count;
	s->drops_locks = false;
}

/* If a step deletes a party of a lock, those that later steps delete from it leave with it.
 * So a long queue moves once. */
static void leave_lock(struct change_run *run, const struct change_step *first)
{
	struct cell *c = run->c;
	struct pending_drops gaps = {0};

	if (!znode_lock_leave(c, first->parent, &first->node->node, HOLD_RELEASED, &gaps))
		return;
	if (run->e->change.count > 1 && !run->are_deletions_chained) {
		/* A deletion may also end a hold and grant the lock. */
		effects_reserve(c, 3 * run->e->change.count);
		chain_deletions(run, (size_t)(first - c->change_steps));
		defer_lock_list(run, &first->node->node);
	}
	for (const struct change_step *step = first->next_deleted_sibling; step != NULL;
	     step = step->next_deleted_sibling)
		(void)znode_lock_leave(c, step->parent, &step->node->node, HOLD_RELEASED, &gaps);
	znode_lock_close_gaps(c, first->parent, &gaps);
}

/* All operations have run, so the parent's row is final, and is hashed once for many children. */
static void touch_parent(struct change_run *run, const struct change_step *step)
{
	if (step->parent != run->touched_parent)
		node_touch(run->c, step->parent);
	run->touched_parent = step->parent;
}

/* After a node's DELETE no step names it. */
static void finish_step(struct change_run *run, const struct znode_op *op, struct change_step *step)
{
	struct cell *c = run->c;

	if (op->kind == ZNODE_DELETE) {
		leave_lock(run, step);
		touch_parent(run, step);
		znode_finish_delete(c, step->parent, step->node);
		return;
	}
	if (op->kind != ZNODE_CHECK)
		node_touch(c, step->node);
	if (op->kind == ZNODE_WRITE) {
		owned_free(&step->contents);
		node_written_effect(c, step->node);
	} else if (op->kind == ZNODE_SET_COUNTERS) {
		node_update_reapable(c, step->node);
	} else if (op->kind == ZNODE_CREATE) {
		touch_parent(run, step);
		node_effect(c, EFFECT_NODE_CREATED, step->node);
		if (change_joins_lock(run->e))
			znode_lock_join(c, step->parent, &step->node->node,
					(enum lock_mode)op->mode);
	}
}

/* The nodes of a large multi do not fit into the CPU's caches, so later steps are loaded early. */
static void prefetch_steps(const struct change_step *steps, uint32_t count)
{
	if (count <= 2 || steps[1].parent == NULL)
		return;
	node_prefetch((uintptr_t)steps[2].node);
	node_prefetch((uintptr_t)steps[2].parent);
	znode_prefetch_parts(steps[1].parent, steps[1].node);
}

/* As in multi.c, a refusal for lack of space names the last operation that can cause growth. */
static uint32_t last_growing_op(const struct entry *e)
{
	uint32_t at = e->change.count - 1;

	while (at > 0 && e->change.ops[at].kind != ZNODE_CREATE &&
	       e->change.ops[at].kind != ZNODE_WRITE)
		at--;
	return at;
}

static enum error run_all(struct change_run *run, struct result *r)
{
	struct cell *c = run->c;
	const struct znode_op *ops = run->e->change.ops;
	const struct dirty_savepoint dirty = dirty_savepoint_now(c);
	const struct digest digest = c->digest;
	const bool can_undo = ops[0].kind != ZNODE_SET_RIGHTS;
	enum error error = ERROR_OK;
	uint32_t done = 0;

	if (can_undo)
		space_record(c, run->e);
	while (done < run->e->change.count && error == ERROR_OK) {
		error = do_step(run, &ops[done], &c->change_steps[done], &c->views[done]);
		done += error == ERROR_OK;
	}
	if (error == ERROR_OK && can_undo)
		error = space_admit(c, run->e,
				    change_joins_lock(run->e) ? CHARGE_LOCK_USER_BYTES : 0);
	if (error == ERROR_OK) {
		for (uint32_t i = 0; i < done; i++) {
			prefetch_steps(&c->change_steps[i], done - i);
			finish_step(run, &ops[i], &c->change_steps[i]);
		}
		if (run->relisted != NULL)
			rebuild_lock_list(c, run->relisted);
		return ERROR_OK;
	}
	r->generation = error == ERROR_STORAGE_FULL ? last_growing_op(run->e) : done;
	while (done-- > 0)
		undo_step(run, ops[done].kind, &c->change_steps[done]);
	/* The revisions that it took are given again, so no row may be left that names them. */
	dirty_rollback(c, dirty);
	c->meta.revision.n = run->revision;
	CHECK(digest_equal(c->digest, digest));
	return error;
}

static void make_room(struct cell *c, uint32_t count)
{
	if (count <= c->view_capacity)
		return;
	c->view_capacity = grown_capacity(c->view_capacity, count);
	c->views = mem_realloc_array(c->views, c->view_capacity, sizeof(*c->views));
	c->change_steps = mem_realloc_array(c->change_steps, c->view_capacity,
					    sizeof(*c->change_steps));
}

enum error apply_change(struct cell *c, const struct entry *e, struct result *r)
{
	struct session_entry *s = session_find(c, e->session);
	struct identities identities;
	struct change_run run = {.c = c,
				 .e = e,
				 .identities = &identities,
				 .guest = s->session.guest,
				 .revision = c->meta.revision.n};
	const bool is_part = e->change.part.data.size > 0;
	enum error error;

	if (c->meta.format < (is_part ? CELL_FORMAT_PARTS : CELL_FORMAT_ZNODES) || e->number != 0 ||
	    change_trouble(e) != NULL)
		return ERROR_MALFORMED;
	if (run.guest == NULL || run.guest->root != e->change.root ||
	    run.guest->visit != e->change.visit || e->change.ordinal <= run.guest->ordinal)
		return ERROR_OUTCOME_UNKNOWN;
	if (e->change.ordinal != run.guest->ordinal + 1)
		return ERROR_UNAVAILABLE;
	run.guest->ordinal++;
	error = parts_take(c, run.guest, e);
	session_touch(c, s);
	r->session = e->session;
	if (is_part && c->assembled == NULL)
		return error;
	if (is_part)
		run.e = c->assembled;
	make_room(c, run.e->change.count);
	if (change_ends_guest(e)) {
		c->views[0] = (struct znode_view){0};
		session_end(c, s, SESSION_END_CLOSED);
		return ERROR_OK;
	}
	run.root = node_find(c, e->change.root);
	identities_init(&identities, e->change.identities, c->meta.format >= CELL_FORMAT_RANGES);
	return run_all(&run, r);
}
