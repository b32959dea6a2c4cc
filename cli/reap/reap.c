/* chubby reap: the command line, and the form that reaps once. */
#include "reap.h"

#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "support/session_file.h"

static struct {
	bool follow, no_lock_delay;
	int64_t kill_after_ms;
} options = {.kill_after_ms = -1};

static const struct option_row option_rows[] = {
	OPTION_FLAG(options.follow, "follow", "keep running, and report each death as it happens"),
	OPTION_FLAG(options.no_lock_delay, "no-lock-delay",
		    "skip a dead holder's lock-delay; safe only with fencing"),
	OPTION_TIME(options.kill_after_ms, "kill-after", 0, INT64_MAX,
		    "delay from SIGTERM to SIGKILL for leftovers (default: 5s)"),
	{0},
};

static int reap_once(struct reaper *r, const char *path)
{
	const int directory = session_directory_open(path, false);
	int status;

	if (directory < 0)
		return 1;
	(void)reap_files(r, directory);
	reap_abandoned(r, directory);
	close(directory);
	status = reporter_finish(r->reporter, NULL);
	return status == 0 && (r->warned_of_error || ferror(stdout) != 0) ? 1 : status;
}

static const char *usage_error(const struct cli *c, const char *path)
{
	if (c->argument_count > 0)
		return options.follow ? "--follow cannot be combined with a command" : NULL;
	if (options.kill_after_ms >= 0)
		return "--kill-after requires a command";
	if (path == NULL)
		return "set " SESSION_DIR_VARIABLE " to the clients' directory, or give a command";
	return NULL;
}

static int reap_run(const struct cli *c, const char *path)
{
	const enum report_output output = c->argument_count > 0 ? OUTPUT_MESSAGES
					  : options.follow      ? OUTPUT_LOG
								: OUTPUT_COMPLETE;
	static struct reaper r; /* the reporter lives as long as the process */
	const bool can_prove = reaper_init(&r, reporter_new(c, options.no_lock_delay, output));

	if (output != OUTPUT_COMPLETE)
		say_without_waiting();
	if (c->argument_count > 0)
		return reap_wrap(&r, c, path,
				 options.kill_after_ms >= 0 ? options.kill_after_ms
							    : KILL_AFTER_DEFAULT_MS);
	if (!can_prove)
		return 1;
	signal(SIGIO, SIG_IGN); /* the kernel sends it when a writer opens a leased file */
	return options.follow ? reap_follow(&r, c, path) : reap_once(&r, path);
}

/* A directory or a lock in place of the command would otherwise fail with a puzzling error. */
static void explain_path_argument(const char *word)
{
	struct stat st;
	const bool exists = stat(word, &st) == 0;

	if (exists && S_ISDIR(st.st_mode) && strchr(word, '/') != NULL)
		say("reap takes its directory from " SESSION_DIR_VARIABLE ", not from an argument");
	else if (!exists && strncmp(word, "/ls/", 4) == 0)
		say("reap takes a command, not a lock; to free one lock, see `chubby help revoke`");
}

static int reap_main(const struct cli *c)
{
	const char *variable = secure_getenv(SESSION_DIR_VARIABLE);
	const char *path = variable != NULL && variable[0] != '\0' ? variable : NULL;
	const char *error = usage_error(c, path);

	if (c->argument_count > 0)
		explain_path_argument(c->arguments[0]);
	if (error != NULL) {
		say("%s (chubby help reap)", error);
		return EXIT_USAGE;
	}
	/* Threads may still be waiting for unreachable cells, so OpenSSL's exit handler must not
	 * run. All output has been flushed. */
	_exit(reap_run(c, path));
}

const struct command command_reap = {
	.name = "reap",
	.group = "Locks",
	.synopsis = "[-- COMMAND…]",
	.summary = "end the sessions of crashed processes",
	.details = "Clients keep a file open in $CHUBBY_SESSION_DIR for each session. When the\n"
		   "kernel proves that a file's process is dead, its session is ended without\n"
		   "waiting for the lease. The lock-delay still applies. Run this on the\n"
		   "clients' machine, as the same user and with the same certificate.\n"
		   "\n"
		   "With a command: reap, run the command, stop the processes that it leaves\n"
		   "behind, reap again, and exit with its status. The variable is then optional.\n"
		   "The command does not inherit --servers, --cell or --tls; set their\n"
		   "environment variables to configure both.\n",
	.options = option_rows,
	.timeout_help = "time limit for each report (default and maximum: 10s)",
	.json_help = "print one line of JSON for each report",
	.grammar = COMMAND_ONLY,
	.no_cell_choice = true,
	.most = -1,
	.run = reap_main,
};
