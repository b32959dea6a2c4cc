/* chubby fence: finds the function for the verb. */
#include "fence.h"

#include <string.h>

static struct {
	const char *token, *lock; /* NULL: not given */
} options;

static const struct option_row option_rows[] = {
	OPTION_TEXT(options.token, "token", "N",
		    "read, write: fencing token (default: $CHUBBY_FENCING_TOKEN)"),
	OPTION_TEXT(options.lock, "lock", "PATH", "read, write: the lock that guards the file"),
	{0},
};

static int fence_main(const struct cli *c)
{
	const char *verb = c->arguments[0];

	if (c->argument_count > 2 &&
	    (strcmp(verb, "write") != 0 || !c->separated || c->before_separator != 2)) {
		say("usage: chubby fence install URL, show KIND, read FILE, or write FILE "
		    "[-- COMMAND…] (chubby help fence)");
		return EXIT_USAGE;
	}
	if (strcmp(verb, "read") == 0)
		return fence_read(c, options.token, options.lock);
	if (strcmp(verb, "write") == 0)
		return fence_write(c, options.token, options.lock);
	if (strcmp(verb, "install") != 0 && strcmp(verb, "show") != 0) {
		/* The word is not quoted: it may be a URL with a password. */
		say("fence needs install, show, read or write first (chubby help fence)");
		return EXIT_USAGE;
	}
	if (options.token != NULL || options.lock != NULL) {
		say("--token and --lock are for the verbs read and write (chubby help fence)");
		return EXIT_USAGE;
	}
	return strcmp(verb, "install") == 0 ? fence_install(c) : fence_show(c);
}

static const struct word no_words[] = {{0}};
static const struct word kind_words[] = {
	{.name = "postgresql", .help = ""},
	{.name = "mariadb", .help = ""},
	{.name = "sqlite", .help = ""},
	{.name = "redis", .help = ""},
	{0},
};

static const struct word verb_words[] = {
	{.name = "install", .help = "install the fence in a database", .next = no_words},
	{.name = "show", .help = "print the script that does so", .next = kind_words},
	{.name = "read", .help = "pass a file's fence, then print the file"},
	{.name = "write", .help = "pass a file's fence, then replace the file"},
	{0},
};

const struct command command_fence = {
	.name = "fence",
	.group = "Locks",
	.synopsis = "install|show|read|write …",
	.summary = "make storage reject stale lock holders",
	.details = "  install URL  install the fence in a database (idempotent)\n"
		   "  show KIND    print the script for postgresql, mariadb, sqlite or redis\n"
		   "  read FILE    check the token, then print FILE\n"
		   "  write FILE -- COMMAND…\n"
		   "               check the token, run COMMAND, and replace FILE with its\n"
		   "               output only if it succeeds\n"
		   "  write FILE   check the token, then replace FILE with standard input,\n"
		   "               even if the program that wrote it has failed\n"
		   "\n"
		   "A fence records a lock's highest fencing token and rejects lower ones.\n"
		   "Always pass the fence before you read or write. No running cell is\n"
		   "needed.\n"
		   "\n"
		   "URL is postgresql://USER@HOST:PORT/DATABASE, mariadb://…, redis://… or\n"
		   "sqlite:PATH. `install` runs the database's own client, which reads the\n"
		   "password from PGPASSWORD, MYSQL_PWD or REDISCLI_AUTH.\n"
		   "\n"
		   "FILE.fence stores a file's highest token; the exit status is 3 if yours\n"
		   "is lower. A file accepts tokens only from the first lock used with it.\n",
	.options = option_rows,
	.timeout_help = "maximum wait for the storage (default: 10s)",
	.least = 2,
	.most = -1,
	.grammar = COMMAND_AFTER_DASHES,
	.allows_final_dashes = true,
	.verbs = verb_words,
	.completes = {ARGUMENT_FREE, ARGUMENT_FILE},
	.no_cell_choice = true,
	.run = fence_main,
};
