/*
 * Every proposal passes propose_in_order(), where a change may wait for its readers (rule 4).
 *
 * A change waits until each reader of its paths has acknowledged the invalidation, or has no cache
 * lease any more. What its session sends later waits behind it: a release must not overtake the
 * write that the lock protects. An operator's end of a session waits in the same list, for that
 * session's own cache lease (rule 12), and a large change for room in the log (pacing.h).
 * Bulk changes of znodes also wait for gateways that lag behind (feeds.h).
 */
#include "master/master_internal.h"

/* The queue of the log has room for all of them at once. */
#define WAITING_MAX_BYTES ((size_t)16 << 20)
/* Entries that are proposed in one tick. */
#define PROPOSED_MAX 512u
#define PROPOSED_MAX_BYTES ((size_t)256 << 10)
/* A session with fewer entries that wait may give locks back, whatever other sessions do. */
#define RELEASES_ALWAYS 128u

/* An entry that changes paths and is not decided, or one that waits. */
struct cache_change {
	uint64_t origin_number; /* key */
	struct entry *entry;    /* owned, in one block with its bytes; NULL: it is proposed */
	size_t entry_bytes;
	size_t large_bytes;   /* its size, if it is large; otherwise 0 */
	size_t passing_bytes; /* its part of pacing.passing_bytes */
	size_t event_bytes;   /* that it adds to the feeds of gateways */
	uint64_t round;       /* see waiting_insert() */
	bool is_paced;        /* it arrived during a burst of large changes */
	bool is_in_order;     /* it counts among the waiting entries of its session */
	bool after_former;    /* it waits for the leases of former masters */
	int64_t not_before_ns;
	struct cache_change *prev, *next;
	UT_hash_handle hh;
	uint32_t path_count;
	struct touched_path {
		struct cached_path *path;
		bool is_deleted, is_pruned;
	} paths[];
};

/* ---- what an entry waits for ---------------------------------------------------------------- */

static bool requires_unused(const struct entry *e)
{
	return e->kind == ENTRY_PRUNE ||
	       (e->kind == ENTRY_NODE_DELETE && e->node_delete.unused_since.n != 0);
}

static bool is_operators_end(const struct entry *e)
{
	return e->kind == ENTRY_SESSION_END && e->session_end.reason == SESSION_END_REVOKED;
}

/* Returns the size of a session's entry if pacing is concerned with it, and otherwise 0. */
static size_t paced_bytes_of(const struct entry *e, const struct lease *session)
{
	size_t size_bytes = 0;

	if (session == NULL)
		return 0;
	if (e->kind == ENTRY_NODE_WRITE || e->kind == ENTRY_NODE_CREATE || e->kind == ENTRY_MULTI)
		size_bytes = entry_copy(e, NULL);
	if (e->kind == ENTRY_CHANGE)
		size_bytes = e->change.part.data.size;
	for (uint32_t i = 0; e->kind == ENTRY_CHANGE && i < e->change.count; i++)
		size_bytes += znode_op_bytes(&e->change.ops[i]);
	return size_bytes >= PACING_LARGE_BYTES ? size_bytes : 0;
}

static bool is_large(const struct pacing *p, size_t paced_bytes, const struct lease *session)
{
	return session != NULL && pacing_is_large(p, paced_bytes, session->order.undecided == 0);
}

static size_t event_bytes_of(const struct entry *e, const struct lease *session)
{
	size_t size_bytes = 0;

	if (session == NULL || e->kind != ENTRY_CHANGE)
		return 0;
	for (uint32_t i = 0; i < e->change.count; i++)
		size_bytes += FEEDS_EVENT_BYTES + e->change.ops[i].path.size +
			      e->change.ops[i].rights.size;
	/* A part is not decoded yet, so its size serves as the estimate. */
	return size_bytes + e->change.part.data.size;
}

