/* watch: notifies clients of changes. watches.c explains how; changes.h has the latest changes. */
#ifndef CHUBBY_MASTER_WATCH_H
#define CHUBBY_MASTER_WATCH_H

#include "master/proposals/feeds.h"
#include "master/calls/calls.h"
#include "master/watch/changes.h"

/* Room for the events of one message. A message ends between two entries if it can: then it has up
 * to MASTER_EVENTS_AT_ONCE events, and those of one more entry, which are at most three for each of
 * its operations and each watch. An entry about znodes may need several messages. */
#define WATCH_BATCH_MAX WIRE_EVENTS_MAX
#define WATCH_BATCH_MAX_BYTES ((size_t)512 << 10)
_Static_assert(MASTER_EVENTS_AT_ONCE + 3 * MULTI_OPS_MAX < WATCH_BATCH_MAX,
	       "the events of one entry for one watch fit behind the others");

#define EVENT_BIT(kind) (UINT32_C(1) << (kind))
#define WATCH_LOCK_EVENTS                                                                          \
	(EVENT_BIT(WIRE_EVENT_LOCK_ACQUIRED) | EVENT_BIT(WIRE_EVENT_CONFLICTING_LOCK_REQUEST))
/* What a client gets that asks for no kind of event. */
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
	uint64_t hash;             /* path_hash() of */
	struct bytes path;         /* owned */
	uint64_t instance;         /* node that it is about; 0: whichever is at the path */
	struct bytes principal;    /* owned; with `below`: who must have the right to read */
	uint32_t events;           /* EVENT_BIT()s */
	bool below;                /* all that is below the directory, not only its children */
	bool is_over;              /* its node was deleted */
	bool is_active;            /* it is in the tables */
	uint64_t cursor;           /* the changes before this number were delivered */
	struct feed *feed;         /* owned; NULL unless this is the feed of a gateway */
	struct watch *prev, *next; /* links in the list of its path */
	struct watch *same;        /* next watch of the session at this path */
	struct watch *prev_below, *next_below; /* links among the session's watches with `below` */
	UT_hash_handle hh; /* in the session's table, for the first one at the path */
};

/* A path that clients watch. */
struct watched_path {
	uint64_t hash;         /* key */
	struct watch *watches; /* a list */
	uint32_t watch_count;
	uint64_t last;      /* number of the latest change of the node or a child; 0: none */
	bool queued;        /* something has changed there */
	bool again;         /* and has changed since the first of them were notified */
	struct watch *next; /* while it is queued: the watch that is notified next */
	struct watched_path *previous_queued, *next_queued;
	UT_hash_handle hh;
};

struct watches {
	struct watched_path *paths;              /* owned; by hash */
	struct watched_path *round, *next_round; /* queues */
	uint64_t all_delivered, round_began;     /* numbers of changes */
	int64_t notify_from_ns;                  /* on the session clock */
	uint32_t notified_now;                   /* since the last tick */
	/* Work for events that had to leave before other messages, in the last few entries. */
	uint32_t urgent_work, urgent_entries;
	uint32_t below_count, lock_watches; /* of all watches */
	/* The watches with `below`, by the size of their path modulo the length of this array. */
	uint32_t below_of_size[CELL_PATH_MAX_BYTES];
	struct watch_batch *batch;     /* owned; empty between two messages */
	int64_t locks_wanted_until_ns; /* so long changes of locks are noted; session clock */
};

/* The events that gather for one message. */
struct watch_batch {
	uint32_t count;
	size_t bytes;
	uint32_t unseen; /* work that makes no event, counted in events: checks of rights */
	struct wire_event events[WATCH_BATCH_MAX];
};

/* ---- events.c: what a change means to a watch; the events for one message */
/* Notes what an entry has changed. Called on every replica. */
void watches_applied(struct master *m, const struct entry *e, const struct outcome *o);
/* Returns whether a directory above a watched path was deleted after that revision, in a cell with
 * ACLs. Its ACL is gone with it, so the watch may not learn whether a node was at the path. */
bool watch_lost_its_directory(const struct master *m, const struct watch *w, uint64_t after);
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

/* ---- watches.c: who watches which path; notifies sessions and calls */
void watches_init(struct master *m);
/* Delivers to the session all that it watches, so that no answer overtakes an event. */
void watches_before_answer(struct master *m, struct lease *l);
/* Delivers what is not much work, and returns whether that was all. So the session loses no events
 * for the sake of an answer. */
bool watches_catch_up(struct master *m, struct lease *l);
/* Delivers all to a session that may not exist, before a message that the log has caused. */
void watches_before_push(struct master *m, struct session_id session);
/* Returns up to which revision the session is notified; 0: not known, or it watches nothing. */
uint64_t watches_delivered_until(const struct master *m, const struct lease *l);
/* Notifies the next batch of those who watch what has changed. */
void watches_notify_some(struct master *m);
/* Notifies a few of them, when an entry is applied. */
void watches_notify_first(struct master *m);
bool watches_are_idle(const struct watches *all);
/* Returns when watches_notify_some() must be called, on the session clock. */
int64_t watches_next(const struct watches *all);
/* The session gets its pushes on another stream from now on, or nowhere. */
void watches_leave_stream(struct master *m, struct lease *l, bool for_another);
void watch_timeout(struct master *m, struct open_call *c);
void watches_stop(struct master *m);
/* Ends the watch of a handle, if it has one. */
void watch_end(struct master *m, struct open_handle *h);
/* Puts a watch into the tables, and begins to deliver what changes from now on. */
void watch_begin(struct master *m, struct watch *w);
/* Frees it; it may be in the tables, or not yet. */
void watch_free(struct master *m, struct watch *w);
/* Makes `number` the latest change at the path, and returns the one before; 0: none. */
uint64_t watched_path_link(struct master *m, uint64_t hash, uint64_t number);
/* Queues those who watch the path; `number` is the change. */
void watched_path_changed(struct master *m, uint64_t hash, uint64_t number);
/* Gathers the events that one watch has not got, and returns up to which revision all are in the
 * batch. Stops between two entries when there are enough. Only the watch of a handle can stop
 * within an entry that is too long for a message; a call gets EVENT_LOST then. */
uint64_t watch_gather(struct master *m, struct watch *w, bool *ret_more);
/* The watch of a handle has begun with changes that are still to be delivered. */
void watch_is_behind(struct master *m, const struct watch *w);
/* Makes the master note changes of locks, from now on or still. */
void watch_locks_wanted(struct master *m);
void watch_answer(struct master *m, struct call_id call, uint64_t revision, bool more);
/* The client says that the pushes have arrived. */
void watches_go_on(struct master *m, struct lease *l);

#endif
