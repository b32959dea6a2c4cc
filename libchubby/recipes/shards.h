/*
 * shards: a worker in a group that divides N locks. docs/recipes/node-layouts.md has the rules.
 *
 *   shards.c       the application's object, and the loop that follows the members
 *   shards_join.c  the steps into the group
 *   shard.c        one shard: its lock, and the thread of the application's function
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

#include "recipes/recipe.h"

#define SHARDS_NUMBER_FILE "shards"
#define SHARDS_MEMBERS "members"
#define SHARD_PREFIX "shard-"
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
	bool has_news;   /* guarded by the recipe's mutex */
	bool is_leaving; /* shards_await() has reported that */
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

struct membership {
	struct chubby_shards *worker;
	struct attempt *attempt;
	struct followed number, members, own_file;
	const char *sequencer;  /* of the shared lock of the number; its handle owns it */
	size_t member_count;    /* in the last listing */
	int64_t burst_began_ns; /* when the first event came that no listing has followed yet */
	bool is_refused;        /* the group is full */
	bool is_in_jeopardy;    /* and that was logged */
	struct shard *shards;   /* owned; NULL until the worker has joined */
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
	atomic_bool has_returned;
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
