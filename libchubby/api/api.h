/*
 * api: the functions of chubby.h. Each checks its arguments, makes a request, hands it to the
 * driver (driver/call.h), and says what the answer means. They run on the application's threads.
 *
 *   connect.c                 connects and disconnects
 *   node.c, node_read.c, acl.c, acquire.c, sequencer.c, contenders.c, multi.c
 *                             the calls on nodes and locks
 *   lock_path.c, lock_all.c   locks by their paths, with these calls
 *   lock_ephemeral.c          locks that leave no node behind
 *   offer.c                   waits for a slot or a job
 *   claim.c                   locks with a time to live
 *   watch.c, changes.c        watches of handles, and changes of paths
 *   tool.h                    what only the command line tool and holds may call
 */
#ifndef CHUBBY_API_API_H
#define CHUBBY_API_API_H

#include "driver/call.h"

#define LOCK_DELAY_MAX_MS 60000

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
/* Prepares the request that reads a file by its path. */
MUST_USE enum chubby_code read_prepare(const char *path, struct client_request *ret_request,
				       struct chubby_error *ret_error);

/* ---- acquire.c, sequencer.c ----------------------------------------------------------------- */
/* The mode that a caller asks for. No mode means an exclusive lock. */
enum wire_lock_mode wire_mode_asked(enum chubby_mode mode);
MUST_USE enum chubby_code acquire_options_check(const struct chubby_acquire_options *o,
						struct chubby_error *ret_error);

MUST_USE enum chubby_code wait_flags_check(int flags, struct chubby_error *ret_error);
MUST_USE enum chubby_code acquire_prepare(const struct chubby_acquire_options *options,
					  struct client_request *ret_request,
					  struct chubby_error *ret_error);

/* Does the same as chubby_acquire(). `try_until_ns` is 0, or, if the call does not wait for the
 * lock, the time at which it stops waiting for a master: UNAVAILABLE. */
MUST_USE enum chubby_code handle_acquire(struct chubby_handle *h,
					 const struct chubby_acquire_options *options,
					 int64_t try_until_ns, struct chubby_error *ret_error);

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
	bool ephemeral;
	bool keeps_node, may_read; /* see struct session_request */
	int wait_flags;            /* of an ephemeral lock */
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
void locks_free(struct chubby *cell);

/* ---- lock_ephemeral.c ------------------------------------------------------------------------ */
/* Starts the request that opens and locks a node. chubby_open_locked_finish() finishes it. */
MUST_USE enum chubby_code open_lock_start(const struct wanted_lock *w,
					  const struct chubby_acquire_options *options,
					  struct call_form form, struct chubby_error *ret_error);
/* Makes one attempt with these options, and sets w->handle if it succeeds. */
MUST_USE enum chubby_code ephemeral_lock_obtain(struct wanted_lock *w,
						const struct chubby_acquire_options *options,
						struct chubby_error *ret_error);

#endif
