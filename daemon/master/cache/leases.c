/*
 * Cache leases, which travel in the answers to KeepAlives. A session gets one only if the log says
 * that it caches, and that cache leases are out (rules 14 and 15): the next master waits for them.
 */
#include "master/master_internal.h"

/* Part of a cache lease that is left when it is extended. */
#define LEFT_PER_MILLE 400
/* Extensions that are due within this part of a lease are answered together. */
#define GRID_PART 32

void cache_init(struct master *m)
{
	struct master_cache_limits *limits = &m->config.cache_limits;

	CHECK(limits->lease_ns <= CELL_CACHE_LEASE_MAX_NS &&
	      limits->invalidations <= WIRE_INVALIDATIONS_MAX);
	if (limits->lease_ns == 0)
		limits->lease_ns = MASTER_CACHE_LEASE_NS;
	if (limits->rest_ns == 0)
		limits->rest_ns = MASTER_CACHE_REST_NS;
	if (limits->review_ns == 0)
		limits->review_ns = MASTER_CACHE_REVIEW_NS;
	if (limits->copies == 0)
		limits->copies = MASTER_COPIES_MAX;
	if (limits->copies_of_session == 0)
		limits->copies_of_session = MASTER_COPIES_OF_SESSION_MAX;
	if (limits->invalidations == 0)
		limits->invalidations = MASTER_INVALIDATIONS_MAX;
	if (limits->invalidated == 0)
		limits->invalidated = MASTER_INVALIDATED_MAX;
	if (limits->woken == 0)
		limits->woken = MASTER_READERS_WOKEN_MAX;
	if (limits->waiting == 0)
		limits->waiting = MASTER_CHANGES_WAITING_MAX;
}

/* ---- KeepAlives ----------------------------------------------------------------------------- */

static bool session_caches(const struct master *m, const struct lease *l)
{
	return cell_session(m->cell, (struct session_id){l->session})->caches;
}

static bool may_get_lease(const struct master *m, const struct lease *l)
{
	return l->cache.wants_lease && !l->cache.is_ending && !m->cache.is_leaving &&
	       terms_allow_leases(m) && session_caches(m, l);
}

static void lease_prepare(struct master *m, const struct moment *at, struct lease *l)
{
	struct entry e = {.kind = ENTRY_SESSION_CACHES, .session = {l->session}};

	terms_ask_leases(m, at);
	if (l->cache.is_announced || session_caches(m, l))
		return;
	l->cache.is_announced = true;
	propose(m, at, &e);
}

/* Takes back all that the session has. Its client reads no copy any more, of whatever epoch. */
static void reader_end(struct master *m, const struct moment *at, struct lease *l)
{
	struct entry e = {.kind = ENTRY_SESSION_CACHE_END,
			  .session = {l->session},
			  .guard_epoch = m->epoch};

	l->cache.has_ended = true;
	l->cache.until_ns = 0;
	(void)cache_notes_free(m, l);
	former_lease_over(m, l);
	/* The session may outlive its client by a whole lease, and the next master would wait. */
	if ((l->cache.is_announced || session_caches(m, l)) &&
	    cell_meta(m->cell)->format >= CELL_FORMAT_CACHE_END)
		propose(m, at, &e);
}

void cache_keepalive_heard(struct master *m, const struct inbound *in)
{
	const struct request *r = in->r;
	struct lease *l = in->lease;

	/* Numbers of another epoch mean other invalidations (rule 7). */
	if (r->epoch.n == m->epoch.n) {
		for (uint32_t i = 0; i < r->keep_alive.acked_invalidation_count; i++)
			cache_acknowledged(m, l, r->keep_alive.acked_invalidations[i]);
		former_lease_over(m, l);
	}
	if (r->keep_alive.cache_ended && !l->cache.has_ended)
		reader_end(m, in->at, l);
	l->cache.hits = r->keep_alive.cache_hits;
	l->cache.misses = r->keep_alive.cache_misses;
	l->cache.wants_lease = r->keep_alive.reads_cache && !l->cache.has_ended &&
			       !m->cache.is_leaving &&
			       cell_meta(m->cell)->format >= CELL_FORMAT_CACHE;
	if (l->cache.wants_lease)
		lease_prepare(m, in->at, l);
}

static bool lease_is_due(const struct master *m, const struct moment *at, const struct lease *l)
{
	return l->cache.renew_ns <= m->session_now_ns || l->cache.until_ns <= at->now_ns;
}

int64_t cache_answer_time(const struct master *m, const struct moment *at, const struct lease *l)
{
	if (l->cache.invalid != NULL && l->cache.until_ns > at->now_ns)
		return m->session_now_ns;
	if (!may_get_lease(m, l))
		return TIME_NEVER;
	return lease_is_due(m, at, l) ? m->session_now_ns : l->cache.renew_ns;
}

