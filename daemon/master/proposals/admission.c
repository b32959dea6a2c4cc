/*
 * Fair admission of changes.
 *
 * Below its limit of pending calls the master admits every change. A limit alone is unfair: each
 * place that becomes free goes to the client that retries most often, typically a gateway, and the
 * others starve. So a reserve beyond the limit admits one change at a time from each caller that
 * has none pending. A caller is a session, a guest, or, for calls without a session, a client as
 * quota.c defines it.
 *
 * Gateways multiplex many guests, so they may use only the first half of the reserve.
 */
#include "master/master_internal.h"

struct admission *admission_of(struct master *m, const struct inbound *in, const struct entry *e)
{
	struct lease *guest = NULL;

	if (in->lease == NULL)
		return &quota_of_caller(m, in)->admission;
	if (in->method->is_of_gateways && e->session.n != 0)
		guest = lease_find(m, e->session);
	return guest != NULL ? &guest->admission : &in->lease->admission;
}

bool admission_is_idle(const struct admission *a, struct calls *calls)
{
	return call_pending(calls, a->latest_origin) == NULL;
}

bool admission_has_room(const struct admission *a, struct calls *calls, uint32_t limit,
			bool is_of_gateway)
{
	const uint32_t pending = HASH_CNT(by_origin, calls->pending);
	const uint32_t reserve = MASTER_PENDING_RESERVE / (is_of_gateway ? 2 : 1);

	if (pending < limit)
		return true;
	return pending - limit < reserve && admission_is_idle(a, calls);
}
