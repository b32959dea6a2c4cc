/*
 * cell: random entries. Two cells that apply the same entries stay the same, every invariant
 * holds after each, tokens grow, rows that changed are told, and a cell that is stored and loaded
 * goes on as if nothing had happened.
 */
#include "base/rng.h"
#include "cell/claims/claims.h"
#include "cell_fixture.h"

#define SEEDS 200
#define ENTRIES 2000
#define KEYS (ENTRIES * 8)
#define HANDLES 3

static const char *const paths[] = {"/",      "/a",   "/b",       "/c", "/a/x", "/a/y",
				    "/a/x/p", "/b/x", "/a/x/p/q", "/z", "/z/a"};
#define PATHS (sizeof(paths) / sizeof(paths[0]))

struct run {
	struct rng rng;
	struct cell *cells[2];
	uint64_t newest_token[PATHS]; /* of each path, over all its instances */
	uint64_t stored[ROW_PAGE + 1]
		       [KEYS]; /* [row kind][key]: fingerprint of the row as stored; 0: none */
	struct multi_op ops[6];
	struct znode_op znode_ops[6];
	uint64_t znode_tokens; /* of the locks of znodes that were granted */
	struct session_mark marks[3];
	uint64_t next_number;
	uint64_t open_locks, reaping_closes;
	enum error seen[64]; /* which errors came at all */
	uint64_t pruned[3], absent[2];
	uint64_t counts[ENTRY_KIND_END];
};

static uint64_t below(struct run *r, uint64_t bound)
{
	return rng_below(&r->rng, bound);
}

static bool sometimes(struct run *r, uint32_t percent)
{
	return rng_chance(&r->rng, percent * 10000);
}

/* ---- entries ------------------------------------------------------------------------------- */

/* Mostly one that lives. */
static struct session_id any_session(struct run *r)
{
	const struct session *s = NULL;
	struct session_id at = {0};
	uint64_t skip = below(r, 6);

	if (cell_claim_count(r->cells[0]) > 0 && sometimes(r, 2))
		return cell_claim_earliest(r->cells[0])->id;
	if (sometimes(r, 3))
		return (struct session_id){below(r, cell_meta(r->cells[0])->revision.n + 2)};
	for (uint64_t i = 0; i <= skip; i++) {
		const struct session *next = cell_session_after(r->cells[0], at);

		if (next == NULL)
			break;
		s = next;
		at = s->id;
	}
	return at;
}

static struct bytes any_path(struct run *r)
{
	return bytes_of_text(paths[below(r, PATHS)]);
}

static uint64_t any_instance(struct run *r)
{
	const struct node *n = cell_node_at(r->cells[0], any_path(r));

	if (n == NULL || sometimes(r, 2))
		return below(r, cell_meta(r->cells[0])->revision.n + 2);
	return n->instance;
}

static struct handle_id any_handle(struct run *r)
{
	return (struct handle_id){1 + below(r, HANDLES)};
}

static enum lock_mode any_mode(struct run *r)
{
	return sometimes(r, 50) ? LOCK_SHARED : LOCK_EXCLUSIVE;
}

static struct bytes any_contents(struct run *r)
{
	static const char text[] = "some contents of some length";

	return (struct bytes){(const uint8_t *)text, below(r, sizeof(text))};
}

static struct grant any_grant(struct run *r, uint64_t instance)
{
	const struct node *n = cell_node(r->cells[0], instance);

	if (n == NULL || n->lock == NULL || n->lock->holder_count == 0)
		return (struct grant){{below(r, 100)}, 0};
	return lock_holder_at(n->lock, below(r, n->lock->holder_count))->grant;
}

static void fill_multi(struct run *r, struct entry *e)
{
	e->multi.count = (uint32_t)(1 + below(r, 6));
	e->multi.ops = r->ops;
	for (uint32_t i = 0; i < e->multi.count; i++)
		r->ops[i] = (struct multi_op){
			.kind = (enum multi_kind)(
				MULTI_CREATE - (i == 0 && sometimes(r, 30) ? 1 + below(r, 5) : 0) +
				(i > 0 ? below(r, 5) : 0)),
			.path = any_path(r),
			.number = sometimes(r, 10) ? below(r, 50) : 0,
			.handle = any_handle(r),
			.mode = any_mode(r),
			.node_kind = sometimes(r, 50) ? NODE_FILE : NODE_DIRECTORY,
		};
	for (uint32_t i = 0; i < e->multi.count; i++) {
		r->ops[i].numbered = r->ops[i].kind == MULTI_CREATE && sometimes(r, 3);
		r->ops[i].ephemeral = r->ops[i].kind == MULTI_CREATE && sometimes(r, 30);
	}
}

