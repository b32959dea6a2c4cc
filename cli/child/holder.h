/*
 * The course that all commands share which wait for something, and may then run a command: the
 * session, waits that a signal can end, and the end of this process. holding.h has the time
 * between.
 */
#ifndef CHUBBY_CLI_HOLDER_H
#define CHUBBY_CLI_HOLDER_H

#include "holding.h"

/* The steps that differ for a lock, a slot, a lead and a job. Results are exit statuses. */
struct holder {
	/* Waits for the lock. If it has got it, `held` and `handle` are set. */
	int (*obtain)(struct holding *h, void *context);
	/* Works under the lock. NULL: the command is run, or the lock is held until interrupted. */
	int (*use)(struct holding *h, void *context, char *const command[]);
	/* Frees what `obtain` has made, if anything, before the session ends. May be NULL. */
	void (*release)(void *context);
};

/* Connects, obtains the lock, uses it, and gives it back. `command` ends with NULL, and may be
 * empty. Returns the exit status, unless it ends this process by a signal. */
int holder_run(const struct cli *c, const struct holder_options *o, const char *path,
	       char *const command[], const struct holder *kind, void *context);

/* The first and the last step of holder_run(), for commands that hold no lock. Call holder_end()
 * also after a failure. Without `takes_signals` a signal acts on this process at once. */
int holder_begin(struct holding *h, const struct cli *c, const struct holder_options *o,
		 const char *path, char *const command[], bool takes_signals);
int holder_end(struct holding *h, int status);

/* The callback for calls that are awaited; its context is the holding. */
void holder_on_done(void *context, struct chubby_call *call);
/* Wait for a call. They return true once it is done, or it is `until_ns`; false if a signal came
 * first. */
bool holder_await(struct holding *h, const struct chubby_call *call);
bool holder_await_until(struct holding *h, const struct chubby_call *call, int64_t until_ns);

/* A function of the library that blocks, and the one that ends it from another thread. */
struct blocking {
	enum chubby_code (*run)(void *context, struct chubby_error *ret_error);
	void (*cancel)(void *context);
	void *context;
};
/* Runs the function on a thread of its own, and cancels it if a signal ends this process. */
enum chubby_code holder_call(struct holding *h, const struct blocking *call,
			     struct chubby_error *ret_error);
/* Does the same for a function that waits for a lock, and sets `held` if it succeeds. Otherwise it
 * says why, and returns the exit status, which may be 0 if that was asked for. */
int holder_wait_for(struct holding *h, const struct blocking *call);
/* Returns the wait and the lock-delay that the command line asks for. */
struct chubby_acquire_options holder_acquire_options(const struct holding *h);
/* Tells whether the command takes a lock, and does not wait for it. */
bool holder_only_tries(const struct holding *h);
/* Returns how long connecting may take. */
int64_t holder_connect_ms(const struct holding *h);
/* Says why the node could not be opened or made. Returns the exit code. */
int holder_failure(struct holding *h, struct chubby_error *e);

#endif
