/*
 * Locks (Chubby section 2.4). The cell has the queue, the grants and the tokens; this file has the
 * calls that wait for them.
 */
#include "master/master_internal.h"
#include "master/requests/acquisition.h"

#include <inttypes.h>
#include <stdio.h>

#include "master/access/handle.h"

/* ---- acquire and wait ---------------------------------------------------------------------- */

enum lock_mode lock_mode_of(const struct wire_acquire *asked)
{
	return asked->mode == WIRE_LOCK_SHARED ? LOCK_SHARED : LOCK_EXCLUSIVE;
}

const char release_first[] = "an earlier release by this handle waits for room; try again";

bool release_is_delayed(const struct master *m, uint64_t session, uint64_t instance,
			struct handle_id handle)
{
	for (uint32_t i = 0; m->delayed_releases > 0 && i < m->retry_count; i++) {
		const struct entry *e = &m->retries[i];

		if (e->kind == ENTRY_RELEASE && e->session.n == session &&
		    e->release.instance == instance && e->release.handle.n == handle.n)
			return true;
	}
	return false;
}

bool acquisition_of(struct master *m, const struct inbound *in, const struct wire_acquire *asked,
		    struct acquisition *ret_acquisition)
{
	const uint32_t format = cell_meta(m->cell)->format;
	const int64_t delay_ns = asked->lock_delay_ns;

	*ret_acquisition = (struct acquisition){
		.mode = lock_mode_of(asked),
		.try_only = asked->try_only,
		.lock_delay_ns = delay_ns < 0 ? CELL_LOCK_DELAY_DEFAULT_NS : delay_ns,
		.wait_ns = asked->wait_ns,
		/* A lock must not fail for its label while older replicas belong to the cell. */
		.owner = format >= CELL_FORMAT_OWNERS ? asked->owner : BYTES_NONE,
		.refuse_deadlock = asked->refuse_deadlock,
		.probe = asked->probe && format >= CELL_FORMAT_CIRCLES,
	};
	if (asked->mode == WIRE_LOCK_FREE)
		reply_error(m, in->call, in->r->kind, ERROR_INVALID_ARGUMENT,
			    "the lock mode must be shared or exclusive");
	else if (delay_ns > CELL_LOCK_DELAY_MAX_NS)
		reply_error(m, in->call, in->r->kind, ERROR_INVALID_ARGUMENT,
			    "the lock-delay is at most 60 s");
	else if (asked->refuse_deadlock && format < CELL_FORMAT_CIRCLES)
		reply_error(m, in->call, in->r->kind, ERROR_UNIMPLEMENTED,
			    "this cell refuses deadlocks only after `chubby upgrade finish`");
	else
		return true;
	return false;
}

void acquire_request(struct master *m, struct inbound *in)
{
	const struct request *r = in->r;
	struct open_call *c;
	struct entry e = {
		.kind = ENTRY_ACQUIRE,
		.session = r->session,
		.number = r->number,
		.lowest_unanswered = r->lowest_unanswered,
	};

	if (!acquisition_of(m, in, &r->acquire, &e.acquire) || request_repeated(m, in) ||
	    !handle_of_method(m, in))
		return;
	e.acquire.instance = in->node->instance;
	e.acquire.handle.n = in->handle->number;
	if (release_is_delayed(m, r->session.n, e.acquire.instance, e.acquire.handle)) {
		reply_error(m, in->call, r->kind, ERROR_UNAVAILABLE, release_first);
		return;
	}
	lock_delay_end_if_over(m, in->at, in->node);
	c = propose_for(m, in, &e);
	if (c == NULL)
		return;
	c->mode = e.acquire.mode;
	call_may_get_lock(in->lease, c);
}

bool lock_repeated(struct master *m, struct inbound *in, struct open_call *c)
{
	if (!handle_resolve(m, in, 0))
		return false;
	c->handle.n = in->handle->number;
	c->instance = in->handle->instance;
	if (c->kind == MESSAGE_ACQUIRE)
		c->mode = lock_mode_of(&in->r->acquire);
	return true;
}

