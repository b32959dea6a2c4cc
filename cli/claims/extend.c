/* chubby extend: renews a claim that still holds its lock. */
#include "claims.h"

static struct {
	const char *id;
	int64_t life_ms;
	uint64_t token; /* 0: not given */
} options;

static const struct option_row option_rows[] = {
	OPTION_CLAIM_LIFE(options.life_ms, "time to live from now, from 1s to 7d (required)"),
	OPTION_TEXT(options.id, "id", "ID", "id that was given to `chubby claim` (required)"),
	OPTION_NUMBER(options.token, "token", 1, UINT64_MAX,
		      "fail unless the claim still has this fencing token",
		      .want = "the fencing token that `chubby claim` printed"),
	{0},
};

static int extend_run(struct claim_call *call)
{
	struct chubby_claim *claim;
	int status;

	if (claim_call_send(call, claim_call_deadline(call)) != ERROR_OK ||
	    claim_call_grant(call, &claim) != CHUBBY_OK)
		return claim_call_failure(call);
	status = call->cli->json ? claim_call_print(call, claim) : 0;
	chubby_claim_free(claim);
	return status;
}

static int extend_main(const struct cli *c)
{
	struct claim_call call = {
		.cli = c,
		.request = {.kind = MESSAGE_EXTEND, .claim.fencing_token = options.token},
	};

	return claim_call_run(&call, options.id, options.life_ms, extend_run);
}

const struct command command_extend = {
	.name = "extend",
	.group = "Locks",
	.synopsis = "PATH --for TIME --id ID",
	.summary = "renew a claim",
	.details = "Makes the claim last at least TIME from now. It never shortens a claim\n"
		   "or acquires the lock. The exit status is 76 if the claim is lost.\n",
	.options = option_rows,
	.least = 1,
	.most = 1,
	.completes = {ARGUMENT_PATH},
	.run = extend_main,
};
