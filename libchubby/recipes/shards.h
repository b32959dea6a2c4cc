/*
 * shards: a worker in a group that divides N locks. docs/recipes/node-layouts.md has the rules.
 *
 *   shards.c         the application's object, and the loop that follows the members
 *   shards_join.c    the steps into the group
 *   shards_gate.c    the lock that keeps a crash-looping worker out
 *   shards_health.c  the decision to step aside when the work keeps failing
 *   shard.c          one shard: its lock, and the thread of the application's function
 *
 * A *membership* is the worker's time in the group, and has a session of its own. Whatever ends it,
 * all work is stopped, and then the session is closed. The next membership begins anew.
 *
 * The thread in chubby_shards_run() makes all requests. It waits for an answer only while it joins,
 * when no work runs. So it can always stop the work at once. Callbacks only leave news for it.
 */
#ifndef CHUBBY_RECIPES_SHARDS_H
#define CHUBBY_RECIPES_SHARDS_H

#include <stdatomic.h>

#include "base/formats/recipe_nodes.h"
#include "recipes/recipe.h"

#define SHARDS_MEMBERS "members"
#define SHARDS_FAILING "failing"
/* Time after which a request that has failed is repeated. */
#define SHARDS_RETRY_NS NS_PER_S

struct chubby_shards {
	struct recipe recipe; /* its `cell` is that of the membership; "cancelled" means "leave" */
	uint32_t count;
	char name[CHUBBY_WORKER_NAME_MAX_BYTES + 1];
	bool has_address; /* otherwise the recipe's `owner` is the name */
	int64_t lock_delay_ms;
	chubby_shards_log *log; /* may be NULL */
	void *log_context;
	struct chubby_assignment *assignment; /* owned */
	chubby_shard_work *work;
	void *work_context;
	int64_t aside_ns; /* the last backoff after stepping aside; 0: there was none */
	bool has_news;    /* guarded by the recipe's mutex */
	bool is_leaving;  /* shards_await() has reported that */
};

/* A node that is read again after its events. */
struct followed {
	struct chubby_shards *worker;
	struct chubby_handle *handle; /* owned by the session */
	atomic_bool has_changed;
	atomic_bool is_lost;      /* it was deleted, or its lock was revoked */
	struct chubby_call *call; /* owned by the session; the read that is on its way */
	int64_t due_ns;           /* of the next read; TIME_NEVER: none is needed */
};

enum gate_phase { GATE_UNUSED, GATE_OPENING, GATE_ACQUIRING, GATE_HELD, GATE_RELEASING };

struct gate {
	struct chubby_shards *worker;
	enum gate_phase phase;
	enum chubby_mode mode;        /* of the current or next request */
	struct chubby_handle *handle; /* owned by the session */
	struct chubby_call *call;     /* owned by the session */
	atomic_bool is_wanted;
	uint32_t roll_calls;
};

/* The call opens the first handle that is NULL, or else lists the directory. */
struct health {
	struct chubby_handle *directory, *file; /* owned by the session */
	struct chubby_call *call;               /* owned by the session */
	bool is_due;                            /* work has failed since the last check */
	bool steps_aside;
};

struct membership {
	struct chubby_shards *worker;
	struct attempt *attempt;
	struct followed number, members, own_file;
	struct gate gate;
	struct health health;
	struct chubby_dir listing; /* owned; the last one of the members */
	const char *sequencer;     /* of the shared lock of the number; its handle owns it */
	size_t member_count;       /* in the last listing */
	int64_t burst_began_ns;    /* when the first event came that no listing has followed yet */
	bool is_refused;           /* the group is full */
	bool is_ending;            /* all work must stop, with or without successors */
	bool is_in_jeopardy;       /* and that was logged */
	struct shard *shards;      /* owned; NULL until the worker has joined */
};

/* ---- shards.c ---- */

/* Wakes the thread in chubby_shards_run(). It is the callback of calls. */
void shards_on_done(void *worker, struct chubby_call *call);
/* Waits until there is news, or it is `until_ns`. Returns false if the worker is to leave. */
bool shards_await(struct chubby_shards *w, int64_t until_ns);
__attribute__((format(printf, 2, 3))) void shards_log(const struct chubby_shards *w,
						      const char *format, ...);
