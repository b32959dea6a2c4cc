/* `chubbyd reload`: what `systemctl reload` does. With SIGHUP alone, nobody hears of a mistake in
 * the settings until the replica cannot start with them. */
#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/units.h"
#include "base/bytes.h"
#include "base/check.h"
#include "base/os/complain.h"
#include "commands/commands.h"
#include "commands/run_check.h"
#include "config/run_settings.h"

/* See deploy/bundle/launcher.c. */
#define LOADER_ARGUMENTS 5
#define PROGRAM "chubbyd reload"
/* The longest command line that this program reads. */
#define COMMAND_MAX_BYTES ((size_t)1 << 20)
#define PIECE_BYTES ((size_t)4096)

static const char reload_text[] =
	"usage: chubbyd reload PID\n"
	"\n"
	"Tells the replica with process ID PID to reload its settings, and reports whether it\n"
	"could start with them. The exit status is the same as for `chubbyd run --check`.\n";

/* Reads the command line of a process, each word with a NUL behind it. */
static bool read_command(int pid, struct buffer *ret_words)
{
	char *path = mem_format("/proc/%d/cmdline", pid);
	int fd = open(path, O_RDONLY | O_CLOEXEC);
	ssize_t n = fd < 0 ? -1 : 1;

	free(path);
	while (n > 0) {
		uint8_t piece[PIECE_BYTES];

		n = read(fd, piece, sizeof(piece));
		if (n > 0 && !buffer_append(ret_words, (struct bytes){piece, (size_t)n}))
			n = -1;
	}
	if (fd >= 0)
		close(fd);
	return n == 0 && ret_words->size > 0 && ret_words->data[ret_words->size - 1] == '\0';
}

/* Returns the words behind the program's name; NULL if they do not run a replica. */
static char **list_words(struct buffer *words, int *ret_count)
{
	char *at = (char *)words->data, *end = at + words->size;
	char **list = NULL;
	int count = 0;

	at += strlen(at) + 1;
	/* The launcher of the relocatable archive puts the loader's arguments first. */
	if (at < end && strcmp(at, "--argv0") == 0) {
		for (int i = 0; i < LOADER_ARGUMENTS && at < end; i++)
			at += strlen(at) + 1;
	}
	for (; at < end; at += strlen(at) + 1) {
		list = mem_realloc_array(list, (size_t)count + 2, sizeof(*list));
		list[count++] = at;
		list[count] = NULL;
	}
	if (count > 0 && strcmp(list[0], "run") == 0) {
		*ret_count = count;
		return list;
	}
	free(list);
	return NULL;
}

/* Goes to the directory where the process runs, since the path of its settings may be relative. */
static void enter_directory_of(int pid)
{
	char *path = mem_format("/proc/%d/cwd", pid);

	if (chdir(path) != 0)
		complain(PROGRAM, "cannot look into the directory of process %d: %s", pid,
			 strerror(errno));
	free(path);
}

/* Checks whether it would start with its settings as they are now. */
static int check(int pid, int count, char **list)
{
	struct run_flags flags = {0};
	struct config config;
	int status = EXIT_USAGE;
	char *trouble;

	config_init(&config);
	trouble = run_settings(count, list, &config, &flags);
	config.follows = pid;
	if (trouble == NULL)
		status = run_check(&config);
	else
		complain(PROGRAM, "%s", trouble);
	free(trouble);
	config_release(&config);
	return status;
}

static int reload(int pid)
{
	struct buffer words;
	char **list = NULL;
	int count = 0, status = 1;

	buffer_init(&words, COMMAND_MAX_BYTES);
	if (read_command(pid, &words))
		list = list_words(&words, &count);
	if (list == NULL) {
		complain(PROGRAM, "the process %d is no `chubbyd run`", pid);
	} else if (kill(pid, SIGHUP) != 0) {
		complain(PROGRAM, "cannot signal the process %d: %s", pid, strerror(errno));
	} else {
		enter_directory_of(pid);
		status = check(pid, count, list);
	}
	free(list);
	buffer_release(&words);
	return status;
}

int command_reload(int argc, char **argv)
{
	int64_t pid;

	if (argc == 2 && (strcmp(argv[1], "--help") == 0 || strcmp(argv[1], "-h") == 0)) {
		fputs(reload_text, stdout);
		return 0;
	}
	if (argc != 2 || !integer_parse(argv[1], 1, INT32_MAX, &pid)) {
		complain(PROGRAM, "say the process that runs the replica, by its number; see "
				  "--help");
		return EXIT_USAGE;
	}
	return reload((int)pid);
}
