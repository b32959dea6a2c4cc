/* Applies the entries about claims. A refusal neither creates, renews nor ends a claim. */
#include "cell/claims/claims_internal.h"
#include "cell/locks.h"
#include "cell/nodes.h"
#include "cell/space/space.h"

#include "base/check.h"

/* A realm may have this many claims for each that stays available to the other realms. */
#define REALM_CLAIMS_PER_FREE 9

const struct session *claim_named(const struct cell *c, const struct node *n,
				  const struct claim_change *change)
{
	if (n == NULL)
		return NULL;
	return cell_claim(c, n->instance, change->principal, change->realm, change->id);
}

static const struct lock_user *user_of(const struct cell *c, const struct session *s)
{
	return lock_user_find(c, s->id, s->claim->instance, CLAIM_HANDLE);
}

/* Sets the deadline of a holder or a waiter, and describes the claim in the result. */
static void renew(struct cell *c, const struct lock_user *user, const struct claim_change *change,
		  struct result *r)
{
	struct session_entry *s = session_find(c, user->session);
	struct cell_claim *claim = s->session.claim;
	const struct lock *l = user->node->node.lock;
	const int64_t life_ms = user->holds ? change->life_ms : CLAIM_WAIT_MS;
	const int64_t deadline_ms = change->clock_ms + life_ms;
	const bool collects = user->holds && !claim->collected;

	if (collects || deadline_ms > claim->deadline_ms)
		claim_set_deadline(c, s, deadline_ms);
	claim->collected = user->holds;
	session_touch(c, s);
	r->instance = user->instance;
	r->session = user->session;
	r->generation = (uint64_t)claim->deadline_ms;
	r->created = collects;
	r->ticket = user->ticket;
	if (user->holds)
		result_set_grant(r, l, lock_holder_at(l, lock_holder_position(l, user->grant)));
}

/* ---- claiming and extending ---------------------------------------------------------------- */

static enum error claim_again(struct cell *c, const struct lock_user *user,
			      const struct claim_change *change, struct result *r)
{
	const struct lock *l = user->node->node.lock;
	const uint32_t at = user->holds ? 0 : lock_waiter_position(l, user->ticket);

	if (change->mode != (user->holds ? l->mode : lock_waiter_at(l, at)->mode))
		return ERROR_ALREADY_HELD;
	if (!user->holds && lock_waiter_at(l, at)->is_absent) {
		lock_set_absent(c, user->node, at, false);
		lock_settle(c, user->node);
	}
	if (change->try_only && !user->holds) {
		r->session = user->session;
		return ERROR_BUSY;
	}
	renew(c, user, change, r);
	return ERROR_OK;
}

/* Returns whether the rights that the master has checked cover this existing node. */
static bool was_checked(const struct cell *c, const struct node *n,
			const struct claim_change *change)
{
	if (n->instance == change->instance)
		return true;
	if (!change->creates || n->kind != NODE_FILE)
		return false;
	for (int i = 0; i < CELL_ACL_NAMES; i++) {
		if (!bytes_equal(n->acl[i], cell_node(c, n->parent)->acl[i]))
			return false;
	}
	return true;
}

static enum error check_existing_node(const struct cell *c, const struct node *n,
				      const struct claim_change *change)
{
	if (n->znode != NULL)
		return ERROR_WRONG_KIND;
	if (!was_checked(c, n, change))
		return ERROR_HANDLE_STALE;
	if (!lock_must_wait(c, n, change->mode))
		return ERROR_OK;
	if (change->try_only)
		return ERROR_BUSY;
	return n->lock == NULL || n->lock->waiter_count < CELL_WAITERS_MAX
		       ? ERROR_OK
		       : ERROR_RESOURCE_EXHAUSTED;
}

/* Finds the parent of a missing node, and adds the node to the entry's demand for space. */
static enum error plan_node(struct cell *c, const struct claim_change *change,
			    struct node_entry **ret_parent)
{
	struct growth growth = {.path = change->path, .nodes = 1, .ephemeral = change->ephemeral};
	struct node_entry *parent;
	enum error error;

