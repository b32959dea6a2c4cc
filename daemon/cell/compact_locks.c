/*
 * The compact form of an idle lock. Most locks of a large cell were taken once and are now free.
 * Only the generation and the last token of such a lock are not zero, so its node stores these two
 * numbers, and the lock has no memory of its own.
 *
 * A lock becomes compact when its row is saved or loaded, so a busy lock is not allocated again for
 * each acquire. Replicas save at different times: no result, row or digest may depend on the form.
 */
#include "cell/locks.h"

#include "base/check.h"

/* Every node with a compact lock points here. */
static const struct lock free_lock;

bool lock_is_compact(const struct node *n)
{
	return n->lock == &free_lock;
}

bool lock_is_idle(const struct lock *l)
{
	return l->mode == LOCK_FREE && l->holder_count == 0 && l->waiter_count == 0 &&
	       l->delay_ns == 0 && l->delay_began.n == 0 && l->delay_after == LOCK_FREE;
}

struct lock node_lock(const struct node *n)
{
	if (!lock_is_compact(n))
		return *n->lock;
	return (struct lock){.instance = n->instance,
			     .generation = n->compact_lock.generation,
			     .period = n->compact_lock.period};
}

const struct lock *lock_for_row(const struct cell *c, const struct node *n)
{
	if (!lock_is_compact(n)) {
		lock_close_gaps((struct lock_entry *)n->lock);
		return n->lock;
	}
	c->index->row_lock = node_lock(n);
	return &c->index->row_lock;
}

void lock_set_compact(struct node_entry *n, const struct lock *idle)
{
	n->node.compact_lock.generation = idle->generation;
	n->node.compact_lock.period = idle->period;
	node_set_lock(n, (struct lock *)(uintptr_t)&free_lock);
}

void lock_compact(struct cell *c, struct node_entry *n)
{
	struct lock_entry *l = lock_of(n);

	CHECK(lock_is_idle(&l->lock) && l->row.dirty_bytes == 0 && l->used == NULL);
	lock_set_compact(n, &l->lock);
	RB_REMOVE(lock_tree, &c->index->locks, l);
	lock_entry_free(l);
}