bool guest_change_is_paced(struct master *m, const struct lease *guest, const struct entry *e)
{
	return guest->cache.waiting > 0 || paced_bytes_of(e, guest) > 0 ||
	       (m->cache.feeds.backlogged != NULL &&
		!admission_is_idle(&guest->admission, &m->calls));
}

/* Finds the paths whose copies the entry makes invalid, the empty one for rights among them. */
static void paths_of(const struct master *m, const struct entry *e, struct changed_paths *ret_paths)
{
	/* Znodes appear without invalidations, so no absence below their root may stay cached. */
	bool changes_all = e->kind == ENTRY_NODE_CREATE && e->node_create.kind == NODE_ZNODE;

	/* Also in an earlier format: the format may rise before the entry is applied. */
	cell_changed_paths(m->cell, e, ret_paths);
	for (uint32_t i = 0; !m->config.access.open && i < ret_paths->count; i++)
		changes_all = changes_all || e->kind == ENTRY_NODE_SET_ACL ||
			      access_depends_on(ret_paths->paths[i].path);
	if (changes_all)
		ret_paths->paths[ret_paths->count++] = (struct changed_path){BYTES_NONE,
									     PATH_CHANGED};
}

static bool concerns_former_leases(const struct master *m, const struct changed_paths *paths)
{
	for (uint32_t i = 0; former_leases_run(&m->cache) && i < paths->count; i++) {
		const struct changed_path *p = &paths->paths[i];

		if (p->change == PATH_CHANGED || p->change == PATH_DELETED ||
		    (p->change == PATH_GETS_CHILD && former_leases_cover_names(m, p->path)))
			return true;
	}
	return false;
}

/* Returns when the change may be proposed at the latest; acknowledgements can make that sooner. */
static int64_t free_at(const struct master_cache *cache, const struct cache_change *c)
{
	int64_t at_ns = c->not_before_ns;

	if (c->after_former && cache->former_until_ns > at_ns)
		at_ns = cache->former_until_ns;
	for (uint32_t i = 0; i < c->path_count; i++) {
		if (cached_path_read_until(c->paths[i].path) > at_ns)
			at_ns = cached_path_read_until(c->paths[i].path);
	}
	return at_ns;
}

/* Invalidates the copies that the change makes old. Returns false if the next tick has to go on. */
static bool invalidate_some(struct master *m, const struct moment *at, const struct cache_change *c)
{
	for (uint32_t i = 0; i < c->path_count; i++) {
		if (!cached_path_invalidate(m, at, c->paths[i].path)) {
			m->cache.pass_ns = at->now_ns;
			return false;
		}
	}
	return true;
}

bool change_may_wait(const struct master *m, const struct inbound *in, const struct entry *e)
{
	struct changed_paths paths;

	paths_of(m, e, &paths);
	for (uint32_t i = 0; i < paths.count; i++) {
		const struct cached_path *p = cached_path_find(&m->cache, paths.paths[i].path);

		if (p != NULL && (p->readers != NULL || cached_path_read_until(p) > in->at->now_ns))
			return true;
	}
	return concerns_former_leases(m, &paths) ||
	       (in->lease != NULL && in->lease->cache.waiting > 0);
}

/* A reserve beyond each limit admits one change from each session that has none waiting. A single
 * bulk writer could otherwise keep the list full, and all other writers would be refused. */
static size_t limit_for(const struct lease *session, size_t limit)
{
	return session != NULL && session->cache.waiting == 0 ? limit + limit / 8 : limit;
}

static bool are_full_for(const struct master *m, const struct lease *session)
{
	return m->cache.waiting_count >= limit_for(session, m->config.cache_limits.waiting) ||
	       m->cache.waiting_bytes >= limit_for(session, WAITING_MAX_BYTES);
}

bool changes_are_full(const struct master *m)
{
	return are_full_for(m, NULL);
}

