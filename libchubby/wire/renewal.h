/*
 * renewal: when leases are renewed, and how fast a fleet connects to a replica. The master and the
 * clients apply the same rules; docs/any-language.md states them for other languages.
 */
#ifndef CHUBBY_WIRE_RENEWAL_H
#define CHUBBY_WIRE_RENEWAL_H

#include "base/time.h"

#include <stdbool.h>

/* Short leases were chosen for fast detection, and would otherwise multiply the KeepAlives. */
#define RENEWAL_HOLDER_MIN_NS (2 * NS_PER_S)
#define RENEWAL_STANDBY_MIN_NS (5 * NS_PER_S)
#define RENEWAL_STANDBY_MAX_NS (300 * NS_PER_S)
/* The longest time for which a planned stop waits for clients to settle, by default. */
#define RENEWAL_SETTLE_MAX_NS (60 * NS_PER_S)
/* Average distance at which clients come to a new master if they have nothing to ask. Up to
 * MASTER_RETURN_CROWD clients need no distance. */
#define MASTER_RETURN_APART_NS (1 * NS_PER_MS)
#define MASTER_RETURN_CROWD 100u
#define MASTER_RETURN_MAX_NS (60 * NS_PER_S)

/* Returns the time from one renewal to the next. A holder, which includes waiters and the owners of
 * ephemeral nodes, renews after a sixth of its lease. At least three quarters of the lease are
 * thus left for an outage and the reconnection. */
static inline int64_t renewal_interval_ns(int64_t lease_ns, bool is_holder)
{
	const int64_t relaxed_ns = lease_ns - lease_ns / 1000 * 417;

	return is_holder ? time_earlier(relaxed_ns, time_later(lease_ns / 6, RENEWAL_HOLDER_MIN_NS))
			 : relaxed_ns;
}

/* Returns the time over which the master asks this many sessions to spread their return. */
static inline int64_t renewal_return_within_ns(uint64_t sessions)
{
	if (sessions <= MASTER_RETURN_CROWD)
		return 0;
	if (sessions - MASTER_RETURN_CROWD >= MASTER_RETURN_MAX_NS / MASTER_RETURN_APART_NS)
		return MASTER_RETURN_MAX_NS;
	return (int64_t)(sessions - MASTER_RETURN_CROWD) * MASTER_RETURN_APART_NS;
}

/* Returns the period within which each holder opens, or restores, a standby connection to every
 * replica. A replica then sees about a hundred handshakes per second. The argument is the time over
 * which the master asks its clients to spread their return; 0 means that it has few clients, which
 * need no standby connections. */
static inline int64_t renewal_standby_period_ns(int64_t return_within_ns)
{
	if (return_within_ns <= 0)
		return 0;
	return time_later(10 * time_earlier(return_within_ns, RENEWAL_STANDBY_MAX_NS / 10),
			  RENEWAL_STANDBY_MIN_NS);
}

/* Returns how long after a replica's start the holders have connected to it again. If it was the
 * master, they first return to its successor, and pause before they begin a period. */
static inline int64_t renewal_settle_ns(int64_t return_within_ns)
{
	const int64_t period_ns = renewal_standby_period_ns(return_within_ns);

	return period_ns == 0 ? 0 : period_ns + 2 * (return_within_ns + NS_PER_S);
}

#endif
