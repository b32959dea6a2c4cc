/* The charges of objects, and their totals. Only a node with children has a record of its own. */
#include "cell/space/space.h"

#include "base/check.h"

#include <stdlib.h>

struct subtree {
	RB_ENTRY(subtree) link;
	uint64_t instance;
	struct subtree *parent; /* NULL for the root */
	struct space_use below;
};

static int compare(const struct subtree *a, const struct subtree *b)
{
	return a->instance < b->instance ? -1 : a->instance > b->instance;
}

RB_PROTOTYPE(subtree_tree, subtree, link, compare)
RB_GENERATE(subtree_tree, subtree, link, compare)

static struct subtree *subtree_find(struct space *s, uint64_t instance)
{
	struct subtree key;

	if (s->latest != NULL && s->latest->instance == instance)
		return s->latest;
	key.instance = instance;
	return RB_FIND(subtree_tree, &s->subtrees, &key);
}

static struct subtree *subtree_add(struct space *s, const struct node *n)
{
	struct subtree *t = mem_zalloc(sizeof(*t));

	t->instance = n->instance;
	t->parent = subtree_find(s, n->parent);
	CHECK(RB_INSERT(subtree_tree, &s->subtrees, t) == NULL);
	return t;
}

static void subtree_remove(struct space *s, struct subtree *t)
{
	RB_REMOVE(subtree_tree, &s->subtrees, t);
	free(t);
}

/* Brings all totals up to date. Consecutive changes in one directory thus visit its ancestors only
 * once. This must precede reading another total than the latest, and removing a record. */
static void propagate(struct space *s)
{
	if (s->latest == NULL)
		return;
	for (struct subtree *t = s->latest->parent; t != NULL; t = t->parent) {
		t->below.bytes += s->pending.bytes;
		t->below.nodes += s->pending.nodes;
	}
	s->latest = NULL;
	s->pending = (struct space_use){0};
}

void space_free(struct cell *c)
{
	while (!RB_EMPTY(&c->space->subtrees))
		subtree_remove(c->space, RB_ROOT(&c->space->subtrees));
	space_meta_release(&c->meta.space);
	free(c->space);
}

/* ---- charges ------------------------------------------------------------------------------- */

/* Nodes share these names in memory, but each row on disk repeats them. */
int64_t space_acl_charge(const struct bytes names[CELL_ACL_NAMES])
{
	return (int64_t)(names[ACL_READ].size + names[ACL_WRITE].size + names[ACL_CHANGE].size);
}

int64_t space_charge(const struct node *n)
{
	return CHARGE_NODE_BYTES + (int64_t)(n->path.size + n->contents.size) +
	       space_acl_charge(n->acl) +
	       (n->znode != NULL ? CHARGE_ZNODE_BYTES + (int64_t)n->znode->rights.size : 0);
}

int64_t space_of_sessions(const struct cell *c)
{
	const uint64_t staged_bytes = c->staged_bytes > STAGED_FREE_BYTES
					      ? c->staged_bytes - STAGED_FREE_BYTES
					      : 0;

	return (int64_t)c->session_count * CHARGE_SESSION_BYTES + (int64_t)staged_bytes +
	       c->space->claim_bytes + c->space->lock_users * CHARGE_LOCK_USER_BYTES +
	       c->space->keepers * CHARGE_KEEPER_BYTES;
}

uint64_t cell_node_charge(const struct node *n)
{
	return (uint64_t)space_charge(n);
}

struct space_use cell_use_below(const struct cell *c, const struct node *n)
{
	if (n == NULL || n->child_count == 0)
		return (struct space_use){0};
	propagate(c->space);
	return subtree_find(c->space, n->instance)->below;
}

/* ---- changes ------------------------------------------------------------------------------- */

static void count(struct cell *c, struct subtree *above, const struct node *n, struct growth g)
{
	struct space *s = c->space;

	*(n->ephemeral ? &s->ephemeral_bytes : &s->persistent_bytes) += g.bytes;
	if (above != s->latest)
		propagate(s);
	if (above != NULL) {
		above->below.bytes += (uint64_t)g.bytes;
		above->below.nodes += (uint64_t)g.nodes;
		s->pending.bytes += (uint64_t)g.bytes;
		s->pending.nodes += (uint64_t)g.nodes;
		s->latest = above;
	}
	if (!s->demand.is_recorded)
		return;
	g.path = n->path;
	g.contents_bytes = n->contents.size;
	g.ephemeral = n->ephemeral;
	space_demand(c, &g);
}

