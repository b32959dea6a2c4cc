/*
 * Nodes: open and close, contents, metadata, listings (Chubby section 2.6). Reads are answered from
 * the cell under the master lease; changes are proposed.
 */
#include "master/master_internal.h"
#include "master/requests/offer.h"
#include "master/requests/open_lock.h"
#include "master/requests/prune.h"
#include "master/access/handle.h"
#include "wire/path.h"

/* WIRE_READ_DIR_LIMIT entries with the longest names fit. The bound is for the case that entries
 * get larger. */
#define READ_DIR_MAX_BYTES ((size_t)512 << 10)

const char too_many_handles[] = "too many open handles in this session: the limit is 10,000, and "
				"each lock uses one; release some, or use another session";
static const char no_directory[] = "the parent directory does not exist";
static const char used_before[] = "this handle number was used before in the session";

static uint32_t uses_of(const struct request *r)
{
	return (r->open.read ? HANDLE_READ : 0u) | (r->open.write ? HANDLE_WRITE : 0u) |
	       (r->open.change_acl ? HANDLE_CHANGE_ACL : 0u);
}

/* Returns the rights that an open needs. Even a handle for no use shows that the node exists, and
 * its metadata. */
static uint32_t rights_needed(uint32_t uses)
{
	return uses == 0 ? HANDLE_READ : uses;
}

/* Returns OK, or why an open for that kind does not get this node. */
static enum error kind_refused(enum wire_node_kind wanted, enum node_kind kind)
{
	if (wanted == WIRE_NODE_ZNODE && kind != NODE_ZNODE)
		return ERROR_WRONG_KIND;
	if (wanted == WIRE_NODE_DIRECTORY && kind == NODE_FILE)
		return ERROR_NOT_DIRECTORY;
	if (wanted == WIRE_NODE_FILE && kind == NODE_DIRECTORY)
		return ERROR_IS_DIRECTORY;
	return ERROR_OK;
}

/* Returns the metadata that the principal may see. The size and checksum of a file tell something
 * of its contents, so they need the right to read. */
static struct wire_stat stat_for(struct master *m, struct read_check *o, const struct node *n)
{
	struct wire_stat stat = stat_of(n);

	if (!read_check_allows(m, o, n))
		stat.checksum = stat.size_bytes = 0;
	return stat;
}

/* Hides the same from the session's principal, as stat_for() does. */
static void hide_contents(struct master *m, const struct lease *l, const struct node *n,
			  struct wire_stat *stat)
{
	struct read_check o = {0};

	if (!m->config.access.open)
		o.principal = cell_session(m->cell, (struct session_id){l->session})->principal;
	if (!read_check_allows(m, &o, n))
		stat->checksum = stat->size_bytes = 0;
}

static void reply_absent(struct master *m, const struct inbound *in, struct bytes inner)
{
	struct reply r = {
		.kind = in->r->kind,
		.error = ERROR_NOT_FOUND,
		.cachable = cache_offer_absence(m, in, inner),
	};

	reply_with(m, in->call, true, &r);
}

/* Makes the handle and answers the open; `answer` has the metadata already. */
static void open_answer(struct master *m, struct call_id call, struct lease *l,
			struct handle_id number, uint32_t uses, uint32_t event_mask,
			const struct reply *answer)
{
	struct reply r = *answer;
	enum error e = handle_add(m, l, number, r.open.stat.instance, uses, event_mask,
				  &r.open.handle);

	if (e != ERROR_OK) {
		reply_error(m, call, MESSAGE_OPEN, e,
			    e == ERROR_INVALID_ARGUMENT ? used_before : too_many_handles);
		return;
	}
	r.revision = cell_meta(m->cell)->revision.n;
	reply_with(m, call, true, &r);
	/* A lock's handle is returned even if its rights have ended, so that it can be closed. */
	if (r.open.grant.present || r.open.ticket != 0)
		handle_check_rights(m, l, handle_find(l, number));
	watch_opened(m, l, handle_find(l, number));
}