/* Returns the node of a Claim that may be queued, or NULL. */
static const struct node *claim_queues_at(const struct cell *cell, const struct claim_change *c)
{
	const struct node *n = c->try_only ? NULL : cell_node_at(cell, c->path);
	const struct session *s = n != NULL ? cell_claim(cell, n->instance, c->principal, c->realm,
							 c->id)
					    : NULL;

	return s != NULL && cell_holder(cell, n->instance, s->id, CLAIM_HANDLE) != NULL ? NULL : n;
}

bool master_can_wait(const struct master *m, const struct entry *e)
{
	const struct acquisition *a = entry_acquisition(e);
	const struct node *n = a != NULL && !a->try_only ? cell_node(m->cell, a->instance)
							 : cell_lock_joined(m->cell, e);

	if (e->kind == ENTRY_CLAIM)
		n = claim_queues_at(m->cell, &e->claim);
	return n != NULL && n->lock != NULL && lock_has_present_waiters(n->lock);
}

struct wire_grant holder_grant(struct master *m, uint64_t instance, const struct lock_holder *h)
{
	const struct lock *lock = cell_node(m->cell, instance)->lock;

	return grant_of(m, instance, lock->mode, h->grant, lock->period, lock->generation);
}

/* Explains BUSY for a free lock that is in lock-delay. NULL: the lock is held. */
static const char *explain_busy(struct master *m, const struct node *n)
{
	const size_t size = 128;
	char *text;

	/* A repeated number may be answered after its node was deleted. With another handle it may
	 * even name a node that was never locked. */
	if (n == NULL || n->lock == NULL || n->lock->holder_count > 0 || n->lock->delay_ns <= 0)
		return NULL;
	text = output_alloc(m, size);
	snprintf(text, size,
		 "its last holder failed, and its lock-delay expires in %" PRId64 ".%" PRId64 " s",
		 lock_delay_left_ns(m, n) / NS_PER_S,
		 lock_delay_left_ns(m, n) % NS_PER_S / (NS_PER_S / 10));
	return text;
}

const char *acquire_refusal(struct master *m, const struct open_call *c, enum error error)
{
	if (error == ERROR_DEADLOCK || error == ERROR_TOO_LARGE)
		return explain_deadlock(m, c, error);
	if (error == ERROR_BUSY && master_restore_wait_ns(m) > 0)
		return restore_wait_explain(m);
	if (error == ERROR_BUSY)
		return explain_busy(m, cell_node(m->cell, c->instance));
	return error == ERROR_WRONG_KIND ? only_gateways : NULL;
}

struct wire_grant result_grant(struct master *m, const struct open_call *c, const struct result *r)
{
	const struct lock_holder *h = cell_holder(m->cell, r->instance, c->session, c->handle);

	if (h != NULL && h->grant.revision.n == r->grant.revision.n)
		return holder_grant(m, r->instance, h);
	/* A client may repeat the number with a request that names no mode. */
	return grant_of(m, r->instance, c->mode != LOCK_FREE ? c->mode : LOCK_EXCLUSIVE, r->grant,
			r->token, r->lock_generation);
}

void acquire_applied(struct master *m, const struct moment *at, const struct open_call *c,
		     const struct result *r)
{
	struct reply out = {.kind = MESSAGE_ACQUIRE, .revision = r->revision.n};

	repeated_grant_check(m, at, c, r);
	if (r->error != ERROR_OK) {
		reply_error(m, c->call, MESSAGE_ACQUIRE, r->error, acquire_refusal(m, c, r->error));
		return;
	}
	out.acquire.ticket = r->ticket.n;
	if (r->ticket.n == 0)
		out.acquire.grant = result_grant(m, c, r);
	reply_with(m, c->call, false, &out);
}

