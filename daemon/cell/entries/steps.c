/*
 * Estimates how many steps an entry will take, so that the master can keep a slot short.
 *
 * The estimate reads the state before the entries that are still under way. So it may be too low,
 * and only the `batch` of the entry bounds the steps that can be divided.
 */
#include "cell/entries/entries.h"

/* A path of this size has up to 16 components, each of which is looked up. */
#define PATH_BYTES_OF_A_STEP 32
#define LOOKUPS_OF_A_STEP 32
#define MARKS_OF_A_STEP 4
#define OUTER_SESSIONS_OF_A_STEP 64

static uint32_t at_most_a_batch(uint32_t count)
{
	return count < CELL_BATCH_MAX ? count : CELL_BATCH_MAX;
}

/* Adds the grants that follow if the lock gets free. */
static void add_grants(const struct lock *l, struct entry_steps *steps)
{
	uint32_t count = l->waiter_count > 0;

	while (count < l->waiter_count && steps->divisible + count < CELL_BATCH_MAX &&
	       l->waiters[0].mode == LOCK_SHARED && lock_waiter_at(l, count)->mode == LOCK_SHARED)
		count++;
	steps->divisible += count;
	steps->fixed += moving_steps(l->absent_count);
}

static void add_holder_leaves(const struct lock *l, uint32_t position, struct entry_steps *steps)
{
	steps->fixed += removal_steps(position, l->holder_count);
	if (l->holder_count == 1)
		add_grants(l, steps);
}

static void add_user_leaves(const struct lock_user *user, struct entry_steps *steps)
{
	const struct lock *l = user != NULL ? user->node->node.lock : NULL;

	if (l == NULL)
		return;
	if (user->holds)
		add_holder_leaves(l, lock_holder_position(l, user->grant), steps);
	else
		steps->fixed += removal_steps(lock_waiter_position(l, user->ticket),
					      l->waiter_count);
}

static void add_keepers_move(const struct node *n, struct entry_steps *steps)
{
	if (n != NULL)
		steps->fixed += moving_steps(n->keeper_count);
}

static void add_path(const struct node *n, struct entry_steps *steps)
{
	if (n != NULL)
		steps->fixed += (uint32_t)n->path.size / PATH_BYTES_OF_A_STEP;
}

static void add_deletion(const struct node *n, struct session_id session, struct entry_steps *steps)
{
	const struct lock *l = n != NULL ? n->lock : NULL;

	if (n != NULL)
		steps->divisible += at_most_a_batch(n->keeper_count);
	if (l == NULL)
		return;
	steps->divisible += at_most_a_batch(l->waiter_count);
	if (l->holder_count > 0 && l->holders[0].session.n == session.n)
		steps->fixed += l->holder_count;
}

/* The cell charges what this entry moves to its batch, but takes the first step in any case. */
static void add_session_end(const struct cell *c, struct session_id id, struct entry_steps *steps)
{
	struct lock_user *user = lock_user_from(c, id, 0, (struct handle_id){0});
	struct keep *k = keep_first(c, id);

	for (; user != NULL && steps->divisible + steps->fixed < CELL_BATCH_MAX;
	     user = lock_user_next(user)) {
		steps->divisible++;
		add_user_leaves(user, steps);
	}
	for (;
	     k != NULL && k->session.n == id.n && steps->divisible + steps->fixed < CELL_BATCH_MAX;
	     k = RB_NEXT(keep_tree, &c->index->keeps, k)) {
		const struct node *n = cell_node(c, k->instance);

		steps->divisible += n != NULL && n->znode != NULL ? znode_steps(n->path.size) : 1;
		add_keepers_move(n, steps);
	}
	steps->divisible += steps->fixed;
}

