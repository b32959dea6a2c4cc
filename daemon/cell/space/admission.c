/*
 * Decides whether an entry may grow the state. docs/capacity.md describes the rules for users.
 *
 * Up to the capacity everything is admitted. Above it, only the small changes that locks, elections
 * and queue workers need. A runaway client can make such changes too, so two rules protect the
 * others. Each kind of change may fill the reserve only up to its tier, which leaves the rest to
 * the more important kinds. And each session gets only a small part of a tier.
 */
#include "cell/space/space.h"

#include <string.h>

/* How far a kind of change may fill the reserve, in sixteenths. A directory is crowded if it has
 * many children, as that of a runaway writer has. */
enum tier {
	TIER_NONE = 0,
	TIER_ANY_SESSION = 4,    /* locks and ephemeral nodes, however many a session has */
	TIER_CROWDED_NAME = 6,   /* as NEW_NAME, in a crowded directory */
	TIER_CROWDED_HOLDER = 8, /* as HOLDER, in a crowded directory */
	TIER_LEAKED_SESSION = 8, /* a session of a process that has many */
	TIER_WORKER = 9,         /* a queue's attempt records; containers; the share of a hoarder */
	TIER_NEW_NAME = 10,      /* an empty persistent node, such as a new lock */
	TIER_HOLDER = 11,        /* a small persistent write by a session that has a lock */
	TIER_ACCESS = 12,        /* an ACL, by which an administrator stops the writer */
	TIER_FAIR_SHARE = 14,    /* locks and ephemeral nodes, within the session's share */
	TIER_SESSION = 16,
};

#define SMALL_CONTENTS_BYTES 8192 /* enough for a leader's sequencer and address */
#define ALLOWANCE_BYTES 16384     /* of persistent growth beyond a limit, for each session */
#define KEEPERS_ALWAYS 4
#define CROWDED_SIBLINGS 32
/* For each lock or ephemeral node that it has, a session must leave room for so many more. */
#define SHARE_FACTOR 4
#define SHARE_ITEM_BYTES 1024
/* A leader or a queue worker needs fewer locks and ephemeral nodes than a hoarder has. */
#define HOARDER_ITEMS 8
/* Locks and their holders may exceed a quota by an eighth, and by steps of these amounts. */
#define MARGIN_BYTES 16384
#define MARGIN_NODES 16

/* ---- the demand ---------------------------------------------------------------------------- */

static bool is_acl_path(struct bytes path)
{
	return path.size >= 4 && memcmp(path.data, "/acl", 4) == 0 &&
	       (path.size == 4 || path.data[4] == '/');
}

static void demand_of_quotas(struct cell *c, const struct growth *g)
{
	struct space *s = c->space;

	for (size_t end = 0; end + 1 < g->path.size && end <= CELL_PATH_MAX_BYTES; end++) {
		const struct bytes directory = {g->path.data, end > 0 ? end : 1};
		const struct directory_quota *q;
		uint16_t at;

		if (g->path.data[end] != '/')
			continue;
		q = quota_with_prefix(&c->meta.space, directory);
		if (q == NULL)
			return; /* no deeper directory can have a quota */
		if (q->path.size != directory.size)
			continue;
		at = (uint16_t)(q - c->meta.space.quotas);
		if (!s->of_quota[at].is_listed)
			s->affected[s->demand.quota_count++] = at;
		s->of_quota[at].is_listed = true;
		s->of_quota[at].bytes += g->bytes;
		s->of_quota[at].nodes += g->nodes;
	}
}

void space_demand(struct cell *c, const struct growth *g)
{
	struct demand *d = &c->space->demand;

	*(g->ephemeral ? &d->transient_bytes : &d->persistent_bytes) += g->bytes;
	if (c->meta.space.quota_count > 0)
		demand_of_quotas(c, g);
	if (g->bytes <= 0)
		return;
	d->queue_part = d->growing_nodes++ == 0 ? queue_part_of(g) : QUEUE_NONE;
	if (g->contents_bytes > d->largest_contents_bytes)
		d->largest_contents_bytes = g->contents_bytes;
	d->has_persistent_contents |= !g->ephemeral && g->contents_bytes > 0;
	d->has_crowded_parent |= g->siblings >= CROWDED_SIBLINGS;
	d->is_beyond_access_control |= !is_acl_path(g->path);
}

/* ZooKeeper's clients lead by an ephemeral node, whatever its name. */
static bool has_lock(const struct session_entry *s)
{
	return s != NULL &&
	       (s->session.lock_count > 0 || (s->session.guest != NULL && s->keeper_count > 0));
}

