/*
 * The held calls of queued claims. Only a call's timer answers it. A log entry merely moves that
 * timer forward, so the replies to thousands of shared waiters are spread over several ticks.
 */
#include "master/master_internal.h"

/* A new master does not know the pauses of a caller, but knows how long it took to reconnect. */
#define INHERITED_PATIENCE_NS (1500 * NS_PER_MS)

struct claim_waiter *claim_waiter_find(const struct claim_waiters *all, struct session_id claim)
{
	struct claim_waiter *w;

	HASH_FIND(hh, all->by_claim, &claim.n, sizeof(claim.n), w);
	return w;
}

static struct claim_waiter *waiter_ensure(struct master *m, const struct result *r)
{
	struct claim_waiter *w = claim_waiter_find(&m->claims.waiters, r->session);

	if (w != NULL)
		return w;
	w = mem_zalloc(sizeof(*w));
	w->claim = r->session.n;
	w->left_ns = TIME_NEVER;
	w->timer = (struct timer){.kind = TIMER_CLAIM_CALLER, .owner = w};
	if (r->session.n != r->revision.n)
		w->patience_ns = time_earlier(m->session_now_ns - m->claims.clock.began_session_ns,
					      INHERITED_PATIENCE_NS);
	HASH_ADD(hh, m->claims.waiters.by_claim, claim, sizeof(w->claim), w);
	return w;
}

static bool is_waiting(const struct master *m, const struct claim_waiter *w)
{
	const struct session *s = cell_session(m->cell, (struct session_id){w->claim});

	return s != NULL && !s->claim->collected;
}

/* Follows the end of a call, or of the wait. It may free `w`. */
static void waiter_review(struct master *m, struct claim_waiter *w)
{
	if (is_waiting(m, w)) {
		if (w->call_count == 0)
			claim_caller_leaves(m, w);
		return;
	}
	claim_absence_cancel(m, w);
	if (w->call_count > 0)
		return;
	HASH_DEL(m->claims.waiters.by_claim, w);
	free(w);
}

void claim_waiters_remove(struct master *m, struct open_call *c)
{
	struct claim_waiter *w = claim_waiter_find(&m->claims.waiters, c->claim.session);

	CHECK(w != NULL);
	DL_DELETE2(w->calls, c, prev_held, next_held);
	m->claims.waiters.call_count--;
	w->call_count--;
	waiter_review(m, w);
}

void claim_waiters_clear(struct master *m)
{
	struct claim_waiter *w = m->claims.waiters.by_claim, *next;

	HASH_CLEAR(hh, m->claims.waiters.by_claim);
	for (; w != NULL; w = next) {
		next = w->hh.next;
		timers_cancel(&m->timers, &w->timer);
		free(w);
	}
	m->claims.waiters = (struct claim_waiters){0};
}

void claim_calls_wake(struct master *m, const struct claim_waiter *w)
{
	for (struct open_call *c = w->calls; c != NULL; c = c->next_held)
		timers_set(&m->timers, &c->timer, m->session_now_ns);
}

static bool may_hold(const struct master *m, const struct claim_waiter *w,
		     const struct open_call *c)
{
	return m->calls.count <= m->config.limits.held && !quota_is_reached(c->quota, QUOTA_HELD) &&
	       w->call_count < CLAIM_HELD_CALLS_MAX;
}

static void hold(struct master *m, struct claim_waiter *w, struct open_call *c)
{
	call_hold_after_entry(&m->calls, c);
	DL_APPEND2(w->calls, c, prev_held, next_held);
	w->call_count++;
	m->claims.waiters.call_count++;
	claim_caller_returns(m, w);
	c->timer.kind = TIMER_CLAIM;
	timers_set(&m->timers, &c->timer, c->claim.held_until_ns);
}

/* Tells the caller that it is queued, and notes for how long it may then take to come back. */
static void answer_queued(struct master *m, struct claim_waiter *w, const struct open_call *c,
			  const struct reply *queued)
{
	const int64_t return_ns = m->session_now_ns + CLAIM_RETURN_NS;

	if (c->claim.is_left)
		w->expected_ns = 0;
	else if (!c->claim.is_last || (queued->claim.is_next && c->claim.is_stamped))
		w->expected_ns = return_ns;
	else /* A client without stamps does not know `is_next`, and stops when its time is up. */
		w->expected_ns = time_earlier(return_ns, c->claim.held_until_ns);
	reply_with(m, c->call, true, queued);
}

/* Takes a request that has not queued its claim. A stream cannot cancel a call, so a client whose
 * caller has gone sends an Extend instead. Other callers with that id repeat their requests. */
