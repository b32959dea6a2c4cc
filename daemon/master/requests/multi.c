/*
 * Multi: guards and operations, all or nothing, in one entry (docs/design.md, 4; Paxos Made Live,
 * 5.6).
 *
 * An operation names its node by a path, or by a handle of the session, which binds it to the
 * handle's instance. ACQUIRE and RELEASE need a handle, because a handle is what holds a lock.
 * CREATE and GUARD_ABSENT are about a node that does not exist, so they take only a path. A guard
 * of the HOLDER means any handle of the session that it names; with a handle and no session, it
 * means that handle.
 *
 * The protocol has four kinds of CREATE. In the log they are one, with two flags, which replicas
 * before format 3 cannot read.
 *
 * The reply holds a grant for each ACQUIRE, in their order. If a repeat is answered after the lock
 * was lost again, its grant is not known completely: it comes without sequencer and token, and
 * names no lock.
 */
#include <stdio.h>

#include "master/master_internal.h"
#include "master/requests/offer.h"
#include "master/access/handle.h"
#include "wire/path.h"

static bool is_guard(uint32_t kind)
{
	CHECK(kind >= MULTI_GUARD_EXISTS && kind <= WIRE_MULTI_CREATE_EPHEMERAL_NUMBERED);
	return kind <= MULTI_GUARD_TOKEN;
}

/* Refuses the multi, and says which operation is the reason, for programs and in words. */
static void refuse(struct master *m, struct call_id call, uint32_t at, enum error error,
		   const char *why)
{
	struct reply r = {
		.kind = MESSAGE_MULTI,
		.error = error,
		.has_failed_op = true,
		.failed_op = at,
	};
	char text[WIRE_TEXT_MAX_BYTES];

	if (error == ERROR_WRONG_KIND)
		why = only_gateways;
	snprintf(text, sizeof(text), "operation %u, counted from 0: %s", at,
		 why != NULL ? why : error_text(error));
	r.message = output_copy(m, text_shown(bytes_of_text(text), sizeof(text)));
	reply_with(m, call, m->serving, &r);
}

/* ---- in ------------------------------------------------------------------------------------ */

/* Returns whether the caller may use the guard. A guard tells something of the node, by a handle as
 * by its path, so it needs the right to read. A session may always know that its handle's node
 * exists, and what it holds itself by this handle. */
static bool may_guard(struct master *m, const struct inbound *in, const struct wire_multi_op *op,
		      const struct open_handle *h, const struct node *n, const char **why)
{
	const char *lost;

	if (op->kind == MULTI_GUARD_EXISTS || (op->kind == MULTI_GUARD_HOLDER && op->number == 0))
		return true;
	if (op->kind == MULTI_GUARD_TOKEN && cell_holder(m->cell, h->instance, in->r->session,
							 (struct handle_id){h->number}) != NULL)
		return true;
	if ((h->uses & HANDLE_READ) != 0 && handle_allows(h, HANDLE_READ, &lost))
		return true;
	return rights_denied(m, in->r->principal, n->path, n->acl, HANDLE_READ, why) == 0;
}

static enum error resolve_handle(struct master *m, struct inbound *in,
				 const struct wire_multi_op *op, struct multi_op *out,
				 const char **why)
{
	struct open_handle *h;
	const struct node *n;
	enum error e = handle_lookup(m, in->lease, op->handle,
				     is_guard(op->kind) ? 0 : HANDLE_WRITE,
				     op->kind == MULTI_RELEASE, &h, why);

	if (e != ERROR_OK)
		return e;
	if (op->kind != MULTI_RELEASE && !is_guard(op->kind) &&
	    !handle_allows(h, HANDLE_WRITE, why))
		return ERROR_PERMISSION_DENIED;
	n = cell_node(m->cell, h->instance);
	if (n == NULL)
		return ERROR_HANDLE_STALE;
	if (is_guard(op->kind) && !may_guard(m, in, op, h, n, why))
		return ERROR_PERMISSION_DENIED;
	if (n->path.size > CELL_PATH_MAX_BYTES) {
		*why = "a multi cannot name a znode whose path has more than 1024 bytes";
		return ERROR_INVALID_PATH;
	}
	if (op->kind == MULTI_ACQUIRE)
		lock_delay_end_if_over(m, in->at, n);
	out->path = n->path;
	out->instance = h->instance;
	if (!is_guard(op->kind)) {
		out->handle.n = h->number;
	} else if (op->kind == MULTI_GUARD_HOLDER && op->number == 0) {
		out->handle.n = h->number;
		out->number = in->lease->session;
	}
	return ERROR_OK;
}

