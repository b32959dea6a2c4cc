/*
 * recipes: elections, semaphores, queues, barriers and watched files. docs/recipes.md has their
 * nodes. They use the cell only through chubby.h, so a program in another language can do the same.
 *
 *   recipe    what an object of the application keeps between its calls
 *   attempt   one call of the application, with its deadline and its error
 *   step      a request that the cell answers at once (steps.c)
 *   wait      a request that the cell holds until another client does something (steps.c, line.c)
 *
 * Another thread can end every step and every wait, by recipe_cancel(). A function that fails
 * leaves its sentence in the attempt.
 */
#ifndef CHUBBY_RECIPES_RECIPE_H
#define CHUBBY_RECIPES_RECIPE_H

#include <pthread.h>

#include "api/offer.h"
#include "base/time.h"
#include "chubby.h"

/* ---- recipe.c ---- */

struct recipe {
	struct chubby *cell;                    /* borrowed */
	char *path;                             /* owned */
	const char *kind;                       /* "queue", for sentences */
	char owner[CHUBBY_OWNER_MAX_BYTES + 1]; /* of the locks that it takes */
	pthread_mutex_t mutex;
	pthread_cond_t changed;   /* a call is done, or the recipe was cancelled */
	bool cancelled;           /* guarded by the mutex */
	struct chubby_call *call; /* guarded by the mutex; the one that the attempt waits for */
};

struct attempt {
	struct recipe *recipe;
	int64_t until_ns;    /* the end of the waits; TIME_NEVER: they have none */
	bool is_try;         /* the application does not want to wait */
	bool has_firm_end;   /* steps also end at `until_ns` */
	bool ignores_cancel; /* the attempt is undoing something */
	int64_t lock_delay_ms;
	int cancel_state; /* of the thread, before the attempt */
	struct chubby_error error;
};

/* Checks the arguments that every recipe has. */
CHUBBY_MUST_USE enum chubby_code recipe_check(const struct chubby *cell, const char *kind,
					      const char *path, struct chubby_error *ret_error);
CHUBBY_MUST_USE enum chubby_code recipe_check_path(const char *kind, const char *path,
						   struct chubby_error *ret_error);
void recipe_init(struct recipe *r, struct chubby *cell, const char *kind, const char *path);
void recipe_release(struct recipe *r);
/* Ends the present attempt and all later ones. Any thread may call it. */
void recipe_cancel(struct recipe *r);
/* Wakes recipe_sleep(). It is the callback of calls, with the recipe as its context. */
void recipe_on_done(void *recipe, struct chubby_call *call);
/* Waits until one of the calls is done, the recipe is cancelled, or it is `until_ns`. Returns OK,
 * CANCELLED or DEADLINE_EXCEEDED. The calls must have recipe_on_done() as their callback. */
enum chubby_code recipe_sleep(struct recipe *r, struct chubby_call *const calls[], size_t count,
			      int64_t until_ns);

/* Waits for a condition of clock_condition_init(), at most until `until_ns`. It may end early. */
void condition_await(pthread_cond_t *condition, pthread_mutex_t *mutex, int64_t until_ns);

/* Begins an attempt that waits for `wait_ms`; -1: no limit. */
void attempt_begin(struct attempt *a, struct recipe *r, int64_t wait_ms);
/* Begins an attempt that takes a lock. It must be ended also if the options are refused. */
CHUBBY_MUST_USE enum chubby_code attempt_begin_locking(
	struct attempt *a, struct recipe *r, const struct chubby_acquire_options *options);
/* Gives the application the error, if there is one. Returns `code`. */
enum chubby_code attempt_end(struct attempt *a, enum chubby_code code,
			     struct chubby_error *ret_error);
/* Writes the sentence, behind the recipe's kind and path. Returns `code`. */
__attribute__((format(printf, 3, 4))) enum chubby_code attempt_fail(struct attempt *a,
								    enum chubby_code code,
								    const char *format, ...);
/* Waits for a call that has no callback. After OK the caller finishes the call; otherwise it has
 * been discarded. A wait ends at the deadline, with DEADLINE_EXCEEDED. A step may take a little
 * longer, and ends with UNAVAILABLE. */
CHUBBY_MUST_USE enum chubby_code attempt_wait(struct attempt *a, struct chubby_call *call);
CHUBBY_MUST_USE enum chubby_code attempt_step(struct attempt *a, struct chubby_call *call);

/* Reads the decimal number behind `prefix`. Returns what follows it, or NULL if there is none. */
const char *number_behind(const char *text, const char *prefix, uint64_t *ret_number);

/* ---- steps.c ---- */

#define STEP CHUBBY_MUST_USE enum chubby_code

