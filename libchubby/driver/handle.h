/*
 * Handles inside the library. The fields below `mutex` are guarded by it.
 */
#ifndef CHUBBY_HANDLE_H
#define CHUBBY_HANDLE_H

#include <uthash.h>

#include "driver/driver.h"
#include "wire/path.h"

struct chubby_handle {
	struct chubby *cell; /* borrowed */
	uint64_t number;     /* within the session */
	char *path;          /* owned */
	struct bytes inner;  /* the part of it inside the cell */
	uint8_t token[WIRE_HANDLE_MAX_BYTES];
	size_t token_size;
	uint64_t instance; /* of its node */
	bool reads;        /* it was opened for reading */
	/* The handle is only for reading a node that is not ephemeral, and a copy could have
	 * answered each of its calls so far. */
	atomic_bool is_as_new;
	atomic_bool has_guard; /* `guard` is not NULL; readable without the mutex */
	atomic_bool poisoned;
	atomic_int wait_flags;  /* of chubby_set_wait_flags() */
	atomic_bool held;       /* hold.held, readable without the mutex */
	atomic_bool taken_away; /* the cell took the latest grant away; likewise */
	pthread_mutex_t mutex;
	struct hold hold;
	char *sequencer;  /* owned; of the latest grant, NULL before the first */
	char *fence_name; /* owned; NULL before the first grant, then constant */
	uint64_t fencing_token;
	uint64_t grant;            /* revision of the latest grant, */
	uint64_t lost_grant;       /* and of the latest one that the cell took away */
	struct told_event *loss;   /* owned; tells of that, until a watch has taken it */
	uint64_t threatened_grant; /* the latest one whose node another handle was to delete */
	uint64_t taker;            /* the thread that got it: self_deadlock_thread() */
	char *guard;               /* owned; the sequencer that every call brings, NULL: none */
	char *owner;               /* owned; the text that every acquire brings, NULL: none */
	/* The cell's users_mutex guards the next members. */
	UT_hash_handle hh;        /* in the cell's handles, by token */
	UT_hash_handle by_number; /* in its numbered_handles */
	uint64_t answered_grant;  /* revision of the latest grant that an answer brought */
	bool watched_at_cell;     /* the cell was asked to watch it */
	struct chubby_handle *spare_previous, *spare_next; /* see cache_handles.c */
	struct event_queue queue; /* guarded by the callback threads' mutex */
};

struct chubby_call;

/* ---- handle.c ------------------------------------------------------------------------------- */
/* Makes the handle that an OPEN got. The caller has checked the answer. */
struct chubby_handle *handle_new(struct chubby *cell, const struct request *asked,
				 const struct reply *answer);
/* Frees the handle. Calls that are under way do not refer to it any more. */
void handle_unlink_free(struct chubby_handle *h);
/* Refuses NULL with INVALID_ARGUMENT and a sentence. */
MUST_USE enum chubby_code handle_check(const struct chubby_handle *h,
				       struct chubby_error *ret_error);

/* Returns a copy of the sequencer that calls on the handle bring; the caller frees it. NULL:
 * there is none. */
MUST_USE char *handle_guard(struct chubby_handle *h);

/* Returns whether a copy may answer a read of the handle. If not, the master has to check
 * something, or the read fails. */
bool handle_may_use_copies(const struct chubby_handle *h);

/* ---- node.c --------------------------------------------------------------------------------- */
/* Do the same as chubby_open() and chubby_close(), with the time at which the caller stops
 * waiting; 0: as usual. */
MUST_USE enum chubby_code handle_open(struct chubby *cell, const char *path, int flags,
				      const void *initial, size_t initial_bytes,
				      int64_t deadline_ns, struct chubby_handle **ret_handle,
				      bool *ret_created, struct chubby_error *ret_error);
void handle_close(struct chubby_handle *h, int64_t deadline_ns);
/* Asks the master for a handle for reading. `may_keep`: see struct cache_wish. */
MUST_USE enum chubby_code handle_open_to_read(struct chubby *cell, const char *path, bool may_keep,
					      struct chubby_handle **ret_handle,
					      struct chubby_error *ret_error);
/* Frees the handle, and closes it in the background. */
void handle_give_back(struct chubby_handle *h);

void stat_from_wire(const struct wire_stat *w, struct chubby_stat *ret_stat);
/* Sets the members to 0 that tell about the node's lock. */
void stat_forget_lock(struct chubby_stat *stat);

