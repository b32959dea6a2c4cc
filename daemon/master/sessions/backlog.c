/*
 * Extra time for sessions whose clients are still queueing for a new master.
 *
 * A client needs some time to notice a silent master, and then spreads its return over a time that
 * the master has announced. A session that returns later than that shows a backlog of
 * reconnections, at a replica or at the clients. While such sessions keep arriving, the others are
 * neither marked nor expired. No client is told of the extra time, so it cannot prolong a lease
 * that a client relies on.
 */
#include "master/master_internal.h"
#include "wire/renewal.h"

/* The time that a client needs to give up on a renewal that is due, and to find the new master. */
#define SEARCH_NS (3 * NS_PER_S)
/* The backlog is over when no session has returned for this long. */
#define QUIET_NS (5 * NS_PER_S)

int64_t return_within_ns(const struct master *m)
{
	return renewal_return_within_ns(own_session_count(m));
}

bool master_awaits_standbys(const struct master *m, int64_t now_ns)
{
	return now_ns - m->config.started_ns < renewal_settle_ns(return_within_ns(m));
}

bool master_clients_settle(const struct master *m, int64_t now_ns)
{
	const int64_t within_ns = return_within_ns(m);

	if (now_ns - m->config.started_ns < RENEWAL_SETTLE_MAX_NS &&
	    master_awaits_standbys(m, now_ns))
		return true;
	return m->serving && within_ns > 0 &&
	       m->session_now_ns < time_later(m->takeover.began_ns + within_ns + MASTER_SILENT_NS,
					      m->takeover.backlog_until_ns);
}

/* Returns how long after a failover the session returns at the latest, if nothing delays it. A
 * backlog must show before the first default leases end. */
static int64_t returns_by_ns(const struct master *m, const struct lease *l)
{
	const bool holds = cell_session_holds(m->cell, (struct session_id){l->session});
	const int64_t lease_ns = time_later(l->lease_ns, MASTER_LEASE_DEFAULT_NS);
	const int64_t due_ns = renewal_interval_ns(lease_ns, holds) +
			       (lease_ns - MASTER_LEASE_DEFAULT_NS) / 12;

	return time_earlier(due_ns + SEARCH_NS + return_within_ns(m), lease_ns - NS_PER_S);
}

void backlog_note_return(struct master *m, const struct lease *l)
{
	struct takeover *t = &m->takeover;

	if (l->has_returned || l->created_here || l->is_guest || return_within_ns(m) == 0 ||
	    m->session_now_ns <= t->began_ns + returns_by_ns(m, l))
		return;
	t->backlog_until_ns = time_earlier(m->session_now_ns + QUIET_NS,
					   t->began_ns + MASTER_LEASE_DEFAULT_NS +
						   MASTER_RETURN_MAX_NS);
}

bool backlog_excuses(const struct master *m, const struct lease *l)
{
	return l->may_be_late && m->session_now_ns < m->takeover.backlog_until_ns;
}
