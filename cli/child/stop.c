#include "parts.h"

#include <errno.h>
#include <unistd.h>

#include "base/clock.h"
#include "base/time.h"
#include "common/cli.h"

#define PAUSE_FIRST_NS (100 * NS_PER_MS)
#define PAUSE_MAX_NS (10 * NS_PER_S)
/* Time after SIGKILL from which on a process is reported:
 * it waits for a disk or a network that is gone. */
#define SAY_AFTER_NS (5 * NS_PER_S)
#define SAY_AGAIN_NS (60 * NS_PER_S)

/* Signals what can be found without /proc: the command, and its process group if that is its own,
 * or led by this process, which does not act on its own signals.
 * Children that ended were collected before. */
static struct descendants signal_without_proc(const struct stop *s, int number)
{
	struct descendants found = {.count = has_child()};
	pid_t pid = s->command->pid, group = s->command_ended ? getpgrp() : getpgid(pid);

	if (group == pid || (group == getpid() && number != SIGKILL))
		kill(-group, number);
	if (!s->command_ended) {
		found.pid = pid;
		found.refused = kill(pid, number) != 0 && errno == EPERM;
	}
	return found;
}

static struct descendants signal_all(const struct stop *s, pid_t except, int number)
{
	struct descendants found;

	if (!processes_can_be_found())
		return signal_without_proc(s, number);
	found = descendants_signal(s->command->pid, s->command->started_at, except, GROUP_ANY,
				   number);
	if (found.count == 0 && except == 0)
		found.count = descendants_are_hidden(s->command->had_siblings);
	return found;
}

static void say_who_is_left(struct stop *s, const struct descendants *left)
{
	char who[80];

	s->say_at_ns = clock_now_ns() + SAY_AGAIN_NS;
	descendants_format(left, left->refused, who, sizeof(who));
	if (s->command->only_wraps)
		say("cannot stop %s%s; dead sessions are reported only after it exits", who,
		    left->refused > 0 ? ", which runs as another user" : "");
	else if (left->refused > 0)
		say("cannot stop %s: not permitted, since it runs as another user. It goes on "
		    "without the lock; kill it as root",
		    who);
	else
		say("%s does not exit; it goes on without the lock%s", who,
		    processes_can_be_found() ? "" : ", and cannot be found without /proc");
}

void stop_begin(struct stop *s, const struct run *command, bool command_ended, pid_t except,
		int64_t kill_after_ns)
{
	int64_t now_ns = clock_now_ns();
	struct descendants left;

	*s = (struct stop){
		.command = command,
		.command_ended = command_ended,
		.next_ns = now_ns + kill_after_ns,
		.say_at_ns = now_ns + kill_after_ns + SAY_AFTER_NS,
		.pause_ns = PAUSE_FIRST_NS,
	};
	left = signal_all(s, except, SIGTERM);
	(void)signal_all(s, except, SIGCONT); /* a stopped process cannot act on SIGTERM */
	if (left.refused > 0)
		say_who_is_left(s, &left);
}

void stop_continue(struct stop *s, pid_t except, bool command_ended)
{
	int64_t now_ns = clock_now_ns();
	struct descendants left;

	s->command_ended = command_ended;
	/* Between two SIGKILLs a child may end: then only look what is left, and signal nothing. */
	left = signal_all(s, except, now_ns >= s->next_ns ? SIGKILL : 0);
	s->over = command_ended && left.count == 0;
	if (now_ns < s->next_ns)
		return;
	/* Send it again later, since something may have been started meanwhile. */
	s->next_ns = now_ns + s->pause_ns;
	s->pause_ns = s->pause_ns < PAUSE_MAX_NS / 2 ? s->pause_ns * 2 : PAUSE_MAX_NS;
	if (!s->over && now_ns >= s->say_at_ns)
		say_who_is_left(s, &left);
}
