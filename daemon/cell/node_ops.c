/*
 * Applies the entries about nodes. All checks come before the first change, so that a refusal
 * changes nothing. multi.c uses the same checks and the same steps.
 */
#include "cell/znodes/znodes.h"
#include "cell/nodes.h"
#include "cell/locks.h"
#include "cell/space/space.h"

#include "base/check.h"

#include <string.h>

void node_effect(struct cell *c, enum effect_kind kind, const struct node_entry *n)
{
	struct effect *f = effect_add(c, kind);

	f->instance = n->node.instance;
	f->parent = n->node.parent;
	f->path = n->node.path;
	if (n->node.znode != NULL)
		znode_describe(c, &n->node, f);
}

void node_written_effect(struct cell *c, const struct node_entry *n)
{
	node_effect(c, EFFECT_NODE_CHANGED, n);
	c->effects[c->effect_count - 1].written = true;
}

/* ---- creating ------------------------------------------------------------------------------ */

enum error node_plan_check(const struct node_plan *plan)
{
	if (plan->kind < NODE_FILE || plan->kind > NODE_ZNODE)
		return ERROR_MALFORMED;
	if (plan->contents.size > CELL_CONTENTS_MAX_BYTES)
		return ERROR_TOO_LARGE;
	if (plan->kind == NODE_DIRECTORY && plan->contents.size > 0)
		return ERROR_IS_DIRECTORY;
	if (plan->acl != NULL && acl_check(plan->acl) != ERROR_OK)
		return ERROR_TOO_LARGE;
	return path_check(plan->path);
}

struct node_entry *node_make(struct cell *c, struct node_entry *parent,
			     const struct node_plan *plan)
{
	struct bytes acl[CELL_ACL_NAMES];
	struct node_entry *n;

	/* An instance is a revision, so the second node that one multi makes needs a revision of
	 * its own. */
	if (node_find(c, c->meta.revision.n) != NULL)
		revision_advance(c);
	n = node_entry_new(c->meta.revision.n, plan->path, plan->kind);
	n->node.parent = parent->node.instance;
	n->node.ephemeral = plan->ephemeral;
	n->node.acl_generation = c->meta.revision.n;
	n->node.created_unix_ms = c->meta.wall_unix_ms;
	n->node.modified_unix_ms = c->meta.wall_unix_ms;
	for (int i = 0; i < CELL_ACL_NAMES; i++)
		acl[i] = plan->acl != NULL && plan->acl[i].size > 0 ? plan->acl[i]
								    : parent->node.acl[i];
	if (parent->node.znode == NULL)
		acl_set(c, &n->node, acl);
	if (plan->kind != NODE_DIRECTORY)
		node_set_contents(c, n, plan->contents);
	if (plan->kind == NODE_ZNODE) {
		n->node.znode->children_generation = n->node.instance;
		znode_attach(c, n, parent);
	}

	node_link(c, parent, n);
	CHECK(RB_INSERT(node_tree, &c->index->nodes, n) == NULL);
	c->node_count++;
	node_touch(c, n);
	node_update_reapable(c, parent);
	return n;
}

static void result_set_node(struct result *r, const struct node_entry *n)
{
	r->instance = n->node.instance;
	r->kind = n->node.kind;
	r->generation = n->node.contents_generation;
}

/* Makes the handle a keeper, if the node that it opened is ephemeral. Handles are recorded one by
 * one, not counted by session, so that a master that never saw them knows which ones are still
 * open. */
static enum error add_opened_handle(struct cell *c, struct node_entry *n, struct keeper keeper)
{
	if (!n->node.ephemeral || n->node.znode != NULL || keeper.session.n == 0 ||
	    node_has_keeper(n, keeper))
		return ERROR_OK;
	if (n->node.keeper_count >= CELL_HOLDERS_MAX)
		return ERROR_RESOURCE_EXHAUSTED;
	node_add_keeper(c, n, keeper);
	node_touch(c, n);
	node_update_reapable(c, n);
	return ERROR_OK;
}