static bool leaves_room_for_number(struct bytes path)
{
	size_t name = 0;

	while (name < path.size && path.data[path.size - 1 - name] != '/')
		name++;
	return name > 0 && name + CELL_NUMBER_DIGITS <= CELL_NAME_MAX_BYTES &&
	       path.size + CELL_NUMBER_DIGITS <= CELL_PATH_MAX_BYTES;
}

static enum error resolve_node(struct master *m, struct inbound *in, const struct wire_multi_op *op,
			       struct multi_op *out, const char **why)
{
	struct bytes inner = BYTES_NONE;
	enum error e;

	if (op->handle.size == 0 && (op->kind == MULTI_ACQUIRE || op->kind == MULTI_RELEASE)) {
		*why = "acquiring or releasing a lock requires a handle";
		return ERROR_INVALID_ARGUMENT;
	}
	if (op->handle.size > 0 && (out->kind == MULTI_CREATE || op->kind == MULTI_GUARD_ABSENT)) {
		*why = "a node that does not exist must be named by a path, not by a handle";
		return ERROR_INVALID_ARGUMENT;
	}
	if (op->path.size > 0 || op->handle.size == 0) {
		e = path_inside(m, op->path, &inner, why);
		if (e != ERROR_OK)
			return e;
		out->path = inner;
	}
	if (out->numbered && !leaves_room_for_number(inner)) {
		*why = "a numbered node needs a name prefix, and room for 20 more digits";
		return ERROR_INVALID_PATH;
	}
	if (op->handle.size == 0)
		return ERROR_OK;
	e = resolve_handle(m, in, op, out, why);
	if (e == ERROR_OK && inner.size > 0 && !bytes_equal(inner, out->path)) {
		*why = "the path and the handle name different nodes";
		e = ERROR_INVALID_ARGUMENT;
	}
	return e;
}

/* Returns whether one of the first operations of a multi creates or deletes the node at the
 * path. */
static bool changes_before(const struct multi_op *ops, uint32_t count, struct bytes path)
{
	for (uint32_t i = 0; i < count; i++) {
		if ((ops[i].kind == MULTI_CREATE || ops[i].kind == MULTI_DELETE) &&
		    !ops[i].numbered && bytes_equal(ops[i].path, path))
			return true;
	}
	return false;
}

/* Checks an operation that names a path alone, and so reaches whichever node is there. The rights
 * of a handle were checked when it was opened. */
static enum error check_path(struct master *m, struct bytes who, struct multi_op *ops, uint32_t at,
			     const char **why)
{
	struct multi_op *op = &ops[at];
	const struct node *n;
	bool allowed;

	if (op->kind == MULTI_CREATE && !may_create_acl_directory(m, op->path)) {
		*why = "this directory gets its own ACLs: create it in a separate request";
		return ERROR_INVALID_ARGUMENT;
	}
	if (m->config.access.open)
		return ERROR_OK;
	if (op->kind == MULTI_CREATE)
		allowed = creation_allowed(m, who, op->path, why);
	else
		allowed = path_allowed(m, who, op->path,
				       is_guard(op->kind) ? HANDLE_READ : HANDLE_WRITE, why);
	if (!allowed)
		return ERROR_PERMISSION_DENIED;
	if (op->kind == MULTI_CREATE && !parent_is_checked(m, op->path) &&
	    !changes_before(ops, at, path_directory(op->path)))
		return ERROR_NOT_FOUND;
	/* The operation is bound to the node that was checked, in case another node is there by
	 * then; unless this very multi makes the node. */
	if ((op->kind != MULTI_WRITE && op->kind != MULTI_DELETE) ||
	    changes_before(ops, at, op->path))
		return ERROR_OK;
	n = cell_node_at(m->cell, op->path);
	if (n == NULL)
		return ERROR_NOT_FOUND;
	op->instance = n->instance;
	return ERROR_OK;
}

