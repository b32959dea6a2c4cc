/*
 * Handles inside the library. The fields below `mutex` are guarded by it.
 */
#ifndef CHUBBY_HANDLE_H
#define CHUBBY_HANDLE_H

#include <uthash.h>

#include "driver/driver.h"
#include "wire/path.h"

/* Records whether the application knows that its lease has run out: see report.c. */
enum lapse { LAPSE_NONE, LAPSE_SEEN, LAPSE_FINAL };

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
	atomic_int lapse;       /* an enum lapse, of the latest grant */
	/* This is true from a grant until the handle's own release, also if the lock is lost. */
	atomic_bool shows_fence_name;
	pthread_mutex_t mutex;
	struct hold hold;
	char *sequencer;  /* owned; of the latest grant, NULL before the first */
	char *fence_name; /* owned; NULL before the first grant, then constant */
	uint64_t fencing_token;
	uint64_t grant;            /* revision of the latest grant, */
	uint64_t lost_grant;       /* and of the latest one that the cell took away */
	struct queued_event *loss; /* owned; reports that, until a watch has taken it */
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

/* ---- handle.c -------------------------------------------------------------------------------- */
/* Makes the handle that an OPEN got. The caller has checked the answer. */
struct chubby_handle *handle_new(struct chubby *cell, const struct request *asked,
				 const struct reply *answer);
/* Frees the handle. Calls that are under way do not refer to it any more. */
void handle_unlink_free(struct chubby_handle *h);
/* Does the same without waiting, for a handle that was never watched or whose events have ended. */
void handle_drop(struct chubby_handle *h);
/* Frees the handles that are left when the connection is freed. */
void handles_free(struct chubby *cell);
/* Refuses NULL with INVALID_ARGUMENT and a message. */
MUST_USE enum chubby_code handle_check(const struct chubby_handle *h,
				       struct chubby_error *ret_error);

/* Returns a copy of the sequencer that calls on the handle bring; the caller frees it. NULL:
 * there is none. */
MUST_USE char *handle_guard(struct chubby_handle *h);

/* Returns whether a copy may answer a read of the handle. If not, the master has to check
 * something, or the read fails. */
bool handle_may_use_copies(const struct chubby_handle *h);
/* Frees the handle, and closes it in the background. */
void handle_give_back(struct chubby_handle *h);
/* Gives an ACQUIRE the handle's text. */
void owner_add(struct chubby_call *call, struct chubby_handle *h);
/* Gives an ACQUIRE the handle's flags. */
void wait_flags_add(struct request *r, const struct chubby_handle *h);

/* ---- results.c ------------------------------------------------------------------------------- */
void stat_from_wire(const struct wire_stat *w, struct chubby_stat *ret_stat);
/* Sets the members to 0 that describe the node's lock. */
void stat_forget_lock(struct chubby_stat *stat);

/* Adds a page to the call's listing. True: there are more, and the call asks for the next one. */
MUST_USE bool read_dir_take(struct chubby_call *call);

/* Does for the contenders of a lock what read_dir_take() does. */
MUST_USE bool contenders_take(struct chubby_call *call);

/* ---- events.c -------------------------------------------------------------------------------- */
/* Wakes the threads that wait for an event of the handle. */
void handle_events_wake(struct chubby_handle *h);
/* Frees the events of a handle that is being closed. Afterwards no other thread runs its callback,
 * or waits for its events. */
void handle_events_end(struct chubby_handle *h);

/* ---- hold.c: session/hold.h, for handles that threads share ---------------------------------- */
/* Notes a grant and copies it. It came with the answer to the request of `asked`. False: the
 * grant had already ended, and the handle does not hold the lock by it. */
bool grant_keep(struct chubby_handle *h, struct hold_mark asked, const struct wire_grant *g);
/* Applies the unanswered deletes to a handle that was created together with its grant. */
void deletions_apply(struct chubby_handle *h, uint64_t grant);
/* Notes that the cell took this grant away, and owns the event that says so. */
void grant_lost(struct chubby_handle *h, uint64_t grant, struct queued_event *event);
/* Notifies a new watch that the handle has lost its lock before. */
void grant_loss_report(struct chubby_handle *h);
/* Returns what the handle held when this DELETE or MULTI was asked. */
struct hold_mark holds_mark(const struct chubby_call *c, const struct chubby_handle *h);
/* Whether the handle does not hold its lock any more after this operation of a multi. Called
 * with the users_mutex. */
bool handle_hold_ends_with(const struct chubby_handle *h, const struct wire_multi_op *op);

#endif
