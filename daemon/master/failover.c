/* The beginning and the end of a mastership (Chubby section 2.9; docs/design.md, 5). */
#include "master/master_internal.h"

void master_begin(struct master *m, const struct moment *at)
{
	CHECK(!m->serving && m->sessions.leases == NULL && m->calls.pending == NULL);
	m->serving = true;
	m->epoch = cell_meta(m->cell)->epoch;
	m->leader = m->config.self;
	m->next_origin = 1;
	m->history_batch = 0;
	m->last_now_ns = at->now_ns;
	m->sessions.raise_proposed = false;
	m->reaped = m->reaping = 0;
	m->batches.steps_under_way = m->batches.continuing = 0;
	reachability_begin(&m->reachability, at);
	timers_set(&m->timers, &m->sessions.mark, m->session_now_ns + MASTER_MARK_EVERY_NS);
	cache_begin(m, at);
	claims_begin(m);
	takeover_begin(m);
	takeover_continue(m, at);
	batches_continue(m, at, NULL);
	capacity_propose(m, at);
	find_master_answer_waiting(m, at);
}

void master_end(struct master *m, const struct moment *at)
{
	struct lease *l, *next;

	if (!m->serving)
		return;
	m->serving = false;
	m->reachability.ended_ns = at->now_ns;
	m->leader = (struct replica_id){0};
	HASH_ITER(hh, m->sessions.leases, l, next) {
		l->keepalive = NULL;
		l->acquiring = l->ending_call = NULL;
		HASH_CLEAR(by_origin, l->waits);
	}
	claim_waiters_clear(m);
	lines_stop(m);
	claim_stamps_reset(&m->claims.stamps, (struct epoch){0});
	calls_refuse_begin(m);
	HASH_ITER(hh, m->sessions.leases, l, next)
		lease_retire(m, l);
	timers_cancel(&m->timers, &m->sessions.mark);
	timers_cancel(&m->timers, &m->guests.sweep);
	read_snapshots_expire(&m->guests.snapshots, TIME_NEVER);
	timers_cancel(&m->timers, &m->capacity.timer);
	m->sessions.marks_left = 0;
	watches_stop(m);
	cache_end(m, at);
	revocations_clear(&m->sessions);
	lock_delays_stop(&m->delays);
	retries_clear(m);
	quotas_clear(m);
	m->takeover.phase = TAKEOVER_OVER;
	m->reap_left = false;
	calls_answer_due(m);
	leases_free_some(m);
}
