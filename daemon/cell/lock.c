/*
 * The mechanics of a lock: its holders, its queue, its lock-delay.
 *
 *                        grant
 *            FREE ─────────────────────▶ SHARED or EXCLUSIVE ⟲ shared grants while no writer waits
 *             ▲                                   │
 *             └───── last holder leaves ──────────┘
 *
 * A lock-delay runs beside these states. After a failed exclusive hold it bars all requests, so the
 * lock is free. After a failed shared hold it bars exclusive requests, while other shared holds may
 * go on. Only waiters at the head of the queue are granted the lock, consecutive shared ones
 * together. So no request overtakes another, and a waiting writer is not starved. The exception is
 * an absent waiter (claims/claims.h), which keeps its position but does not count.
 *
 * Every change ends with lock_settle(). A waiter that could have the lock after that is unfinished
 * work (C3).
 */
#include "cell/cell_internal.h"
#include "cell/gaps.h"
#include "cell/locks.h"
#include "cell/nodes.h"

#include "base/check.h"

#include <stdlib.h>
#include <string.h>

static bool grant_less(struct grant a, struct grant b)
{
	return a.revision.n != b.revision.n ? a.revision.n < b.revision.n : a.index < b.index;
}

/* The two searches use indexes, which is faster than converting a position in each step. A gap is
 * all zeros, and stands for the element before it. */
uint32_t lock_holders_until(const struct lock *l, struct grant grant)
{
	uint32_t low = 0, high = l->holder_count + gaps_count(l->holder_gaps);

	while (low < high) {
		const uint32_t middle = low + (high - low) / 2;
		const struct lock_holder *h = &l->holders[middle];

		while (h > l->holders && h->grant.revision.n == 0 && h->grant.index == 0)
			h--;
		if (grant_less(grant, h->grant))
			high = middle;
		else
			low = middle + 1;
	}
	return gaps_position(l->holder_gaps, low);
}

uint32_t lock_holder_position(const struct lock *l, struct grant grant)
{
	const uint32_t count = lock_holders_until(l, grant);

	return count == 0 || grant_less(lock_holder_at(l, count - 1)->grant, grant) ? UINT32_MAX
										    : count - 1;
}

uint32_t lock_waiters_before(const struct lock *l, struct revision ticket)
{
	uint32_t low = 0, high = l->waiter_count + gaps_count(l->waiter_gaps);

	while (low < high) {
		const uint32_t middle = low + (high - low) / 2;
		const struct lock_waiter *w = &l->waiters[middle];

		while (w > l->waiters && w->ticket.n == 0)
			w--;
		if (w->ticket.n < ticket.n)
			low = middle + 1;
		else
			high = middle;
	}
	return gaps_position(l->waiter_gaps, low);
}

uint32_t lock_waiter_position(const struct lock *l, struct revision ticket)
{
	const uint32_t at = lock_waiters_before(l, ticket);

	CHECK(at < l->waiter_count && lock_waiter_at(l, at)->ticket.n == ticket.n);
	return at;
}

/* ---- arrays -------------------------------------------------------------------------------- */

static struct bytes owner_copy(struct lock_entry *l, struct bytes owner)
{
	l->owner_bytes += (uint32_t)owner.size;
	return owner.size > 0 ? owned_copy(owner) : BYTES_NONE;
}

static void owner_free(struct lock_entry *l, struct bytes *owner)
{
	l->owner_bytes -= (uint32_t)owner->size;
	if (owner->size > 0)
		owned_free(owner);
}

static struct gapped_array holders_get(const struct lock_entry *l)
{
	return (struct gapped_array){.base = l->holder_base,
				     .first = l->lock.holders,
				     .element_size = sizeof(struct lock_holder),
				     .count = l->lock.holder_count,
				     .capacity = l->holder_capacity,
				     .gaps = l->lock.holder_gaps};
}

static void holders_set(struct lock_entry *l, const struct gapped_array *a)
{
	l->holder_base = a->base;
	l->lock.holders = a->first;
	l->lock.holder_count = a->count;
	l->holder_capacity = a->capacity;
	l->lock.holder_gaps = a->gaps;
}

