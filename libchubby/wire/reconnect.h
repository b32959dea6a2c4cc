/*
 * reconnect: what the session core and the transport share of the rule for finding the master
 * (docs/design.md, "Finding the master").
 */
#ifndef CHUBBY_WIRE_RECONNECT_H
#define CHUBBY_WIRE_RECONNECT_H

#include "base/time.h"

#include <stdbool.h>

#define RECONNECT_STEP_MIN_NS (200 * NS_PER_MS)

/* The state of a client's best connection to one address. */
enum contact {
	CONTACT_NONE,      /* there is none, TCP has not connected, or it has fallen silent */
	CONTACT_HANDSHAKE, /* the server's machine has accepted it, but the server has not */
	CONTACT_ESTABLISHED,
};

/* These values determine how urgently a session reconnects. */
struct reconnect_pace {
	int64_t lease_end_ns;   /* 0: there has been no lease */
	int64_t least_pause_ns; /* see reconnect_least_pause_ns() */
	bool is_large_cell;
	bool may_use_balancer; /* a new connection may lead to another replica than the link's */
	bool keeps_handshake;  /* a new connection would only join the end of the same queue */
};

/* Limits a wait to one step, which is a quarter of the remaining lease. Without a lease, it returns
 * the wait unchanged. */
static inline int64_t reconnect_bound_ns(int64_t wait_ns, int64_t lease_end_ns, int64_t now_ns)
{
	const int64_t step_ns = time_later((lease_end_ns - now_ns) / 4, RECONNECT_STEP_MIN_NS);

	return now_ns < lease_end_ns ? time_earlier(wait_ns, step_ns) : wait_ns;
}

/* Returns the least pause between two attempts of a session, however little of its lease is left.
 * It is 100 microseconds for each session of the cell, so the total rate of attempts does not grow
 * with the fleet. It is at most a tenth of the lease, so a short lease has several attempts. */
static inline int64_t reconnect_least_pause_ns(int64_t return_within_ns, int64_t lease_ns)
{
	return time_earlier(return_within_ns, lease_ns) / 10;
}

#endif
