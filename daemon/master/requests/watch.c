/* The requests of clients that watch nodes. */
#include "master/master_internal.h"

#include "master/access/handle.h"

/* ---- requests ------------------------------------------------------------------------------- */

/* Returns whether the watch is about a file that says itself that it is as it was at that revision.
 * A file does not say what happened to its lock. */
static bool is_unchanged_since(const struct master *m, const struct watch *w, uint64_t after)
{
	const struct node *n = cell_node_at(m->cell, w->path);

	return (w->events & WATCH_LOCK_EVENTS) == 0 && n != NULL && n->kind == NODE_FILE &&
	       n->instance <= after && n->contents_generation <= after;
}

/* Returns whether the list has all that the watch would have got since that revision. */
static bool is_complete_since(const struct master *m, const struct watch *w, uint64_t after)
{
	const struct node *n = cell_node(m->cell, w->instance);

	if ((w->events & WATCH_LOCK_EVENTS) != 0 && after < m->changes.locks_since)
		return false;
	if ((w->events & WATCH_LOCK_EVENTS) == 0 && n != NULL && n->znode != NULL)
		return after >= m->changes.znodes_since;
	return after >= m->changes.since;
}

/* Gathers what has changed since a revision; 0 means the present one. Returns up to which revision
 * all is in the batch. */
static uint64_t gather_since(struct master *m, struct watch *w, uint64_t after, bool *ret_more)
{
	uint64_t revision = cell_meta(m->cell)->revision.n;
	/* Otherwise the client may have seen changes that this cell never made, and neither the
	 * list nor a file knows of them. */
	const bool is_own = after <= revision && changes_had_revision(&m->changes, after);

	*ret_more = false;
	if (after == 0 || after == revision || (is_own && is_unchanged_since(m, w, after)))
		return revision;
	if (!is_own || !is_complete_since(m, w, after) || watch_lost_its_directory(m, w, after)) {
		batch_add(m->watches.batch, w, WIRE_EVENT_LOST, revision);
		return revision;
	}
	w->cursor = changes_after(&m->changes, after);
	revision = watch_gather(m, w, ret_more);
	return revision > after ? revision : after;
}

static struct bytes own_copy(struct bytes b)
{
	return b.size > 0 ? (struct bytes){mem_dup(b.data, b.size), b.size} : BYTES_NONE;
}

static struct watch *watch_new(struct master *m, struct bytes path, uint32_t events)
{
	struct watch *w = mem_zalloc(sizeof(*w));

	if (m->watches.batch == NULL)
		m->watches.batch = mem_zalloc(sizeof(*m->watches.batch));
	w->path = own_copy(path);
	w->hash = path_hash(path);
	w->events = events != 0 ? events : WATCH_DEFAULT_EVENTS;
	w->cursor = m->changes.end;
	if ((w->events & WATCH_LOCK_EVENTS) != 0)
		watch_locks_wanted(m);
	return w;
}

/* Notifies a holder that others already wait for its lock. */
static void add_waiters(struct master *m, const struct watch *w)
{
	const struct node *n = cell_node(m->cell, w->instance);

	if (n != NULL && n->lock != NULL && n->lock->waiter_count > 0 &&
	    cell_holder(m->cell, w->instance, (struct session_id){w->lease->session},
			(struct handle_id){w->handle->number}) != NULL)
		batch_add(m->watches.batch, w, WIRE_EVENT_CONFLICTING_LOCK_REQUEST,
			  cell_meta(m->cell)->revision.n);
}

/* Begins the watch of a handle, whose events are pushed. */
static void watch_handle(struct master *m, struct inbound *in, struct watch *w)
{
	uint64_t revision;
	bool more;

	w->lease = in->lease;
	w->handle = in->handle;
	if (in->lease->stream.n == 0)
		lease_bind_stream(m, in->lease, in->stream);
	revision = gather_since(m, w, in->r->watch.after, &more);
	if (!more)
		add_waiters(m, w);
	watch_answer(m, in->call, revision, more);
	watch_begin(m, w);
	if (more)
		watch_is_behind(m, w);
}