bool change_has_room(struct master *m, struct inbound *in, const struct entry *e)
{
	const struct master_cache *c = &m->cache;
	struct reply full = {
		.kind = in->r->kind,
		.error = ERROR_RESOURCE_EXHAUSTED,
		.message = bytes_of_text("too many changes wait for clients that have cached their "
					 "nodes; try again"),
		.retry_after_ns = RETRY_AFTER_NS,
	};

	if (pacing_is_busy(&c->pacing, in->at->now_ns) &&
	    is_large(&c->pacing, paced_bytes_of(e, in->lease), in->lease)) {
		if (c->pacing.waiting_bytes - c->pacing.guest_bytes <
		    limit_for(in->lease, PACING_WAITING_MAX_BYTES))
			return true;
		full.message = bytes_of_text("too many large writes wait for the log; try again");
		hit_by_request(&m->limit_hits, HIT_QUEUED_CHANGES, 0, in->r);
		reply_with(m, in->call, true, &full);
		return false;
	}
	if (!are_full_for(m, in->lease) || !change_may_wait(m, in, e))
		return true;
	if (free_at(&m->cache, c->waiting) - in->at->now_ns > full.retry_after_ns)
		full.retry_after_ns = free_at(&m->cache, c->waiting) - in->at->now_ns;
	hit_by_request(&m->limit_hits, HIT_QUEUED_CHANGES, 0, in->r);
	reply_with(m, in->call, true, &full);
	return false;
}

bool release_has_room(struct master *m, struct inbound *in, const struct entry *e)
{
	return in->lease->cache.waiting < RELEASES_ALWAYS || change_has_room(m, in, e);
}

/* ---- from the arrival to the decision ------------------------------------------------------- */

/* The list is served round-robin: each round has one entry of a guest and one paced entry of a
 * session, so these do not wait for the whole backlog of a bulk writer. Other entries join the last
 * round. */
static void waiting_insert(struct master_cache *cache, struct cache_change *c,
			   struct lease *session)
{
	struct cache_change *before = cache->waiting != NULL ? cache->waiting->prev : NULL;

	c->round = before != NULL ? before->round : 0;
	if (before != NULL && session != NULL && (session->is_guest || c->is_paced)) {
		c->round = 1 + (session->cache.waiting > 0 ? session->cache.round
							   : cache->waiting->round);
		while (before->round > c->round)
			before = before->prev;
	}
	if (session != NULL)
		session->cache.round = c->round;
	DL_APPEND_ELEM(cache->waiting, before, c);
}

static void wait_begin(struct master_cache *cache, struct cache_change *c, const struct entry *e,
		       struct lease *session)
{
	c->entry_bytes = entry_copy(e, NULL);
	c->entry = mem_alloc(c->entry_bytes);
	(void)entry_copy(e, c->entry);
	c->is_in_order = session != NULL;
	waiting_insert(cache, c, session);
	if (session != NULL)
		session->cache.waiting++;
	if (e->kind == ENTRY_CHANGE) {
		c->is_paced = true;
		cache->pacing.guest_bytes += c->entry_bytes;
	}
	if (c->is_paced) {
		cache->pacing.waiting_bytes += c->entry_bytes;
		return;
	}
	cache->waiting_count++;
	cache->waiting_bytes += c->entry_bytes;
	cache->changes_waited += c->path_count > 0;
}

static void wait_end(struct master_cache *cache, struct cache_change *c)
{
	DL_DELETE(cache->waiting, c);
	if (c->entry->kind == ENTRY_CHANGE)
		cache->pacing.guest_bytes -= c->entry_bytes;
	if (c->is_paced) {
		cache->pacing.waiting_bytes -= c->entry_bytes;
	} else {
		cache->waiting_count--;
		cache->waiting_bytes -= c->entry_bytes;
	}
	cache->pacing.undecided_bytes += c->large_bytes;
	free(c->entry);
	c->entry = NULL;
}

