/*
 * Applies the entries about locks (docs/design.md, 4). Each request is one entry: what it finds,
 * what it changes, and which waiters it grants the lock happen at one revision.
 */
#include "cell/cell_internal.h"
#include "cell/locks.h"
#include "cell/space/space.h"

#include "base/check.h"

void result_set_grant(struct result *r, const struct lock *l, const struct lock_holder *h)
{
	r->grant = h->grant;
	r->token = l->period;
	r->lock_generation = l->generation;
}

/* Copies into the result what the handle already has: its grant, or its ticket. */
static void result_set_lock_user(struct result *r, const struct lock *l,
				 const struct lock_user *user)
{
	uint32_t at;

	if (!user->holds) {
		r->ticket = user->ticket;
		return;
	}
	at = lock_holder_position(l, user->grant);
	CHECK(at < l->holder_count);
	result_set_grant(r, l, lock_holder_at(l, at));
}

static int64_t clamp_delay(int64_t delay_ns)
{
	return delay_ns < CELL_LOCK_DELAY_MAX_NS ? delay_ns : CELL_LOCK_DELAY_MAX_NS;
}

/* The search is a part of the apply. So of two acquires that close a circle together, the second
 * one is refused. */
static enum error deadlock_refusal(const struct cell *c, const struct entry *e)
{
	struct circle circle;

	if (!e->acquire.refuse_deadlock || e->acquire.probe)
		return ERROR_OK;
	return cell_circle_find(c, e->session, e->acquire.instance, e->acquire.mode, &circle);
}

static void release(struct cell *c, struct node_entry *n, const struct lock_user *user,
		    const struct entry *e)
{
	const struct lock *l = n->node.lock;
	const uint32_t at = lock_holder_position(l, user->grant);
	struct past_hold hold = hold_describe(c, l, lock_holder_at(l, at), NULL);

	hold.report = entry_report(c, e);
	history_add(c, &n->node, &hold, HOLD_RELEASED);
	lock_drop_holder(c, n, at, false, ERROR_OK);
}

bool acquisition_is_sound(const struct acquisition *a)
{
	return (a->mode == LOCK_SHARED || a->mode == LOCK_EXCLUSIVE) && a->lock_delay_ns >= 0 &&
	       a->wait_ns >= 0 && a->owner.size <= CELL_TEXT_MAX_BYTES;
}

enum error lock_acquire(struct cell *c, const struct entry *e, struct result *r)
{
	struct node_entry *n = node_find(c, e->acquire.instance);
	enum lock_mode mode = e->acquire.mode;
	struct lock_request request = {
		.session = session_find(c, e->session),
		.handle = e->acquire.handle,
		.mode = mode,
		.lock_delay_ns = clamp_delay(e->acquire.lock_delay_ns),
		.wait_ns = e->acquire.wait_ns,
		.owner = e->acquire.owner,
		.probe = e->acquire.probe,
	};
	const struct lock_user *user;
	struct lock_entry *l;

	if (!acquisition_is_sound(&e->acquire))
		return ERROR_MALFORMED;
	if (n == NULL)
		return ERROR_HANDLE_STALE;
	r->instance = n->node.instance;
	if (n->node.znode != NULL)
		return ERROR_WRONG_KIND;
	user = lock_user_find(c, e->session, n->node.instance, request.handle);
	if (user != NULL) {
		result_set_lock_user(r, n->node.lock, user);
		return ERROR_ALREADY_HELD;
	}
	if (e->acquire.try_only && lock_must_wait(c, &n->node, mode))
		return ERROR_BUSY;
	l = lock_ensure(c, n);
	if (!lock_must_wait(c, &n->node, mode)) {
		result_set_grant(r, &l->lock, lock_grant(c, n, &request));
	} else if (l->lock.waiter_count >= CELL_WAITERS_MAX) {
		return ERROR_RESOURCE_EXHAUSTED;
	} else {
		/* Only the wait after a restore bars a lock that nobody uses. */
		const enum error refusal = lock_is_in_use(&l->lock) ? deadlock_refusal(c, e)
								    : ERROR_OK;

		if (refusal != ERROR_OK)
			return refusal;
		lock_enqueue(c, n, &request);
		r->ticket = c->meta.revision;
	}
	lock_settle(c, n);
	return ERROR_OK;
}

enum error apply_acquire(struct cell *c, const struct entry *e, struct result *r)
{
	if (space_admit(c, e, CHARGE_LOCK_USER_BYTES) != ERROR_OK &&
	    acquisition_is_sound(&e->acquire) && node_find(c, e->acquire.instance) != NULL &&
	    lock_user_find(c, e->session, e->acquire.instance, e->acquire.handle) == NULL)
		return ERROR_STORAGE_FULL;
	return lock_acquire(c, e, r);
}