/* Returns whether the rights that the master has checked cover this existing node. */
static bool was_checked(const struct cell *c, const struct entry *e, const struct node_entry *n)
{
	const struct node_entry *parent = node_parent(c, n);

	if (n->node.instance == e->node_create.acquire.instance)
		return true;
	if (e->node_create.must_exist || parent == NULL || n->node.kind != e->node_create.kind)
		return false;
	for (int i = 0; i < CELL_ACL_NAMES; i++) {
		if (!bytes_equal(n->node.acl[i], parent->node.acl[i]))
			return false;
	}
	return true;
}

static enum error acquire_on_open(struct cell *c, const struct entry *e, struct node_entry *n,
				  struct result *r)
{
	struct entry acquire = {.kind = ENTRY_ACQUIRE,
				.session = e->session,
				.acquire = e->node_create.acquire};

	acquire.acquire.instance = n->node.instance;
	/* The handle must not get the lock, and then fail to become a keeper. */
	if (n->node.keeper_count >= CELL_HOLDERS_MAX)
		return ERROR_RESOURCE_EXHAUSTED;
	return lock_acquire(c, &acquire, r);
}

static bool acquire_on_open_is_sound(const struct entry *e)
{
	return e->session.n != 0 && e->node_create.kind != NODE_ZNODE &&
	       e->node_create.acquire.handle.n == e->node_create.handle.n &&
	       acquisition_is_sound(&e->node_create.acquire);
}

/* Checks the space for what the handle does not have yet on an existing node. */
static enum error admit_handle(struct cell *c, const struct entry *e, const struct node_entry *n,
			       struct keeper keeper)
{
	int64_t bytes = 0;

	if (n->node.ephemeral && n->node.znode == NULL && !node_has_keeper(n, keeper))
		bytes += CHARGE_KEEPER_BYTES;
	if (entry_acquisition(e) != NULL && !node_has_keeper(n, keeper) &&
	    lock_user_find(c, keeper.session, n->node.instance, keeper.handle) == NULL)
		bytes += CHARGE_LOCK_USER_BYTES;
	return space_admit(c, e, bytes);
}

static enum error admit_new_node(struct cell *c, const struct entry *e,
				 const struct node_entry *parent, const struct node_plan *plan)
{
	size_t bytes = CHARGE_NODE_BYTES + plan->path.size + plan->contents.size +
		       (plan->kind == NODE_ZNODE ? CHARGE_ZNODE_BYTES : 0);

	for (int i = 0; i < CELL_ACL_NAMES; i++)
		bytes += plan->acl[i].size > 0 ? plan->acl[i].size : parent->node.acl[i].size;
	space_demand(c, &(struct growth){.path = plan->path,
					 .bytes = (int64_t)bytes,
					 .nodes = 1,
					 .contents_bytes = plan->contents.size,
					 .siblings = parent->node.child_count,
					 .ephemeral = plan->ephemeral});
	return space_admit(c, e,
			   (plan->ephemeral ? CHARGE_KEEPER_BYTES : 0) +
				   (e->node_create.acquires ? CHARGE_LOCK_USER_BYTES : 0));
}

enum error apply_node_create(struct cell *c, const struct entry *e, struct result *r)
{
	struct node_plan plan = {
		.path = e->node_create.path,
		.kind = e->node_create.kind,
		.contents = e->node_create.contents,
		.ephemeral = e->node_create.ephemeral,
		.acl = e->node_create.acl,
	};
	struct keeper keeper = {e->session, e->node_create.handle};
	struct node_entry *parent, *n;
	enum error error = node_plan_check(&plan);

