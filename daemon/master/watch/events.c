/* What a change means to a watch, the events for one message, and the changes of an entry. */
#include "master/master_internal.h"

#include "master/access/handle.h"

/* Earlier events that are looked at for one with which a new one can be merged. */
#define MERGE_LOOK_BACK 16u
/* Events that cost as much as the search in one file of an ACL. */
#define EVENTS_OF_AN_ACL_FILE 4u

/* ---- the event of a change ------------------------------------------------------------------ */

static bool is_below(struct bytes path, struct bytes directory)
{
	if (directory.size == 1) /* the root */
		return path.size > 1;
	return path.size > directory.size + 1 && path.data[directory.size] == '/' &&
	       memcmp(path.data, directory.data, directory.size) == 0;
}

bool watch_lost_its_directory(const struct master *m, const struct watch *w, uint64_t after)
{
	const struct node *directory;

	if (m->config.access.open || w->instance != 0 || w->path.size == 1)
		return false;
	directory = cell_node_at(m->cell, path_directory(w->path));
	if (directory != NULL && directory->instance <= after)
		return false;
	for (uint64_t i = changes_after(&m->changes, after); i < m->changes.end; i++) {
		const struct change *c = change_at(&m->changes, i);

		if (c->kind == CHANGE_DELETED && !c->is_below_root && is_below(w->path, c->path))
			return true;
	}
	return false;
}

/* Returns whether the handle held the lock at the time of the change, and still does. */
static bool is_holder(const struct master *m, const struct watch *w, const struct change *c)
{
	const struct lock_holder *h;

	if (w->handle == NULL)
		return false;
	h = cell_holder(m->cell, w->instance, (struct session_id){w->lease->session},
			(struct handle_id){w->handle->number});
	return h != NULL && h->grant.revision.n <= c->revision;
}

/* Returns the kind of event that a change of the watched node itself is; 0: none. */
static uint32_t own_event(const struct master *m, struct watch *w, const struct change *c)
{
	if (c->hash != w->hash || (w->instance != 0 && w->instance != c->instance) ||
	    !bytes_equal(w->path, c->path))
		return 0;
	switch (c->kind) {
	case CHANGE_CREATED:
		return WIRE_EVENT_CREATED;
	case CHANGE_WRITTEN:
		return WIRE_EVENT_CONTENTS_MODIFIED;
	case CHANGE_DELETED:
		w->is_over = w->instance != 0;
		return w->is_over ? WIRE_EVENT_HANDLE_INVALID : WIRE_EVENT_DELETED;
	case CHANGE_LOCKED:
		return WIRE_EVENT_LOCK_ACQUIRED;
	case CHANGE_CONTENDED:
		return is_holder(m, w, c) ? WIRE_EVENT_CONFLICTING_LOCK_REQUEST : 0;
	}
	return 0;
}

static bool may_read(struct master *m, const struct watch *w, const struct node *directory)
{
	const uint64_t work = rights_work(m);
	const bool denied = rights_denied(m, w->principal, directory->path, node_acl(directory),
					  HANDLE_READ, NULL) != 0;

	m->watches.batch->unseen += denied +
				    (uint32_t)(rights_work(m) - work) * EVENTS_OF_AN_ACL_FILE;
	return !denied;
}

/* Returns the same for a change below the watched directory, with its path from there. */
static uint32_t child_event(struct master *m, const struct watch *w, const struct change *c,
			    struct bytes *ret_name)
{
	size_t skipped = w->path.size == 1 ? 1 : w->path.size + 1;
	struct bytes directory;

	if (c->kind > CHANGE_DELETED || (!w->below && c->directory != w->hash) ||
	    !is_below(c->path, w->path))
		return 0;
	directory = path_directory(c->path);
	if (!w->below && directory.size != w->path.size)
		return 0;
	/* A reader of a directory may know the names in it. A handle keeps that right for its own
	 * directory. The ACL of a directory that is gone is not known any more. */
	if (c->parent != w->instance && !m->config.access.open) {
		const struct node *parent = cell_node(m->cell, c->parent);

		if (parent == NULL)
			return WIRE_EVENT_LOST;
		if (!may_read(m, w, parent))
			return 0;
	}
	*ret_name = (struct bytes){c->path.data + skipped, c->path.size - skipped};
	return c->kind == CHANGE_CREATED   ? WIRE_EVENT_CHILD_ADDED
	       : c->kind == CHANGE_DELETED ? WIRE_EVENT_CHILD_REMOVED
					   : WIRE_EVENT_CHILD_MODIFIED;
}

