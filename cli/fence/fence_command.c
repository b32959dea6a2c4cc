/*
 * Runs the command of `chubby fence write FILE -- COMMAND`, and collects its output.
 *
 * The command writes to a pipe. If it had the file itself, it could overlook a full disk, and a
 * process that it leaves behind could change the file after the fence was passed.
 */
#include "fence.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#include "child/child.h"

#define CHUNK_BYTES ((size_t)64 << 10)
#define FORWARD_POLL_MS 5

struct producer {
	struct fence_part *part; /* borrowed */
	struct signals signals;
	struct run command;
	struct forward forward;
	int output;       /* the reading end of the pipe; -1 once it is closed */
	int status;       /* of waitpid(); set with forward.command_ended */
	int asked_to_end; /* the signal that has asked this process to end; 0: none */
	bool output_lost;
};

static void output_copy(struct producer *p)
{
	uint8_t chunk[CHUNK_BYTES];
	const ssize_t size = read(p->output, chunk, sizeof(chunk));
	const struct bytes data = {chunk, (size_t)size};

	if (size > 0 && fence_file_status(p->part->fence, fence_part_add(p->part, data)) == 0)
		return;
	if (size < 0)
		say("cannot read the output of %s: %s", p->command.name, strerror(errno));
	p->output_lost = size != 0;
	if (p->output_lost)
		forward_now(&p->forward, &(struct signalfd_siginfo){.ssi_signo = SIGTERM});
	close(p->output);
	p->output = -1;
}

static void signals_handle(struct producer *p)
{
	struct signalfd_siginfo info;
	int number, status;
	pid_t pid;

	while (p->forward.count < FORWARD_MAX &&
	       (number = forward_next(&p->forward, &p->signals, &info)) != 0) {
		if (signal_asks_to_end(number))
			p->asked_to_end = number;
		if (signal_effect(number) == SIGNAL_STOPS)
			signal_act_by_default(number);
		else if (number != SIGCHLD)
			forward_add(&p->forward, &info);
	}
	while ((pid = waitpid(-1, &status, WNOHANG)) > 0) {
		forward_reaped(&p->forward, pid);
		if (pid == p->command.pid && !p->forward.command_ended) {
			p->status = status;
			forward_command_ended(&p->forward, p->status);
		}
	}
	forward_run(&p->forward);
}

/* The end of the output is awaited only if the output will be stored. */
static bool is_over(const struct producer *p)
{
	return p->forward.command_ended && p->forward.count == 0 &&
	       (p->output < 0 || p->status != 0 || p->asked_to_end != 0);
}

static void supervise(struct producer *p, char *const command[])
{
	forward_begin(&p->forward, &p->command, command, &p->signals);
	run_begin(&p->command);
	for (signals_handle(p); !is_over(p); signals_handle(p)) {
		struct pollfd fds[] = {
			{.fd = p->output, .events = POLLIN},
			{.fd = p->forward.count < FORWARD_MAX ? p->signals.fd : -1,
			 .events = POLLIN},
		};

		if (poll(fds, 2, p->forward.count > 0 ? FORWARD_POLL_MS : -1) > 0 &&
		    fds[0].revents != 0)
			output_copy(p);
	}
	forward_end(&p->forward);
}

static int outcome(struct producer *p)
{
	const int status = run_ended(&p->command);

	if (status != 0 || p->output_lost)
		return status != 0 ? status : 1;
	/* A command that shuts down gracefully may exit with 0 after half of its output. */
	if (p->asked_to_end != 0)
		return 128 + p->asked_to_end;
	if (WIFSIGNALED(p->status)) {
		say("%s is unchanged: %s was killed by signal %d (%s)", p->part->fence->path,
		    p->command.name, WTERMSIG(p->status), strsignal(WTERMSIG(p->status)));
		return 128 + WTERMSIG(p->status);
	}
	if (p->status != 0)
		say("%s is unchanged: %s exited with status %d", p->part->fence->path,
		    p->command.name, WEXITSTATUS(p->status));
	return WEXITSTATUS(p->status);
}

int fence_command_run(const struct cli *c, char *const command[], struct fence_part *part)
{
	struct producer p = {.part = part};
	int ends[2], status;

	if (pipe2(ends, O_CLOEXEC) != 0) {
		say("cannot start %s: %s", command[0], strerror(errno));
		return 1;
	}
	p.output = ends[0];
	signals_take(&p.signals, c->pipe_ignored);
	status = run_start(command, &(struct run_environment){.input = -1, .output = ends[1]},
			   &p.signals, &p.command);
	close(ends[1]);
	if (status == 0) {
		supervise(&p, command);
		status = outcome(&p);
	}
	if (p.output >= 0)
		close(p.output);
	close(p.signals.fd);
	signal(SIGPIPE, SIG_IGN);
	signals_restore(&p.signals);
	/* The handler removes the temporary file, and then this process dies by the signal. */
	if (p.asked_to_end != 0)
		raise(p.asked_to_end);
	return status;
}
