/*
 * Limits how fast thousands of sessions look for a new master.
 *
 * When a master fails, all its clients lose it at the same moment. If each of them asked at once,
 * and again whenever an answer is late, the replicas would answer clients instead of electing a
 * master. So the master tells its clients beforehand over how much time they are to spread their
 * return. A session without a call takes a random part of that time, asks one replica at a time,
 * and waits longer after each attempt in vain. A master with few clients does not ask for that.
 */
#include "session/search.h"

/* Time for an election or a restart, in which clients should not ask. */
#define ELECTION_NS (500 * NS_PER_MS)
/* Time after which the session asks a second replica. It doubles for each further one. */
#define ASK_NEXT_NS (500 * NS_PER_MS)
#define ASK_NEXT_CALMLY_NS (1 * NS_PER_S)
/* Number of replicas that the session asks before its lease is over, since several may be gone
 * for good. */
#define ASKED_IN_TIME 6
/* Longest additional wait for an answer, for a session with a call. */
#define QUEUE_MOST_NS (500 * NS_PER_MS)
/* Pause before the second attempt. It doubles for each further one, up to the last of these. */
#define PAUSE_FIRST_NS (250 * NS_PER_MS)
#define PAUSE_DOUBLED_MAX 4u
#define PAUSE_MOST_WITH_CALL_NS (1 * NS_PER_S)
/* Leaves several attempts at each replica within the grace period. It is less than the time after
 * which the transport closes an idle connection, so even with jitter most attempts need no
 * handshake. */
#define RETRY_MOST_NS (8 * NS_PER_S)
/* A cell counts as slow at this number of unanswered handshakes. */
#define SLOW_HANDSHAKES 3u
#define DIAL_NEXT_SLOWLY_NS (2 * NS_PER_S)

bool crowd_is_there(const struct session *s)
{
	return s->return_within_ns > 0;
}

/* A connected replica names a master only while it hears from it, so that master is not frozen. */
static bool is_queued_at_master(const struct session *s)
{
	for (uint32_t i = 0; crowd_is_there(s) && i < s->server_count; i++) {
		const struct server *v = &s->servers[i];

		if (v->referral != NULL && server_contact(s, v) == CONTACT_ESTABLISHED &&
		    server_contact(s, v->referral) == CONTACT_HANDSHAKE)
			return true;
	}
	return false;
}

int64_t crowd_least_pause_ns(const struct session *s)
{
	return reconnect_least_pause_ns(s->return_within_ns, s->lease_told_ns);
}

struct reconnect_pace session_pace(const struct session *s)
{
	const bool may_use_balancer = server_may_be_balancer(s, &s->servers[s->link_server]);

	return (struct reconnect_pace){
		.lease_end_ns = s->lease_end_ns,
		.least_pause_ns = crowd_least_pause_ns(s),
		.is_large_cell = crowd_is_there(s),
		.may_use_balancer = may_use_balancer,
		/* While the lease lasts, replacing a dead handshake matters more. */
		.keeps_handshake = crowd_is_there(s)
					   ? !may_use_balancer && s->now_ns >= s->lease_end_ns
					   : newcomer_keeps_handshake(s),
	};
}

int64_t crowd_bound_ns(const struct session *s, int64_t pause_ns)
{
	return time_later(reconnect_bound_ns(pause_ns, s->lease_end_ns, s->now_ns),
			  time_earlier(pause_ns, crowd_least_pause_ns(s)));
}

bool crowd_is_calm(const struct session *s)
{
	return !s->closing && s->state != SESSION_CONNECTING && s->extensions.count == 0 &&
	       s->changes.count + s->looks.count + s->later.count + s->sent.count == 0;
}

/* The pause grows with the crowd, so each replica gets at most a thousand questions per second.
 * Otherwise the retries alone could keep a cell from starting again. It doubles after the lease,
 * because every attempt also queries DNS. */
int64_t crowd_retry_ns(const struct session *s)
{
	const int64_t pause_ns = time_later(s->return_within_ns, ASK_NEXT_CALMLY_NS);

	if (!crowd_is_there(s) || !crowd_is_calm(s))
		return 0;
	return time_earlier(s->now_ns < s->lease_end_ns ? pause_ns : 2 * pause_ns, RETRY_MOST_NS);
}

int64_t crowd_poll_ns(const struct session *s)
{
	return crowd_bound_ns(s, time_earlier(crowd_retry_ns(s), 2 * s->return_within_ns));
}

int64_t crowd_queue_ns(const struct session *s, int64_t since_ns)
{
	int64_t left_ns = (s->lease_end_ns - since_ns) / 4;

	if (!crowd_is_calm(s) || left_ns < QUEUE_MOST_NS)
		left_ns = QUEUE_MOST_NS;
	return time_later(time_earlier(s->return_within_ns / 4, left_ns), crowd_least_pause_ns(s));
}

