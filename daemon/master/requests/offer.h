/* Clients that want a slot of a semaphore or a job of a queue: see lines/lines.h. */
#ifndef CHUBBY_MASTER_OFFER_H
#define CHUBBY_MASTER_OFFER_H

#include "master/calls/calls.h"

void offer_request(struct master *m, struct inbound *in);
/* Returns why the request must not delete the node at this path, or NULL. A waiting worker would
 * create its queue again, and the new directory would lack the ACL of the old one. As with
 * locks, a session's own waiters do not prevent its deletions. */
const char *offer_forbids_deletion(const struct master *m, const struct inbound *in,
				   struct bytes path);

#endif
