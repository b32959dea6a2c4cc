/* Requests of operators: list locks and sessions, end a session, ask for rights. */
#include "master/inspect/search.h"
#include "master/requests/activity.h"
#include "master/inspect/since.h"
#include "master/access/handle.h"
#include "wire/path.h"

#include <stdlib.h>

#define LIST_LIMIT 256
/* Locks that one call looks at: most may be elsewhere, or hidden from the caller. */
#define LIST_LOOKED_MAX 4096
#define LIST_MAX_BYTES ((size_t)512 << 10)
#define WAITERS_SHOWN 64

void lock_list_reply(struct master *m, const struct inbound *in, struct reply *out)
{
	out->list_locks.now_unix_ms = in->at->wall_unix_ms;
	out->list_locks.inspection_version = WIRE_INSPECTION_VERSION;
	out->list_locks.master_since_unix_ms = master_since_unix_ms(m, in->at);
	out->revision = cell_meta(m->cell)->revision.n;
	reply_with(m, in->call, true, out);
}

struct wire_lock_status lock_head(struct master *m, const struct node *n)
{
	return (struct wire_lock_status){
		.path = output_path(m, output_alias(m, n->path, n->instance)),
		.mode = wire_mode(n->lock->mode),
		.instance = n->instance,
		.lock_generation = node_lock(n).generation,
		.waiter_count = n->lock->waiter_count,
		.lock_delay_ns = n->lock->delay_ns,
		.lock_delay_left_ns = lock_delay_left_ns(m, n),
		.restore_wait_ns = master_restore_wait_ns(m),
	};
}

static void lock_status(struct master *m, const struct viewer *v, const struct node *n,
			struct wire_lock_status *out, size_t *bytes)
{
	const struct lock *lock = n->lock;
	uint32_t shown = lock->waiter_count < WAITERS_SHOWN ? lock->waiter_count : WAITERS_SHOWN;
	uint32_t held = lock->holder_count < LIST_LIMIT ? lock->holder_count : LIST_LIMIT;
	struct wire_lock_party *parties = output_alloc(m, (held + shown) * sizeof(*parties));

	for (uint32_t i = 0; i < held + shown; i++) {
		struct wire_lock_party *p = &parties[i];

		*p = lock_party_at(m, lock, i < held ? i : lock->holder_count + (i - held));
		party_add_lease(m, v, n, p);
		*bytes += 64 + 10ul * p->within_count + p->principal.size + p->host.size +
			  p->command.size + p->owner.size;
	}
	*out = lock_head(m, n);
	out->holder_count = held;
	out->holders = parties;
	out->shown_waiter_count = shown;
	out->waiters = parties + held;
	*bytes += out->path.size + 64;
}

/* Answers with one page of one lock; a node that was never locked is in no list. */
static void list_one_lock(struct master *m, struct inbound *in, struct viewer *v,
			  const struct node *n)
{
	struct reply out = {.kind = MESSAGE_LIST_LOCKS};
	struct wire_lock_status *status = output_alloc(m, sizeof(*status));
	struct contenders_page page;

	if (n != NULL && n->lock != NULL) {
		if (!contenders_page(m, in, n->lock, in->r->list_locks.after_parties, &page))
			return;
		for (uint32_t i = 0; i < page.count; i++) {
			party_add_lease(m, v, n, &page.parties[i]);
			if (i < page.holder_count)
				holder_add_awaited(m, v, n, &page.parties[i]);
		}
		*status = lock_head(m, n);
		status->holder_count = page.holder_count;
		status->holders = page.parties;
		status->shown_waiter_count = page.count - page.holder_count;
		status->waiters = page.parties + page.holder_count;
		status->next_parties = page.next;
		out.list_locks.count = 1;
		out.list_locks.locks = status;
	}
	lock_list_reply(m, in, &out);
}

bool lock_list_covers(struct bytes path, struct bytes inner)
{
	if (inner.size <= 1)
		return true;
	if (path.size < inner.size || memcmp(path.data, inner.data, inner.size) != 0)
		return false;
	return path.size == inner.size || path.data[inner.size] == '/';
}

/* One page of a list of locks. */
struct listing {
	struct bytes inner; /* the locks at or below this path */
	struct viewer viewer;
	uint32_t limit, count, looked;
	size_t bytes;
	struct wire_lock_status *locks;
};

