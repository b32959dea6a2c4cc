/*
 * Change: the operations of a guest go into the log as they are.
 *
 * Each answer comes from the ring of outcomes, the first one too. So a Change that is sent again
 * gets the same answer, also if its first copy is still on its way into the log.
 */
#include "master/master_internal.h"

#include <inttypes.h>
#include <stdio.h>

#define SMALL_CHANGE_OPS_MAX 16

static const char out_of_order[] = "an earlier Change of this guest is missing: send that first";

void change_remember(struct guests *g, const struct entry *e, const struct outcome *o)
{
	if (o->assembled != NULL)
		e = o->assembled;
	outcomes_reserve(&g->large_outcomes);
	outcomes_add(e->change.count <= SMALL_CHANGE_OPS_MAX ? &g->outcomes : &g->large_outcomes, e,
		     o);
}

static void answer_from_outcome(struct master *m, struct lease *gateway, struct call_id call,
				const struct change_name *name)
{
	const struct session *s = cell_session(m->cell, (struct session_id){name->guest});
	const struct change_outcome *o = outcomes_find(&m->guests.outcomes, name);
	struct reply out = {.kind = MESSAGE_CHANGE};
	struct znode_view *views;

	if (o == NULL)
		o = outcomes_find(&m->guests.large_outcomes, name);
	if (o == NULL || (s != NULL && s->guest->visit != name->visit)) {
		reply_error(m, call, MESSAGE_CHANGE, ERROR_OUTCOME_UNKNOWN,
			    "the visit is over, or the master does not know this Change any more");
		return;
	}
	/* The answer to a close says that the nodes are gone. */
	if (s != NULL && s->ended) {
		reply_error(m, call, MESSAGE_CHANGE, ERROR_UNAVAILABLE,
			    "the nodes of this guest are being deleted: send the request again");
		return;
	}
	if (!gateway_is_informed(m, gateway, call, MESSAGE_CHANGE))
		return;
	views = output_alloc(m, o->count * sizeof(*views));
	outcome_views(o, views);
	out.revision = o->revision;
	out.znodes.refusal = o->refusal;
	out.znodes.failed_op = o->failed_op;
	out.znodes.count = o->count;
	out.znodes.nodes = views;
	reply_with(m, call, false, &out);
}

/* Returns whether the entry has a form that the cell accepts; otherwise answers the call. */
static bool is_well_formed(struct master *m, const struct inbound *in, const struct entry *e)
{
	const char *trouble = change_trouble(e);
	size_t bytes = 0;

	if (e->change.identities.size > ZNODE_RIGHTS_MAX_BYTES &&
	    cell_meta(m->cell)->format < CELL_FORMAT_RANGES)
		trouble = "identities beyond 1,024 bytes need `chubby upgrade finish`";
	if (e->change.part.data.size > 0 && cell_meta(m->cell)->format < CELL_FORMAT_PARTS)
		trouble = "a Change in parts needs data format 8: run `chubby upgrade finish`";
	if (trouble != NULL) {
		reply_error(m, in->call, MESSAGE_CHANGE, ERROR_INVALID_ARGUMENT, trouble);
		return false;
	}
	for (uint32_t i = 0; i < e->change.count; i++)
		bytes += znode_op_bytes(&e->change.ops[i]);
	if (bytes > ZNODE_ROOM_MAX_BYTES)
		reply_error(m, in->call, MESSAGE_CHANGE, ERROR_TOO_LARGE,
			    "the operations of a Change are limited to 1,040,000 bytes in all");
	return bytes <= ZNODE_ROOM_MAX_BYTES;
}

/* Older replicas cannot decode a path beyond WIRE_PATH_MAX_BYTES. Until the upgrade is finished,
 * such a path becomes empty, as it does at an older master, and the cell refuses its operation. */
static void paths_fit_format(struct master *m, struct entry *e)
{
	struct znode_op *copy = NULL;

	e->change.long_paths = cell_meta(m->cell)->format >= CELL_FORMAT_LONG_PATHS;
	for (uint32_t i = 0; !e->change.long_paths && i < e->change.count; i++) {
		if (e->change.ops[i].path.size <= WIRE_PATH_MAX_BYTES)
			continue;
		if (copy == NULL) {
			copy = output_alloc(m, e->change.count * sizeof(*copy));
			e->change.ops = memcpy(copy, e->change.ops,
					       e->change.count * sizeof(*copy));
		}
		copy[i].path = BYTES_NONE;
	}
}

