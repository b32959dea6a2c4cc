/*
 * Finds the circle that a new waiter would close (docs/design.md, 4).
 *
 * A session waits for another one in two cases:
 *
 *   - It awaits a lock, the other one holds that lock or is ahead in its queue, and at least one of
 *     the two modes is exclusive.
 *   - The other one is within it.
 *
 * Two kinds of waits do not count. A probe counts as no party at all. And a session that holds the
 * lock itself, or is further ahead in the queue, waits for no one there: its threads take turns.
 * Without that rule two programs with several threads on one lock would always be a circle.
 *
 * The search goes backwards: it collects the sessions that wait for the new waiter, until one of
 * them is a party of the lock. Most new waiters hold little, so it ends at once, however long the
 * queue is. It looks at each waiter at most twice. Every replica counts the same steps. Outer
 * sessions have a limit of their own, so that they do not shorten the queues that can be searched.
 */
#include "cell/cell_internal.h"
#include "cell/locks.h"

#include "base/check.h"

struct search {
	const struct cell *c;
	uint64_t number;
	uint32_t steps;
	uint32_t outer_sessions;
	uint64_t instance; /* of the lock that the new waiter wants */
	enum lock_mode mode;
	struct session_entry *last; /* of the sessions that were found */
};

static bool step(struct search *s)
{
	return ++s->steps <= CIRCLE_STEPS_MAX;
}

static bool is_too_long(const struct search *s)
{
	return s->steps > CIRCLE_STEPS_MAX || (s->outer_sessions > CIRCLE_STEPS_MAX &&
					       cell_meta(s->c)->format >= CELL_FORMAT_OUTER_LIMIT);
}

static bool conflict(enum lock_mode a, enum lock_mode b)
{
	return a == LOCK_EXCLUSIVE || b == LOCK_EXCLUSIVE;
}

/* Returns whether the session holds the lock, or awaits it with a ticket below `ticket`. */
static bool is_ahead(struct search *s, struct session_id id, const struct lock *l, uint64_t ticket)
{
	struct lock_user *user = lock_user_from(s->c, id, l->instance, (struct handle_id){0});

	for (; user != NULL && user->instance == l->instance; user = lock_user_next(user)) {
		if (user->holds)
			return true;
		if (user->ticket.n == ticket)
			continue;
		if (!step(s) || (user->ticket.n < ticket &&
				 !lock_waiter_at(l, lock_waiter_position(l, user->ticket))->probe))
			return true;
	}
	return false;
}

static bool is_new(const struct search *s, const struct session_entry *session)
{
	return session != NULL && session->found.search != s->number;
}

static void add(struct search *s, struct session_entry *session, struct session_entry *next,
		uint64_t instance)
{
	session->found.search = s->number;
	session->found.next = next;
	session->found.instance = instance;
	session->found.queued = NULL;
	if (s->last != NULL)
		s->last->found.queued = session;
	s->last = session;
}

/* Adds the sessions that wait for a party of that mode, from a position in the queue on. */
static void add_waiters(struct search *s, struct session_entry *party, const struct lock_entry *l,
			enum lock_mode mode, uint32_t from)
{
	struct used_lock *used = l->used;
	uint32_t *seen = mode == LOCK_EXCLUSIVE ? &used->seen_all : &used->seen_exclusive;

	if (used->search != s->number) {
		used->search = s->number;
		used->seen_all = used->seen_exclusive = l->lock.waiter_count;
	}
	for (uint32_t i = from; i < *seen && step(s); i++) {
		const struct lock_waiter *w = lock_waiter_at(&l->lock, i);
		struct session_entry *session = session_find(s->c, w->session);

		if (!w->probe && conflict(mode, w->mode) && is_new(s, session) &&
		    !is_ahead(s, w->session, &l->lock, w->ticket.n))
			add(s, session, party, l->lock.instance);
	}
	if (from < *seen)
		*seen = from;
	if (used->seen_all < used->seen_exclusive)
		used->seen_exclusive = used->seen_all;
}

/* Adds the sessions that wait for this one. Returns true if the new waiter would be among them. */
static bool look_at(struct search *s, struct session_entry *session)
{
	struct lock_user *user = NULL;

	if (is_new(s, session->outer) && !session->outer->is_gone) {
		s->outer_sessions++;
		add(s, session->outer, session, 0);
	}
	if (session->session.lock_count > 0)
		user = lock_user_from(s->c, session->session.id, 0, (struct handle_id){0});
	for (; user != NULL && step(s); user = lock_user_next(user)) {
		const struct lock_entry *l = lock_of(user->node);
		const uint32_t at = user->holds ? 0 : lock_waiter_position(&l->lock, user->ticket);
		const enum lock_mode mode = user->holds ? l->lock.mode
							: lock_waiter_at(&l->lock, at)->mode;

		if (user->node->node.deleted ||
		    (!user->holds && lock_waiter_at(&l->lock, at)->probe))
			continue;
		if (user->instance == s->instance && conflict(mode, s->mode))
			return true;
		add_waiters(s, session, l, mode, user->holds ? 0 : at + 1);
	}
	return false;
}

static void circle_add(struct circle *circle, const struct session_entry *session,
		       uint64_t instance)
{
	if (circle->length < CIRCLE_LINKS_MAX)
		circle->links[circle->length] = (struct circle_link){session->session.id, instance};
	circle->length++;
}

enum error cell_circle_find(const struct cell *c, struct session_id session, uint64_t instance,
			    enum lock_mode mode, struct circle *ret_circle)
{
	struct search s = {.c = c,
			   .number = ++c->index->searches,
			   .instance = instance,
			   .mode = mode};
	struct session_entry *waiter = session_find(c, session), *found = NULL;
	const struct lock_entry *l = lock_find(c, instance);

	CHECK(waiter != NULL);
	if (l != NULL && !is_ahead(&s, session, &l->lock, UINT64_MAX)) {
		add(&s, waiter, NULL, instance);
		found = waiter;
	}
	while (found != NULL && !is_too_long(&s) && !look_at(&s, found))
		found = found->found.queued;
	if (is_too_long(&s))
		return ERROR_TOO_LARGE;
	if (found == NULL)
		return ERROR_OK;
	*ret_circle = (struct circle){0};
	circle_add(ret_circle, waiter, instance);
	for (; found != waiter; found = found->found.next)
		circle_add(ret_circle, found, found->found.instance);
	return ERROR_DEADLOCK;
}