/* Keeps the parts of an open that may make the node, which its answer needs. */
static void open_remember(struct open_call *c, const struct request *r)
{
	c->handle = r->open.handle_number;
	c->open.uses = uses_of(r);
	c->open.event_mask = r->open.event_mask;
	c->open.kind = r->open.kind;
	c->open.ephemeral = r->open.ephemeral;
	c->open.size_bytes = (uint32_t)r->open.contents.size;
	c->open.checksum = bytes_hash(r->open.contents);
	c->open.mode = r->open.acquires ? lock_mode_of(&r->open.acquire) : LOCK_FREE;
}

bool open_repeated(struct master *m, struct inbound *in, struct open_call *c)
{
	open_remember(c, in->r);
	return true;
}

/* Returns the path of an open. A relative name is joined to the directory of the handle
 * `relative_to`. */
static bool open_path(struct master *m, struct inbound *in, struct bytes *ret_inner)
{
	const struct request *r = in->r;
	struct request base = {.kind = MESSAGE_OPEN, .session = r->session};
	struct inbound sub = *in;
	const char *why = NULL;
	size_t base_size;
	uint8_t *p;

	if (r->open.relative_to.size == 0)
		return path_resolve(m, in, r->open.path, ret_inner);
	base.handle = r->open.relative_to;
	sub.r = &base;
	if (!handle_resolve(m, &sub, 0))
		return false;
	if (sub.node->kind == NODE_FILE) {
		reply_error(m, in->call, MESSAGE_OPEN, ERROR_NOT_DIRECTORY, NULL);
		return false;
	}
	base_size = sub.node->path.size == 1 ? 0 : sub.node->path.size;
	p = output_alloc(m, base_size + 1 + r->open.path.size);
	memcpy(p, sub.node->path.data, base_size);
	p[base_size] = '/';
	if (r->open.path.size > 0)
		memcpy(p + base_size + 1, r->open.path.data, r->open.path.size);
	*ret_inner = (struct bytes){p, base_size + 1 + r->open.path.size};
	if (path_check_inner(*ret_inner, &why) != ERROR_OK) {
		reply_error(m, in->call, MESSAGE_OPEN, ERROR_INVALID_PATH, why);
		return false;
	}
	in->path = *ret_inner;
	return true;
}

static enum node_kind kind_wanted(const struct request *r)
{
	if (r->open.kind == WIRE_NODE_ZNODE)
		return NODE_ZNODE;
	return r->open.kind == WIRE_NODE_DIRECTORY ? NODE_DIRECTORY : NODE_FILE;
}

static void open_create(struct master *m, struct inbound *in, struct bytes inner)
{
	const struct request *r = in->r;
	const char *why = NULL;
	struct open_call *c;
	struct entry e = {
		.kind = ENTRY_NODE_CREATE,
		.session = r->session,
		.number = r->number,
		.lowest_unanswered = r->lowest_unanswered,
		.node_create =
			{
				.path = inner,
				.kind = kind_wanted(r),
				.contents = r->open.contents,
				.ephemeral = r->open.ephemeral,
				.exclusive = r->open.create == WIRE_CREATE_MUST,
				.acl = {r->open.acl[0], r->open.acl[1], r->open.acl[2]},
				.handle = r->open.handle_number,
			},
	};

	if (!acl_names_exist(m, e.node_create.acl, &why)) {
		reply_error(m, in->call, MESSAGE_OPEN, ERROR_INVALID_ARGUMENT, why);
		return;
	}
	acl_directory_defaults(inner, e.node_create.acl);
	if (cell_node_at(m->cell, inner) == NULL &&
	    (!creation_allowed(m, r->principal, inner, &why) ||
	     rights_denied_new_node(m, r->principal, inner, e.node_create.acl,
				    rights_needed(uses_of(r)), &why) != 0)) {
		reply_error(m, in->call, MESSAGE_OPEN, ERROR_PERMISSION_DENIED, why);
		return;
	}
	if (!parent_is_checked(m, inner)) {
		reply_error(m, in->call, MESSAGE_OPEN, ERROR_NOT_FOUND, no_directory);
		return;
	}
	c = open_acquires(m, r) ? open_lock_propose(m, in, &e, uses_of(r)) : propose_for(m, in, &e);
	if (c != NULL)
		open_remember(c, r);
}