enum error apply_release(struct cell *c, const struct entry *e, struct result *r)
{
	struct node_entry *n = node_find(c, e->release.instance);
	const struct lock_user *user;

	if (n == NULL)
		return ERROR_HANDLE_STALE;
	r->instance = n->node.instance;
	user = lock_user_find(c, e->session, n->node.instance, e->release.handle);
	if (user == NULL || !user->holds)
		return ERROR_NOT_HELD;
	result_set_lock_user(r, n->node.lock, user);
	release(c, n, user, e);
	lock_settle(c, n);
	return ERROR_OK;
}

/*
 * Removes a waiter from the queue. If it got the lock just before, it is told so: a cancel releases
 * nothing, and a client that does not want the lock any more sends a release.
 */
enum error apply_cancel(struct cell *c, const struct entry *e, struct result *r)
{
	struct node_entry *n = node_find(c, e->cancel.instance);
	struct revision ticket = e->cancel.ticket;
	const struct lock_user *user;
	enum error why = e->cancel.expired ? ERROR_DEADLINE_EXCEEDED : ERROR_CANCELLED;

	if (n == NULL)
		return ERROR_HANDLE_STALE;
	r->instance = n->node.instance;
	user = lock_user_find(c, e->session, n->node.instance, e->cancel.handle);
	if (user == NULL)
		return ERROR_NOT_FOUND;
	if (user->holds) {
		result_set_lock_user(r, n->node.lock, user);
		return ERROR_ALREADY_HELD;
	}
	if (ticket.n != 0 && ticket.n != user->ticket.n)
		return ERROR_NOT_FOUND;
	r->ticket = user->ticket;
	lock_drop_waiter(c, n, lock_waiter_position(n->node.lock, user->ticket), why);
	lock_settle(c, n);
	return ERROR_OK;
}

void lock_release_or_cancel(struct cell *c, struct node_entry *n, const struct entry *close)
{
	const struct lock_user *user = lock_user_find(c, close->session, n->node.instance,
						      close->keep.handle);
	const struct lock *l = n->node.lock;

	if (user == NULL)
		return;
	if (user->holds)
		release(c, n, user, close);
	else
		lock_drop_waiter(c, n, lock_waiter_position(l, user->ticket), ERROR_CANCELLED);
	lock_settle(c, n);
}

enum error apply_lock_delay_end(struct cell *c, const struct entry *e, struct result *r)
{
	struct node_entry *n = node_find(c, e->lock_delay_end.instance);
	const struct lock *l;

	if (n == NULL)
		return ERROR_HANDLE_STALE;
	r->instance = n->node.instance;
	l = n->node.lock;
	if (l == NULL || !lock_delayed(l) || l->delay_began.n != e->lock_delay_end.began.n)
		return ERROR_NOT_FOUND;
	lock_end_delay(c, n);
	lock_settle(c, n);
	return ERROR_OK;
}

enum error apply_revoke(struct cell *c, const struct entry *e, struct result *r)
{
	struct node_entry *n = node_find(c, e->revoke.instance);
	struct past_hold hold;
	const struct lock *l;
	uint32_t at;

	if (e->revoke.reason.size > CELL_REASON_MAX_BYTES)
		return ERROR_MALFORMED;
	if (n == NULL)
		return ERROR_HANDLE_STALE;
	r->instance = n->node.instance;
	if (n->node.znode != NULL)
		return ERROR_WRONG_KIND;
	l = n->node.lock;
	at = l == NULL ? UINT32_MAX : lock_holder_position(l, e->revoke.grant);
	if (at == UINT32_MAX)
		return ERROR_NOT_FOUND;
	hold = hold_describe(c, l, lock_holder_at(l, at), NULL);
	hold.reason = e->revoke.reason;
	history_add(c, &n->node, &hold, HOLD_REVOKED);
	lock_drop_holder(c, n, at, true, ERROR_LOCK_LOST);
	lock_settle(c, n);
	return ERROR_OK;
}

enum error cell_check_grant(const struct cell *c, uint64_t instance, enum lock_mode mode,
			    struct grant grant, struct revision token)
{
	struct lock_entry *l = lock_find(c, instance);

	if (l == NULL || l->lock.mode != mode || l->lock.period.n != token.n ||
	    lock_holder_position(&l->lock, grant) == UINT32_MAX)
		return ERROR_SEQUENCER_INVALID;
	return ERROR_OK;
}

struct session_id cell_grant_session(const struct cell *c, uint64_t instance, struct grant grant)
{
	struct lock_entry *l = lock_find(c, instance);
	uint32_t at = l != NULL ? lock_holder_position(&l->lock, grant) : UINT32_MAX;

	return at != UINT32_MAX ? lock_holder_at(&l->lock, at)->session : (struct session_id){0};
}