	if (error != ERROR_OK)
		return error;
	if ((plan.ephemeral && e->session.n == 0) ||
	    (e->node_create.acquires && !acquire_on_open_is_sound(e)) ||
	    (plan.kind == NODE_ZNODE && c->meta.format < CELL_FORMAT_ZNODES))
		return ERROR_MALFORMED;
	n = node_at(c, plan.path);
	if (n != NULL) {
		result_set_node(r, n);
		if (e->node_create.exclusive)
			return ERROR_EXISTS;
		if (admit_handle(c, e, n, keeper) != ERROR_OK)
			return ERROR_STORAGE_FULL;
		/* An attempt before the cell's upgrade may have opened the handle. A refusal would
		 * then leave a keeper that its client cannot close. */
		if (e->node_create.acquires && was_checked(c, e, n) && !node_has_keeper(n, keeper))
			error = acquire_on_open(c, e, n, r);
		return error == ERROR_OK ? add_opened_handle(c, n, keeper) : error;
	}
	if (e->node_create.must_exist)
		return ERROR_HANDLE_STALE;
	error = node_parent_of(c, plan.path, &parent);
	if (error != ERROR_OK)
		return error;
	/* Only a Change makes nodes below a znode, and a root of znodes lasts. */
	if (parent->node.znode != NULL ||
	    (plan.kind == NODE_ZNODE && (plan.ephemeral || parent->node.ephemeral)))
		return ERROR_WRONG_KIND;
	if (e->node_create.acquires && e->node_create.acquire.try_only &&
	    cell_restore_wait_bars(c, NULL))
		return ERROR_BUSY;
	if (admit_new_node(c, e, parent, &plan) != ERROR_OK)
		return ERROR_STORAGE_FULL;

	n = node_make(c, parent, &plan);
	CHECK(add_opened_handle(c, n, keeper) == ERROR_OK); /* cannot fail for the first keeper */
	node_effect(c, EFFECT_NODE_CREATED, n);
	result_set_node(r, n);
	r->created = true;
	if (e->node_create.acquires)
		CHECK(acquire_on_open(c, e, n, r) == ERROR_OK); /* it holds or waits */
	return ERROR_OK;
}

/* ---- deleting ------------------------------------------------------------------------------ */

static bool held_by_another(const struct lock *l, struct session_id session)
{
	for (uint32_t i = 0; i < l->holder_count; i++)
		if (session.n == 0 || lock_holder_at(l, i)->session.n != session.n)
			return true;
	return false;
}

enum error node_deletable(const struct cell *c, const struct node_entry *n,
			  struct session_id session, uint64_t expected_generation, struct result *r)
{
	const struct lock *l = n->node.lock;

	if (n == c->index->root)
		return ERROR_INVALID_ARGUMENT;
	if (n->node.znode != NULL && !node_is_znode_root(&n->node))
		return ERROR_WRONG_KIND;
	if (expected_generation != 0 && expected_generation != n->node.contents_generation) {
		r->generation = n->node.contents_generation;
		return ERROR_GENERATION_MISMATCH;
	}
	if (n->node.child_count > 0 || (n->node.znode != NULL && n->node.znode->guest_count > 0))
		return ERROR_NOT_EMPTY;
	if (l != NULL && (lock_delayed(l) || held_by_another(l, session)))
		return ERROR_LOCK_HELD;
	return ERROR_OK;
}

/* Removes waiters and keepers until the batch is over. Returns true if the node has none left, and
 * no lock. */
static bool remove_parties(struct cell *c, struct node_entry *n)
{
	const struct lock *l = n->node.lock;

	for (; l != NULL && l->waiter_count > 0 && c->steps_left > 0; c->steps_left--)
		lock_drop_waiter(c, n, 0, ERROR_HANDLE_STALE);
	if (l != NULL && l->waiter_count == 0)
		lock_destroy(c, n);
	node_remove_some_keepers(c, n);
	return n->node.lock == NULL && n->node.keeper_count == 0;
}

