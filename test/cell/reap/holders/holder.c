/* The lock holder in C. test/lib/holders.py describes its commands. */
#include <fcntl.h>
#include <limits.h>
#include <spawn.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#include "want.h"

#define CLIENTS_MAX 64

static struct chubby *clients[CLIENTS_MAX];
static size_t client_count;

static void lock(const char *path, int64_t lease_s, int64_t lock_delay_s)
{
	const struct chubby_options options = {.lease_ms = lease_s * 1000, .connect_ms = 60000};
	const struct chubby_acquire_options how = {.lock_delay_ms = lock_delay_s * 1000};
	struct chubby_handle *handle;

	WANT(client_count < CLIENTS_MAX);
	WANT_OK(chubby_connect(&options, &clients[client_count], &error));
	WANT_OK(chubby_open(clients[client_count++], path, CHUBBY_WRITE | CHUBBY_CREATE, NULL, 0,
			    &handle, NULL, &error));
	WANT_OK(chubby_acquire(handle, &how, &error));
}

static void reopen(const char *path)
{
	const int fd = open(path, O_RDONLY | O_CLOEXEC);

	WANT(fd >= 0);
	close(fd);
}

static void child_await(pid_t child)
{
	int status;

	WANT(child > 0 && waitpid(child, &status, 0) == child && status == 0);
}

static void spawn(void)
{
	char name[] = "true", *words[] = {name, NULL};
	pid_t child = 0;

	WANT(posix_spawnp(&child, name, NULL, NULL, words, environ) == 0);
	child_await(child);
}

static void fork_briefly(void)
{
	const pid_t child = fork();

	if (child == 0) {
		while (client_count > 0)
			chubby_disconnect(clients[--client_count]);
		exit(0);
	}
	child_await(child);
}

static void continue_in_fork(void)
{
	const pid_t child = fork();

	if (child != 0) {
		child_await(child);
		_exit(0);
	}
}

int main(int argc, char **argv)
{
	char line[PATH_MAX];

	WANT(argc == 3);
	while (fgets(line, sizeof(line), stdin) != NULL) {
		char *rest = line;
		const char *command = strsep(&rest, " \n"), *path = strsep(&rest, "\n");

		if (strcmp(command, "lock") == 0)
			lock(path, strtol(argv[1], NULL, 10), strtol(argv[2], NULL, 10));
		else if (strcmp(command, "close") == 0 && client_count > 0)
			chubby_disconnect(clients[--client_count]);
		else if (strcmp(command, "reopen") == 0)
			reopen(path);
		else if (strcmp(command, "spawn") == 0)
			spawn();
		else if (strcmp(command, "fork") == 0)
			fork_briefly();
		else if (strcmp(command, "continue-in-fork") == 0)
			continue_in_fork();
		else if (strcmp(command, "daemonize") == 0)
			WANT(daemon(0, 1) == 0);
		else
			WANT(strcmp(command, "ping") == 0);
		WANT(write(STDOUT_FILENO, "ok\n", 3) == 3);
	}
	return 0;
}
