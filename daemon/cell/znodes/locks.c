/*
 * The lock that shows operators who leads.
 *
 * ZooKeeper's lock recipes follow the rule of our own queue: the oldest numbered child leads, and
 * readers in a row lead together. So such a child also holds its parent's lock, or waits for it.
 * Its instance is the handle, and the token too: see hold() in lock.c. There is no lock-delay, and
 * no operation depends on this lock.
 */
#include "cell/znodes/znodes.h"
#include "cell/locks.h"

const struct node *cell_lock_joined(const struct cell *c, const struct entry *e)
{
	const struct node_entry *root = change_joins_lock(e) ? znode_root_find(c, e->change.root)
							     : NULL;
	struct bytes path;

	if (root == NULL)
		return NULL;
	path = e->change.ops[0].path;
	while (path.size > 1 && path.data[--path.size] != '/')
		continue;
	return znode_at(&root->node, path);
}

void znode_lock_join(struct cell *c, struct node_entry *parent, const struct node *n,
		     enum lock_mode mode)
{
	const struct lock *l = &lock_ensure(c, parent)->lock;
	struct lock_request request = {
		.session = session_find(c, n->keepers[0].session),
		.handle = {n->instance},
		.mode = mode,
	};

	/* The status page shows owners to everybody, and the history keeps them. */
	if (n->contents.size <= CELL_TEXT_MAX_BYTES && znode_text_is_plain(n->contents) &&
	    znode_rights_allow(n->znode->rights, BYTES_NONE, ZNODE_MAY_READ))
		request.owner = n->contents;
	if (l->waiter_count == 0 && lock_admits(l, mode))
		(void)lock_grant(c, parent, &request);
	else if (l->waiter_count < CELL_WAITERS_MAX)
		lock_enqueue(c, parent, &request);
	lock_settle(c, parent);
}

bool znode_lock_leave(struct cell *c, struct node_entry *parent, const struct node *n,
		      enum hold_end end, struct pending_drops *gaps)
{
	const struct lock *l = parent->node.lock;
	const struct lock_user *user;

	if (l == NULL || !n->ephemeral)
		return false;
	user = lock_user_find(c, n->keepers[0].session, parent->node.instance,
			      (struct handle_id){n->instance});
	if (user == NULL)
		return false;
	if (user->holds) {
		const uint32_t at = lock_holder_position(l, user->grant);
		struct past_hold hold = hold_describe(c, l, lock_holder_at(l, at), gaps);

		history_add(c, &parent->node, &hold, end);
		lock_drop_holder_later(c, parent, at, false, ERROR_OK, gaps);
	} else {
		lock_drop_waiter_later(c, parent, lock_waiter_position(l, user->ticket),
				       ERROR_CANCELLED, gaps);
	}
	return true;
}

void znode_lock_close_gaps(struct cell *c, struct node_entry *parent, struct pending_drops *gaps)
{
	if (gaps->count + gaps->holds == 0)
		return;
	lock_finish_drops(c, lock_of(parent), gaps);
	lock_settle(c, parent);
}