static void fill_lock_entry(struct run *r, struct entry *e)
{
	uint64_t instance = any_instance(r);
	const struct node *n = cell_node(r->cells[0], instance);

	switch (e->kind) {
	case ENTRY_ACQUIRE:
		e->acquire.instance = instance;
		e->acquire.handle = any_handle(r);
		e->acquire.mode = any_mode(r);
		e->acquire.try_only = sometimes(r, 20);
		e->acquire.refuse_deadlock = sometimes(r, 50);
		e->acquire.probe = sometimes(r, 10);
		e->acquire.owner = (struct bytes){(const uint8_t *)"abc", below(r, 4)};
		e->acquire.lock_delay_ns = sometimes(r, 70) ? NS_PER_S * (int64_t)below(r, 70) : 0;
		break;
	case ENTRY_RELEASE:
		e->release.instance = instance;
		e->release.handle = any_handle(r);
		break;
	case ENTRY_CANCEL:
		e->cancel.instance = instance;
		e->cancel.handle = any_handle(r);
		e->cancel.expired = sometimes(r, 50);
		break;
	case ENTRY_LOCK_DELAY_END:
		e->lock_delay_end.instance = instance;
		if (n != NULL && n->lock != NULL)
			e->lock_delay_end.began = n->lock->delay_began;
		break;
	case ENTRY_REVOKE:
		e->revoke.instance = instance;
		e->revoke.grant = any_grant(r, instance);
		e->revoke.reason = any_contents(r);
		break;
	default:
		break;
	}
}

/* Lets the entry acquire too. Mostly the master has seen the node that is at the path. */
static void fill_open_lock(struct run *r, struct entry *e)
{
	const struct node *n = cell_node_at(r->cells[0], e->node_create.path);
	struct entry lock = {.kind = ENTRY_ACQUIRE};

	fill_lock_entry(r, &lock);
	if (n != NULL && sometimes(r, 70))
		lock.acquire.instance = n->instance;
	if (sometimes(r, 97))
		lock.acquire.handle = e->node_create.handle;
	e->node_create.acquires = true;
	e->node_create.acquire = lock.acquire;
	e->node_create.must_exist = sometimes(r, 20);
}

/* Lets the close delete its node. It often is that of a handle which keeps the node. */
static void fill_reaping_close(struct run *r, struct entry *e)
{
	const struct node *n = cell_node(r->cells[0], e->keep.instance);

	e->keep.reaps = true;
	if (n == NULL || n->keeper_count == 0 || sometimes(r, 30))
		return;
	e->session = n->keepers[0].session;
	e->keep.handle = n->keepers[0].handle;
	e->number = e->lowest_unanswered = 0;
}

static void fill_node_entry(struct run *r, struct entry *e)
{
	const struct node *n;

	switch (e->kind) {
	case ENTRY_NODE_CREATE:
		e->node_create.path = any_path(r);
		e->node_create.kind = sometimes(r, 40) ? NODE_FILE : NODE_DIRECTORY;
		e->node_create.ephemeral = sometimes(r, 40);
		e->node_create.exclusive = sometimes(r, 20);
		e->node_create.handle = any_handle(r);
		if (e->node_create.kind == NODE_FILE)
			e->node_create.contents = any_contents(r);
		if (sometimes(r, 20))
			e->node_create.acl[below(r, CELL_ACL_NAMES)] = any_path(r);
		break;
	case ENTRY_NODE_DELETE:
		e->node_delete.instance = any_instance(r);
		break;
	case ENTRY_NODE_WRITE:
		e->node_write.instance = any_instance(r);
		e->node_write.expected_generation = sometimes(r, 10) ? below(r, 100) : 0;
		e->node_write.contents = any_contents(r);
		break;
	case ENTRY_NODE_SET_ACL:
		e->node_set_acl.instance = any_instance(r);
		e->node_set_acl.acl[below(r, CELL_ACL_NAMES)] = any_path(r);
		break;
	case ENTRY_NODE_REAP:
		/* Few nodes are ripe for it: found by chance alone, it would hardly be tried. */
		n = cell_reapable_after(r->cells[0], 0);
		n = n != NULL ? n : cell_empty_container_after(r->cells[0], 0);
		e->keep.instance = n != NULL && sometimes(r, 80) ? n->instance : any_instance(r);
		break;
	default:
		e->keep.instance = any_instance(r);
		e->keep.handle = any_handle(r);
		break;
	}
}