static void change_free(struct master *m, const struct moment *at, struct cache_change *c)
{
	if (c->entry != NULL)
		wait_end(&m->cache, c);
	m->cache.pacing.undecided_bytes -= c->large_bytes;
	m->cache.pacing.passing_bytes -= c->passing_bytes;
	if (c->large_bytes > 0)
		changes_may_go_on(m);
	for (uint32_t i = 0; i < c->path_count; i++) {
		c->paths[i].path->deletions -= c->paths[i].is_deleted;
		c->paths[i].path->prunes -= c->paths[i].is_pruned;
		cached_path_changed(m, at, c->paths[i].path);
	}
	HASH_DEL(m->cache.changes, c);
	free(c);
}

static void change_charge(struct master_cache *cache, const struct cache_change *c, int64_t now_ns)
{
	pacing_charge(&cache->pacing, now_ns, c->large_bytes);
	if (c->event_bytes > 0)
		feeds_charge(&cache->feeds, now_ns, c->event_bytes);
}

/* Invalidates what the entry makes old. Returns true if the entry has to wait; then it is copied,
 * and proposed later. `session`: the entry must follow the earlier ones of that session; may be
 * NULL. */
static bool change_waits(struct master *m, const struct moment *at, struct entry *e,
			 struct lease *session)
{
	struct lease *ended = is_operators_end(e) ? lease_find(m, e->session) : NULL;
	bool is_behind = session != NULL && session->cache.waiting > 0;
	const size_t event_bytes = event_bytes_of(e, session);
	const size_t paced_bytes = paced_bytes_of(e, session);
	const size_t large_bytes = is_large(&m->cache.pacing, paced_bytes, session) ? paced_bytes
										    : 0;
	struct changed_paths paths;
	struct cache_change *c;

	paths_of(m, e, &paths);
	/* An entry may be chosen after another mastership has begun, whose readers it has not
	 * waited for. Then it must change nothing, like the later ones of its session. */
	if (cell_meta(m->cell)->format >= CELL_FORMAT_CACHE &&
	    (paths.count > 0 || session != NULL || ended != NULL))
		e->guard_epoch = m->epoch;
	if (paths.count == 0 && !is_behind && ended == NULL && large_bytes + event_bytes == 0)
		return false;
	c = mem_zalloc(sizeof(*c) + paths.count * sizeof(c->paths[0]));
	c->origin_number = e->origin_number;
	c->large_bytes = large_bytes;
	c->event_bytes = event_bytes;
	c->passing_bytes = paced_bytes - large_bytes;
	m->cache.pacing.passing_bytes += c->passing_bytes;
	pacing_expire(&m->cache.pacing, at->now_ns);
	c->is_paced = large_bytes > 0 && pacing_is_busy(&m->cache.pacing, at->now_ns);
	if (event_bytes > 0 && feeds_hold_until(&m->cache.feeds, e->change.root) > at->now_ns)
		c->is_paced = true;
	c->after_former = concerns_former_leases(m, &paths);
	for (; c->path_count < paths.count; c->path_count++) {
		struct touched_path *t = &c->paths[c->path_count];

		t->path = cached_path_will_change(m, at, paths.paths[c->path_count].path);
		t->is_deleted = paths.paths[c->path_count].change == PATH_DELETED;
		t->path->deletions += t->is_deleted;
		t->is_pruned = t->is_deleted && requires_unused(e);
		t->path->prunes += t->is_pruned;
	}
	if (ended != NULL) {
		ended->cache.is_ending = true;
		c->not_before_ns = ended->cache.until_ns;
		c->after_former = ended->cache.is_unconfirmed;
	}
	HASH_ADD(hh, m->cache.changes, origin_number, sizeof(c->origin_number), c);
	if (invalidate_some(m, at, c) && !is_behind && free_at(&m->cache, c) <= at->now_ns &&
	    !c->is_paced) {
		m->cache.pacing.undecided_bytes += large_bytes;
		change_charge(&m->cache, c, at->now_ns);
		return false;
	}
	wait_begin(&m->cache, c, e, session);
	if (!is_behind)
		m->cache.pass_ns = time_earlier(m->cache.pass_ns, free_at(&m->cache, c));
	return true;
}