static struct gapped_array waiters_get(const struct lock_entry *l)
{
	return (struct gapped_array){.base = l->waiter_base,
				     .first = l->lock.waiters,
				     .element_size = sizeof(struct lock_waiter),
				     .count = l->lock.waiter_count,
				     .capacity = l->waiter_capacity,
				     .gaps = l->lock.waiter_gaps};
}

static void waiters_set(struct lock_entry *l, const struct gapped_array *a)
{
	l->waiter_base = a->base;
	l->lock.waiters = a->first;
	l->lock.waiter_count = a->count;
	l->waiter_capacity = a->capacity;
	l->lock.waiter_gaps = a->gaps;
}

void lock_close_gaps(struct lock_entry *l)
{
	struct gapped_array holders = holders_get(l), waiters = waiters_get(l);

	gapped_close_from(&holders, 0);
	gapped_close_from(&waiters, 0);
	holders_set(l, &holders);
	waiters_set(l, &waiters);
}

void lock_put_holder(struct lock_entry *l, uint32_t position, const struct lock_holder *h)
{
	struct gapped_array holders = holders_get(l);
	struct lock_holder *added = gapped_insert(&holders, position);

	holders_set(l, &holders);
	*added = *h;
	added->owner = owner_copy(l, h->owner);
}

static void remove_holder(struct lock_entry *l, uint32_t position)
{
	struct gapped_array holders = holders_get(l);

	gapped_remove(&holders, position);
	holders_set(l, &holders);
	if (holders.count == 0)
		l->lock.mode = LOCK_FREE;
}

static void put_waiter(struct lock_entry *l, uint32_t position, const struct lock_waiter *w)
{
	struct gapped_array waiters = waiters_get(l);
	struct lock_waiter *added = gapped_insert(&waiters, position);

	waiters_set(l, &waiters);
	*added = *w;
	added->owner = owner_copy(l, w->owner);
	l->lock.absent_count += w->is_absent;
}

void lock_append_waiter(struct lock_entry *l, const struct lock_waiter *w)
{
	put_waiter(l, l->lock.waiter_count, w);
}

static void remove_waiter(struct lock_entry *l, uint32_t position)
{
	struct gapped_array waiters = waiters_get(l);

	gapped_remove(&waiters, position);
	waiters_set(l, &waiters);
}

/* Removes several dropped holders in one pass. */
static void sweep_holders(struct lock_entry *l, const struct pending_drops *drops)
{
	struct gapped_array holders = holders_get(l);
	struct lock_holder *rest = lock_holder_at(&l->lock, drops->first_hold);
	uint32_t kept = 0;

	gapped_close_from(&holders, drops->first_hold);
	for (uint32_t i = 0; i < holders.count - drops->first_hold; i++)
		if (rest[i].session.n != 0)
			rest[kept++] = rest[i];
	CHECK(drops->first_hold + kept + drops->holds == holders.count);
	gapped_truncate(&holders, holders.count - drops->holds);
	holders_set(l, &holders);
	if (holders.count == 0)
		l->lock.mode = LOCK_FREE;
}

static void sweep_waiters(struct lock_entry *l, const struct pending_drops *drops)
{
	struct gapped_array waiters = waiters_get(l);
	struct lock_waiter *rest = lock_waiter_at(&l->lock, drops->first);
	const uint32_t span = drops->last - drops->first + 1;
	uint32_t kept = 0;

	CHECK(drops->last < waiters.count);
	gapped_close_from(&waiters, drops->first);
	for (uint32_t i = 0; i < span; i++)
		if (rest[i].mode != LOCK_FREE)
			rest[kept++] = rest[i];
	memmove(rest + kept, rest + span, (waiters.count - drops->last - 1) * sizeof(rest[0]));
	gapped_truncate(&waiters, waiters.count - drops->count);
	waiters_set(l, &waiters);
}

