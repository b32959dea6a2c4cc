/* Internal header of cell/: locks, their indexes, and what entries do to locks. */
#ifndef CHUBBY_CELL_LOCKS_H
#define CHUBBY_CELL_LOCKS_H

#include "cell/cell_internal.h"

/* ---- lock_users.c -------------------------------------------------------------------------- */

struct lock_user *lock_user_find(const struct cell *c, struct session_id session, uint64_t instance,
				 struct handle_id handle);
/* Returns the session's next lock user at or after (instance, handle). */
struct lock_user *lock_user_from(const struct cell *c, struct session_id session, uint64_t instance,
				 struct handle_id handle);
/* Returns the next lock user of the same session, or NULL. */
struct lock_user *lock_user_next(struct lock_user *user);
/* Adds a lock user of a live session. The caller sets its ticket, or lets it hold. */
struct lock_user *lock_user_add(struct cell *c, struct session_entry *s, struct node_entry *n,
				struct handle_id handle);
void lock_user_hold(const struct cell *c, struct lock_user *user, struct grant grant);
/* Turns a holder back into a waiter with that ticket. */
void lock_user_unhold(const struct cell *c, struct lock_user *user, struct revision ticket);
/* Also destroys the session if it is a claim. */
void lock_user_remove(struct cell *c, struct lock_user *user);

/* ---- used_locks.c -------------------------------------------------------------------------- */

/* Brings the index up to date with the node's lock. */
void used_lock_update(struct cell *c, struct node_entry *n);
/* Takes the lock out of the index, if it is there. */
void used_lock_remove(struct cell *c, struct lock_entry *l);
/* Returns NULL, or what is wrong with the index. */
const char *used_locks_check(const struct cell *c);

/* ---- compact_locks.c ----------------------------------------------------------------------- */

bool lock_is_compact(const struct node *n);
/* Returns whether the compact form can represent the lock. */
bool lock_is_idle(const struct lock *l);
/* Stores an idle lock in the node. */
void lock_set_compact(struct node_entry *n, const struct lock *idle);
/* Replaces an idle lock whose row is clean by its compact form. lock_ensure() reverses this. */
void lock_compact(struct cell *c, struct node_entry *n);
/* Returns the node's lock with all its fields and without gaps, valid until the next call. */
const struct lock *lock_for_row(const struct cell *c, const struct node *n);

/* ---- lock.c -------------------------------------------------------------------------------- */

/* The lock must not be compact: it is in use, or lock_ensure() was called. */
static inline struct lock_entry *lock_of(const struct node_entry *n)
{
	return (struct lock_entry *)n->node.lock;
}

/* Returns the node's lock, which is made if there is none. */
struct lock_entry *lock_ensure(struct cell *c, struct node_entry *n);
/* Removes the lock from the index and the digest, and frees it. It has no holders and no
 * waiters. */
void lock_destroy(struct cell *c, struct node_entry *n);
void lock_entry_free(struct lock_entry *l);

/* Returns whether a request for that mode could be granted now, if the queue were empty. */
bool lock_admits(const struct lock *l, enum lock_mode mode);
/* Returns whether a new request for the lock of the node cannot be granted now. */
bool lock_must_wait(const struct cell *c, const struct node *n, enum lock_mode mode);
static inline bool lock_delayed(const struct lock *l)
{
	return l->delay_ns > 0;
}

/* Returns how long the waiter has waited, by the display clock. That clock may have gone back. */
static inline int64_t waited_ms(const struct cell *c, const struct lock_waiter *w)
{
	return w->since_unix_ms >= 0 && w->since_unix_ms < c->meta.wall_unix_ms
		       ? c->meta.wall_unix_ms - w->since_unix_ms
		       : 0;
}

/* The parameters of an acquire. */
struct lock_request {
	struct session_entry *session;
	struct handle_id handle;
	enum lock_mode mode;
	int64_t lock_delay_ns;
	int64_t wait_ns;
	struct bytes owner; /* borrowed */
	bool probe;
};

