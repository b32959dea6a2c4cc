/* Checks C1 to C7 of cell.h, and that every index agrees with the objects. */
#include "cell/claims/claims_internal.h"
#include "cell/history.h"
#include "cell/locks.h"
#include "cell/nodes.h"
#include "cell/znodes/znodes.h"
#include "cell/space/space.h"

#include <string.h>

struct totals {
	uint64_t nodes, sessions, children, keepers, lock_users, session_locks, reapables;
	uint64_t held, waiters;
	/* Sums of hashes: over the nodes that need a parent, and over the children that were found
	 * in a directory under the right path. Like equal digests, equal sums show equal sets. */
	uint64_t indexed, linked;
};

static const char *check_holders(const struct cell *c, const struct lock *l)
{
	for (uint32_t i = 0; i < l->holder_count; i++) {
		const struct lock_holder *h = lock_holder_at(l, i);
		const struct lock_user *user = lock_user_find(c, h->session, l->instance,
							      h->handle);

		if (session_find(c, h->session) == NULL)
			return "C2: a holder's session does not live";
		if (user == NULL || !user->holds || lock_holder_position(l, user->grant) != i)
			return "a holder is not in the index of lock users, or as another one";
		if (h->grant.revision.n < l->period.n || h->grant.revision.n > c->meta.revision.n)
			return "C5: a grant is older than its hold period, or of the future";
		if (h->lock_delay_ns < 0 || h->lock_delay_ns > CELL_LOCK_DELAY_MAX_NS)
			return "a holder's lock-delay is out of range";
	}
	if (l->holder_count > 0 && l->period.n < l->instance)
		return "C5: a token is older than the node";
	return NULL;
}

static const char *check_waiters(const struct cell *c, const struct lock *l)
{
	uint32_t absent_count = 0;

	for (uint32_t i = 0; i < l->waiter_count; i++) {
		const struct lock_waiter *w = lock_waiter_at(l, i);
		const struct lock_user *user = lock_user_find(c, w->session, l->instance,
							      w->handle);

		if (session_find(c, w->session) == NULL)
			return "C2: a waiter's session does not live";
		if (user == NULL || user->holds || user->ticket.n != w->ticket.n)
			return "a waiter is not in the index of lock users, or as another one";
		if (i > 0 && lock_waiter_at(l, i - 1)->ticket.n >= w->ticket.n)
			return "C3: waiters do not stand in order of their tickets";
		if (w->ticket.n > c->meta.revision.n)
			return "C3: a ticket of the future";
		if (w->is_absent && !user->of_claim)
			return "C3: an absent waiter is not a claim";
		absent_count += w->is_absent;
	}
	if (absent_count != l->absent_count)
		return "C3: the count of absent waiters is wrong";
	if (lock_next_grant(l) < l->waiter_count && !cell_has_unfinished(c) &&
	    !cell_restore_wait_bars(c, cell_node(c, l->instance)))
		return "C3: somebody waits for a lock that it could have";
	return NULL;
}

static const char *check_lock(const struct cell *c, const struct lock *l)
{
	const char *broken;

	if ((l->mode == LOCK_FREE) != (l->holder_count == 0))
		return "C1: a lock is held by nobody, or free and held";
	if (l->mode == LOCK_EXCLUSIVE && l->holder_count != 1)
		return "C1: an exclusive lock has several holders";
	if (l->waiter_count > CELL_WAITERS_MAX)
		return "a queue is longer than its maximum";
	if (l->delay_ns < 0 || l->delay_ns > CELL_LOCK_DELAY_MAX_NS ||
	    (l->delay_ns > 0) != (l->delay_began.n > 0) ||
	    (l->delay_ns > 0) != (l->delay_after != LOCK_FREE))
		return "a lock-delay contradicts itself";
	if (l->delay_ns > 0 && (l->mode == LOCK_EXCLUSIVE ||
				(l->delay_after == LOCK_EXCLUSIVE && l->holder_count > 0)))
		return "a lock is held by somebody whom its lock-delay bars";
	broken = check_holders(c, l);
	return broken != NULL ? broken : check_waiters(c, l);
}