static bool listing_has_room(struct listing *l)
{
	return l->count < l->limit && l->bytes < LIST_MAX_BYTES && l->looked++ < LIST_LOOKED_MAX;
}

static void listing_add(struct master *m, struct listing *l, const struct node *n)
{
	if (viewer_sees_lock(m, &l->viewer, n))
		lock_status(m, &l->viewer, n, &l->locks[l->count++], &l->bytes);
}

/* Walks through all locks that were ever taken. Returns where the next page begins. */
static uint64_t list_by_instance(struct master *m, const struct request *r, struct listing *l)
{
	const struct node *n = cell_locked_after(m->cell, r->list_locks.after);
	const uint64_t work_until = rights_work(m) + RIGHTS_WORK_MAX;
	uint64_t last = 0;

	for (; n != NULL && listing_has_room(l) && rights_work(m) < work_until;
	     n = cell_locked_after(m->cell, last)) {
		last = n->instance;
		if ((lock_is_in_use(n->lock) || r->list_locks.all) &&
		    lock_list_covers(n->path, l->inner))
			listing_add(m, l, n);
	}
	return n != NULL ? last : 0;
}

/* Returns the next lock in use that belongs to the list. Paths such as "/a.b" stand between "/a"
 * and "/a/b", so the search jumps over them. */
static const struct node *used_after(const struct master *m, const struct listing *l,
				     struct bytes after, bool awaited)
{
	uint8_t text[CELL_PATH_MAX_BYTES + 1];
	const struct bytes below = {text, l->inner.size + 1};
	const struct node *n;

	if (l->inner.size <= 1)
		return cell_used_lock_after(m->cell, after, awaited);
	n = bytes_compare(after, l->inner) < 0 ? cell_node_at(m->cell, l->inner) : NULL;
	if (n != NULL && n->lock != NULL &&
	    (awaited ? n->lock->waiter_count > 0 : lock_is_in_use(n->lock)))
		return n;
	CHECK(below.size <= sizeof(text));
	memcpy(text, l->inner.data, l->inner.size);
	text[l->inner.size] = '/';
	n = cell_used_lock_after(m->cell, bytes_compare(after, below) < 0 ? below : after, awaited);
	return n != NULL && lock_list_covers(n->path, l->inner) ? n : NULL;
}

/* Returns where the next page begins. That is the path of a lock that the caller sees, so only the
 * role LOOK gets this list. */
static struct bytes list_by_path(struct master *m, struct listing *l, struct bytes after,
				 bool awaited)
{
	const struct node *n = used_after(m, l, after, awaited);

	for (; n != NULL && listing_has_room(l); n = used_after(m, l, after, awaited)) {
		after = output_alias(m, n->path, n->instance);
		listing_add(m, l, n);
	}
	return n != NULL ? output_path(m, after) : BYTES_NONE;
}

static int by_instance(const void *left, const void *right)
{
	const struct node *const *a = left, *const *b = right;

	return (*a)->instance < (*b)->instance ? -1 : (*a)->instance > (*b)->instance;
}

/* Makes a page in the order of list_by_instance(), from the index, so that free locks cost nothing.
 * Returns false if the list has too many locks in use, or too many ACLs, for one call. In a cell
 * with so many locks, only the first page makes the attempt. */
static bool list_sorted(struct master *m, struct listing *l, uint64_t after, uint64_t *ret_next)
{
	const struct node *found[LIST_LOOKED_MAX], *n;
	const uint64_t work_until = rights_work(m) + RIGHTS_WORK_MAX;
	size_t count = 0, looked = 0, i = 0;

	if (after != 0 && cell_used_lock_count(m->cell) > LIST_LOOKED_MAX)
		return false;
	for (n = used_after(m, l, BYTES_NONE, false); n != NULL;
	     n = used_after(m, l, n->path, false)) {
		if (++looked > LIST_LOOKED_MAX || rights_work(m) >= work_until)
			return false;
		/* The end of a page must not tell whether a hidden lock is in use. */
		if (n->instance > after && viewer_sees_lock(m, &l->viewer, n))
			found[count++] = n;
	}
	qsort(found, count, sizeof(const struct node *), by_instance);
	for (; i < count && listing_has_room(l); i++)
		lock_status(m, &l->viewer, found[i], &l->locks[l->count++], &l->bytes);
	*ret_next = i < count ? found[i - 1]->instance : 0;
	return true;
}