static void keep_as_deleted(struct cell *c, struct node_entry *n)
{
	c->node_count -= !n->node.deleted;
	n->node.deleted = true;
	if (n->node.kind == NODE_FILE)
		node_set_contents(c, n, BYTES_NONE);
	node_touch(c, n);
	node_update_reapable(c, n);
	if (n->node.lock != NULL)
		lock_settle(c, n);
	unfinished_set(c, UNFINISHED_NODE, n->node.instance, true);
}

void node_delete_continue(struct cell *c, struct node_entry *n)
{
	if (!remove_parties(c, n)) {
		keep_as_deleted(c, n);
		return;
	}
	unfinished_set(c, UNFINISHED_NODE, n->node.instance, false);
	node_destroy(c, n);
}

void node_finish_delete(struct cell *c, struct node_entry *n)
{
	node_finish_delete_in(c, node_parent(c, n), n);
}

void node_finish_delete_in(struct cell *c, struct node_entry *parent, struct node_entry *n)
{
	const struct lock *l = n->node.lock;

	CHECK(parent != NULL);
	if (l != NULL) {
		effects_reserve(c, l->holder_count);
		/* All holds end now: a new node of this path may be locked by the next entry. */
		for (uint32_t i = 0; i < n->node.lock->holder_count; i++)
			history_note(c, n, i, HOLD_NODE_DELETED);
		while (l->holder_count > 0)
			lock_drop_holder(c, n, l->holder_count - 1, false, ERROR_HANDLE_STALE);
	}
	(void)remove_parties(c, n);
	node_effect(c, EFFECT_NODE_DELETED, n);
	node_delete_continue(c, n);
	/* An ephemeral directory may have waited for its last child to be deleted. */
	node_update_reapable(c, parent);
}

enum error apply_node_delete(struct cell *c, const struct entry *e, struct result *r)
{
	struct node_entry *n = node_find(c, e->node_delete.instance);
	enum error error;

	if (n == NULL)
		return ERROR_HANDLE_STALE;
	r->instance = n->node.instance;
	if (e->node_delete.unused_since.n != 0 &&
	    !node_is_unused_since(c, &n->node, e->node_delete.unused_since))
		return ERROR_GUARD_FAILED;
	error = node_deletable(c, n, e->session, e->node_delete.expected_generation, r);
	if (error != ERROR_OK)
		return error;
	node_unlink(c, node_parent(c, n), n);
	node_finish_delete(c, n);
	return ERROR_OK;
}

/* ---- changing ------------------------------------------------------------------------------ */

enum error node_writable(const struct node_entry *n, uint64_t expected_generation,
			 struct bytes contents, struct result *r)
{
	if (n->node.kind != NODE_FILE)
		return n->node.kind == NODE_ZNODE ? ERROR_WRONG_KIND : ERROR_IS_DIRECTORY;
	if (contents.size > CELL_CONTENTS_MAX_BYTES)
		return ERROR_TOO_LARGE;
	if (expected_generation != 0 && expected_generation != n->node.contents_generation) {
		r->generation = n->node.contents_generation;
		return ERROR_GENERATION_MISMATCH;
	}
	return ERROR_OK;
}

enum error apply_node_write(struct cell *c, const struct entry *e, struct result *r)
{
	struct node_entry *n = node_find(c, e->node_write.instance);
	const size_t size = e->node_write.contents.size;
	int64_t charge;
	enum error error;

	if (n == NULL)
		return ERROR_HANDLE_STALE;
	r->instance = n->node.instance;
	error = node_writable(n, e->node_write.expected_generation, e->node_write.contents, r);
	if (error != ERROR_OK)
		return error;
	if (space_admit_resize(c, e, &n->node, (int64_t)size - (int64_t)n->node.contents.size,
			       size) != ERROR_OK)
		return ERROR_STORAGE_FULL;
	charge = space_charge(&n->node);
	node_set_contents(c, n, e->node_write.contents);
	space_count_resize(c, &n->node, charge);
	n->node.modified_unix_ms = c->meta.wall_unix_ms;
	node_touch(c, n);
	node_written_effect(c, n);
	r->generation = n->node.contents_generation;
	return ERROR_OK;
}

