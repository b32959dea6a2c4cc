/*
 * Open calls. A pending call waits for its proposal and is found by the proposal's number; a held
 * call waits for an event. Both are found by call id as long as their client is there.
 */
#include "master/master_internal.h"

/* Changes the state; nothing else does. */
static void call_move(struct master *m, struct open_call *c, enum call_state to)
{
	static const bool allowed[CALL_STATE_END][CALL_STATE_END] = {
		[CALL_NEW] = {[CALL_PENDING] = true,
			      [CALL_HELD] = true,
			      [CALL_WATCHING] = true,
			      [CALL_SEEKING] = true},
		[CALL_PENDING] = {[CALL_DUE] = true},
		[CALL_HELD] = {[CALL_DUE] = true},
		[CALL_WATCHING] = {[CALL_DUE] = true},
	};

	CHECK(allowed[c->state][to]);
	m->watching_count += to == CALL_WATCHING;
	m->watching_count -= c->state == CALL_WATCHING;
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
	m->call_count++;
	HASH_ADD(by_call, m->calls, call, sizeof(c->call), c);
	stream_add_call(m, c);
	return c;
}

struct open_call *call_pend(struct master *m, const struct inbound *in, uint64_t origin_number)
{
	struct open_call *c = call_register(m, in);

	call_move(m, c, CALL_PENDING);
	c->origin_number = origin_number;
	c->subject = audit_subject(m, in);
	c->is_numbered = in->lease != NULL && in->r->number != 0;
	if (c->is_numbered) {
		c->may_repeat = order_may_repeat(&in->lease->order, in->r->number);
		order_entry_begins(&in->lease->order, in->r->number);
	}
	quota_call(c, in->lease != NULL ? in->lease->quota : NULL, QUOTA_PENDING);
	HASH_ADD(by_origin, m->pending, origin_number, sizeof(c->origin_number), c);
	return c;
}

void call_pend_again(struct master *m, struct open_call *c, uint64_t origin_number)
{
	HASH_DELETE(by_origin, m->pending, c);
	c->origin_number = origin_number;
	HASH_ADD(by_origin, m->pending, origin_number, sizeof(c->origin_number), c);
}

struct open_call *call_hold(struct master *m, const struct inbound *in, enum call_state state)
{
	struct open_call *c = call_register(m, in);

	call_move(m, c, state);
	return c;
}

struct open_call *call_pending(struct master *m, uint64_t origin_number)
{
	struct open_call *c;

	HASH_FIND(by_origin, m->pending, &origin_number, sizeof(origin_number), c);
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
	watch_call_gone(m, c);
	m->watching_count -= c->state == CALL_WATCHING;
	if (c->call.n != 0)
		HASH_DELETE(by_call, m->calls, c);
	if (c->state == CALL_PENDING)
		HASH_DELETE(by_origin, m->pending, c);
	stream_remove_call(m, c);
	timers_cancel(c->state == CALL_SEEKING ? &m->find_timers : &m->timers, &c->timer);
	CHECK(m->call_count > 0);
	m->call_count--;
	free(c->acquired);
	free(c->revoking);
	free(c->held);
	free((void *)(uintptr_t)c->principal.data);
	free(c->subject);
	quota_call_done(c);
	free(c);
}

bool call_is_due(struct master *m, const struct open_call *c)
{
	const struct lease *l;

	if (c->state != CALL_HELD || c->kind != MESSAGE_WAIT)
		return c->state == CALL_DUE;
	l = lease_find(m, c->session);
	return l == NULL || lease_wait(l, c->ticket) == NULL;
}

/* One slot may end the waits of 100,000 calls, and has no time to visit them. So only the first
 * call of a ticket gets the outcome, and passes it on. */
static void pass_outcome_on(struct master *m, const struct open_call *c)
{
	if (c->state == CALL_DUE && c->next_held != NULL && c->next_held->state == CALL_HELD) {
		call_move(m, c->next_held, CALL_DUE);
		c->next_held->outcome = c->outcome;
	}
}

