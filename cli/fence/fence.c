/* chubby fence: finds the function for the verb. */
#include "fence.h"

#include <string.h>

static struct {
	const char *token, *lock; /* NULL: not given */
} options;

static const struct option_row option_rows[] = {
	OPTION_TEXT(options.token, "token", "N", "read, write: the token ($CHUBBY_FENCING_TOKEN)"),
	OPTION_TEXT(options.lock, "lock", "PATH", "read, write: the lock that guards the file"),
	{0},
};

static int fence_main(const struct cli *c)
{
	const char *verb = c->arguments[0];

	if (strcmp(verb, "read") == 0)
		return fence_read(c, options.token, options.lock);
	if (strcmp(verb, "write") == 0)
		return fence_write(c, options.token, options.lock);
	if (strcmp(verb, "install") != 0 && strcmp(verb, "show") != 0) {
		/* The word is not quoted: it may be a URL with a password. */
		say("fence wants install, show, read or write first (chubby help fence)");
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
	{.name = "install", .help = "put the fence into a database", .next = no_words},
	{.name = "show", .help = "print the script that does so", .next = kind_words},
	{.name = "read", .help = "pass a file's fence, then print the file"},
	{.name = "write", .help = "pass a file's fence, then replace the file"},
	{0},
};

const struct command command_fence = {
	.name = "fence",
	.group = "Locks",
	.synopsis = "install|show|read|write …",
	.summary = "make storage refuse a holder that lost its lock",
	.details = "  install URL  put the fence into a database; safe to repeat\n"
		   "  show KIND    print its script: postgresql, mariadb, sqlite or redis\n"
		   "  read FILE    show the token to the file's fence, then print the file\n"
		   "  write FILE   the same, then replace the file with standard input\n"
		   "\n"
		   "URL is postgresql://USER@HOST:PORT/DATABASE, mariadb://…, redis://… or\n"
		   "sqlite:PATH. The database's own client does the work, and finds the\n"
		   "password as always: PGPASSWORD, MYSQL_PWD, REDISCLI_AUTH. FILE.fence\n"
		   "keeps the largest token; exit status 3 if yours is smaller. A file\n"
		   "remembers its lock, and takes only the token of that one. The rule:\n"
		   "first the fence, then read, then write. No cell needs to run.\n",
	.options = option_rows,
	.timeout_help = "longest wait for the storage (10s)",
	.least = 2,
	.most = 2,
	.verbs = verb_words,
	.completes = {ARGUMENT_FREE, ARGUMENT_FILE},
	.no_cell_choice = true,
	.run = fence_main,
};
