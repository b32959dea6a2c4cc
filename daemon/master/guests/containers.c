/*
 * Deletes containers that have lost their last child. As in ZooKeeper, that happens once a minute
 * and not at once, since the next client of a recipe would only have to make the container again.
 * A cell without empty containers has no timer for them.
 */
#include "master/master_internal.h"

#define BATCHES_APART_NS (10 * NS_PER_MS)

void containers_check(struct master *m)
{
	if (m->guests.sweep.position != 0 || cell_empty_container_after(m->cell, 0) == NULL)
		return;
	m->guests.swept_until = 0;
	timers_set(&m->timers, &m->guests.sweep,
		   m->session_now_ns + MASTER_CONTAINERS_EVERY_NS - MASTER_MARK_EVERY_NS);
}

void containers_sweep(struct master *m, const struct moment *at)
{
	for (uint32_t i = 0; i < MASTER_BATCH && m->reaping < MASTER_REAPING_MAX; i++) {
		const struct node *n = cell_empty_container_after(m->cell, m->guests.swept_until);

		if (n == NULL)
			return;
		m->guests.swept_until = n->instance;
		m->reaping++;
		propose(m, at,
			&(struct entry){.kind = ENTRY_NODE_REAP, .keep.instance = n->instance});
	}
	timers_set(&m->timers, &m->guests.sweep, m->session_now_ns + BATCHES_APART_NS);
}
