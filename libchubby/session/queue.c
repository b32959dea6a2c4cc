/*
 * Keeps the place of each call: its list, its timer, the keys by which it is found, and its number.
 * Every operation takes as long with a hundred thousand calls as with one.
 */
#include "session/calls.h"
#include "session/ephemeral.h"

#include <string.h>

/* ---- numbers -------------------------------------------------------------------------------- */

static void number_done(struct session *s, struct call *c)
{
	uint64_t number = c->request.number;

	if (number == 0)
		return;
	c->request.number = 0;
	CHECK(number >= s->lowest_number && number < s->lowest_number + SESSION_WINDOW);
	s->answered |= UINT64_C(1) << (number - s->lowest_number);
	while ((s->answered & 1) != 0) {
		s->answered >>= 1;
		s->lowest_number++;
	}
}

void numbers_forget(struct session *s)
{
	for (struct call *c = s->calls; c != NULL; c = c->hh.next)
		c->request.number = 0;
	s->next_number = s->lowest_number = 1;
	s->answered = 0;
}

/* ---- lists ---------------------------------------------------------------------------------- */

/* An Extend with an impossible token only ends a wait, and an HTTP gateway may send thousands. */
static bool extends_claim(const struct call *c)
{
	return c->request.kind == MESSAGE_EXTEND &&
	       c->request.claim.fencing_token != WIRE_CLAIM_LEAVE_TOKEN;
}

static struct call_list *list_of(struct session *s, const struct call *c)
{
	switch (c->state) {
	case CALL_QUEUED:
		if (!request_is_change(&c->request))
			return extends_claim(c) ? &s->extensions : &s->looks;
		return c->undoes && c->position == 0 ? &s->undos : &s->changes;
	case CALL_LATER:
		return &s->later;
	case CALL_SENT:
		return &s->sent;
	case CALL_HELD:
		return &s->held;
	case CALL_WAITING:
	case CALL_CANCELLING:
		break;
	}
	return c->unasked ? &s->unasked : &s->waiting;
}

/* `next` is the call before which it is to stand; NULL: at the end. */
static void list_insert(struct call_list *l, struct call *c, struct call *next)
{
	c->previous = next != NULL ? next->previous : l->tail;
	c->next = next;
	if (c->previous != NULL)
		c->previous->next = c;
	else
		l->head = c;
	if (c->next != NULL)
		c->next->previous = c;
	else
		l->tail = c;
	l->count++;
}

static void list_remove(struct call_list *l, struct call *c)
{
	if (c->previous != NULL)
		c->previous->next = c->next;
	else
		l->head = c->next;
	if (c->next != NULL)
		c->next->previous = c->previous;
	else
		l->tail = c->previous;
	c->previous = c->next = NULL;
	l->count--;
}

/* The leases of a gateway's clients depend on this call, so it is sent before all other reads. */
static bool is_urgent(const struct call *c)
{
	return c->request.kind == MESSAGE_RENEW;
}

/* Queues a call that was sent before. It goes before those that were not, of which there may be
 * very many, and a change goes behind earlier changes. */
static void list_insert_again(struct call_list *l, struct call *c)
{
	struct call *next = l->head;

	if (next != NULL && is_urgent(next))
		next = next->next;
	while (next != NULL && next->position != 0 && next->position < c->position)
		next = next->next;
	list_insert(l, c, next);
}

void call_place(struct session *s, struct call *c, enum call_state state)
{
	bool was_sent = c->sent_count > 0 || c->position != 0;

	list_remove(list_of(s, c), c);
	c->state = state;
	if (state == CALL_WAITING)
		number_done(s, c); /* the answer gave it a place in the queue */
	if (state == CALL_QUEUED && was_sent)
		list_insert_again(list_of(s, c), c);
	else
		list_insert(list_of(s, c), c, NULL);
}

void call_undoes_first(struct session *s, struct call *c)
{
	list_remove(list_of(s, c), c);
	call_undoes(s, c);
	list_insert(list_of(s, c), c, NULL);
}

void call_unasked_set(struct session *s, struct call *c, bool unasked)
{
	list_remove(list_of(s, c), c);
	c->unasked = unasked;
	list_insert(list_of(s, c), c, NULL);
}

