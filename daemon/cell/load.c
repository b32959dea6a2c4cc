/*
 * Makes a cell from stored rows. They come from a disk or a peer, and nothing in them is trusted.
 * Each row is checked by itself as it comes, in any order. At the end load.c checks that they fit
 * together, and then every invariant.
 *
 * What is derived (children, lock users, keepers, reapable nodes, hashes) is computed again.
 */
#include "cell/claims/claims.h"
#include "cell/claims/claims_internal.h"
#include "cell/history.h"
#include "cell/locks.h"
#include "cell/nodes.h"
#include "cell/znodes/znodes.h"
#include "cell/space/space.h"

#include "base/check.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#define RECENT_PARENTS 251

struct cell *cell_load_begin(void)
{
	return cell_alloc();
}

/* ---- one row ------------------------------------------------------------------------------- */

static enum error load_meta(struct cell *c, const struct cell_meta *m)
{
	if (m == NULL || c->meta.revision.n != 0 || m->revision.n == 0 ||
	    m->revision.n > REVISION_MAX || m->epoch_began.n > m->revision.n ||
	    m->first_revision.n > m->revision.n || !cache_terms_are_sound(&m->cache) ||
	    !history_meta_is_sound(m) || !space_meta_is_sound(&m->space) ||
	    !delay_marks_are_sound(m) || m->restore_wait.until_ms < 0 ||
	    m->restore_wait.until_ms > CLAIM_CLOCK_MAX_MS)
		return ERROR_STORAGE_CORRUPT;
	c->meta = *m;
	space_meta_own(&c->meta.space);
	delay_marks_set(&c->meta, m->delay_marks, m->delay_mark_count);
	c->meta.cache.names = owned_copy(m->cache.names);
	c->meta.name = owned_copy(m->name);
	c->meta.members = owned_copy(m->members);
	c->meta.lineage = owned_copy(m->lineage);
	return ERROR_OK;
}

static bool node_is_sound(const struct node *n)
{
	if (n->instance == 0 ||
	    (n->znode != NULL ? path_check_long(n->path) : path_check(n->path)) != ERROR_OK ||
	    acl_check(n->acl) != ERROR_OK)
		return false;
	if (n->kind < NODE_FILE || n->kind > NODE_ZNODE ||
	    (n->kind == NODE_ZNODE) != (n->znode != NULL))
		return false;
	if (n->znode != NULL
		    ? !znode_is_sound(n)
		    : n->contents.size > (n->kind == NODE_FILE ? CELL_CONTENTS_MAX_BYTES : 0))
		return false;
	if (n->kind != NODE_DIRECTORY && n->checksum != bytes_hash(n->contents))
		return false;
	if ((n->deleted && n->parent == 0) || (n->path.size == 1) != (n->parent == 0) ||
	    (n->keeper_count > 0 && !n->ephemeral))
		return false;
	for (uint32_t i = 1; i < n->keeper_count; i++)
		if (!keeper_before(n->keepers[i - 1], n->keepers[i]))
			return false;
	return true;
}

/* Rows usually come in the order of their keys. The next three functions then need no search. */
static bool is_after_loaded(const struct cell *c, uint64_t instance)
{
	return c->index->loaded_node != NULL && instance > c->index->loaded_node->node.instance;
}

static void insert_node(struct cell *c, struct node_entry *n)
{
	struct cell_index *index = c->index;

	if (is_after_loaded(c, n->node.instance)) {
		RB_SET(n, index->loaded_node, by_instance);
		RB_RIGHT(index->loaded_node, by_instance) = n;
		node_tree_RB_INSERT_COLOR(&index->nodes, n);
		index->loaded_node = n;
	} else {
		CHECK(RB_INSERT(node_tree, &index->nodes, n) == NULL);
		index->loaded_node = RB_MAX(node_tree, &index->nodes);
	}
}

static struct node_entry *node_of_lock(struct cell *c, uint64_t instance)
{
	struct node_entry *n = c->index->loaded_lock != NULL ? node_next(c->index->loaded_lock)
							     : NULL;

	if (n == NULL || n->node.instance != instance)
		n = node_find_also_deleted(c, instance);
	c->index->loaded_lock = n;
	return n;
}

static enum error load_node(struct cell *c, const struct node *stored)
{
	struct node_entry *n;

