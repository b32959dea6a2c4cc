/* Stops a command whose lock is lost, and everything that it started: by SIGTERM, later by SIGKILL.
 * Reports from time to time what does not end. */
#ifndef CHUBBY_CLI_STOP_H
#define CHUBBY_CLI_STOP_H

#include <stdbool.h>
#include <stdint.h>

#include "run.h"

struct stop {
	const struct run *command; /* borrowed */
	int64_t next_ns;           /* when SIGKILL is due, for the first time or again */
	int64_t say_at_ns;
	int64_t pause_ns; /* between one SIGKILL and the next */
	bool command_ended, over;
};

/* Sends SIGTERM now, and SIGKILL after `kill_after_ns`. `except` is a child that is not the
 * command's. The command may have ended and left something behind. */
void stop_begin(struct stop *s, const struct run *command, bool command_ended, pid_t except,
		int64_t kill_after_ns);
/* Sends what is due, and sets `over` if nothing is left.
 * Call it at `next_ns`, and whenever a child ended. */
void stop_continue(struct stop *s, pid_t except, bool command_ended);

#endif
