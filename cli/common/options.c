/* The options in one table: for the command line, --help and the completion of shells. */
#include "cli.h"

#include <errno.h>
#include <getopt.h>
#include <inttypes.h>
#include <limits.h>
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "base/clock.h"
#include "base/complain.h"
#include "wire/path.h"

#define TIME_WANTED "a time such as 5, 5s, 250ms or 2m"
#define LEASE_MIN_MS 1000
#define LEASE_MAX_MS 60000
#define LOCK_DELAY_MAX_MS 60000
#define SECONDS_MAX 60
#define CLIENTS_MAX 256
#define DAYS_MAX 36500
#define HOLDS_MAX 100000
#define AGE_MIN_MS 1000
#define AGE_MAX_MS (10 * DURATION_MAX_MS)
#define SIZE_MIN_BYTES (UINT64_C(64) << 10)
#define SIZE_MAX_BYTES (UINT64_C(1) << 30)

enum {
	OPTION_SERVERS = 256,
	OPTION_CELL,
	OPTION_TLS,
	OPTION_TIMEOUT,
	OPTION_JSON,
	OPTION_TRY,
	OPTION_SHARED,
	OPTION_LOCK_DELAY,
	OPTION_LEASE,
	OPTION_KILL_AFTER,
	OPTION_ONCE_PER,
	OPTION_EPHEMERAL,
	OPTION_GENERATION,
	OPTION_ALL,
	OPTION_LEARNER,
	OPTION_SECONDS,
	OPTION_CLIENTS,
	OPTION_DIE_WITH_PARENT,
	OPTION_OUTLIVE_PARENT,
	OPTION_WAIT_FOR_ALL,
	OPTION_FULL_COMMAND,
	OPTION_FORCE,
	OPTION_PKI,
	OPTION_READ,
	OPTION_WRITE,
	OPTION_CHANGE,
	OPTION_OUT,
	OPTION_DAYS,
	OPTION_TOKEN,
	OPTION_LOCK,
	OPTION_YES,
	OPTION_REASON,
	OPTION_NOW,
	OPTION_SLOTS,
	OPTION_ADDRESS,
	OPTION_OWNER,
	OPTION_FOLLOW,
	OPTION_AT,
	OPTION_SINCE,
	OPTION_HOLDS,
	OPTION_AGE,
	OPTION_SIZE,
	OPTION_GRAPH,
	OPTION_DOT,
	OPTION_NO_DEADLOCK,
	OPTION_QUIET
};

