/*
 * Handles idle sessions (Chubby section 2.8). The cell ends a session that has no handle and makes
 * no call for a minute. Such a session loses nothing: the application is not told, and its next
 * call opens another session. A session that had a handle when it ended has expired, and stays
 * expired.
 */
#include "session/calls.h"
#include "session/offer.h"
#include "session/search.h"

#define IDLE_END_CROSSING_NS NS_PER_S

bool session_has_nothing(const struct session *s)
{
	if (s->handles > 0 || s->keeps_nodes || s->closing)
		return false;
	for (const struct call *c = s->calls; c != NULL; c = c->hh.next) {
		if (c->caller_waits && c->request.handle.size > 0 &&
		    (c->request.kind != MESSAGE_CLOSE || c->unlocks))
			return false;
		/* The end of the session ends a wait for a job, as it ends one for a lock. A
		 * request that was only just sent may have crossed the end of an idle session. */
		if (call_wants_offer(c) && c->sent_count > 0 &&
		    s->now_ns - offer_began_ns(c) > IDLE_END_CROSSING_NS)
			return false;
	}
	return true;
}

/* Moves calls that certainly took no effect to the next session, and ends the others. */
static void calls_carry_over(struct session *s)
{
	struct call *c, *next;

	HASH_ITER(hh, s->calls, c, next) {
		/* The handle and grant of an ephemeral lock end with the session. */
		bool certain = c->sent_count == 0 || c->ephemeral != NULL ||
			       !request_is_numbered(&c->request);

		if (!c->caller_waits || c->request.kind == MESSAGE_CLOSE || !certain) {
			call_fail(s, c, call_fate(s, c), "the session ended meanwhile");
			continue;
		}
		c->sent_count = 0;
	}
}

void session_forget(struct session *s)
{
	s->id.n = 0;
	s->epoch.n = 0;
	s->bookmark = (struct wire_bookmark){0};
	s->lease_end_ns = 0;
	s->lease_told_ns = 0;
	s->grace_until_ns = TIME_NEVER;
	cell_forget(s);
	cache_forget(s);
	s->cache.is_out = false;
	watches_forget(s);
	numbers_forget(s);
}

void rest_begin(struct session *s)
{
	CHECK(session_has_nothing(s));
	link_drop(s);
	find_end(s);
	session_forget(s);
	session_move(s, SESSION_RESTING, ERROR_OK);
	calls_carry_over(s);
	if (s->calls != NULL)
		rest_end(s);
}

/* Leaves the idle state. Here the time for connecting does not count: calls wait for a master as
 * they would in jeopardy. */
void rest_end(struct session *s)
{
	int64_t wait_ns = s->config.grace_ns > s->config.connect_ns ? s->config.grace_ns
								    : s->config.connect_ns;

	CHECK(s->state == SESSION_RESTING);
	s->connect_until_ns = s->now_ns + wait_ns;
	session_move(s, SESSION_CONNECTING, ERROR_OK);
	find_begin(s);
}
