/*
 * A restored cell grants no lock for a while. It does not know who acquired a lock after the
 * backup, so it treats every lock as if its holder had just failed: a request waits in the queue,
 * and a try is BUSY. This is not part of the Chubby paper.
 *
 * The wait is measured on the claim clock, so a new master continues it and never shortens it. Once
 * the time is over, each ENTRY_CLAIM_CLOCK opens a bounded number of locks, in the order of their
 * instances. Their grants are unfinished work.
 *
 * The lock of a znode only mirrors its children, so the master delays ephemeral znodes instead.
 */
#include "cell/cell_internal.h"
#include "cell/locks.h"
#include "cell/nodes.h"

#define OPENED_AT_ONCE 2048u

void cell_restore_wait_begin(struct cell *c, int64_t wait_ms)
{
	c->meta.restore_wait = (struct restore_wait){0};
	if (wait_ms > 0 && c->meta.format >= CELL_FORMAT_RESTORE_WAIT)
		c->meta.restore_wait.until_ms = c->meta.claim_clock_ms + wait_ms;
	meta_touch(c);
	digest_remember(c);
}

bool cell_restore_wait_bars(const struct cell *c, const struct node *n)
{
	const struct restore_wait *w = &c->meta.restore_wait;

	return w->until_ms != 0 &&
	       (n == NULL || (n->znode == NULL && n->instance >= w->open_below));
}

void restore_wait_continue(struct cell *c)
{
	struct restore_wait *w = &c->meta.restore_wait;
	struct lock_entry first = {.lock.instance = w->open_below}, *l;

	if (w->until_ms == 0 || c->meta.claim_clock_ms < w->until_ms)
		return;
	l = RB_NFIND(lock_tree, &c->index->locks, &first);
	for (uint32_t i = 0; l != NULL && i < OPENED_AT_ONCE; i++) {
		const uint64_t instance = l->lock.instance;

		w->open_below = instance + 1;
		if (l->lock.waiter_count > 0)
			unfinished_set(c, UNFINISHED_LOCK, instance,
				       lock_has_grants_left(c,
							    node_find_also_deleted(c, instance)));
		l = RB_NEXT(lock_tree, &c->index->locks, l);
	}
	if (l == NULL)
		*w = (struct restore_wait){0};
}