	if (path_check(change->path) != ERROR_OK)
		return ERROR_INVALID_PATH;
	if (!change->creates)
		return ERROR_HANDLE_STALE;
	error = node_parent_of(c, change->path, &parent);
	if (error != ERROR_OK)
		return error;
	if (parent->node.znode != NULL)
		return ERROR_WRONG_KIND;
	if (change->try_only && cell_restore_wait_bars(c, NULL))
		return ERROR_BUSY;
	growth.siblings = parent->node.child_count;
	growth.bytes = CHARGE_NODE_BYTES + (int64_t)change->path.size +
		       space_acl_charge(parent->node.acl);
	space_demand(c, &growth);
	*ret_parent = parent;
	return ERROR_OK;
}

/* The bearers of an HTTP gateway are realms of one principal, and must not lock each other out. */
static bool has_room(const struct cell *c, const struct claim_change *change, int64_t of_principal)
{
	int64_t room = CLAIMS_MAX - (int64_t)c->claim_count;

	if (change->principal_max != 0 && change->principal_max - of_principal < room)
		room = change->principal_max - of_principal;
	if (change->realm.size == 0)
		return room > 0;
	return claim_count_in(c, change->principal, change->realm) < REALM_CLAIMS_PER_FREE * room;
}

static enum error admit(struct cell *c, const struct entry *e, const struct session *model)
{
	const uint32_t count = cell_claim_count_of(c, model->principal);

	if (!has_room(c, &e->claim, count))
		return ERROR_RESOURCE_EXHAUSTED;
	c->space->demand.principal_claims = count;
	return space_admit(c, e, claim_charge(model) + CHARGE_LOCK_USER_BYTES);
}

/* `n` is NULL if the node is missing. */
static enum error claim_create(struct cell *c, const struct entry *e, struct node_entry *n,
			       struct result *r)
{
	const struct claim_change *change = &e->claim;
	const struct node_plan plan = {
		.path = change->path,
		.kind = NODE_FILE,
		.ephemeral = change->ephemeral,
	};
	struct cell_claim claim = {.realm = change->realm, .id = change->id};
	const struct session model = {
		.id = {c->meta.revision.n},
		.principal = change->principal,
		.host = change->host,
		.command = change->command,
		.pid = change->pid,
		.created_unix_ms = c->meta.wall_unix_ms,
		.claim = &claim,
	};
	struct lock_request request = {
		.handle = CLAIM_HANDLE,
		.mode = change->mode,
		.owner = change->owner,
	};
	struct node_entry *parent = NULL;
	enum error error = n != NULL ? check_existing_node(c, &n->node, change)
				     : plan_node(c, change, &parent);

	if (error == ERROR_OK)
		error = admit(c, e, &model);
	if (error != ERROR_OK)
		return error;
	if (n == NULL) {
		n = node_make(c, parent, &plan);
		node_effect(c, EFFECT_NODE_CREATED, n);
	}
	claim.instance = n->node.instance;
	request.session = claim_add(c, &model);
	(void)lock_ensure(c, n);
	if (lock_must_wait(c, &n->node, change->mode))
		lock_enqueue(c, n, &request);
	else
		(void)lock_grant(c, n, &request);
	lock_settle(c, n);
	renew(c, user_of(c, &model), change, r);
	return ERROR_OK;
}

static enum error apply_claim(struct cell *c, const struct entry *e, struct result *r)
{
	const struct claim_change *change = &e->claim;
	struct node_entry *n = node_at(c, change->path);
	const struct session *s = n != NULL ? claim_named(c, &n->node, change) : NULL;

	r->instance = n != NULL ? n->node.instance : 0;
	return s != NULL ? claim_again(c, user_of(c, s), change, r) : claim_create(c, e, n, r);
}

static enum error apply_extend(struct cell *c, const struct claim_change *change, struct result *r)
{
	const struct session *s = claim_named(c, cell_node_at(c, change->path), change);
	const struct lock_user *user = s != NULL ? user_of(c, s) : NULL;

