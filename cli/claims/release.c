/* chubby release: ends a claim, whether it holds the lock or waits for it. */
#include "claims.h"

static struct {
	const char *id;
} options;

static const struct option_row option_rows[] = {
	OPTION_TEXT(options.id, "id", "ID", "id that was given to `chubby claim` (required)"),
	{0},
};

static int release_run(struct claim_call *call)
{
	if (claim_call_send_first(call, claim_call_deadline(call)) != ERROR_OK)
		return claim_call_failure(call);
	if (!call->cli->json) {
		/* After a retry, an earlier attempt may have released the claim. */
		if (!call->reply.unclaim.released && !call->was_repeated)
			say("nothing to release: %s has no claim with this id and principal",
			    call->cli->arguments[0]);
		return 0;
	}
	return print_json(json_pack("{s:o, s:b}", "path", json_of_bytes(call->request.claim.path),
				    "released", call->reply.unclaim.released));
}

static int release_main(const struct cli *c)
{
	struct claim_call call = {.cli = c, .request.kind = MESSAGE_UNCLAIM};

	return claim_call_run(&call, options.id, 0, release_run);
}

const struct command command_release = {
	.name = "release",
	.group = "Locks",
	.synopsis = "PATH --id ID",
	.summary = "release a claim",
	.details = "Releases the claim's lock, or its place in the queue. Other holders are\n"
		   "never affected. The exit status is 0 even if there is no such claim, so\n"
		   "a cleanup step can always run it. Without the ID, use `chubby revoke`.\n",
	.options = option_rows,
	.least = 1,
	.most = 1,
	.completes = {ARGUMENT_PATH},
	.run = release_main,
};
