/*
 * driver: the connection and the library thread, which carry the calls of api/ to the session core.
 *
 * Only the thread that has the turn (library_thread.h) uses the session core and the transport. A
 * function of chubby.h posts a call, and waits for that call alone; nothing is polled. What other
 * threads may read, such as whether the session is safe, is published in atomics.
 *
 *   enter.c             lets threads of the application enter the library, and leave it
 *   library_thread.c    the thread that serves all sessions of the process
 *   session_driver.c    one session on it: feeds the core (session/), carries out its actions
 *   discovery.c         gives a session the servers that DNS names
 *   call.h              the one path of all calls, those that block and those that do not
 *   results.c           the results of chubby.h, made from answers
 *   cache.h             the cache, and its files
 *   handle.c, hold.c    handles, and what they hold
 *   events.c, event_queue.c, callbacks.c
 *                       the events and callbacks that wait for the application
 *   self_deadlock.c     a thread that waits for a lock which its own process holds
 *   forks.c             lets a forked child begin without the state of its parent
 *
 * Lifetimes: chubby_disconnect() waits until the library thread is done with the session and no
 * thread is inside the library with it, and then frees handles and locks.
 */
#ifndef CHUBBY_DRIVER_H
#define CHUBBY_DRIVER_H

#include <pthread.h>
#include <semaphore.h>
#include <stdatomic.h>
#include <sys/types.h>

#include "driver/cache.h"
#include "support/callback_threads.h"
#include "chubby.h"
#include "support/error_report.h"
#include "driver/event_queue.h"
#include "driver/library_thread.h"
#include "support/name_refresh.h"
#include "support/route_refresh.h"
#include "support/session_file.h"
#include "session/hold.h"
#include "session/session.h"

#define CALL_MESSAGE_BYTES 464
/* Longest wait for a master, for an acquire that does not wait for the lock. A change of the
 * master takes half a second, and longer on busy machines. */
#define CLIENT_TRY_NS (3 * NS_PER_S)

enum post_kind { POST_CALL, POST_CANCEL, POST_POISON, POST_CLOSE };

struct post {
	enum post_kind kind;
	struct chubby_call *call; /* borrowed */
	uint64_t handle_number;
	struct post *next;
};

#define CALLBACK_EVENTS_MAX 16

/* The news that the callbacks of a session have not heard yet. Callbacks run on threads of their
 * own (callback_threads.h), so that they may call the library. */
struct callbacks {
	chubby_session_callback *function; /* may be NULL */
	void *context;
	void (*over)(struct callbacks *c); /* see callbacks_stop() */
	/* Guarded by the callback threads' mutex. */
	struct callback_threads_member member;
	struct chubby_call *queued_head, *queued_tail;
	struct chubby_call *running; /* its callback runs now, and may have freed it */
	struct queued_event *due;    /* borrowed from the queues of handles; oldest first */
	size_t events_bytes;         /* of all queues, also those without a callback */
	uint64_t order;              /* of the latest event of a handle, or call that is done */
	uint64_t delivering;         /* number of the handle whose callback runs now; 0: none */
	bool delivering_is_replaced; /* that handle has another callback by now */
	uint32_t count;
	struct {
		enum chubby_session_event event;
		enum chubby_code reason;
	} events[CALLBACK_EVENTS_MAX];
};

struct chubby {
	pid_t pid;                    /* of the process that connected */
	struct server_list servers;   /* empty until DNS has named them */
	struct route_refresh refresh; /* the library thread's */
	char *cell, *host, *command;  /* owned */
	char *tls;                    /* owned; see tls_choice() */
	char *within;                 /* owned; WITHIN_VARIABLE, or empty */
	bool refuses_deadlocks;
	int64_t call_ns; /* TIME_NEVER: no limit */

	struct library_thread_member member;
	bool own_connection;
	struct session *session; /* the library thread's */
	int64_t input_ns;        /* the time of its latest input */
	struct name_refresh names;

