/* Records that a client has reached a limit, for the host's log and metrics. `max` is the limit's
 * value, or 0 if it has no single value. */
#ifndef CHUBBY_MASTER_CALLS_HITS_H
#define CHUBBY_MASTER_CALLS_HITS_H

#include "master/calls/calls.h"
#include "support/limit_hits.h"

void hit_by_request(struct limit_hits *hits, enum limit_kind kind, uint32_t max,
		    const struct request *r);
/* `q` is NULL if the client is not known. */
void hit_by_client(struct limit_hits *hits, enum limit_kind kind, uint32_t max,
		   const struct quota *q);

#endif
