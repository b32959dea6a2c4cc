#include "child.h"

#include <errno.h>
#include <inttypes.h>
#include <poll.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/check.h"
#include "base/clock.h"

/* Pause between two looks at a parent that the kernel cannot watch for us. */
#define PARENT_LOOK_NS NS_PER_S

/* ---- waiting -------------------------------------------------------------------------------- */

void holding_wait(struct holding *h, int64_t until_ns)
{
	struct pollfd fds[5] = {
		{.fd = h->news, .events = POLLIN},
		{.fd = h->timer, .events = POLLIN},
		{.fd = h->parent.fd, .events = POLLIN},
		/* Signals for which there is no room wait in the kernel. */
		{.fd = h->forward.count < FORWARD_MAX ? h->signals.fd : -1, .events = POLLIN},
		/* A pipe without a reader shows an error, and a socket or a terminal a hangup. */
		{.fd = h->needs_reader ? STDOUT_FILENO : -1},
	};
	uint64_t drained;

	if (h->parent.pid != 0 && h->parent.fd < 0)
		until_ns = time_earlier(until_ns, clock_now_ns() + PARENT_LOOK_NS);
	clock_timer_set(h->timer, until_ns, clock_now_ns());
	if (poll(fds, 5, -1) <= 0)
		return;
	if (fds[4].revents != 0) {
		h->is_unread = true;
		h->ended_by = SIGPIPE;
	}
	for (int i = 0; i < 2; i++) {
		if (fds[i].revents != 0 && read(fds[i].fd, &drained, sizeof(drained)) < 0)
			CHECK(errno == EAGAIN || errno == EINTR);
	}
}

/* Collects processes that ended: the command, what it left behind,
 * and orphans if this is process 1. */
static void reap(struct holding *h)
{
	int status;
	pid_t pid;

	while ((pid = waitpid(-1, &status, WNOHANG | WUNTRACED | WCONTINUED)) > 0) {
		if (WIFEXITED(status) || WIFSIGNALED(status)) {
			forward_reaped(&h->forward, pid);
			if (pid == h->check_pid) {
				h->check_pid = 0;
				h->check_status = status;
			}
		}
		/* The numbers of processes are used again. */
		if (pid != h->command.pid || h->command_ended)
			continue;
		h->stopped_by = WIFSTOPPED(status) ? WSTOPSIG(status) : 0;
		if (WIFSTOPPED(status) || WIFCONTINUED(status))
			continue;
		h->command_status = status;
		h->command_ended = true;
	}
}

static bool parent_ended(struct holding *h)
{
	if (!parent_is_gone(&h->parent))
		return false;
	parent_forget(&h->parent);
	say("%s: the process that started this one has exited, and so this one exits%s", h->path,
	    h->options->parent == PARENT_DIE_WITH ? "" : " (--outlive-parent prevents that)");
	return true;
}

void holding_take_signals(struct holding *h)
{
	struct signalfd_siginfo info;
	int number;

	if (parent_ended(h))
		h->ended_by = SIGTERM;
	while ((number = signals_next(&h->signals, &info)) != 0 && h->ended_by == 0) {
		if (signal_effect(number) == SIGNAL_ENDS)
			h->ended_by = number;
		else if (signal_effect(number) == SIGNAL_STOPS)
			signal_act_by_default(number);
	}
	reap(h);
}

void holding_let_signals_act(const struct holding *h, sigset_t *ret_taken)
{
	pthread_sigmask(SIG_SETMASK, h->signals.fd >= 0 ? &h->signals.blocked : NULL, ret_taken);
}

/* ---- losing the lock ------------------------------------------------------------------------ */

static void loss_explain(struct holding *h, char *text, size_t size_bytes)
{
	struct chubby_error refusal;

	if (atomic_load(&h->taken) != NULL)
		snprintf(text, size_bytes, "%s", atomic_load(&h->taken));
	else if (atomic_load(&h->ended) == CHUBBY_OK &&
		 chubby_session_is_refused(h->cell, &refusal))
		snprintf(text, size_bytes, "the session's lease expired: %.400s", refusal.message);
	else if (atomic_load(&h->ended) == CHUBBY_OK)
		snprintf(text, size_bytes, "the session's lease expired before the cell answered");
	else
		snprintf(text, size_bytes, "%s", operator_trouble(h->cell));
}

