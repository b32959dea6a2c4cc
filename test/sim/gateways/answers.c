/*
 * Judges what ZooKeeper's clients are told, against the canon.
 *
 * A write takes effect once or never, whole, in its client's order, not without the one before it,
 * and not after its client has another connection. An answer shows a state that is no older than
 * any answer before its request, or than the client's earlier requests. No answer has the zxid of a
 * change whose event has not arrived, also across connections.
 */
#include "gateways/internal.h"

#include <string.h>

/* ---- writes --------------------------------------------------------------------------------- */

uint32_t zk_write_new(struct world *w, struct zk_client *c, uint32_t nodes, bool may_be_refused)
{
	struct sim_gateways *all = w->gateways;
	const uint32_t number = ++all->write_count;

	if ((number & (number - 1)) == 0)
		all->writes = mem_realloc_array(all->writes, 2 * (size_t)number,
						sizeof(*all->writes));
	all->writes[number] = (struct zk_write){.guest = c->guest,
						.connection = c->connection->id,
						.after = c->sure_write,
						.nodes = nodes};
	if (!may_be_refused)
		c->sure_write = number;
	return number;
}

/* Returns NULL, or why the write may not take effect now. */
static const char *write_objection(const struct sim_gateways *all, uint32_t number)
{
	const struct zk_write *write = &all->writes[number];

	if (write->revision != 0)
		return "twice";
	if (write->is_refused)
		return "although it was refused";
	if (write->guest->last_write > number)
		return "after a later one of its client";
	if (write->after != 0 && all->writes[write->after].revision == 0)
		return "without the one before it";
	if (write->connection < write->guest->last_connection)
		return "after its client has got another connection";
	return write->guest->ended_ns != 0 ? "after its session has ended" : NULL;
}

void zk_check_applied(struct world *w, const struct cell *c, const struct outcome *o)
{
	struct sim_gateways *all = w->gateways;
	uint32_t number = 0, nodes = 0;
	const char *objection;

	for (uint32_t i = 0; i < o->effect_count; i++) {
		const struct zk_state *s = zk_past_note(&all->past, c, &o->effects[i]);

		if (s != NULL)
			zk_guarded_changed(w, &all->past.changes[all->past.count - 1]);
		if (s != NULL && s->write != 0) {
			number = s->write;
			nodes++;
		}
	}
	if (number == 0)
		return;
	CHECK(number <= all->write_count);
	sim_trace(w, "write %u takes effect", number);
	objection = nodes != all->writes[number].nodes ? "in part" : write_objection(all, number);
	if (objection != NULL)
		sim_fail(w, "write %u takes effect %s", number, objection);
	all->writes[number].revision = cell_meta(c)->revision.n;
	all->writes[number].guest->last_write = number;
}

/* ---- watches -------------------------------------------------------------------------------- */

static bool is_followed(const struct zk_node *n)
{
	return strncmp(n->path, ZK_FOLLOWED, strlen(ZK_FOLLOWED)) == 0;
}

static const struct zk_state *state_of(const struct zk_past_change *change)
{
	return &change->node->states[change->state];
}

/* Returns the next change that a follower must be notified of; NULL: there is none yet. */
static const struct zk_past_change *followed_next(const struct zk_past *past, struct zk_client *c)
{
	while (c->next_change < past->count && !is_followed(past->changes[c->next_change].node))
		c->next_change++;
	return c->follows && c->next_change < past->count ? &past->changes[c->next_change] : NULL;
}

/* The watch was set at some moment before its answer arrived. */
static void following_begins(const struct world *w, struct zk_client *c)
{
	c->follows = c->has_added_watch = true;
	c->follows_after = sim_checker_head(w->checker);
	c->next_change = w->gateways->past.count;
}

static void followed_event(struct world *w, struct zk_client *c, enum zk_change change,
			   const struct zk_node *n)
{
	const struct zk_past_change *next = followed_next(&w->gateways->past, c);

	if (next != NULL && next->node == n && state_of(next)->change == change)
		c->next_change++;
	else
		sim_fail(w, "z%u is notified of change %d at %s, which is not the next one",
			 c->index, change, n->path);
}

