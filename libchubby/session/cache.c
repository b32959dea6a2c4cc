/*
 * The session's part of the cache: the cache lease, invalidations, and which answers may be kept.
 * The copies are the driver's, which carries out the actions in their order. The numbers of the
 * rules are those of test/model/cache.md.
 */
#include "session/session_internal.h"

#define CACHE_LEASE_MAX_NS (3600 * NS_PER_S)

void session_cache_used(struct session *s, int64_t now_ns, uint64_t hits, uint64_t misses)
{
	s->cache.wanted_until_ns = now_ns + SESSION_CACHE_WANTED_NS;
	s->cache.hits = hits;
	s->cache.misses = misses;
}

void session_cache_end(struct session *s, int64_t now_ns)
{
	session_tick(s, now_ns);
	s->cache.has_ended = true;
	/* No copy is read any more by the time that the master hears of it (rule 12). */
	cache_forget(s);
	if (session_cache_is_out(s) && !s->closing)
		keepalive_send(s, true);
}

bool session_cache_is_out(const struct session *s)
{
	return s->cache.is_out && (s->state == SESSION_SAFE || s->state == SESSION_JEOPARDY) &&
	       (!s->cache.has_ended || s->link_state == LINK_LIVE);
}

static bool lease_is_wanted(const struct session *s)
{
	return s->cache.has_copies && s->now_ns < s->cache.wanted_until_ns;
}

void cache_ask(struct session *s, struct request *r)
{
	s->cache.asked = lease_is_wanted(s);
	s->cache.is_out = s->cache.is_out || s->cache.asked;
	s->cache.told_end = s->cache.has_ended;
	r->keep_alive.reads_cache = s->cache.asked;
	r->keep_alive.cache_ended = s->cache.has_ended;
	r->keep_alive.acked_invalidation_count = s->cache.acked != 0;
	r->keep_alive.acked_invalidations = &s->cache.acked;
	r->keep_alive.cache_hits = s->cache.hits;
	r->keep_alive.cache_misses = s->cache.misses;
}

void cache_lease_ask(struct session *s)
{
	/* An immediate KeepAlive tests the link. The one after it comes soon enough. */
	if (!s->cache.asked && lease_is_wanted(s) && s->link_state == LINK_LIVE &&
	    !s->keepalive_immediate)
		keepalive_send(s, false);
}

static void lease_set(struct session *s, int64_t until_ns)
{
	s->cache.until_ns = until_ns;
	action_add(s, SESSION_CACHE_LEASE)->until_ns = until_ns;
}

static void copies_drop(struct session *s, const struct reply *r)
{
	for (uint32_t i = 0; i < r->keep_alive.invalidation_count; i++) {
		const struct wire_invalidation *v = &r->keep_alive.invalidations[i];

		/* The master repeats an invalidation until it has the acknowledgement. */
		if (v->number <= s->cache.acked)
			continue;
		s->cache.acked = v->number;
		s->cache.drops++;
		action_add(s, SESSION_CACHE_DROP)->path = v->everything ? BYTES_NONE : v->path;
	}
}

/* Counts the lease from the moment at which the KeepAlive was sent (rule 1). */
static void lease_take(struct session *s, int64_t sent_ns, const struct reply *r)
{
	int64_t held_ns = r->keep_alive.held_ns, until_ns;
	int64_t left_ns = time_earlier(r->keep_alive.cache_ns, r->keep_alive.left_ns);

	if (left_ns <= 0 || left_ns > CACHE_LEASE_MAX_NS || held_ns < 0 ||
	    held_ns > CACHE_LEASE_MAX_NS)
		return;
	until_ns = lease_end(sent_ns, held_ns + left_ns, s->config.drift_ppm);
	if (until_ns > s->cache.until_ns)
		lease_set(s, until_ns);
}

void cache_kept_alive(struct session *s, int64_t sent_ns, const struct reply *r)
{
	s->cache.is_out = s->cache.is_out && !s->cache.told_end;
	if (r->epoch.n != s->epoch.n || s->closing || s->cache.has_ended)
		return;
	/* In this order: the lease must never cover a copy that is invalid (rule 3). */
	copies_drop(s, r);
	lease_take(s, sent_ns, r);
}

bool cache_may_keep(struct session *s, const struct call *c, const struct reply *r)
{
	/* An invalidation may have overtaken the answer (rule 8). */
	if (!r->cachable || !c->request.cache || c->cache_drops != s->cache.drops ||
	    s->cache.has_ended)
		return false;
	s->cache.has_copies = true;
	s->cache.wanted_until_ns = s->now_ns + SESSION_CACHE_WANTED_NS;
	return true;
}

void cache_forget(struct session *s)
{
	if (s->cache.until_ns != 0)
		lease_set(s, 0);
	if (s->cache.has_copies)
		(void)action_add(s, SESSION_CACHE_DROP);
	s->cache.has_copies = false;
	s->cache.acked = 0;
	s->cache.drops++;
}