	if (s != NULL && !s->claim->collected)
		r->session = s->id;
	if (user == NULL || !user->holds)
		return ERROR_LOCK_LOST;
	if (change->token.n != 0 && change->token.n != user->node->node.lock->period.n)
		return ERROR_LOCK_LOST;
	renew(c, user, change, r);
	return ERROR_OK;
}

/* ---- ending -------------------------------------------------------------------------------- */

/* Ends the hold or the wait, which frees `s`. The caller must settle the returned node's lock. */
static struct node_entry *drop(struct cell *c, const struct session *s, enum hold_end end,
			       enum error why)
{
	const struct lock_user *user = user_of(c, s);
	struct node_entry *n = user->node;
	const struct lock *l = n->node.lock;
	struct pending_drops gaps = {0};

	if (user->holds) {
		const uint32_t at = lock_holder_position(l, user->grant);

		history_note(c, n, at, end);
		lock_drop_holder_later(c, n, at, false, why, &gaps);
	} else {
		lock_drop_waiter_later(c, n, lock_waiter_position(l, user->ticket),
				       why == ERROR_OK ? ERROR_CANCELLED : why, &gaps);
	}
	lock_finish_drops(c, lock_of(n), &gaps);
	return n;
}

void claim_end_by_operator(struct cell *c, const struct session *s)
{
	lock_settle(c, drop(c, s, HOLD_SESSION_ENDED, ERROR_SESSION_EXPIRED));
}

static void apply_unclaim(struct cell *c, const struct claim_change *change, struct result *r)
{
	const struct session *s = claim_named(c, cell_node_at(c, change->path), change);
	struct node_entry *n;

	if (s == NULL)
		return;
	r->instance = s->claim->instance;
	r->session = s->id;
	n = drop(c, s, HOLD_RELEASED, ERROR_OK);
	if (change->reaps && n->node.kind == NODE_FILE && node_is_reapable(&n->node)) {
		node_unlink(c, node_parent(c, n), n);
		node_finish_delete(c, n);
	} else {
		lock_settle(c, n);
	}
}

/* The locks are settled last, so that no claim is granted a lock by the entry that ends it. */
static void expire(struct cell *c, const struct claim_change *change, struct result *r)
{
	struct node_entry *nodes[CELL_BATCH_MAX];
	uint32_t count = 0;

	while (count < change->expire_count && count < CELL_BATCH_MAX && c->steps_left > 0) {
		const struct session *s = cell_claim_earliest(c);

		/* An extension may have been applied since the master counted. */
		if (s == NULL || s->claim->deadline_ms > change->clock_ms)
			break;
		if (!s->claim->collected && user_of(c, s)->holds)
			r->instance = s->claim->instance;
		nodes[count++] = drop(c, s, HOLD_TIMED_OUT, ERROR_DEADLINE_EXCEEDED);
		c->steps_left -= CLAIM_END_STEPS;
	}
	for (uint32_t i = 0; i < count; i++)
		lock_settle(c, nodes[i]);
	r->generation = count;
}

/* ---- passing over -------------------------------------------------------------------------- */

static void mark_absent(struct cell *c, const struct session *s)
{
	struct lock_user *user = lock_user_find(c, s->id, s->claim->instance, CLAIM_HANDLE);
	struct node_entry *n = user->node;
	const struct lock *l = n->node.lock;

	if (!user->holds) {
		lock_set_absent(c, n, lock_waiter_position(l, user->ticket), true);
	} else if (l->waiter_count == CELL_WAITERS_MAX) {
		(void)drop(c, s, HOLD_TIMED_OUT, ERROR_DEADLINE_EXCEEDED);
	} else {
		c->steps_left -= moving_steps(l->holder_count + l->waiter_count);
		history_note(c, n, lock_holder_position(l, user->grant), HOLD_TIMED_OUT);
		lock_recall_grant(c, user);
	}
}

