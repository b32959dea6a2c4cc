/* The C driver's commands claim, extend, release and left: see ../driver.md. */
#include "c_claims.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

static struct chubby_claim *latest; /* of those that were granted with details */

static bool is(const struct claim_command *c, const char *verb)
{
	return strcmp(c->verb, verb) == 0;
}

static bool has(const struct claim_command *c, const char *option)
{
	return strstr(c->options, option) != NULL;
}

bool claim_command_parse(struct claim_command *c, const char *line)
{
	return sscanf(line, "%15s %*s %1099s %255s %23s %23s %63[^\n]", c->verb, c->path, c->id,
		      c->ttl_ms, c->number, c->options) >= 3 &&
	       (is(c, "claim") || is(c, "extend") || is(c, "release"));
}

enum chubby_code claim_command_start(const struct claim_command *c, struct chubby *cell,
				     struct chubby_call **ret_call, struct chubby_error *ret_error)
{
	const int64_t ttl_ms = strtoll(c->ttl_ms, NULL, 10), number = strtoll(c->number, NULL, 10);
	struct chubby_acquire_options options = chubby_acquire_options_default();

	if (is(c, "release"))
		return chubby_claim_release_start(cell, c->path, c->id, NULL, NULL, ret_call,
						  ret_error);
	if (is(c, "extend"))
		return chubby_claim_extend_start(cell, c->path, c->id, ttl_ms, (uint64_t)number,
						 NULL, NULL, ret_call, ret_error);
	if (number >= 0)
		options.wait_ms = number == 0 ? -1 : number;
	if (has(c, "shared"))
		options.mode = CHUBBY_SHARED;
	return chubby_claim_start(cell, c->path, strcmp(c->id, "-") == 0 ? NULL : c->id, ttl_ms,
				  "driver", has(c, "ephemeral") ? CHUBBY_EPHEMERAL : 0, &options,
				  NULL, NULL, ret_call, ret_error);
}

enum chubby_code claim_command_finish(const struct claim_command *c, const char *name,
				      struct chubby_call *call, struct chubby_error *ret_error)
{
	struct chubby_claim *claim = NULL;
	bool released = false;
	enum chubby_code code;

	if (is(c, "release"))
		code = chubby_claim_release_finish(call, &released, ret_error);
	else if (is(c, "extend"))
		code = chubby_claim_extend_finish(call, &claim, ret_error);
	else
		code = chubby_claim_finish(call, &claim, ret_error);

	if (code == CHUBBY_BUSY || code == CHUBBY_DEADLINE_EXCEEDED)
		printf("%s busy\n", name);
	else if (code == CHUBBY_LOCK_LOST)
		printf("%s lost\n", name);
	else if (code != CHUBBY_OK)
		return code;
	else if (is(c, "release"))
		printf("%s released %s\n", name, released ? "true" : "false");
	else if (has(c, "details"))
		printf("%s granted %" PRIu64 " %s %" PRId64 " %s %s %s\n", name,
		       chubby_claim_token(claim), chubby_claim_id(claim),
		       chubby_claim_left_ms(claim), chubby_claim_was_held(claim) ? "true" : "false",
		       chubby_claim_fence_name(claim), chubby_claim_sequencer(claim));
	else
		printf("%s granted %" PRIu64 "\n", name, chubby_claim_token(claim));
	if (claim != NULL && has(c, "details")) {
		chubby_claim_free(latest);
		latest = claim;
	} else {
		chubby_claim_free(claim);
	}
	return CHUBBY_OK;
}

void claim_left_print(const char *name)
{
	printf("%s left %" PRId64 "\n", name, chubby_claim_left_ms(latest));
}
