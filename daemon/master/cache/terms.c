/*
 * Keeps the terms of the caches in the log, and lets a new master obey them (rules 13 to 15).
 *
 * A new master does not know who has copies. So it holds changes of data until the cache leases of
 * its predecessors are over. The log tells it how long these are, or that there are none. The log
 * also tells in which directories names are cached: a new node elsewhere, such as a lock on a new
 * name, need not wait.
 *
 * The terms are raised before a client gets what they cover, and lowered in a review after nobody
 * has it. One entry is under way at a time, and meanwhile only what both terms allow is given out.
 */
#include "master/master_internal.h"

#define SESSIONS_AT_ONCE 2048u

static bool has_bit(struct bytes set, uint32_t bit)
{
	return set.size > 0 && (set.data[bit / 8] >> (bit % 8) & 1) != 0;
}

static void set_bit(uint8_t set[CELL_CACHED_NAMES_BYTES], uint32_t bit)
{
	set[bit / 8] |= (uint8_t)(1u << (bit % 8));
}

static struct bytes set_of(const uint8_t set[CELL_CACHED_NAMES_BYTES])
{
	for (size_t i = 0; i < CELL_CACHED_NAMES_BYTES; i++) {
		if (set[i] != 0)
			return (struct bytes){set, CELL_CACHED_NAMES_BYTES};
	}
	return BYTES_NONE;
}

/* ---- the terms of this master --------------------------------------------------------------- */

bool terms_allow_leases(const struct master *m)
{
	int64_t lease_ns = m->config.cache_limits.lease_ns;

	return cell_meta(m->cell)->cache.lease_ns >= lease_ns &&
	       (!m->cache.is_proposed || m->cache.proposed_lease_ns >= lease_ns);
}

bool terms_allow_names(const struct master *m, uint32_t bit)
{
	const struct bytes proposed = {m->cache.proposed_names, CELL_CACHED_NAMES_BYTES};

	return has_bit(cell_meta(m->cell)->cache.names, bit) &&
	       (!m->cache.is_proposed || has_bit(proposed, bit));
}

/* Proposes the terms that are needed, if they are not in the log. `may_lower`: they need not cover
 * what the log has now. */
static void terms_propose(struct master *m, const struct moment *at, bool may_lower)
{
	const struct cache_terms *logged = &cell_meta(m->cell)->cache;
	struct master_cache *c = &m->cache;
	bool has_leases = (c->lease_asked && !c->is_leaving) || c->leases_until_ns > at->now_ns;
	struct entry e = {.kind = ENTRY_CACHE_TERMS, .guard_epoch = m->epoch};

	if (c->is_proposed)
		return;
	c->proposed_lease_ns = has_leases ? m->config.cache_limits.lease_ns : 0;
	if (!may_lower && c->proposed_lease_ns < logged->lease_ns)
		c->proposed_lease_ns = logged->lease_ns;
	memcpy(c->proposed_names, c->names_asked, sizeof(c->proposed_names));
	for (uint32_t bit = 0; bit < CACHE_NAME_BITS; bit++) {
		if ((c->name_notes != NULL && c->name_notes[bit] > 0) ||
		    (!may_lower && has_bit(logged->names, bit)))
			set_bit(c->proposed_names, bit);
	}
	e.cache_terms = (struct cache_terms){c->proposed_lease_ns, set_of(c->proposed_names)};
	if (e.cache_terms.lease_ns == logged->lease_ns &&
	    bytes_equal(e.cache_terms.names, logged->names))
		return;
	e.cache_terms.names = output_copy(m, e.cache_terms.names);
	c->is_proposed = true;
	propose(m, at, &e);
}

static void terms_raise(struct master *m, const struct moment *at)
{
	if (m->cache.review_ns == TIME_NEVER)
		m->cache.review_ns = at->now_ns + m->config.cache_limits.review_ns;
	terms_propose(m, at, false);
}

