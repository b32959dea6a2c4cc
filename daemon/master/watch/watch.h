/*
 * watch: what the files about watches share. No file outside this directory includes it.
 *
 *   changes.c          the latest changes
 *   watch/events.c     what a change means to a watch; the events for one message
 *   watches.c          who watches which place; tells sessions and calls
 *   requests/watch.c   the requests; which changes an entry made
 *   sessions/lost_locks.c       tells holders that they lost their lock
 */
#ifndef CHUBBY_MASTER_WATCH_H
#define CHUBBY_MASTER_WATCH_H

#include "master/master_internal.h"

/* Room for the events of one message. A message ends between two entries if it can: then it has up
 * to MASTER_EVENTS_AT_ONCE events, and those of one more entry, which are at most three for each of
 * its operations and each watch. */
#define WATCH_BATCH_MAX WIRE_EVENTS_MAX
#define WATCH_BATCH_MAX_BYTES ((size_t)512 << 10)
_Static_assert(MASTER_EVENTS_AT_ONCE + 3 * MULTI_OPS_MAX < WATCH_BATCH_MAX,
	       "the events of one entry for one watch fit behind the others");

#define EVENT_BIT(kind) (UINT32_C(1) << (kind))
#define WATCH_LOCK_EVENTS                                                                          \
	(EVENT_BIT(WIRE_EVENT_LOCK_ACQUIRED) | EVENT_BIT(WIRE_EVENT_CONFLICTING_LOCK_REQUEST))
/* What a client is told that asks for no kind of event. */
#define WATCH_DEFAULT_EVENTS                                                                       \
	(EVENT_BIT(WIRE_EVENT_CONTENTS_MODIFIED) | EVENT_BIT(WIRE_EVENT_CHILD_ADDED) |             \
	 EVENT_BIT(WIRE_EVENT_CHILD_REMOVED) | EVENT_BIT(WIRE_EVENT_CHILD_MODIFIED) |              \
	 EVENT_BIT(WIRE_EVENT_HANDLE_INVALID) | EVENT_BIT(WIRE_EVENT_CREATED) |                    \
	 EVENT_BIT(WIRE_EVENT_DELETED))

/* A watch belongs to a handle of a session, or to a call that is held. */
struct watch {
	struct lease *lease;        /* session of the handle; */
	struct open_handle *handle; /* NULL: a call */
	struct open_call *call;
	uint64_t place;            /* path_place() of */
	struct bytes path;         /* owned */
	uint64_t instance;         /* node that it is about; 0: whichever is at the path */
	struct bytes principal;    /* owned; with `below`: who must have the right to read */
	uint32_t events;           /* EVENT_BIT()s */
	bool below;                /* all that is below the directory, not only its children */
	bool is_over;              /* its node was deleted */
	bool is_told;              /* it is in the tables */
	uint64_t told;             /* the changes before this number were told */
	struct watch *prev, *next; /* links in the list of its place */
	struct watch *same;        /* next watch of the session at this place */
	struct watch *prev_below, *next_below; /* links among the session's watches with `below` */
	UT_hash_handle hh; /* in the session's table, for the first one at the place */
};

/* ---- watch/events.c */

/* Returns whether a directory above a watched path was deleted after that revision, in a cell with
 * ACLs. Its ACL is gone with it, so the watch may not learn whether a node was at the path. */
bool watch_lost_its_directory(const struct master *m, const struct watch *w, uint64_t after);

/* The events that gather for one message. */
struct watch_batch {
	uint32_t count;
	size_t bytes;
	uint32_t unseen; /* work that makes no event, counted in events: checks of rights */
	struct wire_event events[WATCH_BATCH_MAX];
};

/* Returns whether the message should take no further entry. */
bool batch_is_enough(const struct master *m);
/* Returns whether it can take no further event. */
bool batch_is_full(const struct watch_batch *b);
/* Adds an event without a change, if the watch is for this kind. */
void batch_add(struct watch_batch *b, const struct watch *w, uint32_t kind, uint64_t revision);
/* Adds what a change means to the watch. */
void batch_add_change(struct master *m, struct watch_batch *b, struct watch *w,
		      const struct change *c);
/* Returns the events in the output's memory, and empties the batch. */
const struct wire_event *batch_take(struct master *m, struct watch_batch *b);

/* ---- watches.c */

/* Puts a watch into the tables, and begins to tell it what changes from now on. */
void watch_begin(struct master *m, struct watch *w);
/* Frees it; it may be in the tables, or not yet. */
void watch_free(struct master *m, struct watch *w);
/* Makes `number` the latest change at the place, and returns the one before; 0: none. */
uint64_t watched_place_link(struct master *m, uint64_t place, uint64_t number);
/* Queues those who watch the place; `number` is the change. */
void watched_place_changed(struct master *m, uint64_t place, uint64_t number);
/* Gathers the events that one watch was not told, and returns up to which revision all are in the
 * batch. Stops between two entries when there are enough. */
uint64_t watch_gather(struct master *m, struct watch *w, bool *ret_more);
/* The watch of a handle has begun with changes that are still to be told. */
void watch_is_behind(struct master *m, const struct watch *w);
/* Makes the master note changes of locks, from now on or still. */
void watch_locks_wanted(struct master *m);
void watch_answer(struct master *m, struct call_id call, uint64_t revision, bool more);
/* The client says that the pushes have arrived. */
void watches_go_on(struct master *m, struct lease *l);

#endif