static uint32_t closing_steps(uint32_t gaps, uint32_t first, uint32_t count)
{
	return gaps == 0   ? 0
	       : gaps == 1 ? removal_steps(first, count)
			   : moving_steps(count - first);
}

void lock_finish_drops(struct cell *c, struct lock_entry *l, struct pending_drops *gaps)
{
	const struct lock *lock = &l->lock;

	c->steps_left -= closing_steps(gaps->holds, gaps->first_hold, lock->holder_count) +
			 closing_steps(gaps->count, gaps->first, lock->waiter_count);
	if (gaps->holds == 1)
		remove_holder(l, gaps->first_hold);
	else if (gaps->holds > 1)
		sweep_holders(l, gaps);
	if (gaps->count == 1)
		remove_waiter(l, gaps->first);
	else if (gaps->count > 1)
		sweep_waiters(l, gaps);
	*gaps = (struct pending_drops){0};
}

/* ---- a lock's beginning and end ------------------------------------------------------------ */

struct lock_entry *lock_ensure(struct cell *c, struct node_entry *n)
{
	struct lock_entry *l;

	if (n->node.lock != NULL && !lock_is_compact(&n->node))
		return lock_of(n);
	l = mem_zalloc(sizeof(*l));
	l->lock.instance = n->node.instance;
	if (n->node.lock != NULL) {
		l->lock = node_lock(&n->node);
		l->row.hash = digest_of_lock(&l->lock);
	}
	CHECK(RB_INSERT(lock_tree, &c->index->locks, l) == NULL);
	node_set_lock(n, &l->lock);
	return l;
}

void lock_entry_free(struct lock_entry *l)
{
	for (uint32_t i = 0; i < l->lock.holder_count; i++)
		owner_free(l, &lock_holder_at(&l->lock, i)->owner);
	for (uint32_t i = 0; i < l->lock.waiter_count; i++)
		owner_free(l, &lock_waiter_at(&l->lock, i)->owner);
	free(l->holder_base);
	free(l->waiter_base);
	free(l->lock.holder_gaps);
	free(l->lock.waiter_gaps);
	free(l->used);
	free(l);
}

void lock_destroy(struct cell *c, struct node_entry *n)
{
	struct lock_entry *l = lock_ensure(c, n);

	CHECK(l->lock.holder_count == 0 && l->lock.waiter_count == 0);
	lock_count(c, l);
	used_lock_remove(c, l);
	unfinished_set(c, UNFINISHED_LOCK, l->lock.instance, false);
	row_forget(c, ROW_LOCK, l->lock.instance, &l->row);
	RB_REMOVE(lock_tree, &c->index->locks, l);
	node_set_lock(n, NULL);
	lock_entry_free(l);
}

/* ---- in ------------------------------------------------------------------------------------ */

bool lock_admits(const struct lock *l, enum lock_mode mode)
{
	CHECK(mode == LOCK_SHARED || mode == LOCK_EXCLUSIVE);
	if (lock_delayed(l) && (l->delay_after == LOCK_EXCLUSIVE || mode == LOCK_EXCLUSIVE))
		return false;
	return l->mode == LOCK_FREE || (l->mode == LOCK_SHARED && mode == LOCK_SHARED &&
					l->holder_count < CELL_HOLDERS_MAX);
}

bool lock_must_wait(const struct cell *c, const struct node *n, enum lock_mode mode)
{
	if (cell_restore_wait_bars(c, n))
		return true;
	return n->lock != NULL &&
	       (lock_has_present_waiters(n->lock) || !lock_admits(n->lock, mode));
}

/* Makes a holder of a lock user that is new, or that waited until now. */
static const struct lock_holder *hold(struct cell *c, struct node_entry *n, struct lock_user *user,
				      enum lock_mode mode, int64_t lock_delay_ns,
				      struct bytes owner)
{
	struct lock_entry *l = lock_of(n);
	struct lock *lock = &l->lock;
	struct lock_holder h = {.session = user->session, .handle = user->handle, .owner = owner};

