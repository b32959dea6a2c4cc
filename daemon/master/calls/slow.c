/*
 * Slow changes, measured from their request to their answer. Waiting for a lock is no change: only
 * the time until the cell recorded the request counts.
 */
#include "master/master_internal.h"

void slow_check(struct master *m, const struct moment *at, const struct open_call *c)
{
	int64_t took_ns = at->now_ns - c->received_ns;
	const struct node *n = c->instance != 0 ? cell_node(m->cell, c->instance) : NULL;
	struct master_slow *s = &m->slow;
	size_t size;

	if (m->slow_ns == 0 || took_ns < m->slow_ns)
		return;
	s->count++;
	if (took_ns <= s->answered_ns - s->received_ns)
		return;
	s->action = message_kind_name(c->kind);
	s->session = c->session;
	s->received_ns = c->received_ns;
	s->answered_ns = at->now_ns;
	s->waited_ns = c->waited_ns;
	s->was_paced = c->was_paced;
	size = n != NULL && n->path.size < sizeof(s->path) ? n->path.size : 0;
	if (size > 0)
		memcpy(s->path, n->path.data, size);
	s->path[size] = '\0';
}

bool master_slow_take(struct master *m, int64_t slow_ns, struct master_slow *ret_slowest)
{
	m->slow_ns = slow_ns;
	if (m->slow.count == 0)
		return false;
	*ret_slowest = m->slow;
	m->slow = (struct master_slow){0};
	return true;
}
