/* The request of a client that wants a slot of a semaphore or a job of a queue. */
#ifndef CHUBBY_MASTER_OFFER_H
#define CHUBBY_MASTER_OFFER_H

#include "master/calls/calls.h"

void offer_request(struct master *m, struct inbound *in);

#endif
