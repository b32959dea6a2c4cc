/* The command under a lock: it is started so that it dies with this process, and stopped with all
 * that it started. */
#ifndef CHUBBY_CLI_RUN_H
#define CHUBBY_CLI_RUN_H

#include <stdbool.h>
#include <stdint.h>
#include <sys/types.h>

#include "signals.h"

/* The variables and the input that a command gets. */
struct run_environment {
	const char *path;
	const char *sequencer; /* NULL: there is no lock, and the variables stay as they are */
	const char *fence_name;
	const char *within;           /* of operator_within() */
	const char *outer_sequencers; /* of nested_outer(); NULL: none */
	uint64_t fencing_token;
	int input; /* becomes its standard input; -1: that of this process */
};

/* A command that was started. */
struct run {
	pid_t pid;
	int line; /* a socket: lets the command begin, and says why it could not */
	const char *name;
	uint64_t started_at; /* in the unit of /proc/PID/stat; 0 without /proc */
	bool had_siblings;   /* there were children before the command */
	bool failed;         /* run_ended() has found that it could not be run */
};

/* Gives later commands a variable with a number. */
void run_set_number(const char *name, uint64_t number);
/* Makes the command's process, which waits for run_begin(): signals that come meanwhile are kept
 * for the command. Returns 0, or an exit code after a message. */
int run_start(char *const argv[], const struct run_environment *e, const struct signals *s,
	      struct run *ret_run);
void run_begin(const struct run *r);
/* Returns 0 if the command was run, or the exit code, after a message.
 * Call it when the process has ended. */
int run_ended(struct run *r);

#endif
