/* An index of the waiters for semaphores and queues by their sessions. */
#ifndef CHUBBY_MASTER_LINES_BY_SESSION_H
#define CHUBBY_MASTER_LINES_BY_SESSION_H

#include "master/lines/lines.h"

struct line_view {
	struct bytes path;
	enum line_kind kind;
	uint32_t waiter_count;
};

/* Both ignore a client that only tries, and does not wait. */
void line_index_add(struct lines *all, struct line_waiter *w);
void line_index_remove(struct lines *all, struct line_waiter *w);
/* Returns the session's first waiter after (id, call), or NULL. */
struct line_waiter *line_waiter_after(struct lines *all, struct session_id session, uint64_t id,
				      struct call_id call);
struct line_waiter *line_waiter_first(struct lines *all, struct session_id session);
/* Returns the next waiter of the same session, or NULL. */
struct line_waiter *line_waiter_next(struct line_waiter *w);
struct line_view line_view_of(const struct line_waiter *w);

#endif
