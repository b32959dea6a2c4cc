/* Calls whose client is gone, and calls that are answered in batches because they are many. */
#include "master/master_internal.h"

/* One slot may end the waits of 100,000 calls, and has no time to visit them. So only the first
 * call of a ticket gets the outcome, and passes it on. */
static void pass_outcome_on(struct calls *calls, const struct open_call *c)
{
	if (c->state == CALL_DUE && c->next_held != NULL && c->next_held->state == CALL_HELD) {
		call_move(calls, c->next_held, CALL_DUE);
		c->next_held->outcome = c->outcome;
	}
}

static void due_remove(struct calls *calls, struct open_call *c)
{
	pass_outcome_on(calls, c);
	DL_DELETE2(calls->due, c, prev_held, next_held);
}

void master_call_gone(struct master *m, struct call_id call)
{
	struct open_call *c;

	HASH_FIND(by_call, m->calls.by_id, &call, sizeof(call), c);
	if (c == NULL)
		return;
	switch (call_is_due(m, c) ? CALL_DUE : c->state) {
	case CALL_PENDING:
		/* The request takes effect all the same; only no client waits for the answer. */
		HASH_DELETE(by_call, m->calls.by_id, c);
		stream_remove_call(m, c);
		c->call.n = 0;
		return;
	case CALL_HELD:
		if (c->kind == MESSAGE_CLAIM)
			claim_waiters_remove(m, c);
		else if (c->kind == MESSAGE_OFFER)
			line_call_remove(m, c);
		else
			lease_drop_held(m, lease_find(m, c->session), c);
		break;
	case CALL_WATCHING:
		watch_free(m, c->watch);
		break;
	case CALL_DUE:
		due_remove(&m->calls, c);
		break;
	case CALL_SEEKING:
		seeker_drop(m, c);
		return;
	case CALL_NEW:
	case CALL_STATE_END:
		CHECK_UNREACHABLE("a call without a place");
	}
	call_done(m, c);
}

void master_stream_closed(struct master *m, struct stream_id stream)
{
	struct stream *s = stream_find(&m->streams, stream);

	if (s == NULL || s->is_closed)
		return;
	s->is_closed = true;
	DL_APPEND2(m->streams.closed, s, prev_closed, next_closed);
	while (s->calls != NULL)
		master_call_gone(m, s->calls->call);
	(void)closed_stream_clear_some(m, s);
}

static void leave_mastership(struct master *m, struct open_call *c)
{
	timers_cancel(&m->timers, &c->timer);
	quota_call_done(c);
	c->outcome = ERROR_NOT_MASTER;
}

/* Takes a call out of all lists of the mastership, and queues it for its refusal. */
static void refuse_later(struct master *m, struct open_call *c)
{
	if (c->state == CALL_PENDING)
		HASH_DELETE(by_origin, m->calls.pending, c);
	if (c->state == CALL_WATCHING)
		watch_free(m, c->watch);
	call_move(&m->calls, c, CALL_DUE);
	c->may_get_lock = c->is_numbered = false;
	leave_mastership(m, c);
	if (c->call.n == 0) { /* no client waits for the answer */
		call_done(m, c);
		return;
	}
	DL_APPEND2(m->calls.due, c, prev_held, next_held);
}

void calls_refuse_begin(struct master *m)
{
	struct open_call *c, *next;

	for (c = m->calls.due; c != NULL; c = c->next_held)
		pass_outcome_on(&m->calls, c);
	HASH_ITER(by_origin, m->calls.pending, c, next)
		refuse_later(m, c);
	HASH_ITER(by_call, m->calls.by_id, c, next) {
		if (c->state == CALL_HELD || c->state == CALL_WATCHING)
			refuse_later(m, c);
		else if (c->state == CALL_DUE)
			leave_mastership(m, c);
	}
}

void calls_answer_due(struct master *m)
{
	for (uint32_t i = 0; i < MASTER_BATCH && m->calls.due != NULL; i++) {
		struct open_call *c = m->calls.due;

		due_remove(&m->calls, c);
		if (c->outcome == ERROR_NOT_MASTER)
			not_master(m, c->call, c->kind);
		else
			wait_answer_due(m, c);
		call_done(m, c);
	}
}
