/*
 * Open calls. A pending call waits for its proposal and is found by the proposal's number; a held
 * call waits for an event. Both are found by call id as long as their client is there.
 */
#include "master/master_internal.h"

void call_move(struct calls *calls, struct open_call *c, enum call_state to)
{
	static const bool allowed[CALL_STATE_END][CALL_STATE_END] = {
		[CALL_NEW] = {[CALL_PENDING] = true,
			      [CALL_HELD] = true,
			      [CALL_WATCHING] = true,
			      [CALL_SEEKING] = true},
		[CALL_PENDING] = {[CALL_HELD] = true, [CALL_DUE] = true},
		[CALL_HELD] = {[CALL_DUE] = true},
		[CALL_WATCHING] = {[CALL_DUE] = true},
	};

	CHECK(allowed[c->state][to]);
	calls->watching_count += to == CALL_WATCHING;
	calls->watching_count -= c->state == CALL_WATCHING;
	c->state = to;
}

static struct open_call *call_register(struct master *m, const struct inbound *in)
{
	struct open_call *c = mem_zalloc(sizeof(*c));

	c->call = in->call;
	c->stream = in->stream;
	c->kind = in->r->kind;
	c->method = in->method;
	c->session = in->r->session;
	c->received_ns = in->received_ns;
	c->timer.owner = c;
	if (in->handle != NULL) {
		c->handle = (struct handle_id){in->handle->number};
		c->instance = in->handle->instance;
	}
	m->calls.count++;
	HASH_ADD(by_call, m->calls.by_id, call, sizeof(c->call), c);
	stream_add_call(&m->streams, c);
	return c;
}

struct open_call *call_pend(struct master *m, const struct inbound *in, uint64_t origin_number)
{
	struct open_call *c = call_register(m, in);

	call_move(&m->calls, c, CALL_PENDING);
	c->origin_number = origin_number;
	c->subject = audit_subject(m, in);
	c->is_numbered = in->lease != NULL && in->r->number != 0;
	if (c->is_numbered) {
		c->may_repeat = order_may_repeat(&in->lease->order, in->r->number);
		order_entry_begins(&in->lease->order, in->r->number);
	}
	quota_call(c, in->lease != NULL ? in->lease->quota : NULL, QUOTA_PENDING);
	HASH_ADD(by_origin, m->calls.pending, origin_number, sizeof(c->origin_number), c);
	return c;
}

void call_pend_again(struct calls *calls, struct open_call *c, uint64_t origin_number)
{
	HASH_DELETE(by_origin, calls->pending, c);
	c->origin_number = origin_number;
	HASH_ADD(by_origin, calls->pending, origin_number, sizeof(c->origin_number), c);
}

struct open_call *call_hold(struct master *m, const struct inbound *in, enum call_state state)
{
	struct open_call *c = call_register(m, in);

	call_move(&m->calls, c, state);
	return c;
}

void call_hold_after_entry(struct calls *calls, struct open_call *c)
{
	struct quota *q = c->quota;

	HASH_DELETE(by_origin, calls->pending, c);
	call_move(calls, c, CALL_HELD);
	quota_call_done(c);
	quota_call(c, q, QUOTA_HELD);
}

struct open_call *call_pending(struct calls *calls, uint64_t origin_number)
{
	struct open_call *c;

	HASH_FIND(by_origin, calls->pending, &origin_number, sizeof(origin_number), c);
	return c;
}

void call_may_get_lock(struct lease *l, struct open_call *c)
{
	c->may_get_lock = true;
	DL_APPEND2(l->acquiring, c, prev_held, next_held);
}

void call_done(struct master *m, struct open_call *c)
{
	/* There is none if its session has ended. */
	struct lease *l = c->may_get_lock || c->is_numbered ? lease_find(m, c->session) : NULL;

	if (l != NULL && c->may_get_lock)
		DL_DELETE2(l->acquiring, c, prev_held, next_held);
	if (l != NULL && c->is_numbered)
		order_entry_ends(&l->order);
	m->calls.watching_count -= c->state == CALL_WATCHING;
	if (c->call.n != 0)
		HASH_DELETE(by_call, m->calls.by_id, c);
	if (c->state == CALL_PENDING)
		HASH_DELETE(by_origin, m->calls.pending, c);
	stream_remove_call(m, c);
	timers_cancel(c->state == CALL_SEEKING ? &m->find_timers : &m->timers, &c->timer);
	CHECK(m->calls.count > 0);
	m->calls.count--;
	if (c->kind == MESSAGE_MULTI)
		free(c->multi.acquired);
	if (c->kind == MESSAGE_REVOKE_LOCK)
		free(c->revoking);
	if (c->kind == MESSAGE_OFFER)
		free(c->line_waiter);
	free(c->subject);
	quota_call_done(c);
	free(c);
}

void waits_answer_later(struct calls *calls, struct lease *l, struct open_call *first,
			enum error outcome)
{
	HASH_DELETE(by_origin, l->waits, first);
	call_move(calls, first, CALL_DUE);
	first->outcome = outcome;
	DL_CONCAT2(calls->due, first, prev_held, next_held);
}