/* Makes the handle a keeper of the ephemeral node, by an entry. */
static void open_keep(struct master *m, struct inbound *in, const struct node *n)
{
	const struct request *r = in->r;
	struct open_call *c;
	struct entry e = {
		.kind = ENTRY_KEEP,
		.session = r->session,
		.keep = {.instance = n->instance, .handle = r->open.handle_number},
	};

	c = propose_for(m, in, &e);
	if (c == NULL)
		return;
	c->handle = r->open.handle_number;
	c->instance = n->instance;
	c->open.uses = uses_of(r);
	c->open.event_mask = r->open.event_mask;
}

/* Events tell the names and times of changes. Answers the call if the handle may not know them. */
static bool events_allowed(struct master *m, struct inbound *in)
{
	if (in->r->open.event_mask == 0 || in->r->open.read)
		return true;
	reply_error(m, in->call, MESSAGE_OPEN, ERROR_INVALID_ARGUMENT,
		    "a handle with events must be opened for reading");
	return false;
}

static void open_found(struct master *m, struct inbound *in, const struct node *n)
{
	const struct request *r = in->r;
	struct reply out = {.kind = MESSAGE_OPEN, .open.stat = stat_of(n)};

	hide_contents(m, in->lease, n, &out.open.stat);
	out.cachable = uses_of(r) == HANDLE_READ && !n->ephemeral && cache_offer_node(m, in, n);
	open_answer(m, in->call, in->lease, r->open.handle_number, uses_of(r), r->open.event_mask,
		    &out);
}

/* Returns whether the open has a form that the cell accepts; otherwise answers the call. */
static bool open_is_sound(struct master *m, struct inbound *in)
{
	const struct request *r = in->r;

	if (r->open.handle_number.n == 0)
		reply_error(m, in->call, MESSAGE_OPEN, ERROR_INVALID_ARGUMENT,
			    "handle_number must not be 0");
	else if (r->open.contents.size > CELL_CONTENTS_MAX_BYTES)
		reply_error(m, in->call, MESSAGE_OPEN, ERROR_TOO_LARGE,
			    "contents are limited to 256 KiB");
	else if (r->open.kind == WIRE_NODE_ZNODE && cell_meta(m->cell)->format < CELL_FORMAT_ZNODES)
		reply_error(m, in->call, MESSAGE_OPEN, ERROR_UNIMPLEMENTED,
			    "older replicas do not support znodes: upgrade all replicas, then run "
			    "`chubby upgrade finish`");
	else
		return true;
	return false;
}

void open_request(struct master *m, struct inbound *in)
{
	const struct request *r = in->r;
	const struct open_handle *h;
	const struct node *n;
	const char *why = NULL;
	struct bytes inner;
	enum error error;

	if (!open_is_sound(m, in) || !open_path(m, in, &inner))
		return;
	if (r->open.create != WIRE_CREATE_NEVER && request_repeated(m, in))
		return;
	if (!events_allowed(m, in) || !quota_allows(m, in, QUOTA_HANDLES))
		return;
	h = handle_find(in->lease, r->open.handle_number);
	if (h != NULL && h->closed) {
		/* The open comes late, by a connection that was given up: its handle must not
		 * become a keeper. */
		reply_error(m, in->call, MESSAGE_OPEN, ERROR_INVALID_ARGUMENT, used_before);
		return;
	}
	n = cell_node_shown_at(m->cell, inner);
	if (n == NULL && r->open.create == WIRE_CREATE_NEVER) {
		reply_absent(m, in, inner);
		return;
	}
	if (n == NULL) {
		open_create(m, in, inner);
		return;
	}
	if (r->open.create == WIRE_CREATE_MUST) {
		reply_error(m, in->call, MESSAGE_OPEN, ERROR_EXISTS, NULL);
		return;
	}
	error = kind_refused(r->open.kind, n->kind);
	if (error != ERROR_OK) {
		reply_error(m, in->call, MESSAGE_OPEN, error, NULL);
		return;
	}
	if (rights_denied(m, r->principal, n->path, node_acl(n), rights_needed(uses_of(r)), &why) !=
	    0) {
		reply_error(m, in->call, MESSAGE_OPEN, ERROR_PERMISSION_DENIED, why);
		return;
	}
	if (prune_defers(m, in, n))
		return;
	if (open_acquires(m, r)) {
		open_create(m, in, inner);
		return;
	}
	if (n->ephemeral && n->znode == NULL &&
	    !cell_keeps(m->cell, n->instance, r->session, r->open.handle_number)) {
		/* If the node is gone when the log comes to the entry, a new one is made, but only
		 * for a principal that may create it. Such an entry has to wait for readers. */
		if (r->open.create == WIRE_CREATE_MAY &&
		    deletion_may_come_first(m, in->lease, inner) &&
		    creation_allowed(m, r->principal, inner, &why))
			open_create(m, in, inner);
		else
			open_keep(m, in, n);
		return;
	}
	open_found(m, in, n);
}

