/*
 * Supervises a child process: the command under `chubby lock`, `elect`, `queue take` or `watch`.
 * The process that started this one sees what the command alone would show: this one stops when the
 * command is stopped, and dies by the signal that killed the command. One thread waits for all with
 * one poll(): signals, notifications of the library, the parent's exit, and time.
 *
 *   OBTAINING ─┬─granted, no command─► HOLDING ──a signal──────────────────────────► exit
 *              └─granted─► RUNNING ─┬─the command exits────────────────────────────► exit
 *                                   └─…by a signal or time limit, or --wait-for-all─► WAITING
 *   WAITING ──all that the command started has exited──────────────────────────────► exit
 *   HOLDING, RUNNING, WAITING ──the lock may be lost─► LOSING ──nothing is left────► exit 76
 *
 * Each exit closes the session, which releases the lock. LOSING sends SIGTERM to the command and to
 * all that it started, and SIGKILL after --kill-after. While the command lives, LOSING passes
 * signals on as RUNNING does, but does not stop with it. If the lease expires in OBTAINING, nothing
 * is lost, and OBTAINING begins again in a new session.
 *
 *   signal           | OBTAINING | HOLDING   | RUNNING              | WAITING
 *   -----------------+-----------+-----------+----------------------+---------------------------
 *   SIGTERM, SIGINT, | die by it | exit 0    | pass it on           | pass it on to our process
 *   SIGHUP, SIGQUIT  |           |           |                      | group and the command's
 *   others that kill | die by it | die by it | pass it on           | drop it
 *   SIGTSTP, SIGTTIN | stop      | stop      | pass it on; stop too | stop if our whole process
 *   and SIGTTOU      |           |           | if the group stopped | group got it
 *   SIGCONT, SIGURG, | drop it   | drop it   | pass it on           | drop it
 *   SIGWINCH         |           |           |                      |
 *   SIGCHLD          | reap children; RUNNING also passes on one that a process has sent
 *   SIGSTOP          | stop without the command; the lease is not renewed, and may expire
 *   SIGKILL          | die, and the kernel kills the command; the lock is kept for the rest of
 *                    | the lease and for the lock-delay
 *
 * Without a lock there is no WAITING: a command under `watch` may start a service.
 *
 * A signal is not passed on if the command has got it from the same sender. A signal that was
 * ignored at the start stays ignored. The exit of a parent that is watched counts as SIGTERM.
 *
 * All guesses from /proc are in this folder. Add no more: a new case gets an option, or a line in
 * the manual.
 */
#ifndef CHUBBY_CLI_CHILD_H
#define CHUBBY_CLI_CHILD_H

#include <stdatomic.h>

#include "common/blockers.h"
#include "parts.h"

/* ---- holding.c: the time under the lock ----------------------------------------------------- */

enum parent_tie { PARENT_AS_STARTED, PARENT_DIE_WITH, PARENT_OUTLIVE };

/* The options that commands share which hold a lock. Each has them in its own struct. */
struct holder_options {
	bool try_only;
	int64_t lock_delay_ms; /* -1: the cell's default */
	int64_t lease_ms;      /* 0: the library's default */
	int64_t grace_ms;      /* likewise */
	int64_t kill_after_ms;
	uint64_t conflict_status; /* exit status when the lock is busy */
	bool quiet;               /* say nothing if the lock is busy */
	int parent;               /* enum parent_tie: whether this process exits with its parent */
	bool parents;             /* create the missing directories of the path */
	bool offers_parents;      /* the command has that option */
	bool wait_for_all;        /* keep the lock until all that the command started has exited */
	bool full_command;        /* operators see its arguments too */
	const char *shown_as;     /* what operators see behind "chubby"; NULL: the command's name */
};

#define KILL_AFTER_DEFAULT_MS 5000
#define EXIT_BUSY 75
#define HOLDER_TIMEOUT_HELP "maximum wait for the lock (default: no limit) and the cell (10s)"

/* clang-format off */
#define HOLDER_DEFAULTS \
	{.lock_delay_ms = -1, .kill_after_ms = KILL_AFTER_DEFAULT_MS, .conflict_status = EXIT_BUSY}
#define HOLDER_LEASE_OPTION(o) \
	OPTION_TIME((o).lease_ms, "lease", 1000, 60000, \
		    "session timeout, 1s to 60s (default: 12s)", \
		    .want = "a time from 1s to 60s")
