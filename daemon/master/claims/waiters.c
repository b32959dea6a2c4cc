/*
 * The held calls of queued claims. Only a call's timer answers it. A log entry merely moves that
 * timer forward, so the replies to thousands of shared waiters are spread over several ticks.
 */
#include "master/master_internal.h"

struct claim_waiter {
	uint64_t claim;          /* key: its session number */
	struct open_call *calls; /* a list, which is never empty */
	uint32_t call_count;
	UT_hash_handle hh;
};

static struct claim_waiter *waiter_find(const struct claim_waiters *all, struct session_id claim)
{
	struct claim_waiter *w;

	HASH_FIND(hh, all->by_claim, &claim.n, sizeof(claim.n), w);
	return w;
}

bool claim_has_held_call(const struct claim_waiters *all, struct session_id claim)
{
	return waiter_find(all, claim) != NULL;
}

static void waiters_add(struct claim_waiters *all, struct open_call *c)
{
	struct claim_waiter *w = waiter_find(all, c->claim.session);

	if (w == NULL) {
		w = mem_zalloc(sizeof(*w));
		w->claim = c->claim.session.n;
		HASH_ADD(hh, all->by_claim, claim, sizeof(w->claim), w);
	}
	DL_APPEND2(w->calls, c, prev_held, next_held);
	w->call_count++;
	all->call_count++;
}

void claim_waiters_remove(struct claim_waiters *all, struct open_call *c)
{
	struct claim_waiter *w = waiter_find(all, c->claim.session);

	CHECK(w != NULL);
	DL_DELETE2(w->calls, c, prev_held, next_held);
	all->call_count--;
	if (--w->call_count > 0)
		return;
	HASH_DEL(all->by_claim, w);
	free(w);
}

void claim_waiters_clear(struct claim_waiters *all)
{
	struct claim_waiter *w = all->by_claim, *next;

	HASH_CLEAR(hh, all->by_claim);
	for (; w != NULL; w = next) {
		next = w->hh.next;
		free(w);
	}
	all->call_count = 0;
}

static bool may_hold(const struct master *m, const struct open_call *c)
{
	const struct claim_waiter *w = waiter_find(&m->claims.waiters, c->claim.session);

	return m->calls.count <= m->config.limits.held && !quota_is_reached(c->quota, QUOTA_HELD) &&
	       (w == NULL || w->call_count < CLAIM_HELD_CALLS_MAX);
}

static void hold(struct master *m, struct open_call *c)
{
	call_hold_after_entry(&m->calls, c);
	waiters_add(&m->claims.waiters, c);
	c->timer.kind = TIMER_CLAIM;
	timers_set(&m->timers, &c->timer, c->claim.held_until_ns);
}

/* A stream cannot cancel a call, so a gateway whose client has hung up sends an Extend instead.
 * Callers that still wait repeat their requests, and otherwise the claim counts as abandoned. */
static void held_calls_end(struct master *m, struct session_id claim)
{
	const struct claim_waiter *w = waiter_find(&m->claims.waiters, claim);

	for (struct open_call *c = w != NULL ? w->calls : NULL; c != NULL; c = c->next_held)
		timers_set(&m->timers, &c->timer, m->session_now_ns);
}

bool claim_call_queued(struct master *m, const struct moment *at, struct open_call *c,
		       const struct result *r)
{
	struct reply queued;

	if (c->kind == MESSAGE_EXTEND && r->error == ERROR_LOCK_LOST)
		held_calls_end(m, r->session);
	if (c->kind != MESSAGE_CLAIM || r->error != ERROR_OK || r->ticket.n == 0)
		return false;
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
	if (c->call.n == 0 || c->claim.held_until_ns <= m->session_now_ns) {
		reply_with(m, c->call, true, &queued);
	} else if (may_hold(m, c)) {
		hold(m, c);
		return true;
	} else {
		m->limited[QUOTA_HELD]++;
		claim_reply_retry(m, c->call, c->kind,
				  "the claim is queued, but too many calls are waiting; send the "
				  "request again");
	}
	call_done(m, c);
	return true;
}

void claim_effect_seen(struct master *m, const struct effect *e)
{
	const struct claim_waiter *w = waiter_find(&m->claims.waiters, e->session);
	enum error outcome = ERROR_CANCELLED;

	/* The entry that granted the lock may also have ended the claim. */
	if (e->kind == EFFECT_GRANTED && cell_session(m->cell, e->session) != NULL)
		audit_granted(m, e);
	/* A caller whose place has expired may simply join the queue again. */
	if (e->kind == EFFECT_GRANTED || e->error == ERROR_DEADLINE_EXCEEDED)
		outcome = ERROR_OK;
	else if (e->error == ERROR_HANDLE_STALE)
		outcome = ERROR_HANDLE_STALE;
	for (struct open_call *c = w != NULL ? w->calls : NULL; c != NULL; c = c->next_held) {
		c->outcome = outcome;
		timers_set(&m->timers, &c->timer, m->session_now_ns);
	}
}

void claim_call_answer(struct master *m, const struct moment *at, struct open_call *c)
{
	const struct reply queued = claim_reply(m, at, c, c->claim.session);

	if (c->outcome == ERROR_OK)
		reply_with(m, c->call, true, &queued);
	else
		reply_error(m, c->call, c->kind, c->outcome,
			    c->outcome == ERROR_HANDLE_STALE
				    ? "the lock's node was deleted while the claim was waiting"
				    : "the claim was released or revoked while it was waiting");
	claim_waiters_remove(&m->claims.waiters, c);
	call_done(m, c);
}