uint64_t propose_in_order(struct master *m, const struct moment *at, struct entry *e,
			  struct lease *session)
{
	CHECK(m->serving);
	e->origin_epoch = m->epoch;
	e->origin_number = m->next_origin++;
	e->wall_unix_ms = at->wall_unix_ms;
	if (!change_waits(m, at, e, session))
		output_proposal(m, e, rights_steps(m, e));
	return e->origin_number;
}

uint64_t propose(struct master *m, const struct moment *at, struct entry *e)
{
	return propose_in_order(m, at, e, NULL);
}

void change_decided(struct master *m, const struct moment *at, const struct entry *e)
{
	struct cache_change *c;

	HASH_FIND(hh, m->cache.changes, &e->origin_number, sizeof(e->origin_number), c);
	if (c != NULL)
		change_free(m, at, c);
}

bool deletion_may_come_first(const struct master *m, const struct lease *l, struct bytes path)
{
	const struct cached_path *p = cached_path_find(&m->cache, path);

	/* In an earlier format the entry of a former master may still be chosen. */
	return (p != NULL && p->deletions > 0) || l->cache.waiting > 0 ||
	       cell_meta(m->cell)->format < CELL_FORMAT_CACHE;
}

void changes_may_go_on(struct master *m)
{
	if (m->cache.waiting != NULL)
		m->cache.pass_ns = m->last_now_ns;
}

void master_set_log_window(struct master *m, size_t size_bytes)
{
	m->cache.pacing.window_bytes = size_bytes;
	m->cache.pacing.window_ns = m->last_now_ns;
	changes_may_go_on(m);
}

void master_set_log_rate(struct master *m, uint64_t bytes_per_s)
{
	m->cache.pacing.bytes_per_s = bytes_per_s;
}

/* A handle keeps its rights, but the right to make a node may have ended while the entry waited. */
static bool may_still_create(struct master *m, const struct entry *e)
{
	const struct session *s = cell_session(m->cell, e->session);
	struct result earlier;
	const char *why;

	if (s == NULL || (e->number != 0 &&
			  cell_stored_result(m->cell, e->session, e->number, e->lowest_unanswered,
					     e->kind, &earlier) != ERROR_NOT_FOUND))
		return true;
	if (e->kind == ENTRY_NODE_CREATE)
		return cell_node_at(m->cell, e->node_create.path) != NULL ||
		       creation_allowed(m, s->principal, e->node_create.path, &why);
	for (uint32_t i = 0; e->kind == ENTRY_MULTI && i < e->multi.count; i++) {
		if (e->multi.ops[i].kind == MULTI_CREATE &&
		    !creation_allowed(m, s->principal, e->multi.ops[i].path, &why))
			return false;
	}
	return true;
}

/* The wait must not count toward the claim's life, and the caller's rights may have changed.
 * Requests that were accepted later may now precede this one in the log. */
static void claim_refresh(struct master *m, struct claim_change *c)
{
	claim_stamps_note(&m->claims.stamps, ENTRY_CLAIM, c, (struct stream_id){0});
	c->clock_ms = claim_clock_ms(&m->claims.clock, m->session_now_ns);
	c->creates = c->creates && parent_is_checked(m, c->path) &&
		     creation_allowed(m, c->principal, c->path, NULL);
}

static bool is_same_claim(const struct claim_change *a, const struct claim_change *b)
{
	return bytes_equal(a->id, b->id) && bytes_equal(a->path, b->path) &&
	       bytes_equal(a->realm, b->realm) && bytes_equal(a->principal, b->principal);
}