void zk_check_event(struct world *w, struct zk_client *c, enum zk_change change,
		    const struct zk_node *n, uint64_t zxid)
{
	w->gateways->tally.events++;
	if (c->follows && zxid > c->follows_after)
		followed_event(w, c, change, n);
	for (uint32_t i = c->watch_count; i-- > 0;) {
		const struct zk_watch *watch = &c->watches[i];
		const bool of_children = watch->kind == ZK_WATCH_CHILDREN;

		if (watch->node != n ||
		    (change != ZK_DELETED && (change == ZK_CHILDREN) != of_children))
			continue;
		if (zk_past_firing(n, watch->since.first, of_children) == NULL)
			sim_fail(w, "z%u is notified of change %d at %s, which has not changed",
				 c->index, change, n->path);
		c->watches[i] = c->watches[--c->watch_count];
	}
}

/* A watch of an absent node misses one that came and went in a gap of the feed. */
static const struct zk_state *first_owed(const struct zk_client *c, const struct zk_watch *watch,
					 uint64_t revision)
{
	const struct zk_node *n = watch->node;
	const struct zk_state *s = zk_past_firing(n, watch->since.last,
						  watch->kind == ZK_WATCH_CHILDREN);

	for (uint32_t i = watch->since.last + 1; watch->kind == ZK_WATCH_MISSING && i < n->count;
	     i++) {
		if (n->states[i].change == ZK_DELETED && n->states[i].revision <= revision &&
		    n->states[i].revision <= c->connection->gap_revision)
			s = zk_past_firing(n, i, false);
	}
	return s;
}

const struct zk_state *zk_owed(struct world *w, struct zk_client *c, uint64_t revision,
			       const struct zk_node **ret_node)
{
	const struct zk_past_change *next = followed_next(&w->gateways->past, c);

	if (next != NULL && state_of(next)->revision <= revision) {
		*ret_node = next->node;
		return state_of(next);
	}
	for (uint32_t i = 0; i < c->watch_count; i++) {
		const struct zk_state *s = first_owed(c, &c->watches[i], revision);

		if (s != NULL && s->revision <= revision) {
			*ret_node = c->watches[i].node;
			return s;
		}
	}
	return NULL;
}

static void notified_check(struct world *w, struct zk_client *c, uint64_t revision)
{
	const struct zk_node *n;
	const struct zk_state *s = zk_owed(w, c, revision, &n);

	if (s != NULL)
		sim_fail(w,
			 "z%u is at revision %llu, and was not notified of change %d at %s at %llu",
			 c->index, (unsigned long long)revision, s->change, n->path,
			 (unsigned long long)s->revision);
}

/* As in ZooKeeper, nobody is notified of a node that came and went between two connections. */
static void watches_are_set(struct zk_client *c, const struct zk_request *r, uint64_t zxid)
{
	for (uint32_t i = 0; i < c->watch_count; i++) {
		struct zk_watch *watch = &c->watches[i];

		if (watch->kind == ZK_WATCH_MISSING)
			(void)zk_past_match(watch->node, &(struct zk_sight){0}, r->floor, zxid,
					    &watch->since);
	}
}

static void watch_add(struct zk_client *c, const struct zk_request *r, bool exists,
		      struct zk_match since)
{
	struct zk_watch watch = {exists ? ZK_WATCH_DATA : ZK_WATCH_MISSING, r->node, since};

	if (!exists && r->opcode != ZK_EXISTS)
		return;
	if (r->opcode == ZK_GET_CHILDREN)
		watch.kind = ZK_WATCH_CHILDREN;
	for (uint32_t i = 0; i < c->watch_count; i++) {
		if (c->watches[i].kind == watch.kind && c->watches[i].node == watch.node)
			return;
	}
	CHECK(c->watch_count < ZK_WATCHES_MAX);
	c->watches[c->watch_count++] = watch;
}

/* ---- answers -------------------------------------------------------------------------------- */

static uint64_t oldest_allowed(const struct zk_client *c, const struct zk_request *r)
{
	return r->floor > c->seen ? r->floor : c->seen;
}

