/*
 * Guests: their visits, and their ephemeral nodes when they end. test/model/guests.c has the rules.
 *
 * ZooKeeper deletes all nodes of a session at one revision. So does the cell, unless they are more
 * than a batch. Then the newest go first: a reader sees only sets of nodes that the guest could
 * have had, and what it made while it led is gone before the node by which it led.
 */
#include "cell/znodes/znodes.h"
#include "cell/nodes.h"
#include "cell/locks.h"
#include "cell/space/space.h"

#include "base/check.h"

#include <string.h>

void guest_attach(struct cell *c, const struct guest *g)
{
	node_find(c, g->root)->node.znode->guest_count++;
	c->guest_count++;
}

void guest_detach(struct cell *c, const struct guest *g)
{
	node_find(c, g->root)->node.znode->guest_count--;
	c->guest_count--;
}

static enum error guest_create(struct cell *c, const struct entry *e, struct result *r)
{
	struct session_entry *s;

	if (e->visit.password.size != GUEST_PASSWORD_BYTES ||
	    e->visit.lease_ns < CELL_SESSION_LEASE_MIN_NS ||
	    e->visit.lease_ns > CELL_GUEST_LEASE_MAX_NS)
		return ERROR_MALFORMED;
	if (znode_root_find(c, e->visit.root) == NULL)
		return ERROR_HANDLE_STALE;
	if (space_admit_session(c, false) != ERROR_OK)
		return ERROR_STORAGE_FULL;
	s = session_entry_new(true);
	s->session.lease_ns = e->visit.lease_ns;
	s->session.guest->root = e->visit.root;
	s->session.guest->visit = c->meta.revision.n;
	memcpy(s->session.guest->password, e->visit.password.data, GUEST_PASSWORD_BYTES);
	guest_attach(c, s->session.guest);
	session_begin(c, s, e->visit.principal, e->visit.host, e->visit.command);
	session_touch(c, s);
	r->session = s->session.id;
	return ERROR_OK;
}

enum error apply_visit(struct cell *c, const struct entry *e, struct result *r)
{
	struct session_entry *s;

	if (c->meta.format < CELL_FORMAT_ZNODES || e->number != 0)
		return ERROR_MALFORMED;
	if (e->session.n == 0)
		return guest_create(c, e, r);
	s = session_find(c, e->session);
	if (s->session.guest == NULL || s->session.guest->root != e->visit.root)
		return ERROR_SESSION_EXPIRED;
	s->session.guest->visit = c->meta.revision.n;
	s->session.guest->ordinal = 0;
	session_touch(c, s);
	r->session = e->session;
	return ERROR_OK;
}

/* Returns the guest's newest node with an instance below `before`, or NULL. */
static struct node_entry *node_before(const struct cell *c, struct session_id guest,
				      uint64_t before)
{
	struct keep key = {.session = guest, .instance = before};
	struct keep *behind = RB_NFIND(keep_tree, &c->index->keeps, &key);
	const struct keep *k = behind != NULL ? RB_PREV(keep_tree, &c->index->keeps, behind)
					      : RB_MAX(keep_tree, &c->index->keeps);

	return k != NULL && k->session.n == guest.n ? node_find(c, k->instance) : NULL;
}

/* Deletes the newest node, and the next ones of the same parent. These leave the parent's lock
 * together, so that a long queue moves once. */
static void delete_siblings(struct cell *c, struct session_id guest, enum hold_end end)
{
	struct node_entry *n = node_before(c, guest, UINT64_MAX), *parent = node_parent(c, n);
	struct pending_drops gaps = {0};
	uint32_t count = 0;

	for (; n != NULL && n->node.parent == parent->node.instance && c->steps_left > 0; count++) {
		c->steps_left -= znode_steps(n->node.path.size);
		(void)znode_lock_leave(c, parent, &n->node, end, &gaps);
		n = node_before(c, guest, n->node.instance);
	}
	znode_lock_close_gaps(c, parent, &gaps);
	while (count-- > 0)
		znode_delete(c, node_before(c, guest, UINT64_MAX));
}

void guest_delete_nodes(struct cell *c, const struct session_entry *s, enum hold_end end)
{
	while (s->session.guest->ephemeral_count > 0 && c->steps_left > 0)
		delete_siblings(c, s->session.id, end);
}

/* ---- lookups from outside ------------------------------------------------------------------ */

const struct session *cell_guest(const struct cell *c, uint64_t root, struct session_id id)
{
	const struct session *s = cell_session(c, id);

	return s != NULL && s->guest != NULL && s->guest->root == root ? s : NULL;
}

const struct node *cell_guest_node_after(const struct cell *c, struct session_id guest,
					 uint64_t after)
{
	struct keep key = {.session = guest, .instance = after + 1};
	const struct keep *k = RB_NFIND(keep_tree, &c->index->keeps, &key);

	return k != NULL && k->session.n == guest.n ? cell_node(c, k->instance) : NULL;
}

uint64_t cell_guest_count(const struct cell *c)
{
	return c->guest_count;
}
