/*
 * holds: the functions of chubby_hold.h, built on the asynchronous calls of chubby.h.
 *
 *   client.c    a client, its connections, and the thread for its timers and cancellations
 *   steps.c     the state machine of one hold, from its first request to its end
 *   hold.c      the functions that the application calls on a hold
 *   errand.c    runs the blocking steps of recipes in the client's session
 *   files.c     reads, and writes that a hold guards
 *   fence_sql.c the statements that begin a fenced transaction
 *   follower.c  follows a file or a leader
 *   signal.c    wakes the application
 *
 * One mutex guards a client and all its holds, and any thread that has it may advance a hold.
 * Nothing waits for the cell with that mutex. Discarding a call or closing a handle does wait for
 * its running callback, so callbacks never wait for the mutex: if it is taken, they leave the hold
 * to the client's thread.
 */
#ifndef CHUBBY_HOLDS_HOLDS_H
#define CHUBBY_HOLDS_HOLDS_H

#include <pthread.h>
#include <stdatomic.h>
#include <sys/types.h>

#include "base/time.h"
#include "chubby_hold.h"

#define HOLD_BACKOFF_MIN_NS (20 * NS_PER_MS)
#define HOLD_DATABASES 3 /* the values of enum chubby_database */

struct errand;

struct hold_signal {
	pthread_cond_t changed;
	int fd; /* an eventfd, or -1 */
	bool is_fd_readable;
};

/* A connection outlives its expiry for as long as holds use its handles and calls. */
struct hold_connection {
	struct chubby_client *client;
	struct chubby *cell; /* owned */
	uint32_t users;
	int64_t began_ns;
	atomic_uint lapses;      /* how often its lease has run out */
	int64_t silent_until_ns; /* A release was not confirmed shortly before this time. */
	struct hold_connection *next;
};

struct chubby_client {
	struct chubby_config *config; /* owned */
	_Atomic(pid_t) pid;           /* of the process that first used the cell; 0: none has */
	atomic_int bell;              /* an eventfd that wakes the thread; -1: there is no thread */
	atomic_bool is_cancelled, has_connected;
	atomic_bool wants_scan; /* Any hold may have changed. */
	atomic_int cancellers;  /* The client is not freed while one of them rings the bell. */

	pthread_mutex_t mutex;
	pthread_t thread;
	bool is_freed, has_warned;
	int64_t answered_ns; /* when the cell last answered an attempt of any hold */
	int64_t due_ns;      /* No hold has an earlier timer. */
	struct hold_connection *connections; /* owned; the newest first */
	struct chubby_hold *holds;           /* borrowed from the application */
	struct errand *errands;              /* borrowed; reads and followers */
	struct chubby_error outage;          /* Its message is the latest known cause, or empty. */

	pthread_mutex_t news_mutex; /* guards the next list; nothing else is locked under it */
	struct chubby_hold *news;   /* the holds that callbacks have left to the thread */
};

enum hold_step {
	HOLD_STEP_PAUSE,    /* The next attempt begins at `due_ns`. */
	HOLD_STEP_LOCK,     /* opens the node and waits for its lock */
	HOLD_STEP_MKDIR,    /* creates a missing parent */
	HOLD_STEP_OPEN,     /* opens the directory of an election */
	HOLD_STEP_CAMPAIGN, /* waits for its lock */
	HOLD_STEP_ANNOUNCE, /* creates the file with the leader's address */
	HOLD_STEP_CLEAR,    /* deletes that file of a former leader */
	HOLD_STEP_CONFIRM,  /* has the grant, and waits for a valid lease */
	HOLD_STEP_HELD,
	HOLD_STEP_ENDED,
};

struct chubby_hold {
	struct chubby_client *client;
	char *path, *owner, *address; /* owned; the last two may be NULL */
	struct chubby_acquire_options options;
	bool is_ephemeral, is_background;
	int64_t wait_until_ns;   /* the end of the wait for the lock */
	int64_t answer_until_ns; /* the end of the wait for a master */

	enum hold_step step;
	int64_t due_ns, backoff_ns;
	size_t parent_bytes; /* the prefix of the path that HOLD_STEP_MKDIR creates */
	struct hold_connection *connection;
	struct chubby_call *call;        /* owned */
	struct chubby_lock *lock;        /* owned */
	struct chubby_handle *announced; /* owned; keeps the file with the address */
	unsigned lapses;                 /* of the connection, at the grant */

