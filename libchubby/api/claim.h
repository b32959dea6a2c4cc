/* The parts of the claim functions that the command line tool uses without a session. */
#ifndef CHUBBY_API_CLAIM_H
#define CHUBBY_API_CLAIM_H

#include "chubby.h"
#include "wire/message.h"

/* Checks the path and the id of a claim. The message never contains the id. */
MUST_USE enum chubby_code claim_name_check(const char *verb, const char *path, const char *id,
					   struct chubby_error *ret_error);
/* Describes the grant in a reply, which lasts until `until_ns`. The caller frees the result. */
MUST_USE enum chubby_code claim_of_reply(const struct wire_claim *asked, const struct reply *r,
					 int64_t until_ns, struct chubby_claim **ret_claim,
					 struct chubby_error *ret_error);
/* Returns whether a finished Claim got the master's answer. That tells a busy lock from an outage
 * at the end of a wait. */
bool claim_was_answered(const struct chubby_call *call);

#endif