/* Tells whether a request that has failed in this way may succeed later. */
bool shards_may_retry(enum chubby_code code);
/* If the call is done, clears `*call` and returns the call for the caller to finish. */
struct chubby_call *shards_call_take(struct chubby_call **call);

/* ---- shards_join.c ---- */

/* Connects, and makes the worker a member. The caller disconnects, also after a failure. */
CHUBBY_MUST_USE enum chubby_code membership_connect(struct membership *m,
						    const struct chubby_config *config);
CHUBBY_MUST_USE enum chubby_code membership_join(struct membership *m);
/* Refuses the contents of the file with the number, unless they are this worker's number. */
CHUBBY_MUST_USE enum chubby_code membership_check_number(struct membership *m, const char *text);

/* These three serve the command line tool too. */

/* Returns the number in the contents of that file; 0 if there is none that a group can have. */
uint32_t shards_number_parse(const char *text);
/* Returns the number in the name of a shard's file; CHUBBY_SHARDS_MAX_COUNT for any other name. */
uint32_t shard_name_parse(const char *name);
/* Finds the members that count in a listing, whose order it changes. Returns how many they are. */
size_t shards_members(struct chubby_dir *listing, const char *ret_names[CHUBBY_SHARDS_MAX_WORKERS]);

/* ---- shards_gate.c ---- */

/* Waits until the worker may join. Fails only with CANCELLED, if the worker is to leave. */
CHUBBY_MUST_USE enum chubby_code gate_pass(struct membership *m);
/* Replaces any current request or hold. An exclusive grant is followed by a shared request. */
void gate_request(struct gate *g, enum chubby_mode mode);
/* Continues the request and answers roll calls, without waiting. */
void gate_advance(struct gate *g);
void gate_close(struct gate *g);

/* ---- shards_health.c ---- */

/* Acts on the shards' failure counts without waiting, and may set `health.steps_aside`. */
void health_advance(struct membership *m);
/* Tells whether the listing has an ephemeral file with this name. */
bool shards_is_listed(const struct chubby_dir *listing, const char *name);

/* ---- shard.c ---- */

/*
 *   IDLE ─wanted─► OPENING ─► WAITING ─granted─► GRANTED ─the lease runs─► WORKING
 *
 * Each phase leads back to IDLE by closing the handle, which releases the lock or cancels the wait.
 * WORKING does so only when the function has returned.
 */
enum shard_phase { SHARD_IDLE, SHARD_OPENING, SHARD_WAITING, SHARD_GRANTED, SHARD_WORKING };

struct shard {
	struct chubby_shard shown; /* the first member, so that the function's pointer leads here */
	struct membership *membership;
	enum shard_phase phase;
	bool is_wanted;
	struct chubby_call *call, *watch; /* owned */
	int64_t not_before_ns;            /* IDLE lasts until then */
	int64_t began_ns, pause_ns;       /* of the last work; after the last that ended unasked */
	pthread_t thread;
	uint32_t failures;    /* consecutive ones, while the shard was wanted */
	bool seeks_successor; /* the watch reports requests for the lock */
	atomic_bool has_successor, has_missed_events;
	atomic_bool has_returned, has_failed;
	_Atomic(char *) loss; /* owned; why the cell took the lock away */

	pthread_mutex_t mutex; /* guards the rest */
	pthread_cond_t changed;
	enum chubby_shard_state state;
	chubby_shard_callback *on_stop;
	void *stop_context;
};

void shard_init(struct shard *s, struct membership *m, uint32_t number);
/* The shard must be idle. */
void shard_release(struct shard *s);
/* Does what is due, without waiting, and lowers `*wake_ns` to when it must be called again at the
 * latest. A failure ends the membership. */
CHUBBY_MUST_USE enum chubby_code shard_advance(struct shard *s, int64_t now_ns, int64_t *wake_ns);

#endif
