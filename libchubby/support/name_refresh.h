/*
 * Resolves the host names of a session's servers in the background, so that a failover does not
 * need DNS. The library and the gateway both use it. docs/design.md states the rule under "Host
 * names".
 */
#ifndef CHUBBY_NAME_REFRESH_H
#define CHUBBY_NAME_REFRESH_H

#include <stdint.h>

#include "base/time.h"

struct name_refresh {
	int64_t first_ns; /* when the lookups begin; 0: none are needed now */
	int64_t due_ns;   /* of the next step */
	int64_t factor;   /* of the least pause between lookups; 0: it is not drawn yet */
};

#define NAME_REFRESH_IDLE ((struct name_refresh){.due_ns = TIME_NEVER})

/* Begins the lookups that are due, and does not wait for them. Call this at `due_ns`, and whenever
 * the result of session_needed_servers() may have changed. `return_within_ns` tells the size of the
 * cell. */
void name_refresh_step(struct name_refresh *r, int64_t now_ns, int64_t return_within_ns,
		       const char *const *servers, uint32_t count);

#endif
