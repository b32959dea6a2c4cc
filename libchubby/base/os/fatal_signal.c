#include "base/os/fatal_signal.h"

#include <errno.h>
#include <signal.h>
#include <stdint.h>
#include <stdlib.h>
#include <unistd.h>

/* An access below this address is through a null pointer. */
#define NULL_PAGE_BYTES 4096

void fatal_signal_die(int number)
{
	sigset_t one;

	signal(number, SIG_DFL);
	sigemptyset(&one);
	sigaddset(&one, number);
	pthread_sigmask(SIG_UNBLOCK, &one, NULL);
	raise(number);
	_exit(128 + number);
}

void fatal_signals_init(void)
{
	static const int numbers[] = {SIGHUP, SIGINT, SIGQUIT, SIGTERM};
	const struct sigaction action = {.sa_handler = fatal_signal_die};
	struct sigaction before;

	for (size_t i = 0; getpid() == 1 && i < sizeof(numbers) / sizeof(numbers[0]); i++) {
		if (sigaction(numbers[i], NULL, &before) == 0 && before.sa_handler != SIG_IGN)
			sigaction(numbers[i], &action, NULL);
	}
}

/* Stays installed while it reports, because another thread may run out of memory too. */
static void on_segfault(int number, siginfo_t *info, void *context)
{
	static const char text[] = "FATAL out of memory: an allocation failed in a library\n";

	(void)context;
	if (info->si_code <= 0)
		fatal_signal_die(number);
	if (errno == ENOMEM && (uintptr_t)info->si_addr < NULL_PAGE_BYTES) {
		const ssize_t written = write(STDERR_FILENO, text, sizeof(text) - 1);

		(void)written;
		abort();
	}
	/* Any other fault repeats after the return, and then kills. */
	signal(number, SIG_DFL);
}

void fatal_signal_report_no_memory(void)
{
	const struct sigaction action = {.sa_sigaction = on_segfault, .sa_flags = SA_SIGINFO};
	struct sigaction before;

	if (sigaction(SIGSEGV, NULL, &before) == 0 && before.sa_handler == SIG_DFL)
		sigaction(SIGSEGV, &action, NULL);
}
