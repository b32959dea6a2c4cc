/*
 * caller: makes one call after the other to one server, for code without a session. It blocks the
 * calling thread, and has no thread of its own.
 */
#ifndef CHUBBY_ADMIN_CALLER_H
#define CHUBBY_ADMIN_CALLER_H

#include "wire/trials.h"

struct caller;

/* Makes a caller; `tls` is as in transport_user_secure(). NULL: the process has no descriptors
 * left. */
struct caller *caller_new(const char *address, const char *tls);
/* NULL is allowed. */
void caller_free(struct caller *c);
/* Sends `r` and waits for the answer. OK: *ret_reply is the server's answer or refusal.
 * UNAVAILABLE: the server was not reached, or did not answer in time; the message and the error
 * of the reply say why, as in a TRANSPORT_ANSWER. TOO_LARGE: the request cannot be sent. Any
 * thread may call this; several threads take turns. */
MUST_USE enum error caller_call(struct caller *c, const struct request *r, int64_t timeout_ns,
				struct arena *arena, struct reply *ret_reply);
/* Returns the local cause for which the latest call has failed, if there is one. */
enum shortage caller_shortage(const struct caller *c);

#endif