static const struct option_row rows[] = {
	{OPTION_TRY, "try", NULL, TAKES_TRY, TAKES_VERB,
	 "do not wait: status 75 if the lock is busy"},
	{OPTION_TRY, "try", NULL, TAKES_VERB, 0, "do not wait: status 75 if no job is free"},
	{OPTION_SHARED, "shared", NULL, TAKES_SHARED, 0,
	 "take a shared lock, which others may hold too"},
	{OPTION_SLOTS, "slots", "N", TAKES_SLOTS, 0,
	 "a semaphore: let N hold it at once, 1 to 256"},
	{OPTION_OWNER, "owner", "TEXT", TAKES_OWNER, 0,
	 "what `chubby who` shows for this holder, such as an order number"},
	{OPTION_NO_DEADLOCK, "no-deadlock", NULL, TAKES_NO_DEADLOCK, 0,
	 "status 75 instead of a wait that would be a deadlock"},
	{OPTION_ADDRESS, "address", "TEXT", TAKES_ADDRESS, 0,
	 "what `chubby leader` shows (this machine's name)"},
	{OPTION_FOLLOW, "follow", NULL, TAKES_FOLLOW, 0,
	 "print a line for each change of the leader, until interrupted"},
	{OPTION_LOCK_DELAY, "lock-delay", "TIME", TAKES_LOCK_DELAY, 0,
	 "how long the lock of a failed holder stays taken (15s)"},
	{OPTION_LEASE, "lease", "TIME", TAKES_LEASE, 0,
	 "how long this process may be silent, 1s to 60s (12s)"},
	{OPTION_KILL_AFTER, "kill-after", "TIME", TAKES_KILL_AFTER, 0,
	 "from SIGTERM to SIGKILL when the lock is lost (5s)"},
	{OPTION_ONCE_PER, "once-per", "TIME", TAKES_ONCE, 0,
	 "do not run it if it succeeded anywhere within this time; for cron"},
	{OPTION_EPHEMERAL, "ephemeral", NULL, TAKES_ONCE, 0,
	 "remove a new node when nobody holds its lock or waits for it"},
	{'E', "conflict-exit-code", "N", TAKES_COMMAND, 0,
	 "status if the lock is busy or not free in time, 0 to 255 (75)"},
	{OPTION_QUIET, "quiet", NULL, TAKES_COMMAND, 0,
	 "say nothing if the lock is busy or not free in time; for cron"},
	{OPTION_DIE_WITH_PARENT, "die-with-parent", NULL, TAKES_COMMAND, 0,
	 "exit when the process that started this one has exited"},
	{OPTION_OUTLIVE_PARENT, "outlive-parent", NULL, TAKES_COMMAND, 0,
	 "go on when that process has exited, also without a command"},
	{OPTION_WAIT_FOR_ALL, "wait-for-all", NULL, TAKES_COMMAND, 0,
	 "keep the lock until all that the command started has exited"},
	{OPTION_FULL_COMMAND, "full-command", NULL, TAKES_COMMAND, 0,
	 "show the command's arguments to all who use the cell"},
	{'l', "long", NULL, TAKES_LONG, 0, "kind, size, generation, lock and time as well"},
	{'p', "parents", NULL, TAKES_PARENTS, 0, "make its parents too; no error if it exists"},
	{'r', "recursive", NULL, TAKES_RECURSIVE, 0,
	 "remove all that is below it too, except where a lock is held"},
	{OPTION_GENERATION, "generation", "N", TAKES_GENERATION, 0,
	 "only if the contents are still of this generation"},
	{OPTION_ALL, "all", NULL, TAKES_ALL, 0, "also free locks that were held before"},
	{OPTION_GRAPH, "graph", NULL, TAKES_ALL, 0, "who waits for whom, session by session"},
	{OPTION_DOT, "dot", NULL, TAKES_ALL, 0,
	 "that graph for Graphviz: … | dot -Tsvg >waits.svg"},
	{OPTION_FORCE, "force", NULL, TAKES_FORCE, 0, "replace FILE if it is there"},
	{OPTION_LEARNER, "learner", NULL, TAKES_LEARNER, 0,
	 "the new replica gets no vote by itself"},
	{OPTION_SECONDS, "seconds", "N", TAKES_SIZE, 0, "how long each part takes, 1 to 60 (3)"},
	{OPTION_CLIENTS, "clients", "N", TAKES_SIZE, 0,
	 "clients in the parts that have several, 2 to 256 (16)"},
	{OPTION_READ, "read", "ACL", TAKES_ACL, 0, "set: who may read it; '' for everybody"},
	{OPTION_WRITE, "write", "ACL", TAKES_ACL, 0, "set: who may write and lock it"},
	{OPTION_CHANGE, "change", "ACL", TAKES_ACL, 0, "set: who may change these names"},
	{'r', "recursive", NULL, TAKES_ACL, 0, "set: also for all that is below it"},
	{OPTION_AT, "at", "WHEN", TAKES_AT, 0, "who held it then, and how that ended"},
	{OPTION_SINCE, "since", "WHEN", TAKES_SINCE, 0,
	 "only holds that lasted until then, or longer"},
	{OPTION_HOLDS, "holds", "N", TAKES_LIMITS, 0,
	 "how many to keep of each lock, up to 100000; 0: none"},
	{OPTION_AGE, "age", "AGE", TAKES_LIMITS, 0, "how long to keep a hold, 1s to 3650d"},
	{OPTION_SIZE, "size", "SIZE", TAKES_LIMITS, 0, "how much to keep of all locks, 64K to 1G"},
	{OPTION_YES, "yes", NULL, TAKES_REVOKE | TAKES_LIMITS, 0, "do not ask before"},
	{OPTION_REASON, "reason", "TEXT", TAKES_REVOKE, 0, "what the holder reads"},
	{'r', "recursive", NULL, TAKES_WATCH, 0, "also what is below its directories"},
	{OPTION_NOW, "now", NULL, TAKES_WATCH, 0, "begin with what is there now"},
	{OPTION_TOKEN, "token", "N", TAKES_TOKEN, 0,
	 "read, write: the token ($CHUBBY_FENCING_TOKEN)"},
	{OPTION_LOCK, "lock", "PATH", TAKES_TOKEN, 0, "read, write: the lock that guards the file"},
	{OPTION_TIMEOUT, "timeout", "TIME", TAKES_TOKEN, 0, "longest wait for the storage (10s)"},
	{OPTION_PKI, "pki", "DIR", TAKES_PKI, 0, "where the authorities are"},
	{OPTION_OUT, "out", "OUT", TAKES_PKI, 0, "the new directory for the certificates"},
	{OPTION_DAYS, "days", "N", TAKES_PKI, 0, "how long they are valid (90; for init 3650)"},
	{OPTION_TIMEOUT, "timeout", "TIME", TAKES_COMMAND, 0,
	 "longest wait for the lock (no limit), and for the cell (10s)"},
	{OPTION_TIMEOUT, "timeout", "TIME", TAKES_WAIT, 0,
	 "longest wait for the others (no limit), and for the cell (10s)"},
	{OPTION_TIMEOUT, "timeout", "TIME", 0, TAKES_COMMAND | TAKES_WAIT | TAKES_TOKEN,
	 "longest wait for the cell (10s, or as said above)"},
	{OPTION_SERVERS, "servers", "LIST", 0, 0, "host:port,unix:/path ($CHUBBY_SERVERS)"},
	{OPTION_CELL, "cell", "NAME", 0, 0, "the cell's name ($CHUBBY_CELL, or local)"},
	{OPTION_TLS, "tls", "DIR", 0, 0,
	 "speak TLS with DIR/tls.crt, tls.key and ca.crt ($CHUBBY_TLS)"},
	{OPTION_JSON, "json", NULL, 0, TAKES_WATCH | TAKES_FOLLOW,
	 "one JSON value on standard output"},
	{OPTION_JSON, "json", NULL, TAKES_WATCH, 0,
	 "a JSON object on each line of standard output"},
	{OPTION_JSON, "json", NULL, TAKES_FOLLOW, 0,
	 "a JSON object; with --follow one on each line"},
	{'h', "help", NULL, 0, 0, "this text"},
};