/* ---- the events of a message ---------------------------------------------------------------- */

bool batch_is_enough(const struct master *m)
{
	return m->watches.batch->count >= m->config.watch_limits.events_at_once ||
	       m->watches.batch->bytes >= WATCH_BATCH_MAX_BYTES / 2;
}

bool batch_is_full(const struct watch_batch *b)
{
	return b->count == WATCH_BATCH_MAX || b->bytes >= WATCH_BATCH_MAX_BYTES;
}

/* Returns whether the last event of that kind says as much as all of them. */
static bool stands_for_earlier(const struct watch *w, uint32_t kind)
{
	if (kind == WIRE_EVENT_LOST)
		return true;
	/* A feed of a whole directory has each change. */
	return !w->below &&
	       (kind == WIRE_EVENT_CONTENTS_MODIFIED || kind == WIRE_EVENT_CHILD_MODIFIED ||
		kind == WIRE_EVENT_LOCK_ACQUIRED || kind == WIRE_EVENT_CONFLICTING_LOCK_REQUEST);
}

/* Removes an earlier event that the new one makes superfluous, and returns how many changes it
 * stood for. */
static uint32_t merge(struct watch_batch *b, const struct wire_event *added)
{
	for (uint32_t i = b->count; i > 0 && b->count - i < MERGE_LOOK_BACK; i--) {
		struct wire_event *e = &b->events[i - 1];
		uint32_t changes = e->merged + 1;

		if (e->kind != added->kind || e->handle_number != added->handle_number ||
		    !bytes_equal(e->name, added->name))
			continue;
		memmove(e, e + 1, (b->count - i) * sizeof(*e));
		b->count--;
		return changes;
	}
	return 0;
}

static void add(struct watch_batch *b, const struct watch *w, struct wire_event e, bool may_merge)
{
	if (e.kind == 0 || (e.kind != WIRE_EVENT_LOST && (w->events & EVENT_BIT(e.kind)) == 0))
		return;
	if (w->handle != NULL)
		e.handle_number = w->handle->number;
	if ((may_merge || e.kind == WIRE_EVENT_LOST) && stands_for_earlier(w, e.kind))
		e.merged = merge(b, &e);
	CHECK(b->count < WATCH_BATCH_MAX);
	b->events[b->count++] = e;
	b->bytes += e.name.size + e.long_name.size + e.rights.size + FEEDS_EVENT_BYTES;
}

void batch_add(struct watch_batch *b, const struct watch *w, uint32_t kind, uint64_t revision)
{
	add(b, w, (struct wire_event){.kind = kind, .revision = revision}, true);
}

/* Returns a znode's name in a form that the watcher accepts. An older gateway ignores `long_name`,
 * and needs the real name to fire its clients' watches. */
static struct bytes name_shown(struct master *m, const struct watch *w, const struct change *c,
			       struct bytes name)
{
	const struct session *s = w->lease != NULL
					  ? cell_session(m->cell,
							 (struct session_id){w->lease->session})
					  : NULL;
	uint8_t text[CELL_PATH_MAX_BYTES];
	struct bytes directory, alias;
	size_t skipped;

	if (!w->below)
		return output_abbreviated(m, name, WIRE_NAME_MAX_BYTES);
	if (s != NULL && bytes_equal(s->command, bytes_of_text(WIRE_GATEWAY_COMMAND)))
		return output_abbreviated(m, name, WIRE_PATH_MAX_BYTES);
	directory = path_alias(w->path, w->instance, text);
	alias = output_alias(m, c->path, c->instance);
	if (!is_below(alias, directory))
		return output_abbreviated(m, name, WIRE_NAME_MAX_BYTES);
	skipped = directory.size == 1 ? 1 : directory.size + 1;
	return (struct bytes){alias.data + skipped, alias.size - skipped};
}

