/*
 * Waits for locks (Chubby section 2.4; docs/design.md, 4). The cell answers an acquire at once,
 * with a grant or with a place in its queue. The grant is pushed later, or the client asks for it
 * on a new link. When the application ends a wait, the client ends it at the cell too.
 *
 * A grant that arrives in jeopardy may have ended long ago. So the client does not rely on it, and
 * asks again when the session is safe.
 */
#include "session/calls.h"
#include "session/ephemeral.h"
#include "session/search.h"

static bool waits_for_master(const struct call *c)
{
	return c->request.acquire.try_only || c->ticket == 0;
}

/* The error of an acquire that took too long. The lock is known to be busy only if the cell has
 * queued the request. */
static enum error late_error(const struct call *c)
{
	return waits_for_master(c) ? ERROR_UNAVAILABLE : ERROR_DEADLINE_EXCEEDED;
}

static const char *late_text(const struct call *c)
{
	return waits_for_master(c) ? "no master answered in time"
				   : "the lock was not granted in time";
}

static void waiting_begin(struct session *s, struct call *c, uint64_t ticket)
{
	if (c->state == CALL_SENT)
		call_place(s, c, CALL_WAITING);
	if (ticket != 0)
		call_ticket_set(s, c, ticket);
}

static void granted(struct session *s, struct call *c, const struct wire_grant *grant)
{
	struct reply r = {.kind = MESSAGE_ACQUIRE};

	if (s->state != SESSION_SAFE) {
		waiting_begin(s, c, 0);
		call_wait_set(s, c, 0);
		return;
	}
	if (c->ephemeral != NULL) {
		ephemeral_granted(s, c, grant);
		return;
	}
	if (c->abandoned) {
		call_give_back(s, c->request.handle, c->handle_number, grant);
		call_free(s, c);
		return;
	}
	claim_told(s, c->request.handle, grant);
	r.acquire.grant = *grant;
	/* A request that was sent again gets its grant even if that was revoked since. */
	if (s->lost_grant != 0 && s->lost_grant == grant->revision &&
	    s->lost_handle_number == c->handle_number)
		r.acquire.grant = (struct wire_grant){.present = true};
	call_complete(s, c, &r);
}

/* Duration of a Wait that only asks whether the grant came while there was no link. If it did
 * not come, it will be pushed on the new link. */
#define GLANCE_NS NS_PER_MS

static bool only_glances(const struct session *s)
{
	return s->waiting.count + s->unasked.count > SESSION_ASKED_MAX;
}

static void wait_ask(struct session *s, struct call *c)
{
	struct request r = {.kind = MESSAGE_WAIT, .handle = c->request.handle};

	session_header(s, &r);
	r.wait.ticket = c->ticket;
	r.wait.wait_ns = only_glances(s) ? GLANCE_NS : 0;
	call_wait_set(s, c, ++s->last_id);
	link_send(s, c->wait_id, &r);
}

static void waits_go_on(struct session *s)
{
	while (s->unasked.head != NULL && s->link_state == LINK_LIVE &&
	       HASH_CNT(hh_wait, s->waits) < SESSION_ASKED_MAX) {
		struct call *c = s->unasked.head;

		call_unasked_set(s, c, false);
		wait_ask(s, c);
	}
}

void waits_ask(struct session *s)
{
	s->waits_refused = false;
	while (s->waits != NULL)
		call_wait_set(s, s->waits, 0);
	while (s->waiting.head != NULL)
		call_unasked_set(s, s->waiting.head, true);
	waits_go_on(s);
}

static void cancel_begin(struct session *s, struct call *c)
{
	struct call *cancel = call_follow_up(s, c->request.handle, c->handle_number,
					     MESSAGE_CANCEL);

	cancel->request.cancel.ticket = c->ticket;
	cancel->acquire_id = c->id;
	call_undoes(s, c);
	call_place(s, c, CALL_CANCELLING);
}

void acquire_answered(struct session *s, struct call *c, const struct reply *r)
{
	if (r->error != ERROR_OK) {
		call_complete(s, c, r);
		return;
	}
	if (r->acquire.grant.present) {
		granted(s, c, &r->acquire.grant);
		return;
	}
	waiting_begin(s, c, r->acquire.ticket);
	if (c->abandoned) {
		cancel_begin(s, c);
		return;
	}
	if (c->wait_until_ns != 0)
		call_deadline_set(s, c, c->wait_until_ns);
	/* The answer to a repetition may be older than the grant: its push was lost. */
	if (c->sent_count > 1)
		wait_ask(s, c);
}

void acquire_abandon(struct session *s, struct call *c, enum error e, const char *text)
{
	struct reply r = {.kind = MESSAGE_ACQUIRE, .error = e, .message = bytes_of_text(text)};

	if (c->state == CALL_QUEUED && c->sent_count == 0) {
		call_fail(s, c, e, text);
		return;
	}
	caller_told(s, c, &r);
	call_undoes(s, c);
	c->request.guard_sequencer = BYTES_NONE; /* the caller owned its memory */
	c->abandoned = true;
	call_deadline_set(s, c, TIME_NEVER);
	if (c->state == CALL_WAITING)
		cancel_begin(s, c);
}