/* Returns whether the handle keeps the node, or holds or awaits its lock. */
static bool handle_is_in_cell(const struct master *m, const struct node *n,
			      struct session_id session, struct handle_id handle)
{
	return cell_keeps(m->cell, n->instance, session, handle) ||
	       cell_holder(m->cell, n->instance, session, handle) != NULL ||
	       cell_waiter(m->cell, n->instance, session, handle) != NULL;
}

/* Closes a handle that the cell knows, though its caller did not get it. */
static void open_undo(struct master *m, const struct moment *at, const struct open_call *c,
		      struct lease *l, const struct node *n)
{
	const struct open_handle *h = handle_find(l, c->handle);
	struct entry e = {
		.kind = ENTRY_CLOSE,
		.session = c->session,
		.keep = {.instance = n->instance, .handle = c->handle},
	};

	if ((h == NULL || h->closed || h->instance != n->instance) &&
	    handle_is_in_cell(m, n, c->session, c->handle))
		propose(m, at, &e);
}

/*
 * Describes the node as this open made it. When the open comes again, other clients may have
 * written since. Its client would take their generation for that of its own contents, and overwrite
 * what they wrote. Only the names of the ACLs are the current ones.
 */
static void stat_as_made(const struct open_call *c, const struct result *r, struct wire_stat *stat)
{
	stat->contents_generation = r->generation;
	stat->size_bytes = c->open.size_bytes;
	stat->checksum = r->kind != NODE_DIRECTORY ? c->open.checksum : 0;
	stat->acl_generation = r->instance;
	stat->modified_unix_ms = stat->created_unix_ms;
	stat->child_count = 0;
	stat->lock_generation = 0;
	stat->lock_mode = WIRE_LOCK_FREE;
	stat->holder_count = stat->waiter_count = 0;
}

/* Describes a node that was deleted before its open came again. The client gets the handle that it
 * missed: the first call that uses the handle says that the node is gone. */
static struct wire_stat stat_of_deleted(const struct open_call *c, const struct result *r)
{
	return (struct wire_stat){
		.kind = r->kind == NODE_DIRECTORY || r->kind == NODE_ZNODE ? WIRE_NODE_DIRECTORY
									   : WIRE_NODE_FILE,
		.znode = r->kind == NODE_ZNODE,
		.ephemeral = c->open.ephemeral,
		.instance = r->instance,
		.contents_generation = r->generation,
	};
}

static void open_succeeded(struct master *m, const struct moment *at, const struct open_call *c,
			   const struct result *r, struct lease *l, const struct node *n)
{
	struct reply out = {.kind = MESSAGE_OPEN, .open.created = r->created};

	out.open.stat = n != NULL ? stat_of(n) : stat_of_deleted(c, r);
	if (r->created)
		stat_as_made(c, r, &out.open.stat);
	if (n != NULL)
		hide_contents(m, l, n, &out.open.stat);
	if (result_joins_lock(r))
		open_lock_describe(m, at, c, r, &out);
	open_answer(m, c->call, l, c->handle, c->open.uses, c->open.event_mask, &out);
}

static const char *open_refusal_text(struct master *m, const struct open_call *c,
				     const struct result *r)
{
	const enum error error = r->error;

	if (c->open.mode != LOCK_FREE && (r->instance != 0 || error == ERROR_BUSY))
		return open_lock_refusal(m, c, r);
	if (error == ERROR_WRONG_KIND && c->open.kind == WIRE_NODE_ZNODE)
		return "a root of znodes and its parent directory must be persistent";
	if (error == ERROR_WRONG_KIND)
		return only_gateways;
	return error == ERROR_NOT_FOUND ? no_directory : NULL;
}