void wait_request(struct master *m, struct inbound *in)
{
	const struct request *r = in->r;
	int64_t wait_ns = r->wait.wait_ns;
	const struct lock_holder *h;
	const struct lock_waiter *w;
	struct open_call *c;

	if (!handle_of_method(m, in))
		return;
	h = cell_holder(m->cell, in->node->instance, r->session,
			(struct handle_id){in->handle->number});
	if (h != NULL) {
		struct reply out = {.kind = MESSAGE_WAIT};

		out.wait.grant = holder_grant(m, in->node->instance, h);
		reply_with(m, in->call, true, &out);
		return;
	}
	w = cell_waiter(m->cell, in->node->instance, r->session,
			(struct handle_id){in->handle->number});
	if (w == NULL || (r->wait.ticket != 0 && w->ticket.n != r->wait.ticket)) {
		reply_error(m, in->call, MESSAGE_WAIT, ERROR_NOT_HELD,
			    "this handle is not in the lock's queue");
		return;
	}
	if (m->calls.count >= m->config.limits.held) {
		hit_by_request(&m->limit_hits, HIT_CELL_WAITING_CALLS, m->config.limits.held,
			       in->r);
		reply_error(m, in->call, MESSAGE_WAIT, ERROR_RESOURCE_EXHAUSTED, NULL);
		return;
	}
	if (!quota_allows(m, in, QUOTA_HELD))
		return;
	if (in->stream.n != 0 && in->lease->stream.n == 0)
		lease_bind_stream(m, in->lease, in->stream);
	c = call_hold(m, in, CALL_HELD);
	quota_call(c, in->lease->quota, QUOTA_HELD);
	c->ticket = w->ticket.n;
	lease_hold_wait(in->lease, c);
	if (wait_ns <= 0 || wait_ns > MASTER_WAIT_HOLD_MAX_NS)
		wait_ns = MASTER_WAIT_HOLD_MAX_NS;
	c->timer.kind = TIMER_HELD;
	timers_set(&m->timers, &c->timer, m->session_now_ns + wait_ns);
}

/* Answers a Wait whose time is over. The position in the queue is kept: the client asks again, or
 * cancels. */
void wait_timeout(struct master *m, struct open_call *c)
{
	struct lease *l = lease_find(m, c->session);

	if (call_is_due(m, c))
		return;
	CHECK(l != NULL);
	reply_error(m, c->call, MESSAGE_WAIT, ERROR_DEADLINE_EXCEEDED,
		    "the position in the queue is kept: wait again, or cancel");
	lease_drop_held(m, l, c);
	call_done(m, c);
}

/* This ends the ticket, unlike a Wait that was held for long enough. */
static const char queue_left[] =
	"the wait_ms of the acquire ran out, and it has left the queue; acquire again";

static struct bytes explain_timeout(struct master *m)
{
	const char *why = restore_wait_explain(m);

	return bytes_of_text(why != NULL ? why : queue_left);
}

static void wait_answer(struct master *m, struct call_id call, const struct wire_grant *grant,
			enum error error)
{
	struct reply out = {.kind = MESSAGE_WAIT, .error = error};

	if (error == ERROR_RESOURCE_EXHAUSTED)
		out.retry_after_ns = RETRY_AFTER_NS;
	if (error == ERROR_DEADLINE_EXCEEDED)
		out.message = explain_timeout(m);
	if (grant != NULL)
		out.wait.grant = *grant;
	reply_with(m, call, false, &out);
}

void wait_answer_due(struct master *m, const struct open_call *c)
{
	const struct lock_holder *h = cell_holder(m->cell, c->instance, c->session, c->handle);
	struct wire_grant grant;

	/* The grant may be over by now. */
	if (c->outcome != ERROR_OK || h == NULL) {
		wait_answer(m, c->call, NULL, c->outcome != ERROR_OK ? c->outcome : ERROR_NOT_HELD);
		return;
	}
	watches_before_push(m, c->session);
	grant = holder_grant(m, c->instance, h);
	wait_answer(m, c->call, &grant, ERROR_OK);
}

/* Answers the held Wait calls on a ticket. */
static void waits_answer(struct master *m, const struct effect *e, const struct wire_grant *grant,
			 enum error error)
{
	struct lease *l = lease_find(m, e->session);
	struct open_call *c;

	CHECK(l != NULL);
	for (uint32_t i = 0; (c = lease_wait(l, e->ticket.n)) != NULL; i++) {
		if (i == MASTER_WAITS_AT_ONCE) {
			waits_answer_later(&m->calls, l, c, error);
			return;
		}
		wait_answer(m, c->call, grant, error);
		lease_drop_held(m, l, c);
		call_done(m, c);
	}
}