#define ROW_COUNT (sizeof(rows) / sizeof(rows[0]))

const struct option_row *options_all(size_t *ret_count)
{
	*ret_count = ROW_COUNT;
	return rows;
}

bool option_belongs(const struct option_row *o, const struct command *m)
{
	return (o->takes == 0 || (m->takes & o->takes) != 0) && (m->takes & o->unless) == 0;
}

bool option_wants_value(const char *word)
{
	const char letter = word[0] == '-' && word[1] != '\0' && word[2] == '\0' ? word[1] : '\0';

	for (size_t i = 0; i < ROW_COUNT; i++) {
		if (rows[i].value != NULL &&
		    ((strncmp(word, "--", 2) == 0 && strcmp(word + 2, rows[i].name) == 0) ||
		     rows[i].id == letter))
			return true;
	}
	return false;
}

bool number_parse(const char *text, uint64_t *ret_number)
{
	char *end;
	unsigned long long n;

	if (text[0] < '0' || text[0] > '9')
		return false;
	errno = 0;
	n = strtoull(text, &end, 10);
	if (errno != 0 || *end != '\0')
		return false;
	*ret_number = n;
	return true;
}

static int bad_value(const char *option, const char *value, const char *want)
{
	say("--%s %s: want %s", option, value, want);
	return EXIT_USAGE;
}

static int duration_option(const char *option, int64_t least_ms, int64_t most_ms, const char *want,
			   int64_t *ret_ms)
{
	int64_t ms;

	if (!duration_parse(optarg, &ms) || ms < least_ms || ms > most_ms)
		return bad_value(option, optarg, want);
	*ret_ms = ms;
	return 0;
}

static int number_option(const char *option, uint64_t least, uint64_t most, const char *want,
			 uint64_t *ret_number)
{
	uint64_t n;

	if (!number_parse(optarg, &n) || n < least || n > most)
		return bad_value(option, optarg, want);
	*ret_number = n;
	return 0;
}

