#include "parts.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <poll.h>
#include <pthread.h>
#include <spawn.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/check.h"
#include "base/clock.h"
#include "common/cli.h"

/* Carries the order from the parent, a field in each line. No field can have a newline. */
#define ORDER_VARIABLE "CHUBBY_SUPERVISOR"
/* People and service managers do not send these. */
#define SIGNAL_STOP SIGRTMIN
#define SIGNAL_PARENT_DIED (SIGRTMIN + 1)
/* Its value is the original sender's process ID times NSIG, plus the signal to forward. */
#define SIGNAL_FORWARD (SIGRTMIN + 2)
#define ORPHANS_PAUSE_MS 50

/* ---- the parent's side ---------------------------------------------------------------------- */

/* The supervisors that were not collected yet. Children are started and collected only under the
 * mutex, so every other child is known to be none. */
static struct {
	pthread_mutex_t mutex;
	pid_t pids[CHUBBY_SHARDS_MAX_COUNT];
	size_t count;
} started = {.mutex = PTHREAD_MUTEX_INITIALIZER};

/* Returns this process's environment behind `own`, without the variables that those replace. */
static char **environment_new(char *const own[])
{
	size_t count = 0, own_count = 0;
	char **all;

	while (environ[count] != NULL)
		count++;
	while (own[own_count] != NULL)
		own_count++;
	all = mem_zalloc((own_count + count + 2) * sizeof(*all));
	memcpy(&all[1], own, own_count * sizeof(*all));
	for (size_t i = 0, used = 1 + own_count; i < count; i++) {
		bool is_replaced = false;

		for (size_t j = 0; j < own_count; j++)
			is_replaced |= strncmp(environ[i], own[j], strcspn(own[j], "=") + 1) == 0;
		if (!is_replaced)
			all[used++] = environ[i];
	}
	return all;
}

static int spawn(char *const argv[], char *const environment[], const struct supervised *what,
		 pid_t *ret_pid)
{
	posix_spawn_file_actions_t files;
	posix_spawnattr_t attributes;
	sigset_t all, by_default;
	char path[64];
	int error;

	/* Signals stay blocked, so a request to stop waits until the supervisor reads it. */
	sigfillset(&all);
	sigemptyset(&by_default);
	sigaddset(&by_default, SIGNAL_STOP);
	sigaddset(&by_default, SIGNAL_PARENT_DIED);
	sigaddset(&by_default, SIGNAL_FORWARD);
	if (!what->pipe_ignored)
		sigaddset(&by_default, SIGPIPE);
	posix_spawnattr_init(&attributes);
	posix_spawnattr_setsigmask(&attributes, &all);
	posix_spawnattr_setsigdefault(&attributes, &by_default);
	posix_spawnattr_setflags(&attributes, POSIX_SPAWN_SETSIGMASK | POSIX_SPAWN_SETSIGDEF);
	posix_spawn_file_actions_init(&files);
	if (what->is_job)
		posix_spawn_file_actions_adddup2(&files, what->environment.input, STDIN_FILENO);
	else
		posix_spawn_file_actions_addopen(&files, STDIN_FILENO, "/dev/null", O_RDONLY, 0);
	error = posix_spawn(ret_pid, program_path(path, sizeof(path)), &files, &attributes, argv,
			    environment);
	posix_spawn_file_actions_destroy(&files);
	posix_spawnattr_destroy(&attributes);
	return error;
}

bool supervisor_start(const struct supervised *what, pid_t *ret_pid)
{
	static char name[] = "chubby", verb[] = SUPERVISOR_NAME;
	const struct run_environment *e = &what->environment;
	char **environment = environment_new(what->variables), **argv;
	size_t words = 0;
	int error;

	while (what->command[words] != NULL)
		words++;
	argv = mem_zalloc((words + 3) * sizeof(*argv));
	argv[0] = name;
	argv[1] = verb;
	memcpy(&argv[2], what->command, words * sizeof(*argv));
	environment[0] = mem_format(ORDER_VARIABLE "=%ld\n%d\n%" PRId64 "\n%" PRIu64
						   "\n%s\n%s\n%s\n%s",
				    (long)getpid(), what->is_job, what->kill_after_ms,
				    e->fencing_token, e->path, e->sequencer, e->fence_name,
				    e->within);
	/* This process inherits what is below a supervisor that is killed. */
	(void)prctl(PR_SET_CHILD_SUBREAPER, 1);
	pthread_mutex_lock(&started.mutex);
	CHECK(started.count < CHUBBY_SHARDS_MAX_COUNT);
	error = spawn(argv, environment, what, ret_pid);
	if (error == 0)
		started.pids[started.count++] = *ret_pid;
	pthread_mutex_unlock(&started.mutex);
	if (error != 0)
		say("cannot start %s: %s", what->command[0], strerror(error));
	free(environment[0]);
	free(environment);
	free(argv);
	return error == 0;
}

