#include "session/offer.h"

/* A client needs up to two round trips to lock a node, and each may wait for a disk. */
#define TAKE_ROUND_TRIPS 4
#define ROUND_TRIP_MAX_NS (500 * NS_PER_MS)

void offer_send(struct session *s, const struct call *c)
{
	struct request r = c->request;
	const int64_t left_ns = c->wait_until_ns - s->now_ns;

	r.offer.waiter = c->id;
	r.offer.waited_ns += time_later(r.offer.wait_ns - left_ns, 0);
	if (r.offer.wait_ns > 0)
		r.offer.wait_ns = time_later(left_ns, NS_PER_MS);
	if (s->quickest_ns != TIME_NEVER)
		r.offer.take_ns += TAKE_ROUND_TRIPS *
				   time_earlier(s->quickest_ns, ROUND_TRIP_MAX_NS);
	link_send(s, c->id, &r);
}

void offer_abandon(struct session *s, const struct call *c)
{
	const struct request r = {.kind = MESSAGE_OFFER,
				  .offer = {.waiter = c->id, .withdraws = true}};

	if (c->state == CALL_HELD)
		(void)call_new(s, &r, 0);
}
