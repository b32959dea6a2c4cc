/*
 * What a session is doing: whether it renews its lease, and what it holds and awaits.
 *
 * These answers reveal nothing that other calls hide. A lease is shown only to the role LOOK and to
 * the session's own principal. A wait is shown only if the caller may see what is awaited.
 */
#ifndef CHUBBY_MASTER_ACTIVITY_H
#define CHUBBY_MASTER_ACTIVITY_H

#include "master/master_internal.h"

/* The holds, waits and sessions that one request visits. A session has at most 10,000 handles. */
#define ACTIVITY_STEPS_MAX 12288u

/* The caller of one request, and the work that was done for it. */
struct viewer {
	struct read_check check;
	bool sees_all;
	uint32_t steps;
	uint64_t rights_until;
};

/* ---- activity.c */
struct viewer viewer_of(const struct master *m, struct bytes principal);
/* Counts a step, and returns false if the request has used up its work. */
bool viewer_step(const struct master *m, struct viewer *v);
bool viewer_sees_lock(struct master *m, struct viewer *v, const struct node *n);
/* Returns the semaphore or queue of the waiter, or NULL if the caller may not see the waiter. */
const struct node *viewer_line(struct master *m, struct viewer *v, const struct line_waiter *w);
/* Returns how long the renewal is overdue, or 0. */
int64_t lease_overdue_ns(const struct master *m, const struct lease *l);
/* Sets the overdue time and the expiry of a holder or a waiter, and a holder's lock-delay. */
void party_add_lease(struct master *m, const struct viewer *v, const struct node *n,
		     struct wire_lock_party *p);
/* Returns the lock, semaphore or queue that a holder of `n` waits for, or NULL. */
const struct node *holder_awaited(struct master *m, struct viewer *v, const struct node *n,
				  struct session_id session);
void holder_add_awaited(struct master *m, struct viewer *v, const struct node *n,
			struct wire_lock_party *p);
/* Sets the held and awaited counts, and returns the steps that this took. */
uint32_t session_count_locks(struct master *m, struct wire_session_status *status);

/* ---- contenders.c */
/* The waiter's session must exist. */
struct wire_lock_party line_party(struct master *m, const struct moment *at,
				  const struct line_waiter *w);

/* ---- admin.c */
/* Describes a lock without its parties. */
struct wire_lock_status lock_head(struct master *m, const struct node *n);
/* Returns true for the node at `inner` and for all nodes below it. */
bool lock_list_covers(struct bytes path, struct bytes inner);
/* Adds the fields that every ListLocks reply has, and sends it. */
void lock_list_reply(struct master *m, const struct inbound *in, struct reply *out);

/* ---- session_locks.c */
/* Answers a ListLocks that names a session. */
void list_session_locks(struct master *m, struct inbound *in, struct bytes inner);

#endif
