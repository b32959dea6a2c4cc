/*
 * Signals of a process that stands in for another one. It reads them one by one, in order, from a
 * file descriptor, and passes them on unchanged. The other process begins with the signals ignored
 * and blocked that were so when this one began.
 */
#ifndef CHUBBY_CLI_SIGNALS_H
#define CHUBBY_CLI_SIGNALS_H

#include <signal.h>
#include <stdbool.h>
#include <sys/signalfd.h>

/* The effect of a signal on a process that does not handle it. */
enum signal_effect { SIGNAL_ENDS, SIGNAL_STOPS, SIGNAL_IS_NOTHING };

struct signals {
	int fd;                    /* a signalfd that does not block */
	sigset_t blocked;          /* when this process began */
	struct sigaction on_child; /* how SIGCHLD was handled then */
	bool pipe_ignored;         /* SIGPIPE was ignored then */
};

/* Takes every signal that can be caught and was not ignored. Call it before any thread is started.
 * `pipe_ignored`: SIGPIPE was ignored before this program ignored it. */
void signals_take(struct signals *s, bool pipe_ignored);
/* Reads the next one into `ret_info`; returns 0 if there is none. */
int signals_next(const struct signals *s, struct signalfd_siginfo *ret_info);
/* Makes everything as it was before signals_take(), in a child that becomes another program. */
void signals_restore(const struct signals *s);

enum signal_effect signal_effect(int number);
/* Tells whether people, terminals and service managers use this signal to ask programs to end.
 * Others that would end a program have a meaning of their own in programs that handle them. */
bool signal_asks_to_end(int number);
/* Switches on or off that process 1 of a container ends by signals that ask programs to end. By
 * default it does not end by signals that it does not handle. */
void signals_end_init(bool whether);
/* Lets the signal do to this process what it does by default: end it, without a core file, or stop
 * it until it is continued. Returns if the kernel does not allow that (process 1). */
void signal_act_by_default(int number);

#endif