static const uint8_t some_names[CELL_CACHED_NAMES_BYTES] = {1, 2, 3};

static void fill_session_entry(struct run *r, struct entry *e)
{
	switch (e->kind) {
	case ENTRY_SESSION_CREATE:
		e->session_create.principal = any_path(r);
		e->session_create.within = any_session(r);
		e->session_create.nonce = e->session_create.principal.size % 3;
		e->session_create.lease_ns = (int64_t)below(r, 70) * NS_PER_S;
		break;
	case ENTRY_SESSION_END:
		e->session_end.reason = (enum session_end_reason)(1 + below(r, SESSION_END_LAST));
		break;
	case ENTRY_SESSION_MARK:
	case ENTRY_SESSION_UNMARK:
		e->session_mark.count = (uint32_t)below(r, 4);
		e->session_mark.marks = r->marks;
		for (int i = 0; i < 3; i++)
			r->marks[i] = (struct session_mark){any_session(r), (int64_t)below(r, 99)};
		break;
	case ENTRY_LEASE_RAISE:
		e->lease_raise.lease_ns = (int64_t)below(r, 70) * NS_PER_S;
		break;
	case ENTRY_CACHE_TERMS:
		e->cache_terms.lease_ns = (int64_t)below(r, 70) * NS_PER_S;
		e->cache_terms.names = (struct bytes){some_names,
						      below(r, 3) * sizeof(some_names) / 2};
		break;
	case ENTRY_HISTORY_LIMITS:
		e->history_limits.has_holds = sometimes(r, 80);
		e->history_limits.limits = (struct history_limits){(uint32_t)below(r, 8),
								   (int64_t)below(r, 100000),
								   below(r, 1 << 20)};
		break;
	case ENTRY_CAPACITY:
		e->capacity.bytes = below(r, 5) * CELL_CAPACITY_MIN_BYTES / 2;
		e->capacity.is_override = sometimes(r, 50);
		break;
	case ENTRY_QUOTA:
		e->quota.path = bytes_of_text(paths[below(r, PATHS)]);
		e->quota.has_bytes = sometimes(r, 80);
		e->quota.has_nodes = sometimes(r, 80);
		if (sometimes(r, 50))
			e->quota.limit = (struct space_use){below(r, 4000), below(r, 4)};
		break;
	case ENTRY_DIGEST:
		e->digest.revision = cell_meta(r->cells[0])->revision;
		e->digest.digest = cell_digest(r->cells[0]);
		break;
	default:
		break;
	}
}

/* Half of these entries name the node of an existing claim. Some clock readings are late. */
static void fill_claim_entry(struct run *r, struct entry *e)
{
	const struct session *s = cell_claim_earliest(r->cells[0]);
	const struct node *n = s != NULL ? cell_node(r->cells[0], s->claim->instance) : NULL;
	struct claim_change *change = &e->claim;

	if (sometimes(r, 97))
		e->session.n = 0;
	change->clock_ms = cell_meta(r->cells[0])->claim_clock_ms + (int64_t)below(r, 4000) - 500;
	change->path = any_path(r);
	for (size_t i = 0; n != NULL && i < PATHS; i++) {
		if (bytes_equal(n->path, bytes_of_text(paths[i])) && sometimes(r, 50))
			change->path = bytes_of_text(paths[i]);
	}
	n = cell_node_at(r->cells[0], change->path);
	change->instance = n != NULL && sometimes(r, 80) ? n->instance : 0;
	change->principal = bytes_of_text(sometimes(r, 90) ? "alice" : "");
	change->id = bytes_of_text(sometimes(r, 70) ? "a" : "b");
	change->life_ms = (int64_t)below(r, 20000);
	change->mode = any_mode(r);
	change->owner = change->host = any_contents(r);
	change->try_only = sometimes(r, 20);
	change->creates = sometimes(r, 80);
	change->ephemeral = change->reaps = sometimes(r, 70);
	change->expire_count = (uint32_t)below(r, 5);
	if (e->kind != ENTRY_CLAIM_CLOCK || sometimes(r, 50))
		return;
	change->absent = r->absent;
	r->absent[change->absent_count++] = s != NULL ? s->id.n : 0;
	r->absent[change->absent_count++] = any_session(r).n;
}