void open_applied(struct master *m, const struct moment *at, const struct open_call *c,
		  const struct result *r)
{
	struct lease *l = lease_find(m, c->session);
	uint64_t instance = r->instance != 0 ? r->instance : c->instance;
	const struct node *n = cell_node(m->cell, instance);
	enum error refused = kind_refused(c->open.kind, n != NULL ? n->kind : r->kind);
	const char *why = NULL;

	if (r->error != ERROR_OK) {
		/* An ephemeral node that was deleted between arrival and log counts as never
		 * there. */
		reply_error(m, c->call, MESSAGE_OPEN,
			    r->error == ERROR_HANDLE_STALE ? ERROR_NOT_FOUND : r->error,
			    open_refusal_text(m, c, r));
		return;
	}
	CHECK(l != NULL);
	if (refused != ERROR_OK) {
		/* Another client made the node before this call did. */
		reply_error(m, c->call, MESSAGE_OPEN, refused, NULL);
	} else if (n != NULL && !result_joins_lock(r) &&
		   rights_denied(m, cell_session(m->cell, c->session)->principal, n->path,
				 node_acl(n), rights_needed(c->open.uses), &why) != 0) {
		/* Likewise, or the ACLs changed since. */
		reply_error(m, c->call, MESSAGE_OPEN, ERROR_PERMISSION_DENIED, why);
	} else {
		open_succeeded(m, at, c, r, l, n);
	}
	if (n != NULL)
		open_undo(m, at, c, l, n);
}

/* Returns whether an earlier request with this handle is on its way into the log, and may yet get
 * it a lock or a position in a queue. */
static bool acquire_is_under_way(const struct lease *l, struct handle_id handle)
{
	for (const struct open_call *c = l->acquiring; c != NULL; c = c->next_held) {
		if (c->kind == MESSAGE_ACQUIRE && c->handle.n == handle.n)
			return true;
		for (uint32_t i = 0; c->kind == MESSAGE_MULTI && i < c->multi.acquire_count; i++) {
			if (c->multi.acquired[i].handle.n == handle.n)
				return true;
		}
	}
	return false;
}

/* Returns whether the log must hear that the handle is closed. An acquire that is not applied yet
 * will be a hold or a wait by the time that the log comes to the close. */
static bool leaves_something(const struct master *m, const struct node *n, const struct lease *l,
			     struct handle_id handle)
{
	return handle_is_in_cell(m, n, (struct session_id){l->session}, handle) ||
	       acquire_is_under_way(l, handle);
}

/* Lets the close of an ephemeral file also delete it, if that costs no wait for cached readers,
 * who must not delay a release. Otherwise an entry of its own deletes the file later. */
static void close_plan_deletion(const struct master *m, const struct inbound *in,
				const struct node *n, struct entry *e)
{
	e->keep.reaps = n->ephemeral && n->kind == NODE_FILE &&
			cell_meta(m->cell)->format >= CELL_FORMAT_OPEN_LOCK;
	if (e->keep.reaps && change_may_wait(m, in, e))
		e->keep.reaps = false;
}

/*
 * Close releases the handle's lock, leaves its queue, and gives up an ephemeral node: one entry,
 * for which the answer waits. A client that got no answer asks the next master, which knows the
 * handle by its token and finds in the cell what is left of it. The same is done for a handle that
 * was closed here, since the first answer may still be on its way.
 */