/* Returns when the lease ends unless the cell renews it. The library would report that, but may be
 * late after the machine was suspended. */
static int64_t lease_end_ns(const struct holding *h)
{
	if (!h->held)
		return TIME_NEVER;
	return clock_now_ns() + (chubby_session_lease_left_ms(h->cell) + 1) * NS_PER_MS;
}

void lock_mark_lost(struct holding *h)
{
	const char *stopping = h->command.pid == 0                    ? ""
			       : !h->command_ended                    ? "; stopping the command"
			       : h->leftovers.say_at_ns != TIME_NEVER ? "; stopping what it started"
								      : "";
	char why[600];

	if (h->lost)
		return;
	h->lost = true;
	loss_explain(h, why, sizeof(why));
	say("%s: the lock %s lost: %s%s", h->path,
	    atomic_load(&h->ended) != CHUBBY_OK || atomic_load(&h->taken) != NULL ? "is" : "may be",
	    why, stopping);
	if (h->command.pid != 0)
		stop_begin(&h->stop, &h->command, h->command_ended, h->forward.witness.pid,
			   h->options->kill_after_ms * NS_PER_MS);
}

/* ---- holding -------------------------------------------------------------------------------- */

int hold_alone(struct holding *h)
{
	const char *sequencer = h->sequencer;
	uint64_t token = chubby_token(h->handle);

	if (h->cli->json)
		(void)print_json(json_pack("{s:s, s:s, s:I}", "path", h->path, "sequencer",
					   sequencer, "token", (json_int_t)token));
	else
		printf("%s\n", sequencer);
	fflush(stdout);
	say("holding %s with fencing token %" PRIu64 " until interrupted", h->path, token);
	for (;;) {
		holding_take_signals(h);
		if (!chubby_is_held(h->handle))
			lock_mark_lost(h);
		if (h->lost || h->ended_by != 0)
			break;
		holding_wait(h, lease_end_ns(h));
	}
	/* Being interrupted is the normal end. */
	if (signal_asks_to_end(h->ended_by))
		h->ended_by = 0;
	return h->ended_by == 0 ? 0 : 128 + h->ended_by;
}

static bool is_of_terminal(int stop_signal)
{
	return stop_signal == SIGTSTP || stop_signal == SIGTTIN || stop_signal == SIGTTOU;
}

/* Queues signals while there is a command: they are for the command. */
static void signals_queue(struct holding *h)
{
	struct signalfd_siginfo info;
	int number;

	while (h->forward.count < FORWARD_MAX &&
	       (number = forward_next(&h->forward, &h->signals, &info)) != 0) {
		if (number != SIGCHLD || info.ssi_code <= 0)
			forward_add(&h->forward, &info);
		/* A later signal such as SIGUSR1 does not take back the request to end. */
		if (signal_effect(number) == SIGNAL_ENDS && !signal_asks_to_end(h->asked_to_end))
			h->asked_to_end = number;
		/* A command that is stopped for another reason is not stopped anew, and does not
		 * show it. Nor does one that has ended. */
		if (is_of_terminal(number) && (h->stopped_by == SIGSTOP || h->command_ended))
			h->stopped_by = number;
	}
}

static void signals_pass_on(struct holding *h)
{
	struct signalfd_siginfo info = {.ssi_signo = SIGTERM};
	bool had_ended = h->command_ended;
	int number;

	if (parent_ended(h)) {
		h->asked_to_end = SIGTERM;
		forward_now(&h->forward, &info);
	}
	signals_queue(h);
	reap(h);
	if (h->command_ended && !had_ended) {
		signals_queue(h); /* the signal that ended the command may have come a moment ago */
		forward_command_ended(&h->forward, h->command_status);
		h->timed_out = status_tells_of_time_limit(h->command_status) &&
			       !signal_asks_to_end(h->asked_to_end);
	}
	/* Stop this process too, since a shell waits for it, and not for the command. If only the
	 * command was stopped, it may be continued alone: then this process must be awake. */
	if (is_of_terminal(h->stopped_by) && !h->lost &&
	    forward_group_stops(&h->forward, h->stopped_by)) {
		number = h->stopped_by;
		h->stopped_by = 0;
		signal_act_by_default(number);
	}
	forward_run(&h->forward);
}