static bool creates_empty_container(const struct entry *e)
{
	const struct znode_op *op = e->kind == ENTRY_CHANGE && e->change.count == 1 ? e->change.ops
										    : NULL;

	return op != NULL && op->kind == ZNODE_CREATE && op->container && !op->numbered &&
	       op->contents.size == 0;
}

void space_record(struct cell *c, const struct entry *e)
{
	struct demand *d = &c->space->demand;

	d->is_recorded = true;
	d->is_container = c->meta.format >= CELL_FORMAT_CONTAINERS && creates_empty_container(e);
	d->had_lock = has_lock(session_find(c, e->session));
	d->session_bytes = space_of_sessions(c);
}

/* ---- the decision -------------------------------------------------------------------------- */

static bool sets_acl(const struct entry *e)
{
	return e->kind == ENTRY_NODE_SET_ACL ||
	       (e->kind == ENTRY_CHANGE && e->change.ops[0].kind == ZNODE_SET_RIGHTS);
}

static bool is_of_holder(const struct demand *d, const struct session_entry *s)
{
	return d->is_recorded ? d->had_lock : has_lock(s);
}

static bool opens_empty_file(const struct entry *e)
{
	return e->kind == ENTRY_NODE_CREATE && e->node_create.kind == NODE_FILE &&
	       e->node_create.contents.size == 0;
}

/* Locks and elections never create numbered files; the producers of a queue do. */
static bool creates_numbered(const struct entry *e)
{
	for (uint32_t i = 0; e->kind == ENTRY_MULTI && i < e->multi.count; i++) {
		if (e->multi.ops[i].kind == MULTI_CREATE && e->multi.ops[i].numbered)
			return true;
	}
	return false;
}

/* Claims outlive their clients, so a principal that has many gets only the lowest tier. */
static enum tier claim_tier_of(const struct demand *d)
{
	if (d->principal_claims >= HOARDER_ITEMS)
		return TIER_ANY_SESSION;
	if (d->persistent_bytes <= 0)
		return TIER_FAIR_SHARE;
	return d->has_crowded_parent ? TIER_CROWDED_NAME : TIER_NEW_NAME;
}

static enum tier usual_tier_of(const struct demand *d, const struct entry *e,
			       const struct session_entry *s)
{
	const bool is_small = d->largest_contents_bytes <= SMALL_CONTENTS_BYTES;

	if (s == NULL)
		return e->kind == ENTRY_CLAIM ? claim_tier_of(d) : TIER_NONE;
	if (d->persistent_bytes <= 0)
		return is_small ? TIER_FAIR_SHARE : TIER_NONE;
	if (creates_numbered(e))
		return TIER_NONE;
	/* These need no allowance: the number of jobs bounds them. */
	if (d->queue_part != QUEUE_NONE && is_of_holder(d, s) && !sets_acl(e))
		return d->queue_part == QUEUE_SHARED ? TIER_HOLDER : TIER_WORKER;
	if (s->session.borrowed_bytes + d->persistent_bytes > ALLOWANCE_BYTES ||
	    d->transient_bytes > ALLOWANCE_BYTES)
		return TIER_NONE;
	if (sets_acl(e) || !d->is_beyond_access_control)
		return TIER_ACCESS;
	if (!is_small)
		return TIER_NONE;
	if (is_of_holder(d, s) && !opens_empty_file(e))
		return d->has_crowded_parent ? TIER_CROWDED_HOLDER : TIER_HOLDER;
	if (d->has_persistent_contents)
		return TIER_NONE;
	return d->has_crowded_parent ? TIER_CROWDED_NAME : TIER_NEW_NAME;
}

/* Curator keeps a lock in a container, which the master deletes whenever it is idle. The session
 * that creates it again regains no allowance by that deletion, so it must not need any. */
static enum tier tier_of(const struct demand *d, const struct entry *e,
			 const struct session_entry *s)
{
	const enum tier tier = usual_tier_of(d, e, s);

	return d->is_container && tier < TIER_WORKER ? TIER_WORKER : tier;
}

static bool is_within(const struct cell_space *space, uint64_t usage_bytes, enum tier tier)
{
	return tier != TIER_NONE &&
	       usage_bytes <= space->reserve_from_bytes + space->reserve_bytes / 16 * tier;
}