	CHECK(lock_admits(lock, mode));
	if (lock->mode == LOCK_FREE) {
		/* Two hold periods of a lock never share a token, not even within one multi. */
		if (lock->period.n == c->meta.revision.n && n->node.znode == NULL)
			revision_advance(c);
		lock->generation++;
		/* ZooKeeper's clients know the instance of their node, but no grant. */
		lock->period.n = n->node.znode != NULL ? user->handle.n : c->meta.revision.n;
		lock->mode = mode;
	}
	h.grant = (struct grant){.revision = c->meta.revision, .index = c->grants_made++};
	h.lock_delay_ns = lock_delay_ns;
	h.since_unix_ms = c->meta.wall_unix_ms;
	lock_put_holder(l, lock->holder_count, &h);
	digest_add(&c->digest, digest_of_holder(lock->instance, &h));
	l->row.added_bytes += sizeof(h) + owner.size;
	lock_user_hold(c, user, h.grant);
	user->ticket = (struct revision){0};
	return lock_holder_at(lock, lock->holder_count - 1);
}

const struct lock_holder *lock_grant(struct cell *c, struct node_entry *n,
				     const struct lock_request *request)
{
	struct lock_user *user = lock_user_add(c, request->session, n, request->handle);

	return hold(c, n, user, request->mode, request->lock_delay_ns, request->owner);
}

void lock_enqueue(struct cell *c, struct node_entry *n, const struct lock_request *request)
{
	struct lock_entry *l = lock_of(n);
	struct lock_waiter w = {
		.session = request->session->session.id,
		.handle = request->handle,
		.ticket = c->meta.revision,
		.mode = request->mode,
		.probe = request->probe,
		.lock_delay_ns = request->lock_delay_ns,
		.wait_ns = request->wait_ns,
		.since_unix_ms = c->meta.wall_unix_ms,
		.owner = request->owner,
	};
	struct lock_user *user = lock_user_add(c, request->session, n, request->handle);

	CHECK(l->lock.waiter_count < CELL_WAITERS_MAX);
	user->ticket = w.ticket;
	lock_append_waiter(l, &w);
	digest_add(&c->digest, digest_of_waiter(l->lock.instance, &w));
	l->row.added_bytes += sizeof(w) + w.owner.size;
}

/* ---- out ----------------------------------------------------------------------------------- */

/*
 * Begins a lock-delay. A second failed shared hold finds the delay of a first one running. How much
 * of that is left is not known here, where no time passes. So the longer of both begins, which
 * covers both.
 */
static void begin_delay(struct cell *c, struct lock *lock, int64_t delay_ns)
{
	struct effect *f;

	CHECK(!lock_delayed(lock) ||
	      (lock->delay_after == LOCK_SHARED && lock->mode == LOCK_SHARED));
	lock->delay_ns = delay_ns > lock->delay_ns ? delay_ns : lock->delay_ns;
	lock->delay_began = c->meta.revision;
	lock->delay_after = lock->mode;
	f = effect_add(c, EFFECT_LOCK_DELAY_BEGAN);
	f->instance = lock->instance;
	f->delay_ns = lock->delay_ns;
	f->revision = lock->delay_began;
	f->mode = lock->delay_after;
}

/* Reports the end of a hold, and takes it out of the digest. */
static struct effect *report_hold_end(struct cell *c, const struct lock *lock,
				      const struct lock_user *user, const struct lock_holder *h,
				      enum error why)
{
	struct effect *f = effect_add(c, EFFECT_HOLD_ENDED);

	f->of_claim = user->of_claim;
	if (f->of_claim)
		f->claim_deadline_ms = cell_session(c, h->session)->claim->deadline_ms;
	f->session = h->session;
	f->handle = h->handle;
	f->instance = lock->instance;
	f->grant = h->grant;
	f->token = lock->period;
	f->lock_generation = lock->generation;
	f->mode = lock->mode;
	f->error = why;
	digest_subtract(&c->digest, digest_of_holder(lock->instance, h));
	return f;
}