static const char *check_keepers(const struct cell *c, const struct node_entry *n)
{
	for (uint32_t i = 0; i < n->node.keeper_count; i++) {
		const struct keeper *keeper = &n->node.keepers[i];

		if (session_find(c, keeper->session) == NULL)
			return "C2: a keeper's session does not live";
		if (keep_find(c, n->node.instance, *keeper) == NULL)
			return "a keeper is not in the index";
		if (i > 0 && !keeper_before(keeper[-1], *keeper))
			return "keepers do not stand in order";
	}
	if (n->node.keeper_count > 0 && !n->node.ephemeral)
		return "a permanent node has keepers";
	return NULL;
}

static uint64_t identity_hash(const struct node_entry *n)
{
	const uintptr_t address = (uintptr_t)n;

	return bytes_hash((struct bytes){(const uint8_t *)&address, sizeof(address)});
}

static const char *check_children(struct node_entry *n, struct totals *t)
{
	const struct node_entry *before = NULL;
	struct node_entry *child;
	uint32_t count = 0;

	for (child = child_first(n); child != NULL; child = child_next(child)) {
		if (child->node.parent != n->node.instance)
			return "C4: a child has another parent";
		if (before != NULL &&
		    abbreviation_compare(node_entry_name(before), node_entry_name(child),
					 CELL_NAME_MAX_BYTES) >= 0)
			return "children do not stand in order of their names";
		if (node_path_extends(child, n))
			t->linked += identity_hash(child);
		before = child;
		count++;
	}
	if (count != n->node.child_count)
		return "a directory miscounts its children";
	if (count > 0 && n->node.kind == NODE_FILE)
		return "C4: a file has children";
	return NULL;
}

static bool looks_reapable(const struct node *n)
{
	if (n->znode != NULL)
		return n->znode->container && n->znode->children_made != 0 && n->child_count == 0;
	return n->ephemeral && !n->deleted && n->keeper_count == 0 && n->child_count == 0 &&
	       (n->lock == NULL || !lock_is_in_use(n->lock));
}

static const char *check_lookup(const struct cell *c, const struct node_entry *n)
{
	if (!n->node.deleted && (node_parent(c, n) == NULL) != (n == c->index->root))
		return "C4: a node but the root has no parent";
	if ((node_at(c, n->node.path) != n) != n->node.deleted)
		return "C4: a node is not found by its path";
	return NULL;
}

/* Looking up every path is slow. It is needed only to tell what is wrong when the sums differ. */
static const char *check_lookups(const struct cell *c, const struct totals *t)
{
	const char *broken = NULL;

	if (t->indexed == t->linked)
		return NULL;
	for (struct node_entry *n = node_from(c, 0); n != NULL && broken == NULL; n = node_next(n))
		broken = check_lookup(c, n);
	return broken;
}

static const char *check_node(const struct cell *c, struct node_entry *n, struct totals *t)
{
	const struct lock_entry *l = lock_find(c, n->node.instance);
	const char *broken;

	if (n->node.deleted && (n->node.child_count > 0 || (l != NULL && l->lock.holder_count > 0)))
		return "a deleted node has children or holders";
	if (n->node.deleted || n == c->index->root) {
		broken = check_lookup(c, n);
		if (broken != NULL)
			return broken;
	} else {
		t->indexed += identity_hash(n);
	}
	if (n->node.instance > c->meta.revision.n ||
	    n->node.contents_generation > c->meta.revision.n ||
	    n->node.acl_generation > c->meta.revision.n)
		return "a node is of the future";
	if ((lock_is_compact(&n->node) ? NULL : n->node.lock) != (l == NULL ? NULL : &l->lock) ||
	    n->subtree_has_lock != subtree_has_lock(n))
		return "a node and its lock disagree";
	if (n->reapable != looks_reapable(&n->node))
		return "an ephemeral node is wrongly listed, or not, as to be reaped";
	broken = check_children(n, t);
	return broken != NULL ? broken : check_keepers(c, n);
}

static const char *check_session(const struct cell *c, const struct session *s)
{
	if (s->result_count > CELL_RESULTS_MAX)
		return "C7: a session keeps too many results";
	for (uint32_t i = 0; i < s->result_count; i++) {
		if (s->results[i].number < s->lowest_unanswered)
			return "C7: a session keeps a result below its line";
		if (i > 0 && s->results[i - 1].number >= s->results[i].number)
			return "C7: results do not stand in order";
	}
	if (s->id.n > c->meta.revision.n || s->ended != (s->end_reason != 0))
		return "a session is of the future, or ended without a reason";
	if (s->guest == NULL && s->lease_ns > c->meta.longest_lease_ns)
		return "a session's lease is longer than the cell's longest";
	return NULL;
}