static void lease_give(struct master *m, const struct moment *at, struct lease *l, int64_t most_ns)
{
	int64_t lease_ns = time_earlier(m->config.cache_limits.lease_ns, most_ns);
	int64_t renew_ns = m->session_now_ns + lease_ns - lease_ns / 1000 * LEFT_PER_MILLE;

	l->cache.renew_ns = renew_ns - renew_ns % (lease_ns / GRID_PART + 1);
	if (l->cache.until_ns < at->now_ns + lease_ns)
		l->cache.until_ns = at->now_ns + lease_ns;
	if (m->cache.leases_until_ns < l->cache.until_ns)
		m->cache.leases_until_ns = l->cache.until_ns;
	m->cache.leases_given++;
}

void cache_answer(struct master *m, const struct moment *at, struct lease *l, struct reply *r)
{
	cache_invalidations_add(m, l, r);
	if (!may_get_lease(m, l))
		return;
	/* An answer with an invalidation does not extend a lease that runs. So a client that is
	 * stopped delays one change, and not the next one as well. */
	if (lease_is_due(m, at, l) && (l->cache.invalid == NULL || l->cache.until_ns <= at->now_ns))
		lease_give(m, at, l, r->keep_alive.left_ns);
	r->keep_alive.cache_ns = l->cache.until_ns - at->now_ns;
}

void cache_wake(struct master *m, struct lease *l)
{
	if (l->answer.position != 0)
		timers_set(&m->timers, &l->answer, m->session_now_ns);
}

void cache_lease_allowed(struct master *m, struct lease *l)
{
	if (may_get_lease(m, l))
		cache_wake(m, l);
}

/* ---- a mastership --------------------------------------------------------------------------- */

void cache_decided(struct master *m, const struct moment *at, const struct entry *e)
{
	struct lease *l = e->kind == ENTRY_SESSION_CACHES ? lease_find(m, e->session) : NULL;

	if (l != NULL) {
		l->cache.is_announced = false;
		cache_lease_allowed(m, l);
	} else if (e->kind == ENTRY_CACHE_TERMS) {
		terms_decided(m, at);
	} else {
		change_decided(m, at, e);
	}
}

void cache_begin(struct master *m, const struct moment *at)
{
	const struct cache_terms *terms = &cell_meta(m->cell)->cache;
	struct master_cache *c = &m->cache;
	const int64_t unknown_until_ns = m->config.started_ns + m->config.cache_limits.lease_ns;

	/* The log says how long, not this replica's own settings (rule 13). */
	c->former_until_ns = terms->lease_ns > 0 ? at->now_ns + terms->lease_ns : 0;
	c->former_unknown = m->config.may_be_rolled_back && at->now_ns < unknown_until_ns;
	if (c->former_unknown && c->former_until_ns < unknown_until_ns)
		c->former_until_ns = unknown_until_ns;
	c->review_ns = terms->lease_ns > 0 || terms->names.size > 0
			       ? at->now_ns + m->config.cache_limits.review_ns
			       : TIME_NEVER;
	c->pass_ns = TIME_NEVER;
	c->leases_until_ns = 0;
	c->is_proposed = c->lease_asked = c->wakes = false;
	memset(c->names_asked, 0, sizeof(c->names_asked));
}

void cache_end(struct master *m, const struct moment *at)
{
	changes_forget(m, at);
	cache_rests_end(m, TIME_NEVER);
}

void cache_tick(struct master *m, const struct moment *at)
{
	m->cache.invalidated = 0;
	terms_wake_some(m);
	former_leases_check(m, at->now_ns);
	if (at->now_ns >= m->cache.review_ns)
		terms_review(m, at);
	if (at->now_ns >= m->cache.pass_ns)
		changes_go_on(m, at);
}

int64_t cache_next_tick(const struct master *m)
{
	const struct master_cache *c = &m->cache;

	if (c->wakes)
		return m->last_now_ns;
	return time_earlier(time_earlier(c->pass_ns, c->review_ns),
			    former_leases_run(&m->cache) ? c->former_until_ns : TIME_NEVER);
}

void master_handover_prepare(struct master *m, const struct moment *at)
{
	m->cache.is_leaving = true;
	if (m->serving)
		terms_review(m, at);
}

void master_handover_end(struct master *m)
{
	m->cache.is_leaving = false;
}

bool master_handover_is_prepared(const struct master *m)
{
	return !m->serving || (cell_meta(m->cell)->cache.lease_ns == 0 && !m->cache.is_proposed);
}
