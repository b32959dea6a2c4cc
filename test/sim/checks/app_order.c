/*
 * Checks that the changes of a session take effect in the order in which they were first sent,
 * whatever was refused, lost and sent again, and that the Close of a lock overtakes none of them.
 */
#include "full.h"

static struct app_order *order_of(struct sim_app *a, struct session_id session)
{
	if (a->order.session != session.n)
		a->order = (struct app_order){.session = session.n};
	return &a->order;
}

void sim_order_sent(struct sim_app *a, const struct request *r)
{
	struct app_order *order = order_of(a, r->session);

	if (r->number > order->sent)
		order->sent = r->number;
	for (uint32_t i = 0; r->kind == MESSAGE_CLOSE && i < APP_NODES; i++) {
		struct app_handle *h = &a->handles[i];

		if (h->closed_behind == 0 &&
		    bytes_equal(r->handle, (struct bytes){h->token, h->token_size}))
			h->closed_behind = order->sent;
	}
}

static bool was_tried(const struct outcome *o)
{
	const enum error e = o->result.error;

	return !o->repeated && e != ERROR_EPOCH_CHANGED && e != ERROR_SESSION_EXPIRED &&
	       e != ERROR_UNAVAILABLE && e != ERROR_REQUEST_OUT_OF_WINDOW;
}

/* Clients that name no earlier change have only this order. */
static void check_proposed_in_order(struct world *w, struct sim_app *a, const struct entry *e)
{
	if (a->order.epoch == e->origin_epoch.n && a->order.origin_number > e->origin_number)
		sim_fail(w, "order: the master has proposed request %llu of a%u after a later one",
			 (unsigned long long)e->number, a->index);
	a->order.epoch = e->origin_epoch.n;
	a->order.origin_number = e->origin_number;
}

void sim_order_applied(struct world *w, struct sim_app *a, const struct entry *e,
		       const struct outcome *o)
{
	struct app_order *order;

	if (e->session.n == 0)
		return;
	order = order_of(a, e->session);
	if (e->number != 0 && o->result.error != ERROR_EPOCH_CHANGED &&
	    o->result.error != ERROR_SESSION_EXPIRED)
		check_proposed_in_order(w, a, e);
	/* The first attempt of an Open may have found the node: see master/calls/order.h. */
	if (!was_tried(o) || (e->kind == ENTRY_NODE_CREATE && e->number <= order->passed))
		return;
	if (e->number != 0 && e->number <= order->passed)
		sim_fail(w, "order: request %llu of a%u was overtaken by a later one",
			 (unsigned long long)e->number, a->index);
	if (e->number != 0)
		order->passed = e->number;
	for (uint32_t i = 0; e->kind == ENTRY_CLOSE && i < APP_NODES; i++) {
		const struct app_handle *h = &a->handles[i];

		if (h->number.n == e->keep.handle.n && h->closed_behind > order->passed)
			order->passed = h->closed_behind;
	}
}