static int owner_option(struct cli *c)
{
	c->owner = optarg;
	if (strlen(optarg) <= CHUBBY_OWNER_MAX_BYTES && text_valid(bytes_of_text(optarg)))
		return 0;
	say("--owner wants a text in UTF-8 of at most %d bytes", CHUBBY_OWNER_MAX_BYTES);
	return EXIT_USAGE;
}

/* Reads "65536", "64K" or "64KiB", and so on with M and G. */
static bool size_parse(const char *text, uint64_t *ret_bytes)
{
	static const char *const units[] = {"", "", "K", "KiB", "M", "MiB", "G", "GiB"};
	const size_t digits = strspn(text, "0123456789");
	const uint64_t number = strtoull(text, NULL, 10);

	for (size_t i = 0; digits > 0 && i < sizeof(units) / sizeof(units[0]); i++) {
		if (strcmp(text + digits, units[i]) == 0 && number <= SIZE_MAX_BYTES) {
			*ret_bytes = number << (10 * (i / 2));
			return true;
		}
	}
	return false;
}

static int history_value_take(struct cli *c, int option)
{
	struct wire_history_limits *l = &c->limits;
	uint64_t n = 0;
	int status;

	switch (option) {
	case OPTION_AT:
	case OPTION_SINCE:
		if (moment_parse(optarg, clock_wall_unix_ms(), &c->when))
			return 0;
		return bad_value(option == OPTION_AT ? "at" : "since", optarg, MOMENT_WANTED);
	case OPTION_HOLDS:
		status = number_option("holds", 0, HOLDS_MAX, "a number from 0 to 100000", &n);
		l->holds = (uint32_t)n;
		c->has_holds = true;
		return status;
	case OPTION_AGE:
		if (span_parse(optarg, &l->age_ms) && l->age_ms >= AGE_MIN_MS &&
		    l->age_ms <= AGE_MAX_MS)
			return 0;
		return bad_value("age", optarg, "a time from 1s to 3650d, such as 12h or 30d");
	case OPTION_SIZE:
		if (size_parse(optarg, &l->size_bytes) && l->size_bytes >= SIZE_MIN_BYTES &&
		    l->size_bytes <= SIZE_MAX_BYTES)
			return 0;
		return bad_value("size", optarg, "a size from 64K to 1G, such as 32M");
	default:
		return EXIT_USAGE;
	}
}

static int value_take(struct cli *c, int option)
{
	uint64_t n;
	int status;

	switch (option) {
	case 'E':
		status = number_option("conflict-exit-code", 0, 255, "a number from 0 to 255", &n);
		c->conflict_status = status == 0 ? (int)n : 0;
		return status;
	case OPTION_SERVERS:
		c->settings.servers = optarg;
		return 0;
	case OPTION_CELL:
		c->settings.cell = optarg;
		return 0;
	case OPTION_TLS:
		c->settings.tls = optarg;
		return 0;
	case OPTION_TIMEOUT:
		return duration_option("timeout", 0, INT64_MAX, TIME_WANTED,
				       &c->settings.timeout_ms);
	case OPTION_LOCK_DELAY:
		return duration_option("lock-delay", 0, LOCK_DELAY_MAX_MS,
				       "a time up to 60s, such as 5s or 250ms", &c->lock_delay_ms);
	case OPTION_LEASE:
		return duration_option("lease", LEASE_MIN_MS, LEASE_MAX_MS, "a time from 1s to 60s",
				       &c->lease_ms);
	case OPTION_KILL_AFTER:
		return duration_option("kill-after", 0, INT64_MAX, TIME_WANTED, &c->kill_after_ms);
	case OPTION_ONCE_PER:
		return duration_option("once-per", 1, INT64_MAX, TIME_WANTED, &c->once_per_ms);
	case OPTION_GENERATION:
		return number_option("generation", 1, UINT64_MAX, "a number from 1",
				     &c->generation);
	case OPTION_SECONDS:
		return number_option("seconds", 1, SECONDS_MAX, "a number from 1 to 60",
				     &c->seconds);
	case OPTION_CLIENTS:
		return number_option("clients", 2, CLIENTS_MAX, "a number from 2 to 256",
				     &c->clients);
	case OPTION_READ:
	case OPTION_WRITE:
	case OPTION_CHANGE:
		c->acl[option - OPTION_READ] = optarg;
		return 0;
	case OPTION_PKI:
		c->authority = optarg;
		return 0;
	case OPTION_TOKEN:
	case OPTION_LOCK:
		*(option == OPTION_LOCK ? &c->lock : &c->token) = optarg;
		return 0;
	case OPTION_OUT:
		c->out = optarg;
		return 0;
	case OPTION_REASON:
		c->reason = optarg;
		return 0;
	case OPTION_OWNER:
		return owner_option(c);
	case OPTION_ADDRESS:
		c->address = optarg;
		return 0;
	case OPTION_SLOTS:
		return number_option("slots", 1, CHUBBY_SEMAPHORE_MAX_SLOTS,
				     "a number from 1 to 256", &c->slots);
	case OPTION_DAYS:
		return number_option("days", 1, DAYS_MAX, "a number from 1 to 36500", &c->days);
	default:
		return history_value_take(c, option);
	}
}