	char *fence_name, *sequencer; /* owned; written once, before the token */
	_Atomic(uint64_t) token;
	_Atomic(char *) fence_sql[HOLD_DATABASES]; /* owned; each is made at its first use */
	_Atomic(char *) cause;                     /* owned; why the cell has taken the lock away */
	atomic_bool is_cancelled;
	bool is_awaited;    /* The acquiring thread waits for `call`; no other may advance. */
	bool is_grant_news; /* No wait has reported the grant yet. */
	bool is_released;
	enum chubby_code release_code;
	struct chubby_error error; /* why the hold has ended, or its latest attempt has failed */
	struct hold_signal signal;
	struct errand *writes; /* borrowed; the end of the hold cancels them */

	struct chubby_hold *prev, *next, *news_prev, *news_next;
};

/* ---- client.c ------------------------------------------------------------------------------- */

bool hold_client_is_inherited(const struct chubby_client *c);
/* Refuses a client that is NULL or inherited. */
enum chubby_code hold_client_check(const struct chubby_client *c, struct chubby_error *ret_error);
/* Take and release the mutex for a thread of the application, which cannot be cancelled in between.
 * The second one frees a client that has no user left. */
int hold_client_enter(struct chubby_client *c);
void hold_client_leave(struct chubby_client *c, int cancel_state);
/* Does the same as hold_client_enter(), and binds the client to this process. */
int hold_client_adopt(struct chubby_client *c);
/* Sets a flag that cancels waits, and wakes the thread. It is async-signal-safe. */
void hold_client_cancel(struct chubby_client *c, atomic_bool *flag);
/* Has the hold advanced, from one of its callbacks. */
void hold_notify(struct chubby_hold *h);

/* The remaining functions need the mutex. */

/* Starts the client's thread, unless it is running. */
enum chubby_code hold_client_start(struct chubby_client *c, struct chubby_error *ret_error);
enum chubby_code hold_client_add(struct chubby_hold *h, struct chubby_error *ret_error);
void hold_client_remove(struct chubby_hold *h);
void hold_timer_set(struct chubby_hold *h, int64_t due_ns);
/* Returns whether a call that waits until `until_ns` tries again after this failure. */
bool hold_client_retries(const struct chubby_client *c, enum chubby_code code, int64_t until_ns);
/* Explains once why a wait without a limit does not end. */
void hold_client_warn(struct chubby_client *c, const struct chubby_error *e, int64_t until_ns);
/* Returns why no master answers, such as a wrong address, or `otherwise` if no cause is known. The
 * text is valid until the mutex is released. */
const char *hold_client_cause(struct chubby_client *c, const char *otherwise);
int64_t hold_backoff_next(int64_t backoff_ns);
/* Gets a connection that has not expired. */
enum chubby_code hold_connection_get(struct chubby_client *c,
				     struct hold_connection **ret_connection,
				     struct chubby_error *ret_error);
void hold_connection_put(struct hold_connection *k);
/* Returns how long to wait for the confirmation of a release, or of the session's end. */
int64_t hold_connection_timeout_ms(const struct hold_connection *k);

/* ---- signal.c ------------------------------------------------------------------------------- */

void hold_signal_init(struct hold_signal *s);
void hold_signal_release(struct hold_signal *s);
/* Creates the descriptor if necessary. It is not readable before the next hold_signal_set(). */
int hold_signal_fd(struct hold_signal *s);
void hold_signal_set(struct hold_signal *s, bool has_news);
/* Waits with the client's mutex, and may return early. False: `wait_ms`, which ends at `until`, is
 * over. */
bool hold_signal_await(struct hold_signal *s, struct chubby_client *c, int64_t wait_ms,
		       const struct timespec *until);

/* ---- steps.c -------------------------------------------------------------------------------- */

/* Takes the steps that are due, notices a loss, and wakes the hold's waiters. */
void hold_advance(struct chubby_hold *h);
bool hold_is_cancelled(const struct chubby_hold *h);
/* Returns whether chubby_hold_wait() returns at once. */
bool hold_has_news(const struct chubby_hold *h);
/* Gives up the hold's wait or lock, and its connection, without waiting. If `ret_call` is not NULL,
 * it receives the call that releases the lock. */
void hold_drop(struct chubby_hold *h, struct chubby_call **ret_call);

#endif