#define HOLDER_TIME_OPTIONS(o) \
	OPTION_TIME((o).lock_delay_ms, "lock-delay", 0, 60000, \
		    "how long a failed holder's lock stays blocked (default: 15s)", \
		    .want = "a time up to 60s, such as 5s or 250ms"), \
	HOLDER_LEASE_OPTION(o), \
	OPTION_TIME((o).kill_after_ms, "kill-after", 0, INT64_MAX, \
		    "delay from SIGTERM to SIGKILL on lock loss (default: 5s)")
#define HOLDER_COMMAND_OPTIONS(o) \
	OPTION_NUMBER((o).conflict_status, "conflict-exit-code", 0, 255, \
		      "exit status if busy or timed out, 0 to 255 (default: 75)", \
		      .letter = 'E'), \
	OPTION_FLAG((o).quiet, "quiet", \
		    "print no message if the lock is busy or the wait times out"), \
	OPTION_CHOICE((o).parent, "die-with-parent", PARENT_DIE_WITH, \
		      "exit when the parent process exits"), \
	OPTION_CHOICE((o).parent, "outlive-parent", PARENT_OUTLIVE, \
		      "keep running after the parent process exits"), \
	OPTION_FLAG((o).wait_for_all, "wait-for-all", \
		    "hold the lock until all descendant processes have exited"), \
	OPTION_FLAG((o).full_command, "full-command", \
		    "make the command's arguments visible to other users")
/* clang-format on */

struct holding {
	const struct cli *cli;
	const struct holder_options *options;
	const char *path;
	struct chubby *cell;
	struct chubby_handle *handle; /* of the lock; NULL: there is none */
	const char *sequencer;        /* of its grant; the handle owns it */
	const char *fence_name;       /* likewise */
	struct signals signals;
	struct parent parent;
	int news;              /* eventfd: a call is done, or the session's state changed */
	int timer;             /* timerfd */
	atomic_bool connected; /* there was a session */
	atomic_bool unsafe;    /* jeopardy or expiry was reported */
	atomic_bool expired;   /* the session is over for good */
	atomic_int ended;      /* the reason, once the session is over for good */
	bool held, lost;
	char shown[160];       /* the session's command, as operators see it */
	int64_t wait_until_ns; /* the end of --timeout; 0: the wait has not begun */
	bool is_obtaining, waits_again;
	bool lacks_parents; /* `obtain` has failed only because of that */
	int parents_tries;
	enum blockers_of blockers; /* what a long or failed wait reports */
	int64_t explain_at_ns;     /* when the wait reports them; 0: never */
	int64_t overload_at_ns;    /* when a wait for the session is reported; 0: never */
	bool needs_reader;     /* a wait ends, as by SIGPIPE, when standard output has no reader */
	bool is_unread;        /* that has happened */
	_Atomic(char *) taken; /* owned; who took the lock away, and why; NULL: nobody */
	int ended_by; /* the signal that ended the wait, the holding or the command; 0: none */

	/* These belong to a command: */
	bool only_wraps; /* as in struct run_environment */
	struct run command;
	struct forward forward;
	struct stop stop;
	struct hold_report outcome; /* how the command has ended, for the lock history */
	int command_status;         /* of waitpid(); set with command_ended */
	int stopped_by;             /* the signal that stopped it; 0: it runs */
	bool command_ended;
	bool timed_out;   /* it exited with 124, before anybody had asked it to end */
	int asked_to_end; /* the signal for that, to the command or to this process; 0: none came */
	struct leftovers leftovers;

	/* Runs before each wait for the command, must not block, and returns when it is due again.
	 * If it is not NULL, `forward` defers, and this function calls forward_release(). */
	int64_t (*step)(struct holding *h);
	pid_t check_pid;  /* a child beside the command; becomes 0 when it has ended */
	int check_status; /* of waitpid(); set then */
};

/* Waits until there is a signal or news, at most until `until_ns`. */
void holding_wait(struct holding *h, int64_t until_ns);
/* Acts on signals as any process does, when there is no command. Sets `ended_by` if one ends it. */
void holding_take_signals(struct holding *h);
/* Lets signals act on this process at once, until the caller sets the mask `ret_taken` again. */
void holding_let_signals_act(const struct holding *h, sigset_t *ret_taken);
/* Says that the lock may be lost, and stops the command. */
void lock_mark_lost(struct holding *h);
/* Holds the lock until interrupted, or until it is lost. Returns the exit status. */
int hold_alone(struct holding *h);
/* Does the same while the command runs, and for what it left behind if it was stopped. It
 * may be called again, and also without a lock. `input` is the command's standard input; -1: that
 * of this process. */