void steps_of_multi(const struct cell *c, const struct entry *e, struct entry_steps *steps)
{
	for (uint32_t i = 0; i < e->multi.count; i++) {
		const struct multi_op *op = &e->multi.ops[i];
		const uint32_t before = steps->fixed;

		if (op->kind == MULTI_RELEASE) {
			add_user_leaves(lock_user_find(c, e->session, op->instance, op->handle),
					steps);
			steps->fixed += steps->fixed - before; /* it may be undone */
		} else if (op->kind == MULTI_DELETE) {
			add_deletion(cell_node_at(c, op->path), e->session, steps);
		}
		steps->fixed += 1 + (uint32_t)op->path.size / PATH_BYTES_OF_A_STEP;
	}
}

void steps_of_prune(const struct cell *c, const struct entry *e, struct entry_steps *steps)
{
	steps->fixed += 2 * e->prune.count; /* a node and its lock */
	for (uint32_t i = 0; i < e->prune.count; i++)
		add_path(cell_node(c, e->prune.instances[i]), steps);
	steps->fixed += e->prune.znode_root != 0 ? ZNODE_PURGE_STEPS : 0;
}

void steps_of_change(const struct cell *c, const struct entry *e, struct entry_steps *steps)
{
	const struct node *root = cell_node(c, e->change.root);

	/* The operations are not known yet, so the entry gets a slot of its own. */
	if (e->change.part.is_last)
		steps->fixed += ZNODE_LARGE_OPS_MAX;
	if (change_ends_guest(e))
		add_session_end(c, e->session, steps);
	for (uint32_t i = 0; root != NULL && i < e->change.count; i++) {
		const struct znode_op *op = &e->change.ops[i];
		const struct node *n = op->kind == ZNODE_DELETE ? znode_at(root, op->path) : NULL;

		steps->fixed += znode_steps(root->path.size + op->path.size);
		if (n != NULL && n->znode != NULL && n->keeper_count > 0)
			add_user_leaves(lock_user_find(c, n->keepers[0].session, n->parent,
						       (struct handle_id){n->instance}),
					steps);
	}
}

static void add_revocation(const struct node *n, struct grant grant, struct entry_steps *steps)
{
	const uint32_t at = n != NULL && n->lock != NULL ? lock_holder_position(n->lock, grant)
							 : UINT32_MAX;

	if (at != UINT32_MAX)
		add_holder_leaves(n->lock, at, steps);
}

/* A claim that returns may be found behind all other absent waiters. */
static void add_absent_waiters(const struct node *n, struct entry_steps *steps)
{
	if (n != NULL && n->lock != NULL)
		steps->fixed += moving_steps(n->lock->absent_count);
}

void steps_of_claim(const struct cell *c, const struct entry *e, struct entry_steps *steps)
{
	const struct session *s = NULL;

	steps->fixed = (uint32_t)e->claim.path.size / PATH_BYTES_OF_A_STEP;
	if (e->kind == ENTRY_CLAIM_CLOCK)
		steps->divisible = at_most_a_batch(at_most_a_batch(e->claim.expire_count) *
							   CLAIM_END_STEPS +
						   e->claim.absent_count * CLAIM_END_STEPS);
	if (e->kind == ENTRY_CLAIM)
		add_absent_waiters(cell_node_at(c, e->claim.path), steps);
	if (e->kind == ENTRY_UNCLAIM)
		s = claim_named(c, cell_node_at(c, e->claim.path), &e->claim);
	if (s != NULL)
		add_user_leaves(lock_user_find(c, s->id, s->claim->instance, CLAIM_HANDLE), steps);
}

/* Each waiter that a search finds takes two of its steps, and leads to its outer sessions. */
static uint32_t search_steps(const struct cell *c)
{
	const uint32_t most = cell_meta(c)->format >= CELL_FORMAT_OUTER_LIMIT
				      ? CIRCLE_STEPS_MAX
				      : CIRCLE_STEPS_MAX / 2 * CELL_WITHIN_MAX;
	const uint32_t outer = c->index->inner_sessions < most ? c->index->inner_sessions : most;

	return CIRCLE_STEPS_MAX / LOOKUPS_OF_A_STEP + outer / OUTER_SESSIONS_OF_A_STEP;
}