/* Checks what a read or a refusal shows. */
static bool sight_check(struct world *w, struct zk_client *c, const struct zk_request *r,
			const struct zk_answer *a, struct zk_match *ret_match)
{
	struct zk_sight sight = a->sight;
	const struct zk_state *s;

	if (a->error != ZK_OK)
		sight = (struct zk_sight){.exists = a->error != ZK_NO_NODE};
	if (!zk_past_match(r->node, &sight, oldest_allowed(c, r), a->zxid, ret_match)) {
		sim_fail(w, "z%u: xid %d shows a state that %s did not have from %llu to %llu",
			 c->index, r->xid, r->node->path, (unsigned long long)oldest_allowed(c, r),
			 (unsigned long long)a->zxid);
		return false;
	}
	s = &r->node->states[ret_match->first];
	if (s->write > r->writes_before && w->gateways->writes[s->write].guest == c->guest)
		sim_fail(w, "z%u: xid %d shows write %u, which it sent later", c->index, r->xid,
			 s->write);
	if (c->seen < s->revision)
		c->seen = s->revision;
	return true;
}

static void read_check(struct world *w, struct zk_client *c, const struct zk_request *r,
		       const struct zk_answer *a)
{
	struct zk_match match;

	w->gateways->tally.reads++;
	if (sight_check(w, c, r, a, &match) && r->watches)
		watch_add(c, r, a->error == ZK_OK, match);
}

/* Returns the first revision above `after` at which the node was deleted; 0: there is none. */
static uint64_t deleted_at(const struct zk_node *n, uint64_t after)
{
	uint64_t revision = 0;

	for (uint32_t i = n->count - 1; n->states[i].revision > after; i--) {
		if (n->states[i].change == ZK_DELETED)
			revision = n->states[i].revision;
	}
	return revision;
}

static void change_check(struct world *w, struct zk_client *c, const struct zk_request *r,
			 const struct zk_answer *a)
{
	struct sim_gateways *all = w->gateways;
	const uint64_t revision = r->write != 0 ? all->writes[r->write].revision
						: deleted_at(r->node, oldest_allowed(c, r));
	struct zk_match match;

	if (a->error != ZK_OK) {
		(void)sight_check(w, c, r, a, &match);
		if (r->write != 0 && revision != 0)
			sim_fail(w, "z%u: write %u is refused, and took effect", c->index,
				 r->write);
		if (r->write != 0)
			all->writes[r->write].is_refused = true;
		return;
	}
	if (revision <= oldest_allowed(c, r) || revision > a->zxid)
		sim_fail(w, "z%u: xid %d is acknowledged, and took no effect from %llu to %llu",
			 c->index, r->xid, (unsigned long long)oldest_allowed(c, r),
			 (unsigned long long)a->zxid);
	c->seen = revision;
	all->tally.writes++;
}

static bool is_expected(const struct zk_request *r, int32_t error)
{
	if (r->is_forbidden)
		return error == ZK_NO_AUTH || error == ZK_NO_NODE;
	if (error == ZK_NO_NODE && r->may_lack_parent)
		return true;
	if (error == ZK_NODE_EXISTS)
		return r->opcode == ZK_CREATE || r->opcode == ZK_CREATE_CONTAINER ||
		       r->opcode == ZK_MULTI;
	if (error == ZK_BAD_VERSION)
		return r->opcode == ZK_MULTI;
	return error == ZK_OK || (error == ZK_NO_NODE && r->node != NULL && r->opcode != ZK_CREATE);
}

void zk_check_answer(struct world *w, struct zk_client *c, const struct zk_request *r,
		     const struct zk_answer *a)
{
	if (a->zxid < c->last_zxid || a->zxid > sim_checker_head(w->checker))
		sim_fail(w, "z%u gets the zxid %llu after %llu", c->index,
			 (unsigned long long)a->zxid, (unsigned long long)c->last_zxid);
	if (!is_expected(r, a->error))
		sim_fail(w, "z%u: xid %d fails with %d", c->index, r->xid, a->error);
	if (r->opcode == ZK_SET_WATCHES)
		watches_are_set(c, r, a->zxid);
	if (r->opcode == ZK_SET_WATCHES2 || r->opcode == ZK_ADD_WATCH)
		following_begins(w, c);
	if (r->opcode != ZK_CLOSE)
		notified_check(w, c, a->zxid);
	else if (c->guest->ended_ns == 0)
		sim_fail(w, "z%u is told that it has closed its session, which lives", c->index);
	if (r->opcode == ZK_EXISTS || r->opcode == ZK_GET_DATA || r->opcode == ZK_GET_CHILDREN)
		read_check(w, c, r, a);
	else if (r->node != NULL)
		change_check(w, c, r, a);
	if (w->apps->floor < a->zxid)
		w->apps->floor = a->zxid;
}