void space_count_node(struct cell *c, const struct node_entry *parent, const struct node *n,
		      int sign)
{
	struct subtree *above;

	if (!c->space->is_counted)
		return;
	CHECK(n->child_count == 0);
	above = subtree_find(c->space, parent->node.instance);
	if (above == NULL)
		above = subtree_add(c->space, &parent->node);
	count(c, above, n,
	      (struct growth){.bytes = sign * space_charge(n),
			      .nodes = sign,
			      .siblings = sign > 0 ? parent->node.child_count - 1 : 0});
	if (above->below.nodes == 0) {
		propagate(c->space);
		subtree_remove(c->space, above);
	}
}

void space_count_resize(struct cell *c, const struct node *n, int64_t former_bytes)
{
	const int64_t bytes = space_charge(n) - former_bytes;

	if (bytes != 0)
		count(c, subtree_find(c->space, n->parent), n, (struct growth){.bytes = bytes});
}

void space_count_keeper(struct cell *c, struct session_id session, int sign)
{
	c->space->keepers += sign;
	session_find(c, session)->keeper_count += (uint32_t)sign;
}

/* ---- counting from scratch ----------------------------------------------------------------- */

struct census {
	struct space *space;
	bool builds; /* it creates the subtree records; otherwise it compares them */
	bool differs;
	int64_t persistent_bytes, ephemeral_bytes, subtrees;
};

/* Returns the usage of the node and of everything below it. */
/* NOLINTNEXTLINE(misc-no-recursion): the length of a path bounds the depth */
static struct space_use census_take(struct census *census, struct node_entry *n)
{
	const int64_t bytes = space_charge(&n->node);
	struct space_use below = {0};
	struct node_entry *child;
	struct subtree *t;

	*(n->node.ephemeral ? &census->ephemeral_bytes : &census->persistent_bytes) += bytes;
	if (n->node.child_count == 0)
		return (struct space_use){(uint64_t)bytes, 1};
	t = census->builds ? subtree_add(census->space, &n->node)
			   : subtree_find(census->space, n->node.instance);
	census->subtrees++;
	for (child = child_first(n); child != NULL; child = child_next(child)) {
		const struct space_use use = census_take(census, child);

		below.bytes += use.bytes;
		below.nodes += use.nodes;
	}
	if (t != NULL && census->builds)
		t->below = below;
	if (t == NULL || t->below.bytes != below.bytes || t->below.nodes != below.nodes)
		census->differs = true;
	return (struct space_use){below.bytes + (uint64_t)bytes, below.nodes + 1};
}

void space_count_all(struct cell *c)
{
	struct census census = {.space = c->space, .builds = true};
	struct keep *k;

	(void)census_take(&census, c->index->root);
	c->space->persistent_bytes = census.persistent_bytes;
	c->space->ephemeral_bytes = census.ephemeral_bytes;
	RB_FOREACH(k, keep_tree, &c->index->keeps)
		space_count_keeper(c, k->session, 1);
	c->space->is_counted = true;
}

static bool sessions_are_counted(const struct cell *c)
{
	struct keep *k = RB_MIN(keep_tree, &c->index->keeps);
	int64_t lock_users = (int64_t)c->claim_count, keepers = 0;
	struct session_entry *s;

	RB_FOREACH(s, session_tree, &c->index->sessions) {
		uint32_t kept = 0;

		for (; k != NULL && k->session.n == s->session.id.n; kept++)
			k = RB_NEXT(keep_tree, NULL, k);
		if (kept != s->keeper_count)
			return false;
		keepers += kept;
		lock_users += s->session.lock_count;
	}
	return keepers == c->space->keepers && lock_users == c->space->lock_users;
}

const char *space_check(const struct cell *c)
{
	struct census census = {.space = c->space};
	struct subtree *t;

	propagate(c->space);
	(void)census_take(&census, c->index->root);
	if (census.differs || census.persistent_bytes != c->space->persistent_bytes ||
	    census.ephemeral_bytes != c->space->ephemeral_bytes)
		return "S1: the cell miscounts the space of its nodes";
	if (!sessions_are_counted(c))
		return "S1: the cell miscounts the space of its sessions";
	RB_FOREACH(t, subtree_tree, &c->space->subtrees)
		census.subtrees--;
	return census.subtrees != 0 ? "S2: a node without children has a subtree record" : NULL;
}