static enum error resolve_op(struct master *m, struct inbound *in, const struct wire_multi_op *op,
			     struct multi_op *out, const char **why)
{
	if (op->kind < MULTI_GUARD_EXISTS || op->kind > WIRE_MULTI_CREATE_EPHEMERAL_NUMBERED) {
		*why = "there is no such kind of operation";
		return ERROR_INVALID_ARGUMENT;
	}
	if (op->kind > MULTI_RELEASE && cell_meta(m->cell)->format < 3) {
		*why = "older replicas lack numbered and ephemeral nodes in a multi: upgrade all "
		       "replicas, then run `chubby upgrade finish`";
		return ERROR_UNIMPLEMENTED;
	}
	if (op->contents.size > CELL_CONTENTS_MAX_BYTES) {
		*why = "contents are limited to 256 KiB";
		return ERROR_TOO_LARGE;
	}
	*out = (struct multi_op){
		.kind = op->kind > MULTI_RELEASE ? MULTI_CREATE : (enum multi_kind)op->kind,
		.numbered = wire_multi_is_numbered(op->kind),
		.ephemeral = wire_multi_is_ephemeral(op->kind),
		.number = op->number,
		.contents = op->contents,
		.mode = op->mode == WIRE_LOCK_SHARED ? LOCK_SHARED : LOCK_EXCLUSIVE,
		.node_kind = op->node_kind == WIRE_NODE_DIRECTORY ? NODE_DIRECTORY : NODE_FILE,
	};
	return resolve_node(m, in, op, out, why);
}

/* Returns all operations; NULL: the call was refused. */
static struct multi_op *resolve_ops(struct master *m, struct inbound *in, uint32_t *ret_acquires)
{
	const struct request *r = in->r;
	struct multi_op *ops = output_alloc(m, r->multi.count * sizeof(*ops));
	bool operations = false;
	uint32_t acquires = 0;

	for (uint32_t i = 0; i < r->multi.count; i++) {
		const struct wire_multi_op *op = &r->multi.ops[i];
		const char *why = NULL;
		enum error e = resolve_op(m, in, op, &ops[i], &why);

		if (e == ERROR_OK && op->handle.size == 0)
			e = check_path(m, r->principal, ops, i, &why);
		if (e == ERROR_OK && ops[i].kind == MULTI_ACQUIRE &&
		    release_is_delayed(m, r->session.n, ops[i].instance, ops[i].handle)) {
			why = release_first;
			e = ERROR_UNAVAILABLE;
		}
		if (e == ERROR_OK && ops[i].kind == MULTI_DELETE &&
		    (why = offer_forbids_deletion(m, in, ops[i].path)) != NULL)
			e = ERROR_LOCK_HELD;
		if (e == ERROR_OK && is_guard(op->kind) && operations) {
			why = "guards come before operations";
			e = ERROR_INVALID_ARGUMENT;
		}
		if (e != ERROR_OK) {
			refuse(m, in->call, i, e, why);
			return NULL;
		}
		operations = operations || !is_guard(op->kind);
		acquires += op->kind == MULTI_ACQUIRE ? 1 : 0;
	}
	*ret_acquires = acquires;
	return ops;
}

static void keep_acquires(struct open_call *c, const struct multi_op *ops, uint32_t count,
			  uint32_t acquires)
{
	c->multi.acquired = mem_zalloc(acquires * sizeof(*c->multi.acquired));
	for (uint32_t i = 0; i < count; i++) {
		if (ops[i].kind == MULTI_ACQUIRE)
			c->multi.acquired[c->multi.acquire_count++] =
				(struct multi_acquire){ops[i].instance, ops[i].handle};
	}
	CHECK(c->multi.acquire_count == acquires);
}