	if (stored == NULL || !node_is_sound(stored) ||
	    (!is_after_loaded(c, stored->instance) &&
	     node_find_also_deleted(c, stored->instance) != NULL))
		return ERROR_STORAGE_CORRUPT;
	n = node_entry_new(stored->instance, stored->path, stored->kind);
	n->node.parent = stored->parent;
	n->node.ephemeral = stored->ephemeral;
	n->node.deleted = stored->deleted;
	n->node.contents = owned_copy(stored->contents);
	n->node.contents_generation = stored->contents_generation;
	n->node.acl_generation = stored->acl_generation;
	n->node.checksum = stored->checksum;
	acl_set(c, &n->node, stored->acl);
	n->node.keeper_count = n->keeper_capacity = stored->keeper_count;
	if (stored->keeper_count > 0)
		n->node.keepers = mem_dup(stored->keepers,
					  stored->keeper_count * sizeof(stored->keepers[0]));
	n->node.created_unix_ms = stored->created_unix_ms;
	n->node.modified_unix_ms = stored->modified_unix_ms;
	if (stored->znode != NULL) {
		*n->node.znode = *stored->znode;
		n->node.znode->root = NULL;
		n->node.znode->guest_count = 0;
		n->node.znode->ephemeral_count = 0;
		n->node.znode->rights = acl_name_ref(c, stored->znode->rights);
	}
	insert_node(c, n);
	c->node_count += !stored->deleted;
	unfinished_set(c, UNFINISHED_NODE, stored->instance, stored->deleted);
	return ERROR_OK;
}

static bool lock_is_sound(const struct lock *l)
{
	if (l->instance == 0 || (unsigned)l->mode > LOCK_EXCLUSIVE ||
	    (unsigned)l->delay_after > LOCK_EXCLUSIVE || l->waiter_count > CELL_WAITERS_MAX)
		return false;
	for (uint32_t i = 0; i < l->waiter_count; i++) {
		const struct lock_waiter *w = lock_waiter_at(l, i);

		if ((w->mode != LOCK_SHARED && w->mode != LOCK_EXCLUSIVE) ||
		    w->owner.size > CELL_TEXT_MAX_BYTES)
			return false;
		if (i > 0 && lock_waiter_at(l, i - 1)->ticket.n >= w->ticket.n)
			return false;
	}
	for (uint32_t i = 0; i < l->holder_count; i++) {
		if (lock_holder_at(l, i)->owner.size > CELL_TEXT_MAX_BYTES)
			return false;
	}
	for (uint32_t i = 1; i < l->holder_count; i++) {
		struct grant a = lock_holder_at(l, i - 1)->grant, b = lock_holder_at(l, i)->grant;

		if (a.revision.n > b.revision.n ||
		    (a.revision.n == b.revision.n && a.index >= b.index))
			return false;
	}
	return true;
}

static enum error load_lock(struct cell *c, const struct lock *stored)
{
	struct node_entry *n;
	struct lock_entry *l;

	if (stored == NULL || !lock_is_sound(stored) || lock_find(c, stored->instance) != NULL)
		return ERROR_STORAGE_CORRUPT;
	n = node_of_lock(c, stored->instance);
	if (n != NULL && lock_is_compact(&n->node))
		return ERROR_STORAGE_CORRUPT;
	if (n != NULL && lock_is_idle(stored)) {
		lock_set_compact(n, stored);
		return ERROR_OK;
	}
	l = mem_zalloc(sizeof(*l));
	l->lock.instance = stored->instance;
	l->lock.mode = stored->mode;
	l->lock.generation = stored->generation;
	l->lock.period = stored->period;
	l->lock.delay_ns = stored->delay_ns;
	l->lock.delay_began = stored->delay_began;
	l->lock.delay_after = stored->delay_after;
	for (uint32_t i = 0; i < stored->holder_count; i++)
		lock_put_holder(l, i, lock_holder_at(stored, i));
	for (uint32_t i = 0; i < stored->waiter_count; i++)
		lock_append_waiter(l, lock_waiter_at(stored, i));
	lock_count(c, l);
	CHECK(RB_INSERT(lock_tree, &c->index->locks, l) == NULL);
	return ERROR_OK;
}