/* `initial` is a text, or NULL. */
STEP step_open(struct attempt *a, const char *path, int flags, const char *initial,
	       struct chubby_handle **ret_handle);
STEP step_stat(struct attempt *a, struct chubby_handle *handle, struct chubby_stat *ret_stat);
/* Opens the recipe's directory for reading and locking, and makes it if there is none. */
STEP step_directory(struct attempt *a, struct chubby_handle **ret_handle);
STEP step_read(struct attempt *a, const char *path, struct chubby_contents *ret_contents,
	       struct chubby_stat *ret_stat);
/* A large directory is read in pages, so a listing is no snapshot. It has every node that was there
 * all the time, and perhaps some that came or went meanwhile. */
STEP step_list(struct attempt *a, struct chubby_handle *directory, struct chubby_dir *ret_dir);
STEP step_list_path(struct attempt *a, const char *path, struct chubby_dir *ret_dir);
STEP step_multi(struct attempt *a, const struct chubby_op *ops, size_t count);
/* Creates the missing directories above the path. */
STEP step_parents(struct attempt *a, const char *path);
/* Does the same, but `change` sends each operation, for example behind a guard. */
typedef enum chubby_code step_change(void *context, struct attempt *a, struct chubby_op op);
STEP step_parents_by(struct attempt *a, const char *path, step_change *change, void *context);
/* Returns a revision after which wait_change() misses nothing that later steps do not show. */
STEP step_revision(struct attempt *a, const char *path, uint64_t *ret_revision);
STEP step_check(struct attempt *a, const char *sequencer, uint64_t *ret_token);
/* Opens a node and takes its lock, with the attempt's lock-delay. BUSY: it is not free. Unless
 * the attempt is a try, it waits for a shared lock, which a restored cell bars for a while. */
STEP step_lock(struct attempt *a, const char *path, int flags, const char *initial,
	       enum chubby_mode mode, struct chubby_handle **ret_handle);
/* Does the same for an exclusive lock with one request, and creates the file if it is missing. It
 * is also BUSY if the attempt has the time to ask again after a failover. */
STEP step_open_locked(struct attempt *a, const char *path, struct chubby_lock **ret_lock);
/* Makes an ephemeral file that shows to watchers that `holder` has its lock: no event tells that a
 * lock became free, but one tells that this file is gone. The file of an earlier holder is removed.
 * LOCK_LOST: `holder` has lost its lock. */
STEP step_announce(struct attempt *a, struct chubby_handle *holder, const char *path,
		   const char *text, struct chubby_handle **ret_handle);
/* Waits in the queue of a lock. */
STEP wait_lock(struct attempt *a, struct chubby_handle *handle, int64_t lock_delay_ms);
/* Waits until the file at `path` may have changed after the revision `*after`, and advances it. */
STEP wait_change(struct attempt *a, const char *path, uint64_t *after);
/* Does the same, but outlasts the call timeout for as long as the session does. */
STEP wait_change_in_session(struct attempt *a, const char *path, uint64_t *after);

/* ---- data_watch.c, election.c ---- */

/* No file and no leader has this version, so a wait for another one returns the present one. */
#define VERSION_UNKNOWN UINT64_MAX

/* Waits until the generation of the recipe's file is not `known`, and reads the file. A missing
 * file has the generation 0. `*after` is as in wait_change(), and belongs to `known`. */
STEP wait_file(struct attempt *a, uint64_t known, uint64_t *after,
	       struct chubby_contents *ret_contents, struct chubby_stat *ret_stat);
/* Waits until the token of the election's leader is not `known`. Without a leader, it is 0. */
STEP wait_leader(struct attempt *a, uint64_t known, struct chubby_contents *ret_address,
		 uint64_t *ret_token);

/* ---- line.c ---- */

/* The nodes that a recipe waits for in its directory. Each function gets `context`. */
struct search {
	uint32_t slots; /* the count that the user names; 0: the nodes are jobs */
	/* Takes the offered node. BUSY: there is none, or another client was faster. */
	enum chubby_code (*take)(void *context, struct attempt *a, const struct offer *offer);
	/* Tries all nodes that look free, if the master is too old to make offers. A listing does
	 * not show lock-delays. BUSY: it has taken none. */
	enum chubby_code (*look)(void *context, struct attempt *a);
	/* Creates the recipe's nodes, or explains why the master does not recognize them. */
	enum chubby_code (*check)(void *context, struct attempt *a);
	void *context;
	const char *nothing; /* the sentence if nothing is free */
};
/* Waits for this client's turn, until it has taken a node. */
STEP line_wait(struct attempt *a, const struct search *s);

#undef STEP

#endif
