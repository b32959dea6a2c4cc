/* Requests of operators: list locks and sessions, end a session, revoke a lock. */
#include "master/master_internal.h"
#include "wire/handle.h"

#define LIST_LIMIT 256
/* Locks that one call looks at: most may be elsewhere, or hidden from the caller. */
#define LIST_LOOKED_MAX 4096
#define LIST_MAX_BYTES ((size_t)512 << 10)
#define WAITERS_SHOWN 64

/* Describes a lock without its parties. */
static struct wire_lock_status lock_head(struct master *m, const struct node *n)
{
	return (struct wire_lock_status){
		.path = output_path(m, n->path),
		.mode = wire_mode(n->lock->mode),
		.instance = n->instance,
		.lock_generation = n->lock->generation,
		.waiter_count = n->lock->waiter_count,
		.lock_delay_ns = n->lock->delay_ns,
		.lock_delay_left_ns = lock_delay_left_ns(m, n),
	};
}

static void lock_status(struct master *m, const struct node *n, struct wire_lock_status *out,
			size_t *bytes)
{
	const struct lock *lock = n->lock;
	uint32_t shown = lock->waiter_count < WAITERS_SHOWN ? lock->waiter_count : WAITERS_SHOWN;
	uint32_t held = lock->holder_count < LIST_LIMIT ? lock->holder_count : LIST_LIMIT;
	struct wire_lock_party *parties = output_alloc(m, (held + shown) * sizeof(*parties));

	for (uint32_t i = 0; i < held + shown; i++) {
		struct wire_lock_party *p = &parties[i];

		*p = lock_party_at(m, lock, i < held ? i : lock->holder_count + (i - held));
		*bytes += 64 + p->principal.size + p->host.size + p->command.size + p->owner.size;
	}
	*out = lock_head(m, n);
	out->holder_count = held;
	out->holders = parties;
	out->shown_waiter_count = shown;
	out->waiters = parties + held;
	*bytes += out->path.size + 64;
}

/* Answers with one page of one lock; a node that was never locked is in no list. */
static void list_one_lock(struct master *m, struct inbound *in, const struct node *n)
{
	struct reply out = {.kind = MESSAGE_LIST_LOCKS};
	struct wire_lock_status *status = output_alloc(m, sizeof(*status));
	struct contenders_page page;

	if (n != NULL && n->lock != NULL) {
		if (!contenders_page(m, in, n->lock, in->r->list_locks.after_parties, &page))
			return;
		*status = lock_head(m, n);
		status->holder_count = page.holder_count;
		status->holders = page.parties;
		status->shown_waiter_count = page.count - page.holder_count;
		status->waiters = page.parties + page.holder_count;
		status->next_parties = page.next;
		out.list_locks.count = 1;
		out.list_locks.locks = status;
	}
	out.list_locks.now_unix_ms = in->at->wall_unix_ms;
	out.revision = cell_meta(m->cell)->revision.n;
	reply_with(m, in->call, true, &out);
}

/* A client may see the queue of a lock if it may read the node, or take the lock. */
static bool may_see_lock(struct master *m, struct read_check *o, const struct node *n)
{
	return read_check_allows(m, o, n) ||
	       rights_denied(m, o->principal, n->path, n->acl, HANDLE_WRITE, NULL) == 0;
}

/* Returns true for the node at `inner` and for all nodes below it. */
static bool is_at_or_below(struct bytes path, struct bytes inner)
{
	if (inner.size <= 1)
		return true;
	if (path.size < inner.size || memcmp(path.data, inner.data, inner.size) != 0)
		return false;
	return path.size == inner.size || path.data[inner.size] == '/';
}

void list_locks_request(struct master *m, struct inbound *in)
{
	const struct request *r = in->r;
	struct reply out = {.kind = MESSAGE_LIST_LOCKS};
	struct bytes inner = BYTES_NONE;
	struct read_check o = {.principal = r->principal};
	bool sees_all = may_look(m, r->principal);
	const char *why = NULL;
	uint32_t limit = r->list_locks.limit, count = 0, looked = 0;
	const struct node *n;
	struct wire_lock_status *locks;
	size_t bytes = 0;

	if (r->list_locks.path.size > 0 && !path_resolve(m, in, r->list_locks.path, &inner))
		return;
	if (!sees_all && !path_allowed(m, r->principal, inner, HANDLE_READ, &why) &&
	    !path_allowed(m, r->principal, inner, HANDLE_WRITE, NULL)) {
		reply_error(m, in->call, r->kind, ERROR_PERMISSION_DENIED, why);
		return;
	}
	if (r->list_locks.one) {
		list_one_lock(m, in, inner.size > 0 ? cell_node_at(m->cell, inner) : NULL);
		return;
	}
	if (limit == 0 || limit > LIST_LIMIT)
		limit = LIST_LIMIT;
	locks = output_alloc(m, limit * sizeof(*locks));
	n = cell_locked_after(m->cell, r->list_locks.after);
	while (n != NULL && count < limit && bytes < LIST_MAX_BYTES && looked++ < LIST_LOOKED_MAX) {
		const struct lock *lock = n->lock;
		bool busy = lock->holder_count > 0 || lock->waiter_count > 0 || lock->delay_ns > 0;

		out.list_locks.next = n->instance;
		if ((busy || r->list_locks.all) && is_at_or_below(n->path, inner) &&
		    (sees_all || may_see_lock(m, &o, n)))
			lock_status(m, n, &locks[count++], &bytes);
		n = cell_locked_after(m->cell, n->instance);
	}
	if (n == NULL)
		out.list_locks.next = 0;
	out.list_locks.count = count;
	out.list_locks.locks = locks;
	out.list_locks.now_unix_ms = in->at->wall_unix_ms;
	out.revision = cell_meta(m->cell)->revision.n;
	reply_with(m, in->call, true, &out);
}