void list_locks_request(struct master *m, struct inbound *in)
{
	const struct request *r = in->r;
	struct reply out = {.kind = MESSAGE_LIST_LOCKS};
	struct listing l = {
		.viewer = viewer_of(m, r->principal),
		.limit = r->list_locks.limit,
	};
	struct bytes after = BYTES_NONE;
	const char *why = NULL;
	bool has_index;

	if (r->list_locks.after_path.size > 0 &&
	    !path_resolve(m, in, r->list_locks.after_path, &after))
		return;
	if (r->list_locks.path.size > 0 && !path_resolve_shown(m, in, r->list_locks.path, &l.inner))
		return;
	if (!l.viewer.sees_all && !path_allowed(m, r->principal, l.inner, HANDLE_READ, &why) &&
	    !path_allowed(m, r->principal, l.inner, HANDLE_WRITE, NULL)) {
		reply_error(m, in->call, r->kind, ERROR_PERMISSION_DENIED, why);
		return;
	}
	if (r->list_locks.summary) {
		summaries_reply(m, in, l.inner);
		return;
	}
	if (r->list_locks.one) {
		list_one_lock(m, in, &l.viewer,
			      l.inner.size > 0 ? cell_node_at(m->cell, l.inner) : NULL);
		return;
	}
	if (r->list_locks.session.n != 0) {
		list_session_locks(m, in, l.inner);
		return;
	}
	if (l.limit == 0 || l.limit > LIST_LIMIT)
		l.limit = LIST_LIMIT;
	l.locks = output_alloc(m, l.limit * sizeof(*l.locks));
	/* The index has aliases, which need not begin with the long path of an ancestor. */
	has_index = !r->list_locks.all &&
		    (l.inner.size <= CELL_NAME_MAX_BYTES || cell_znode_count(m->cell) == 0);
	if (r->list_locks.by_path && has_index && l.viewer.sees_all)
		out.list_locks.next_path = list_by_path(m, &l, after, r->list_locks.awaited);
	else if (!has_index || !list_sorted(m, &l, r->list_locks.after, &out.list_locks.next))
		out.list_locks.next = list_by_instance(m, r, &l);
	out.list_locks.count = l.count;
	out.list_locks.locks = l.locks;
	lock_list_reply(m, in, &out);
}

static const struct session *session_or_claim_after(const struct cell *c, struct session_id after)
{
	const struct session *s = cell_session_after(c, after), *claim = cell_claim_after(c, after);

	return s == NULL || (claim != NULL && claim->id.n < s->id.n) ? claim : s;
}

static struct wire_session_status session_status(struct master *m, const struct moment *at,
						 const struct session *s)
{
	const struct lease *l = lease_find(m, s->id);
	struct wire_session_status status = {
		.session = s->id,
		.principal = s->principal,
		.host = s->host,
		.pid = s->pid,
		.command = command_for_display(s->command),
		.created_unix_ms = s->created_unix_ms,
		.lock_count = s->lock_count,
		.claim = s->claim != NULL,
	};

	if (status.claim) {
		status.lease_ns = status.left_ns = claim_left_ns(m, s);
		return status;
	}
	CHECK(l != NULL);
	status.lease_ns = l->granted_ns;
	status.left_ns = time_later(lease_ends_at(l) - m->session_now_ns, 0);
	status.overdue_ns = lease_overdue_ns(m, l);
	status.handle_count = l->open_handles;
	status.cached_count = cache_copy_count(&m->cache, l);
	status.cache_left_ns = time_later(l->cache.until_ns - at->now_ns, 0);
	status.cache_hits = l->cache.hits;
	status.cache_misses = l->cache.misses;
	status.guest = l->is_guest;
	return status;
}

