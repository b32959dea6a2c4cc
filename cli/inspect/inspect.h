/* The commands that ask the master about locks, their history and sessions, or take them away. */
#ifndef CHUBBY_CLI_INSPECT_H
#define CHUBBY_CLI_INSPECT_H

#include "base/formats/recipe_nodes.h"
#include "common/cli.h"

extern const struct command command_locks, command_who, command_history, command_deadlocks,
	command_revoke, command_check, command_sessions, command_session, command_history_limits,
	command_shard_of, command_top;

/* How `chubby lock --once-per` names its session behind "chubby ". It releases a lock under which
 * it has not run its command. After a run it closes the session instead. */
#define ONCE_PER_SHOWN "lock --once-per"

#define WHEN_DETAILS                                                                               \
	"WHEN is a time such as 03:12 (most recent, local), 'yesterday 03:12', '2\n"               \
	"hours ago', 2h, 2026-11-21T04:05 (zone optional), @UNIXSECONDS, or a\n"                   \
	"timestamp from `date` or a log.\n"

/* ---- lock_list.c: results are 0, or an exit code after a message ---------------------------- */

struct lock_walk {
	const char *path;          /* the locks at or below it; NULL: of the whole cell */
	bool all;                  /* also free locks that were held before */
	bool awaited;              /* only locks that have waiters */
	struct session_id session; /* only its locks, if the master `has_details`; 0: of all */
	/* Gets each lock, which may be cut, and is valid during the call. A result other than 0
	 * ends the walk. */
	int (*visit)(const struct lock_walk *w, const struct wire_lock_status *l);
	void *context;
	uint64_t count;      /* of the locks that were visited */
	int64_t now_unix_ms; /* of the latest page */
	bool has_details;    /* that page is from a master newer than 0.6.0 */
};

int locks_walk(const struct cli *c, struct chubby_operator *o, struct lock_walk *w);

/* A lock with all its holders and waiters. */
struct whole_lock {
	bool found; /* a node that was never locked is in no list */
	struct wire_lock_status status;
	int64_t now_unix_ms;
	uint64_t revision; /* of the last answer to lock_fetch() */
	bool has_details;  /* that answer is from a master newer than 0.6.0 */
	int64_t master_since_unix_ms;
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
	bool found;                   /* the path is a semaphore with a slot in use */
	struct wire_lock_status lock; /* its holders are those of the slots */
	struct wire_lock_party holders[SLOTS_MAX];
	uint32_t slots[SLOTS_MAX]; /* of those holders */
	uint32_t delayed;          /* slots in a lock-delay; `lock` has the one that ends first */
	struct bytes delayed_path; /* of that slot */
};

/* A lock, or a semaphore described as one lock. The caller sets the first three members. */
struct lock_view {
	const struct cli *cli;
	struct chubby_operator *master;
	struct arena *arena; /* owns everything below */
	struct whole_lock lock;
	struct semaphore_users *users;
};

/* Returns 0, or an exit code. `path` must outlive the view. */
int lock_view_fetch(struct lock_view *v, struct bytes path);
void print_semaphore(const struct lock_view *v, bool with_holders);

/* ---- who_causes.c --------------------------------------------------------------------------- */

/* Adds the cause of a lock-delay and the chain of waits to `j`, or prints them if it is NULL. */
void lock_view_explain(const struct lock_view *v, json_t *j);

/* ---- party.c: a holder or a waiter of a lock ------------------------------------------------ */

/* Its `age_ms` counts up to `now_unix_ms`. */
json_t *json_of_party(const struct wire_lock_party *p, int64_t now_unix_ms, bool holds);
/* Describes a lock with its parties. */
json_t *json_of_lock(const struct wire_lock_status *l, int64_t now_unix_ms);
/* These add to the current line of line.h. The last three add nothing if they do not apply. */
void line_add_process(const struct wire_lock_party *p); /* "anna at db1, pid 12 (backup)" */
void line_add_mode(const struct wire_lock_party *p, bool waits, int64_t now_unix_ms);
void line_add_time_left(const struct wire_lock_party *p); /* ", claim with 29m58s left" */
void line_add_owner(const struct wire_lock_party *p);
void line_add_delays(const struct wire_lock_status *l);
/* Prints a line if the party's renewal is overdue. */
void print_overdue(const struct wire_lock_party *p, size_t indent);
/* Says that the cell is too old to report `what`. */
void say_upgrade_shows(const char *what);
#define PARTY_INDENT 11 /* the column after a party's role */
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
json_t *json_of_session(const struct reply *page, uint32_t index);
int session_show(const struct cli *c, struct chubby_operator *o, uint64_t id);
/* Says that the session does not exist, and returns the exit code. */
int session_missing(uint64_t id);
/* Looks for the node of the first argument: one that was never locked is in no list. Returns 0, or
 * an exit code after a message. */
int node_there(const struct cli *c);
/* Points to `chubby locks` if the first argument is a directory with children. `also_free`
 * adds --all to that advice, and mentions `chubby history --recursive`. */
void hint_at_locks_below(const struct cli *c, bool also_free);

#endif
