/*
 * Checks whether clients reach the master.
 *
 * The other replicas see nothing wrong with a master that only its clients cannot reach. These
 * clients ask the other replicas for it again and again, and each replica that is asked tells the
 * master. The reason may be one client's own trouble. So the master asks its other clients: it
 * answers some of the KeepAlives that it holds, and a client that gets such an answer sends the
 * next KeepAlive at once. If the master hears no session within a second, it hands the mastership
 * to the replica that the clients reach. Among distant replicas it waits a round trip longer: a
 * client asks for the master while its last change is under way, and that news comes late.
 *
 * Both signs are needed, so clients that are away change nothing. A new master stays for a while in
 * any case, because its clients are on their way to it. A master without sessions hands over too:
 * they may have expired because nobody reaches it, and no session loses anything by the change.
 *
 * Clients that never had a session with this master are weaker evidence: see referrals.h.
 */
#include "master/master_internal.h"

/* Time for which a client's question counts: a client that lost its master asks more often. */
#define SEARCH_COUNTS_NS (1 * NS_PER_S)
#define ANSWER_WITHIN_NS (1 * NS_PER_S)
/* Time from one test of the clients to the next. */
#define TEST_EVERY_NS (3 * NS_PER_S)
#define CLIENTS_ASKED 256
#define REELECTED_WITHIN_NS (1 * NS_PER_S)

/* After a change of members the same master is elected again, a moment later: that does not make it
 * a new one. */
void reachability_begin(struct reachability *r, const struct moment *at)
{
	if (r->ended_ns == 0 || at->now_ns - r->ended_ns >= REELECTED_WITHIN_NS)
		r->began_ns = at->now_ns;
	r->asked_ns = 0;
}

bool master_clients_search_it(const struct master *m, int64_t now_ns)
{
	return !m->serving && m->reachability.searched_ns != 0 &&
	       now_ns - m->reachability.searched_ns < SEARCH_COUNTS_NS;
}

/* Answers KeepAlives that the master holds: only these sessions have a connection here. Of very
 * many sessions it takes some of all ages, since the clients of one failed machine came
 * together. */
static void ask_clients(struct master *m, const struct moment *at)
{
	uint32_t step = HASH_COUNT(m->sessions.leases) / CLIENTS_ASKED + 1, passed = 0;
	struct lease *l, *next;

	HASH_ITER(hh, m->sessions.leases, l, next) {
		if (passed++ % step == 0 && l->keepalive != NULL && !l->expiry_proposed &&
		    !l->marked)
			keepalive_answer(m, at, l);
	}
}

/* Tests the sessions, and returns true once none of them has answered in time. */
static bool sessions_are_silent(struct master *m, const struct moment *at, int64_t round_trip_ns)
{
	const int64_t within_ns = ANSWER_WITHIN_NS + round_trip_ns;
	struct reachability *r = &m->reachability;

	/* A message that waits to be read may come from a client. */
	if (!m->serving || at->now_ns >= at->lease_until_ns || at->unread_since_ns != 0)
		return false;
	if (r->asked_ns != 0 && r->heard_ns >= r->asked_ns)
		r->asked_ns = 0; /* some client reaches this master */
	if (r->asked_ns != 0)
		return at->now_ns - r->asked_ns >= within_ns;
	if (at->now_ns - r->began_ns < NEW_MASTER_STAYS_NS ||
	    at->now_ns - r->tested_ns < TEST_EVERY_NS || at->now_ns - r->heard_ns < within_ns)
		return false;
	r->tested_ns = r->asked_ns = at->now_ns;
	session_clock_advance(m, at);
	ask_clients(m, at);
	return false;
}

static bool had_sessions(const struct reachability *r)
{
	return r->heard_ns != 0 && r->heard_ns >= r->began_ns;
}

int64_t master_stays_until(const struct master *m, int64_t now_ns)
{
	return m->reachability.began_ns +
	       referrals_stay_ns(&m->referrals, now_ns, had_sessions(&m->reachability));
}

/* A client whose call waits for a slow disk asks the other replicas too, and sends no KeepAlive
 * while its session begins or ends. It has reached this master nevertheless. */
static void pending_calls_note(struct master *m, int64_t now_ns)
{
	if (m->calls.pending != NULL)
		m->referrals.arrived_ns = m->reachability.heard_ns = now_ns;
}

bool master_misses_referred(struct master *m, const struct moment *at, int64_t round_trip_ns)
{
	pending_calls_note(m, at->now_ns);
	if (!referrals_fail(&m->referrals, at->now_ns, round_trip_ns) ||
	    at->now_ns < master_stays_until(m, at->now_ns))
		return false;
	/* A client that polls leaves no KeepAlive to answer, so it cannot be tested early. The
	 * referrals may only be the tests of its standby connections. */
	if (at->now_ns < m->reachability.polls_due_ns)
		return false;
	/* A test from before these referrals says nothing about them. */
	if (m->reachability.asked_ns < m->referrals.first_ns)
		m->reachability.asked_ns = 0;
	if (!sessions_are_silent(m, at, round_trip_ns))
		return false;
	referrals_moved(&m->referrals, at->now_ns);
	return true;
}

bool master_is_unreachable(struct master *m, const struct moment *at, int64_t round_trip_ns)
{
	pending_calls_note(m, at->now_ns);
	/* No client can have lost a master that never heard a session, whatever it claims. */
	return had_sessions(&m->reachability) ? sessions_are_silent(m, at, round_trip_ns)
					      : master_misses_referred(m, at, round_trip_ns);
}

struct referral_news master_referral_news(const struct master *m, int64_t now_ns)
{
	return referrals_tell(&m->referrals, now_ns);
}

void master_referral_news_heard(struct master *m, int64_t now_ns, const struct referral_news *news)
{
	referrals_merge(&m->referrals, now_ns, news);
}

void master_client_arrived(struct master *m, int64_t now_ns)
{
	m->referrals.arrived_ns = now_ns;
}
