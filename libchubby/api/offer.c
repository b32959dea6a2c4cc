/*
 * Waits in the master's line until it offers a free slot of a semaphore, or a job of a queue.
 */
#include "api/offer.h"

#include <stdio.h>

#include "api/api.h"
#include "api/owner.h"
#include "base/clock.h"
#include "base/units.h"

#define HOLD_MS 30000
/* The time that a client asks for to lock what it is offered. It doubles after each miss, so that a
 * slow client does not starve. */
#define TAKE_FIRST_NS (200 * NS_PER_MS)
#define TAKE_DOUBLINGS_MAX 4u

_Static_assert(OFFER_LITTER_MAX == WIRE_LITTER_MAX, "the limits of litter differ");
_Static_assert(CHUBBY_SEMAPHORE_MAX_SLOTS == SLOTS_MAX, "the limits of slots differ");

enum chubby_code offer_start(struct chubby *cell, const char *path, uint32_t slots,
			     const char *owner, int64_t wait_ms, int64_t waited_ms, uint32_t misses,
			     chubby_done_callback *done, void *context,
			     struct chubby_call **ret_call, struct chubby_error *ret_error)
{
	struct client_request ask = {.request.kind = MESSAGE_OFFER,
				     .verb = "wait for",
				     .path = path,
				     .deadline_ns = TIME_NEVER};
	enum chubby_code code = path_argument_check(ask.verb, path, ret_error);

	if (code == CHUBBY_OK)
		code = owner_check(owner, ret_error);
	if (code != CHUBBY_OK)
		return code;
	if (waited_ms < 0 || waited_ms > DURATION_MAX_MS)
		return error_report(ret_error, CHUBBY_INVALID_ARGUMENT,
				    "waited_ms: want the milliseconds since the wait began");
	ask.request.offer.path = bytes_of_text(path);
	ask.request.offer.slots = slots;
	ask.request.offer.owner = bytes_of_text(owner != NULL ? owner : "");
	ask.request.offer.wait_ns = (wait_ms < 0 || wait_ms > HOLD_MS ? HOLD_MS : wait_ms) *
				    NS_PER_MS;
	ask.request.offer.waited_ns = waited_ms * NS_PER_MS;
	ask.request.offer.take_ns = TAKE_FIRST_NS
				    << (misses < TAKE_DOUBLINGS_MAX ? misses : TAKE_DOUBLINGS_MAX);
	ask.lock.wait_until_ns = clock_now_ns() + ask.request.offer.wait_ns;
	/* Like the wait for a lock, an unlimited wait lasts as long as its session. */
	if (wait_ms >= 0 && cell != NULL && cell->call_ns != TIME_NEVER)
		ask.deadline_ns = ask.lock.wait_until_ns + cell->call_ns;
	return client_call_start_in(cell, &ask, form_callback(done, context, ret_call), ret_error);
}

enum chubby_code offer_finish(struct chubby_call *call, struct offer *ret_offer,
			      struct chubby_error *ret_error)
{
	const struct wire_offer *o = &call->reply.offer;
	enum chubby_code code;

	if (!client_call_finish_begin(call, MESSAGE_OFFER, &code, ret_error))
		return code;
	if (code == CHUBBY_OK) {
		*ret_offer = (struct offer){.node = {o->batch, o->number},
					    .tries = {.has_file = o->has_tries,
						      .has_failed = o->failed_try != 0,
						      .count = o->failed_try},
					    .has_older_waiters = o->has_older_waiters,
					    .litter_count = o->litter_count};
		for (uint32_t i = 0; i < o->litter_count; i++)
			snprintf(ret_offer->litter[i], sizeof(ret_offer->litter[i]), "%.*s",
				 (int)o->litter[i].size, (const char *)o->litter[i].data);
	}
	client_call_finish_end(call);
	return code;
}

enum chubby_code chubby_offer_start(struct chubby *cell, const char *path, uint32_t slots,
				    const char *owner, int64_t wait_ms, int64_t waited_ms,
				    uint32_t misses, chubby_done_callback *done, void *context,
				    struct chubby_call **ret_call, struct chubby_error *ret_error)
{
	if (slots < 1 || slots > CHUBBY_SEMAPHORE_MAX_SLOTS)
		return error_report(ret_error, CHUBBY_INVALID_ARGUMENT, "slots: want 1 to %d",
				    CHUBBY_SEMAPHORE_MAX_SLOTS);
	return offer_start(cell, path, slots, owner, wait_ms, waited_ms, misses, done, context,
			   ret_call, ret_error);
}

enum chubby_code chubby_offer_finish(struct chubby_call *call, uint32_t *ret_slot,
				     bool *ret_has_older_waiters, struct chubby_error *ret_error)
{
	struct offer offer = {0};
	const enum chubby_code code = offer_finish(call, &offer, ret_error);

	if (code != CHUBBY_OK)
		return code;
	*ret_slot = (uint32_t)offer.node.number;
	*ret_has_older_waiters = offer.has_older_waiters;
	return CHUBBY_OK;
}