static void due_remove(struct master *m, struct open_call *c)
{
	pass_outcome_on(m, c);
	DL_DELETE2(m->due, c, prev_held, next_held);
}

void master_call_gone(struct master *m, struct call_id call)
{
	struct open_call *c;

	HASH_FIND(by_call, m->calls, &call, sizeof(call), c);
	if (c == NULL)
		return;
	switch (call_is_due(m, c) ? CALL_DUE : c->state) {
	case CALL_PENDING:
		/* The request takes effect all the same; only no client waits for the answer. */
		HASH_DELETE(by_call, m->calls, c);
		stream_remove_call(m, c);
		c->call.n = 0;
		return;
	case CALL_HELD:
		lease_drop_held(m, lease_find(m, c->session), c);
		break;
	case CALL_WATCHING:
		break;
	case CALL_DUE:
		due_remove(m, c);
		break;
	case CALL_SEEKING:
		seeker_remove(m, c);
		break;
	case CALL_NEW:
	case CALL_STATE_END:
		CHECK_UNREACHABLE("a call without a place");
	}
	call_done(m, c);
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
		HASH_DELETE(by_origin, m->pending, c);
	call_move(m, c, CALL_DUE);
	watch_call_gone(m, c);
	c->may_get_lock = c->is_numbered = false;
	leave_mastership(m, c);
	if (c->call.n == 0) { /* no client waits for the answer */
		call_done(m, c);
		return;
	}
	DL_APPEND2(m->due, c, prev_held, next_held);
}

void waits_answer_later(struct master *m, struct lease *l, struct open_call *first,
			enum error outcome)
{
	HASH_DELETE(by_origin, l->waits, first);
	call_move(m, first, CALL_DUE);
	first->outcome = outcome;
	DL_CONCAT2(m->due, first, prev_held, next_held);
}

void calls_refuse_begin(struct master *m)
{
	struct open_call *c, *next;

	for (c = m->due; c != NULL; c = c->next_held)
		pass_outcome_on(m, c);
	HASH_ITER(by_origin, m->pending, c, next)
		refuse_later(m, c);
	HASH_ITER(by_call, m->calls, c, next) {
		if (c->state == CALL_HELD || c->state == CALL_WATCHING)
			refuse_later(m, c);
		else if (c->state == CALL_DUE)
			leave_mastership(m, c);
	}
}

void calls_answer_due(struct master *m)
{
	for (uint32_t i = 0; i < MASTER_PORTION && m->due != NULL; i++) {
		struct open_call *c = m->due;

		due_remove(m, c);
		if (c->outcome == ERROR_NOT_MASTER)
			not_master(m, c->call, c->kind);
		else
			wait_answer_due(m, c);
		call_done(m, c);
	}
}

/* Returns whether such an entry is proposed again, with a call or without one. But for the
 * reason of a revocation they hold numbers only, so that a copy outlives the refusal. */
static bool is_persistent(enum entry_kind kind)
{
	return kind == ENTRY_SESSION_END || kind == ENTRY_CANCEL || kind == ENTRY_RELEASE ||
	       kind == ENTRY_REVOKE || kind == ENTRY_CLOSE || kind == ENTRY_NODE_REAP ||
	       kind == ENTRY_LOCK_DELAY_END || kind == ENTRY_SESSION_UNMARK ||
	       kind == ENTRY_CONTINUE;
}

static bool has_reason(const struct entry *e)
{
	return e->kind == ENTRY_REVOKE && e->revoke.reason.size > 0;
}

static void retries_free(struct entry *retries, uint32_t count)
{
	for (uint32_t i = 0; i < count; i++) {
		if (has_reason(&retries[i]))
			free((void *)(uintptr_t)retries[i].revoke.reason.data);
	}
	free(retries);
}