void supervisor_stop(pid_t pid)
{
	(void)kill(pid, SIGNAL_STOP);
}

static int forward_value(const struct signalfd_siginfo *info)
{
	return (int)(info->ssi_pid * NSIG + info->ssi_signo);
}

void supervisors_forward(const struct signalfd_siginfo *info)
{
	const union sigval value = {.sival_int = forward_value(info)};

	pthread_mutex_lock(&started.mutex);
	for (size_t i = 0; i < started.count; i++)
		(void)sigqueue(started.pids[i], SIGNAL_FORWARD, value);
	pthread_mutex_unlock(&started.mutex);
}

/* Returns `started.count` if the process is no supervisor. */
static size_t started_find(pid_t pid)
{
	size_t i = 0;

	while (i < started.count && started.pids[i] != pid)
		i++;
	return i;
}

/* Kills the children that this process has inherited since then, with their descendants. Returns
 * false if there was none. */
static bool orphans_kill(uint64_t since)
{
	struct processes all;
	bool was_one = false;

	pthread_mutex_lock(&started.mutex);
	(void)selection_signal(&(struct selection){.started_at = since,
						   .except = started.pids,
						   .except_count = started.count,
						   .groups = {GROUP_ANY, GROUP_ANY}},
			       SIGKILL);
	processes_read_below(&all);
	for (const struct process *p = all.list; p < all.list + all.count; p++) {
		if (p->parent != getpid() || p->started_at < since ||
		    started_find(p->pid) < started.count)
			continue;
		was_one = true;
		(void)waitpid(p->pid, NULL, WNOHANG);
	}
	pthread_mutex_unlock(&started.mutex);
	processes_release(&all);
	return was_one;
}

int supervisor_collect(pid_t pid, const char *path)
{
	struct process p;
	const bool is_found = process_read(pid, &p);
	int status = 0;
	size_t at;

	pthread_mutex_lock(&started.mutex);
	at = started_find(pid);
	CHECK(at < started.count);
	started.pids[at] = started.pids[--started.count];
	(void)waitpid(pid, &status, 0);
	pthread_mutex_unlock(&started.mutex);
	if (WIFEXITED(status))
		return WEXITSTATUS(status);
	say("%s: the command's supervisor was killed; the lock is kept until all that the command "
	    "has started is killed too",
	    path);
	while (is_found && orphans_kill(p.started_at))
		(void)poll(NULL, 0, ORPHANS_PAUSE_MS);
	return 0;
}

/* ---- the supervisor ------------------------------------------------------------------------- */

struct supervisor {
	uint64_t parent, is_job, kill_after_ms;
	struct run_environment environment;
	struct signals signals;
	bool group_is_ending; /* a signal that asks programs to end has arrived here */
	struct run command;
	struct stop stop;
	int status;     /* of waitpid(); set with has_ended */
	int seen[NSIG]; /* forward_value() of each signal that arrived here directly, or 0 */
	bool is_asked, is_orphan, is_stopping, has_ended;
};

static bool number_next(char **rest, uint64_t *ret_number)
{
	return *rest != NULL && number_parse(strsep(rest, "\n"), ret_number);
}

/* The fields point into `order`. */
static bool order_read(struct supervisor *s, char *order)
{
	struct run_environment *e = &s->environment;

	if (!number_next(&order, &s->parent) || !number_next(&order, &s->is_job) ||
	    !number_next(&order, &s->kill_after_ms) || !number_next(&order, &e->fencing_token))
		return false;
	e->path = strsep(&order, "\n");
	e->sequencer = strsep(&order, "\n");
	e->fence_name = strsep(&order, "\n");
	e->within = order;
	e->input = -1;
	return e->within != NULL;
}

/* A signal that also arrived here directly was sent to the whole process group. */
static void signal_forward(struct supervisor *s, int value)
{
	const int number = (int)((unsigned)value % NSIG);
	bool group_has_it = s->seen[number] == value;
	sigset_t one;

	/* Signals with larger numbers than SIGNAL_FORWARD have not been read yet. */
	sigemptyset(&one);
	sigaddset(&one, number);
	if (!group_has_it && number > SIGNAL_FORWARD)
		group_has_it = sigtimedwait(&one, NULL, &(struct timespec){0}) == number;
	s->seen[number] = 0;
	if (s->command.pid > 0 && !s->has_ended &&
	    !(group_has_it && getpgid(s->command.pid) == getpgrp()))
		(void)kill(s->command.pid, number);
}

