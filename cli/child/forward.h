/*
 * Passes on to the command what was sent to the wrapper alone, so that each signal reaches the
 * command once.
 *
 * A command may end and leave processes behind. Then they get the signals that ask programs to end,
 * if they are still in the wrapper's process group or in the command's. A process with a group of
 * its own was set apart on purpose.
 */
#ifndef CHUBBY_CLI_FORWARD_H
#define CHUBBY_CLI_FORWARD_H

#include <stdbool.h>
#include <stdint.h>
#include <sys/types.h>

#include "run.h"
#include "signals.h"
#include "signal_witness.h"

/* Signals that wait here; more of them stay with the kernel until these are done. */
#define FORWARD_MAX 64

struct forward {
	const struct run *command; /* borrowed */
	pid_t group;               /* the command's process group while it lived */
	bool command_ended;
	int passed_on;         /* the last signal by which we asked the command to end; 0: none */
	bool passed_on_to_all; /* others in our process group got it too */
	struct signal_witness witness;
	struct forwarded {
		struct signalfd_siginfo info;
		int64_t after_ns, due_ns; /* when it came at the earliest; when to pass it on */
	} waiting[FORWARD_MAX];           /* in the order of arrival */
	uint32_t count;
	int64_t quiet_at_ns;  /* when there was no signal to take */
	int64_t last_stop_ns; /* when the last signal came that stopped the whole group */
};

/* Begins for a command that does not run yet. Until forward_end() there is a witness. */
void forward_begin(struct forward *f, const struct run *command, char *const words[],
		   const struct signals *s);
/* Returns signals_next(), and remembers when there was none. */
int forward_next(struct forward *f, const struct signals *s, struct signalfd_siginfo *ret_info);
/* Puts a signal into the queue, which must have room. */
void forward_add(struct forward *f, const struct signalfd_siginfo *info);
/* Passes a signal on without the queue, whichever processes got it too. */
void forward_now(struct forward *f, const struct signalfd_siginfo *info);
/* Passes on the signals that are due. */
void forward_run(struct forward *f);
/* Returns when the next one is due; TIME_NEVER if none is. */
int64_t forward_due_ns(const struct forward *f);
/* Notes that a child ended and was collected: it may have been the witness. */
void forward_reaped(struct forward *f, pid_t pid);
/* Notes that the command has ended. What it left behind gets the signal that ended it, and those
 * that come from now on. */
void forward_command_ended(struct forward *f);
/* Tells whether the whole group was stopped a moment ago, and not the command alone, and whether it
 * has not been continued since. Each signal to the group counts once. */
bool forward_group_stops(struct forward *f, int stop_signal);
/* Drops the signals that are left: no process is there that they are for. */
void forward_end(struct forward *f);

/* Sends a signal to the command now, whichever processes got it too;
 * says so if that is not permitted. */
void forward_send(pid_t command, const struct signalfd_siginfo *info);

#endif
