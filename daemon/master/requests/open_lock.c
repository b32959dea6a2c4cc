#include "master/requests/open_lock.h"

bool open_acquires(const struct master *m, const struct request *r)
{
	if (r->kind != MESSAGE_OPEN || !r->open.acquires)
		return false;
	for (int i = 0; i < CELL_ACL_NAMES; i++) {
		if (r->open.acl[i].size > 0)
			return false;
	}
	return r->number != 0 && r->open.write && r->open.create == WIRE_CREATE_MAY &&
	       r->open.kind != WIRE_NODE_ZNODE &&
	       cell_meta(m->cell)->format >= CELL_FORMAT_OPEN_LOCK;
}

/* An entry that may create its node has to wait for the directory's cached readers. So the entry
 * for an existing node may do that only if the node can be gone by then. */
static bool may_recreate(struct master *m, const struct inbound *in, const struct entry *e,
			 uint32_t uses)
{
	const struct bytes path = e->node_create.path, principal = in->r->principal;
	const char *why;

	return deletion_may_come_first(m, in->lease, path) &&
	       creation_allowed(m, principal, path, &why) &&
	       rights_denied_new_node(m, principal, path, e->node_create.acl, uses, &why) == 0;
}

struct open_call *open_lock_propose(struct master *m, struct inbound *in, struct entry *e,
				    uint32_t uses)
{
	const struct node *n = cell_node_at(m->cell, e->node_create.path);
	struct acquisition *a = &e->node_create.acquire;
	struct open_call *c;

	if (!acquisition_of(m, in, &in->r->open.acquire, a))
		return NULL;
	if (in->lease->open_handles >= MASTER_HANDLES_PER_SESSION_MAX) {
		hit_by_request(&m->limit_hits, HIT_SESSION_HANDLES, MASTER_HANDLES_PER_SESSION_MAX,
			       in->r);
		reply_error(m, in->call, MESSAGE_OPEN, ERROR_RESOURCE_EXHAUSTED, too_many_handles);
		return NULL;
	}
	e->node_create.acquires = true;
	e->node_create.must_exist = n != NULL && !may_recreate(m, in, e, uses);
	a->instance = n != NULL ? n->instance : 0;
	a->handle = e->node_create.handle;
	lock_delay_end_if_over(m, in->at, n);
	c = propose_for(m, in, e);
	if (c != NULL)
		call_may_get_lock(in->lease, c);
	return c;
}

bool open_lock_is_undecided(const struct master *m, const struct inbound *in)
{
	const struct request *r = in->r;
	struct result stored;

	return open_acquires(m, r) && order_may_repeat(&in->lease->order, r->number) &&
	       cell_stored_result(m->cell, r->session, r->number, r->lowest_unanswered,
				  ENTRY_NODE_CREATE, &stored) == ERROR_NOT_FOUND;
}

/* Describes the call as the Acquire that it contains. */
static struct open_call acquire_within(const struct open_call *c, const struct result *r)
{
	return (struct open_call){.session = c->session,
				  .handle = c->handle,
				  .instance = r->instance,
				  .mode = c->open.mode};
}

const char *open_lock_refusal(struct master *m, const struct open_call *c, const struct result *r)
{
	const struct open_call acquire = acquire_within(c, r);

	return acquire_refusal(m, &acquire, r->error);
}

void open_lock_describe(struct master *m, const struct moment *at, const struct open_call *c,
			const struct result *r, struct reply *reply)
{
	const struct open_call acquire = acquire_within(c, r);

	repeated_grant_check(m, at, &acquire, r);
	reply->open.ticket = r->ticket.n;
	if (r->ticket.n == 0)
		reply->open.grant = result_grant(m, &acquire, r);
}