void steps_of_session_end(const struct cell *c, const struct entry *e, struct entry_steps *steps)
{
	add_session_end(c, e->session, steps);
}

void steps_of_node_create(const struct cell *c, const struct entry *e, struct entry_steps *steps)
{
	steps->fixed = (uint32_t)e->node_create.path.size / PATH_BYTES_OF_A_STEP;
	if (e->node_create.ephemeral || !e->node_create.exclusive)
		add_keepers_move(cell_node_at(c, e->node_create.path), steps);
	if (e->node_create.acquire.refuse_deadlock)
		steps->fixed += search_steps(c);
}

void steps_of_node_delete(const struct cell *c, const struct entry *e, struct entry_steps *steps)
{
	const struct node *n = cell_node(c, e->node_delete.instance);

	add_path(n, steps);
	add_deletion(n, e->session, steps);
}

void steps_of_reap(const struct cell *c, const struct entry *e, struct entry_steps *steps)
{
	const struct node *n = cell_node(c, e->keep.instance);

	add_path(n, steps);
	add_deletion(n, e->session, steps);
}

void steps_of_node_write(const struct cell *c, const struct entry *e, struct entry_steps *steps)
{
	add_path(cell_node(c, e->node_write.instance), steps);
}

void steps_of_keep(const struct cell *c, const struct entry *e, struct entry_steps *steps)
{
	add_keepers_move(cell_node(c, e->keep.instance), steps);
}

void steps_of_close(const struct cell *c, const struct entry *e, struct entry_steps *steps)
{
	if (e->keep.reaps)
		add_path(cell_node(c, e->keep.instance), steps);
	add_user_leaves(lock_user_find(c, e->session, e->keep.instance, e->keep.handle), steps);
	steps_of_keep(c, e, steps);
}

void steps_of_acquire(const struct cell *c, const struct entry *e, struct entry_steps *steps)
{
	if (e->acquire.refuse_deadlock && !e->acquire.probe)
		steps->fixed = search_steps(c);
}

void steps_of_release(const struct cell *c, const struct entry *e, struct entry_steps *steps)
{
	add_user_leaves(lock_user_find(c, e->session, e->release.instance, e->release.handle),
			steps);
}

void steps_of_cancel(const struct cell *c, const struct entry *e, struct entry_steps *steps)
{
	add_user_leaves(lock_user_find(c, e->session, e->cancel.instance, e->cancel.handle), steps);
}

void steps_of_lock_delay_end(const struct cell *c, const struct entry *e, struct entry_steps *steps)
{
	const struct node *n = cell_node(c, e->lock_delay_end.instance);

	if (n != NULL && n->lock != NULL)
		add_grants(n->lock, steps);
}

void steps_of_revoke(const struct cell *c, const struct entry *e, struct entry_steps *steps)
{
	add_revocation(cell_node(c, e->revoke.instance), e->revoke.grant, steps);
}

void steps_of_session_mark(const struct cell *c, const struct entry *e, struct entry_steps *steps)
{
	(void)c;
	steps->fixed = e->session_mark.count / MARKS_OF_A_STEP;
}

void steps_of_history_limits(const struct cell *c, const struct entry *e, struct entry_steps *steps)
{
	(void)c;
	(void)e;
	steps->fixed = CELL_BATCH_MAX;
}

/* The entry moves the table of quotas. */
void steps_of_quota(const struct cell *c, const struct entry *e, struct entry_steps *steps)
{
	(void)c;
	(void)e;
	steps->fixed = 8;
}

void steps_of_continue(const struct cell *c, const struct entry *e, struct entry_steps *steps)
{
	(void)c;
	(void)e;
	steps->divisible = CELL_BATCH_MAX;
}