	struct session_files files;
	uint64_t file_session; /* the library thread's: the session of the current file, or 0 */
	bool awaits_file;      /* the library thread's: that session is still paused */

	pthread_mutex_t inbox_mutex; /* guards the next three */
	struct post *inbox_head, *inbox_tail;
	bool stopped;          /* no post is taken any more */
	atomic_bool leaving;   /* since chubby_disconnect() */
	atomic_bool abandoned; /* by chubby_abandon() */
	atomic_bool disconnecting;
	int64_t close_within_ns; /* set before the last post; 0: the usual time */
	/* All remaining releases and the session's end send this. The users_mutex guards these,
	 * and they are constant after the last post. */
	bool has_report;
	struct hold_report report;

	sem_t connected;      /* posted once: safe, or refused */
	bool connect_is_news; /* no thread waits for it: callbacks report whether it opens */
	bool connect_reported;
	bool jeopardy_reported;
	/* Why connecting failed. Later calls fail with the same reason. */
	enum error connect_error;
	char connect_message[CALL_MESSAGE_BYTES];
	char *file_error; /* owned; why chubby.conf was ignored; NULL once connected */

	atomic_int_fast64_t safe_until_ns; /* end of the lease while SAFE; else 0 */
	atomic_int_fast64_t lease_end_ns;  /* the same in every state; 0: there is no lease */
	atomic_uint_fast64_t session_number;
	char name_prefix[SESSION_PREFIX_BYTES]; /* written once, before the next one is set */
	atomic_bool has_name_prefix;
	char end_message[CALL_MESSAGE_BYTES]; /* written once, before the next one is set */
	atomic_bool expired;                  /* no lock is held any more */
	_Atomic enum shortage shortage;       /* see session_shortage() */
	atomic_bool awaits_server;            /* see session_awaits_server() */
	atomic_uint_fast64_t last_handle_number;

	pthread_mutex_t users_mutex; /* guards the members of this group */
	pthread_cond_t users_changed;
	char refusal[CALL_MESSAGE_BYTES];         /* see session_refusal(); empty: there is none */
	char connect_trouble[CALL_MESSAGE_BYTES]; /* see session_trouble(); empty if connected */
	char *linked_server;           /* owned; the address of the latest link, or NULL */
	uint32_t users;                /* number of threads that are inside the library with it */
	struct chubby_handle *handles; /* owned; opened and not closed; by token */
	struct chubby_handle *numbered_handles; /* the same, by number */
	struct chubby_lock *locks;              /* owned */
	struct chubby_call *deletions;          /* borrowed; unanswered calls that delete a node */

	pthread_mutex_t calls_mutex;
	struct chubby_call *calls; /* owned; those that do not block, and are not finished */

	struct callbacks callbacks;
	struct cache cache;
};

/* Enters the library. OK: client_leave() must follow. INVALID_ARGUMENT for NULL, and INTERNAL in
 * a forked child, come with a message. */
MUST_USE enum chubby_code client_enter(struct chubby *cell, struct chubby_error *ret_error);
void client_leave(struct chubby *cell);
/* Leaves all functions of the library that the calling thread is in, since it is being
 * cancelled, and undoes what they have begun. */
void client_leave_all(struct chubby *cell);

/* ---- callbacks.c ----------------------------------------------------------------------------- */
void callbacks_init(struct callbacks *c, chubby_session_callback *function, void *context,
		    void (*over)(struct callbacks *c));
/* Announces callbacks. */
void callbacks_expect(struct callbacks *c);
/* Runs the remaining callbacks, after which there are no more. False: a callback has not
 * returned, and the caller may be a part of it. `over` is called when it has; until then the
 * whole connection stays. */
MUST_USE bool callbacks_stop(struct callbacks *c);
/* Lets threads go on that wait for the end of the calling thread's callback. */
void callbacks_release_waiters(struct callbacks *c);
void callbacks_add_event(struct callbacks *c, enum chubby_session_event event,
			 enum chubby_code reason);