void list_sessions_request(struct master *m, struct inbound *in)
{
	struct reply out = {.kind = MESSAGE_LIST_SESSIONS};
	uint32_t limit = in->r->list_sessions.limit, count = 0, steps = 0;
	const struct session_id only = in->r->list_sessions.session;
	struct wire_session_status *list;
	const struct session *s;

	/* A full page fits even with the longest texts. */
	_Static_assert(LIST_LIMIT * (128 + 3ul * CELL_TEXT_MAX_BYTES) <= LIST_MAX_BYTES,
		       "a page of sessions is bounded by its count");
	if (limit == 0 || limit > LIST_LIMIT)
		limit = LIST_LIMIT;
	list = output_alloc(m, limit * sizeof(*list));
	if (only.n != 0)
		s = cell_session(m->cell, only);
	else
		s = session_or_claim_after(m->cell,
					   (struct session_id){in->r->list_sessions.after});
	while (s != NULL && count < limit && steps < ACTIVITY_STEPS_MAX) {
		out.list_sessions.next = s->id.n;
		list[count] = session_status(m, in->at, s);
		steps += session_count_locks(m, &list[count++]);
		s = only.n != 0 ? NULL : session_or_claim_after(m->cell, s->id);
	}
	if (s == NULL)
		out.list_sessions.next = 0;
	out.list_sessions.count = count;
	out.list_sessions.sessions = list;
	out.list_sessions.inspection_version = WIRE_INSPECTION_VERSION;
	out.list_sessions.master_since_unix_ms = master_since_unix_ms(m, in->at);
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
	const struct session *s = cell_session(m->cell, id);
	struct removed_holders removed = {0};
	struct open_call *c;

	if (s == NULL) {
		reply_error(m, in->call, in->r->kind, ERROR_NOT_FOUND, "there is no such session");
		return;
	}
	removed_holders_add(&removed, s);
	c = propose_for(m, in, &e);
	if (c != NULL)
		c->removed = removed;
}

void end_session_of_applied(struct master *m, const struct moment *at, const struct open_call *c,
			    const struct result *r)
{
	struct reply out = plain_reply(m, c, r);

	/* The session has ended while this call waited for its cache lease, perhaps by an earlier
	 * attempt of the same caller. A later call would get the same answer. */
	if (out.error == ERROR_SESSION_EXPIRED)
		out.error = ERROR_NOT_FOUND;
	if (out.error == ERROR_OK)
		out.end_session_of.lease_left_ns = removed_holders_left_ns(m, &c->removed);
	reply_with(m, c->call, false, &out);
}

/* Returns whether the name can be a principal. Each begins with its kind: "spiffe:", "dns:",
 * "uid:". */
static bool is_principal(const struct master *m, struct bytes name, struct access_why *why)
{
	struct bytes cell = cell_meta(m->cell)->name;

	if (name.size == 0 || memchr(name.data, ':', name.size) != NULL)
		return true;
	access_say(why, "%.*s is not a principal: do you mean spiffe://%.*s/client/%.*s?",
		   (int)name.size, (const char *)name.data, (int)cell.size, (const char *)cell.data,
		   (int)name.size, (const char *)name.data);
	return false;
}

void check_access_request(struct master *m, struct inbound *in)
{
	const struct request *r = in->r;
	struct bytes who = r->check_access.principal.size > 0 ? r->check_access.principal
							      : r->principal;
	struct reply out = {.kind = MESSAGE_CHECK_ACCESS};
	struct access a = access_of(m);
	struct access_why why;
	const struct node *n;
	struct bytes inner;

	if (!path_resolve_shown(m, in, r->check_access.path, &inner))
		return;
	n = cell_node_at(m->cell, inner);
	if (n == NULL) {
		reply_error(m, in->call, r->kind, ERROR_NOT_FOUND, NULL);
		return;
	}
	if (!is_principal(m, r->check_access.principal, &why)) {
		reply_error(m, in->call, r->kind, ERROR_INVALID_ARGUMENT, output_text(m, why.text));
		return;
	}
	out.check_access.principal = output_copy(m, who);
	out.check_access.role = (uint32_t)access_role(&a, who, &why);
	out.check_access.role_why = bytes_of_text(output_text(m, why.text));
	for (int i = 0; i < CELL_ACL_NAMES; i++) {
		out.check_access.acl[i] = node_acl(n)[i];
		out.check_access.verdicts[i].allowed = access_may(&a, who, n->path, node_acl(n),
								  (enum acl_use)i, &why);
		out.check_access.verdicts[i].why = bytes_of_text(output_text(m, why.text));
	}
	out.revision = cell_meta(m->cell)->revision.n;
	reply_with(m, in->call, true, &out);
}