/* Tells whether to keep the lock for what the command left behind when it ended. */
static bool leftovers_keep_lock(struct holding *h)
{
	if (!h->held || (h->asked_to_end == 0 && !h->options->wait_for_all &&
			 !status_tells_of_signal(h->command_status)))
		return false;
	if (leftovers_remain(&h->leftovers, h->path, &h->command, h->forward.witness.pid))
		return true;
	/* The processes of other users may be hidden. When the witness is gone, whatever is still
	 * below us is one of them. */
	forward_end(&h->forward);
	return leftovers_remain(&h->leftovers, h->path, &h->command, 0);
}

static void hold(struct holding *h)
{
	for (;;) {
		int64_t due_ns;

		signals_pass_on(h);
		/* Nothing was lost by a jeopardy that is over, or that came while we waited for the
		 * lock. But a command that has ended meanwhile may have run without the lock. */
		if (h->held && !chubby_is_held(h->handle))
			lock_mark_lost(h);
		if (h->command_ended && h->lost)
			forward_end(&h->forward);
		if (h->lost)
			stop_continue(&h->stop, h->forward.witness.pid, h->command_ended);
		if (h->command_ended && (h->lost ? h->stop.over : !leftovers_keep_lock(h)))
			break;
		due_ns = h->lost ? h->stop.next_ns
				 : time_earlier(lease_end_ns(h), h->leftovers.say_at_ns);
		if (h->step != NULL)
			due_ns = time_earlier(due_ns, h->step(h));
		holding_wait(h, time_earlier(due_ns, forward_due_ns(&h->forward)));
	}
	forward_end(&h->forward);
}

static int command_run(struct holding *h, char *const command[], int input)
{
	struct run_environment e = {
		.path = h->path,
		.sequencer = h->sequencer,
		.fence_name = h->fence_name,
		.fencing_token = h->held ? chubby_token(h->handle) : 0,
		.input = input,
		.only_wraps = h->only_wraps,
	};
	char *outer = nested_outer(), *within = h->only_wraps ? NULL : operator_within(h->cell);
	int status;

	e.outer_sequencers = outer;
	e.within = within;
	h->command_ended = false;
	h->leftovers = (struct leftovers){.say_at_ns = TIME_NEVER};
	status = run_start(command, &e, &h->signals, &h->command);
	free(outer);
	free(within);
	if (status != 0)
		return status;
	forward_begin(&h->forward, &h->command, command, &h->signals);
	h->forward.defers = h->step != NULL;
	if (h->forward.early_stop != 0)
		h->asked_to_end = h->forward.early_stop;
	run_begin(&h->command);
	hold(h);
	status = run_ended(&h->command);
	if (status != 0)
		return status;
	if (!WIFSIGNALED(h->command_status))
		return WEXITSTATUS(h->command_status);
	h->ended_by = WTERMSIG(h->command_status);
	return 128 + h->ended_by;
}

int hold_for_command(struct holding *h, char *const command[], int input)
{
	const int status = command_run(h, command, input);

	if (h->command_ended && WIFSIGNALED(h->command_status))
		h->outcome = (struct hold_report){.signal = (uint32_t)WTERMSIG(h->command_status)};
	else
		h->outcome = (struct hold_report){.has_exit_status = true,
						  .exit_status = (uint32_t)status};
	return status;
}

int hold_for_command_fed(struct holding *h, char *const command[], struct bytes input)
{
	/* Unlike a pipe, a file in memory takes all bytes, whether or not the command reads
	 * them. */
	int fd = memfd_create("contents", MFD_CLOEXEC), status = 1;

	if (fd < 0 ||
	    (input.size > 0 && pwrite(fd, input.data, input.size, 0) != (ssize_t)input.size))
		say("%s: no memory for the command's standard input: %s", h->path, strerror(errno));
	else
		status = hold_for_command(h, command, fd);
	if (fd >= 0)
		close(fd);
	return status;
}
