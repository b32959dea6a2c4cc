#include "parts.h"

#include <errno.h>
#include <limits.h>
#include <poll.h>
#include <string.h>
#include <unistd.h>

#include "base/check.h"
#include "base/clock.h"
#include "base/time.h"
#include "common/cli.h"
#include "freeze.h"

/* Time in which the same signal may reach the command directly: systemd and pkill signal one
 * process after the other. It is enough for a busy machine, and the sender does not notice it. */
#define DUPLICATE_WITHIN_NS (50 * NS_PER_MS)
/* A signal came after the wrapper last found none. But a sender that signals one process after the
 * other may have signalled the witness this much earlier. */
#define DUPLICATE_BEFORE_NS (10 * NS_PER_MS)
/* A signal that the witness saw longer ago is another one, such as that of `pkill -P`, which
 * signals only the children. */
#define UNRELATED_AFTER_NS NS_PER_S
/* On a busy machine the command may have to wait for a processor before it can stop. */
#define STOPS_WITHIN_MS 2000

void forward_begin(struct forward *f, const struct run *command, char *const words[],
		   const struct signals *s)
{
	struct signalfd_siginfo info;
	int number;

	*f = (struct forward){.command = command,
			      .group = getpgrp(),
			      .quiet_at_ns = clock_now_ns()};
	signal_witness_start(&f->witness, words);
	/* These came before there was a witness. The command has not begun, so the kernel makes one
	 * signal of two equal ones. */
	while ((number = signals_next(s, &info)) != 0) {
		if (signal_asks_to_end(number))
			f->early_stop = number;
		if (number != SIGCHLD)
			forward_send(command->pid, &info);
	}
}

int forward_next(struct forward *f, const struct signals *s, struct signalfd_siginfo *ret_info)
{
	int64_t looked_at_ns = clock_now_ns();
	pid_t group = f->command_ended ? -1 : getpgid(f->command->pid);
	int number;

	if (group >= 0)
		f->group = group;
	/* There is no such process, but the kernel lets this call wait while it signals a process
	 * group. So afterwards no signal has reached the witness and is still on its way to us. */
	(void)setpgid(INT_MAX, 1);
	number = signals_next(s, ret_info);
	if (number == 0)
		f->quiet_at_ns = looked_at_ns;
	return number;
}

/* Drops signals that the new one undoes: SIGCONT undoes a stop, and a stop undoes SIGCONT. The
 * kernel does so too, so the witness may have seen only the newer one. */
static void drop_undone(struct forward *f, int number)
{
	enum signal_effect effect = signal_effect(number);
	uint32_t kept = 0;

	for (uint32_t i = 0; i < f->count; i++) {
		int waiting = (int)f->waiting[i].info.ssi_signo;

		if ((number == SIGCONT && signal_effect(waiting) == SIGNAL_STOPS) ||
		    (effect == SIGNAL_STOPS && waiting == SIGCONT))
			continue;
		f->waiting[kept++] = f->waiting[i];
	}
	f->count = kept;
}

/* SIGHUP asks many servers to reload. */
static bool signal_ends_server(int number)
{
	return signal_asks_to_end(number) && number != SIGHUP;
}

void forward_add(struct forward *f, const struct signalfd_siginfo *info)
{
	int64_t now_ns = clock_now_ns(), unrelated_ns = now_ns - UNRELATED_AFTER_NS;

	CHECK(f->count < FORWARD_MAX);
	f->is_terminating |= signal_ends_server((int)info->ssi_signo);
	drop_undone(f, (int)info->ssi_signo);
	f->waiting[f->count++] = (struct forwarded){
		.info = *info,
		.after_ns = (f->quiet_at_ns > unrelated_ns ? f->quiet_at_ns : unrelated_ns) -
			    DUPLICATE_BEFORE_NS,
		.due_ns = now_ns + DUPLICATE_WITHIN_NS,
	};
}

int64_t forward_due_ns(const struct forward *f)
{
	return f->count > 0 ? f->waiting[0].due_ns : TIME_NEVER;
}

/* Tells whether every process in our process group got the signal. */
static bool group_was_signalled(struct forward *f, const struct forwarded *s)
{
	int number = (int)s->info.ssi_signo;
	/* The terminal's keys signal the group, and its end signals the session's first process. */
	bool likely = s->info.ssi_code == SI_KERNEL && number != SIGHUP && number != SIGCONT;
	struct signals_seen seen;

	if (number >= WITNESS_SIGNALS || !signal_witness_ask(&f->witness, &seen))
		return likely;
	return seen.at_ns[number] >= s->after_ns;
}

/* Signals what is left of a command that has ended. */
static void signal_leftovers(const struct forward *f, int number, bool our_group_knows)
{
	const pid_t group = f->reaches_all ? GROUP_OTHERS : f->group;
	const struct selection which = {
		.command = f->command->pid,
		.started_at = f->command->started_at,
		.except = &f->witness.pid,
		.except_count = 1,
		.groups = {group, our_group_knows ? group : getpgrp()},
	};

	if (!our_group_knows || group != getpgrp())
		(void)selection_signal(&which, number);
}

/* Tells whether the command is stopped or not, as `is_frozen` expects, and neither catches,
 * ignores nor blocks the signal. */
static bool command_is_exposed(const struct forward *f, int number, bool is_frozen)
{
	struct process p;

	return processes_can_be_found() && process_read(f->command->pid, &p) &&
	       (p.state == 'T') == is_frozen && (p.handled >> (number - 1) & 1) == 0 &&
	       kill(p.pid, 0) == 0;
}

