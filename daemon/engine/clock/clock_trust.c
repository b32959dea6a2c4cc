#include "engine/clock/clock_trust.h"

#include "engine/clock/wall_clock.h"

/* NTP may change the speed of the wall clock by a tenth, which is less than this part. */
#define SLEW_PART 8
/* A peer notices a jump at its next reading, and its message takes time. */
#define NOTICED_WITHIN_NS (5 * NS_PER_S)

static bool exceeds(int64_t step_ms, int64_t limit_ms)
{
	return step_ms > limit_ms || step_ms < -limit_ms;
}

static bool awaits_correction(const struct clock_trust *t)
{
	return t->expects_correction && t->read_ns - t->started_ns < CLOCK_DISTRUST_NS;
}

void clock_trust_init(struct clock_trust *t, int64_t now_ns, int64_t unix_ms,
		      bool expects_correction)
{
	*t = (struct clock_trust){
		.started_ns = now_ns,
		.read_ns = now_ns,
		.offset_ms = wall_clock_offset_ms(now_ns, unix_ms),
		.expects_correction = expects_correction,
	};
}

int64_t clock_trust_read(struct clock_trust *t, int64_t now_ns, int64_t unix_ms)
{
	const int64_t step_ms = wall_clock_offset_ms(now_ns, unix_ms) - t->offset_ms;
	const int64_t slew_ms = (now_ns - t->read_ns) / NS_PER_MS / SLEW_PART;

	t->read_ns = now_ns;
	t->offset_ms += step_ms;
	if (now_ns >= t->until_ns)
		t->jump_ms = 0;
	if (exceeds(step_ms, CLOCK_JUMP_MS + slew_ms) && (t->has_seen_master || t->jump_ms != 0) &&
	    !awaits_correction(t)) {
		t->jump_ms = exceeds(t->jump_ms + step_ms, CLOCK_JUMP_MS) ? t->jump_ms + step_ms
									  : 0;
		t->until_ns = now_ns + CLOCK_DISTRUST_NS;
	}
	return t->jump_ms > 0 ? unix_ms - t->jump_ms : unix_ms;
}

void clock_trust_inherit(struct clock_trust *t, int64_t trusted_unix_ms, int64_t left_ns)
{
	const int64_t ahead_ms = t->offset_ms - wall_clock_offset_ms(t->read_ns, trusted_unix_ms);
	const int64_t noticed_ns = t->read_ns + left_ns - CLOCK_DISTRUST_NS;
	const bool has_watched = t->has_seen_master &&
				 t->started_ns < noticed_ns - NOTICED_WITHIN_NS;

	/* A process inherits only once, so that replicas cannot prolong each other's distrust. */
	if (t->until_ns != 0 || has_watched || awaits_correction(t) || ahead_ms <= CLOCK_JUMP_MS)
		return;
	t->jump_ms = ahead_ms;
	t->until_ns = t->read_ns + left_ns;
}
