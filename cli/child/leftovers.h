/*
 * Leftovers of a command: processes that it started and that still run when it has ended, in any
 * process group or session. They may still change what the lock protects.
 *
 * A command that was stopped or killed did not choose to leave them: the lock is kept until they
 * have ended. One that ended by itself may have started a service: the lock is given back, and what
 * still runs is named.
 */
#ifndef CHUBBY_CLI_REMAINS_H
#define CHUBBY_CLI_REMAINS_H

#include <stdbool.h>
#include <stdint.h>

#include "run.h"

struct leftovers {
	int64_t say_at_ns; /* when to say what is waited for; TIME_NEVER: nothing is yet */
	bool keep_lock;    /* the command ran under a lock */
};

/* Tells whether the status of waitpid() shows a signal: one that ended the command, or a process
 * which it ran, as shells pass it on. */
bool status_tells_of_signal(int status);
/* Tells whether something is left, apart from `except`.
 * Says so after a moment, and then from time to time. */
bool leftovers_remain(struct leftovers *l, const char *path, const struct run *command,
		      pid_t except);
/* Names what is left, after the lock was given back. */
void leftovers_report(const char *path, const struct run *command);

#endif