static void command_stop_await(const struct forward *f)
{
	const int64_t until_ns = clock_now_ns() + STOPS_WITHIN_MS * NS_PER_MS;
	struct process p;

	while (process_read(f->command->pid, &p) && p.state == 'R' && clock_now_ns() < until_ns)
		(void)poll(NULL, 0, 1);
}

/* The command may itself write into a pipe. If the signal is certain to kill it, the processes that
 * it would leave behind get the signal together with it. Returns false if nothing was sent. */
static bool signal_with_leftovers(struct forward *f, int number, bool our_group_knows)
{
	const pid_t group = getpgid(f->command->pid);
	const struct selection which = {
		f->command->pid, f->command->started_at, &f->witness.pid, 1, {group, group}};
	struct processes all, frozen;
	bool is_fatal;

	if (group < 0 || !command_is_exposed(f, number, false) ||
	    selection_signal(&which, 0).count < 2)
		return false;
	f->group = group;
	/* A process in sigwait() shows that it blocks the signal only once it is stopped. */
	freeze_begin(&which, &all, &frozen);
	command_stop_await(f);
	is_fatal = command_is_exposed(f, number, true);
	if (is_fatal)
		signal_leftovers(f, number, our_group_knows);
	freeze_end(&frozen);
	processes_release(&all);
	return is_fatal;
}

static void pass_on(struct forward *f, const struct signalfd_siginfo *info, bool group_got_it)
{
	int number = (int)info->ssi_signo;

	if (f->command_ended) {
		if (signal_asks_to_end(number))
			signal_leftovers(f, number, group_got_it);
		return;
	}
	/* A command that moved to a process group of its own got nothing that was sent to ours. */
	if (group_got_it && getpgid(f->command->pid) == getpgrp())
		return;
	if (signal_asks_to_end(number) && signal_with_leftovers(f, number, group_got_it)) {
		f->passed_on = 0;
		return;
	}
	forward_send(f->command->pid, info);
	if (signal_asks_to_end(number)) {
		f->passed_on = number;
		f->passed_on_to_all = group_got_it;
	}
}

void forward_release(struct forward *f)
{
	if (f->defers && f->deferred.ssi_signo != 0)
		pass_on(f, &f->deferred, f->group_got_deferred);
	f->defers = false;
}

static void pass_on_or_defer(struct forward *f, const struct signalfd_siginfo *info,
			     bool group_got_it)
{
	if (f->defers && signal_ends_server((int)info->ssi_signo)) {
		if (f->deferred.ssi_signo == 0 || f->deferred_is_own) {
			f->deferred_is_own = false;
			f->is_terminating = true;
			f->deferred = *info;
			f->group_got_deferred = group_got_it;
			return;
		}
		/* Many servers abort their open requests if they get the same signal twice. */
		if (f->deferred.ssi_signo == info->ssi_signo)
			f->deferred.ssi_signo = 0;
		forward_release(f);
	}
	pass_on(f, info, group_got_it);
}

void forward_now(struct forward *f, const struct signalfd_siginfo *info)
{
	/* A parent that signals this process and then exits has asked only once. */
	if (f->defers && f->is_terminating)
		return;
	pass_on_or_defer(f, info, false);
	f->deferred_is_own = true;
}

void forward_command_ended(struct forward *f, int status)
{
	f->command_ended = true;
	f->reaches_all = status_tells_of_time_limit(status);
	forward_release(f);
	if (f->passed_on != 0)
		signal_leftovers(f, f->passed_on, f->passed_on_to_all);
}

void forward_run(struct forward *f)
{
	while (f->count > 0 && forward_due_ns(f) <= clock_now_ns()) {
		pass_on_or_defer(f, &f->waiting[0].info, group_was_signalled(f, &f->waiting[0]));
		f->count--;
		memmove(&f->waiting[0], &f->waiting[1], f->count * sizeof(f->waiting[0]));
	}
}

void forward_reaped(struct forward *f, pid_t pid)
{
	if (pid != f->witness.pid || pid == 0)
		return;
	close(f->witness.line);
	f->witness.pid = 0;
}

static bool continue_is_pending(void)
{
	sigset_t pending;

	return sigpending(&pending) == 0 && sigismember(&pending, SIGCONT) == 1;
}

bool forward_group_stops(struct forward *f, int stop_signal)
{
	int64_t unrelated_ns = clock_now_ns() - UNRELATED_AFTER_NS;
	struct signals_seen seen;

	if (!f->command_ended && getpgid(f->command->pid) != getpgrp())
		return false;
	if (signal_witness_ask(&f->witness, &seen)) {
		int64_t at_ns = seen.at_ns[stop_signal];

		/* A command may need time before it stops, for example to restore the terminal. */
		if (at_ns <= unrelated_ns || at_ns <= seen.at_ns[SIGCONT] ||
		    at_ns <= f->last_stop_ns)
			return false;
		f->last_stop_ns = at_ns;
	}
	/* A stop would discard a SIGCONT that came while the witness was asked. */
	return !continue_is_pending();
}

void forward_end(struct forward *f)
{
	f->count = 0;
	signal_witness_end(&f->witness);
}

void forward_send(pid_t command, const struct signalfd_siginfo *info)
{
	int number = (int)info->ssi_signo;
	union sigval value = {.sival_ptr = (void *)(uintptr_t)info->ssi_ptr};
	int result = info->ssi_code == SI_QUEUE ? sigqueue(command, number, value)
						: kill(command, number);

	if (result != 0 && errno == EPERM)
		say("cannot pass signal %d (%s) on to the command: process %ld runs as another "
		    "user",
		    number, strsignal(number), (long)command);
}