/* The locks are settled last, so that no claim in the list is granted a lock. */
static void pass_over(struct cell *c, const struct claim_change *change, struct result *r)
{
	struct node_entry *nodes[CLAIM_ABSENT_MAX];
	uint32_t count = 0;

	while (r->generation < change->absent_count && c->steps_left > 0) {
		const struct session *s = cell_session(c, (struct session_id){
								  change->absent[r->generation++]});
		uint32_t i = 0;

		/* The caller may have collected its grant since the master looked. */
		if (s == NULL || s->claim == NULL || s->claim->collected)
			continue;
		nodes[count] = user_of(c, s)->node;
		while (nodes[i] != nodes[count])
			i++;
		if (i == count)
			c->steps_left -= moving_steps(nodes[count++]->node.lock->absent_count);
		mark_absent(c, s);
		c->steps_left -= CLAIM_END_STEPS;
	}
	for (uint32_t i = 0; i < count; i++)
		lock_settle(c, nodes[i]);
}

/* Before CELL_FORMAT_ABSENCE, a claim cannot be passed over and still keep its position. This ends
 * the claims at the front of a lock that the master has found abandoned. A claim whose caller has
 * returned since then is collected or has a later deadline, and stays with all behind it. */
static void skip_abandoned(struct cell *c, const struct claim_change *change, struct result *r)
{
	const struct node *n = cell_node(c, change->instance);
	struct node_entry *changed = NULL;

	while (r->generation < change->expire_count && c->steps_left > 0) {
		const struct session *s = cell_claim_uncollected_at(c, n, 0);

		if (s == NULL || s->id.n > change->token.n ||
		    s->claim->deadline_ms - change->clock_ms > change->life_ms)
			break;
		changed = drop(c, s, HOLD_TIMED_OUT, ERROR_DEADLINE_EXCEEDED);
		c->steps_left -= CLAIM_END_STEPS;
		r->generation++;
	}
	if (changed == NULL)
		return;
	r->instance = change->instance;
	lock_settle(c, changed);
}

/* ---- dispatch ------------------------------------------------------------------------------ */

static bool is_sound(const struct cell *c, const struct entry *e)
{
	const struct claim_change *change = &e->claim;

	if (e->session.n != 0 || change->clock_ms < 0 || change->clock_ms > CLAIM_CLOCK_MAX_MS)
		return false;
	if (e->kind == ENTRY_CLAIM_CLOCK)
		return change->absent_count <=
		       (c->meta.format >= CELL_FORMAT_ABSENCE ? CLAIM_ABSENT_MAX : 0);
	if (!claim_identity_is_sound(change->principal, change->realm, change->id))
		return false;
	if (e->kind == ENTRY_UNCLAIM)
		return true;
	if (change->life_ms < CLAIM_LIFE_MIN_MS || change->life_ms > CLAIM_LIFE_MAX_MS)
		return false;
	if (e->kind == ENTRY_EXTEND)
		return true;
	return (change->mode == LOCK_SHARED || change->mode == LOCK_EXCLUSIVE) &&
	       change->host.size <= CELL_TEXT_MAX_BYTES &&
	       change->command.size <= CELL_TEXT_MAX_BYTES &&
	       change->owner.size <= CELL_TEXT_MAX_BYTES;
}

enum error apply_claim_entry(struct cell *c, const struct entry *e, struct result *r)
{
	if (c->meta.format < CELL_FORMAT_CLAIMS || !is_sound(c, e))
		return ERROR_MALFORMED;
	if (e->claim.clock_ms > c->meta.claim_clock_ms)
		c->meta.claim_clock_ms = e->claim.clock_ms;
	if (e->kind == ENTRY_CLAIM_CLOCK && c->meta.format >= CELL_FORMAT_DELAY_MARKS)
		delay_mark_add(&c->meta, e->claim.delays_through);
	if (e->kind == ENTRY_CLAIM)
		return apply_claim(c, e, r);
	if (e->kind == ENTRY_EXTEND)
		return apply_extend(c, &e->claim, r);
	if (e->kind == ENTRY_UNCLAIM)
		apply_unclaim(c, &e->claim, r);
	else if (e->claim.absent_count > 0)
		pass_over(c, &e->claim, r);
	else if (e->claim.instance != 0)
		skip_abandoned(c, &e->claim, r);
	else
		expire(c, &e->claim, r);
	if (e->kind == ENTRY_CLAIM_CLOCK)
		restore_wait_continue(c);
	return ERROR_OK;
}
