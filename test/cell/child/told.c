/*
 * Writes down each signal that it gets, until its standard input ends; then it ends with status 7.
 *
 * usage: told LOG. The first line of LOG has its number and its parent's, and the signals that it
 * found ignored or blocked.
 */
#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <unistd.h>

static int told_log;

static void on_signal(int number)
{
	char line[32];
	int before = errno, length;

	/* Real-time signals have no names. */
	length = snprintf(line, sizeof(line), "%d\n", number);
	if (write(told_log, line, (size_t)length) != length)
		_exit(1);
	errno = before;
}

int main(int argc, char **argv)
{
	struct sigaction action = {.sa_handler = on_signal}, found;
	sigset_t none, blocked;
	char first[1024];
	ssize_t got;
	int length;

	if (argc != 2 || (told_log = open(argv[1], O_WRONLY | O_CREAT | O_APPEND, 0600)) < 0)
		return 64;
	sigfillset(&action.sa_mask);
	sigprocmask(SIG_BLOCK, NULL, &blocked);
	length = snprintf(first, sizeof(first), "%ld %ld", (long)getpid(), (long)getppid());
	for (int i = 1; i <= SIGRTMAX; i++) {
		if (sigaction(i, NULL, &found) != 0)
			continue;
		if (found.sa_handler == SIG_IGN)
			length += snprintf(first + length, 8, " -%d", i);
		else if (i != SIGKILL && i != SIGSTOP)
			sigaction(i, &action, NULL);
		if (sigismember(&blocked, i) == 1)
			length += snprintf(first + length, 8, " b%d", i);
	}
	first[length++] = '\n';
	if (write(told_log, first, (size_t)length) != length)
		return 1;
	sigemptyset(&none);
	sigprocmask(SIG_SETMASK, &none, NULL);
	do
		got = read(STDIN_FILENO, first, sizeof(first));
	while (got > 0 || (got < 0 && errno == EINTR));
	return 7;
}