void acquire_deadline(struct session *s, struct call *c)
{
	if (c->state == CALL_QUEUED && c->sent_count == 0) {
		/* Without a first session, a wrong address or certificate is the likely cause. */
		call_fail(s, c, ERROR_UNAVAILABLE,
			  !s->connected && s->trials.trouble[0] != '\0'
				  ? s->trials.trouble
				  : "no master could be reached in time");
	} else if (c->state == CALL_WAITING) {
		cancel_begin(s, c);
		call_deadline_set(s, c, s->now_ns + SESSION_CANCEL_PATIENCE_NS);
	} else {
		acquire_abandon(s, c, late_error(c), late_text(c));
	}
}

/* Takes the answer to the Cancel of an acquire, which brings the grant if that was faster. */
void cancel_answered(struct session *s, struct call *c, const struct reply *r)
{
	struct call *acquire = call_find(s, c->acquire_id);

	if (c->seeks) {
		seek_answered(s, c, r);
		return;
	}
	call_complete(s, c, r);
	if (acquire == NULL)
		return; /* the push was faster, and the acquire is over */
	if (r->error == ERROR_OK && r->wait.grant.present)
		granted(s, acquire, &r->wait.grant);
	else if (r->error == ERROR_OK || r->error == ERROR_NOT_HELD)
		call_fail(s, acquire, late_error(acquire), late_text(acquire));
	else
		call_complete(s, acquire, r);
}

static void wait_over(struct session *s, struct call *c, const struct wire_grant *grant,
		      const struct reply *r)
{
	struct reply out = {.kind = MESSAGE_ACQUIRE, .message = r->message};

	if (grant->present && r->error == ERROR_OK) {
		granted(s, c, grant);
		return;
	}
	out.error = r->error == ERROR_OK ? ERROR_CANCELLED : r->error;
	/* The client gave up the place in the queue because of the deadline. */
	if (c->state == CALL_CANCELLING && out.error == ERROR_CANCELLED) {
		call_fail(s, c, late_error(c), late_text(c));
		return;
	}
	call_complete(s, c, &out);
}

void wait_ended(struct session *s, const struct reply *push)
{
	struct call *c;

	HASH_FIND(hh_ticket, s->tickets, &push->wait_ended.ticket, sizeof(c->ticket), c);
	if (c == NULL || c->handle_number != push->wait_ended.handle_number.n)
		return;
	/* The end of the session is announced next, with its cause, and ends the call. So the
	 * caller finds the session expired. */
	if (push->error == ERROR_SESSION_EXPIRED)
		return;
	/* On a new link a grant may overtake the events of changes before it. Then the client asks
	 * for the grant, behind its watches; a link that is not live yet does so for all waits. A
	 * wait that is being cancelled gets the grant with the answer to its Cancel. */
	if (push->error != ERROR_OK || !watches_are_asked(s))
		wait_over(s, c, &push->wait_ended.grant, push);
	else if (c->state == CALL_WAITING && s->link_state == LINK_LIVE && !c->unasked)
		wait_ask(s, c);
}

/* The handle may not use the node any more. But it still has its place in the queue, or already
 * the lock. */
static void wait_denied(struct session *s, struct call *c, const struct reply *r)
{
	const struct reply out = {.kind = MESSAGE_ACQUIRE,
				  .error = r->error,
				  .message = r->message};

	caller_told(s, c, &out);
	acquire_abandon(s, c, r->error, "");
}

static void wait_answer(struct session *s, struct call *c, const struct reply *r)
{
	switch (r->error) {
	case ERROR_NOT_MASTER:
		link_failed(s);
		find_hint(s, r->master_address);
		return;
	case ERROR_EPOCH_CHANGED:
		link_epoch_told(s, r->epoch);
		wait_ask(s, c);
		return;
	case ERROR_SESSION_EXPIRED:
		session_expire(s, ERROR_SESSION_EXPIRED, r->message);
		return;
	case ERROR_DEADLINE_EXCEEDED: /* held for its longest time: ask again */
		if (!only_glances(s))
			wait_ask(s, c);
		return;
	case ERROR_CANCELLED: /* the push will still come on this link */
		return;
	case ERROR_RESOURCE_EXHAUSTED:
	case ERROR_UNAVAILABLE:
		/* The grant may have come while there was no link. */
		s->waits_refused = true;
		return;
	case ERROR_PERMISSION_DENIED:
		wait_denied(s, c, r);
		return;
	case ERROR_NOT_HELD:
		/* The handle is neither holder nor waiter: the cell ended the wait while there
		 * was no link. */
		if (s->now_ns < c->deadline_ns && c->state == CALL_WAITING) {
			call_fail(s, c, ERROR_CANCELLED,
				  "the position in the queue was lost (an operator, or "
				  "its deadline)");
			return;
		}
		call_fail(s, c, late_error(c), late_text(c));
		return;
	default:
		wait_over(s, c, &r->wait.grant, r);
	}
}

void wait_answered(struct session *s, struct call *c, const struct reply *r)
{
	call_wait_set(s, c, 0);
	wait_answer(s, c, r);
	waits_go_on(s);
}