/* Answers the call when there are events. */
static void watch_call(struct master *m, struct inbound *in, struct watch *w)
{
	int64_t wait_ns = in->r->watch.wait_ns;
	struct quota *quota = quota_of_caller(m, in);
	struct open_call *c;
	uint64_t revision;
	bool more;

	revision = gather_since(m, w, in->r->watch.after, &more);
	if (m->watches.batch->count > 0 || more) {
		watch_answer(m, in->call, revision, more);
		watch_free(m, w);
		return;
	}
	if (m->calls.count >= m->config.limits.held) {
		hit_by_request(&m->limit_hits, HIT_CELL_WAITING_CALLS, m->config.limits.held,
			       in->r);
		reply_error(m, in->call, MESSAGE_WATCH, ERROR_RESOURCE_EXHAUSTED, NULL);
		watch_free(m, w);
		return;
	}
	if (!quota_has_room(m, in, quota, QUOTA_HELD)) {
		watch_free(m, w);
		return;
	}
	c = call_hold(m, in, CALL_WATCHING);
	quota_call(c, quota, QUOTA_HELD);
	w->call = c;
	watch_begin(m, w);
	if (wait_ns <= 0 || wait_ns > MASTER_WAIT_HOLD_MAX_NS)
		wait_ns = MASTER_WAIT_HOLD_MAX_NS;
	c->timer.kind = TIMER_WATCH;
	timers_set(&m->timers, &c->timer, m->session_now_ns + wait_ns);
}

static void watch_path(struct master *m, struct inbound *in)
{
	const struct request *r = in->r;
	const char *why = NULL;
	struct bytes inner;
	struct watch *w;

	if (!path_resolve_shown(m, in, r->watch.path, &inner))
		return;
	watches_before_push(m, r->session);
	if (!path_allowed(m, r->principal, inner, HANDLE_READ, &why)) {
		reply_error(m, in->call, r->kind, ERROR_PERMISSION_DENIED, why);
		return;
	}
	w = watch_new(m, inner, r->watch.event_mask);
	w->below = r->watch.below;
	w->principal = own_copy(r->principal);
	watch_call(m, in, w);
}

void watch_request(struct master *m, struct inbound *in)
{
	const struct request *r = in->r;
	struct reply done = {.kind = MESSAGE_WATCH};
	struct watch *w;

	if (r->handle.size == 0 && r->watch.path.size > 0) {
		watch_path(m, in);
		return;
	}
	if (in->lease == NULL) {
		reply_error(m, in->call, r->kind, ERROR_INVALID_ARGUMENT,
			    "specify a path to watch, or a handle and its session");
		return;
	}
	if (r->handle.size == 0) {
		watches_go_on(m, in->lease);
		reply_with(m, in->call, false, &done);
		return;
	}
	if (!handle_resolve(m, in, r->watch.end ? 0 : HANDLE_READ))
		return;
	/* A watch that is replaced delivers what it owes, unless the new one goes back itself. */
	if (in->handle->watch != NULL && r->watch.after == 0)
		watches_before_answer(m, in->lease);
	if (in->stream.n != 0 || r->watch.end)
		watch_end(m, in->handle);
	if (r->watch.end) {
		reply_with(m, in->call, false, &done);
		return;
	}
	w = watch_new(m, in->node->path,
		      r->watch.event_mask != 0 ? r->watch.event_mask : in->handle->event_mask);
	w->instance = in->node->instance;
	w->below = r->watch.below;
	w->principal = own_copy(r->principal);
	if (in->stream.n != 0)
		watch_handle(m, in, w);
	else
		watch_call(m, in, w);
}

void watch_opened(struct master *m, struct lease *l, struct open_handle *h)
{
	const struct node *n = cell_node(m->cell, h->instance);
	struct watch *w;

	/* Without a stream the client asks by Watch. */
	if (h->event_mask == 0 || (h->uses & ~h->denied & HANDLE_READ) == 0 || l->stream.n == 0 ||
	    n == NULL)
		return;
	watch_end(m, h);
	w = watch_new(m, n->path, h->event_mask);
	w->instance = n->instance;
	w->lease = l;
	w->handle = h;
	watch_begin(m, w);
}