void batch_add_change(struct master *m, struct watch_batch *b, struct watch *w,
		      const struct change *c)
{
	struct wire_event e = {.revision = c->revision};

	if (w->is_over)
		return;
	e.kind = own_event(m, w, c);
	if (e.kind == 0)
		e.kind = child_event(m, w, c, &e.name);
	if (c->path.size > CELL_NAME_MAX_BYTES && c->is_below_root && e.name.size > 0 &&
	    (w->events & EVENT_BIT(e.kind)) != 0) {
		const struct bytes shown = name_shown(m, w, c, e.name);

		e.long_name = bytes_equal(shown, e.name) ? BYTES_NONE : e.name;
		e.name = shown;
	}
	if (c->rights_bytes > 0 && e.kind != WIRE_EVENT_LOST)
		e.rights = change_rights(c);
	add(b, w, e, !c->is_znode);
}

const struct wire_event *batch_take(struct master *m, struct watch_batch *b)
{
	const struct bytes events = {(const uint8_t *)b->events, b->count * sizeof(b->events[0])};

	b->count = 0;
	b->bytes = 0;
	return (const struct wire_event *)(const void *)output_copy(m, events).data;
}

/* ---- the changes of an entry ---------------------------------------------------------------- */

/* Returns a size of at most `most`. No watch with `below` has a path size between the two. */
static size_t below_size_bound(const struct watches *w, size_t most)
{
	uint32_t seen = w->below_of_size[0];
	size_t size = 0;

	if (w->below_count > 0 && most >= CELL_PATH_MAX_BYTES)
		return most;
	while (size < most && seen < w->below_count)
		seen += w->below_of_size[++size];
	return size;
}

/* Notes a change of the node that the effect names. */
static void note(struct master *m, enum change_kind kind, const struct effect *f)
{
	const bool is_below_root = f->root != 0 && f->root != f->instance;
	const struct bytes path = f->path;
	struct bytes directory = path_directory(path);
	struct change c = {
		.kind = kind,
		.revision = cell_meta(m->cell)->revision.n,
		.is_znode = f->root != 0,
		.is_below_root = is_below_root,
		.instance = f->instance,
		.parent = is_below_root ? f->root : f->parent,
		.hash = path_hash(path),
		.directory = path.size > 1 ? path_hash(directory) : 0,
		.path = path,
	};
	uint64_t number = m->changes.end;

	c.previous_at_path = watched_path_link(m, c.hash, number);
	if (kind <= CHANGE_DELETED)
		c.previous_at_directory = watched_path_link(m, c.directory, number);
	if (c.is_znode && m->changes.most == MASTER_CHANGES_MAX)
		changes_widen(&m->changes, MASTER_CHANGES_OF_ZNODES_MAX);
	changes_add(&m->changes, &c, f->rights);
	if (m->watches.paths == NULL)
		return;
	watched_path_changed(m, c.hash, number);
	if (kind > CHANGE_DELETED || path.size == 1)
		return;
	watched_path_changed(m, c.directory, number);
	for (size_t size = below_size_bound(&m->watches, directory.size - 1); size > 0; size--) {
		/* To hash every directory above a deep node would cost more than its change. */
		if (m->watches.below_of_size[size % CELL_PATH_MAX_BYTES] > 0 &&
		    (size == 1 || path.data[size] == '/'))
			watched_path_changed(m, path_hash((struct bytes){path.data, size}), number);
	}
}

static void note_lock(struct master *m, enum change_kind kind, const struct node *n)
{
	if (n != NULL)
		note(m, kind,
		     &(struct effect){.instance = n->instance,
				      .parent = n->parent,
				      .path = n->path});
}

/* A new holder may have waiters at once, because it was queued or has passed absent ones. */
static void note_locked(struct master *m, const struct node *n)
{
	note_lock(m, CHANGE_LOCKED, n);
	if (n != NULL && n->lock->waiter_count > 0)
		note_lock(m, CHANGE_CONTENDED, n);
}

