/*
 * The operator's calls: an internal part of libchubby for the command line tool. It is not
 * installed, and not a stable interface.
 *
 * Calls with a `struct chubby_operator` need no session: each one finds a replica that answers.
 * `arena` holds what the reply points to. A call blocks at most `timeout_ns`.
 */
#ifndef CHUBBY_OPERATOR_H
#define CHUBBY_OPERATOR_H

#include "chubby.h"
#include "wire/message.h"

/* Does the same as chubby_disconnect(). False: the cell did not confirm that it has ended the
 * session, so that its locks may stay taken for a while. */
CHUBBY_API bool operator_disconnect(struct chubby *cell);

/* Names the sessions that wait for this process, the nearest first, with commas between them. */
#define WITHIN_VARIABLE "CHUBBY_WITHIN"
/* Returns that variable for a process for which this session waits; the caller frees it. */
CHUBBY_API char *operator_within(struct chubby *cell);

/* A place in a directory. */
struct dir_cursor {
	char after[WIRE_NAME_MAX_BYTES + 1]; /* the next page has names above this one */
	bool is_over;
};
/* Does the same as chubby_read_dir() for one page, and moves the cursor behind it. */
MUST_USE CHUBBY_API enum chubby_code operator_read_dir_page(struct chubby_handle *h,
							    struct dir_cursor *at,
							    struct chubby_dir *ret_dir,
							    struct chubby_error *ret_error);

struct chubby_operator; /* opaque */

/* Opens the operator's calls. `servers` and `cell` are as in struct chubby_options. */
MUST_USE CHUBBY_API enum error operator_open(const char *servers, const char *cell,
					     struct chubby_operator **ret_operator,
					     struct chubby_error *ret_error);
CHUBBY_API void operator_close(struct chubby_operator *o);

/* Sends `r` to the master (or, with `any_replica`, to whichever answers first), following
 * NOT_MASTER answers until the deadline; UNAVAILABLE says which servers did not answer. The request
 * is sent again if an answer is late, so a second copy of it must do no harm. */
MUST_USE CHUBBY_API enum error operator_call(struct chubby_operator *o, const struct request *r,
					     bool any_replica, int64_t timeout_ns,
					     struct arena *arena, struct reply *ret_reply,
					     struct chubby_error *ret_error);
/* Returns whether the last operator_call() sent its request more than once. Then an attempt may
 * have taken effect of which the answer says nothing. */
CHUBBY_API bool operator_call_was_repeated(const struct chubby_operator *o);
/* Sends `r` to one server, by its position in the list. UNAVAILABLE comes with a sentence about
 * the server. */
MUST_USE CHUBBY_API enum error operator_call_server(struct chubby_operator *o, uint32_t server,
						    const struct request *r, int64_t timeout_ns,
						    struct arena *arena, struct reply *ret_reply,
						    struct chubby_error *ret_error);
/* Whether the error says that the server was not asked, since this process has no descriptor
 * left. */
CHUBBY_API bool operator_lacks_descriptors(const struct chubby_error *e);
CHUBBY_API uint32_t operator_server_count(const struct chubby_operator *o);
CHUBBY_API const char *operator_server_address(const struct chubby_operator *o, uint32_t server);

#endif