void terms_ask_leases(struct master *m, const struct moment *at)
{
	m->cache.lease_asked = true;
	if (!terms_allow_leases(m))
		terms_raise(m, at);
}

void terms_ask_names(struct master *m, const struct moment *at, uint32_t bit)
{
	set_bit(m->cache.names_asked, bit);
	terms_raise(m, at);
}

void terms_decided(struct master *m, const struct moment *at)
{
	const struct cache_terms *logged = &cell_meta(m->cell)->cache;
	struct master_cache *c = &m->cache;

	c->is_proposed = false;
	if (c->is_leaving || logged->lease_ns != c->proposed_lease_ns ||
	    !bytes_equal(logged->names, set_of(c->proposed_names))) {
		/* The log has refused the entry, or a handover waits. */
		c->review_ns = time_earlier(c->review_ns, at->now_ns + RETRY_AFTER_NS);
		return;
	}
	terms_propose(m, at, false);
	/* Sessions wait for the first leases. Later entries about names concern none of them. */
	if (c->leases_until_ns > at->now_ns || !terms_allow_leases(m))
		return;
	c->wakes = c->lease_asked;
	c->woken_until = (struct session_id){0};
	terms_wake_some(m);
}

void terms_wake_some(struct master *m)
{
	struct master_cache *c = &m->cache;

	for (uint32_t i = 0; c->wakes && i < visits_at_once(m, SESSIONS_AT_ONCE); i++) {
		const struct session *s = cell_session_after(m->cell, c->woken_until);

		c->wakes = s != NULL;
		if (s == NULL)
			return;
		c->woken_until = s->id;
		if (s->caches)
			cache_lease_allowed(m, lease_find(m, s->id));
	}
}

void terms_review(struct master *m, const struct moment *at)
{
	const struct cache_terms *logged = &cell_meta(m->cell)->cache;
	struct master_cache *c = &m->cache;
	int64_t over_ns = c->leases_until_ns > c->former_until_ns ? c->leases_until_ns
								  : c->former_until_ns;

	/* The next master must wait for the leases of this master's predecessors too. */
	terms_propose(m, at, !former_leases_run(&m->cache));
	if (terms_allow_leases(m))
		c->lease_asked = false;
	memset(c->names_asked, 0, sizeof(c->names_asked));
	c->review_ns = TIME_NEVER;
	if (c->is_proposed || logged->lease_ns > 0 || logged->names.size > 0)
		c->review_ns = at->now_ns + m->config.cache_limits.review_ns;
	if (c->is_leaving && over_ns > at->now_ns)
		c->review_ns = over_ns;
}

/* ---- the leases of former masters ----------------------------------------------------------- */

bool former_leases_run(const struct master_cache *cache)
{
	return cache->former_until_ns != 0;
}

bool former_leases_cover_names(const struct master *m, struct bytes directory)
{
	if (m->cache.former_unknown)
		return true;
	return has_bit(cell_meta(m->cell)->cache.names, cached_names_bit(directory));
}

void former_lease_expect(struct master_cache *cache, struct lease *l, const struct session *s)
{
	l->cache.is_unconfirmed = s->caches;
	cache->unconfirmed += s->caches;
}

void former_lease_over(struct master *m, struct lease *l)
{
	if (!l->cache.is_unconfirmed)
		return;
	l->cache.is_unconfirmed = false;
	m->cache.unconfirmed--;
	if (m->serving)
		former_leases_check(m, m->last_now_ns);
}

void former_leases_check(struct master *m, int64_t now_ns)
{
	bool all_are_back = m->takeover.phase != TAKEOVER_SESSIONS && m->cache.unconfirmed == 0;

	all_are_back = all_are_back && !m->cache.former_unknown;
	if (!former_leases_run(&m->cache) || (now_ns < m->cache.former_until_ns && !all_are_back))
		return;
	m->cache.former_until_ns = 0;
	changes_may_go_on(m);
}
