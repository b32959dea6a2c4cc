/*
 * The claim clock, as the serving master reads it.
 *
 * A master continues from the highest reading in the log, and adds the time of its session clock,
 * slowed by the drift bound. The claim clock therefore never runs faster than real time. A failover
 * loses the outage and the time since the last logged reading, so claims end late, but never early.
 */
#ifndef CHUBBY_MASTER_CLAIM_CLOCK_H
#define CHUBBY_MASTER_CLAIM_CLOCK_H

#include "base/time.h"

struct claim_clock {
	int64_t began_ms;         /* the logged reading at the start of the mastership */
	int64_t began_session_ns; /* the session clock at that moment */
	int32_t drift_ppm;
};

/* Returns how long a millisecond of the claim clock lasts on the session clock. One part per
 * million of a millisecond is a nanosecond. */
static inline int64_t claim_clock_step_ns(const struct claim_clock *c)
{
	return NS_PER_MS + c->drift_ppm;
}

/* Returns the reading, rounded down. */
static inline int64_t claim_clock_ms(const struct claim_clock *c, int64_t session_ns)
{
	return c->began_ms + (session_ns - c->began_session_ns) / claim_clock_step_ns(c);
}

/* Returns the time of the session clock at which the claim clock reaches that reading. */
static inline int64_t claim_clock_reaches(const struct claim_clock *c, int64_t reading_ms)
{
	return c->began_session_ns + (reading_ms - c->began_ms) * claim_clock_step_ns(c);
}

/* Returns a lower bound of the real time until a claim with that deadline expires. */
static inline int64_t claim_clock_left_ns(const struct claim_clock *c, int64_t session_ns,
					  int64_t deadline_ms)
{
	return time_later(deadline_ms - claim_clock_ms(c, session_ns), 0) * NS_PER_MS;
}

#endif
