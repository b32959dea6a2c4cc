/*
 * Calls: every function of chubby.h that asks the cell makes one.
 *
 * There is one path for all of them. client_call_start() hands the request to the library thread,
 * which takes the answer. client_call_finish_begin() waits for that, and then the function reads
 * the answer, until client_call_finish_end(). A function that blocks is a start and a finish. The
 * two forms differ in where the call lives:
 *
 *   it blocks        The call lives on the stack of its function, which stays inside the library
 *                    (client_enter()) from start to finish. So its connection and its handle stay
 *                    as well, and what the request points to is not copied.
 *   it does not      The call is allocated, with copies of what the request points to. The
 *                    application refers to it until it finishes or discards the call, the library
 *                    thread until it is done, and its Cancel while that is under way; the last one
 *                    frees it. It is done once: `done` is set, waiters wake, and its callback is
 *                    queued unless the call was discarded before. What a discarded call got is
 *                    given back by calls without a caller.
 *
 * Locks: the cell's calls_mutex before the callback threads'.
 */
#ifndef CHUBBY_CLIENT_CALL_H
#define CHUBBY_CLIENT_CALL_H

#include "driver/handle.h"

#include <time.h>

/* The kind with which an ephemeral lock is finished. No other function accepts its call. */
#define CALL_EPHEMERAL_LOCK MESSAGE_KIND_END
#define CALL_WHAT_BYTES 128
#define CALL_ARGUMENTS_MAX_BYTES ((size_t)4 << 20)

/* The state of a handle when a call was asked that may change what it holds. */
struct held_row {
	uint64_t handle_number;
	uint8_t token[WIRE_HANDLE_MAX_BYTES];
	size_t token_size;
	struct hold_mark mark;
};

/* The extra request fields for the calls of a struct chubby_lock: see lock_calls.c. */
struct lock_call {
	struct bytes ephemeral_path; /* see struct session_request, also for the next one */
	int64_t wait_until_ns;
	bool keeps_node, may_read;      /* see struct session_request */
	struct chubby_handle *unlocked; /* of a CLOSE; freed when the call is done */
	bool claim_id_is_private;       /* see struct session_request */
};

struct chubby_call {
	struct chubby *cell; /* borrowed */
	bool blocks;
	char what[CALL_WHAT_BYTES]; /* "set /ls/…", for errors */

	/* The question to the cell. */
	struct request request; /* what it points to stays until the call is done */
	int64_t deadline_ns;
	struct arena arguments;               /* owned: copies of what the request points to */
	char *guard;                          /* owned: request.guard_sequencer; may be NULL */
	uint8_t token[WIRE_HANDLE_MAX_BYTES]; /* request.handle */
	uint64_t handle_number;               /* 0: the call is on no handle */
	struct watch_wish watch;              /* of the WATCH of a handle; else its flags are 0 */
	struct cache_wish cache;
	struct lock_call lock;

	/* See hold.c. */
	bool notes_held; /* an ACQUIRE or a RELEASE: */
	struct hold_mark held;
	struct held_row *held_rows; /* owned; of a DELETE or a MULTI */
	uint32_t held_count;
	bool deletes_held_lock; /* another thread holds it, through another handle */
	bool is_deletion;       /* it is in cell->deletions */
	struct chubby_call *previous_deletion, *next_deletion;

	/* The answer: the library thread's until the call is done. */
	enum error error;
	int64_t answered_ns;
	struct reply reply;                  /* OK: points into `arena` */
	struct arena arena;                  /* owned */
	char message[CALL_MESSAGE_BYTES];    /* not OK: what the cell or the session said */
	bool says_all;                       /* the message needs no other words */
	int64_t failed_op;                   /* a refused MULTI: which operation; -1: about none */
	struct chubby_dir dir;               /* owned: the pages of a listing so far */
	struct chubby_contenders contenders; /* likewise */

	/* The library thread uses these. */
	struct post post, cancel_post;
	uint64_t session_call; /* of session_call(); 0: not begun */

	/* If the call blocks, the library thread posts this, once for its answer and once for a
	 * Cancel. After the last one it does not use the call any more. */
	sem_t answered;

	/* These are for calls that do not block. */
	chubby_done_callback *function; /* may be NULL */
	void *context;
	atomic_uint references;
	atomic_bool cancelled, done;

	/* Guarded by the cell's calls_mutex, unless the call blocks. */
	struct chubby_handle *handle;   /* borrowed; NULL: none, or closed since */
	struct chubby_handle **handles; /* of a MULTI, as many as operations, likewise */
	bool discarded;
	pthread_cond_t changed;
	/* Neighbours in cell->calls, until the call is finished, or discarded and done. */
	struct chubby_call *previous, *next;

	/* Guarded by the callback threads' mutex. */
	bool queued;
	uint64_t order; /* see struct queued_event */
	struct chubby_call *queued_previous, *queued_next;
};

/* A request that is prepared on the stack. It may point to what the application lent. */
struct client_request {
	struct request request;
	int64_t deadline_ns; /* 0: the connection's default */
	const char *verb;    /* for errors: "set"; NULL: none */
	const char *path;    /* likewise */
	struct watch_wish watch;
	struct lock_call lock;
	bool only_if_unused; /* of a DELETE */
	bool may_keep;       /* see struct cache_wish; only for a call that blocks */
	/* These are for a MULTI, and belong to the call from client_call_start() on. */
	struct arena arguments;         /* owned */
	char *guard;                    /* owned */
	struct chubby_handle **handles; /* in `arguments` */
};