/* Adds a page to the call's listing. True: there are more, and the call asks for the next one. */
MUST_USE bool read_dir_take(struct chubby_call *call);

/* ---- contenders.c --------------------------------------------------------------------------- */
/* Gives an ACQUIRE the handle's text. */
void owner_add(struct chubby_call *call, struct chubby_handle *h);
/* Does for the contenders of a lock what read_dir_take() does. */
MUST_USE bool contenders_take(struct chubby_call *call);

/* ---- watch.c -------------------------------------------------------------------------------- */
/* Wakes the threads that wait for an event of the handle. */
void handle_events_wake(struct chubby_handle *h);
/* Frees the events of a handle that is being closed. Afterwards no other thread runs its callback,
 * or waits for its events. */
void handle_events_end(struct chubby_handle *h);

/* ---- handle_hold.c: session/hold.h, for handles that threads share -------------------------- */
/* Notes a grant and copies it. It came with the answer to the request of `asked`. False: the
 * grant had already ended, and the handle does not hold the lock by it. */
bool grant_keep(struct chubby_handle *h, struct hold_mark asked, const struct wire_grant *g);
/* Notes that the cell took this grant away, and owns the event that says so. */
void grant_lost(struct chubby_handle *h, uint64_t grant, struct told_event *event);
/* Tells a new watch that the handle has lost its lock before. */
void grant_loss_tell(struct chubby_handle *h);
/* Returns what the handle held when this DELETE or MULTI was asked. */
struct hold_mark holds_mark(const struct chubby_call *c, const struct chubby_handle *h);
/* Whether the handle does not hold its lock any more after this operation of a multi. Called
 * with the users_mutex. */
bool handle_hold_ends_with(const struct chubby_handle *h, const struct wire_multi_op *op);

/* ---- acquire.c, sequencer.c ----------------------------------------------------------------- */
/* Gives an ACQUIRE the handle's flags. */
void wait_flags_add(struct request *r, const struct chubby_handle *h);
/* The mode that a caller asks for. No mode means an exclusive lock. */
enum wire_lock_mode wire_mode_asked(enum chubby_mode mode);
MUST_USE enum chubby_code acquire_options_check(const struct chubby_acquire_options *o,
						struct chubby_error *ret_error);

/* Does the same as chubby_acquire(). `try_until_ns` is 0, or, if the call does not wait for the
 * lock, the time at which it stops waiting for a master: UNAVAILABLE. */
MUST_USE enum chubby_code handle_acquire(struct chubby_handle *h,
					 const struct chubby_acquire_options *options,
					 int64_t try_until_ns, struct chubby_error *ret_error);
/* Does the same as chubby_check_sequencer(), with the time at which the caller stops waiting; 0:
 * as usual. */
MUST_USE enum chubby_code sequencer_check(struct chubby *cell, const char *sequencer,
					  int64_t deadline_ns, uint64_t *ret_token,
					  struct chubby_error *ret_error);

/* ---- lock_path.c ----------------------------------------------------------------------------- */
/* Until when chubby_lock() and chubby_lock_all() wait. */
struct lock_until {
	int64_t try_ns;      /* for a master, if they do not wait for the lock; else 0 */
	int64_t deadline_ns; /* for the lock; TIME_NEVER: there is no limit */
};
struct lock_until lock_until(const struct chubby *cell, const struct chubby_acquire_options *o);

/* A lock that chubby_lock() or chubby_lock_all() is to get. */
struct wanted_lock {
	struct chubby *cell;
	const char *path;
	const char *owner; /* may be NULL */
	const struct chubby_acquire_options *options;
	const struct lock_until *until;
	struct chubby_handle *handle; /* NULL: not opened yet */
};
/* Opens the node, and makes it if it does not exist. lock_obtain() does so too. */
MUST_USE enum chubby_code lock_prepare(struct wanted_lock *w, struct chubby_error *ret_error);
/* Acquires the lock. If the node is deleted meanwhile, it is made again. */
MUST_USE enum chubby_code lock_obtain(struct wanted_lock *w, struct chubby_error *ret_error);
/* Closes the handle after a failure, which releases the lock. This goes on in the background if
 * there is no master. */
void lock_give_up(struct wanted_lock *w, enum chubby_code failure);
/* Does the same without waiting, for cancellation_undo_set(). */
void lock_abandon(void *wish);
/* Makes the lock that these functions return. It owns the handle from then on. */
struct chubby_lock *lock_of_handle(struct chubby_handle *h);

#endif
