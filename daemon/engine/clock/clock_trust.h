/*
 * clock_trust: distrusts a wall clock that has jumped against the monotonic clock.
 *
 * An election raises the fencing tokens by the wall clocks (epoch_clock.c). If those are ahead, a
 * cell that is restored later begins below these tokens. So for CLOCK_DISTRUST_NS after a jump, the
 * trusted time is the earlier of what the clock shows and what it would show without the jump.
 *
 * A clock that is corrected after a rollback also jumps forward, and must be trusted, or forgotten
 * tokens would be issued again. test/model/clocks.c checks the rules that separate the two cases:
 *
 *   1. Jumps are trusted until this process has seen a serving master. Only the first election
 *      after a rollback has to raise the tokens.
 *   2. Jumps are trusted for a while after a start that shows signs of a rollback.
 *   3. A replica that starts after the jump cannot see it, and inherits the distrust of a peer.
 */
#ifndef CHUBBY_ENGINE_CLOCK_TRUST_H
#define CHUBBY_ENGINE_CLOCK_TRUST_H

#include "base/time.h"

#include <stdbool.h>

#define CLOCK_DISTRUST_NS (900 * NS_PER_S)
/* Smaller steps are not jumps. */
#define CLOCK_JUMP_MS INT64_C(1000)

struct clock_trust {
	int64_t started_ns;
	int64_t read_ns, offset_ms; /* the last reading; see wall_clock_offset_ms() */
	int64_t jump_ms;            /* sum of the distrusted jumps; positive: forward */
	int64_t until_ns;           /* end of the distrust; 0: there has been none */
	bool has_seen_master;       /* rule 1; set by the owner */
	bool expects_correction;    /* rule 2 */
};

void clock_trust_init(struct clock_trust *t, int64_t now_ns, int64_t unix_ms,
		      bool expects_correction);
/* Takes a reading of both clocks, and returns the trusted time. */
int64_t clock_trust_read(struct clock_trust *t, int64_t now_ns, int64_t unix_ms);
/* Takes the trusted time of a peer that distrusts its clock for a further `left_ns`. It is compared
 * with the last reading. */
void clock_trust_inherit(struct clock_trust *t, int64_t trusted_unix_ms, int64_t left_ns);

#endif
