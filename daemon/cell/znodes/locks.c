/*
 * The lock that shows operators who leads.
 *
 * ZooKeeper's lock recipes follow the rule of our own queue: the oldest numbered child leads, and
 * readers in a row lead together. So such a child also holds its parent's lock, or waits for it.
 * Its instance is the handle, and the token too: see hold() in lock.c. There is no lock-delay, and
 * no operation depends on this lock.
 */
#include "cell/znodes/znodes.h"

void znode_lock_join(struct cell *c, struct node_entry *parent, const struct node *n,
		     enum lock_mode mode)
{
	const struct lock *l = &lock_ensure(c, parent)->lock;
	struct lock_request request = {
		.session = session_find(c, n->keepers[0].session),
		.handle = {n->instance},
		.mode = mode,
	};

	if (n->contents.size <= CELL_TEXT_MAX_BYTES && znode_text_is_plain(n->contents))
		request.owner = n->contents;
	if (l->waiter_count == 0 && lock_admits(l, mode))
		(void)lock_grant(c, parent, &request);
	else if (l->waiter_count < CELL_WAITERS_MAX)
		lock_enqueue(c, parent, &request);
	lock_settle(c, parent);
}

void znode_lock_leave(struct cell *c, struct node_entry *parent, const struct node *n,
		      enum hold_end end)
{
	const struct lock *l = parent->node.lock;
	const struct lock_user *user = l == NULL ? NULL
						 : lock_user_find(c, n->keepers[0].session,
								  l->instance,
								  (struct handle_id){n->instance});

	if (user == NULL)
		return;
	if (user->holds) {
		const uint32_t at = lock_holder_position(l, user->grant);

		c->steps_left -= removal_steps(at, l->holder_count);
		history_note(c, parent, at, end);
		lock_drop_holder(c, parent, at, false, ERROR_OK);
	} else {
		const uint32_t at = lock_waiter_position(l, user->ticket);

		c->steps_left -= removal_steps(at, l->waiter_count);
		lock_drop_waiter(c, parent, at, ERROR_CANCELLED);
	}
	lock_settle(c, parent);
}
