/*
 * chubby claim: acquires a lock for a stated time, and prints its fencing token.
 *
 * After a timeout or a signal the command does not release the claim, because another run with the
 * same id may have acquired the lock. The lock passes over its place in the queue, which then
 * expires.
 */
#include "claims.h"

#include <inttypes.h>
#include <unistd.h>

#include "api/claim.h"
#include "api/owner.h"
#include "base/clock.h"
#include "common/blockers.h"
#include "support/error_report.h"

#define COMMAND "chubby claim" /* for listings, which must not show the id */
/* However short the wait for the lock is, the master gets this time to grant a free lock. */
#define ANSWER_NS (3 * NS_PER_S)

static struct {
	const char *id, *owner;
	int64_t life_ms;
	bool try_only, shared, ephemeral, parents;
} options = {.owner = ""};

static const struct option_row option_rows[] = {
	OPTION_CLAIM_LIFE(options.life_ms, "time to live, from 1s to 7d (required)"),
	OPTION_TEXT(options.id, "id", "ID", "unique id of this claim, such as a UUID (required)"),
	OPTION_FLAG(options.try_only, "try",
		    "do not wait; exit with status 75 if the lock is busy"),
	OPTION_FLAG(options.shared, "shared",
		    "acquire a shared (read) lock instead of an exclusive lock"),
	OPTION_TEXT(options.owner, "owner", "TEXT",
		    "label that `chubby who` shows, such as a pipeline's name"),
	OPTION_FLAG(options.ephemeral, "ephemeral",
		    "delete a newly created node once it has no holders or waiters"),
	OPTION_PARENTS(options.parents),
	{0},
};

static bool may_wait(const struct cli *c)
{
	return !options.try_only && c->settings.timeout_ms != 0;
}

/* Acquires the lock if it is free, which needs no session. */
static enum error try_first(struct claim_call *call)
{
	const bool is_hurried = !may_wait(call->cli) && call->cli->settings.timeout_ms <= 0;
	const int64_t soon_ns = clock_now_ns() + ANSWER_NS;
	const int64_t deadline_ns = is_hurried ? soon_ns
					       : time_later(claim_call_deadline(call), soon_ns);

	return claim_call_send_first(call, deadline_ns);
}

/* Prints and frees the grant. */
static int report(const struct claim_call *call, struct chubby_claim *claim)
{
	int status = 0;

	if (chubby_claim_was_held(claim))
		say("warning: %s was already held under this id; unless this is a retry, two jobs "
		    "share an id and do not exclude each other",
		    call->cli->arguments[0]);
	if (call->cli->json)
		status = claim_call_print(call, claim);
	else
		printf("%" PRIu64 "\n", chubby_claim_token(claim));
	chubby_claim_free(claim);
	return status;
}

/* Lets the library wait in the lock's queue. Every kind of outage is UNAVAILABLE, because the
 * command is idempotent. */
static enum chubby_code wait_once(struct claim_call *call, struct chubby *cell, int64_t until_ns,
				  struct chubby_claim **ret_claim)
{
	struct chubby_acquire_options wait = chubby_acquire_options_default();
	struct chubby_call *started;
	enum chubby_code code;
	bool is_busy;

	wait.mode = options.shared ? CHUBBY_SHARED : CHUBBY_EXCLUSIVE_MODE;
	if (until_ns != TIME_NEVER)
		wait.wait_ms = time_later((until_ns - clock_now_ns()) / NS_PER_MS, 1);
	code = chubby_claim_start(cell, call->cli->arguments[0], options.id, options.life_ms,
				  options.owner, options.ephemeral ? CHUBBY_EPHEMERAL : 0, &wait,
				  NULL, NULL, &started, &call->error);
	if (code != CHUBBY_OK)
		return code;
	if (isatty(STDERR_FILENO) && !chubby_call_wait(started, BLOCKERS_AFTER_MS))
		blockers_report(call->master, call->cli->arguments[0], BLOCKERS_OF_LOCK, true);
	(void)chubby_call_wait(started, -1);
	is_busy = claim_was_answered(started);
	code = chubby_claim_finish(started, ret_claim, &call->error);
	if (code == CHUBBY_DEADLINE_EXCEEDED && is_busy)
		return error_report(&call->error, code,
				    "claim %.100s: the lock was not granted in time",
				    call->cli->arguments[0]);
	if (code == CHUBBY_DEADLINE_EXCEEDED || code == CHUBBY_OUTCOME_UNKNOWN)
		return error_report(
			&call->error, CHUBBY_UNAVAILABLE,
			"claim %.100s: no master answered in time; the lock may have been granted, "
			"so retry or release it",
			call->cli->arguments[0]);
	return code;
}

