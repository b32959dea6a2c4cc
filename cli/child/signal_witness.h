/*
 * The signal witness: tells which signals were sent not only to the wrapper, but also to the
 * command beside it.
 *
 * The wrapper and its command are in one process group, as the command would be without the
 * wrapper. A terminal and `kill -- -PGID` send a signal to both; `kill PID` only to the wrapper;
 * systemd and pkill to one after the other. The kernel does not say which it was. So a third
 * process stands beside them, blocks every signal, and remembers when each came: what reached it
 * has reached the command.
 *
 * It runs through the dynamic linker, under a name of its own. So `pkill chubby` and
 * `start-stop-daemon --exec`, which look for this program, do not find it:
 * they do not mean the command.
 */
#ifndef CHUBBY_CLI_WITNESS_H
#define CHUBBY_CLI_WITNESS_H

#include <stdbool.h>
#include <stdint.h>
#include <sys/types.h>

#define WITNESS_SIGNALS 65

/* When each signal last reached the witness, by its number; 0: never. */
struct signals_seen {
	int64_t at_ns[WITNESS_SIGNALS];
};

struct signal_witness {
	pid_t pid; /* 0: there is none */
	int line;  /* a socket */
	bool late; /* it has not answered the last question */
};

/* Starts the witness. There may be none, as in a program without a dynamic linker. It shows
 * `command`, the words of the command, as its own:
 * so `pkill -f`, which looks for these, signals it as well. */
void signal_witness_start(struct signal_witness *w, char *const command[]);
/* Returns false if there is no witness, or if it does not answer. */
bool signal_witness_ask(struct signal_witness *w, struct signals_seen *ret_seen);
void signal_witness_end(struct signal_witness *w);

/* Runs as the witness itself: `chubby .witness`. */
int signal_witness_run(void);
#define WITNESS_NAME ".witness"
#define WITNESS_SHOWN "signal-witness" /* in lists of processes */

#endif
