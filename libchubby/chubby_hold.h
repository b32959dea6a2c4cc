/*
 * Holds locks of a chubby cell, fences storage, and follows files and leaders, without callbacks.
 * chubby_hold(3), chubby_fence(3) and chubby_follower_new(3) have the details and examples.
 *
 * A *client* opens sessions as they are needed. A *hold* is one acquisition of one lock. Once a
 * hold is lost, it stays lost; acquire the lock again to get a new hold with a new fencing token.
 *
 * Any thread may call any function, but an object must not be in use while it is freed. A client,
 * its holds and its followers can be freed in any order. They stay with the parent after a fork().
 * `ret_error` may be NULL. For `wait_ms`, -1 means no limit, and 0 or another negative number means
 * no wait.
 */
#ifndef CHUBBY_HOLD_API_H
#define CHUBBY_HOLD_API_H

#include "chubby.h"

#ifdef __cplusplus
extern "C" {
#endif

struct chubby_client;
struct chubby_hold;
struct chubby_follower;

/* Creates a client with a copy of `config`, or with the defaults if that is NULL. This never fails:
 * the first use connects. All calls of a client share one session. */
CHUBBY_API struct chubby_client *chubby_client_new(const struct chubby_config *config);
/* Cancels all present and future waits of the client. It is safe in a signal handler. Locks stay
 * held until they are released. NULL is allowed. */
CHUBBY_API void chubby_client_cancel(struct chubby_client *client);
/* The session ends once the client and all its holds and followers are freed. NULL is allowed. */
CHUBBY_API void chubby_client_free(struct chubby_client *client);

/* Use these two only with this header. In the struct chubby_acquire_options of chubby.h,
 * CHUBBY_WAIT_FOREVER means NOT to wait, and CHUBBY_NO_LOCK_DELAY is invalid. */
#define CHUBBY_WAIT_FOREVER (-1)
#define CHUBBY_NO_LOCK_DELAY (-2)

/* Zero selects the safe default for every member. */
struct chubby_hold_options {
	bool shared;           /* Other shared holders are admitted. */
	bool ephemeral;        /* The node exists only while it is in use, for per-key locks. */
	bool background;       /* The acquire returns at once; chubby_hold_wait() has the result. */
	const char *owner;     /* a text that `chubby who` shows */
	const char *address;   /* Makes the path an election, and publishes this for its leader. */
	int64_t lock_delay_ms; /* 1 to 60000, or CHUBBY_NO_LOCK_DELAY; the default is 15 s */
	uint64_t reserved[8];  /* must be zero */
};

/* Acquires the lock, and creates its node and parents if they are missing. The wait continues
 * through outages and expired sessions. `options` may be NULL. On failure, *ret_hold is NULL.
 *
 * BUSY, DEADLINE_EXCEEDED: the lock was not free at once, or in time. UNAVAILABLE: no master
 * answered in that time, or in 3 seconds if that is longer. CANCELLED: the wait was cancelled. */
CHUBBY_MUST_USE CHUBBY_API enum chubby_code chubby_hold_acquire(
	struct chubby_client *client, const char *path, int64_t wait_ms,
	const struct chubby_hold_options *options, struct chubby_hold **ret_hold,
	struct chubby_error *ret_error);

/* These are 0 and "" until the lock is granted. After that they never change, and stay valid until
 * the hold is freed. */
CHUBBY_API uint64_t chubby_hold_token(const struct chubby_hold *hold);
CHUBBY_API const char *chubby_hold_fence_name(const struct chubby_hold *hold);
CHUBBY_API const char *chubby_hold_sequencer(const struct chubby_hold *hold);

/* Returns true from the grant until the release or any loss: the lease has run out, the session has
 * ended, the lock was revoked, or its node was deleted. */
CHUBBY_API bool chubby_hold_is_held(struct chubby_hold *hold);

enum chubby_hold_state {
	CHUBBY_HOLD_WAITING = 1,   /* A background acquire has no result yet. */
	CHUBBY_HOLD_HELD = 2,      /* The lock is held. */
	CHUBBY_HOLD_CANCELLED = 3, /* The program has cancelled; a granted lock is still held. */
	CHUBBY_HOLD_ENDED = 4,     /* The lock was lost or released, or the acquire has failed. */
};

/* Sleeps for `wait_ms`, and returns the state. It returns early if the hold has ended or was
 * cancelled, and once to report the grant of a background acquire. `ret_error` explains every
 * state but HELD; its code is LOCK_LOST after any loss. */
CHUBBY_API enum chubby_hold_state chubby_hold_wait(struct chubby_hold *hold, int64_t wait_ms,
						   struct chubby_error *ret_error);
/* Returns a descriptor that is readable whenever chubby_hold_wait() would return early, or -1 with
 * errno. The first call creates it. Do not read or close it. */
CHUBBY_API int chubby_hold_fd(struct chubby_hold *hold);
/* Does the same as chubby_client_cancel(), for this hold alone. */
CHUBBY_API void chubby_hold_cancel(struct chubby_hold *hold);

/* Releases the lock, and waits at most 2 seconds for the cell. OK: the lock was held throughout.
 * LOCK_LOST: it was lost earlier. OUTCOME_UNKNOWN: no loss is known, but the cell has not confirmed
 * that, and the release continues in the background. NOT_HELD: it was never granted. */
CHUBBY_API enum chubby_code chubby_hold_release(struct chubby_hold *hold,
						struct chubby_error *ret_error);
/* Releases the lock if necessary, and frees the hold. With the option `background`, this waits for
 * the cell only if it ends the session. NULL is allowed. */
CHUBBY_API void chubby_hold_free(struct chubby_hold *hold);

/* ---- fenced storage ------------------------------------------------------------------------- */

enum chubby_database {
	CHUBBY_POSTGRESQL = 1,
	CHUBBY_MARIADB = 2,
	CHUBBY_SQLITE = 3,
};

/* Returns the SQL that begins a fenced transaction, in a database where `chubby fence install` has
 * run. Execute it in place of BEGIN, with PQexec(), mysql_query() or sqlite3_exec(), and roll back
 * after any error. The text is never NULL or empty, and stays valid until the hold is freed. Before
 * the grant, it is a text that the fence rejects. */
CHUBBY_MUST_USE CHUBBY_API const char *chubby_hold_fence_sql(struct chubby_hold *hold,
							     enum chubby_database database);

#define CHUBBY_FENCED_FILE_MAX_BYTES (1 << 30)

/* These pass the fence of a file in the file system, and then read it or replace it atomically.
 * They do not use the cell, and cancelling has no effect. Pass chubby_hold_fence_name() and
 * chubby_hold_token(), or those values of any other lock. Free the contents with
 * chubby_contents_free(), which is also allowed after a failure.
 *
 * LOCK_LOST: the token is stale. NOT_FOUND: the token was recorded, but there is no file to read.
 * BUSY, DEADLINE_EXCEEDED: another process stayed inside the fence for `wait_ms`. */
CHUBBY_MUST_USE CHUBBY_API enum chubby_code chubby_file_read(const char *path,
							     const char *fence_name, uint64_t token,
							     int64_t wait_ms,
							     struct chubby_contents *ret_contents,
							     struct chubby_error *ret_error);
CHUBBY_MUST_USE CHUBBY_API enum chubby_code chubby_file_write(const char *path,
							      const char *fence_name,
							      uint64_t token, const void *data,
							      size_t size_bytes, int64_t wait_ms,
							      struct chubby_error *ret_error);

/* ---- files and leaders ---------------------------------------------------------------------- */

/* Reads the present contents of a file, through outages and expired sessions. Free them with
 * chubby_contents_free(), which is also allowed after a failure. UNAVAILABLE: no master answered
 * within `wait_ms`, or in 3 seconds if that is longer. */
CHUBBY_MUST_USE CHUBBY_API enum chubby_code chubby_client_read(struct chubby_client *client,
							       const char *path, int64_t wait_ms,
							       struct chubby_contents *ret_contents,
							       struct chubby_error *ret_error);

/* Writes a file only if the lock is held at that instant. The file and its parents are created if
 * they are missing. Cancelling has no effect, so a leader can still save its last checkpoint.
 *
 * LOCK_LOST, NOT_HELD: nothing was written. OUTCOME_UNKNOWN: the cell did not answer within
 * `wait_ms` (at least 3 seconds), or before the hold ended. The write then takes effect while the
 * cell still reserves the lock for this hold, or not at all. */
CHUBBY_MUST_USE CHUBBY_API enum chubby_code chubby_hold_write(struct chubby_hold *hold,
							      const char *path, const void *data,
							      size_t size_bytes, int64_t wait_ms,
							      struct chubby_error *ret_error);

enum chubby_follow {
	CHUBBY_FOLLOW_FILE = 1,   /* The value is its contents, and the version their generation. */
	CHUBBY_FOLLOW_LEADER = 2, /* The value is the address, and the version the fencing token. */
};

/* Begins to follow a file, or the leader of an election, in the background. Neither the path nor
 * the cell has to be there yet. On failure, *ret_follower is NULL. */
CHUBBY_MUST_USE CHUBBY_API enum chubby_code chubby_follower_new(
	struct chubby_client *client, enum chubby_follow kind, const char *path,
	struct chubby_follower **ret_follower, struct chubby_error *ret_error);
/* Waits for the first value, or for one that differs from the last that was returned. Versions in
 * between may be skipped. Free the value as after chubby_client_read(). `ret_version` may be NULL.
 * While nobody leads, the value is "" and the version 0.
 *
 * DEADLINE_EXCEEDED: there is nothing new, which is also the result during an outage. CANCELLED.
 * Any other error, such as NOT_FOUND for a missing file, is returned once; following continues. */
CHUBBY_MUST_USE CHUBBY_API enum chubby_code chubby_follower_next(struct chubby_follower *follower,
								 int64_t wait_ms,
								 struct chubby_contents *ret_value,
								 uint64_t *ret_version,
								 struct chubby_error *ret_error);
/* These do the same as chubby_hold_fd() and chubby_hold_cancel(), for chubby_follower_next(). */
CHUBBY_API int chubby_follower_fd(struct chubby_follower *follower);
CHUBBY_API void chubby_follower_cancel(struct chubby_follower *follower);
/* NULL is allowed. */
CHUBBY_API void chubby_follower_free(struct chubby_follower *follower);

#ifdef __cplusplus
}
#endif

#endif