void close_request(struct master *m, struct inbound *in)
{
	const struct request *r = in->r;
	struct reply ok = {.kind = MESSAGE_CLOSE};
	struct entry e = {.kind = ENTRY_CLOSE, .session = r->session};
	const char *why = NULL;
	enum error error = handle_lookup(m, in->lease, r->handle, 0, true, &in->handle, &why);
	struct handle_token t;
	const struct node *n;

	if (error != ERROR_OK && error != ERROR_HANDLE_CLOSED) {
		reply_error(m, in->call, MESSAGE_CLOSE, error, why);
		return;
	}
	if (!quota_allows_giving_back(m, in))
		return;
	CHECK(handle_unseal(r->handle, cell_meta(m->cell)->handle_key, &t) == ERROR_OK);
	if (error == ERROR_OK) {
		watch_end(m, in->handle);
		handle_close(in->lease, in->handle);
	}
	e.keep.instance = t.instance;
	e.keep.handle = t.number;
	n = cell_node(m->cell, t.instance);
	if (n != NULL && leaves_something(m, n, in->lease, t.number)) {
		close_plan_deletion(m, in, n, &e);
		/* Only a repeated close may be refused now. */
		if (error == ERROR_OK || release_has_room(m, in, &e))
			propose_for(m, in, &e);
	} else if (error != ERROR_OK) {
		reply_error(m, in->call, MESSAGE_CLOSE, error, why);
	} else {
		reply_with(m, in->call, false, &ok);
	}
}

void close_applied(struct master *m, const struct moment *at, const struct open_call *c,
		   const struct result *r)
{
	struct reply out = plain_reply(m, c, r);

	/* Close never fails. But it comes again if it has overtaken a change. */
	if (out.error != ERROR_UNAVAILABLE)
		out.error = ERROR_OK;
	reply_with(m, c->call, false, &out);
}

/* Returns whether the answer has room for the contents; otherwise answers the call. */
static bool contents_fit(struct master *m, const struct inbound *in, const struct node *n)
{
	if (n->contents.size <= CELL_CONTENTS_MAX_BYTES)
		return true;
	reply_error(m, in->call, in->r->kind, ERROR_TOO_LARGE,
		    "this znode has more than 256 KiB: read it through a gateway");
	return false;
}

void read_request(struct master *m, struct inbound *in)
{
	const struct request *r = in->r;
	struct reply out = {.kind = r->kind};
	const char *why = NULL;
	const struct node *n;
	struct bytes inner;

	if (!path_resolve_shown(m, in, r->read.path, &inner))
		return;
	n = cell_node_at(m->cell, inner);
	if (!path_allowed(m, r->principal, inner, HANDLE_READ, &why)) {
		reply_error(m, in->call, r->kind, ERROR_PERMISSION_DENIED, why);
	} else if (n == NULL) {
		reply_absent(m, in, inner);
	} else if (n->kind == NODE_DIRECTORY) {
		reply_error(m, in->call, r->kind, ERROR_IS_DIRECTORY, NULL);
	} else if (contents_fit(m, in, n)) {
		out.cachable = cache_offer_node(m, in, n);
		out.get_contents_and_stat.contents = n->contents;
		out.get_contents_and_stat.stat = stat_of(n);
		out.revision = cell_meta(m->cell)->revision.n;
		reply_with(m, in->call, true, &out);
	}
}

/* A handle keeps a right that its principal has lost. Its copy would answer reads by path too. */
static bool handle_may_cache(struct master *m, const struct inbound *in)
{
	struct read_check o = {.principal = in->r->principal};

	return in->r->cache && read_check_allows(m, &o, in->node) &&
	       cache_offer_node(m, in, in->node);
}

void get_request(struct master *m, struct inbound *in)
{
	struct reply r = {.kind = in->r->kind};

	if (!handle_of_method(m, in))
		return;
	if (in->r->kind == MESSAGE_GET_CONTENTS_AND_STAT) {
		if (in->node->kind == NODE_DIRECTORY) {
			reply_error(m, in->call, in->r->kind, ERROR_IS_DIRECTORY, NULL);
			return;
		}
		if (!contents_fit(m, in, in->node))
			return;
		r.get_contents_and_stat.contents = in->node->contents;
	}
	r.get_contents_and_stat.stat = stat_of(in->node);
	r.cachable = handle_may_cache(m, in);
	r.revision = cell_meta(m->cell)->revision.n;
	reply_with(m, in->call, true, &r);
}