static bool session_is_sound(const struct session *s)
{
	if (s->within.n >= s->id.n || s->ended != (s->end_reason != 0) ||
	    (unsigned)s->end_reason > SESSION_END_LAST || s->result_count > CELL_RESULTS_MAX ||
	    s->principal.size > CELL_TEXT_MAX_BYTES || s->host.size > CELL_TEXT_MAX_BYTES ||
	    s->command.size > CELL_TEXT_MAX_BYTES || (s->guest != NULL && !guest_is_sound(s)))
		return false;
	for (uint32_t i = 0; i < s->result_count; i++)
		if (s->results[i].number < s->lowest_unanswered ||
		    s->results[i].number - s->lowest_unanswered >= CELL_RESULTS_MAX ||
		    (i > 0 && s->results[i - 1].number >= s->results[i].number))
			return false;
	return true;
}

static enum error load_session(struct cell *c, const struct session *stored)
{
	struct session_entry *s;

	if (stored == NULL || !session_is_sound(stored) || session_find(c, stored->id) != NULL)
		return ERROR_STORAGE_CORRUPT;
	if (stored->claim != NULL)
		return claim_load(c, stored);
	s = session_entry_new(stored->guest != NULL);
	if (stored->guest != NULL) {
		*s->session.guest = *stored->guest;
		s->session.guest->ephemeral_count = 0;
		s->session.guest->ephemeral_path_bytes = 0;
		s->session.guest->staged = owned_copy(stored->guest->staged);
	}
	s->session.id = stored->id;
	s->session.principal = owned_copy(stored->principal);
	s->session.host = owned_copy(stored->host);
	s->session.command = owned_copy(stored->command);
	s->session.pid = stored->pid;
	s->session.lease_ns = stored->lease_ns;
	s->session.caches = stored->caches;
	s->session.ended = stored->ended;
	s->session.end_reason = stored->end_reason;
	s->session.created_unix_ms = stored->created_unix_ms;
	s->session.within = stored->within;
	s->session.nonce = stored->nonce;
	s->session.end_report = stored->end_report;
	s->session.mark_left_ns = stored->mark_left_ns;
	s->session.mark_epoch = stored->mark_epoch;
	s->session.borrowed_bytes = stored->borrowed_bytes;
	s->session.lowest_unanswered = stored->lowest_unanswered;
	for (uint32_t i = 0; i < stored->result_count; i++)
		result_append(s, &stored->results[i]);
	CHECK(RB_INSERT(session_tree, &c->index->sessions, s) == NULL);
	c->session_count++;
	unfinished_set(c, UNFINISHED_SESSION, stored->id.n, stored->ended);
	return ERROR_OK;
}

enum error cell_load_row(struct cell *c, const struct row *row)
{
	switch (row->kind) {
	case ROW_META:
		return load_meta(c, row->meta);
	case ROW_NODE:
		return load_node(c, row->node);
	case ROW_LOCK:
		return load_lock(c, row->lock);
	case ROW_SESSION:
		return load_session(c, row->session);
	case ROW_PAGE:
		return page_load(c, row->page);
	}
	return ERROR_STORAGE_CORRUPT;
}

/* ---- together ------------------------------------------------------------------------------ */

static struct node_entry *find_parent(const struct cell *c, uint64_t instance,
				      struct node_entry *recent[RECENT_PARENTS])
{
	struct node_entry **parent = &recent[instance % RECENT_PARENTS];

	if (*parent == NULL || (*parent)->node.instance != instance)
		*parent = node_find(c, instance);
	return *parent;
}

static const char *link_node(struct cell *c, struct node_entry *n,
			     struct node_entry *recent[RECENT_PARENTS])
{
	struct node_entry *parent;

	if (n->node.deleted)
		return NULL;
	if (n->node.parent == 0) {
		if (c->index->root != NULL)
			return "is a second root";
		if (n->node.kind != NODE_DIRECTORY || n->node.ephemeral)
			return "is a root that is no permanent directory";
		c->index->root = n;
		return NULL;
	}
	parent = find_parent(c, n->node.parent, recent);
	if (parent == NULL || parent->node.kind == NODE_FILE)
		return "has no parent directory";
	if (parent->node.znode != NULL &&
	    (n->node.znode == NULL || parent->node.znode->root == NULL))
		return "is below a znode, but is none, or is older";
	if (!node_path_extends(n, parent))
		return "has a path that is not its parent's";
	if (n->node.znode != NULL)
		znode_attach(c, n, parent);
	return NULL;
}

