/*
 * Decides which change is sent next, so that changes take effect in the order in which the
 * application made them (test/model/order.c). A Close counts as a change, since it may release the
 * lock that protects earlier writes.
 *
 * Each change names the one before it. So when the master refuses a change for now, it refuses the
 * later ones too. The session waits until all have come back, and sends them again in their order.
 *
 * Only calls that undo something pass other changes, which may be waiting for them. They give back
 * what no caller knows of.
 */
#include "session/calls.h"

bool request_is_change(const struct request *r)
{
	return request_is_numbered(r) || r->kind == MESSAGE_CLOSE;
}

static bool has_change(const struct call_list *l)
{
	for (const struct call *c = l->head; c != NULL; c = c->next) {
		if (request_is_change(&c->request))
			return true;
	}
	return false;
}

static bool needs_number(const struct call *c)
{
	return c->request.number == 0 && c->request.kind != MESSAGE_CLOSE;
}

struct call *order_next(struct session *s)
{
	struct call *c = s->changes.head;

	if (s->restarts && (has_change(&s->sent) || has_change(&s->later)))
		return NULL;
	s->restarts = false;
	/* A change that was sent before waits for nothing: its number may keep the window shut. */
	if (c == NULL || c->position == 0) {
		if (s->undos.head != NULL)
			c = s->undos.head;
		if (c == NULL || waits_for_undo(s, c))
			return NULL;
	}
	return needs_number(c) && s->next_number >= s->lowest_number + SESSION_WINDOW ? NULL : c;
}

void order_send(struct session *s, struct call *c)
{
	if (c->position == 0)
		c->position = ++s->last_position;
	if (needs_number(c))
		c->request.number = s->next_number++;
	c->request.after = s->last_sent >= s->lowest_number ? s->last_sent : 0;
	if (c->request.number != 0)
		s->last_sent = c->request.number;
}

static bool has_earlier_acquire(const struct call_list *l, const struct call *close)
{
	for (const struct call *c = l->head; c != NULL; c = c->next) {
		if (c->position == 0 && c->state == CALL_QUEUED)
			break; /* the rest was never sent */
		if ((c->request.kind == MESSAGE_ACQUIRE || c->request.kind == MESSAGE_MULTI) &&
		    c->position < close->position)
			return true;
	}
	return false;
}

bool order_close_was_early(const struct session *s, const struct call *close)
{
	return has_earlier_acquire(&s->changes, close) || has_earlier_acquire(&s->later, close);
}

void order_restart(struct session *s)
{
	s->restarts = true;
	s->last_sent = 0;
}
