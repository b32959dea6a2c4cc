/*
 * referrals: decides whether clients that never had a session with this master may displace it.
 *
 * A replica that tells a client the master's address has referred the client, and reports that in
 * its gossip. A referred client normally arrives a moment later. If referrals continue for some
 * seconds and no request at all arrives, the master is probably unreachable. This needs no help
 * from the client, so it works for every language and version.
 *
 * The cause may also be one misconfigured client that would not reach any master. So the cell
 * counts these handovers, and backs off exponentially: each one quadruples the time for which the
 * next master stays. The count travels in the gossip (test/model/moves.c), and is forgotten only
 * after two hours without failed referrals.
 */
#ifndef CHUBBY_MASTER_REFERRALS_H
#define CHUBBY_MASTER_REFERRALS_H

#include <stdbool.h>
#include <stdint.h>

#include "base/time.h"

/* Time for which a new master stays in any case, because its clients are on their way to it. */
#define NEW_MASTER_STAYS_NS (10 * NS_PER_S)

/* All times are on the host's clock; 0: never. */
struct referrals {
	int64_t made_ns;             /* as another replica: when it last referred a client */
	int64_t arrived_ns;          /* as the master: when a request of any client last arrived */
	int64_t first_ns, latest_ns; /* reports of referrals since then */
	uint32_t moves;              /* handovers that failed referrals have caused, */
	int64_t moves_until_ns;      /* and when they are forgotten */
};

/* The part that a replica gossips. */
struct referral_news {
	bool referred; /* it has referred a client within the last second */
	uint32_t moves;
	int64_t moves_left_ns;
};

struct referral_news referrals_tell(const struct referrals *r, int64_t now_ns);
/* Merges a peer's count of handovers into this replica's count. */
void referrals_merge(struct referrals *r, int64_t now_ns, const struct referral_news *news);
/* Records a peer's report of a referral. Returns whether referrals have been failing for long
 * enough to doubt that the master is reachable. */
bool referrals_fail(struct referrals *r, int64_t now_ns, int64_t round_trip_ns);
/* Returns how long a mastership lasts before failed referrals may end it. `had_sessions`: the
 * master has heard a session, so the last handover was of some use. */
int64_t referrals_stay_ns(const struct referrals *r, int64_t now_ns, bool had_sessions);
/* Counts a handover. */
void referrals_moved(struct referrals *r, int64_t now_ns);

#endif