int64_t crowd_ask_after_ns(const struct session *s, uint32_t asked)
{
	int64_t first_ns = crowd_is_calm(s) ? ASK_NEXT_CALMLY_NS : ASK_NEXT_NS;
	int64_t after_ns = first_ns * ((INT64_C(1) << (asked < 8 ? asked : 8)) - 1);
	int64_t left_ns = s->lease_end_ns - s->return_at_ns;

	return left_ns > 0 ? time_earlier(after_ns, left_ns / ASKED_IN_TIME * asked) : after_ns;
}

void crowd_note_use(struct session *s, const struct server *v)
{
	if (server_contact(s, v) == CONTACT_NONE)
		s->dialled_ns = s->now_ns;
}

/* A replica that has accepted a connection will name the master, unless it is frozen or cut off
 * from its quorum. That may be true of one, but hardly of half of them besides the lost master. */
int64_t crowd_dial_at_ns(const struct session *s)
{
	const int64_t left_ns = s->lease_end_ns - s->dialled_ns;
	const bool is_attaching = s->link_state == LINK_ATTACHING &&
				  server_contact(s, &s->servers[s->link_server]) ==
					  CONTACT_HANDSHAKE;
	const bool can_wait = crowd_is_there(s) && crowd_is_calm(s);
	uint32_t reached = 0, handshakes = 0;

	for (uint32_t i = 0; i < s->server_count; i++) {
		const enum contact contact = server_contact(s, &s->servers[i]);

		handshakes += contact == CONTACT_HANDSHAKE;
		reached += contact != CONTACT_NONE && !server_is_dead_end(s, &s->servers[i]) &&
			   (i != s->link_server || is_attaching);
	}
	if (is_queued_at_master(s) && !server_may_be_balancer(s, &s->servers[0]))
		return TIME_NEVER;
	if (s->dialled_ns == 0 || reached == 0 ||
	    (!crowd_is_there(s) && handshakes < SLOW_HANDSHAKES &&
	     !(is_attaching && reached > handshakes)))
		return 0;
	if (reached >= 2 && reached >= servers_member_count(s) / 2 &&
	    (handshakes >= SLOW_HANDSHAKES || is_attaching))
		return s->dialled_ns +
		       (can_wait ? RETRY_MOST_NS
				 : reconnect_bound_ns(DIAL_NEXT_SLOWLY_NS, s->lease_end_ns,
						      s->dialled_ns));
	if (!can_wait)
		return s->dialled_ns +
		       reconnect_bound_ns(ASK_NEXT_NS, s->lease_end_ns, s->dialled_ns);
	return s->dialled_ns +
	       (left_ns > 0 ? time_earlier(left_ns / 2, RETRY_MOST_NS) : RETRY_MOST_NS);
}

/* A question on a silent connection counts only while the link is silent too. The network is then
 * probably down, and the questions of the whole fleet will arrive together, before the election. */
bool crowd_has_asked_enough(const struct session *s)
{
	uint32_t asked = 0;

	if (!crowd_is_there(s) || !crowd_is_calm(s))
		return false;
	for (uint32_t i = 0; i < s->server_count; i++) {
		const struct server *v = &s->servers[i];

		asked += v->question != 0 && v->member &&
			 (s->link_state == LINK_LIVE ||
			  server_contact(s, v) == CONTACT_ESTABLISHED);
	}
	return asked >= 2 && asked >= servers_member_count(s) / 2;
}

/* The longest pause before this attempt. */
static int64_t pause_most_ns(const struct session *s, bool was_live)
{
	uint32_t doubled = s->vain < PAUSE_DOUBLED_MAX ? s->vain : PAUSE_DOUBLED_MAX;
	int64_t most_ns;

	if (was_live)
		/* The rest of the lease is for the search itself. */
		return crowd_is_calm(s) ? time_earlier(s->return_within_ns,
						       (s->lease_end_ns - s->now_ns) / 2)
					: 0;
	most_ns = crowd_bound_ns(s, time_earlier(PAUSE_FIRST_NS << doubled, s->return_within_ns));
	return crowd_is_calm(s) ? most_ns : time_earlier(most_ns, PAUSE_MOST_WITH_CALL_NS);
}

void crowd_put_off(struct session *s, bool was_live)
{
	int64_t most_ns, least_ns;

	s->return_at_ns = s->now_ns;
	if (!crowd_is_there(s))
		return;
	s->vain = was_live ? 0 : s->vain + 1;
	most_ns = pause_most_ns(s, was_live);
	s->rests_calmly = crowd_is_calm(s);
	if (most_ns <= 0)
		return;
	least_ns = was_live ? time_earlier(ELECTION_NS, most_ns / 4) : 0;
	s->return_at_ns = shared_search_align(s,
					      s->now_ns + rng_between(&s->rng, least_ns, most_ns));
}

bool crowd_is_left(const struct session *s)
{
	return s->rests_calmly && s->return_at_ns > s->now_ns && !crowd_is_calm(s);
}

void crowd_leave(struct session *s)
{
	int64_t by_ns = s->return_at_ns - s->now_ns;

	CHECK(by_ns > 0);
	s->return_at_ns = s->now_ns;
	for (uint32_t i = 0; i < s->server_count; i++) {
		if (s->servers[i].ask_at_ns != TIME_NEVER)
			s->servers[i].ask_at_ns -= by_ns;
	}
}