/* ---- the entries of gateways --------------------------------------------------------------- */

static struct bytes any_rights(struct run *r)
{
	static const char *const rights[] = {"\x1f\x04ip:1", "\x0d\x0cworld:anyone",
					     "\x1f\x06super:"};

	return sometimes(r, 70) ? BYTES_NONE : bytes_of_text(rights[below(r, 3)]);
}

static struct znode_op any_znode_op(struct run *r, bool is_alone)
{
	static const char *const znodes[] = {"/", "/a", "/a", "/b", "/a/x", "/a/", "/a/x/p", "//"};
	struct znode_op op = {
		.kind = sometimes(r, 40) ? ZNODE_CREATE : (enum znode_op_kind)(1 + below(r, 7)),
		.path = bytes_of_text(znodes[below(r, 8)]),
		.version = sometimes(r, 90) ? ZNODE_ANY_VERSION : (uint32_t)below(r, 2),
		.contents = any_contents(r),
		.rights = any_rights(r),
		.mode = (uint32_t)below(r, 3),
		.is_null = sometimes(r, 20),
		.counters.children_made = (uint32_t)below(r, 3) * 0x7fffffffu,
	};

	if (!is_alone && (op.kind == ZNODE_SET_RIGHTS || op.kind == ZNODE_END_GUEST))
		op.kind = ZNODE_WRITE;
	op.numbered = op.path.data[op.path.size - 1] == '/' && sometimes(r, 90);
	op.ephemeral = sometimes(r, op.numbered ? 95 : 20);
	op.container = !op.ephemeral && sometimes(r, 50);
	return op;
}

/* Mostly a guest, if there is one. */
static const struct session *any_guest(struct run *r)
{
	const struct session *s = NULL, *found = NULL;

	while ((s = cell_session_after(r->cells[0], s != NULL ? s->id : (struct session_id){0})) !=
	       NULL) {
		if (s->guest != NULL && (found == NULL || sometimes(r, 40)))
			found = s;
	}
	return found;
}

static void fill_gateway_entry(struct run *r, struct entry *e)
{
	const struct node *root = cell_node_at(r->cells[0], bytes_of_text("/z"));
	const struct session *s = any_guest(r);

	if (root == NULL) {
		*e = (struct entry){.kind = ENTRY_NODE_CREATE,
				    .node_create = {.path = bytes_of_text("/z"),
						    .kind = NODE_ZNODE}};
		return;
	}
	if (sometimes(r, 97)) {
		e->number = 0;
		e->session = s != NULL ? s->id : (struct session_id){0};
	}
	if (e->kind == ENTRY_VISIT) {
		e->session.n = sometimes(r, 70) ? 0 : e->session.n;
		e->visit.root = sometimes(r, 97) ? root->instance : any_instance(r);
		e->visit.password = bytes_of_text("sixteen bytes...");
		e->visit.lease_ns = (int64_t)below(r, 130) * NS_PER_S;
		return;
	}
	e->change.root = root->instance;
	e->change.visit = s != NULL ? s->guest->visit : 0;
	e->change.ordinal = s != NULL ? s->guest->ordinal + (sometimes(r, 95) ? 1 : below(r, 3))
				      : 1;
	e->change.identities = any_rights(r);
	e->change.count = sometimes(r, 70) ? 1 : (uint32_t)below(r, 7);
	e->change.ops = r->znode_ops;
	for (uint32_t i = 0; i < e->change.count; i++)
		r->znode_ops[i] = any_znode_op(r, e->change.count == 1);
}

