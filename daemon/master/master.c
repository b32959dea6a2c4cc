/* Creates and frees a master, and runs its timers. */
#include "master/master_internal.h"

/* Longest time by which sessions end later because the master has not read all messages of
 * clients. */
#define UNREAD_MAX_NS (5 * NS_PER_S)

struct master *master_new(const struct master_config *config, const struct cell *cell)
{
	struct master *m = mem_zalloc(sizeof(*m));

	CHECK(config->server_count >= 1 && config->server_count <= MEMBERS_MAX);
	m->config = *config;
	for (uint32_t i = 0; i < config->server_count; i++) {
		struct bytes *address = &m->config.servers[i].address;

		address->data = mem_dup(address->data, address->size);
	}
	m->cell = cell;
	if (m->config.stretch_sessions == 0)
		m->config.stretch_sessions = MASTER_STRETCH_SESSIONS;
	if (m->config.limits.sessions == 0)
		m->config.limits.sessions = MASTER_SESSIONS_MAX;
	if (m->config.limits.pending == 0)
		m->config.limits.pending = MASTER_PENDING_MAX;
	if (m->config.limits.held == 0)
		m->config.limits.held = MASTER_HELD_MAX;
	if (m->config.limits.guests == 0)
		m->config.limits.guests = MASTER_GUESTS_MAX;
	if (m->config.limits.outcomes_bytes == 0)
		m->config.limits.outcomes_bytes = MASTER_OUTCOMES_BYTES;
	if (m->config.batch_max == 0)
		m->config.batch_max = CELL_BATCH_MAX;
	m->retry.kind = TIMER_RETRY;
	m->retry.owner = m;
	m->sessions.mark.kind = TIMER_MARK;
	m->sessions.mark.owner = m;
	m->guests.sweep.kind = TIMER_CONTAINERS;
	m->capacity.timer.kind = TIMER_CAPACITY;
	m->guests.sweep.owner = m;
	outcomes_init(&m->guests.outcomes, m->config.limits.outcomes_bytes);
	outcomes_init(&m->guests.large_outcomes, OUTCOMES_LARGE_BYTES);
	arena_init(&m->out.arena, OUTPUT_ARENA_MAX_BYTES);
	rights_init(m);
	lock_waits_load(m);
	watches_init(m);
	cache_init(m);
	return m;
}

void master_free(struct master *m)
{
	struct moment never = {0};

	if (m == NULL)
		return;
	master_end(m, &never);
	while (m->calls.due != NULL)
		calls_answer_due(m);
	while (m->sessions.former != NULL)
		leases_free_some(m);
	lock_waits_free(&m->waits);
	lines_release(&m->lines);
	acl_index_free(m->acls);
	changes_release(&m->changes);
	outcomes_release(&m->guests.outcomes);
	outcomes_release(&m->guests.large_outcomes);
	free(m->watches.batch);
	free(m->cache.name_notes);
	while (m->finding != NULL)
		seeker_drop(m, m->finding);
	streams_clear(&m->streams);
	for (uint32_t i = 0; i < m->config.server_count; i++)
		free((void *)(uintptr_t)m->config.servers[i].address.data);
	timers_release(&m->timers);
	timers_release(&m->sessions.expiries);
	timers_release(&m->find_timers);
	output_release(m);
	free(m);
}

bool master_serving(const struct master *m)
{
	return m->serving;
}

static void timer_fired(struct master *m, const struct moment *at, const struct timer *t)
{
	switch (t->kind) {
	case TIMER_KEEPALIVE_ANSWER:
		keepalive_answer(m, at, t->owner);
		break;
	case TIMER_HELD:
		wait_timeout(m, t->owner);
		break;
	case TIMER_WATCH:
		watch_timeout(m, t->owner);
		break;
	case TIMER_CLAIM:
		claim_call_answer(m, at, t->owner);
		break;
	case TIMER_CLAIM_CALLER:
		claim_caller_overdue(m, t->owner);
		break;
	case TIMER_LINE_CALL:
		line_call_timeout(m, t->owner);
		break;
	case TIMER_RETRY:
		retry_now(m, at);
		break;
	case TIMER_MARK:
		if (marks_write(m, at))
			history_expire(m, at);
		containers_check(m);
		read_snapshots_expire(&m->guests.snapshots, at->now_ns);
		capacity_propose(m, at);
		break;
	case TIMER_CAPACITY:
		capacity_propose(m, at);
		break;
	case TIMER_CONTAINERS:
		containers_sweep(m, at);
		break;
	default:
		CHECK_UNREACHABLE("a timer of no kind");
	}
}

