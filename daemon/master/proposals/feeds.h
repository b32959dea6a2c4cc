/*
 * feeds: flow control for the change feeds of ZooKeeper gateways.
 *
 * A gateway receives every change below its root, on the stream that also carries its lease
 * renewals. The master therefore keeps a sliding window of unacknowledged event bytes for each
 * gateway. A push with `more` requests an acknowledgement, and later pushes do not wait for it.
 *
 * A feed with a backlog applies back-pressure: large and pipelined changes below its root wait in
 * changes.c. Two rules keep one gateway from stalling the cell. These changes always proceed at
 * FEEDS_LEAST_BYTES_PER_S, and a gateway that stops acknowledging is ignored until it resumes.
 */
#ifndef CHUBBY_MASTER_FEEDS_H
#define CHUBBY_MASTER_FEEDS_H

#include "base/time.h"

#include <stdbool.h>
#include <stddef.h>

#define FEEDS_STALLED_NS NS_PER_S
#define FEEDS_LEAST_BYTES_PER_S (1 << 20)
#define FEEDS_EVENT_BYTES 32 /* beside the path and the ACL */

struct feed {
	uint64_t root;            /* instance */
	size_t unasked_bytes;     /* sent since the last request for an acknowledgement */
	size_t asked_bytes;       /* sent before that request, and not acknowledged */
	uint32_t asked_count;     /* acknowledgements that are outstanding */
	int64_t progress_ns;      /* since when the next one is awaited */
	struct feed *prev, *next; /* prev is NULL unless the feed has a backlog */
};

/* All times are on the host's clock. */
struct feeds {
	size_t backlog_bytes;    /* this many unacknowledged bytes are a backlog */
	struct feed *backlogged; /* a list */
	int64_t ready_ns;        /* when the minimum rate allows the next change */
};

/* Returns whether the window has room for another event after `gathered_bytes`. */
bool feed_has_room(const struct feeds *all, const struct feed *f, size_t gathered_bytes);
/* Counts a push, and returns whether it must request an acknowledgement. */
bool feed_pushed(const struct feeds *all, struct feed *f, int64_t now_ns, size_t size_bytes,
		 bool is_behind);
void feed_acknowledged(struct feed *f, int64_t now_ns);
/* Updates the list after pushes or an acknowledgement. Returns true if a backlog has ended. */
bool feed_review(struct feeds *all, struct feed *f, bool is_behind);
void feed_leave(struct feeds *all, struct feed *f);

/* Returns the time until which a bulk change below that root waits. It may be in the past. */
int64_t feeds_hold_until(const struct feeds *all, uint64_t root);
/* Counts the events of a bulk change that is proposed now against the minimum rate. */
void feeds_charge(struct feeds *all, int64_t now_ns, size_t event_bytes);

#endif