static int option_take(struct cli *c, int option)
{
	switch (option) {
	case 'h':
		c->help = true;
		return 0;
	case 'l':
		c->long_format = true;
		return 0;
	case 'p':
		c->parents = true;
		return 0;
	case OPTION_EPHEMERAL:
		c->ephemeral = true;
		return 0;
	case 'r':
		c->recursive = true;
		return 0;
	case OPTION_JSON:
		c->json = true;
		return 0;
	case OPTION_TRY:
		c->try_only = true;
		return 0;
	case OPTION_SHARED:
		c->shared = true;
		return 0;
	case OPTION_ALL:
		c->all = true;
		return 0;
	case OPTION_GRAPH:
		c->graph = true;
		return 0;
	case OPTION_DOT:
		c->dot = true;
		return 0;
	case OPTION_QUIET:
		c->quiet = true;
		return 0;
	case OPTION_NO_DEADLOCK:
		c->no_deadlock = true;
		return 0;
	case OPTION_FORCE:
		c->force = true;
		return 0;
	case OPTION_LEARNER:
		c->learner = true;
		return 0;
	case OPTION_YES:
		c->yes = true;
		return 0;
	case OPTION_FOLLOW:
		c->follow = true;
		return 0;
	case OPTION_NOW:
		c->now = true;
		return 0;
	case OPTION_DIE_WITH_PARENT:
		c->parent = PARENT_DIE_WITH;
		return 0;
	case OPTION_OUTLIVE_PARENT:
		c->parent = PARENT_OUTLIVE;
		return 0;
	case OPTION_WAIT_FOR_ALL:
		c->wait_for_all = true;
		return 0;
	case OPTION_FULL_COMMAND:
		c->full_command = true;
		return 0;
	default:
		return value_take(c, option);
	}
}

/* Returns what is wrong with an option.
 * If the value of a letter is missing, only getopt knows that there is one. */
static char *trouble_of(int answer, char *const argv[], const struct option *longs)
{
	if (answer == ':' && strncmp(argv[optind - 1], "--", 2) != 0)
		return mem_format("-%c wants a value", optopt);
	return option_trouble(argv, longs);
}

/* Says what is wrong with the option, and what would be right. `answer` is getopt's; `taken` is how
 * many arguments stood before it. */
static int not_understood(const struct command *m, char *const argv[], const struct option *longs,
			  int answer, int taken)
{
	bool may_be_value = taken > 0 && m->most > taken;
	const char *names[ROW_COUNT], *found[SUGGESTIONS_MAX], *word = argv[optind - 1];
	char meant[160], given[64], program[64], *trouble = trouble_of(answer, argv, longs);
	size_t count = 0;

	for (size_t i = 0; i < ROW_COUNT; i++) {
		if (option_belongs(&rows[i], m))
			names[count++] = rows[i].name;
	}
	snprintf(given, sizeof(given), "%.*s", (int)strcspn(word, "="), word);
	count = strncmp(given, "--", 2) == 0 ? suggest(given + 2, names, count, found) : 0;
	if (count > 0 && strcmp(found[0], given + 2) == 0) {
		count = 0; /* the value is missing, or one too many */
		may_be_value = false;
	}
	suggestions_format(found, count, "--", meant, sizeof(meant));
	snprintf(program, sizeof(program), "chubby %s", m->name);
	complain(program, "%s%s%s (chubby help %s lists the options)", trouble, meant,
		 may_be_value ? "; write -- before a value that begins with \"-\"" : "", m->name);
	free(trouble);
	return EXIT_USAGE;
}

