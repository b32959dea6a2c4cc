/*
 * Several operations at one revision, all or none (docs/design.md, 4; Paxos Made Live, 5.6).
 *
 * Guards are checked first. Then the operations run one after the other, each on what the former
 * ones left, and each records how to undo it. If one is refused, all are undone. What cannot be
 * undone, or would be seen outside, waits until every operation has succeeded: then waiters are
 * granted locks, deleted nodes are destroyed, and effects are added.
 *
 * An operation that needs a revision of its own (the second new node, or a lock that is taken
 * again) advances the revision inside the entry. Numbered nodes take theirs at the beginning, so
 * that one number of the stored result tells them all.
 */
#include "cell/cell_internal.h"
#include "cell/locks.h"
#include "cell/nodes.h"
#include "cell/space/space.h"

#include "base/check.h"

#include <stdlib.h>
#include <string.h>

struct step {
	enum multi_kind kind;
	struct node_entry *node;
	struct node_entry *parent; /* CREATE, DELETE */
	/* WRITE: the former contents. */
	struct bytes contents; /* owned */
	uint64_t contents_generation;
	uint64_t checksum;
	int64_t modified_unix_ms;
	/* ACQUIRE, RELEASE: the lock's former fields, and the hold that came or went. */
	struct lock lock;
	bool lock_made, lock_was_compact;
	uint32_t position;
	struct lock_holder holder;
	struct past_hold past; /* RELEASE: for the history, which cannot be undone */
};

struct multi {
	struct cell *c;
	const struct entry *e;
	struct step *steps; /* owned, one for each operation that ran */
	uint32_t step_count;
	uint64_t number; /* of the next numbered node */
	/* The cell's fields at the beginning. */
	struct revision revision;
	struct digest digest;
	struct dirty_savepoint dirty;
	uint32_t effect_count;
	uint32_t grants_made;
};

/* ---- guards -------------------------------------------------------------------------------- */

static bool is_guard(enum multi_kind kind)
{
	CHECK(kind >= MULTI_GUARD_EXISTS && kind <= MULTI_RELEASE);
	return kind <= MULTI_GUARD_TOKEN;
}

static bool is_held_by(const struct cell *c, const struct lock *l, const struct multi_op *op)
{
	const struct session_id session = {op->number};
	struct lock_user *user;

	if (op->handle.n != 0)
		return cell_holder(c, l->instance, session, op->handle) != NULL;
	user = lock_user_from(c, session, l->instance, op->handle);
	return user != NULL && user->instance == l->instance && user->session_holds > 0;
}

static bool guard_holds(const struct cell *c, const struct multi_op *op)
{
	const struct node *n = cell_node_at(c, op->path);

	if (op->kind == MULTI_GUARD_ABSENT)
		return n == NULL;
	if (n == NULL || (op->instance != 0 && op->instance != n->instance))
		return false;
	switch (op->kind) {
	case MULTI_GUARD_EXISTS:
		return true;
	case MULTI_GUARD_GENERATION:
		return n->contents_generation == op->number;
	case MULTI_GUARD_HOLDER:
		return n->lock != NULL && n->lock->holder_count > 0 && is_held_by(c, n->lock, op);
	case MULTI_GUARD_TOKEN:
		return n->lock != NULL && n->lock->mode != LOCK_FREE &&
		       n->lock->period.n == op->number;
	default:
		CHECK_UNREACHABLE("no guard");
	}
}

/* ---- operations ---------------------------------------------------------------------------- */

struct bytes numbered_path(struct bytes prefix, uint64_t number,
			   uint8_t ret_text[CELL_NUMBERED_PATH_BYTES])
{
	CHECK(prefix.size > 0 && prefix.size <= CELL_PATH_MAX_BYTES);
	memcpy(ret_text, prefix.data, prefix.size);
	for (size_t i = CELL_NUMBER_DIGITS; i > 0; i--, number /= 10)
		ret_text[prefix.size + i - 1] = (uint8_t)('0' + number % 10);
	return (struct bytes){ret_text, prefix.size + CELL_NUMBER_DIGITS};
}

static enum error do_create(struct multi *m, const struct multi_op *op, struct step *step)
{
	struct node_plan plan = {
		.path = op->path,
		.kind = op->node_kind,
		.contents = op->contents,
		.ephemeral = op->ephemeral,
	};
	uint8_t text[CELL_NUMBERED_PATH_BYTES];
	enum error error = plan.kind == NODE_ZNODE ? ERROR_MALFORMED : node_plan_check(&plan);