/* How often each kind comes, in parts of their sum. */
static const uint32_t weights[ENTRY_KIND_END] = {
	[ENTRY_EPOCH] = 1,
	[ENTRY_SESSION_CREATE] = 6,
	[ENTRY_SESSION_END] = 4,
	[ENTRY_NODE_CREATE] = 16,
	[ENTRY_NODE_DELETE] = 5,
	[ENTRY_NODE_WRITE] = 5,
	[ENTRY_NODE_SET_ACL] = 2,
	[ENTRY_KEEP] = 4,
	[ENTRY_CLOSE] = 8,
	[ENTRY_NODE_REAP] = 10,
	[ENTRY_ACQUIRE] = 30,
	[ENTRY_RELEASE] = 18,
	[ENTRY_CANCEL] = 4,
	[ENTRY_LOCK_DELAY_END] = 8,
	[ENTRY_REVOKE] = 2,
	[ENTRY_MULTI] = 10,
	[ENTRY_SESSION_MARK] = 2,
	[ENTRY_SESSION_UNMARK] = 1,
	[ENTRY_SESSION_CACHES] = 1,
	[ENTRY_LEASE_RAISE] = 1,
	[ENTRY_DIGEST] = 2,
	[ENTRY_CACHE_TERMS] = 2,
	[ENTRY_HISTORY_LIMITS] = 1,
	[ENTRY_CONTINUE] = 2,
	[ENTRY_SESSION_CACHE_END] = 1,
	[ENTRY_VISIT] = 2,
	[ENTRY_CAPACITY] = 2,
	[ENTRY_PRUNE] = 1,
	[ENTRY_QUOTA] = 2,
	[ENTRY_CHANGE] = 25,
	[ENTRY_CLAIM] = 6,
	[ENTRY_EXTEND] = 3,
	[ENTRY_UNCLAIM] = 3,
	[ENTRY_CLAIM_CLOCK] = 3,
};

static enum entry_kind any_kind(struct run *r)
{
	uint64_t sum = 0, at;
	int kind = 0;

	for (int i = 0; i < ENTRY_KIND_END; i++)
		sum += weights[i];
	for (at = below(r, sum); at >= weights[kind]; kind++)
		at -= weights[kind];
	return (enum entry_kind)kind;
}

static struct entry any_entry(struct run *r)
{
	struct entry e = {.kind = any_kind(r)};
	const struct session *s;

	if (sometimes(r, 90)) {
		e.guard_epoch = cell_meta(r->cells[0])->epoch;
		e.session = any_session(r);
	}
	e.wall_unix_ms = (int64_t)below(r, 100000);
	if (cell_meta(r->cells[0])->format >= CELL_FORMAT_BATCHES)
		e.batch = (uint32_t)below(r, 3);
	s = cell_session(r->cells[0], e.session);
	if (s != NULL && sometimes(r, 60)) {
		/* Wide: a number that comes again is mostly another kind's, and refused. */
		e.number = s->lowest_unanswered + below(r, 48);
		e.lowest_unanswered = s->lowest_unanswered + below(r, 12);
	}
	if (entry_is_of_claims(&e)) {
		fill_claim_entry(r, &e);
		return e;
	}
	if (e.kind == ENTRY_PRUNE) {
		e.prune.instances = r->pruned;
		e.prune.unused_since = cell_meta(r->cells[0])->revision;
		while (e.prune.count < 3)
			r->pruned[e.prune.count++] = any_instance(r);
		return e;
	}
	if (e.kind == ENTRY_VISIT || e.kind == ENTRY_CHANGE) {
		fill_gateway_entry(r, &e);
		return e;
	}
	fill_node_entry(r, &e);
	if (cell_meta(r->cells[0])->format >= CELL_FORMAT_OPEN_LOCK && sometimes(r, 40)) {
		if (e.kind == ENTRY_NODE_CREATE)
			fill_open_lock(r, &e);
		else if (e.kind == ENTRY_CLOSE)
			fill_reaping_close(r, &e);
	}
	if (e.kind == ENTRY_MULTI)
		fill_multi(r, &e);
	if (e.kind >= ENTRY_ACQUIRE && e.kind <= ENTRY_REVOKE)
		fill_lock_entry(r, &e);
	if (e.kind >= ENTRY_SESSION_MARK || e.kind <= ENTRY_SESSION_END)
		fill_session_entry(r, &e);
	return e;
}

