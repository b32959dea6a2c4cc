/*
 * chubby claim: acquires a lock for a stated time, and prints its fencing token.
 *
 * After a timeout or a signal the command does not release the claim, because another run with the
 * same id may have acquired the lock. The place in the queue expires by itself.
 */
#include "claims.h"

#include <inttypes.h>
#include <unistd.h>

#include "api/owner.h"
#include "base/clock.h"
#include "support/error_report.h"

/* However short the wait for the lock is, the master gets this time to grant a free lock. */
#define ANSWER_NS (3 * NS_PER_S)
/* A queued claim without a timeout tolerates an outage as long as a session's grace period. */
#define OUTAGE_NS (45 * NS_PER_S)

static struct {
	const char *id, *owner;
	int64_t life_ms;
	bool try_only, shared, ephemeral;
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
	{0},
};

/* Acquires the lock or joins its queue. */
static enum error join(struct claim_call *call)
{
	const bool is_hurried = call->request.claim.try_only && call->cli->settings.timeout_ms <= 0;
	const int64_t soon_ns = clock_now_ns() + ANSWER_NS;
	const int64_t deadline_ns = is_hurried ? soon_ns
					       : time_later(claim_call_deadline(call), soon_ns);

	return claim_call_send_first(call, deadline_ns);
}

/* Repeats the request, which keeps the claim's place, until the lock is granted. */
static enum error grant_await(struct claim_call *call, int64_t until_ns)
{
	enum error e = ERROR_OK;

	while (e == ERROR_OK && !call->reply.claim.grant.present) {
		const int64_t now_ns = clock_now_ns();

		if (now_ns >= until_ns) {
			error_report(&call->error, CHUBBY_DEADLINE_EXCEEDED,
				     "the lock was not granted in time");
			return ERROR_DEADLINE_EXCEEDED;
		}
		call->request.claim.wait_ns = time_earlier(until_ns - now_ns,
							   WIRE_CLAIM_WAIT_MAX_NS);
		e = claim_call_send(call, until_ns != TIME_NEVER
						  ? until_ns + ANSWER_NS
						  : now_ns + WIRE_CLAIM_WAIT_MAX_NS + OUTAGE_NS);
	}
	return e;
}

static int claim_run(struct claim_call *call)
{
	const int64_t wait_ms = call->cli->settings.timeout_ms;
	const int64_t until_ns = wait_ms > 0 ? clock_now_ns() + wait_ms * NS_PER_MS : TIME_NEVER;

	if (join(call) != ERROR_OK || grant_await(call, until_ns) != ERROR_OK)
		return claim_call_failure(call);
	if (call->reply.claim.already_held && !call->was_repeated)
		say("warning: %s was already held under this id; unless this is a retry, two jobs "
		    "share an id and do not exclude each other",
		    call->cli->arguments[0]);
	if (call->cli->json)
		return claim_call_print(call);
	printf("%" PRIu64 "\n", call->reply.claim.grant.fencing_token);
	return 0;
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
		.try_only = options.try_only || c->settings.timeout_ms == 0,
		.ephemeral = options.ephemeral,
		.owner = bytes_of_text(options.owner),
		.host = bytes_of_text(host),
		.pid = (uint32_t)getpid(),
		.command = bytes_of_text("chubby claim"),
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