	if (error == ERROR_OK && op->numbered) {
		plan.path = numbered_path(op->path, m->number++, text);
		error = path_check(plan.path);
	}
	if (error != ERROR_OK)
		return error;
	if (node_at(m->c, plan.path) != NULL)
		return ERROR_EXISTS;
	error = node_parent_of(m->c, plan.path, &step->parent);
	if (error != ERROR_OK)
		return error;
	if (step->parent->node.znode != NULL)
		return ERROR_WRONG_KIND;
	step->node = node_make(m->c, step->parent, &plan);
	if (op->ephemeral)
		node_add_keeper(m->c, step->node, (struct keeper){.session = m->e->session});
	return ERROR_OK;
}

/* Finds the node of an operation other than CREATE. */
static enum error find_node(const struct multi *m, const struct multi_op *op,
			    struct node_entry **ret_node)
{
	struct node_entry *n = node_at(m->c, op->path);

	if (n == NULL)
		return ERROR_NOT_FOUND;
	if (op->instance != 0 && op->instance != n->node.instance)
		return ERROR_HANDLE_STALE;
	if (n->node.znode != NULL)
		return ERROR_WRONG_KIND;
	*ret_node = n;
	return ERROR_OK;
}

static enum error do_write(struct multi *m, const struct multi_op *op, struct step *step,
			   struct result *r)
{
	struct node *node = &step->node->node;
	const int64_t charge = space_charge(node);
	enum error error = node_writable(step->node, op->number, op->contents, r);

	if (error != ERROR_OK)
		return error;
	step->contents = node->contents;
	step->contents_generation = node->contents_generation;
	step->checksum = node->checksum;
	step->modified_unix_ms = node->modified_unix_ms;
	node->contents = BYTES_NONE;
	node_set_contents(m->c, step->node, op->contents);
	space_count_resize(m->c, node, charge);
	node->modified_unix_ms = m->c->meta.wall_unix_ms;
	return ERROR_OK;
}

/* Takes the node out of the tree, so that its name is free. It is destroyed at the end. */
static enum error do_delete(struct multi *m, const struct multi_op *op, struct step *step,
			    struct result *r)
{
	enum error error = node_deletable(m->c, step->node, m->e->session, op->number, r);

	if (error != ERROR_OK)
		return error;
	step->parent = node_parent(m->c, step->node);
	node_unlink(m->c, step->parent, step->node);
	return ERROR_OK;
}

static enum error do_acquire(struct multi *m, const struct multi_op *op, struct step *step,
			     struct result *r)
{
	struct node_entry *n = step->node;
	struct lock_request request = {
		.session = session_find(m->c, m->e->session),
		.handle = op->handle,
		.mode = op->mode,
		.lock_delay_ns = CELL_LOCK_DELAY_DEFAULT_NS,
	};
	const struct lock_holder *h;
	struct lock_entry *l;

	if (op->mode != LOCK_SHARED && op->mode != LOCK_EXCLUSIVE)
		return ERROR_MALFORMED;
	if (lock_user_find(m->c, m->e->session, n->node.instance, op->handle) != NULL)
		return ERROR_ALREADY_HELD;
	if (lock_must_wait(m->c, &n->node, op->mode))
		return ERROR_BUSY;
	step->lock_was_compact = lock_is_compact(&n->node);
	step->lock_made = n->node.lock == NULL;
	l = lock_ensure(m->c, n);
	step->lock = l->lock;
	h = lock_grant(m->c, n, &request);
	step->position = l->lock.holder_count - 1;
	step->holder = *h;
	if (r->grant.revision.n == 0)
		result_set_grant(r, &l->lock, h);
	return ERROR_OK;
}

static enum error do_release(struct multi *m, const struct multi_op *op, struct step *step,
			     struct result *r)
{
	struct node_entry *n = step->node;
	const struct lock_user *user = lock_user_find(m->c, m->e->session, n->node.instance,
						      op->handle);
	struct lock *lock = n->node.lock;

