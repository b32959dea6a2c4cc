/* Guests and their visits. test/model/guests.c has the rules. */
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
	c->staged_bytes += g->staged.size;
}

void guest_detach(struct cell *c, const struct guest *g)
{
	node_find(c, g->root)->node.znode->guest_count--;
	c->guest_count--;
}

void guest_count_node(struct guest *g, const struct node *n, int sign)
{
	g->ephemeral_count += (uint32_t)sign;
	g->ephemeral_path_bytes += (uint32_t)(sign * (int)n->path.size);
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
	parts_discard(c, s->session.guest);
	session_touch(c, s);
	r->session = e->session;
	return ERROR_OK;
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