/* Queues the callback of a call that is done. The call stays until that has run or was removed. */
void callbacks_add_call(struct callbacks *c, struct chubby_call *call);
/* Waits while another thread runs the event callback of a handle that is being closed. */
void callbacks_await_handle(struct callbacks *c, uint64_t handle_number);
/* Waits while another thread runs an event callback that the handle does not have any more. */
void callbacks_await_replaced(struct callbacks *c, uint64_t handle_number);
/* Removes the callback of a call, which does not run any more after this. Waits while another
 * thread runs it. */
void callbacks_remove_call(struct callbacks *c, struct chubby_call *call);

/* ---- discovery.c: on the library thread ----------------------------------------------------- */
/* Copies the route. It is called before the library thread knows the connection. */
void discovery_init(struct chubby *cell, const struct cell_route *route, int64_t now_ns,
		    int64_t connect_ns);
/* Begins a lookup that is due, or takes its result. True: `cell->servers` was replaced. */
bool discovery_step(struct chubby *cell, int64_t now_ns);
int64_t discovery_due_ns(const struct chubby *cell);
/* Calls name_refresh_step() with the session's servers. */
void discovery_refresh_names(struct chubby *cell, int64_t now_ns);

/* ---- session_driver.c: on the library thread ------------------------------------------------- */
/* Handles the inbox; the first call begins the session. */
void session_driver_posted(struct chubby *cell);
/* Handles an event of this session. */
void session_driver_event(struct chubby *cell, struct transport_event *ev);
void session_driver_tick(struct chubby *cell);
void session_driver_cache_end(struct chubby *cell);
int64_t session_driver_next_tick(const struct chubby *cell);
bool session_driver_is_over(const struct chubby *cell);
/* Ends the posts that are left in the inbox. */
void session_driver_end(struct chubby *cell);

/* ---- session_driver.c: from any thread ------------------------------------------------------- */
/* Puts a post into the inbox. False: it was not taken. */
bool session_driver_post(struct chubby *cell, struct post *p);
/* Does the same with a call of the application, and notes in the same step what the call may
 * change for the locks that handles hold. */
bool session_driver_call(struct chubby *cell, struct post *p);
/* Puts a post before all others in the inbox, since later calls of the application must find it
 * done. */
bool session_driver_post_first(struct chubby *cell, struct post *p);

/* ---- hold.c: what a call means for what handles hold ----------------------------------------- */
/* Notes a call that is being posted. Called with the inbox_mutex. */
void holds_asked(struct chubby *cell, struct chubby_call *c);
/* Notes the answer, on the library thread. If the call was not sent, it certainly changed
 * nothing. */
void holds_answered(struct chubby *cell, struct chubby_call *c, bool was_sent);
/* Lists the locks that handles hold, WIRE_HELD_MAX at most; the caller frees the list. */
struct wire_held *holds_list(struct chubby *cell, uint32_t *ret_count);

/* ---- report.c -------------------------------------------------------------------------------- */

/* Notes what chubby_is_held() has told the holder about its lease. */
void handle_note_lease(const struct chubby_handle *handle, bool is_valid);
/* Returns the report for a release or a close that is being posted. Needs the users_mutex. */
struct hold_report handle_report(struct chubby_handle *h);
/* Sets the cell's `report` for the end of the session, unless it has one. */
void session_report_decide(struct chubby *cell);

/* ---- events.c: on the library thread --------------------------------------------------------- */
/* Delivers events of handles to the application. `refusal` is NULL for those of the master. For an
 * EVENT_LOST of the session core it is why the master refuses the watch from now on, or OK. */
void events_arrived(struct chubby *cell, const struct wire_event *events, uint32_t count,
		    const enum chubby_code *refusal);
/* Wakes the threads that wait for events, since the session is over. */
void events_end(struct chubby *cell);
/* Notes that the watch of a handle begins to be asked. False: the cell need not hear of it. */
bool watch_needs_cell(struct chubby *cell, const struct chubby_call *c);
/* Makes the watch of a handle take effect. This comes before the events in its answer. */
void watch_accepted(struct chubby *cell, const struct chubby_call *c);

#endif