/* Ends a hold, but leaves the holder in the array. */
static void end_hold(struct cell *c, struct lock *lock, const struct lock_holder *h, bool failed,
		     enum error why)
{
	struct lock_user *user = lock_user_find(c, h->session, lock->instance, h->handle);

	(void)report_hold_end(c, lock, user, h, why);
	lock_user_remove(c, user);
	if (failed && h->lock_delay_ns > 0)
		begin_delay(c, lock, h->lock_delay_ns);
}

void lock_drop_holder(struct cell *c, struct node_entry *n, uint32_t position, bool failed,
		      enum error why)
{
	struct lock *lock = n->node.lock;

	CHECK(position < lock->holder_count);
	end_hold(c, lock, lock_holder_at(lock, position), failed, why);
	owner_free(lock_of(n), &lock_holder_at(lock, position)->owner);
	remove_holder(lock_of(n), position);
}

void lock_drop_holder_later(struct cell *c, struct node_entry *n, uint32_t position, bool failed,
			    enum error why, struct pending_drops *gaps)
{
	struct lock *lock = n->node.lock;

	CHECK(position < lock->holder_count);
	end_hold(c, lock, lock_holder_at(lock, position), failed, why);
	owner_free(lock_of(n), &lock_holder_at(lock, position)->owner);
	lock_holder_at(lock, position)->session.n = 0;
	if (gaps->holds == 0 || position < gaps->first_hold)
		gaps->first_hold = position;
	gaps->holds++;
}

/* Ends a wait, but leaves the waiter in the queue. */
static void end_wait(struct cell *c, struct lock *lock, const struct lock_waiter *w, enum error why)
{
	const uint64_t instance = lock->instance;
	struct lock_user *user = lock_user_find(c, w->session, instance, w->handle);
	struct effect *f = effect_add(c, EFFECT_WAIT_ENDED);

	f->of_claim = user->of_claim;
	f->session = w->session;
	f->handle = w->handle;
	f->instance = instance;
	f->ticket = w->ticket;
	f->mode = w->mode;
	f->error = why;
	digest_subtract(&c->digest, digest_of_waiter(instance, w));
	lock->absent_count -= w->is_absent;
	lock_user_remove(c, user);
}

void lock_drop_waiter(struct cell *c, struct node_entry *n, uint32_t position, enum error why)
{
	struct lock_entry *l = lock_of(n);

	CHECK(position < l->lock.waiter_count);
	end_wait(c, &l->lock, lock_waiter_at(&l->lock, position), why);
	owner_free(l, &lock_waiter_at(&l->lock, position)->owner);
	remove_waiter(l, position);
}

void lock_drop_waiter_later(struct cell *c, struct node_entry *n, uint32_t position, enum error why,
			    struct pending_drops *gaps)
{
	struct lock *lock = n->node.lock;

	CHECK(position < lock->waiter_count);
	end_wait(c, lock, lock_waiter_at(lock, position), why);
	owner_free(lock_of(n), &lock_waiter_at(lock, position)->owner);
	lock_waiter_at(lock, position)->mode = LOCK_FREE;
	if (gaps->count == 0 || position < gaps->first)
		gaps->first = position;
	if (gaps->count == 0 || position > gaps->last)
		gaps->last = position;
	gaps->count++;
}

void lock_end_delay(struct cell *c, struct node_entry *n)
{
	struct lock *lock = n->node.lock;

	CHECK(lock_delayed(lock));
	lock->delay_ns = 0;
	lock->delay_began = (struct revision){0};
	lock->delay_after = LOCK_FREE;
	effect_add(c, EFFECT_LOCK_DELAY_ENDED)->instance = lock->instance;
}

/* ---- the queue moves ----------------------------------------------------------------------- */

void lock_set_absent(struct cell *c, struct node_entry *n, uint32_t position, bool is_absent)
{
	struct lock *lock = n->node.lock;
	struct lock_waiter *w = lock_waiter_at(lock, position);

	digest_subtract(&c->digest, digest_of_waiter(lock->instance, w));
	lock->absent_count -= w->is_absent;
	w->is_absent = is_absent;
	lock->absent_count += w->is_absent;
	digest_add(&c->digest, digest_of_waiter(lock->instance, w));
}

