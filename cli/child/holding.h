/*
 * Holds a lock: while a command runs under it, or until interrupted.
 *
 * One thread waits for everything with one poll(): signals, news of the library, the parent's end,
 * and time. Signals are taken from the beginning, so that each ends things in order. The process
 * that started this one sees what the command alone would show: this one stops when the command is
 * stopped, and ends by the signal that ended the command.
 */
#ifndef CHUBBY_CLI_HOLDING_H
#define CHUBBY_CLI_HOLDING_H

#include <stdatomic.h>

#include "common/cli.h"
#include "forward.h"
#include "parent.h"
#include "leftovers.h"
#include "run.h"
#include "signals.h"
#include "stop.h"

enum parent_tie { PARENT_AS_STARTED, PARENT_DIE_WITH, PARENT_OUTLIVE };

/* The options that commands share which hold a lock. Each has them in its own struct. */
struct holder_options {
	bool try_only;
	int64_t lock_delay_ms; /* -1: the cell's default */
	int64_t lease_ms;      /* 0: the library's default */
	int64_t kill_after_ms;
	uint64_t conflict_status; /* exit status when the lock is busy */
	bool quiet;               /* say nothing if the lock is busy */
	int parent;               /* enum parent_tie: whether this process exits with its parent */
	bool wait_for_all;        /* keep the lock until all that the command started has exited */
	bool full_command;        /* operators see its arguments too */
};

#define KILL_AFTER_DEFAULT_MS 5000
#define EXIT_BUSY 75
#define HOLDER_DEFAULTS                                                                            \
	{                                                                                          \
		.lock_delay_ms = -1, .kill_after_ms = KILL_AFTER_DEFAULT_MS,                       \
		.conflict_status = EXIT_BUSY                                                       \
	}
#define HOLDER_TIMEOUT_HELP "longest wait for the lock (no limit), and for the cell (10s)"

/* clang-format off */
#define HOLDER_LEASE_OPTION(o) \
	OPTION_TIME((o).lease_ms, "lease", 1000, 60000, \
		    "how long this process may be silent, 1s to 60s (12s)", \
		    .want = "a time from 1s to 60s")
#define HOLDER_TIME_OPTIONS(o) \
	OPTION_TIME((o).lock_delay_ms, "lock-delay", 0, 60000, \
		    "how long the lock of a failed holder stays taken (15s)", \
		    .want = "a time up to 60s, such as 5s or 250ms"), \
	HOLDER_LEASE_OPTION(o), \
	OPTION_TIME((o).kill_after_ms, "kill-after", 0, INT64_MAX, \
		    "from SIGTERM to SIGKILL when the lock is lost (5s)")
#define HOLDER_COMMAND_OPTIONS(o) \
	OPTION_NUMBER((o).conflict_status, "conflict-exit-code", 0, 255, \
		      "status if the lock is busy or not free in time, 0 to 255 (75)", \
		      .letter = 'E'), \
	OPTION_FLAG((o).quiet, "quiet", \
		    "say nothing if the lock is busy or not free in time; for cron"), \
	OPTION_CHOICE((o).parent, "die-with-parent", PARENT_DIE_WITH, \
		      "exit when the process that started this one has exited"), \
	OPTION_CHOICE((o).parent, "outlive-parent", PARENT_OUTLIVE, \
		      "go on when that process has exited, also without a command"), \
	OPTION_FLAG((o).wait_for_all, "wait-for-all", \
		    "keep the lock until all that the command started has exited"), \
	OPTION_FLAG((o).full_command, "full-command", \
		    "show the command's arguments to all who use the cell")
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
	_Atomic(char *) taken; /* owned; who took the lock away, and why; NULL: nobody */
	int ended_by; /* the signal that ended the wait, the holding or the command; 0: none */

	/* These belong to a command: */
	struct run command;
	struct forward forward;
	struct stop stop;
	int command_status; /* of waitpid(); set with command_ended */
	int stopped_by;     /* the signal that stopped it; 0: it runs */
	bool command_ended;
	int asked_to_end; /* the signal for that, to the command or to this process; 0: none came */
	struct leftovers leftovers;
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

#endif