/* Grants the lock. The caller checked that it is free for that mode, and must call lock_settle()
 * after. */
const struct lock_holder *lock_grant(struct cell *c, struct node_entry *n,
				     const struct lock_request *request);
void lock_enqueue(struct cell *c, struct node_entry *n, const struct lock_request *request);

/* Ends a hold. `failed` says whether the lock-delay follows. */
void lock_drop_holder(struct cell *c, struct node_entry *n, uint32_t position, bool failed,
		      enum error why);
void lock_drop_waiter(struct cell *c, struct node_entry *n, uint32_t position, enum error why);
/* Do the same for many waiters and holders of one lock: each is only marked, and the others move
 * once, in lock_finish_drops(). Until then every ticket and every grant keeps its position. */
struct pending_drops {
	uint32_t count, first, last; /* waiters; all zero: none */
	uint32_t holds, first_hold;  /* holders; likewise */
};
void lock_drop_holder_later(struct cell *c, struct node_entry *n, uint32_t position, bool failed,
			    enum error why, struct pending_drops *gaps);
void lock_drop_waiter_later(struct cell *c, struct node_entry *n, uint32_t position, enum error why,
			    struct pending_drops *gaps);
void lock_finish_drops(struct cell *c, struct lock_entry *l, struct pending_drops *gaps);
/* Decides whether the lock passes over this waiter. */
void lock_set_absent(struct cell *c, struct node_entry *n, uint32_t position, bool is_absent);
/* Takes a grant back from a claim, which returns to its position in the queue as absent. */
void lock_recall_grant(struct cell *c, struct lock_user *user);
void lock_end_delay(struct cell *c, struct node_entry *n);
/* Returns the position of the waiter that could have the lock now, or else `waiter_count`. */
uint32_t lock_next_grant(const struct lock *l);
/* Returns whether there is such a waiter for the lock of the node. */
bool lock_has_grants_left(const struct cell *c, const struct node_entry *n);
/* Opens some locks of a restored cell whose wait is over. */
void restore_wait_continue(struct cell *c);
/* Grants the lock to waiters that can have it, until the batch is over, and to one in any case.
 * Updates digest, dirty row and indexes. Must end every change of a lock. */
void lock_settle(struct cell *c, struct node_entry *n);

/* Returns UINT32_MAX if there is no holder with that grant. */
uint32_t lock_holder_position(const struct lock *l, struct grant grant);
/* Returns the position of a ticket that must be there: a lock user has it. */
uint32_t lock_waiter_position(const struct lock *l, struct revision ticket);

/* Change the arrays alone; load.c and multi.c use them too. */
void lock_close_gaps(struct lock_entry *l);
/* These two copy the text of the owner. */
void lock_put_holder(struct lock_entry *l, uint32_t position, const struct lock_holder *h);
void lock_append_waiter(struct lock_entry *l, const struct lock_waiter *w);

/* ---- lock_ops.c ---------------------------------------------------------------------------- */

/* Copies the grant into the result. */
void result_set_grant(struct result *r, const struct lock *l, const struct lock_holder *h);

bool acquisition_is_sound(const struct acquisition *a);
/* Applies an ACQUIRE whose space has been admitted. */
enum error lock_acquire(struct cell *c, const struct entry *e, struct result *r);
enum error apply_acquire(struct cell *c, const struct entry *e, struct result *r);
enum error apply_release(struct cell *c, const struct entry *e, struct result *r);
enum error apply_cancel(struct cell *c, const struct entry *e, struct result *r);
/* Releases the hold of the handle that an ENTRY_CLOSE names, or ends its wait. */
void lock_release_or_cancel(struct cell *c, struct node_entry *n, const struct entry *close);
enum error apply_lock_delay_end(struct cell *c, const struct entry *e, struct result *r);
enum error apply_revoke(struct cell *c, const struct entry *e, struct result *r);

#endif