int hold_for_command(struct holding *h, char *const command[], int input);
/* Does the same with these bytes as the command's standard input. */
int hold_for_command_fed(struct holding *h, char *const command[], struct bytes input);

/* ---- holder.c: the session, waits that a signal can end, and the exit ----------------------- */

/* The steps that differ for a lock, a slot, a lead and a job. Results are exit statuses. */
struct holder {
	/* Waits for the lock. If it has got it, `held` and `handle` are set. It is called again for
	 * each new session. */
	int (*obtain)(struct holding *h, void *context);
	/* Works under the lock. NULL: the command is run, or the lock is held until interrupted. */
	int (*use)(struct holding *h, void *context, char *const command[]);
	/* Frees what `obtain` has made, if anything, before the session ends. It leaves no pointer
	 * to that in the context. May be NULL. */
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
/* Does the same as holder_begin(), but does not open a session. */
void holder_prepare(struct holding *h, const struct cli *c, const struct holder_options *o,
		    const char *path, char *const command[], bool takes_signals);
/* The second step: calls `obtain` in as many sessions as it takes. The caller calls `release` for
 * the last one. */
int holder_obtain(struct holding *h, const struct holder *kind, void *context);
/* Tells whether `obtain` has failed only because the lease has expired. Then it must return without
 * a message, and is called again. holder_failure() and holder_wait_for() ask this themselves. */
bool holder_waits_again(struct holding *h);

/* Writes what all who use the cell see of the session, and its replicas store: the name of the
 * program that runs under the lock. Its arguments may be secrets. */
void command_describe(const struct cli *c, const struct holder_options *o, char *const command[],
		      char *text, size_t size_bytes);

/* The callback for calls that are awaited; its context is the holding. */
void holder_on_done(void *context, struct chubby_call *call);
/* Wait for a call. They return true once it is done, or it is `until_ns`; false if a signal came
 * first. */
bool holder_await(struct holding *h, const struct chubby_call *call);
bool holder_await_until(struct holding *h, const struct chubby_call *call, int64_t until_ns);
/* Waits until the session has begun or failed, or a signal ends the wait. */
void holder_await_session(struct holding *h);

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
/* Makes the following wait name the holder if it takes long on a terminal, or fails. */
void holder_explain_wait(struct holding *h, enum blockers_of of);
void holder_name_blockers(struct holding *h, bool is_waiting);
/* Returns when --timeout ends, counted from the first call; TIME_NEVER: there is no limit. */
int64_t holder_wait_until_ns(struct holding *h);
/* Returns what is left of --timeout, which is at least 1 ms; 0: there is no limit. */
int64_t holder_wait_left_ms(struct holding *h);
/* Returns the wait that is left, and the lock-delay that the command line asks for. */
struct chubby_acquire_options holder_acquire_options(struct holding *h);
/* Tells whether the command takes a lock, and does not wait for it. */
bool holder_only_tries(const struct holding *h);
/* Returns how long connecting may take. */
int64_t holder_connect_ms(const struct holding *h);
/* Says why the node could not be opened or made. Returns the exit code. */
int holder_failure(struct holding *h, struct chubby_error *e);

/* ---- outer_locks.c: a command must not wait for a lock that it was started under ------------ */

/* Says so if this process runs under the lock of its own path. Returns the exit status if that lock
 * would never be free, or 0. */
int outer_locks_check(struct holding *h, bool shared);
/* Tells whether this process would wait for a slot, and was started under one. */
bool outer_slots_exist(const struct holding *h);
/* Does the same as outer_locks_check() if it runs under as many slots as its semaphore has. */
int outer_slots_check(struct holding *h, uint32_t slots);

/* ---- stdin_owner.c -------------------------------------------------------------------------- */

/* Tells whose standard input this is: a value for this command, or a list that the shell which
 * started it is reading, as in `while read -r path value; do chubby put "$path" $value; done`. */

/* Tells whether the caller has read a part of the input, and so wants the rest for itself. A shell
 * that was not started for the loop alone is not always recognised
 * if the list comes through a pipe. */
bool stdin_belongs_to_caller(void);

#endif