void call_only_looks(struct session *s, struct call *c)
{
	CHECK(c->request.kind == MESSAGE_OPEN);
	list_remove(list_of(s, c), c);
	number_done(s, c);
	c->request.open.create = WIRE_CREATE_NEVER;
	c->request.after = c->position = 0;
	c->seeks = true;
	c->state = CALL_QUEUED;
	list_insert_again(list_of(s, c), c);
}

void call_queue_as_new(struct session *s, struct call *c)
{
	number_done(s, c);
	c->sent_count = 0;
	c->position = 0;
	call_place(s, c, CALL_QUEUED);
}

/* ---- time ----------------------------------------------------------------------------------- */

static void timer_set(struct session *s, struct call *c)
{
	const bool wakes = c->state == CALL_LATER || (c->state == CALL_HELD && c->claim.was_sent);
	int64_t at_ns = wakes ? time_earlier(c->not_before_ns, c->deadline_ns) : c->deadline_ns;

	if (at_ns == TIME_NEVER)
		timers_cancel(&s->timers, &c->timer);
	else
		timers_set(&s->timers, &c->timer, at_ns);
}

void call_deadline_set(struct session *s, struct call *c, int64_t deadline_ns)
{
	c->deadline_ns = deadline_ns;
	timer_set(s, c);
}

void call_queue(struct session *s, struct call *c, int64_t not_before_ns)
{
	c->not_before_ns = not_before_ns;
	call_place(s, c, not_before_ns > s->now_ns ? CALL_LATER : CALL_QUEUED);
	timer_set(s, c);
}

/* ---- found by ------------------------------------------------------------------------------- */

struct call *call_find(const struct session *s, uint64_t id)
{
	struct call *c;

	HASH_FIND(hh, s->calls, &id, sizeof(id), c);
	return c;
}

void call_ticket_set(struct session *s, struct call *c, uint64_t ticket)
{
	if (c->ticket != 0) {
		HASH_DELETE(hh_ticket, s->tickets, c);
		undo_claim_remove(s, c);
	}
	c->ticket = ticket;
	if (ticket != 0) {
		HASH_ADD(hh_ticket, s->tickets, ticket, sizeof(c->ticket), c);
		undo_claim_add(s, c);
	}
}

void call_wait_set(struct session *s, struct call *c, uint64_t wait_id)
{
	if (c->wait_id != 0)
		HASH_DELETE(hh_wait, s->waits, c);
	c->wait_id = wait_id;
	if (wait_id != 0)
		HASH_ADD(hh_wait, s->waits, wait_id, sizeof(c->wait_id), c);
}

/* ---- life ----------------------------------------------------------------------------------- */

struct call *call_new(struct session *s, const struct request *r, uint64_t handle_number)
{
	struct call *c = mem_zalloc(sizeof(*c));

	CHECK(r->handle.size <= sizeof(c->handle_copy));
	c->id = ++s->last_id;
	c->request = *r;
	c->request.number = 0;
	if (r->handle.size > 0)
		memcpy(c->handle_copy, r->handle.data, r->handle.size);
	c->request.handle.data = c->handle_copy;
	c->handle_number = handle_number;
	c->deadline_ns = TIME_NEVER;
	c->timer.owner = c;
	c->state = CALL_QUEUED;
	list_insert(list_of(s, c), c, is_urgent(c) ? list_of(s, c)->head : NULL);
	HASH_ADD(hh, s->calls, id, sizeof(c->id), c);
	return c;
}

/* Frees the call once the actions that may point into it are done. */
void call_free(struct session *s, struct call *c)
{
	list_remove(list_of(s, c), c);
	timers_cancel(&s->timers, &c->timer);
	call_ticket_set(s, c, 0);
	call_wait_set(s, c, 0);
	if (c->seeks && c->request.kind == MESSAGE_CANCEL)
		undo_claim_remove(s, c);
	HASH_DEL(s->calls, c);
	number_done(s, c);
	undo_forget(s, c);
	multi_again_over(s, c);
	multi_forget(c);
	if (c->ephemeral != NULL)
		ephemeral_end(s, c);
	GROW(s->gone, s->gone_count, s->gone_capacity);
	s->gone[s->gone_count++] = c;
}
