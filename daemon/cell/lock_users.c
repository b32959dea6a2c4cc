/*
 * Lock users: which (session, handle) holds or awaits which lock.
 *
 * One ordered tree answers both questions that an apply asks. Does this handle already hold this
 * lock, or wait for it? A long queue need not be read for that. And what does a session leave
 * behind when it ends? `session.locks` shows the same to other layers.
 */
#include "cell/claims/claims_internal.h"
#include "cell/cell_internal.h"
#include "cell/locks.h"
#include "cell/space/space.h"

#include "base/check.h"

#include <stdlib.h>

struct lock_user *lock_user_find(const struct cell *c, struct session_id session, uint64_t instance,
				 struct handle_id handle)
{
	struct lock_user key = {.session = session, .instance = instance, .handle = handle};

	return RB_FIND(lock_user_tree, &c->index->lock_users, &key);
}

struct lock_user *lock_user_from(const struct cell *c, struct session_id session, uint64_t instance,
				 struct handle_id handle)
{
	struct lock_user key = {.session = session, .instance = instance, .handle = handle};
	struct lock_user *found = RB_NFIND(lock_user_tree, &c->index->lock_users, &key);

	return found != NULL && found->session.n == session.n ? found : NULL;
}

struct lock_user *lock_user_next(struct lock_user *user)
{
	struct lock_user *next = RB_NEXT(lock_user_tree, NULL, user);

	return next != NULL && next->session.n == user->session.n ? next : NULL;
}

/* Returns the user that counts the holds of this user's session and lock. */
static struct lock_user *first_of_lock(const struct cell *c, struct lock_user *user)
{
	const struct lock_user *before;

	if (user->session_holds > 0)
		return user;
	before = RB_PREV(lock_user_tree, NULL, user);
	if (before == NULL || before->session.n != user->session.n ||
	    before->instance != user->instance)
		return user;
	return lock_user_from(c, user->session, user->instance, (struct handle_id){0});
}

void lock_user_hold(const struct cell *c, struct lock_user *user, struct grant grant)
{
	user->holds = true;
	user->grant = grant;
	first_of_lock(c, user)->session_holds++;
}

void lock_user_unhold(const struct cell *c, struct lock_user *user, struct revision ticket)
{
	first_of_lock(c, user)->session_holds--;
	user->holds = false;
	user->grant = (struct grant){0};
	user->ticket = ticket;
}

struct lock_user *lock_user_add(struct cell *c, struct session_entry *s, struct node_entry *n,
				struct handle_id handle)
{
	struct lock_user *user = mem_zalloc(sizeof(*user)), *next;

	user->session = s->session.id;
	user->instance = n->node.instance;
	user->handle = handle;
	user->node = n;
	user->of_claim = s->session.claim != NULL;
	CHECK(RB_INSERT(lock_user_tree, &c->index->lock_users, user) == NULL);
	next = lock_user_next(user);
	if (next != NULL && next->instance == user->instance) {
		user->session_holds = next->session_holds;
		next->session_holds = 0;
	}
	c->space->lock_users++;
	session_insert_lock(s, n->node.instance);
	return user;
}

void lock_user_remove(struct cell *c, struct lock_user *user)
{
	struct session_entry *s = session_find(c, user->session);

	CHECK(s != NULL);
	c->space->lock_users--;
	session_remove_lock(s, user->instance);
	if (user->holds)
		first_of_lock(c, user)->session_holds--;
	if (user->session_holds > 0)
		RB_NEXT(lock_user_tree, NULL, user)->session_holds = user->session_holds;
	RB_REMOVE(lock_user_tree, &c->index->lock_users, user);
	free(user);
	if (s->session.claim != NULL)
		claim_destroy(c, s);
}

const struct lock_holder *cell_holder(const struct cell *c, uint64_t instance,
				      struct session_id session, struct handle_id handle)
{
	const struct lock_user *user = lock_user_find(c, session, instance, handle);
	const struct lock *l;
	uint32_t at;

	if (user == NULL || !user->holds)
		return NULL;
	l = user->node->node.lock;
	at = lock_holder_position(l, user->grant);
	CHECK(at < l->holder_count);
	return lock_holder_at(l, at);
}

const struct lock_waiter *cell_waiter(const struct cell *c, uint64_t instance,
				      struct session_id session, struct handle_id handle)
{
	const struct lock_user *user = lock_user_find(c, session, instance, handle);
	const struct lock *l;
	uint32_t at;

	if (user == NULL || user->holds)
		return NULL;
	l = user->node->node.lock;
	at = lock_waiter_position(l, user->ticket);
	CHECK(at < l->waiter_count);
	return lock_waiter_at(l, at);
}
