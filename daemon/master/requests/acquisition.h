/* The parts of an Acquire (locks.c) that an Open with an acquire shares (open_lock.c). */
#ifndef CHUBBY_MASTER_ACQUISITION_H
#define CHUBBY_MASTER_ACQUISITION_H

#include "master/master_internal.h"

enum lock_mode lock_mode_of(const struct wire_acquire *asked);
/* Converts all but the node and the handle. Answers the call if it returns false. */
bool acquisition_of(struct master *m, const struct inbound *in, const struct wire_acquire *asked,
		    struct acquisition *ret_acquisition);
/* Returns the message for an acquire that the cell has refused, or NULL. */
const char *acquire_refusal(struct master *m, const struct open_call *c, enum error error);
struct wire_grant result_grant(struct master *m, const struct open_call *c, const struct result *r);

#endif