enum error apply_node_set_acl(struct cell *c, const struct entry *e, struct result *r)
{
	struct node_entry *n = node_find(c, e->node_set_acl.instance);
	uint64_t expected = e->node_set_acl.expected_generation;
	int64_t charge, growth;

	if (n == NULL)
		return ERROR_HANDLE_STALE;
	r->instance = n->node.instance;
	if (n->node.znode != NULL && !node_is_znode_root(&n->node))
		return ERROR_WRONG_KIND;
	if (acl_check(e->node_set_acl.acl) != ERROR_OK)
		return ERROR_TOO_LARGE;
	if (expected != 0 && expected != n->node.acl_generation) {
		r->generation = n->node.acl_generation;
		return ERROR_GENERATION_MISMATCH;
	}
	growth = space_acl_charge(e->node_set_acl.acl) - space_acl_charge(n->node.acl);
	if (space_admit_resize(c, e, &n->node, growth, 0) != ERROR_OK)
		return ERROR_STORAGE_FULL;
	charge = space_charge(&n->node);
	acl_set(c, &n->node, e->node_set_acl.acl);
	space_count_resize(c, &n->node, charge);
	n->node.acl_generation = c->meta.revision.n;
	node_touch(c, n);
	node_effect(c, EFFECT_NODE_CHANGED, n);
	r->generation = n->node.acl_generation;
	return ERROR_OK;
}

/* ---- ephemerals ---------------------------------------------------------------------------- */

enum error apply_keep(struct cell *c, const struct entry *e, struct result *r)
{
	struct node_entry *n = node_find(c, e->keep.instance);

	if (n == NULL)
		return ERROR_HANDLE_STALE;
	r->instance = n->node.instance;
	if (!n->node.ephemeral || n->node.znode != NULL)
		return ERROR_WRONG_KIND;
	if (admit_handle(c, e, n, (struct keeper){e->session, e->keep.handle}) != ERROR_OK)
		return ERROR_STORAGE_FULL;
	return add_opened_handle(c, n, (struct keeper){e->session, e->keep.handle});
}

/* Ends all that a handle has at once, so that nothing is left if the master that proposed it dies.
 * It is no error if the handle has nothing. */
enum error apply_close(struct cell *c, const struct entry *e, struct result *r)
{
	struct node_entry *n = node_find(c, e->keep.instance);
	struct keeper keeper = {e->session, e->keep.handle};

	if (n == NULL)
		return ERROR_HANDLE_STALE;
	r->instance = n->node.instance;
	lock_release_or_cancel(c, n, e);
	if (!node_has_keeper(n, keeper))
		return ERROR_OK;
	node_remove_keeper(c, n, keeper);
	if (e->keep.reaps && node_is_reapable(&n->node)) {
		node_unlink(c, node_parent(c, n), n);
		node_finish_delete(c, n);
		return ERROR_OK;
	}
	node_touch(c, n);
	node_update_reapable(c, n);
	return ERROR_OK;
}

enum error apply_node_reap(struct cell *c, const struct entry *e, struct result *r)
{
	struct node_entry *n = node_find(c, e->keep.instance);

	if (n == NULL)
		return ERROR_HANDLE_STALE;
	r->instance = n->node.instance;
	if (n->node.znode != NULL && n->node.znode->container) {
		if (!n->reapable)
			return ERROR_NOT_EMPTY;
		znode_delete(c, n);
		return ERROR_OK;
	}
	if (!n->node.ephemeral)
		return ERROR_WRONG_KIND;
	if (n->node.keeper_count > 0)
		return ERROR_GUARD_FAILED;
	if (n->node.child_count > 0)
		return ERROR_NOT_EMPTY;
	if (!n->reapable)
		return ERROR_LOCK_HELD;
	node_unlink(c, node_parent(c, n), n);
	node_finish_delete(c, n);
	return ERROR_OK;
}