/* Does the same, and pushes the news on the session's stream. */
static void ticket_news(struct master *m, const struct effect *e, const struct wire_grant *grant,
			enum error error)
{
	struct lease *l = lease_find(m, e->session);
	struct reply push = {.kind = MESSAGE_WAIT_ENDED, .error = error};

	if (error == ERROR_DEADLINE_EXCEEDED)
		push.message = explain_timeout(m);
	waits_answer(m, e, grant, error);
	CHECK(l != NULL);
	push.wait_ended.ticket = e->ticket.n;
	push.wait_ended.handle_number = e->handle;
	if (grant != NULL)
		push.wait_ended.grant = *grant;
	push_to(m, l->stream, &push);
}

/*
 * Tells a client that it got the lock. One entry may grant it to a hundred thousand shared waiters,
 * each with a sequencer as long as its path. Beyond the room in the output nothing is pushed, and
 * held calls are told to ask again: the cell has the grant, and the next Wait is answered with it.
 * A client without a held call learns from the next KeepAlive that it may have missed something.
 */
void lock_granted(struct master *m, const struct effect *e)
{
	struct wire_grant g;

	/* A multi released the lock, and then deleted its node. */
	if (cell_node(m->cell, e->instance) == NULL) {
		ticket_news(m, e, NULL, ERROR_HANDLE_STALE);
		return;
	}
	audit_granted(m, e);
	if (lease_find(m, e->session)->is_guest) /* it has no call and no stream */
		return;
	if (output_is_full(m)) {
		waits_answer(m, e, NULL, ERROR_RESOURCE_EXHAUSTED);
		lease_find(m, e->session)->got_all_pushes = false;
		return;
	}
	g = grant_of(m, e->instance, e->mode, e->grant, e->token, e->lock_generation);

	ticket_news(m, e, &g, ERROR_OK);
}

void lock_wait_ended(struct master *m, const struct effect *e)
{
	CHECK(e->error != ERROR_OK);
	/* The entry may have removed a session that this master had not visited yet. */
	if (lease_find(m, e->session) != NULL)
		ticket_news(m, e, NULL, e->error);
}

/* ---- cancel and release -------------------------------------------------------------------- */

void cancel_request(struct master *m, struct inbound *in)
{
	struct entry e = {
		.kind = ENTRY_CANCEL,
		.session = in->r->session,
		.number = in->r->number,
		.lowest_unanswered = in->r->lowest_unanswered,
		.cancel = {.ticket = {in->r->cancel.ticket}},
	};

	if (request_repeated(m, in) || !handle_of_method(m, in))
		return;
	e.cancel.instance = in->node->instance;
	e.cancel.handle.n = in->handle->number;
	propose_for(m, in, &e);
}

/*
 * Answers a cancel. If the lock was granted just before, it is held, and the client is told so. If
 * the waiter is gone, it does not matter why. A cancel that comes again tells only of the grant
 * that it found: the handle may have released that one since, and hold the lock by a later acquire.
 */
void cancel_applied(struct master *m, const struct moment *at, const struct open_call *c,
		    const struct result *r)
{
	struct reply out = {.kind = MESSAGE_CANCEL};
	const struct lock_holder *h = cell_holder(m->cell, c->instance, c->session, c->handle);

	if (r->error != ERROR_OK && r->error != ERROR_NOT_FOUND && r->error != ERROR_ALREADY_HELD) {
		reply_error(m, c->call, MESSAGE_CANCEL, r->error, NULL);
		return;
	}
	if (r->error == ERROR_ALREADY_HELD && h != NULL &&
	    h->grant.revision.n == r->grant.revision.n)
		out.wait.grant = holder_grant(m, c->instance, h);
	reply_with(m, c->call, false, &out);
}

void release_request(struct master *m, struct inbound *in)
{
	struct entry e = {
		.kind = ENTRY_RELEASE,
		.session = in->r->session,
		.number = in->r->number,
		.lowest_unanswered = in->r->lowest_unanswered,
	};

	if (request_repeated(m, in) || !handle_of_method(m, in))
		return;
	e.release.instance = in->node->instance;
	e.release.handle.n = in->handle->number;
	propose_for(m, in, &e);
}