/* Makes the tables for getopt, with only those options that this command takes. */
static void options_of(const struct command *m, struct option longs[ROW_COUNT + 1],
		       char letters[2 * ROW_COUNT + 3])
{
	size_t count = 0, letter_count = 0;

	letters[letter_count++] = '+'; /* stop at each argument */
	letters[letter_count++] = ':'; /* a missing value is not '?' */
	for (size_t i = 0; i < ROW_COUNT; i++) {
		const struct option_row *o = &rows[i];

		if (!option_belongs(o, m))
			continue;
		longs[count++] = (struct option){
			.name = o->name,
			.has_arg = o->value != NULL ? required_argument : no_argument,
			.val = o->id,
		};
		if (o->id < 256)
			letters[letter_count++] = (char)o->id;
		if (o->id < 256 && o->value != NULL)
			letters[letter_count++] = ':';
	}
	longs[count] = (struct option){0};
	letters[letter_count] = '\0';
}

/* Tells whether the word is a negative number. No option of ours is a digit: `chubby put PATH -5`
 * writes a number. */
static bool is_negative_number(const char *word)
{
	const char *digit = word + (word[0] == '-' && word[1] == '.' ? 2 : 1);

	return word[0] == '-' && *digit >= '0' && *digit <= '9';
}

/* Returns how many arguments may have options behind them. For a command under a lock it is only
 * the path, since what follows "--" or the next word is the command's own. */
static int arguments_among_options(const struct command *m)
{
	if ((m->takes & TAKES_VERB) != 0)
		return INT_MAX;
	return (m->takes & TAKES_COMMAND) != 0 ? 1 : (m->takes & TAKES_WORDS) != 0 ? 0 : INT_MAX;
}

/* Reads options and arguments in any order. The arguments gather at the front of argv, where there
 * is room since the words before them were read. */
static int parse(struct cli *c, int argc, char **argv)
{
	const int most = arguments_among_options(c->command);
	struct option longs[ROW_COUNT + 1];
	char letters[2 * ROW_COUNT + 3];
	int option, status, taken = 0;
	bool ended = false;

	options_of(c->command, longs, letters);
	opterr = 0;
	/* GNU's getopt starts anew with 0.
	 * Without an argument to look at, this call does nothing else. */
	optind = 0;
	(void)getopt_long(1, argv, letters, longs, NULL);
	for (;;) {
		if (most != INT_MAX || optind >= argc || !is_negative_number(argv[optind])) {
			option = getopt_long(argc, argv, letters, longs, NULL);
			if (option != -1) {
				status = option == '?' || option == ':'
						 ? not_understood(c->command, argv, longs, option,
								  taken)
						 : option_take(c, option);
				if (status != 0)
					return status;
				continue;
			}
			ended = optind > 1 && strcmp(argv[optind - 1], "--") == 0;
		}
		if (ended || taken == most || optind >= argc)
			break;
		argv[1 + taken++] = argv[optind++];
	}
	c->separated = ended && taken > 0 &&
		       (c->command->takes & (TAKES_COMMAND | TAKES_WATCH)) != 0;
	c->before_separator = taken;
	/* Move the rest with the NULL behind it. */
	memmove(&argv[1 + taken], &argv[optind], (size_t)(argc - optind + 1) * sizeof(argv[0]));
	c->argument_count = taken + argc - optind;
	c->arguments = argv + 1;
	return 0;
}

int options_parse(struct cli *c, int argc, char **argv)
{
	c->settings.timeout_ms = -1;
	c->lock_delay_ms = -1;
	c->kill_after_ms = KILL_AFTER_DEFAULT_MS;
	c->seconds = SECONDS_DEFAULT;
	c->clients = CLIENTS_DEFAULT;
	c->conflict_status = error_exit_code(ERROR_BUSY);
	return parse(c, argc, argv);
}