void change_request(struct master *m, struct inbound *in)
{
	const struct request *r = in->r;
	struct entry e = {
		.kind = ENTRY_CHANGE,
		.session = {r->change.guest.guest},
		.guard_epoch = m->epoch,
		.change = {.visit = r->change.guest.visit,
			   .ordinal = r->change.ordinal,
			   .identities = r->change.identities,
			   .count = r->change.count,
			   .ops = r->change.ops,
			   .part = r->change.part},
	};
	struct change_name name = {0, e.session.n, e.change.visit, e.change.ordinal};
	const struct session *s;
	struct open_call *c;

	if (!gateway_root_resolve(m, in) || !is_well_formed(m, in, &e))
		return;
	name.root = e.change.root = in->node->instance;
	s = cell_guest(m->cell, name.root, e.session);
	if (s == NULL || s->ended || s->guest->visit != name.visit ||
	    s->guest->ordinal >= name.ordinal) {
		answer_from_outcome(m, in->lease, in->call, &name);
		return;
	}
	/* The cell would refuse this entry. At a busy master it would also take the guest's turn
	 * from the missing Change, possibly at every attempt. */
	if (name.ordinal > s->guest->ordinal + 1 &&
	    admission_is_idle(admission_of(m, in, &e), &m->calls)) {
		reply_error(m, in->call, MESSAGE_CHANGE, ERROR_UNAVAILABLE, out_of_order);
		return;
	}
	if (restore_wait_delays_change(m, s->guest, &e)) {
		reply_error(m, in->call, MESSAGE_CHANGE, ERROR_UNAVAILABLE,
			    restore_wait_explain(m));
		return;
	}
	paths_fit_format(m, &e);
	c = propose_for(m, in, &e);
	if (c == NULL)
		return;
	c->may_repeat = true;
	c->change.guest = r->change.guest;
	c->change.ordinal = name.ordinal;
	c->change.ends_guest = change_ends_guest(&e);
}

/* Answers a close, which may have waited for several batches. */
static void answer_end(struct master *m, struct lease *gateway, struct call_id call,
		       struct revision revision)
{
	struct reply out = {.kind = MESSAGE_CHANGE, .revision = revision.n, .znodes.count = 1};

	out.znodes.nodes = output_alloc(m, sizeof(struct znode_view));
	if (gateway_is_informed(m, gateway, call, MESSAGE_CHANGE))
		reply_with(m, call, false, &out);
}

void change_applied(struct master *m, const struct moment *at, const struct open_call *c,
		    const struct result *r)
{
	const struct change_name name = {c->instance, c->change.guest.guest, c->change.guest.visit,
					 c->change.ordinal};
	struct lease *gateway = lease_find(m, c->session);

	if (c->change.ends_guest && r->error == ERROR_OK)
		answer_end(m, gateway, c->call, r->revision);
	else if (r->session.n != 0 || r->error == ERROR_OUTCOME_UNKNOWN ||
		 r->error == ERROR_SESSION_EXPIRED)
		answer_from_outcome(m, gateway, c->call, &name);
	else
		reply_error(m, c->call, MESSAGE_CHANGE, r->error,
			    r->error == ERROR_UNAVAILABLE ? out_of_order : NULL);
}

/* ---- the audit ------------------------------------------------------------------------------ */

/* The text of the latest audit record. Operations of the same kind reuse it. */
struct audit_detail {
	enum znode_op_kind kind;
	char text[64];
};

static void op_audit(struct master *m, const struct open_call *c, const struct znode_op *op,
		     const uint32_t *number, const struct reply *r, struct audit_detail *detail)
{
	static const char *const words[] = {
		[ZNODE_CREATE] = "create",         [ZNODE_WRITE] = "write",
		[ZNODE_DELETE] = "delete",         [ZNODE_CHECK] = "check",
		[ZNODE_SET_RIGHTS] = "set rights", [ZNODE_SET_COUNTERS] = "set counters",
		[ZNODE_END_GUEST] = "close",
	};
	uint8_t text[ZNODE_INNER_PATH_BYTES];
	struct bytes path = BYTES_NONE;

	if (op->kind != ZNODE_END_GUEST && op->path.size <= ZNODE_PATH_MAX_BYTES)
		path = znode_inner_path(cell_node(m->cell, c->instance), op->path, number, text);
	if (detail->text[0] == 0 || detail->kind != op->kind)
		snprintf(detail->text, sizeof(detail->text), "guest %" PRIu64 ": %s",
			 c->change.guest.guest, words[op->kind]);
	detail->kind = op->kind;
	audit_part(m, c->subject, path, detail->text, r);
}

void change_audit(struct master *m, const struct open_call *c, const struct entry *e,
		  const struct outcome *o)
{
	const struct result *r = &o->result;
	const struct reply done = {.kind = MESSAGE_CHANGE,
				   .error = r->error,
				   .revision = r->error == ERROR_OK ? r->revision.n : 0};
	struct audit_detail detail = {0};

	if (c->subject == NULL || r->session.n == 0)
		return;
	if (r->error == ERROR_PERMISSION_DENIED)
		op_audit(m, c, &e->change.ops[r->generation], NULL, &done, &detail);
	for (uint32_t i = 0; r->error == ERROR_OK && i < e->change.count; i++) {
		const struct znode_op *op = &e->change.ops[i];

		if (op->kind != ZNODE_CHECK)
			op_audit(m, c, op,
				 op->kind == ZNODE_CREATE && op->numbered ? &o->views[i].number
									  : NULL,
				 &done, &detail);
	}
}