/* Returns whether a former mastership left work to do, or calls that can be answered now. */
static bool has_backlog(const struct master *m)
{
	return m->waiting_left || m->calls.due != NULL || m->sessions.former != NULL ||
	       m->streams.closed != NULL || lines_are_due(&m->lines) ||
	       (m->serving && (!takeover_is_over(&m->takeover) || reap_may_continue(m)));
}

static void backlog_continue(struct master *m, const struct moment *at)
{
	if (m->waiting_left)
		find_master_answer_waiting(m, at);
	if (m->calls.due != NULL)
		calls_answer_due(m);
	if (m->sessions.former != NULL)
		leases_free_some(m);
	closed_streams_continue(m);
	if (!m->serving)
		return;
	if (!takeover_is_over(&m->takeover))
		takeover_continue(m, at);
	m->reaped = 0;
	if (reap_may_continue(m))
		reap_continue(m, at);
}

/* Returns how long messages of clients have waited, at most UNREAD_MAX_NS: the KeepAlive that
 * renews a session may be among them. In a cell that never reads all messages, the sessions of dead
 * clients must end all the same. */
static int64_t unread_ns(const struct moment *at)
{
	return at->unread_since_ns == 0
		       ? 0
		       : time_earlier(at->now_ns - at->unread_since_ns, UNREAD_MAX_NS);
}

void master_tick(struct master *m, const struct moment *at)
{
	struct timer *t;

	backlog_continue(m, at);
	find_master_timeout(m, at);
	session_clock_advance(m, at);
	lines_tick(m, at);
	if (!m->serving)
		return;
	m->watches.notified_now = m->watches.urgent_work = 0;
	watches_notify_some(m);
	for (uint32_t i = 0;
	     i < MASTER_BATCH && (t = timers_expire(&m->timers, m->session_now_ns)) != NULL; i++)
		timer_fired(m, at, t);
	while (sessions_may_end(m) &&
	       (t = timers_expire(&m->sessions.expiries, m->session_now_ns - unread_ns(at))) !=
		       NULL)
		lease_expire(m, at, t->owner);
	lock_waits_end(m, at);
	lock_delays_end(m, at);
	claims_tick(m, at);
	cache_tick(m, at);
}

/* Returns the next time on the session clock. */
static int64_t next_due(const struct master *m)
{
	return time_earlier(time_earlier(timers_next(&m->timers), lock_delays_next(&m->delays)),
			    time_earlier(sessions_end_next(m), watches_next(&m->watches)));
}

int64_t master_next_tick(const struct master *m, const struct moment *at)
{
	int64_t next_ns = timers_next(&m->find_timers), due_ns;

	if (has_backlog(m))
		return at->now_ns;
	if (!m->serving)
		return next_ns;
	due_ns = time_earlier(time_earlier(next_due(m), claims_next(m)),
			      timers_next(&m->lines.timers));
	/* The session clock has run since the last event, as fast as the host's. So this reads the
	 * clock at the present time, not at the last event: otherwise a host that asks often would
	 * put the tick off each time. */
	if (due_ns != TIME_NEVER) {
		int64_t left_ns = due_ns - session_clock_at(m, at);

		next_ns = time_earlier(next_ns, at->now_ns + (left_ns > 0 ? left_ns : 0));
	}
	next_ns = time_earlier(next_ns, cache_next_tick(m));
	return time_earlier(next_ns, lock_waits_next(&m->waits, at));
}

uint32_t master_gateway_count(const struct master *m)
{
	return m->sessions.gateway_count;
}

void master_counters(const struct master *m, struct master_counters *ret_counters)
{
	struct master_counters c = {.sessions = m->serving ? cell_session_count(m->cell) : 0};

	c.pending = HASH_CNT(by_origin, m->calls.pending);
	c.held = m->calls.count - c.pending;
	c.audit_records_lost = m->audit_records_lost;
	c.limited_sessions = m->limited[QUOTA_SESSIONS] + m->limited[QUOTA_GUESTS];
	c.limited_handles = m->limited[QUOTA_HANDLES];
	c.limited_calls = m->limited[QUOTA_HELD] + m->limited[QUOTA_PENDING];
	c.limited_new_sessions = m->limited[QUOTA_KINDS];
	c.cached_copies = m->cache.note_count;
	c.changes_waiting = m->cache.waiting_count;
	c.cache_leases = m->cache.leases_given;
	c.invalidations = m->cache.last_invalidation;
	c.changes_waited = m->cache.changes_waited;
	*ret_counters = c;
}