void changes_withdraw_claim(struct master *m, const struct moment *at,
			    const struct claim_change *claim)
{
	const struct cached_path *p = cached_path_find(&m->cache, claim->path);
	struct cache_change *c, *next;

	if (p == NULL || p->changes == 0)
		return;
	DL_FOREACH_SAFE(m->cache.waiting, c, next) {
		struct open_call *call;

		if (c->entry->kind != ENTRY_CLAIM || !is_same_claim(&c->entry->claim, claim))
			continue;
		call = call_pending(&m->calls, c->origin_number);
		change_free(m, at, c);
		reply_error(m, call->call, call->kind, ERROR_CANCELLED,
			    "the claim was released before it was granted");
		call_done(m, call);
	}
}

static void change_propose(struct master *m, const struct moment *at, struct cache_change *c)
{
	struct entry *e = output_alloc(m, c->entry_bytes);
	struct open_call *call = call_pending(&m->calls, c->origin_number);

	if (call != NULL) {
		call->waited_ns = at->now_ns - call->received_ns;
		call->was_paced = c->is_paced;
	}
	(void)entry_copy(c->entry, e);
	e->wall_unix_ms = at->wall_unix_ms;
	wait_end(&m->cache, c);
	if (e->kind == ENTRY_CLAIM)
		claim_refresh(m, &e->claim);
	if (may_still_create(m, e)) {
		output_proposal(m, e, rights_steps(m, e));
		return;
	}
	change_free(m, at, c);
	if (call != NULL) {
		reply_error(m, call->call, call->kind, ERROR_PERMISSION_DENIED, NULL);
		call_done(m, call);
	}
}

void changes_go_on(struct master *m, const struct moment *at)
{
	struct cache_change *c, *next;
	const uint64_t work_until = rights_work(m) + RIGHTS_WORK_MAX;
	uint32_t proposed = 0;
	size_t bytes = 0;

	m->cache.pass++;
	m->cache.pass_ns = TIME_NEVER;
	DL_FOREACH_SAFE(m->cache.waiting, c, next) {
		struct lease *l = c->is_in_order ? lease_find(m, c->entry->session) : NULL;
		bool gets_lock = c->entry->kind == ENTRY_ACQUIRE || c->entry->kind == ENTRY_MULTI;
		int64_t at_ns = invalidate_some(m, at, c) ? free_at(&m->cache, c) : TIME_NEVER;

		if (l != NULL && l->cache.blocked_pass == m->cache.pass)
			continue;
		/* See release_is_delayed(). */
		if (gets_lock && m->delayed_releases > 0 && at_ns <= at->now_ns)
			at_ns = at->now_ns + RETRY_AFTER_NS;
		if (c->event_bytes > 0)
			at_ns = time_later(at_ns, feeds_hold_until(&m->cache.feeds,
								   c->entry->change.root));
		if (c->large_bytes > 0)
			at_ns = time_later(at_ns, m->cache.pacing.ready_ns);
		if (c->large_bytes > 0 && pacing_is_full(&m->cache.pacing))
			at_ns = TIME_NEVER;
		if (at_ns > at->now_ns) {
			m->cache.pass_ns = time_earlier(m->cache.pass_ns, at_ns);
			if (l != NULL)
				l->cache.blocked_pass = m->cache.pass;
			continue;
		}
		if (proposed++ == PROPOSED_MAX || bytes >= PROPOSED_MAX_BYTES ||
		    rights_work(m) >= work_until || output_is_full(m)) {
			m->cache.pass_ns = at->now_ns;
			return;
		}
		if (l != NULL)
			l->cache.waiting--;
		bytes += c->entry_bytes;
		change_charge(&m->cache, c, at->now_ns);
		change_propose(m, at, c);
	}
}

void changes_forget(struct master *m, const struct moment *at)
{
	while (m->cache.changes != NULL)
		change_free(m, at, m->cache.changes);
}