/* ---- what must hold ------------------------------------------------------------------------ */

static void saw_grant(struct run *r, uint64_t instance, uint64_t token, enum lock_mode mode)
{
	const struct node *n = cell_node(r->cells[0], instance);

	r->znode_tokens += n != NULL && n->znode != NULL;
	for (size_t i = 0; n != NULL && i < PATHS; i++) {
		if (!bytes_equal(n->path, bytes_of_text(paths[i])))
			continue;
		assert_true(mode == LOCK_EXCLUSIVE ? token > r->newest_token[i]
						   : token >= r->newest_token[i]);
		r->newest_token[i] = token;
	}
}

static void check_outcome(struct run *r, const struct entry *e, const struct outcome *o)
{
	const struct result *result = &o->result;
	bool is_direct_claim = e->kind == ENTRY_CLAIM &&
			       result->grant.revision.n == result->revision.n;

	r->seen[result->error] = result->error;
	r->counts[e->kind] += result->error == ERROR_OK;
	if (o->repeated)
		assert_int_equal(o->effect_count, 0);
	if (entry_is_of_claims(e) && cell_meta(r->cells[0])->format < CELL_FORMAT_CLAIMS)
		assert_int_not_equal(result->error, ERROR_OK);
	if (e->kind == ENTRY_ACQUIRE && !o->repeated && result->error == ERROR_OK) {
		assert_true((result->ticket.n == 0) == (result->grant.revision.n != 0));
		if (result->ticket.n == 0)
			saw_grant(r, e->acquire.instance, result->token.n, e->acquire.mode);
	}
	for (uint32_t i = 0; i < o->effect_count; i++) {
		const struct effect *f = &o->effects[i];

		assert_int_not_equal(f->kind, EFFECT_DIGEST_DIFFERS);
		if (f->kind != EFFECT_GRANTED)
			continue;
		assert_false(cell_session(r->cells[0], f->session)->ended);
		assert_non_null(cell_holder(r->cells[0], f->instance, f->session, f->handle));
		assert_int_equal(cell_check_grant(r->cells[0], f->instance, f->mode, f->grant,
						  f->token),
				 ERROR_OK);
		saw_grant(r, f->instance, f->token.n, f->mode);
		/* Behind unfinished work, one entry can both queue a claim and grant it. */
		is_direct_claim &= f->session.n != result->session.n;
	}
	if (is_direct_claim)
		saw_grant(r, result->instance, result->token.n, e->claim.mode);
}

/* Opening and locking is all or nothing, and a close leaves no unused ephemeral node. */
static void check_open_lock(struct run *r, const struct entry *e, const struct outcome *o,
			    bool was_keeper)
{
	const struct acquisition *a = entry_acquisition(e);
	const struct result *result = &o->result;
	const struct cell *c = r->cells[0];
	const struct node *n = cell_node(c, result->instance);

	if (o->repeated)
		return;
	if (e->kind == ENTRY_CLOSE && e->keep.reaps && was_keeper && result->error == ERROR_OK) {
		assert_true(n == NULL || cell_reapable_after(c, n->instance - 1) != n);
		r->reaping_closes += n == NULL;
	}
	if (e->kind != ENTRY_NODE_CREATE || a == NULL || n == NULL)
		return;
	if (result->error != ERROR_OK)
		assert_int_equal(cell_keeps(c, n->instance, e->session, a->handle), was_keeper);
	else if (result->created || (a->instance == n->instance && !was_keeper))
		assert_true(result_joins_lock(result));
	if (!result_joins_lock(result))
		return;
	r->open_locks++;
	assert_int_equal(cell_keeps(c, n->instance, e->session, a->handle), n->ephemeral);
	if (result->ticket.n != 0)
		return;
	assert_non_null(cell_holder(c, n->instance, e->session, a->handle));
	saw_grant(r, n->instance, result->token.n, a->mode);
}

static bool is_of_keeper(const struct cell *c, const struct entry *e)
{
	const struct node *n;

	if (e->kind == ENTRY_CLOSE)
		return cell_keeps(c, e->keep.instance, e->session, e->keep.handle);
	n = e->kind == ENTRY_NODE_CREATE ? cell_node_at(c, e->node_create.path) : NULL;
	return n != NULL && cell_keeps(c, n->instance, e->session, e->node_create.handle);
}