/* Returns the room that the session must leave for others. */
static uint64_t share_bytes_of(const struct demand *d, const struct session_entry *s)
{
	const uint64_t items = (uint64_t)s->session.lock_count + s->keeper_count;

	return items * SHARE_FACTOR * (SHARE_ITEM_BYTES + d->largest_contents_bytes);
}

static bool is_hoarder(const struct session_entry *s)
{
	return s != NULL && (uint64_t)s->session.lock_count + s->keeper_count >= HOARDER_ITEMS;
}

/* The shares of many hoarders add up, as do those that a crash loop leaves in lock-delays. */
static enum tier share_tier_of(const struct cell *c, const struct cell_space *space,
			       const struct session_entry *s)
{
	const int64_t held_bytes = c->space->ephemeral_bytes +
				   c->space->lock_users * CHARGE_LOCK_USER_BYTES +
				   c->space->keepers * CHARGE_KEEPER_BYTES;

	return is_hoarder(s) && (uint64_t)held_bytes > space->reserve_bytes / 16 * TIER_ANY_SESSION
		       ? TIER_WORKER
		       : TIER_FAIR_SHARE;
}

/* `pending_bytes` is the part of the demand that the usage does not include yet. */
static bool capacity_admits(struct cell *c, const struct entry *e, int64_t pending_bytes)
{
	const struct demand *d = &c->space->demand;
	const struct cell_space space = cell_space(c);
	const uint64_t usage_bytes = space.usage_bytes + (uint64_t)pending_bytes;
	const struct session_entry *s;
	enum tier tier;

	if (space.capacity_bytes == 0 || usage_bytes <= space.capacity_bytes)
		return true;
	/* Deleting an ephemeral node does not pay for a persistent one. */
	if (d->persistent_bytes <= 0 && d->persistent_bytes + d->transient_bytes <= 0)
		return true;
	c->space->uses_reserve = true;
	s = session_find(c, e->session);
	tier = tier_of(d, e, s);
	if (tier != TIER_FAIR_SHARE || s == NULL)
		return is_within(&space, usage_bytes, tier);
	/* The charge of a session leaves room for one lock on an existing node. */
	if (entry_acquisition(e) != NULL && d->transient_bytes == CHARGE_LOCK_USER_BYTES &&
	    s->session.lock_count == 0)
		return true;
	/* Reading or deleting an ephemeral node needs a handle of it. */
	if (e->kind == ENTRY_KEEP && s->keeper_count < KEEPERS_ALWAYS)
		return true;
	return is_within(&space, usage_bytes, TIER_ANY_SESSION) ||
	       is_within(&space, usage_bytes + share_bytes_of(d, s), share_tier_of(c, &space, s));
}

static bool exceeds(uint64_t use, int64_t growth, uint64_t limit)
{
	return limit != 0 && growth > 0 && use > limit;
}

static uint64_t with_margin(uint64_t limit, uint64_t initial, uint64_t margin)
{
	return limit == 0 ? 0 : (initial > limit ? initial : limit) + limit / 8 + margin;
}

/* Returns how many steps of a quota's margin the entry may use; 0: it may not exceed the quota. A
 * runaway holder gets only the first step, so that queues still drain and leaders are elected. */
static uint64_t margin_steps(const struct cell *c, const struct entry *e,
			     const struct quota_demand *growth)
{
	const struct demand *d = &c->space->demand;
	const struct session_entry *s = session_find(c, e->session);
	const enum tier tier = tier_of(d, e, s);

	/* The third step remains for the ephemeral nodes inside the containers. */
	if (d->is_container)
		return 2;
	if (tier == TIER_NONE || (tier < TIER_ACCESS && !is_of_holder(d, s)))
		return 0;
	if (tier == TIER_ACCESS || d->queue_part == QUEUE_SHARED || d->queue_part == QUEUE_CLAIM)
		return 3;
	if (tier == TIER_FAIR_SHARE)
		return is_hoarder(s) ? 1 : 3;
	return tier == TIER_WORKER || growth->nodes == 0 ? 2 : 1;
}