/* Other signals are dropped: those of the process group reach the command and the parent too. */
static void signals_read(struct supervisor *s)
{
	struct signalfd_siginfo info;
	int number;

	while ((number = signals_next(&s->signals, &info)) != 0) {
		s->group_is_ending |= signal_asks_to_end(number);
		s->is_asked |= number == SIGNAL_STOP;
		s->is_orphan |= number == SIGNAL_PARENT_DIED;
		if (number == SIGNAL_FORWARD && info.ssi_pid == s->parent)
			signal_forward(s, info.ssi_int);
		else
			s->seen[number] = forward_value(&info);
	}
}

static void reap(struct supervisor *s)
{
	int status;
	pid_t pid;

	while ((pid = waitpid(-1, &status, WNOHANG)) > 0) {
		if (pid == s->command.pid && !s->has_ended) {
			s->status = status;
			s->has_ended = true;
		}
	}
}

static void signal_await(const struct supervisor *s)
{
	struct pollfd p = {.fd = s->signals.fd, .events = POLLIN};
	const int64_t step_ns = s->is_stopping ? clock_step_ns(s->stop.next_ns, clock_now_ns()) : 0;
	const struct timespec step = {step_ns / NS_PER_S, step_ns % NS_PER_S};

	(void)ppoll(&p, 1, s->is_stopping ? &step : NULL, NULL);
}

/* Returns when nothing is left below this process. */
static void supervise(struct supervisor *s)
{
	bool is_killing = false;

	for (;;) {
		signals_read(s);
		reap(s);
		if (!has_child())
			return;
		if (!s->is_stopping && (s->is_asked || s->is_orphan || s->has_ended)) {
			s->is_stopping = true;
			stop_begin(&s->stop, &s->command, s->has_ended, 0,
				   (int64_t)s->kill_after_ms * NS_PER_MS);
		}
		/* Without the parent nobody renews the lease. */
		if (s->is_orphan && !is_killing) {
			is_killing = true;
			s->stop.next_ns = 0;
		}
		if (s->is_stopping && clock_now_ns() >= s->stop.next_ns)
			stop_continue(&s->stop, 0, s->has_ended);
		signal_await(s);
	}
}

static int command_run(struct supervisor *s, char *const command[])
{
	int status = run_start(command, &s->environment, &s->signals, &s->command);

	if (status != 0)
		return status;
	run_begin(&s->command);
	supervise(s);
	status = run_ended(&s->command);
	if (status != 0 || s->is_asked || s->is_orphan)
		return status;
	if (WIFSIGNALED(s->status))
		say("%s: the command was killed by signal %d (%s)", s->environment.path,
		    WTERMSIG(s->status), strsignal(WTERMSIG(s->status)));
	else if (WEXITSTATUS(s->status) != 0)
		say("%s: the command has exited with status %d", s->environment.path,
		    WEXITSTATUS(s->status));
	return s->status != 0;
}

/* `result` is that of command_run(), or 0 if it was not called. */
static int job_outcome(struct supervisor *s, int result)
{
	const int code = WIFEXITED(s->status) ? WEXITSTATUS(s->status) : -1;

	signals_read(s);
	if (s->is_asked || s->group_is_ending)
		return JOB_INTERRUPTED;
	if (!s->has_ended)
		return JOB_NOT_STARTED;
	if (s->command.failed)
		return result;
	if (code == EXIT_NOT_EXECUTABLE || code == EXIT_NOT_FOUND)
		return code == EXIT_NOT_FOUND ? JOB_EXITED_127 : JOB_EXITED_126;
	if (status_tells_of_stop(s->status))
		return JOB_TERMINATED;
	return code == 0 ? JOB_SUCCEEDED : JOB_FAILED;
}

int supervisor_run(char *const command[], bool pipe_ignored)
{
	const char *given = getenv(ORDER_VARIABLE);
	char *order = mem_strdup(given != NULL ? given : ""), *outer = nested_outer();
	struct supervisor s = {.environment.outer_sequencers = outer};
	int status = 0;

	say_without_waiting();
	(void)prctl(PR_SET_NAME, SUPERVISOR_SHOWN);
	signals_take(&s.signals, pipe_ignored);
	sigemptyset(&s.signals.blocked);
	if (!order_read(&s, order) || command[0] == NULL || unsetenv(ORDER_VARIABLE) != 0) {
		say(SUPERVISOR_NAME " is only started by `chubby shards` and `chubby queue work`");
		status = EXIT_USAGE;
	} else if (prctl(PR_SET_PDEATHSIG, SIGNAL_PARENT_DIED) == 0 &&
		   (uint64_t)getppid() == s.parent) {
		signals_read(&s);
		if (!s.is_asked && !s.is_orphan && !(s.is_job && s.group_is_ending))
			status = command_run(&s, command);
	}
	if (s.is_job)
		status = job_outcome(&s, status);
	free(outer);
	free(order);
	return status;
}
