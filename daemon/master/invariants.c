/* Checks what holds after every call; numbers as in master.h. */
#include "master/master_internal.h"

static const char *lease_invariants(const struct master *m, const struct lease *l)
{
	const struct session *s = cell_session(m->cell, (struct session_id){l->session});

	if (s == NULL)
		return "M4: a lease without a session";
	if (l->expiry_proposed && l->expiry.position != 0)
		return "M2: a session whose expiry is proposed has a deadline again";
	if (!l->expiry_proposed && !l->unmark_proposed && l->expiry.position == 0)
		return "M2: a session without a deadline";
	if (s->mark_left_ns >= 0 && !l->marked)
		return "M5: a mark in the log that the lease does not know of";
	if (l->silent != (l->keepalive == NULL && !l->is_guest))
		return "M5: a session without a KeepAlive that is not in the list of those";
	if (l->keepalive != NULL && l->answer.position == 0 && !l->expiry_proposed &&
	    !l->unmark_proposed)
		return "M1: a KeepAlive that nothing will answer";
	if (l->cache.until_ns > m->last_now_ns &&
	    (!s->caches || cell_meta(m->cell)->cache.lease_ns == 0))
		return "M8: a cache lease of which the next master would not know";
	return NULL;
}

/* Checks that every open call is in one place from which it will be answered. */
static const char *call_invariants(const struct master *m)
{
	const struct lease *l, *next;
	uint32_t places = m->find_count + m->calls.watching_count + m->claims.waiters.call_count +
			  m->lines.waiter_count + HASH_CNT(by_origin, m->calls.pending);

	for (const struct open_call *c = m->calls.due; c != NULL; c = c->next_held)
		places++;
	HASH_ITER(hh, m->sessions.leases, l, next) {
		places += l->keepalive != NULL ? 1 : 0;
		for (const struct open_call *w = l->waits; w != NULL; w = w->by_origin.next) {
			for (const struct open_call *c = w; c != NULL; c = c->next_held)
				places++;
		}
	}
	return places == m->calls.count ? NULL : "M1: an open call that nothing will answer";
}

const char *master_invariants(const struct master *m)
{
	const struct lease *l, *next;
	const char *broken = call_invariants(m);

	if (broken == NULL)
		broken = lock_waits_invariants(m);
	if (broken == NULL)
		broken = quota_invariants(m);
	if (broken != NULL)
		return broken;
	if (!m->serving)
		return m->sessions.leases == NULL && m->quotas == NULL &&
				       m->calls.pending == NULL &&
				       m->timers.count + m->sessions.expiries.count == 0 &&
				       m->retry_count == 0 && m->sessions.silent == NULL &&
				       m->sessions.ending == 0 && m->delays.heap == NULL &&
				       m->watches.paths == NULL && m->cache.changes == NULL &&
				       m->cache.unconfirmed == 0
			       ? NULL
			       : "M3: something is left of a mastership";
	HASH_ITER(hh, m->sessions.leases, l, next) {
		broken = lease_invariants(m, l);
		if (broken != NULL)
			return broken;
	}
	if (m->cache.waiting != NULL && m->cache.pass_ns == TIME_NEVER &&
	    !pacing_is_full(&m->cache.pacing))
		return "M1: entries that wait, and that nothing will propose";
	if (m->takeover.phase != TAKEOVER_SESSIONS &&
	    HASH_COUNT(m->sessions.leases) != cell_session_count(m->cell))
		return "M4: a session without a lease";
	return NULL;
}
