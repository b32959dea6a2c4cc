/*
 * chubby: locks and small files of a Chubby cell, from the shell.
 */
#include "commands.h"

#include <fcntl.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/os/fatal_signal.h"
#include "child/child.h"
#include "support/session_file.h"

/* Returns where the command's name stands.
 * Options may stand before it too: `chubby --servers X status`. */
static int command_position(int argc, char **argv)
{
	for (int i = 1; i < argc; i++) {
		if (argv[i][0] != '-')
			return i;
		if (option_wants_value(NULL, argv[i]))
			i++;
	}
	return 0;
}

/* Shell completion appends a slash to a directory. Commands that change something reject it,
 * because "/ls/local/$name" with an empty variable would select the parent directory. */
static void trailing_slash_remove(char *path)
{
	const size_t size = strlen(path);

	if (size > 1 && path[size - 1] == '/')
		path[size - 1] = '\0';
}

/* Suggests the full form of a path that lacks its /ls/CELL. */
static void full_path_suggest(const struct cli *c)
{
	const char *path = c->argument_count > 0 ? c->arguments[0] : "";

	if (c->command->completes[0] != ARGUMENT_PATH || c->command->verbs != NULL)
		return;
	path += strspn(path, "/");
	if (path[0] != '\0' && path[0] != '.' && strncmp(path, "ls/", 3) != 0)
		say("did you mean /ls/%s/%.200s?", cell_in_paths(&c->settings), path);
}

static int command_run(struct cli *c, int argc, char **argv)
{
	const struct command *m = c->command;
	int status = options_parse(c, argc, argv);
	bool lost;

	if (status != 0)
		return status;
	if (c->help) {
		print_command(stdout, m);
		return 0;
	}
	if (c->argument_count < m->least || (m->most >= 0 && c->argument_count > m->most)) {
		say("usage: chubby %s [OPTION…]%s%s (chubby help %s)", m->name,
		    m->synopsis[0] != '\0' ? " " : "", m->synopsis, m->name);
		return EXIT_USAGE;
	}
	/* This is most likely an empty variable,
	 * and does not mean to hold the lock until interrupted. */
	if (c->separated && c->argument_count == c->before_separator && !m->allows_final_dashes) {
		say("there is no command behind \"--\"%s (chubby help %s)",
		    m->grammar == COMMAND_AFTER_PATH ? "; without \"--\" the lock is just held"
						     : "",
		    m->name);
		return EXIT_USAGE;
	}
	if (m->allows_slash && c->argument_count > 0)
		trailing_slash_remove(c->arguments[0]);
	status = settings_complete(&c->settings);
	chubby_use_tls(c->settings.tls);
	/* The death of this process proves nothing about work that it has not started. Commands
	 * that run a program under a lock enable session files again. */
	session_files_set_mode(SESSION_FILES_OFF);
	if (status == 0 && !m->no_cell_choice)
		status = cell_choose_by_arguments(c);
	if (status == 0)
		status = m->run(c);
	if (status == error_exit_code(ERROR_INVALID_PATH))
		full_path_suggest(c);
	/* For a holder of a lock, output that is lost matters least. */
	lost = fflush(stdout) != 0 || (!m->holds_lock && ferror(stdout) != 0);
	return lost && status == 0 ? output_failed() : status;
}

/* Keeps the numbers of closed standard streams from descriptors that this program opens: output
 * would go there, and count as written. Reads and writes still fail, and a command finds the
 * streams closed. */
static bool standard_streams_reserve(void)
{
	for (int fd = STDIN_FILENO; fd <= STDERR_FILENO; fd++) {
		if (fcntl(fd, F_GETFD) < 0 && open("/", O_PATH | O_CLOEXEC) != fd)
			return false;
	}
	return true;
}

int main(int argc, char **argv)
{
	struct cli c = {0};
	int at;

	if (argc > 1 && strcmp(argv[1], WITNESS_NAME) == 0)
		return signal_witness_run();
	fatal_signals_init();
	if (!standard_streams_reserve())
		return 1;
	c.pipe_ignored = signal(SIGPIPE, SIG_IGN) == SIG_IGN;
	if (argc > 1 && strcmp(argv[1], SUPERVISOR_NAME) == 0)
		return supervisor_run(argv + 2, c.pipe_ignored);
	if (argc > 1 && strcmp(argv[1], COMPLETE_NAME) == 0)
		return complete(argc - 2, argv + 2);
	at = command_position(argc, argv);
	if (at == 0) {
		bool asked = argc > 1 &&
			     (strcmp(argv[1], "--help") == 0 || strcmp(argv[1], "-h") == 0);

		if (argc > 1 && strcmp(argv[1], "--version") == 0)
			return command_version.run(&c);
		print_overview(asked ? stdout : stderr);
		return asked ? 0 : EXIT_USAGE;
	}
	c.command = command_find(argv[at]);
	if (c.command == NULL)
		return command_unknown(argv[at]);
	/* Put the name first: what stood before it are options like those behind it. */
	memmove(&argv[2], &argv[1], (size_t)(at - 1) * sizeof(argv[0]));
	argv[1] = (char *)(uintptr_t)c.command->name;
	return command_run(&c, argc - 1, argv + 1);
}