static const char *check_session_locks(const struct cell *c, const struct session *s)
{
	struct lock_user *user = lock_user_from(c, s->id, 0, (struct handle_id){0});
	int64_t holds_left = 0;

	for (uint32_t i = 0; i < s->lock_count; i++) {
		if (user == NULL || user->session.n != s->id.n || user->instance != s->locks[i])
			return "a session's locks are not those in the index of lock users";
		holds_left += (int64_t)user->session_holds - user->holds;
		if ((user->session_holds > 0 && i > 0 && s->locks[i - 1] == user->instance) ||
		    (holds_left != 0 &&
		     (i + 1 == s->lock_count || s->locks[i + 1] != user->instance)))
			return "the index of lock users miscounts a session's holds";
		user = RB_NEXT(lock_user_tree, &c->index->lock_users, user);
	}
	return NULL;
}

static const char *check_objects(const struct cell *c, struct totals *t)
{
	const char *broken = NULL;
	struct node_entry *n;
	struct lock_entry *l;
	struct session_entry *s;

	for (n = node_from(c, 0); n != NULL; n = node_next(n)) {
		t->nodes += !n->node.deleted;
		t->children += n->node.child_count;
		t->keepers += n->node.keeper_count;
		t->reapables += n->reapable;
		broken = broken != NULL ? broken : check_node(c, n, t);
	}
	broken = broken != NULL ? broken : check_lookups(c, t);
	RB_FOREACH(l, lock_tree, &c->index->locks) {
		t->lock_users += l->lock.holder_count + l->lock.waiter_count;
		t->held += l->lock.holder_count > 0;
		t->waiters += l->lock.waiter_count;
		if (broken == NULL && node_find_also_deleted(c, l->lock.instance) == NULL)
			broken = "a lock belongs to no node";
		broken = broken != NULL ? broken : check_lock(c, &l->lock);
	}
	RB_FOREACH(s, session_tree, &c->index->sessions) {
		t->sessions++;
		t->session_locks += s->session.lock_count;
		broken = broken != NULL ? broken : check_session(c, &s->session);
		broken = broken != NULL ? broken : check_session_locks(c, &s->session);
	}
	return broken;
}

/* Compares the counts. Each object was found in the index, so equal counts say that the index has
 * nothing else. */
static const char *check_counts(const struct cell *c, const struct totals *t)
{
	uint64_t lock_users = 0, keeps = 0, reapables = 0;
	struct lock_user *user;
	struct keep *k;
	struct reapable *r;

	RB_FOREACH(user, lock_user_tree, &c->index->lock_users)
		lock_users++;
	RB_FOREACH(k, keep_tree, &c->index->keeps)
		keeps++;
	RB_FOREACH(r, reapable_tree, &c->index->reapables)
		reapables++;
	RB_FOREACH(r, reapable_tree, &c->index->empty_containers)
		reapables++;
	if (t->nodes != c->node_count || t->sessions != c->session_count)
		return "the cell miscounts its nodes or sessions";
	if (t->held != c->lock_totals.held || t->waiters != c->lock_totals.waiters)
		return "the cell miscounts its held locks or waiters";
	if (t->children + 1 != t->nodes)
		return "C4: a node is nobody's child, or a child is no node";
	if (lock_users != t->lock_users || lock_users != t->session_locks + c->claim_count)
		return "the index of lock users does not match the locks";
	if (keeps != t->keepers)
		return "the index of keeps does not match the keepers";
	if (reapables != t->reapables)
		return "the list of reapable nodes does not match the nodes";
	return NULL;
}

const char *cell_invariants(const struct cell *c)
{
	struct totals totals = {0};
	const char *broken = check_objects(c, &totals);

	if (broken != NULL)
		return broken;
	broken = claims_check(c);
	broken = broken != NULL ? broken : check_counts(c, &totals);
	broken = broken != NULL ? broken : used_locks_check(c);
	broken = broken != NULL ? broken : unfinished_check(c);
	broken = broken != NULL ? broken : pages_check(c);
	broken = broken != NULL ? broken : znodes_check(c);
	broken = broken != NULL ? broken : space_check(c);
	if (broken != NULL)
		return broken;
	if (!digest_equal(digest_recompute(c), c->digest))
		return "C6: the digest is not that of the rows";
	return NULL;
}
