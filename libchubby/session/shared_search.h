/*
 * shared_search: one search for the master on behalf of the sessions that share their connections.
 *
 * A process may have thousands of sessions. If each searched on its own, a slow cell would receive
 * more questions the later it is, and would never catch up. In a large cell, one session therefore
 * searches, and the others only check now and then whether a master has answered one of them. That
 * is a hint, like the answer of a replica: each session still attaches, and renews its own lease.
 */
#ifndef CHUBBY_SESSION_SHARED_SEARCH_H
#define CHUBBY_SESSION_SHARED_SEARCH_H

#include "session/session.h"

/* The host owns this, and zeroes it before its first use. */
struct shared_search {
	uint32_t members;
	const struct session *searcher; /* NULL: none */
	int64_t phase_ns;               /* the members wake up together, at this offset */
	/* The master that has last answered a KeepAlive of a member, and when. */
	char master[WIRE_ADDRESS_MAX_BYTES];
	uint8_t cell_id[WIRE_CELL_ID_BYTES];
	struct epoch epoch;
	int64_t heard_ns;
	int64_t abandoned_ns; /* when a member last found that its cell is gone */
};

/* Makes the session a member of this search instead of its former one. NULL: it searches alone. The
 * members must use one clock, and their inputs must not be concurrent. */
void session_share_search(struct session *s, struct shared_search *search);

#endif
