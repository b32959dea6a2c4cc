/* chubby elect: waits to be the leader, and then runs a command. */
#include <limits.h>
#include <string.h>
#include <unistd.h>

#include "locks.h"

static struct {
	struct holder_options holder;
	const char *address; /* NULL: not given */
} options = {.holder = HOLDER_DEFAULTS};

static const struct option_row option_rows[] = {
	OPTION_FLAG(options.holder.try_only, "try",
		    "do not wait; exit with status 75 if the lock is busy"),
	OPTION_TEXT(options.address, "address", "TEXT",
		    "address that `chubby leader` reports (default: host name)"),
	HOLDER_TIME_OPTIONS(options.holder),
	OPTION_PARENTS(options.holder.parents),
	HOLDER_COMMAND_OPTIONS(options.holder),
	{0},
};

struct candidate {
	struct chubby_election *election; /* owned */
	const char *address;
	struct chubby_acquire_options options;
};

static enum chubby_code lead_await(void *candidate, struct chubby_error *ret_error)
{
	struct candidate *c = candidate;

	return chubby_election_await(c->election, c->address, &c->options, ret_error);
}

static void lead_cancel(void *candidate)
{
	chubby_election_cancel(((struct candidate *)candidate)->election);
}

static int lead_obtain(struct holding *h, void *candidate)
{
	const struct blocking wait = {lead_await, lead_cancel, candidate};
	struct candidate *c = candidate;
	struct chubby_error e;
	int status = outer_locks_check(h, false);

	if (status != 0)
		return status;
	if (chubby_election_new(h->cell, h->path, &c->election, &e) != CHUBBY_OK)
		return failure(&e);
	c->options = holder_acquire_options(h);
	holder_explain_wait(h, BLOCKERS_OF_LOCK);
	status = holder_wait_for(h, &wait);
	h->handle = chubby_election_handle(c->election);
	return status;
}

static void lead_release(void *candidate)
{
	struct candidate *c = candidate;

	chubby_election_free(c->election);
	c->election = NULL;
}

static int elect_main(const struct cli *c)
{
	static const struct holder lead = {.obtain = lead_obtain, .release = lead_release};
	struct candidate candidate = {.address = options.address};
	char host[HOST_NAME_MAX + 1] = "";

	if (options.address == NULL) {
		(void)gethostname(host, sizeof(host) - 1);
		candidate.address = host;
	}
	/* `chubby leader --follow` prints an empty line if nobody leads. */
	if (candidate.address[0] == '\0' || strlen(candidate.address) > CHUBBY_ADDRESS_MAX_BYTES) {
		say("--address: expected a text of 1 to %d bytes", CHUBBY_ADDRESS_MAX_BYTES);
		return EXIT_USAGE;
	}
	options.holder.offers_parents = true;
	return holder_run(c, &options.holder, c->arguments[0], &c->arguments[1], &lead, &candidate);
}

const struct command command_elect = {
	.name = "elect",
	.group = "Recipes",
	.synopsis = "PATH [-- COMMAND…]",
	.summary = "join a leader election; run a command as leader",
	.details = "Candidates become leader in FIFO order. `chubby leader PATH` prints the\n"
		   "current leader's address. The leader holds the lock on the directory\n"
		   "PATH. Signals and environment variables work as for `chubby lock`, and\n"
		   "the exit status is 76 if leadership is lost. Without COMMAND, the\n"
		   "process remains leader until interrupted.\n",
	.options = option_rows,
	.timeout_help = HOLDER_TIMEOUT_HELP,
	.holds_lock = true,
	.grammar = COMMAND_AFTER_PATH,
	.least = 1,
	.most = -1,
	.completes = {ARGUMENT_PATH},
	.run = elect_main,
};