static void check_same(const struct outcome *a, const struct outcome *b)
{
	assert_true(results_equal(&a->result, &b->result));
	assert_int_equal(a->repeated, b->repeated);
	assert_int_equal(a->effect_count, b->effect_count);
	for (uint32_t i = 0; i < a->effect_count; i++) {
		struct effect x = a->effects[i], y = b->effects[i];

		assert_true(bytes_equal(x.path, y.path));
		assert_true(bytes_equal(x.rights, y.rights));
		x.path = y.path = x.rights = y.rights = BYTES_NONE;
		/* Effects are zeroed as a whole, so that their padding is equal too. */
		assert_memory_equal(&x, &y, sizeof(x));
	}
}

/* ---- rows ---------------------------------------------------------------------------------- */

static uint64_t mix(uint64_t h, uint64_t value)
{
	uint64_t both[2] = {h, value};

	return bytes_hash((struct bytes){(const uint8_t *)both, sizeof(both)});
}

static uint64_t fingerprint(const struct row *row)
{
	uint64_t h = row->kind;

	if (row->kind == ROW_META) {
		h = mix(h, row->meta->revision.n);
	} else if (row->kind == ROW_NODE) {
		h = mix(mix(h, row->node->contents_generation), row->node->acl_generation);
		h = mix(h, row->node->deleted);
		if (row->node->znode != NULL)
			h = mix(mix(h, row->node->znode->children_generation),
				(uint64_t)row->node->znode->children_made << 32 |
					row->node->znode->rights_writes);
		for (uint32_t i = 0; i < row->node->keeper_count; i++)
			h = mix(mix(h, row->node->keepers[i].session.n),
				row->node->keepers[i].handle.n);
	} else if (row->kind == ROW_LOCK) {
		h = mix(mix(h, row->lock->generation), (uint64_t)row->lock->delay_ns);
		for (uint32_t i = 0; i < row->lock->holder_count; i++)
			h = mix(mix(h, row->lock->holders[i].grant.revision.n), i);
		for (uint32_t i = 0; i < row->lock->waiter_count; i++)
			h = mix(h, row->lock->waiters[i].ticket.n * 2 +
					   row->lock->waiters[i].is_absent);
	} else if (row->kind == ROW_PAGE) {
		h = mix(h, bytes_hash(row->page->holds));
	} else {
		h = mix(mix(h, row->session->lowest_unanswered),
			(uint64_t)row->session->mark_left_ns + row->session->caches);
		h = mix(h, row->session->end_reason);
		if (row->session->claim != NULL)
			h = mix(mix(h, (uint64_t)row->session->claim->deadline_ms),
				row->session->claim->collected);
		if (row->session->guest != NULL)
			h = mix(mix(h, row->session->guest->visit), row->session->guest->ordinal);
		for (uint32_t i = 0; i < row->session->result_count; i++)
			h = mix(h, row->session->results[i].number);
	}
	return h;
}

/* Writes the rows that changed; then what is stored must be the cell, no more and no less. */
static void store_and_compare(struct run *r)
{
	struct row row = {0}, before = {0};
	uint64_t rows = 0, stored = 0;

	while (cell_dirty_next(r->cells[0], &row)) {
		assert_true(row.kind > before.kind ||
			    (row.kind == before.kind && row.key > before.key));
		before = row;
		assert_true(row.key < KEYS);
		r->stored[row.kind][row.key] = row.deleted ? 0 : fingerprint(&row);
	}
	assert_int_equal(cell_dirty_bytes(r->cells[0]), 0);
	row = (struct row){0};
	while (cell_row_after(r->cells[0], &row, &row)) {
		assert_int_equal(r->stored[row.kind][row.key], fingerprint(&row));
		rows++;
	}
	for (int kind = ROW_META; kind <= ROW_PAGE; kind++)
		for (uint64_t key = 0; key < KEYS; key++)
			stored += r->stored[kind][key] != 0;
	assert_int_equal(rows, stored);
}

