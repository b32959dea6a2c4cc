/* The commands that ask the master about locks, their history and sessions, or take them away. */
#ifndef CHUBBY_CLI_INSPECT_H
#define CHUBBY_CLI_INSPECT_H

#include "base/formats/recipe_nodes.h"
#include "common/cli.h"

extern const struct command command_locks, command_who, command_history, command_deadlocks,
	command_revoke, command_check, command_sessions, command_session, command_history_limits,
	command_shard_of;

/* How `chubby lock --once-per` names its session behind "chubby ". It releases a lock under which
 * it has not run its command. After a run it closes the session instead. */
#define ONCE_PER_SHOWN "lock --once-per"

#define WHEN_DETAILS                                                                               \
	"WHEN is a time such as 03:12 (most recent, local), 'yesterday 03:12', '2\n"               \
	"hours ago', 2h, 2026-11-21T04:05 (zone optional), @UNIXSECONDS, or a\n"                   \
	"timestamp from `date` or a log.\n"

/* ---- lock_list.c: results are 0, or an exit code after a message ---------------------------- */

struct lock_walk {
	const char *path; /* the locks at or below it; NULL: of the whole cell */
	bool all;         /* also free locks that were held before */
	bool awaited;     /* only locks that have waiters */
	/* Gets each lock, which may be cut, and is valid during the call. A result other than 0
	 * ends the walk. */
	int (*visit)(const struct lock_walk *w, const struct wire_lock_status *l);
	void *context;
	uint64_t count;      /* of the locks that were visited */
	int64_t now_unix_ms; /* of the latest page */
};

int locks_walk(const struct cli *c, struct chubby_operator *o, struct lock_walk *w);

/* A lock with all its holders and waiters. */
struct whole_lock {
	bool found; /* a node that was never locked is in no list */
	struct wire_lock_status status;
	int64_t now_unix_ms;
	uint64_t revision; /* of the last answer to lock_fetch() */
};

/* Makes an arena that has room for any number of locks. */
void lock_arena_init(struct arena *a);
/* Asks for one lock. The result points into the arena. */
int lock_fetch(const struct cli *c, struct chubby_operator *o, struct bytes path,
	       struct arena *arena, struct whole_lock *ret_lock);
/* Copies a lock of a walk into the arena, and asks for the whole lock if it was cut. */
int lock_complete(const struct cli *c, struct chubby_operator *o, const struct wire_lock_status *l,
		  struct arena *arena, struct whole_lock *ret_lock);

/* ---- who_semaphore.c ----------------------------------------------------------------------- */

struct semaphore_users {
	bool found;                   /* the first argument is a semaphore with a slot in use */
	struct wire_lock_status lock; /* its holders are those of the slots */
	struct wire_lock_party holders[SLOTS_MAX];
	uint32_t slots[SLOTS_MAX]; /* of those holders */
	uint32_t delayed;          /* slots in a lock-delay; `lock` has the one that ends first */
	int64_t now_unix_ms;
};

/* Fills in a zeroed struct, which then points into the arena. Returns 0, or an exit code. */
int semaphore_users_fetch(const struct cli *c, struct chubby_operator *o, struct arena *arena,
			  struct semaphore_users *u);

/* ---- party.c: a holder or a waiter of a lock ------------------------------------------------ */

/* Its `age_ms` counts up to `now_unix_ms`. */
json_t *json_of_party(const struct wire_lock_party *p, int64_t now_unix_ms, bool holds);
/* Describes a lock with its parties. */
json_t *json_of_lock(const struct wire_lock_status *l, int64_t now_unix_ms);
/* Prints "anna at db1, pid 12 (backup)". */
void print_process(const struct wire_lock_party *p);
/* Prints ", claim with 29m58s left", or nothing if the party is not a claim. */
void print_time_left(const struct wire_lock_party *p);
/* Prints a line with all that is known of the party. */
void print_party(const char *role, const struct wire_lock_party *p, int64_t now_unix_ms);
void print_lock(const struct wire_lock_status *l, int64_t now_unix_ms);

/* ---- what one command does for others ------------------------------------------------------- */

/* Does the same as operator_ask(). Returns EXIT_NO_HISTORY for a cell that is too old for one. */
int history_ask(const struct cli *c, struct chubby_operator *o, const struct request *r,
		struct arena *ret_arena, struct reply *ret_reply);
int who_at(const struct cli *c, struct moment when);
int shards_show(const struct cli *c);
int locks_graph(const struct cli *c, bool as_dot);
json_t *json_of_session(const struct wire_session_status *s, int64_t now_unix_ms);
/* Looks for the node of the first argument: one that was never locked is in no list. Returns 0, or
 * an exit code after a message. */
int node_there(const struct cli *c);
/* Points to `chubby locks` if the first argument is a directory with children. `also_free`
 * adds --all to that advice. */
void hint_at_locks_below(const struct cli *c, bool also_free);

#endif
