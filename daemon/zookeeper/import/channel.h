/*
 * The import's calls of the cell: a session, a handle of the root of znodes, and a guest. Each
 * function waits for its answer, and meanwhile keeps the session and the guest alive.
 */
#ifndef CHUBBY_IMPORT_CHANNEL_H
#define CHUBBY_IMPORT_CHANNEL_H

#include "gateway/cell_link.h"

/* An import that was killed keeps others out for this time. */
#define CHANNEL_LEASE_NS (10 * NS_PER_S)

struct channel;

/* Begins a session on the link, which is borrowed. A call fails after `timeout_ns`. */
struct channel *channel_new(struct cell_link *link, int64_t timeout_ns);
/* Ends the guest and the session, if the cell answers soon. */
void channel_free(struct channel *c);
/* Returns a sentence about the last failure. */
const char *channel_trouble(const struct channel *c);

/* Opens the root. NOT_FOUND: it is missing, and so is its directory if it may be made. WRONG_KIND:
 * it is a user's own node. */
MUST_USE enum error channel_open(struct channel *c, const char *root, bool may_make);
/* Returns the size of the ACL names of the open root, which its znodes inherit; otherwise 0. */
size_t channel_acl_bytes(const struct channel *c);
/* Returns a revision that the cell has reached, after any answer to channel_open(). */
uint64_t channel_revision(const struct channel *c);
/* Does what is due, for `wait_ns`. Call it often between other calls. */
void channel_serve(struct channel *c, int64_t wait_ns);

/* The views are valid until the next call of any function here. */
MUST_USE enum error channel_look(struct channel *c, const struct wire_look_item *items,
				 uint32_t count, const struct znode_view **ret_views);
/* Lists a directory that is too large for one Look. Each name is followed by a NUL. */
MUST_USE enum error channel_list(struct channel *c, struct bytes path, struct buffer *names);

/* Begins a visit, with a new guest if there is none. No earlier change is applied after it. */
MUST_USE enum error channel_visit(struct channel *c);
uint64_t channel_guest(const struct channel *c);
/* Asks whether the cell has the limits of data format 8. The root must be open. */
MUST_USE enum error channel_takes_large_nodes(struct channel *c, bool *ret_takes);

struct outcome {
	enum error refusal;
	uint32_t failed_op;
	bool is_repeated; /* an earlier copy of the change may have been applied */
};

/* Makes a change with all rights. If its outcome is lost, it is made again in a new visit. After an
 * error the outcome is unknown. SESSION_EXPIRED: the guest has ended. Only the last operation may
 * have more than ZNODE_CONTENTS_MAX_BYTES. */
MUST_USE enum error channel_change(struct channel *c, const struct znode_op *ops, uint32_t count,
				   struct outcome *ret_outcome);

#endif