/* The revocations of one request share one copy of their reason, which is kept in `copy`. If the
 * output is full all the same, the hold is revoked without a reason. */
static uint64_t propose_again(struct master *m, const struct moment *at, struct entry e,
			      struct bytes *copy)
{
	if (has_reason(&e)) {
		if (!bytes_equal(*copy, e.revoke.reason))
			*copy = output_is_full(m) ? BYTES_NONE : output_copy(m, e.revoke.reason);
		e.revoke.reason = *copy;
	}
	return propose(m, at, &e);
}

static void retry_later(struct master *m, const struct entry *e)
{
	uint32_t count = m->retry_count;

	CHECK(is_persistent(e->kind));
	/* The array has room for the next power of two. */
	if ((count & (count - 1)) == 0)
		m->retries = mem_realloc_array(m->retries, count == 0 ? 1 : (size_t)count * 2,
					       sizeof(*m->retries));
	m->retries[m->retry_count++] = *e;
	m->retries[count].batch = 0;
	if (has_reason(e))
		m->retries[count].revoke.reason.data = mem_dup(e->revoke.reason.data,
							       e->revoke.reason.size);
	m->delayed_releases += e->kind == ENTRY_RELEASE;
	if (m->retry.position == 0)
		timers_set(&m->timers, &m->retry, m->session_now_ns + RETRY_AFTER_NS);
}

/* Returns whether the client need not hear of the refusal: its call goes on waiting. */
static bool is_retried(const struct master *m, const struct open_call *c, const struct entry *e,
		       enum error error)
{
	if (!is_persistent(e->kind) || error == ERROR_NOT_MASTER)
		return false;
	if (c == NULL || c->kind == MESSAGE_CLOSE) /* Close never fails, and leaves nothing held */
		return true;
	return error == ERROR_RESOURCE_EXHAUSTED && m->retry_count < MASTER_PENDING_MAX;
}

void master_proposal_refused(struct master *m, const struct moment *at, const struct entry *e,
			     enum error error)
{
	struct open_call *c;

	/* The proposal is of a mastership that is over: its call has been answered. */
	if (!m->serving || e->origin_epoch.n != m->epoch.n)
		return;
	cache_decided(m, at, e);
	batch_decided(m, e);
	c = call_pending(m, e->origin_number);
	if (is_retried(m, c, e, error)) {
		retry_later(m, e);
	} else if (c != NULL) {
		if (error == ERROR_NOT_MASTER)
			not_master(m, c->call, c->kind);
		else if (error == ERROR_RESOURCE_EXHAUSTED && c->may_repeat)
			reply_with(m, c->call, true,
				   &(struct reply){.kind = c->kind,
						   .error = ERROR_UNAVAILABLE,
						   .retry_after_ns = RETRY_AFTER_NS});
		else
			reply_error(m, c->call, c->kind, error, NULL);
		call_done(m, c);
	} else if (e->kind == ENTRY_LEASE_RAISE) {
		/* The next session that needs a longer lease asks again. */
		m->raise_proposed = false;
	}
	/* A digest or marks that are refused come again by themselves. */
}

void retry_now(struct master *m, const struct moment *at)
{
	struct entry *retries = m->retries;
	uint32_t count = m->retry_count;
	struct bytes reason = BYTES_NONE;

	m->retries = NULL;
	m->retry_count = m->delayed_releases = 0;
	for (uint32_t i = 0; i < count; i++) {
		struct open_call *c = call_pending(m, retries[i].origin_number);
		uint64_t number = propose_again(m, at, retries[i], &reason);

		if (c != NULL)
			call_pend_again(m, c, number);
	}
	retries_free(retries, count);
}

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

void retries_clear(struct master *m)
{
	retries_free(m->retries, m->retry_count);
	m->retries = NULL;
	m->retry_count = m->delayed_releases = 0;
	timers_cancel(&m->timers, &m->retry);
}
