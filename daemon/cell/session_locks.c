/* See session_locks.h. */
#include "cell/session_locks.h"

#include "cell/locks.h"

static struct session_lock session_lock_of(struct lock_user *user)
{
	if (user == NULL)
		return (struct session_lock){0};
	return (struct session_lock){&user->node->node, user->handle, user->holds, user};
}

struct session_lock session_lock_from(const struct cell *c, struct session_id session,
				      uint64_t instance, struct handle_id handle)
{
	return session_lock_of(lock_user_from(c, session, instance, handle));
}

struct session_lock session_lock_next(const struct session_lock *at)
{
	return session_lock_of(lock_user_next(at->user));
}

uint32_t session_lock_position(const struct session_lock *at)
{
	const struct lock *l = at->node->lock;

	return at->holds ? lock_holder_position(l, at->user->grant)
			 : l->holder_count + lock_waiter_position(l, at->user->ticket);
}

const struct session *session_nested_after(const struct session *root, const struct session *after)
{
	const struct session_entry *s = (const struct session_entry *)after;

	if (s->inner != NULL)
		return &s->inner->session;
	for (; &s->session != root; s = s->outer) {
		if (s->next_inner != NULL)
			return &s->next_inner->session;
	}
	return NULL;
}
