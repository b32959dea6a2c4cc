#include "parts.h"

#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <unistd.h>

#include "base/check.h"
#include "common/cli.h"

/*
 * Variables in which a service manager says for which process its sockets and its watchdog are: the
 * one that it started, which is this one. They are meant for the command, whose number only its own
 * process knows: in the environment there is room for it.
 */
#define NUMBER_ROOM "0000000000" /* no process has a longer number */
#define NUMBER_COUNT 2
static const char *const number_names[NUMBER_COUNT] = {"LISTEN_PID", "WATCHDOG_PID"};

/* Makes room for the number. *ret_digits is where the digits go;
 * NULL if the variable does not mean this process. */
static bool numbers_make_room(char *ret_digits[NUMBER_COUNT])
{
	for (size_t i = 0; i < NUMBER_COUNT; i++) {
		const char *value = getenv(number_names[i]);
		uint64_t number;
		char *text; /* owned by the environment from here on */

		ret_digits[i] = NULL;
		if (value == NULL || !number_parse(value, &number) || number != (uint64_t)getpid())
			continue;
		text = mem_format("%s=" NUMBER_ROOM, number_names[i]);
		if (putenv(text) != 0)
			return false;
		ret_digits[i] = strchr(text, '=') + 1;
	}
	/* Since version 258 systemd also names the process in another way,
	 * which can be left out. */
	return ret_digits[0] == NULL || unsetenv("LISTEN_PIDFDID") == 0;
}

/* Writes the number of the new process, from within that process. */
static void number_write(char *digits)
{
	size_t count = 1;

	for (pid_t rest = getpid() / 10; rest > 0; rest /= 10)
		count++;
	digits[count] = '\0';
	for (pid_t rest = getpid(); count > 0; rest /= 10)
		digits[--count] = (char)('0' + rest % 10);
}

void run_set_number(const char *name, uint64_t number)
{
	char text[24];

	snprintf(text, sizeof(text), "%" PRIu64, number);
	CHECK(setenv(name, text, 1) == 0);
}

static int environment_set(const struct run_environment *e, char *ret_digits[NUMBER_COUNT])
{
	char token[24];

	if (e->sequencer == NULL && (!e->only_wraps || numbers_make_room(ret_digits)))
		return 0;
	snprintf(token, sizeof(token), "%" PRIu64, e->fencing_token);
	if (e->sequencer != NULL && setenv("CHUBBY_LOCK_PATH", e->path, 1) == 0 &&
	    setenv("CHUBBY_SEQUENCER", e->sequencer, 1) == 0 &&
	    setenv("CHUBBY_FENCE_NAME", e->fence_name, 1) == 0 &&
	    setenv(WITHIN_VARIABLE, e->within, 1) == 0 &&
	    (e->outer_sequencers != NULL ? setenv(OUTER_VARIABLE, e->outer_sequencers, 1)
					 : unsetenv(OUTER_VARIABLE)) == 0 &&
	    setenv("CHUBBY_FENCING_TOKEN", token, 1) == 0 && numbers_make_room(ret_digits))
		return 0;
	say("cannot set the command's environment: %s", strerror(errno));
	return 1;
}

/* Turns the new process into the command. The wrapper has threads, so only the kernel is called
 * here, and the wrapper says what goes wrong. */
static void become(char *const argv[], char *const digits[NUMBER_COUNT], const struct signals *s,
		   int input, int output, int line)
{
	char go;
	int error;

	/* SIGKILL, since nobody would follow up a SIGTERM when the wrapper is gone. If it is gone
	 * already, the line is closed. */
	if (prctl(PR_SET_PDEATHSIG, SIGKILL) == 0 && recv(line, &go, 1, 0) == 1 &&
	    (input < 0 || dup2(input, STDIN_FILENO) == STDIN_FILENO) &&
	    (output == 0 || dup2(output, STDOUT_FILENO) == STDOUT_FILENO)) {
		signals_restore(s);
		for (size_t i = 0; i < NUMBER_COUNT; i++) {
			if (digits[i] != NULL)
				number_write(digits[i]);
		}
		execvp(argv[0], argv);
	}
	error = errno;
	(void)send(line, &error, sizeof(error), MSG_NOSIGNAL);
	_exit(error == ENOENT ? EXIT_NOT_FOUND : EXIT_NOT_EXECUTABLE);
}

int run_find(const char *name)
{
	const char *path = getenv("PATH");
	bool is_there = path == NULL; /* execvp() has a list of its own then */

	if (strchr(name, '/') != NULL) {
		is_there = access(name, F_OK) == 0 || errno != ENOENT;
		path = NULL;
	}
	while (path != NULL && !is_there) {
		const int length = (int)strcspn(path, ":");
		char *file = mem_format("%.*s%s%s", length, path, length > 0 ? "/" : "", name);

		is_there = access(file, F_OK) == 0;
		free(file);
		path = path[length] == ':' ? &path[length + 1] : NULL;
	}
	if (!is_there)
		say("%s: %s", name, strerror(ENOENT));
	return is_there ? 0 : EXIT_NOT_FOUND;
}

int run_start(char *const argv[], const struct run_environment *environment,
	      const struct signals *s, struct run *ret_run)
{
	const bool had_siblings = has_child();
	char *digits[NUMBER_COUNT] = {NULL};
	struct process p;
	int lines[2];
	pid_t pid;

	/* This process becomes the parent of what the command leaves behind,
	 * so that all of it can be stopped. */
	(void)prctl(PR_SET_CHILD_SUBREAPER, 1);
	if (environment_set(environment, digits) != 0)
		return 1;
	if (socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, lines) != 0) {
		say("cannot start %s: %s", argv[0], strerror(errno));
		return 1;
	}
	pid = _Fork(); /* without fork handlers: a thread may hold what they need */
	if (pid == 0) {
		close(lines[0]);
		become(argv, digits, s, environment->input, environment->output, lines[1]);
	}
	close(lines[1]);
	if (pid < 0) {
		say("cannot start %s: %s", argv[0], strerror(errno));
		close(lines[0]);
		return 1;
	}
	*ret_run = (struct run){.pid = pid,
				.line = lines[0],
				.name = argv[0],
				.started_at = process_read(pid, &p) ? p.started_at : 0,
				.only_wraps = environment->only_wraps,
				.had_siblings = had_siblings};
	return 0;
}

void run_begin(const struct run *r)
{
	(void)send(r->line, "!", 1, MSG_NOSIGNAL);
}

int run_ended(struct run *r)
{
	int error = 0;
	ssize_t got = recv(r->line, &error, sizeof(error), MSG_DONTWAIT);

	close(r->line);
	if (got != (ssize_t)sizeof(error))
		return 0;
	r->failed = true;
	say("%s: %s", r->name, strerror(error));
	return error == ENOENT ? EXIT_NOT_FOUND : EXIT_NOT_EXECUTABLE;
}
