/*
 * Several operations at once (multi): applies what the answer means to the app, and checks that it
 * tells the truth.
 */
#include "full.h"

#include <string.h>

/* Returns whether this is the first of the parts that may have ended one hold: it stands for all of
 * them. */
static bool is_first(const struct app_op *op, uint32_t at)
{
	for (uint32_t i = 0; i < at; i++)
		if (op->parts[i].node == op->parts[at].node && op->parts[i].asked.may_end)
			return false;
	return true;
}

/* Tells the holds of the answer. Parts that end a hold come first, since a multi may exchange one
 * hold for another. */
static void holds_answered(struct sim_app *a, struct app_op *op, enum error e, int64_t failed_op)
{
	for (uint32_t i = 0; i < op->request.multi.count; i++)
		if (op->parts[i].asked.may_end && is_first(op, i))
			hold_answered(&a->handles[op->parts[i].node].hold, &op->parts[i].asked,
				      hold_fate(&op->request, op->ops[i].handle, e, failed_op));
	for (uint32_t i = 0; i < op->request.multi.count; i++)
		if (!op->parts[i].asked.may_end)
			hold_answered(&a->handles[op->parts[i].node].hold, &op->parts[i].asked,
				      HOLD_STANDS);
}

static void all_done(struct world *w, struct sim_app *a, struct app_op *op, const struct reply *r)
{
	const struct wire_grant *g = r->multi.grants;

	for (uint32_t i = 0; i < op->request.multi.count; i++) {
		struct app_handle *h = &a->handles[op->parts[i].node];

		if (op->ops[i].kind == MULTI_ACQUIRE)
			sim_app_granted(w, a, h, op->parts[i].asked, g++);
		else if (op->ops[i].kind == MULTI_DELETE)
			h->dead = true;
	}
}

/* Handles a multi that did nothing, or whose result is unknown: what each handle may believe
 * follows from the answer. */
static void none_done(struct sim_app *a, const struct app_op *op, enum error e, int64_t failed_op)
{
	for (uint32_t i = op->request.multi.count; i-- > 0;) {
		struct app_handle *h = &a->handles[op->parts[i].node];
		enum hold_fate fate = hold_fate(&op->request, op->ops[i].handle, e, failed_op);
		enum multi_kind kind = op->ops[i].kind;

		if (kind != MULTI_ACQUIRE && kind != MULTI_RELEASE && kind != MULTI_DELETE)
			continue;
		if (fate == HOLD_UNSURE)
			h->unsure = true;
	}
}

static void refused(struct world *w, struct sim_app *a, const struct app_op *op,
		    const struct reply *r)
{
	uint32_t at = r->failed_op;
	bool twice;

	if (r->has_failed_op && at >= op->request.multi.count) {
		sim_fail(w, "a%u: operation %u of a multi is refused, and it has %u", a->index, at,
			 op->request.multi.count);
		return;
	}
	twice = r->has_failed_op && at > 0 && op->ops[at].kind == MULTI_RELEASE &&
		op->ops[at - 1].kind == MULTI_RELEASE &&
		op->parts[at - 1].node == op->parts[at].node;
	if ((sim_is_unexpected(r->error) || (r->error == ERROR_NOT_HELD && !twice)) &&
	    !w->options->profile->leases_void)
		sim_fail(w, "a%u: operation %u of a multi on %c%u is refused: %s", a->index, at,
			 sim_node_letter(op->parts[at].node), sim_node_index(op->parts[at].node),
			 error_name(r->error));
	if (r->has_failed_op && op->ops[at].handle.size > 0 && sim_handle_is_dead(r->error))
		sim_app_dead(w, a, op->parts[at].node, r->error);
}

void sim_app_multi_done(struct world *w, struct sim_app *a, struct app_op *op,
			const struct reply *r)
{
	int64_t failed_op = r->has_failed_op ? (int64_t)r->failed_op : -1;

	for (uint32_t i = 0; i < op->request.multi.count; i++)
		a->handles[op->parts[i].node].busy = false;
	holds_answered(a, op, r->error, failed_op);
	if (r->error == ERROR_OK) {
		all_done(w, a, op, r);
		return;
	}
	none_done(a, op, r->error, failed_op);
	refused(w, a, op, r);
}

void sim_check_multi(struct world *w, struct sim_app *a, const struct app_op *op,
		     const struct reply *r)
{
	uint32_t grants = 0;

	sim_check_revision(w, a, r->revision, op->floor, "a multi");
	for (uint32_t i = 0; i < op->request.multi.count && !w->failed; i++) {
		uint32_t node = op->parts[i].node;

		if (op->ops[i].handle.size > 0)
			sim_check_alive(w, a, op->floor, node);
		if (op->ops[i].kind == MULTI_DELETE)
			sim_check_gone(w, a, node);
		if (op->ops[i].kind != MULTI_ACQUIRE)
			continue;
		if (grants == r->multi.grant_count) {
			sim_fail(w, "a%u: a multi tells of %u grants only", a->index, grants);
			return;
		}
		if (r->multi.grants[grants].sequencer.size > 0)
			sim_check_grant(w, a, op->floor, node, &r->multi.grants[grants]);
		grants++;
	}
}
