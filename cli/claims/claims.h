/*
 * The commands for claims: locks with a time to live (docs/claims.md). Only a command that has to
 * wait opens a session, so an uncontended claim, an extension and a release each cost the cell one
 * log entry.
 */
#ifndef CHUBBY_CLI_CLAIMS_H
#define CHUBBY_CLI_CLAIMS_H

#include "common/cli.h"

extern const struct command command_claim, command_extend, command_release;

#define OPTION_CLAIM_LIFE(field, help)                                                             \
	OPTION_TIME(field, "for", CHUBBY_CLAIM_LIFE_MIN_MS, CHUBBY_CLAIM_LIFE_MAX_MS, help,        \
		    .want = "a time from 1s to 7d, such as 30m")

/* ---- call.c --------------------------------------------------------------------------------- */

/* The request of one command, and the result of its latest attempt. */
struct claim_call {
	struct request request; /* the command sets the kind and the fields of that kind alone */
	const struct cli *cli;
	struct chubby_operator *master; /* owned */
	struct arena arena;             /* owned; the reply points into it */
	struct reply reply;
	struct chubby_error error;
	bool was_sent, was_repeated;
};

/* Checks the arguments, and then calls `run`. Returns its result, or an exit code after a
 * message. */
int claim_call_run(struct claim_call *call, const char *id, int64_t life_ms,
		   int (*run)(struct claim_call *call));
/* Sends the request until a master gives a final answer, or until the deadline. */
MUST_USE enum error claim_call_send(struct claim_call *call, int64_t deadline_ns);
/* Locates the master before sending, so that a redirection does not count as a repeated request,
 * which would suppress the warnings about a reused or unknown id. */
MUST_USE enum error claim_call_send_first(struct claim_call *call, int64_t deadline_ns);
/* Returns the deadline for reaching the cell from now on. */
int64_t claim_call_deadline(const struct claim_call *call);
/* Prints `error`, and returns its exit code. */
int claim_call_failure(const struct claim_call *call);
/* Describes the grant in the reply. The caller frees the result. */
MUST_USE enum chubby_code claim_call_grant(struct claim_call *call,
					   struct chubby_claim **ret_claim);
/* Prints the grant as JSON, and returns the exit code. */
int claim_call_print(const struct claim_call *call, const struct chubby_claim *claim);

#endif