static void store_and_load(struct run *r)
{
	struct cell *copy = reload(r->cells[0]);

	assert_true(digests_equal(cell_digest(copy), cell_digest(r->cells[0])));
	assert_int_equal(cell_node_count(copy), cell_node_count(r->cells[0]));
	assert_int_equal(cell_session_count(copy), cell_session_count(r->cells[0]));
	cell_free(r->cells[1]);
	r->cells[1] = copy;
}

static void step(struct run *r)
{
	struct entry e = any_entry(r);
	const bool was_keeper = is_of_keeper(r->cells[0], &e);
	struct outcome outcomes[2];

	cell_apply(r->cells[0], &e, &outcomes[0]);
	cell_apply(r->cells[1], &e, &outcomes[1]);
	assert_true(digests_equal(cell_digest(r->cells[0]), cell_digest(r->cells[1])));
	check_same(&outcomes[0], &outcomes[1]);
	check_outcome(r, &e, &outcomes[0]);
	check_open_lock(r, &e, &outcomes[0], was_keeper);
	assert_sound(r->cells[0]);
}

static void random_entries_keep_two_cells_alike(void **state)
{
	struct run *r = mem_zalloc(sizeof(*r));
	enum error seen[64] = {0};
	uint64_t counts[ENTRY_KIND_END] = {0}, znode_tokens = 0, open_locks = 0, reaping_closes = 0;

	(void)state;
	for (uint64_t seed = 1; seed <= SEEDS; seed++) {
		memset(r, 0, sizeof(*r));
		rng_init(&r->rng, seed);
		r->cells[0] = new_cell();
		r->cells[1] = new_cell();
		for (int i = 0; i < 2; i++)
			cell_raise_format(r->cells[i], seed % 4 == 0 ? 0 : CELL_FORMAT);
		for (int i = 1; i <= ENTRIES; i++) {
			step(r);
			if (i % 250 == 0 || (cell_has_unfinished(r->cells[0]) && sometimes(r, 5)))
				store_and_load(r);
			if (sometimes(r, 1))
				store_and_compare(r);
		}
		assert_sound(r->cells[1]);
		cell_free(r->cells[0]);
		cell_free(r->cells[1]);
		for (int i = 0; i < 64; i++)
			seen[i] = r->seen[i] != ERROR_OK ? r->seen[i] : seen[i];
		for (int i = 0; i < ENTRY_KIND_END; i++)
			counts[i] += r->counts[i];
		znode_tokens += r->znode_tokens;
		open_locks += r->open_locks;
		reaping_closes += r->reaping_closes;
	}
	/* The generator reaches what it should: each kind succeeds, these refusals come. */
	for (int i = ENTRY_EPOCH; i < ENTRY_KIND_END; i++)
		if (counts[i] < 100)
			fail_msg("kind %d succeeded only %llu times", i,
				 (unsigned long long)counts[i]);
	assert_in_range(znode_tokens, 20, UINT64_MAX);
	assert_in_range(open_locks, 100, UINT64_MAX);
	assert_in_range(reaping_closes, 20, UINT64_MAX);
	static const enum error wanted[] = {
		ERROR_NOT_FOUND,     ERROR_EXISTS,
		ERROR_NOT_EMPTY,     ERROR_NOT_DIRECTORY,
		ERROR_IS_DIRECTORY,  ERROR_GENERATION_MISMATCH,
		ERROR_HANDLE_STALE,  ERROR_LOCK_HELD,
		ERROR_BUSY,          ERROR_ALREADY_HELD,
		ERROR_NOT_HELD,      ERROR_SESSION_EXPIRED,
		ERROR_EPOCH_CHANGED, ERROR_MALFORMED,
		ERROR_GUARD_FAILED,  ERROR_REQUEST_OUT_OF_WINDOW,
		ERROR_WRONG_KIND,    ERROR_DEADLOCK,
		ERROR_STORAGE_FULL,  ERROR_OUTCOME_UNKNOWN,
		ERROR_UNAVAILABLE,   ERROR_PERMISSION_DENIED,
		ERROR_INVALID_PATH,
	};
	for (size_t i = 0; i < sizeof(wanted) / sizeof(wanted[0]); i++)
		if (seen[wanted[i]] != wanted[i])
			fail_msg("%s never came", error_name(wanted[i]));
	free(r);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(random_entries_keep_two_cells_alike),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
