/*
 * Decides when the master no longer expects the caller of a queued claim, and logs that the claim
 * is absent. claims.h states the rule, and test/model/claim_absence.c is its model.
 *
 * Only one such entry is undecided at a time, and it lists many claims. If the master fails to
 * report a claim, that claim still ends within CLAIM_WAIT_MS.
 */
#include "master/master_internal.h"

/* A pause within one wait is a round trip, which varies little. A pause between two waits may grow,
 * as with an exponential backoff. */
#define ROUND_TRIP_PERCENT 150
#define BACKOFF_PERCENT 300
#define JITTER_NS (10 * NS_PER_MS)

void claim_absence_cancel(struct master *m, struct claim_waiter *w)
{
	timers_cancel(&m->timers, &w->timer);
	if (w->prev != NULL)
		DL_DELETE(m->claims.waiters.overdue, w);
	w->prev = w->next = NULL;
}

void claim_caller_returns(struct master *m, struct claim_waiter *w)
{
	if (w == NULL)
		return;
	if (w->left_ns != TIME_NEVER) {
		const int64_t percent = m->session_now_ns <= w->expected_ns ? ROUND_TRIP_PERCENT
									    : BACKOFF_PERCENT;

		w->patience_ns = time_later(w->patience_ns,
					    (m->session_now_ns - w->left_ns) * percent / 100);
	}
	w->left_ns = TIME_NEVER;
	claim_absence_cancel(m, w);
}

void claim_caller_leaves(struct master *m, struct claim_waiter *w)
{
	claim_absence_cancel(m, w);
	w->left_ns = m->session_now_ns;
	if (cell_meta(m->cell)->format >= CELL_FORMAT_ABSENCE)
		timers_set(&m->timers, &w->timer,
			   time_later(w->expected_ns, w->left_ns + w->patience_ns + JITTER_NS));
}

static void report(struct master *m, struct claim_waiter *w)
{
	timers_cancel(&m->timers, &w->timer);
	if (w->prev == NULL)
		DL_APPEND(m->claims.waiters.overdue, w);
}

/* While the lock waits for one caller, those behind it time out too. If the lock waited for each
 * of them in turn, a steady stream of callers would never get it. It therefore goes on to the first
 * caller that has an open call. */
static void report_up_to_open_call(struct master *m, const struct lock *l)
{
	for (uint32_t i = 0, count = 0; i < l->waiter_count && count < CLAIM_ABSENT_MAX; i++) {
		struct claim_waiter *w;

		if (lock_waiter_at(l, i)->is_absent)
			continue;
		w = claim_waiter_find(&m->claims.waiters, lock_waiter_at(l, i)->session);
		if (w == NULL || w->left_ns == TIME_NEVER)
			return;
		report(m, w);
		count++;
	}
}

void claim_caller_overdue(struct master *m, struct claim_waiter *w)
{
	const struct session *s = cell_session(m->cell, (struct session_id){w->claim});
	const struct node *n = cell_node(m->cell, s->claim->instance);

	if (n != NULL && n->lock->holder_count == 1 && n->lock->holders[0].session.n == w->claim)
		report_up_to_open_call(m, n->lock);
	report(m, w);
}

int64_t claim_absence_next(const struct claim_waiters *all)
{
	return all->overdue != NULL && !all->is_proposed ? all->rest_until_ns : TIME_NEVER;
}

void claim_absence_tick(struct master *m, const struct moment *at)
{
	struct claim_waiters *all = &m->claims.waiters;
	struct entry e = {.kind = ENTRY_CLAIM_CLOCK, .guard_epoch = m->epoch};
	uint64_t *claims;

	if (claim_absence_next(all) > m->session_now_ns)
		return;
	e.claim.clock_ms = cell_meta(m->cell)->claim_clock_ms;
	e.claim.absent = claims = output_alloc(m, CLAIM_ABSENT_MAX * sizeof(*claims));
	for (const struct claim_waiter *w = all->overdue;
	     w != NULL && e.claim.absent_count < CLAIM_ABSENT_MAX; w = w->next)
		claims[e.claim.absent_count++] = w->claim;
	all->is_proposed = true;
	propose(m, at, &e);
}

void claim_absence_decided(struct master *m, const struct entry *e, const struct result *r)
{
	struct claim_waiters *all = &m->claims.waiters;

	all->is_proposed = false;
	all->rest_until_ns = m->session_now_ns + (r == NULL ? RETRY_AFTER_NS : 0);
	for (uint64_t i = 0; r != NULL && i < r->generation; i++) {
		struct claim_waiter *w = claim_waiter_find(all,
							   (struct session_id){e->claim.absent[i]});

		/* A call that was under way beside an earlier one must be repeated to count. */
		if (w != NULL)
			claim_calls_wake(m, w);
		if (w != NULL && w->prev != NULL)
			claim_absence_cancel(m, w);
	}
}