static bool quota_admits(struct cell *c, const struct entry *e, uint16_t position)
{
	const struct directory_quota *q = &c->meta.space.quotas[position];
	const struct quota_demand *growth = &c->space->of_quota[position];
	const struct node *directory = cell_node_at(c, q->path);
	const struct demand *d = &c->space->demand;
	struct space_use use = cell_use_below(c, directory);
	uint64_t steps;

	if (!d->is_recorded) {
		use.bytes += (uint64_t)growth->bytes;
		use.nodes += (uint64_t)growth->nodes;
	}
	if (!exceeds(use.bytes, growth->bytes, q->limit.bytes) &&
	    !exceeds(use.nodes, growth->nodes, q->limit.nodes))
		return true;
	c->space->uses_reserve = true;
	steps = margin_steps(c, e, growth);
	if (steps > 0 &&
	    !exceeds(use.bytes, growth->bytes,
		     with_margin(q->limit.bytes, q->initial.bytes, steps * MARGIN_BYTES)) &&
	    !exceeds(use.nodes, growth->nodes,
		     with_margin(q->limit.nodes, q->initial.nodes, steps * MARGIN_NODES)))
		return true;
	c->space->refusing_directory = directory->instance;
	return false;
}

enum error space_admit(struct cell *c, const struct entry *e, int64_t party_bytes)
{
	struct demand *d = &c->space->demand;
	int64_t pending_bytes = party_bytes;

	if (d->is_recorded)
		d->transient_bytes += space_of_sessions(c) - d->session_bytes;
	else
		pending_bytes += d->persistent_bytes + d->transient_bytes;
	d->transient_bytes += party_bytes;
	for (uint32_t i = 0; i < d->quota_count; i++) {
		if (!quota_admits(c, e, c->space->affected[i]))
			return ERROR_STORAGE_FULL;
	}
	return capacity_admits(c, e, pending_bytes) ? ERROR_OK : ERROR_STORAGE_FULL;
}

enum error space_admit_resize(struct cell *c, const struct entry *e, const struct node *n,
			      int64_t bytes, size_t contents_bytes)
{
	if (bytes <= 0)
		return ERROR_OK;
	space_demand(c, &(struct growth){.path = n->path,
					 .bytes = bytes,
					 .contents_bytes = contents_bytes,
					 .ephemeral = n->ephemeral});
	return space_admit(c, e, 0);
}

enum error space_admit_session(const struct cell *c, bool is_of_leak)
{
	const struct cell_space space = cell_space(c);

	if (space.capacity_bytes == 0 || is_within(&space, space.usage_bytes + CHARGE_SESSION_BYTES,
						   is_of_leak ? TIER_LEAKED_SESSION : TIER_SESSION))
		return ERROR_OK;
	return ERROR_STORAGE_FULL;
}

enum error space_admit_part(const struct cell *c, size_t size_bytes)
{
	const struct cell_space space = cell_space(c);

	if (space.capacity_bytes == 0 || c->staged_bytes + size_bytes <= STAGED_FREE_BYTES ||
	    space.usage_bytes + size_bytes <= space.capacity_bytes)
		return ERROR_OK;
	return ERROR_STORAGE_FULL;
}

/* ---- around an entry ----------------------------------------------------------------------- */

static bool changes_limits(const struct entry *e)
{
	return e->kind == ENTRY_CAPACITY || e->kind == ENTRY_HISTORY_LIMITS;
}

void space_entry_begin(struct cell *c, const struct entry *e)
{
	struct space *s = c->space;

	for (uint32_t i = 0; i < s->demand.quota_count; i++)
		s->of_quota[s->affected[i]] = (struct quota_demand){0};
	s->demand = (struct demand){0};
	s->refusing_directory = 0;
	s->uses_reserve = false;
	s->former_persistent_bytes = s->persistent_bytes;
	if (changes_limits(e))
		s->former = cell_space(c);
}

/* A session regains its allowance by deleting, or when it finds room within the limits again. */
static void allowance_update(struct cell *c, struct session_entry *s, int64_t growth_bytes)
{
	const struct demand *d = &c->space->demand;
	int64_t borrowed = s->session.borrowed_bytes + growth_bytes;

	if (borrowed < 0 || (growth_bytes > 0 && !c->space->uses_reserve))
		borrowed = 0;
	else if ((d->queue_part != QUEUE_NONE || d->is_container) && growth_bytes > 0)
		return;
	if (borrowed == s->session.borrowed_bytes)
		return;
	s->session.borrowed_bytes = (uint32_t)borrowed;
	session_touch(c, s);
}

void space_entry_end(struct cell *c, const struct entry *e)
{
	struct space *s = c->space;
	const int64_t growth_bytes = s->persistent_bytes - s->former_persistent_bytes;
	struct session_entry *session = growth_bytes != 0 ? session_find(c, e->session) : NULL;

	if (session != NULL)
		allowance_update(c, session, growth_bytes);
	if (changes_limits(e))
		reserve_rebase(c, &s->former);
	reserve_follow(c);
	quotas_tend(c);
}
