#include "parts.h"

#include <sys/prctl.h>
#include <unistd.h>

#include "base/check.h"

void signals_take(struct signals *s, bool pipe_ignored)
{
	struct sigaction action, by_default = {.sa_handler = SIG_DFL};
	sigset_t taken;

	sigfillset(&taken);
	/* The kernel keeps blocked signals even if they are ignored,
	 * so ignored ones are left out. */
	for (int i = 1; i <= SIGRTMAX; i++) {
		if (sigaction(i, NULL, &action) == 0 && action.sa_handler == SIG_IGN)
			sigdelset(&taken, i);
	}
	s->pipe_ignored = pipe_ignored;
	if (!pipe_ignored) {
		sigaction(SIGPIPE, &by_default, NULL);
		sigaddset(&taken, SIGPIPE);
	}
	/* While SIGCHLD is ignored, the kernel forgets children that ended, and reports none. */
	sigaction(SIGCHLD, &by_default, &s->on_child);
	sigaddset(&taken, SIGCHLD);
	pthread_sigmask(SIG_BLOCK, &taken, &s->blocked);
	s->fd = signalfd(-1, &taken, SFD_CLOEXEC | SFD_NONBLOCK);
	CHECK(s->fd >= 0);
}

int signals_next(const struct signals *s, struct signalfd_siginfo *ret_info)
{
	while (read(s->fd, ret_info, sizeof(*ret_info)) == (ssize_t)sizeof(*ret_info)) {
		/* Skip what this process caused itself, as by writing to a closed pipe. */
		if (ret_info->ssi_code > 0 || ret_info->ssi_pid != (uint32_t)getpid())
			return (int)ret_info->ssi_signo;
	}
	return 0;
}

bool signals_drain(const struct signals *s)
{
	struct signalfd_siginfo info;
	bool is_asked = false;
	int number;

	while ((number = signals_next(s, &info)) != 0) {
		is_asked |= signal_asks_to_end(number);
		if (signal_effect(number) == SIGNAL_STOPS)
			signal_act_by_default(number);
	}
	return is_asked;
}

void signals_restore(const struct signals *s)
{
	sigaction(SIGCHLD, &s->on_child, NULL);
	if (s->pipe_ignored)
		signal(SIGPIPE, SIG_IGN);
	pthread_sigmask(SIG_SETMASK, &s->blocked, NULL);
}

enum signal_effect signal_effect(int number)
{
	switch (number) {
	case SIGCHLD:
	case SIGCONT:
	case SIGURG:
	case SIGWINCH:
		return SIGNAL_IS_NOTHING;
	case SIGSTOP:
	case SIGTSTP:
	case SIGTTIN:
	case SIGTTOU:
		return SIGNAL_STOPS;
	default:
		return SIGNAL_ENDS;
	}
}

bool signal_asks_to_end(int number)
{
	return number == SIGHUP || number == SIGINT || number == SIGQUIT || number == SIGTERM;
}

void signal_act_by_default(int number)
{
	sigset_t one, before;

	/* A core file, if there is to be one, is the command's. */
	if (signal_effect(number) == SIGNAL_ENDS)
		(void)prctl(PR_SET_DUMPABLE, 0);
	signal(number, SIG_DFL);
	sigemptyset(&one);
	sigaddset(&one, number);
	raise(number);
	pthread_sigmask(SIG_UNBLOCK, &one, &before);
	pthread_sigmask(SIG_SETMASK, &before, NULL);
}