/* Notes locks that were free and are held now, and requests that met a holder. */
static void note_acquire(struct master *m, const struct result *r)
{
	const struct node *n = cell_node(m->cell, r->instance);

	if (r->error == ERROR_BUSY || r->ticket.n != 0)
		note_lock(m, CHANGE_CONTENDED, n);
	else if (result_joins_lock(r) && r->grant.revision.n == r->token.n)
		note_locked(m, n);
}

/* A Claim that only renews its hold or its place in the queue causes no event. */
static void note_claim(struct master *m, const struct result *r)
{
	if (r->error == ERROR_BUSY || r->session.n == r->revision.n)
		note_acquire(m, r);
}

/* The token of a znode's lock is the handle of its first holder. */
static bool begins_period(const struct effect *granted)
{
	return granted->token.n == granted->grant.revision.n ||
	       granted->token.n == granted->handle.n;
}

/* Notes a lock that went to clients who waited, and that others still wait for. Thousands may share
 * it at once: the first holder stands for all. */
static void note_granted(struct master *m, const struct effect *f)
{
	const struct node *n = cell_node(m->cell, f->instance);

	if (n == NULL || n->lock == NULL || n->lock->holder_count == 0 ||
	    n->lock->holders[0].session.n != f->session.n ||
	    n->lock->holders[0].handle.n != f->handle.n)
		return;
	note_locked(m, n);
}

static void note_multi(struct master *m, const struct entry *e, const struct result *r)
{
	if (r->error == ERROR_BUSY && r->generation < e->multi.count)
		note_lock(m, CHANGE_CONTENDED,
			  cell_node_at(m->cell, e->multi.ops[r->generation].path));
	for (uint32_t i = 0; r->error == ERROR_OK && i < e->multi.count; i++) {
		const struct multi_op *op = &e->multi.ops[i];
		const struct node *n = op->kind == MULTI_ACQUIRE ? cell_node_at(m->cell, op->path)
								 : NULL;
		const struct lock_holder *h = n != NULL ? cell_holder(m->cell, n->instance,
								      e->session, op->handle)
							: NULL;

		if (h != NULL && h == &n->lock->holders[0] &&
		    h->grant.revision.n == n->lock->period.n)
			note_locked(m, n);
	}
}

/* Notes a free lock that a new child of its znode holds now. */
static void note_joined(struct master *m, const struct znode_view *made)
{
	const struct node *n = cell_node(m->cell, cell_node(m->cell, made->instance)->parent);

	if (node_lock(n).period.n == made->instance)
		note_lock(m, CHANGE_LOCKED, n);
}

void watches_applied(struct master *m, const struct entry *e, const struct outcome *o)
{
	bool locks;

	if (++m->watches.urgent_entries % MASTER_BATCH == 0)
		m->watches.urgent_work = 0;
	if (m->watches.lock_watches == 0 && m->session_now_ns > m->watches.locks_wanted_until_ns)
		m->changes.locks_since = UINT64_MAX;
	locks = m->changes.locks_since != UINT64_MAX;
	for (uint32_t i = 0; i < o->effect_count; i++) {
		const struct effect *f = &o->effects[i];

		if (f->kind == EFFECT_NODE_CREATED)
			note(m, CHANGE_CREATED, f);
		else if (f->kind == EFFECT_NODE_CHANGED && f->written)
			note(m, CHANGE_WRITTEN, f);
		else if (f->kind == EFFECT_NODE_DELETED)
			note(m, CHANGE_DELETED, f);
		else if (f->kind == EFFECT_GRANTED && locks && begins_period(f))
			note_granted(m, f);
		else if (f->kind == EFFECT_EPOCH && f->skipped > 0)
			changes_skip(&m->changes, f->revision.n - f->skipped, f->revision.n);
	}
	if (!locks || o->repeated)
		return;
	if (entry_acquisition(e) != NULL)
		note_acquire(m, &o->result);
	else if (e->kind == ENTRY_CLAIM)
		note_claim(m, &o->result);
	else if (e->kind == ENTRY_MULTI)
		note_multi(m, e, &o->result);
	else if (o->result.error == ERROR_OK && change_joins_lock(e))
		note_joined(m, &o->views[0]);
}