void list_sessions_request(struct master *m, struct inbound *in)
{
	struct reply out = {.kind = MESSAGE_LIST_SESSIONS};
	uint32_t limit = in->r->list_sessions.limit, count = 0;
	struct wire_session_status *list;
	const struct session *s;

	/* A full page fits even with the longest texts. */
	_Static_assert(LIST_LIMIT * (128 + 3ul * CELL_TEXT_MAX_BYTES) <= LIST_MAX_BYTES,
		       "a page of sessions is bounded by its count");
	if (limit == 0 || limit > LIST_LIMIT)
		limit = LIST_LIMIT;
	list = output_alloc(m, limit * sizeof(*list));
	s = cell_session_after(m->cell, (struct session_id){in->r->list_sessions.after});
	while (s != NULL && count < limit) {
		const struct lease *l = lease_find(m, s->id);
		int64_t left, cache_left;

		CHECK(l != NULL);
		left = lease_ends_at(l) - m->session_now_ns;
		cache_left = l->cache.until_ns - in->at->now_ns;
		out.list_sessions.next = s->id.n;
		list[count++] = (struct wire_session_status){
			.session = s->id,
			.principal = s->principal,
			.host = s->host,
			.pid = s->pid,
			.command = command_for_display(s->command),
			.lease_ns = l->granted_ns,
			.left_ns = left > 0 ? left : 0,
			.created_unix_ms = s->created_unix_ms,
			.lock_count = s->lock_count,
			.handle_count = l->open_handles,
			.cached_count = cache_copy_count(m, l),
			.cache_left_ns = cache_left > 0 ? cache_left : 0,
			.cache_hits = l->cache.hits,
			.cache_misses = l->cache.misses,
		};
		s = cell_session_after(m->cell, s->id);
	}
	if (s == NULL)
		out.list_sessions.next = 0;
	out.list_sessions.count = count;
	out.list_sessions.sessions = list;
	out.list_sessions.now_unix_ms = in->at->wall_unix_ms;
	reply_with(m, in->call, true, &out);
}

void end_session_of_request(struct master *m, struct inbound *in)
{
	struct session_id id = in->r->end_session_of.session;
	struct entry e = {
		.kind = ENTRY_SESSION_END,
		.session = id,
		.session_end = {.reason = SESSION_END_REVOKED},
	};

	if (lease_find(m, id) == NULL) {
		reply_error(m, in->call, in->r->kind, ERROR_NOT_FOUND, "there is no such session");
		return;
	}
	propose_for(m, in, &e);
}

/* Revokes each grant by an entry of its own; the call waits for the last one. */
static void revoke_holds(struct master *m, struct inbound *in, const struct node *n)
{
	struct session_id who = in->r->revoke_lock.session;
	struct reply none = {.kind = MESSAGE_REVOKE_LOCK};
	uint32_t count = n->lock == NULL ? 0 : n->lock->holder_count, revoked = 0;
	struct entry last = {0};
	struct open_call *c;

	for (uint32_t i = 0; i < count; i++) {
		const struct lock_holder *h = &n->lock->holders[i];

		if (who.n != 0 && h->session.n != who.n)
			continue;
		revocation_note(m, in, h);
		if (revoked++ > 0)
			propose(m, in->at, &last);
		last = (struct entry){
			.kind = ENTRY_REVOKE,
			.revoke = {.instance = n->instance, .grant = h->grant},
		};
	}
	if (revoked == 0) {
		reply_with(m, in->call, true, &none);
		return;
	}
	c = propose_for(m, in, &last);
	if (c != NULL)
		c->ticket = revoked;
}

void revoke_lock_request(struct master *m, struct inbound *in)
{
	const struct node *n;
	struct bytes inner;

	if (!path_resolve(m, in, in->r->revoke_lock.path, &inner))
		return;
	n = cell_node_at(m->cell, inner);
	if (n == NULL) {
		reply_error(m, in->call, in->r->kind, ERROR_NOT_FOUND, NULL);
		return;
	}
	revoke_holds(m, in, n);
}

void revoke_applied(struct master *m, const struct open_call *c, const struct result *r)
{
	struct reply out = {.kind = MESSAGE_REVOKE_LOCK};

	if (r->error != ERROR_OK) {
		reply_error(m, c->call, MESSAGE_REVOKE_LOCK, r->error, NULL);
		return;
	}
	out.revoke_lock.revoked = (uint32_t)c->ticket;
	reply_with(m, c->call, false, &out);
}
