/* Records the client's side of a lease. Its struct session is not the cell's, hence this file. */
#include "recorder.h"

#include "session/session_internal.h"

void __real_link_answered(struct session *s, const struct reply *r);
void __wrap_link_answered(struct session *s, const struct reply *r);

void __wrap_link_answered(struct session *s, const struct reply *r)
{
	const int64_t before_ns = s->lease_end_ns;

	__real_link_answered(s, r);
	if (s->lease_end_ns > before_ns && s->lease_end_ns > s->now_ns)
		step_record("trust s=%" PRIu64 " t=%" PRId64, s->id.n,
			    (s->lease_end_ns - s->now_ns) / 1000);
}