	(void)r;
	if (user == NULL || !user->holds)
		return ERROR_NOT_HELD;
	step->lock = *lock;
	step->position = lock_holder_position(lock, user->grant);
	step->holder = *lock_holder_at(lock, step->position);
	step->holder.owner = owned_copy(step->holder.owner);
	step->past = hold_describe(m->c, lock, &step->holder, NULL);
	lock_drop_holder(m->c, n, step->position, false, ERROR_OK);
	return ERROR_OK;
}

static enum error do_step(struct multi *m, const struct multi_op *op, struct step *step,
			  struct result *r)
{
	enum error error;

	step->kind = op->kind;
	if (op->kind == MULTI_CREATE)
		return do_create(m, op, step);
	error = find_node(m, op, &step->node);
	if (error != ERROR_OK)
		return error;
	switch (op->kind) {
	case MULTI_WRITE:
		return do_write(m, op, step, r);
	case MULTI_DELETE:
		return do_delete(m, op, step, r);
	case MULTI_ACQUIRE:
		return do_acquire(m, op, step, r);
	case MULTI_RELEASE:
		return do_release(m, op, step, r);
	default:
		CHECK_UNREACHABLE("no operation");
	}
}

/* ---- undoing ------------------------------------------------------------------------------- */

static void restore_lock_fields(struct lock *lock, const struct lock *before)
{
	lock->mode = before->mode;
	lock->generation = before->generation;
	lock->period = before->period;
}

static void undo_acquire(struct cell *c, const struct step *step)
{
	lock_drop_holder(c, step->node, step->position, false, ERROR_OK);
	restore_lock_fields(step->node->node.lock, &step->lock);
	if (step->lock_made)
		lock_destroy(c, step->node);
	else if (step->lock_was_compact)
		lock_compact(c, step->node);
}

static void undo_release(struct cell *c, const struct step *step)
{
	struct bytes owner = step->holder.owner;
	struct lock_entry *l = lock_of(step->node);
	struct lock_user *user = lock_user_add(c, session_find(c, step->holder.session), step->node,
					       step->holder.handle);

	lock_user_hold(c, user, step->holder.grant);
	lock_put_holder(l, step->position, &step->holder);
	digest_add(&c->digest, digest_of_holder(l->lock.instance, &step->holder));
	restore_lock_fields(&l->lock, &step->lock);
	owned_free(&owner);
}

static void undo_write(struct cell *c, const struct step *step)
{
	struct node *node = &step->node->node;
	const int64_t charge = space_charge(node);

	owned_free(&node->contents);
	node->contents = step->contents;
	space_count_resize(c, node, charge);
	node->contents_generation = step->contents_generation;
	node->checksum = step->checksum;
	node->modified_unix_ms = step->modified_unix_ms;
}

static void undo_step(struct cell *c, const struct step *step)
{
	switch (step->kind) {
	case MULTI_CREATE:
		node_unlink(c, step->parent, step->node);
		node_destroy(c, step->node);
		node_update_reapable(c, step->parent);
		break;
	case MULTI_WRITE:
		undo_write(c, step);
		break;
	case MULTI_DELETE:
		node_link(c, step->parent, step->node);
		node_update_reapable(c, step->parent);
		break;
	case MULTI_ACQUIRE:
		undo_acquire(c, step);
		break;
	case MULTI_RELEASE:
		undo_release(c, step);
		break;
	default:
		CHECK_UNREACHABLE("no operation");
	}
}

static void undo_all(struct multi *m)
{
	while (m->step_count > 0)
		undo_step(m->c, &m->steps[--m->step_count]);
	/* The revisions that it took are given again, so no row may be left that names them. */
	dirty_rollback(m->c, m->dirty);
	m->c->meta.revision = m->revision;
	m->c->effect_count = m->effect_count;
	m->c->grants_made = m->grants_made;
	CHECK(digest_equal(m->c->digest, m->digest));
}

/* ---- the end that is seen outside ---------------------------------------------------------- */

/* Returns whether the waiters of the step's lock lose their node in this multi. They must not be
 * granted the lock before that: they could never use it, and the history would name them. */
static bool waiters_lose_node(const struct multi *m, const struct step *step)
{
	if (m->c->meta.format < CELL_FORMAT_NO_LAST_GRANT)
		return false;
	for (const struct step *later = step + 1; later < m->steps + m->step_count; later++) {
		if (later->kind == MULTI_DELETE && later->node == step->node)
			return true;
	}
	return false;
}

