/*
 * admin: the operator's calls, for the command line tool and the daemon. They are a static library
 * of their own, which is not installed and not a stable interface. Nothing in this folder is part
 * of libchubby.so. Its subfolders have the other code that only those two programs share:
 *
 *   deadlocks/   cycles in the graph of lock waits (pure)
 *   pki/         creation of certificates
 *   replicas/    the plan of a new cell, and the health of a quorum (pure)
 *
 * Calls with a `struct chubby_operator` need no session: each one finds a replica that answers.
 * `arena` holds what the reply points to. A call frees the previous contents of that arena, so an
 * earlier reply in it becomes invalid. A call blocks at most `timeout_ns`.
 */
#ifndef CHUBBY_OPERATOR_H
#define CHUBBY_OPERATOR_H

#include "chubby.h"
#include "wire/trials.h"

struct chubby_operator; /* opaque */

/* Opens the operator's calls. `servers` and `cell` are as in struct chubby_options. */
MUST_USE enum error operator_open(const char *servers, const char *cell,
				  struct chubby_operator **ret_operator,
				  struct chubby_error *ret_error);
void operator_close(struct chubby_operator *o);

/* Sends `r` to the master (or, with `any_replica`, to whichever answers first), following
 * NOT_MASTER answers until the deadline; UNAVAILABLE says which servers did not answer. The request
 * is sent again if an answer is late, so a second copy of it must do no harm. A refusal sets only
 * the stamp in the reply. */
MUST_USE enum error operator_call(struct chubby_operator *o, const struct request *r,
				  bool any_replica, int64_t timeout_ns, struct arena *arena,
				  struct reply *ret_reply, struct chubby_error *ret_error);
/* Returns whether the last operator_call() sent its request more than once. Then an attempt may
 * have taken effect of which the answer says nothing. */
bool operator_call_was_repeated(const struct chubby_operator *o);
/* Returns the time at which the last attempt of the last operator_call() began. */
int64_t operator_call_sent_ns(const struct chubby_operator *o);
/* Asks any replica for the master, to which the next operator_call() then goes first. */
MUST_USE enum error operator_find_master(struct chubby_operator *o, int64_t timeout_ns,
					 struct chubby_error *ret_error);
/* Sends `r` to one server, by its position in the list. UNAVAILABLE comes with a message about
 * the server. */
MUST_USE enum error operator_call_server(struct chubby_operator *o, uint32_t server,
					 const struct request *r, int64_t timeout_ns,
					 struct arena *arena, struct reply *ret_reply,
					 struct chubby_error *ret_error);
/* Returns the local cause for which the latest call to this server has failed, if there is one.
 * Such a call returns UNAVAILABLE, with the cause as its message. */
enum shortage operator_shortage(struct chubby_operator *o, uint32_t server);
/* Returns whether the last operator_call_server() for this server returned UNAVAILABLE because the
 * server's certificate was rejected. */
bool operator_certificate_failed(const struct chubby_operator *o, uint32_t server);
uint32_t operator_server_count(const struct chubby_operator *o);
const char *operator_server_address(const struct chubby_operator *o, uint32_t server);

#endif