void multi_request(struct master *m, struct inbound *in)
{
	const struct request *r = in->r;
	struct multi_op *ops;
	struct open_call *c;
	uint32_t acquires = 0;
	struct entry e = {
		.kind = ENTRY_MULTI,
		.session = r->session,
		.number = r->number,
		.lowest_unanswered = r->lowest_unanswered,
	};

	if (r->multi.count == 0 || r->multi.count > MULTI_OPS_MAX) {
		reply_error(m, in->call, r->kind, ERROR_INVALID_ARGUMENT,
			    "a multi must have 1 to 64 guards and operations");
		return;
	}
	if (request_repeated(m, in))
		return;
	ops = resolve_ops(m, in, &acquires);
	if (ops == NULL)
		return;
	e.multi.count = r->multi.count;
	e.multi.ops = ops;
	c = propose_for(m, in, &e);
	for (uint32_t i = 0; c != NULL && i < r->multi.count; i++)
		in->lease->keeps_nodes = in->lease->keeps_nodes || ops[i].ephemeral;
	if (c == NULL || acquires == 0)
		return;
	keep_acquires(c, ops, r->multi.count, acquires);
	call_may_get_lock(in->lease, c);
}

/* ---- out ----------------------------------------------------------------------------------- */

/* Reads the tokens alone: the handles may be closed by now, and their nodes gone. */
bool multi_repeated(struct master *m, struct inbound *in, struct open_call *c)
{
	const struct request *r = in->r;

	c->multi.acquired = output_alloc(m, r->multi.count * sizeof(*c->multi.acquired));
	for (uint32_t i = 0; i < r->multi.count; i++) {
		struct multi_acquire *acquire = &c->multi.acquired[c->multi.acquire_count];
		struct handle_token t;

		if (r->multi.ops[i].kind != MULTI_ACQUIRE)
			continue;
		c->multi.acquire_count++;
		if (handle_unseal(r->multi.ops[i].handle, cell_meta(m->cell)->handle_key, &t) ==
			    ERROR_OK &&
		    t.session.n == r->session.n)
			*acquire = (struct multi_acquire){t.instance, t.number};
	}
	return true;
}

/* Returns the grant that this multi made, if it is still held. The handle held nothing before, so a
 * newer grant is another one. */
static struct wire_grant acquire_grant(struct master *m, const struct open_call *c,
				       const struct multi_acquire *acquire, const struct result *r)
{
	const struct lock_holder *h = cell_holder(m->cell, acquire->instance, c->session,
						  acquire->handle);

	if (h == NULL || h->grant.revision.n > r->revision.n)
		return (struct wire_grant){.present = true};
	return holder_grant(m, acquire->instance, h);
}

void multi_applied(struct master *m, const struct moment *at, const struct open_call *c,
		   const struct result *r)
{
	struct reply out = {.kind = MESSAGE_MULTI, .revision = r->revision.n};
	struct wire_grant *grants;

	switch (r->error) {
	case ERROR_OK:
		break;
	case ERROR_SESSION_EXPIRED:
	case ERROR_EPOCH_CHANGED:
	case ERROR_UNAVAILABLE:
	case ERROR_REQUEST_OUT_OF_WINDOW:
	case ERROR_MALFORMED:
	case ERROR_SEQUENCER_INVALID:
		/* None of the operations was tried. */
		reply_error(m, c->call, MESSAGE_MULTI, r->error, NULL);
		return;
	default:
		refuse(m, c->call, (uint32_t)r->generation, r->error,
		       r->error == ERROR_BUSY ? restore_wait_explain(m) : NULL);
		return;
	}
	grants = output_alloc(m, c->multi.acquire_count * sizeof(*grants));
	for (uint32_t i = 0; i < c->multi.acquire_count; i++)
		grants[i] = acquire_grant(m, c, &c->multi.acquired[i], r);
	out.multi.grant_count = c->multi.acquire_count;
	out.multi.grants = grants;
	out.multi.first_number = r->instance;
	reply_with(m, c->call, false, &out);
}