/* Without a time limit, the wait outlasts an outage only for the session's grace period. */
static int wait_in_queue(struct claim_call *call, int64_t until_ns)
{
	struct chubby_options connection = cell_options(call->cli);
	struct chubby_claim *claim = NULL;
	struct chubby *cell = NULL;
	enum chubby_code code;
	int status;

	connection.command = COMMAND;
	connection.connect_ms = time_later(connection.connect_ms, ANSWER_NS / NS_PER_MS);
	connection.call_ms = ANSWER_NS / NS_PER_MS;
	status = cell_connect_with(&connection, &cell);
	if (status != 0)
		return status;
	do
		code = wait_once(call, cell, until_ns, &claim);
	while (code == CHUBBY_UNAVAILABLE && until_ns != TIME_NEVER && clock_now_ns() < until_ns &&
	       !chubby_session_is_expired(cell));
	status = code == CHUBBY_OK
			 ? report(call, claim)
			 : failure_at(&call->error, call->cli->arguments[0], CHUBBY_CREATE);
	chubby_disconnect(cell);
	return status;
}

static int claim_obtain(struct claim_call *call)
{
	const int64_t wait_ms = call->cli->settings.timeout_ms;
	const int64_t until_ns = wait_ms > 0 ? clock_now_ns() + wait_ms * NS_PER_MS : TIME_NEVER;
	enum error e = try_first(call);
	struct chubby_claim *claim;

	for (int i = 0; e == ERROR_NOT_FOUND && options.parents && i < PARENTS_TRIES_MAX; i++) {
		const int status = parents_create(call->cli, call->cli->arguments[0]);

		if (status != 0)
			return status;
		call->was_sent = call->was_repeated;
		e = try_first(call);
	}
	if (e == ERROR_BUSY && may_wait(call->cli))
		return wait_in_queue(call, until_ns);
	if (e != ERROR_OK || claim_call_grant(call, &claim) != CHUBBY_OK)
		return claim_call_failure(call);
	return report(call, claim);
}

static int claim_run(struct claim_call *call)
{
	const int status = claim_obtain(call);

	if (status != 0 &&
	    (call->error.code == CHUBBY_BUSY || call->error.code == CHUBBY_DEADLINE_EXCEEDED))
		blockers_report(call->master, call->cli->arguments[0], BLOCKERS_OF_LOCK, false);
	return status;
}

static int claim_main(const struct cli *c)
{
	struct claim_call call = {.cli = c, .request.kind = MESSAGE_CLAIM};
	char host[256] = "";

	if (owner_check(options.owner, &call.error) != CHUBBY_OK) {
		say("--owner: %s", call.error.message);
		return EXIT_USAGE;
	}
	if (gethostname(host, sizeof(host) - 1) != 0)
		host[0] = '\0';
	call.request.claim = (struct wire_claim){
		.mode = options.shared ? WIRE_LOCK_SHARED : WIRE_LOCK_EXCLUSIVE,
		.try_only = true,
		.ephemeral = options.ephemeral,
		.owner = bytes_of_text(options.owner),
		.host = bytes_of_text(host),
		.pid = (uint32_t)getpid(),
		.command = bytes_of_text(COMMAND),
	};
	return claim_call_run(&call, options.id, options.life_ms, claim_run);
}

const struct command command_claim = {
	.name = "claim",
	.group = "Locks",
	.synopsis = "PATH --for TIME --id ID",
	.summary = "acquire a lock with a time to live",
	.details = "Creates the node if necessary, waits for the lock, prints its fencing\n"
		   "token and exits. The lock stays held until TIME has passed or `chubby\n"
		   "release` is run with the same ID. Use each ID for only one acquisition.\n"
		   "The command is idempotent, so it is safe to retry.\n"
		   "\n"
		   "The exit status is 75 if the lock is busy or the wait times out.\n",
	.options = option_rows,
	.timeout_help = "maximum wait for the lock (default: no limit) and the cell (10s)",
	.json_help = "print JSON, with the sequencer, fence name and time left",
	.least = 1,
	.most = 1,
	.completes = {ARGUMENT_PATH},
	.run = claim_main,
};
