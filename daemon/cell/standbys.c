#include "cell/standbys.h"
#include "cell/cell_internal.h"

#include <string.h>

#define LEADER_NAME "/leader"
#define LATCH_NAME "latch-"
#define SEQUENCE_DIGITS 10

bool cell_is_election(const struct cell *c, const struct node *n)
{
	uint8_t path[CELL_NUMBERED_PATH_BYTES + sizeof(LEADER_NAME)];
	const struct node *leader;

	if (n == NULL || n->kind != NODE_DIRECTORY || n->parent == 0 || n->lock == NULL ||
	    n->lock->mode != LOCK_EXCLUSIVE || n->lock->holder_count == 0 ||
	    n->path.size > CELL_NUMBERED_PATH_BYTES)
		return false;
	memcpy(path, n->path.data, n->path.size);
	memcpy(path + n->path.size, LEADER_NAME, sizeof(LEADER_NAME));
	leader = cell_node_at(c, (struct bytes){path, n->path.size + strlen(LEADER_NAME)});
	return leader != NULL && leader->ephemeral;
}

/* The handle by which a znode joins its parent's lock is the znode's instance. */
static bool is_latch(const struct cell *c, const struct lock *l, struct handle_id handle)
{
	const size_t name_bytes = sizeof(LATCH_NAME) - 1, end_bytes = name_bytes + SEQUENCE_DIGITS;
	const struct node *n = c->guest_count > 0 ? cell_node(c, handle.n) : NULL;

	return n != NULL && n->znode != NULL && n->ephemeral && n->parent == l->instance &&
	       n->path.size > end_bytes &&
	       memcmp(n->path.data + n->path.size - end_bytes, LATCH_NAME, name_bytes) == 0;
}

bool cell_waiter_is_passive(const struct cell *c, const struct lock *l, const struct lock_waiter *w)
{
	return w->probe || is_latch(c, l, w->handle) ||
	       cell_is_election(c, cell_node(c, l->instance));
}

uint32_t cell_standby_count(const struct cell *c, const struct node *n, uint32_t *steps)
{
	const struct lock *l = n->lock;

	if (l->waiter_count == 0 || cell_is_election(c, n))
		return l->waiter_count;
	for (uint32_t i = 0; i < l->waiter_count && i < STANDBYS_CHECKED_MAX; i++, ++*steps) {
		if (!lock_waiter_at(l, i)->probe && !is_latch(c, l, lock_waiter_at(l, i)->handle))
			return i;
	}
	return l->waiter_count;
}

bool cell_lock_has_leader(const struct cell *c, const struct node *n)
{
	return n->lock->holder_count > 0 &&
	       (cell_is_election(c, n) || is_latch(c, n->lock, n->lock->holders[0].handle));
}
