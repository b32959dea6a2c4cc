#include "parts.h"

#include <sys/wait.h>
#include <unistd.h>

#include "base/clock.h"
#include "base/time.h"
#include "common/cli.h"

/* Time after which to say what is waited for. Most leftovers end within a moment, and nobody needs
 * to read about them. */
#define SAY_AFTER_NS (300 * NS_PER_MS)
#define SAY_AGAIN_NS (60 * NS_PER_S)
/* Shells end with this number plus that of the signal, after a command that a signal ended. */
#define STATUS_OF_SIGNAL 128
#define SIGNAL_ORDINARY_MAX 31 /* real-time signals have larger numbers */
/* timeout(1) exits with this status once its own child has exited after the signal. */
#define STATUS_OF_TIME_LIMIT 124

bool status_tells_of_time_limit(int status)
{
	return WIFEXITED(status) && WEXITSTATUS(status) == STATUS_OF_TIME_LIMIT;
}

bool status_tells_of_signal(int status)
{
	const int code = WIFEXITED(status) ? WEXITSTATUS(status) : 0;

	return WIFSIGNALED(status) || status_tells_of_time_limit(status) ||
	       (code > STATUS_OF_SIGNAL && code <= STATUS_OF_SIGNAL + SIGNAL_ORDINARY_MAX);
}

bool status_tells_of_stop(int status)
{
	return signal_asks_to_end(WIFSIGNALED(status) ? WTERMSIG(status)
						      : WEXITSTATUS(status) - STATUS_OF_SIGNAL);
}

/* Looks for what is left. `except` is a child that is not the command's. */
static struct descendants look(const struct run *command, pid_t except)
{
	struct descendants found = descendants_signal(command->pid, command->started_at, except,
						      GROUP_ANY, 0);

	if (found.count == 0 && except == 0)
		found.count = descendants_are_hidden(command->had_siblings);
	return found;
}

/* Writes "kill 12 13", which ends the processes that are listed. */
static void kill_format(const struct descendants *left, char *text, size_t size_bytes)
{
	size_t used = (size_t)snprintf(text, size_bytes, "kill");

	for (size_t i = 0; i < DESCENDANTS_LISTED && left->listed[i] != 0 && used < size_bytes; i++)
		used += (size_t)snprintf(text + used, size_bytes - used, " %ld",
					 (long)left->listed[i]);
}

static void say_what_is_awaited(const char *path, const struct descendants *left)
{
	char who[80], how[8 + DESCENDANTS_LISTED * 12];

	descendants_format(left, left->count, who, sizeof(who));
	kill_format(left, how, sizeof(how));
	say("%s: the command has exited, but %s still run%s: the lock is kept until all that the "
	    "command started has exited%s%s%s",
	    path, who, left->count > 1 ? "" : "s", left->pid != 0 ? " (" : "",
	    left->pid != 0 ? how : "",
	    left->pid == 0    ? ""
	    : left->count > 1 ? " stops them)"
			      : " stops it)");
}

bool leftovers_remain(struct leftovers *l, const char *path, const struct run *command,
		      pid_t except)
{
	const struct descendants left = look(command, except);
	int64_t now_ns = clock_now_ns();

	if (left.count == 0)
		return false;
	if (l->say_at_ns == TIME_NEVER)
		l->say_at_ns = now_ns + SAY_AFTER_NS;
	if (now_ns >= l->say_at_ns) {
		say_what_is_awaited(path, &left);
		l->say_at_ns = now_ns + SAY_AGAIN_NS;
	}
	return true;
}

static bool a_child_runs(void)
{
	while (waitpid(-1, NULL, WNOHANG) > 0)
		continue; /* those that have ended */
	return has_child();
}

void leftovers_report(const char *path, const struct run *command)
{
	struct descendants left;
	char who[80];

	if (!a_child_runs())
		return;
	left = look(command, 0);
	/* A child that has ended during the search looks like one that /proc hides. */
	if (left.count == 0 || !a_child_runs())
		return;
	descendants_format(&left, left.count, who, sizeof(who));
	say("%s: the lock was released when the command exited, but %s still "
	    "run%s (--wait-for-all keeps the lock until all have exited)",
	    path, who, left.count > 1 ? "" : "s");
}
