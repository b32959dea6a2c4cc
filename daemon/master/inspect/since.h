/* The beginning of the mastership, which the replies to inspection requests report. */
#ifndef CHUBBY_MASTER_SINCE_H
#define CHUBBY_MASTER_SINCE_H

#include "master/master_internal.h"

static inline int64_t master_since_unix_ms(const struct master *m, const struct moment *at)
{
	return time_later(at->wall_unix_ms - (at->now_ns - m->reachability.began_ns) / NS_PER_MS,
			  0);
}

#endif
