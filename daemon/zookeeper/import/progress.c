#include "zookeeper/import/progress.h"

#include <signal.h>

#include "base/clock.h"
#include "base/os/complain.h"
#include "base/time.h"

static volatile sig_atomic_t noted;

void progress_phase(struct progress *p, const char *phase)
{
	p->phase = phase;
	p->shown_ns = clock_now_ns();
	if (!p->is_quiet)
		complain(p->program, "%s", phase);
}

void progress_count(struct progress *p, size_t done, size_t total)
{
	if (p->is_quiet || clock_now_ns() - p->shown_ns < NS_PER_S)
		return;
	p->shown_ns = clock_now_ns();
	if (total > 0)
		complain(p->program, "%s: %zu of %zu nodes", p->phase, done, total);
	else
		complain(p->program, "%s: %zu nodes", p->phase, done);
}

static void note(int number)
{
	noted = number;
}

void progress_catch_signals(void)
{
	static const int numbers[] = {SIGINT, SIGTERM, SIGHUP};
	struct sigaction action = {.sa_handler = note, .sa_flags = (int)SA_RESETHAND}, before;

	for (size_t i = 0; i < sizeof(numbers) / sizeof(numbers[0]); i++) {
		if (sigaction(numbers[i], NULL, &before) == 0 && before.sa_handler != SIG_IGN)
			sigaction(numbers[i], &action, NULL);
	}
}

int progress_signal(void)
{
	return noted;
}