/* Does what is seen outside, in the order of the operations. After a node's DELETE no step names
 * it. */
static void finish_step(const struct multi *m, struct step *step)
{
	struct cell *c = m->c;

	switch (step->kind) {
	case MULTI_CREATE:
		node_effect(c, EFFECT_NODE_CREATED, step->node);
		break;
	case MULTI_WRITE:
		owned_free(&step->contents);
		node_touch(c, step->node);
		node_written_effect(c, step->node);
		break;
	case MULTI_DELETE:
		node_finish_delete(c, step->node);
		break;
	case MULTI_RELEASE:
		history_add(c, &step->node->node, &step->past, HOLD_RELEASED);
		/* fall through */
	case MULTI_ACQUIRE:
		owned_free(&step->holder.owner);
		if (!waiters_lose_node(m, step))
			lock_settle(c, step->node);
		break;
	default:
		CHECK_UNREACHABLE("no operation");
	}
}

static bool is_sound(const struct entry *e)
{
	bool operations = false;

	if (e->multi.count == 0 || e->multi.count > MULTI_OPS_MAX || e->multi.ops == NULL)
		return false;
	for (uint32_t i = 0; i < e->multi.count; i++) {
		const struct multi_op *op = &e->multi.ops[i];
		enum multi_kind kind = op->kind;

		if (kind < MULTI_GUARD_EXISTS || kind > MULTI_RELEASE)
			return false;
		if (is_guard(kind) && operations)
			return false;
		if ((kind == MULTI_ACQUIRE || kind == MULTI_RELEASE || op->ephemeral) &&
		    e->session.n == 0)
			return false;
		if ((op->numbered || op->ephemeral) && kind != MULTI_CREATE)
			return false;
		operations = operations || !is_guard(kind);
	}
	return true;
}

/* Takes a revision for each numbered node, and returns the first one; 0: there is no such node. */
static uint64_t numbers_take(struct multi *m)
{
	uint64_t first = 0;

	for (uint32_t i = 0; i < m->e->multi.count; i++) {
		if (!m->e->multi.ops[i].numbered)
			continue;
		if (first == 0)
			first = m->c->meta.revision.n;
		else
			revision_advance(m->c);
	}
	return first;
}

/* Runs guards and operations; *ret_at is the index of the last one that was tried. */
static enum error run(struct multi *m, struct result *r, uint32_t *ret_at)
{
	enum error error = ERROR_OK;
	uint32_t i;

	for (i = 0; i < m->e->multi.count && error == ERROR_OK; i++) {
		const struct multi_op *op = &m->e->multi.ops[i];

		*ret_at = i;
		if (is_guard(op->kind)) {
			error = guard_holds(m->c, op) ? ERROR_OK : ERROR_GUARD_FAILED;
			continue;
		}
		error = do_step(m, op, &m->steps[m->step_count], r);
		if (error == ERROR_OK)
			m->step_count++;
	}
	return error;
}

/* Space is judged by the net growth of all operations. A refusal names the last one that can
 * cause growth. */
static uint32_t last_growing_op(const struct entry *e)
{
	uint32_t at = e->multi.count - 1;

	while (at > 0 &&
	       (e->multi.ops[at].kind == MULTI_DELETE || e->multi.ops[at].kind == MULTI_RELEASE))
		at--;
	return at;
}

enum error apply_multi(struct cell *c, const struct entry *e, struct result *r)
{
	struct multi m = {
		.c = c,
		.e = e,
		.revision = c->meta.revision,
		.digest = c->digest,
		.dirty = dirty_savepoint_now(c),
		.effect_count = c->effect_count,
		.grants_made = c->grants_made,
	};
	uint32_t at = 0;
	enum error error;

	if (!is_sound(e))
		return ERROR_MALFORMED;
	m.steps = mem_zalloc(e->multi.count * sizeof(m.steps[0]));
	r->instance = m.number = numbers_take(&m);
	space_record(c, e);
	error = run(&m, r, &at);
	if (error == ERROR_OK) {
		error = space_admit(c, e, 0);
		at = last_growing_op(e);
	}
	if (error == ERROR_OK) {
		for (uint32_t i = 0; i < m.step_count; i++)
			finish_step(&m, &m.steps[i]);
	} else {
		undo_all(&m);
		*r = (struct result){.generation = at};
	}
	free(m.steps);
	return error;
}
