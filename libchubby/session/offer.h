/*
 * Offers: calls that wait in the master's line for a slot or a job. The master keeps no record that
 * survives it, so each copy of a request says how long its caller has waited by then. The call's
 * `wait_until_ns` is the time at which the wait of the first copy would end.
 */
#ifndef CHUBBY_SESSION_OFFER_H
#define CHUBBY_SESSION_OFFER_H

#include "session/calls.h"

static inline bool call_wants_offer(const struct call *c)
{
	return c->request.kind == MESSAGE_OFFER && !c->request.offer.withdraws;
}

/* Returns when the caller began to wait, in this call or an earlier one. */
static inline int64_t offer_began_ns(const struct call *c)
{
	return c->wait_until_ns - c->request.offer.wait_ns - c->request.offer.waited_ns;
}

void offer_send(struct session *s, const struct call *c);
/* Takes the call out of the line, so that no offer waits for a caller that has gone. */
void offer_abandon(struct session *s, const struct call *c);

#endif
