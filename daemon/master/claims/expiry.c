/*
 * While claims or lock-delays exist, or a restored cell waits, the master logs the claim clock
 * every second, unless requests have done so. The same entry ends overdue claims. The cell selects
 * them when it applies the entry, so an extension that reaches the log first always wins.
 *
 * Only one such entry is undecided at a time. During a mass expiry the master pauses between
 * batches, so that other requests get most of the replicas' time.
 */
#include "master/master_internal.h"

#define LOG_EVERY_MS 1000
/* Deadlines count from readings that were rounded down, so expiry lags by one unit. */
#define ROUNDING_MS 1
#define EXPIRED_AT_ONCE 1024u
#define REST_MIN_NS (10 * NS_PER_MS)
#define REST_MAX_NS (100 * NS_PER_MS)
/* With more unsaved changes, a mass expiry waits for the state to be saved, up to the timeout. */
#define UNSAVED_MAX_BYTES ((size_t)1 << 20)
#define UNSAVED_TIMEOUT_NS (250 * NS_PER_MS)

void claims_begin(struct master *m)
{
	m->claims.clock = (struct claim_clock){
		.began_ms = cell_meta(m->cell)->claim_clock_ms,
		.began_session_ns = m->session_now_ns,
		.drift_ppm = m->config.drift_ppm,
	};
	m->claims.expiry = (struct claim_expiry){0};
	claim_stamps_reset(&m->claims.stamps, m->epoch);
}

static bool logs_delays(const struct master *m)
{
	return m->delays.count > 0 && cell_meta(m->cell)->format >= CELL_FORMAT_DELAY_MARKS;
}

static bool has_unmarked_delays(const struct master *m)
{
	return logs_delays(m) &&
	       m->delays.newest.n > cell_delays_marked(cell_meta(m->cell)).through.n;
}

static int64_t expiry_next(const struct master *m)
{
	const struct claim_expiry *x = &m->claims.expiry;
	const struct cell_meta *meta = cell_meta(m->cell);
	const int64_t wait_until_ms = meta->restore_wait.until_ms;
	int64_t due_ms, rest_until_ns = x->rest_until_ns;

	if ((cell_claim_count(m->cell) == 0 && !logs_delays(m) && wait_until_ms == 0) ||
	    x->is_proposed)
		return TIME_NEVER;
	due_ms = meta->claim_clock_ms + LOG_EVERY_MS;
	if (wait_until_ms != 0)
		due_ms = time_earlier(due_ms, wait_until_ms);
	if (cell_claim_count(m->cell) > 0)
		due_ms = time_earlier(due_ms, cell_claim_earliest(m->cell)->claim->deadline_ms);
	if (has_unmarked_delays(m))
		due_ms = time_earlier(due_ms, cell_delays_marked(meta).clock_ms + LOG_EVERY_MS);
	if (x->is_behind && cell_dirty_bytes(m->cell) >= UNSAVED_MAX_BYTES)
		rest_until_ns += UNSAVED_TIMEOUT_NS;
	return time_later(claim_clock_reaches(&m->claims.clock, due_ms + ROUNDING_MS),
			  rest_until_ns);
}

static void expiry_propose(struct master *m, const struct moment *at)
{
	struct entry e = {.kind = ENTRY_CLAIM_CLOCK, .guard_epoch = m->epoch};

	e.claim.clock_ms = master_claim_clock_ms(m) - ROUNDING_MS;
	e.claim.expire_count = cell_claims_overdue(m->cell, e.claim.clock_ms,
						   visits_at_once(m, EXPIRED_AT_ONCE));
	if (has_unmarked_delays(m))
		e.claim.delays_through = m->delays.newest;
	m->claims.expiry.is_proposed = true;
	m->claims.expiry.proposed_ns = m->session_now_ns;
	propose(m, at, &e);
}

int64_t claims_next(const struct master *m)
{
	return time_earlier(expiry_next(m), claim_absence_next(&m->claims.waiters));
}

void claims_tick(struct master *m, const struct moment *at)
{
	if (expiry_next(m) <= m->session_now_ns)
		expiry_propose(m, at);
	claim_absence_tick(m, at);
}

static void expiry_applied(struct master *m, const struct entry *e)
{
	struct claim_expiry *x = &m->claims.expiry;
	const int64_t busy_ns = m->session_now_ns - x->proposed_ns;

	x->is_proposed = false;
	x->is_behind = cell_claims_overdue(m->cell, e->claim.clock_ms, 1) > 0;
	x->rest_until_ns = m->session_now_ns +
			   (x->is_behind ? time_earlier(2 * busy_ns, REST_MAX_NS) : REST_MIN_NS);
}

/* Stands in for absence.c until the cell has CELL_FORMAT_ABSENCE. After one uncollected grant has
 * expired, the lock goes to the first caller that has an open call, and those before it end. */
static void skip_abandoned(struct master *m, const struct moment *at, uint64_t instance)
{
	const struct node *n = instance != 0 ? cell_node(m->cell, instance) : NULL;
	struct entry e = {.kind = ENTRY_CLAIM_CLOCK, .guard_epoch = m->epoch};
	struct claim_change *c = &e.claim;

	*c = (struct claim_change){.clock_ms = cell_meta(m->cell)->claim_clock_ms,
				   .instance = instance};
	for (; c->expire_count < EXPIRED_AT_ONCE; c->expire_count++) {
		const struct session *s = cell_claim_uncollected_at(m->cell, n, c->expire_count);
		const struct claim_waiter *w = s != NULL ? claim_waiter_find(&m->claims.waiters,
									     s->id)
							 : NULL;

		if (s == NULL || (w != NULL && w->call_count > 0))
			break;
		c->token.n = s->id.n;
		c->life_ms = time_later(c->life_ms, s->claim->deadline_ms - c->clock_ms);
	}
	/* Claims that are overdue anyway are left to the paced expiry. */
	if (c->life_ms == 0)
		return;
	propose(m, at, &e);
}

void claim_clock_applied(struct master *m, const struct moment *at, const struct entry *e,
			 const struct result *r)
{
	/* One skip can follow another indefinitely, so expiry does not wait for skips. */
	if (e->claim.absent_count > 0)
		claim_absence_decided(m, e, r);
	else if (e->claim.instance == 0)
		expiry_applied(m, e);
	if (cell_meta(m->cell)->format < CELL_FORMAT_ABSENCE)
		skip_abandoned(m, at, r->instance);
}

void claim_clock_refused(struct master *m, const struct entry *e)
{
	if (e->claim.absent_count > 0) {
		claim_absence_decided(m, e, NULL);
		return;
	}
	m->claims.expiry.is_proposed = false;
	m->claims.expiry.rest_until_ns = m->session_now_ns + RETRY_AFTER_NS;
}
