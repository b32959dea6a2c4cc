#include "support/spare_time.h"

#include "base/time.h"

/* The replica's thread may be this late on a machine with enough CPUs. On other machines, the
 * accepting thread also waits for a CPU, and adds its own delay. */
#define LATE_NS (20 * NS_PER_MS)
/* The longest delay is remembered, and decays by this fraction after each wait. */
#define WOKEN_KEPT 16
#define WOKEN_LATE_MAX_NS (500 * NS_PER_MS)
/* A thread that has overslept at the minimum rate catches up by at most this many steps. */
#define STEPS_AT_ONCE_MAX 8

bool spare_time_exists(const struct spare_time *s, int64_t now_ns)
{
	const int64_t due_ns = atomic_load(&s->load->due_ns);

	return !atomic_load(&s->load->is_busy) &&
	       (due_ns == 0 || now_ns - LATE_NS - s->woken_late_ns <= due_ns);
}

bool spare_time_allows(const struct spare_time *s, int64_t now_ns)
{
	return spare_time_exists(s, now_ns) || now_ns - s->stepped_ns >= s->every_ns;
}

void spare_time_take(struct spare_time *s, int64_t now_ns)
{
	if (spare_time_exists(s, now_ns))
		s->stepped_ns = now_ns;
	else
		s->stepped_ns = time_later(s->stepped_ns + s->every_ns,
					   now_ns - (STEPS_AT_ONCE_MAX - 1) * s->every_ns);
}

void spare_time_woken(struct spare_time *s, int64_t late_ns)
{
	if (late_ns < s->woken_late_ns)
		late_ns = s->woken_late_ns - (s->woken_late_ns - late_ns) / WOKEN_KEPT;
	s->woken_late_ns = time_earlier(late_ns, WOKEN_LATE_MAX_NS);
}
