/* Calls in a session for the command line tool and holds. They are not a stable interface. */
#ifndef CHUBBY_API_TOOL_H
#define CHUBBY_API_TOOL_H

#include "chubby.h"
#include "wire/message.h"

/* Sets what all later releases, and the end of the session, report to the lock history. */
void operator_report(struct chubby *cell, struct hold_report report);
/* Does the same as chubby_disconnect(). False: the cell did not confirm that it has ended the
 * session, so that its locks may stay taken for a while. */
bool operator_disconnect(struct chubby *cell);
/* Does the same as chubby_disconnect(), but waits no longer even for a master that is busy. */
void disconnect_within(struct chubby *cell, int64_t wait_ns);

/* Returns why the session is over or could not begin, or else what this process lacks to reach the
 * cell; NULL: neither. The text stays until chubby_disconnect(). */
const char *operator_trouble(const struct chubby *cell);

/* Writes why no master can be reached at present, or an empty text if no cause is known. */
void outage_explain(struct chubby *cell, char *text, size_t size_bytes);

/* Whether the session is waiting to begin at a server that has accepted its connection. */
bool operator_awaits_server(const struct chubby *cell);

/* Does the same as chubby_lock_ephemeral_start(), but creates a persistent node. If the wait is
 * limited, the master still has until `answer_by_ns` to grant, refuse or queue the request. */
MUST_USE enum chubby_code operator_lock_start(struct chubby *cell, const char *path,
					      const char *owner, int wait_flags,
					      const struct chubby_acquire_options *options,
					      int64_t answer_by_ns, chubby_done_callback *done,
					      void *context, struct chubby_call **ret_call,
					      struct chubby_error *ret_error);

/* Returns the server to which the session last connected, or NULL; the caller frees it. */
char *operator_master_address(struct chubby *cell);

/* Names the sessions that wait for this process, the nearest first, with commas between them. */
#define WITHIN_VARIABLE "CHUBBY_WITHIN"
/* Returns that variable for a process for which this session waits; the caller frees it. */
char *operator_within(struct chubby *cell);

/* A position in a directory. */
struct dir_cursor {
	char after[WIRE_NAME_MAX_BYTES + 1]; /* the next page has names above this one */
	bool is_over;
};
/* Does the same as chubby_read_dir() for one page, and moves the cursor behind it. */
MUST_USE enum chubby_code operator_read_dir_page(struct chubby_handle *h, struct dir_cursor *at,
						 struct chubby_dir *ret_dir,
						 struct chubby_error *ret_error);

#endif