static const char *link_keepers(struct cell *c, struct node_entry *n)
{
	for (uint32_t i = 0; i < n->node.keeper_count; i++) {
		const struct keeper *keeper = &n->node.keepers[i];
		struct keep *k;

		if (session_find(c, keeper->session) == NULL)
			return "is kept by a session that does not exist";
		k = mem_zalloc(sizeof(*k));
		*k = (struct keep){
			.session = keeper->session,
			.instance = n->node.instance,
			.handle = keeper->handle,
		};
		CHECK(RB_INSERT(keep_tree, &c->index->keeps, k) == NULL);
	}
	return NULL;
}

static struct lock_user *link_lock_user(struct cell *c, struct session_id session,
					struct node_entry *n, struct handle_id handle)
{
	struct session_entry *s = session_find(c, session);

	if (s == NULL || lock_user_find(c, session, n->node.instance, handle) != NULL)
		return NULL;
	return lock_user_add(c, s, n, handle);
}

static const char *link_lock(struct cell *c, struct lock_entry *l)
{
	struct lock *lock = &l->lock;
	struct node_entry *n = node_find_also_deleted(c, lock->instance);

	if (n == NULL)
		return "belongs to no node";
	node_set_lock(n, lock);
	used_lock_update(c, n);
	node_update_reapable(c, n);
	unfinished_set(c, UNFINISHED_LOCK, lock->instance, lock_has_grants_left(c, n));
	for (uint32_t i = 0; i < lock->holder_count; i++) {
		struct lock_user *user = link_lock_user(c, lock_holder_at(lock, i)->session, n,
							lock_holder_at(lock, i)->handle);

		if (user == NULL)
			return "is held by no session, or twice by one handle";
		lock_user_hold(c, user, lock_holder_at(lock, i)->grant);
	}
	for (uint32_t i = 0; i < lock->waiter_count; i++) {
		struct lock_user *user = link_lock_user(c, lock_waiter_at(lock, i)->session, n,
							lock_waiter_at(lock, i)->handle);

		if (user == NULL)
			return "is awaited by no session, or twice by one handle";
		user->ticket = lock_waiter_at(lock, i)->ticket;
	}
	return NULL;
}

static char *link_all(struct cell *c)
{
	struct node_entry *n, *recent[RECENT_PARENTS] = {0};
	struct lock_entry *l;
	struct session_entry *s;
	const struct node_entry *duplicate;
	const char *trouble;

	RB_FOREACH(s, session_tree, &c->index->sessions)
		session_link_outer(c, s);
	for (n = node_from(c, 0); n != NULL; n = node_next(n)) {
		/* This is updated again if the node gets a child or a lock in use. */
		node_update_reapable(c, n);
		c->effect_count = 0;
		trouble = link_node(c, n, recent);
		if (trouble == NULL)
			trouble = link_keepers(c, n);
		if (trouble != NULL)
			return mem_format("node %" PRIu64 " %s", n->node.instance, trouble);
	}
	duplicate = children_link(c);
	if (duplicate != NULL)
		return mem_format("node %" PRIu64 " has the name of another node",
				  duplicate->node.instance);
	RB_FOREACH(l, lock_tree, &c->index->locks) {
		trouble = link_lock(c, l);
		if (trouble != NULL)
			return mem_format("the lock of node %" PRIu64 " %s", l->lock.instance,
					  trouble);
	}
	if (c->meta.revision.n == 0)
		return mem_strdup("the row of the cell itself is missing");
	if (c->index->root == NULL)
		return mem_strdup("the root directory is missing");
	trouble = znodes_link(c);
	return trouble != NULL ? mem_strdup(trouble) : NULL;
}

static void hash_all(struct cell *c)
{
	struct lock_entry *l;
	struct session_entry *s;

	c->meta_row.hash = digest_of_meta(&c->meta);
	RB_FOREACH(l, lock_tree, &c->index->locks)
		l->row.hash = digest_of_lock(&l->lock);
	RB_FOREACH(s, session_tree, &c->index->sessions)
		s->row.hash = digest_of_session(&s->session);
	c->effect_count = 0; /* drops the effects: nothing has changed */
	digest_load(c);
	digest_remember(c);
}

enum error cell_load_end(struct cell *c, char **ret_trouble)
{
	char *trouble = link_all(c);
	const char *broken;

	if (trouble == NULL) {
		pages_link(c);
		space_count_all(c);
		hash_all(c);
		broken = cell_invariants(c);
		if (broken != NULL)
			trouble = mem_strdup(broken);
	}
	if (trouble == NULL)
		return ERROR_OK;
	*ret_trouble = trouble;
	return ERROR_STORAGE_CORRUPT;
}