void read_dir_request(struct master *m, struct inbound *in)
{
	struct reply r = {.kind = MESSAGE_READ_DIR};
	struct read_check o = {.principal = in->r->principal};
	uint32_t limit = in->r->read_dir.limit, count = 0;
	struct wire_dir_entry *entries;
	const uint64_t work_until = rights_work(m) + RIGHTS_WORK_MAX;
	const struct node *child;
	size_t bytes = 0;

	if (!handle_of_method(m, in))
		return;
	if (in->node->kind == NODE_FILE) {
		reply_error(m, in->call, MESSAGE_READ_DIR, ERROR_NOT_DIRECTORY, NULL);
		return;
	}
	if (limit == 0 || limit > WIRE_READ_DIR_LIMIT)
		limit = WIRE_READ_DIR_LIMIT;
	entries = output_alloc(m, limit * sizeof(*entries));
	child = cell_child_after(m->cell, in->node->instance, in->r->read_dir.after);
	while (child != NULL && count < limit && bytes < READ_DIR_MAX_BYTES &&
	       rights_work(m) < work_until) {
		entries[count].name = output_abbreviated(m, node_name(child), WIRE_NAME_MAX_BYTES);
		entries[count].stat = stat_for(m, &o, child);
		bytes += entries[count].name.size + sizeof(struct wire_stat);
		child = cell_child_after(m->cell, in->node->instance, node_name(child));
		count++;
	}
	r.read_dir.count = count;
	r.read_dir.entries = entries;
	r.read_dir.more = child != NULL;
	r.cachable = handle_may_cache(m, in);
	r.revision = cell_meta(m->cell)->revision.n;
	reply_with(m, in->call, true, &r);
}

void set_contents_request(struct master *m, struct inbound *in)
{
	const struct request *r = in->r;
	struct entry e = {
		.kind = ENTRY_NODE_WRITE,
		.session = r->session,
		.number = r->number,
		.lowest_unanswered = r->lowest_unanswered,
		.node_write =
			{
				.expected_generation = r->set_contents.expected_generation,
				.contents = r->set_contents.contents,
			},
	};

	if (r->set_contents.contents.size > CELL_CONTENTS_MAX_BYTES) {
		reply_error(m, in->call, r->kind, ERROR_TOO_LARGE,
			    "contents are limited to 256 KiB");
		return;
	}
	if (request_repeated(m, in) || !handle_of_method(m, in))
		return;
	e.node_write.instance = in->node->instance;
	propose_for(m, in, &e);
}

void set_acl_request(struct master *m, struct inbound *in)
{
	const struct request *r = in->r;
	const char *why = NULL;
	struct entry e = {
		.kind = ENTRY_NODE_SET_ACL,
		.session = r->session,
		.number = r->number,
		.lowest_unanswered = r->lowest_unanswered,
		.node_set_acl =
			{
				.expected_generation = r->set_acl.expected_generation,
				.acl = {r->set_acl.acl[0], r->set_acl.acl[1], r->set_acl.acl[2]},
			},
	};

	if (request_repeated(m, in) || !handle_of_method(m, in))
		return;
	/* With a misspelt name only administrators could use the node. */
	if (!acl_names_exist(m, e.node_set_acl.acl, &why)) {
		reply_error(m, in->call, r->kind, ERROR_INVALID_ARGUMENT, why);
		return;
	}
	e.node_set_acl.instance = in->node->instance;
	propose_for(m, in, &e);
}

void delete_request(struct master *m, struct inbound *in)
{
	const struct request *r = in->r;
	struct entry e = {
		.kind = ENTRY_NODE_DELETE,
		.session = r->session,
		.number = r->number,
		.lowest_unanswered = r->lowest_unanswered,
		.node_delete = {.expected_generation = r->delete_node.expected_generation},
	};
	const char *why;

	if (r->delete_node.handle_if_unused.size > 0) {
		delete_unused_request(m, in);
		return;
	}
	if (request_repeated(m, in) || !handle_of_method(m, in))
		return;
	if (in->node->path.size == 1) {
		reply_error(m, in->call, r->kind, ERROR_INVALID_ARGUMENT, "the cell's root stays");
		return;
	}
	why = offer_forbids_deletion(m, in, in->node->path);
	if (why != NULL) {
		reply_error(m, in->call, r->kind, ERROR_LOCK_HELD, why);
		return;
	}
	e.node_delete.instance = in->node->instance;
	propose_for(m, in, &e);
}