void lock_recall_grant(struct cell *c, struct lock_user *user)
{
	struct lock_entry *l = lock_of(user->node);
	const uint32_t at = lock_holder_position(&l->lock, user->grant);
	struct lock_holder *h = lock_holder_at(&l->lock, at);
	/* The entry that queued the claim gave it both its number and its ticket. */
	const struct lock_waiter w = {
		.session = user->session,
		.handle = user->handle,
		.ticket = {user->session.n},
		.mode = l->lock.mode,
		.is_absent = true,
		.since_unix_ms = cell_session(c, user->session)->created_unix_ms,
		.owner = h->owner,
	};

	CHECK(user->of_claim && l->lock.waiter_count < CELL_WAITERS_MAX);
	report_hold_end(c, &l->lock, user, h, ERROR_DEADLINE_EXCEEDED)->ticket = w.ticket;
	lock_user_unhold(c, user, w.ticket);
	put_waiter(l, lock_waiters_before(&l->lock, w.ticket), &w);
	digest_add(&c->digest, digest_of_waiter(l->lock.instance, &w));
	l->row.added_bytes += sizeof(w) + w.owner.size;
	owner_free(l, &h->owner);
	remove_holder(l, at);
}

static void grant_waiter(struct cell *c, struct node_entry *n, uint32_t position)
{
	struct lock_entry *l = lock_of(n);
	struct lock_waiter w = *lock_waiter_at(&l->lock, position);
	struct lock_user *user = lock_user_find(c, w.session, l->lock.instance, w.handle);
	const struct lock_holder *h;
	struct effect *f;

	CHECK(user != NULL && !user->holds);
	remove_waiter(l, position);
	digest_subtract(&c->digest, digest_of_waiter(l->lock.instance, &w));
	h = hold(c, n, user, w.mode, w.lock_delay_ns, w.owner);
	owner_free(l, &w.owner);

	f = effect_add(c, EFFECT_GRANTED);
	f->of_claim = user->of_claim;
	f->session = w.session;
	f->handle = w.handle;
	f->instance = l->lock.instance;
	f->ticket = w.ticket;
	f->grant = h->grant;
	f->token = l->lock.period;
	f->lock_generation = l->lock.generation;
	f->mode = w.mode;
	f->waited_ms = waited_ms(c, &w);
}

uint32_t lock_next_grant(const struct lock *l)
{
	uint32_t at = 0;

	if (l->mode == LOCK_EXCLUSIVE || !lock_has_present_waiters(l))
		return l->waiter_count;
	while (lock_waiter_at(l, at)->is_absent)
		at++;
	return lock_admits(l, lock_waiter_at(l, at)->mode) ? at : l->waiter_count;
}

bool lock_has_grants_left(const struct cell *c, const struct node_entry *n)
{
	const struct lock *l = n->node.lock;

	return l != NULL && !n->node.deleted && lock_next_grant(l) < l->waiter_count &&
	       !cell_restore_wait_bars(c, &n->node);
}

void lock_settle(struct cell *c, struct node_entry *n)
{
	struct lock_entry *l = lock_of(n);
	bool has_grants_left = lock_has_grants_left(c, n);

	while (has_grants_left) {
		const uint32_t at = lock_next_grant(&l->lock);

		/* No grant follows the end of its session. */
		if (cell_has_unfinished(c) &&
		    cell_session(c, lock_waiter_at(&l->lock, at)->session)->ended)
			lock_drop_waiter(c, n, at, ERROR_SESSION_EXPIRED);
		else
			grant_waiter(c, n, at);
		has_grants_left = lock_has_grants_left(c, n);
		c->steps_left -= moving_steps(at);
		if (--c->steps_left <= 0)
			break;
	}
	unfinished_set(c, UNFINISHED_LOCK, l->lock.instance, has_grants_left);
	lock_touch(c, l);
	used_lock_update(c, n);
	node_update_reapable(c, n);
}
