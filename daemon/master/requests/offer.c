#include "master/requests/offer.h"

#include "master/master_internal.h"
#include "master/access/handle.h"

void offer_request(struct master *m, struct inbound *in)
{
	const struct request *r = in->r;
	const char *why = NULL;
	struct open_call *c;
	struct bytes path;

	/* A request that is sent again replaces its earlier copy. */
	line_withdraw(m, r->session, r->offer.waiter);
	if (r->offer.withdraws) {
		reply_with(m, in->call, false, &(struct reply){.kind = MESSAGE_OFFER});
		return;
	}
	if (!path_resolve(m, in, r->offer.path, &path))
		return;
	if (!path_allowed(m, r->principal, path, HANDLE_READ | HANDLE_WRITE, &why)) {
		reply_error(m, in->call, r->kind, ERROR_PERMISSION_DENIED, why);
		return;
	}
	if (!line_fits(m->cell, path, r->offer.slots)) {
		reply_error(m, in->call, r->kind, ERROR_NOT_FOUND, line_does_not_fit);
		return;
	}
	if (m->calls.count >= m->config.limits.held) {
		hit_by_request(&m->limit_hits, HIT_CELL_WAITING_CALLS, m->config.limits.held,
			       in->r);
		reply_error(m, in->call, r->kind, ERROR_RESOURCE_EXHAUSTED,
			    "the cell has too many waiting calls; try again");
		return;
	}
	if (!quota_allows(m, in, QUOTA_HELD))
		return;
	c = call_hold(m, in, CALL_HELD);
	quota_call(c, in->lease->quota, QUOTA_HELD);
	line_join(m, in, c);
}

const char *offer_forbids_deletion(const struct master *m, const struct inbound *in,
				   struct bytes path)
{
	/* An earlier copy of the request may be in the log, so this one must not be refused. */
	return line_has_other_waiters(&m->lines, path, in->r->session) &&
			       !order_may_repeat(&in->lease->order, in->r->number)
		       ? "clients wait for its slots or jobs: stop them first"
		       : NULL;
}