/* Whether a call blocks, and if not, its callback. */
struct call_form {
	struct chubby_call *here; /* where a call that blocks lives; NULL: it does not block */
	chubby_done_callback *done;
	void *context;
	struct chubby_call **ret_call;
};

static inline struct call_form form_blocking(struct chubby_call *here)
{
	return (struct call_form){.here = here};
}

static inline struct call_form form_callback(chubby_done_callback *done, void *context,
					     struct chubby_call **ret_call)
{
	return (struct call_form){.done = done, .context = context, .ret_call = ret_call};
}

/* ---- call_start.c ---------------------------------------------------------------------------- */

/* Hands the request to the library thread. The caller has called client_enter(), and does not call
 * client_leave(): this function does so, or, if the call blocks, client_call_finish_end(). A call
 * that blocks never fails here; its finish says how it ended. The others fail with CANCELLED when
 * the connection is being closed, and then there is no call. */
MUST_USE enum chubby_code client_call_start(struct chubby *cell, const struct client_request *ask,
					    struct call_form form, struct chubby_error *ret_error);
/* Enters the library, and then does the same. */
MUST_USE enum chubby_code client_call_start_in(struct chubby *cell,
					       const struct client_request *ask,
					       struct call_form form,
					       struct chubby_error *ret_error);
/* The same for a call on a handle, which brings the handle's sequencer. A call that blocks fails
 * with CANCELLED if the handle was poisoned. */
MUST_USE enum chubby_code client_call_start_on(struct chubby_handle *h,
					       const struct client_request *ask,
					       struct call_form form,
					       struct chubby_error *ret_error);

/* Refuses what is no path, with INVALID_PATH and a message. */
MUST_USE enum chubby_code path_argument_check(const char *verb, const char *path,
					      struct chubby_error *ret_error);

/* A call that does not block, and was not sent. `h` may be NULL. */
struct chubby_call *client_call_new(struct chubby *cell, struct chubby_handle *h,
				    const struct client_request *ask);
/* Gives the call the time that the connection allows. */
void client_call_deadline_default(struct chubby_call *call);
/* The library thread did not take the call: says so in its answer. */
void client_call_refuse(struct chubby_call *call);

/* ---- call.c ---------------------------------------------------------------------------------- */

/* Waits until the call is done. False: it cannot be finished like this, *ret_code says why, and
 * the call stays unfinished. True: *ret_code is its result, and client_call_finish_end() must
 * follow. */
MUST_USE bool client_call_finish_begin(struct chubby_call *call, enum message_kind kind,
				       enum chubby_code *ret_code, struct chubby_error *ret_error);
void client_call_finish_end(struct chubby_call *call);
/* Finishes a call whose answer is its code alone. */
MUST_USE enum chubby_code client_call_finish(struct chubby_call *call, enum message_kind kind,
					     struct chubby_error *ret_error);
/* OK, or the message "what: why" in ret_error. */
enum chubby_code client_call_result(const struct chubby_call *call, struct chubby_error *ret_error);

/* Sends a CLOSE without waiting for its answer. */
void client_call_close_unawaited(struct chubby *cell, struct bytes token);
/* Sends an UNCLAIM without waiting for its answer. */
void client_claim_give_back(struct chubby *cell, const struct wire_claim *claim);
/* Gives back what the call got, since its answer is not used. */
void client_call_dispose(struct chubby_call *call);
/* Frees what the call owns, but not the call. */
void client_call_release(struct chubby_call *call);

/* Calls that do not block, on a handle that is poisoned, or about to be freed. */
void client_calls_poison(struct chubby_handle *h);
void client_calls_detach(struct chubby_handle *h);
/* Frees the calls that are left when the connection is freed. */
void client_calls_free(struct chubby *cell);

/* Adds the call to the list of the cell's calls that do not block. */
void client_call_link(struct chubby_call *call);
/* Removes the call from the list. Called with the calls_mutex. */
void client_call_unlink(struct chubby_call *call);
/* Drops a reference; the last one frees the call. */
void client_call_unref(struct chubby_call *call);

/* ---- call.c, for the library thread ---------------------------------------------------------- */

/* The answer is there. */
void client_call_answered(struct chubby_call *call);
/* The Cancel was carried out. */
void client_call_cancel_answered(struct chubby_call *call);
/* Whether the call is to end before it begins. */
bool client_call_is_cancelled(const struct chubby_call *call);

/* ---- lock_calls.c, for the library thread ---------------------------------------------------- */

/* Creates the handle of an ephemeral lock that was granted, or frees that of an unlock. */
void lock_call_answered(struct chubby_call *call);
void lock_call_close_sent(struct chubby *cell, struct bytes token);

/* ---- call_wait.c ----------------------------------------------------------------------------- */

/* The time at which an acquire that begins now, and does not wait for the lock, stops waiting
 * for a master. */
int64_t client_try_deadline(const struct chubby *cell);
/* Waits for the answer to a call that blocks. The calling thread may be cancelled (pthread_cancel)
 * while it waits for a lock; then nothing of the call is left. */
void client_call_wait_here(struct chubby_call *call);
/* Returns the end of a wait that begins now, on the monotonic clock; nothing if it is below 0. */
struct timespec client_wait_until(int64_t wait_ms);
/* Waits for a call that does not block; -1: without a limit. True: it is done. */
bool client_call_wait_done(struct chubby_call *call, int64_t wait_ms);

#endif