static void not_queued(struct master *m, const struct open_call *c, const struct result *r)
{
	struct claim_waiter *w = claim_waiter_find(&m->claims.waiters, r->session);

	if (w == NULL)
		return;
	w->expected_ns = 0;
	if (c->kind == MESSAGE_EXTEND && r->error == ERROR_LOCK_LOST) {
		for (struct open_call *held = w->calls; held != NULL; held = held->next_held)
			held->claim.is_left = true;
		claim_calls_wake(m, w);
	}
	waiter_review(m, w);
}

bool claim_call_queued(struct master *m, const struct moment *at, struct open_call *c,
		       const struct result *r)
{
	struct claim_waiter *w;
	struct reply queued;

	if (c->kind != MESSAGE_CLAIM && c->kind != MESSAGE_EXTEND)
		return false;
	if (r->error != ERROR_OK || r->ticket.n == 0) {
		not_queued(m, c, r);
		return false;
	}
	w = waiter_ensure(m, r);
	w->stamp_key = c->claim.key;
	w->expected_ns = 0;
	c->claim.session = r->session;
	queued = claim_reply(m, at, c, r->session);
	slow_check(m, at, c);
	/* Repeats that only keep the claim's place are not audited. */
	if (r->ticket.n == r->revision.n) {
		m->current_subject = c->subject;
		audit_reply(m, &queued);
		m->current_subject = NULL;
		lock_delay_has_waiter(m, cell_node(m->cell, r->instance));
	}
	c->claim.is_left = c->call.n == 0;
	if (c->claim.is_left || c->claim.held_until_ns <= m->session_now_ns) {
		answer_queued(m, w, c, &queued);
	} else if (may_hold(m, w, c)) {
		hold(m, w, c);
		return true;
	} else {
		m->limited[QUOTA_HELD]++;
		hit_by_client(&m->limit_hits,
			      m->calls.count > m->config.limits.held ? HIT_CELL_WAITING_CALLS
								     : HIT_WAITING_CALLS,
			      0, c->quota);
		w->expected_ns = m->session_now_ns + CLAIM_RETURN_NS;
		claim_reply_retry(m, c->call, c->kind,
				  "the claim is queued, but too many calls are waiting; send the "
				  "request again");
	}
	call_done(m, c);
	waiter_review(m, w);
	return true;
}

void claim_entry_seen(struct master *m, const struct entry *e, const struct result *r)
{
	if (entry_is_of_claims(e) && e->kind != ENTRY_CLAIM_CLOCK && r->error == ERROR_OK)
		claim_fate_note(&m->claims.stamps, claim_stamp_key(&e->claim),
				r->ticket.n != 0 ? CLAIM_FATE_QUEUED : CLAIM_FATE_OTHER);
}

void claim_effect_seen(struct master *m, const struct effect *e)
{
	struct claim_waiter *w = claim_waiter_find(&m->claims.waiters, e->session);
	const bool has_ended = cell_session(m->cell, e->session) == NULL;
	enum error outcome = ERROR_CANCELLED;

	/* The entry that granted the lock may also have ended the claim. */
	if (e->kind == EFFECT_GRANTED && !has_ended)
		audit_granted(m, e);
	if (w == NULL)
		return;
	/* A caller whose place has expired learns of that from its next request. */
	if (e->kind == EFFECT_GRANTED || e->error == ERROR_DEADLINE_EXCEEDED)
		outcome = ERROR_OK;
	else if (e->error == ERROR_HANDLE_STALE)
		outcome = ERROR_HANDLE_STALE;
	for (struct open_call *c = w->calls; c != NULL; c = c->next_held)
		c->outcome = outcome;
	claim_calls_wake(m, w);
	if (!has_ended)
		return;
	claim_fate_note(&m->claims.stamps, w->stamp_key,
			outcome == ERROR_HANDLE_STALE ? CLAIM_FATE_DELETED : CLAIM_FATE_OTHER);
	waiter_review(m, w);
}

void claim_call_answer(struct master *m, const struct moment *at, struct open_call *c)
{
	const struct reply queued = claim_reply(m, at, c, c->claim.session);

	if (c->outcome == ERROR_OK)
		answer_queued(m, claim_waiter_find(&m->claims.waiters, c->claim.session), c,
			      &queued);
	else
		reply_error(m, c->call, c->kind, c->outcome,
			    c->outcome == ERROR_HANDLE_STALE ? claim_was_deleted
							     : claim_was_released);
	claim_waiters_remove(m, c);
	call_done(m, c);
}
