/*
 * Declarations that the files of master/ share. No file outside this directory includes it.
 *
 *   master.c          life, timers
 *   requests.c        the way of a request: common checks, dispatch, the answer
 *   order.h           the order of a session's changes
 *   methods.c         what each method needs: one table
 *   access.c          what the ACL files of the cell say
 *   acl_index.c       these files as hash tables
 *   rights.c          whether a request is allowed
 *   audit.c           audit records: which client did what
 *   quota.c           limits for each client
 *   sessions.c        creating a session, KeepAlive, ending it
 *   nodes.c           open, close, contents, listings
 *   locks.c           acquire, wait, cancel, release
 *   contenders.c      who holds a lock, and who waits for it
 *   sequencers.c      whether the grant of a sequencer is still held
 *   multi.c           several operations in one entry
 *   admin.c           requests of operators
 *   revoke.c          RevokeLock
 *   find.c            FindMaster
 *   output.c          replies, pushes and proposals that gather during a call
 *   batches.c         how much work an entry may do, and a slot
 *   pending.c         open calls: pending on a proposal, or held for an event
 *   streams.c         which calls and which sessions a stream carries
 *   leases.c          sessions' leases, the session clock, expiry
 *   sessions/marks.c     remaining lease time of silent sessions, in the log
 *   handles.c         handle tokens and the table of open ones
 *   locks/waits.c      the longest wait of an acquire
 *   locks/delays.c     lock-delays after failed sessions
 *   reachability.c    whether clients reach the master
 *   slow.c            changes that took long
 *   watch.h           clients that are told of changes: a list of its own files
 *   cache.h           copies that clients keep: likewise
 *   failover.c        beginning and end of a mastership, entries applied
 *   takeover.c        older sessions and locks, which a new master visits in portions
 *   invariants.c      what holds after every call
 */
#ifndef CHUBBY_MASTER_INTERNAL_H
#define CHUBBY_MASTER_INTERNAL_H

#include <string.h>

#include "base/check.h"
#include "master/access/access.h"
#include "master/cache/cache.h"
#include "master/watch/changes.h"
#include "master/master.h"
#include "master/methods.h"
#include "master/calls/order.h"
#include "base/timers.h"

#include "base/table.h"
#include <utlist.h>

#define OUTPUT_ARENA_MAX_BYTES ((size_t)64 << 20)
#define RETRY_AFTER_NS (100 * NS_PER_MS)

enum timer_kind {
	TIMER_KEEPALIVE_ANSWER, /* owner: struct lease */
	TIMER_HELD,             /* owner: struct open_call: Wait, on the session clock */
	TIMER_WATCH,            /* owner: struct open_call: Watch, likewise */
	TIMER_RETRY,            /* owner: struct master: refused proposals that come again */
	TIMER_MARK,             /* owner: struct master */
};

enum quota_kind {
	QUOTA_SESSIONS,
	QUOTA_HANDLES,
	QUOTA_HELD,
	QUOTA_PENDING,
	QUOTA_LOST,
	QUOTA_KINDS
};

/* Counts the sessions, handles and calls of one client. */
struct quota {
	uint32_t used[QUOTA_KINDS];
	bool is_local_anonymous; /* clients of this machine without a name, which count as one */
	/* Time up to which its new sessions are paid for, as in a token bucket; on the host's
	 * clock. */
	int64_t paid_ns;
	UT_hash_handle hh;
	uint32_t name_size;
	uint8_t name[]; /* key */
};

struct open_handle {
	uint64_t number; /* key */
	uint64_t instance;
	uint32_t uses;
	uint32_t denied; /* part of `uses` that was found denied when the handle was rebuilt */
	uint32_t event_mask;
	struct watch *watch; /* NULL: its client is not told of changes */
	bool rebuilt;        /* from a token of an older epoch */
	bool closed;
	struct open_handle *next_oldest; /* next one to be dropped from its queue */
	UT_hash_handle hh;
};

/* A lock that a multi acquires, in the order of its operations. All zero: not known any more. */
struct multi_acquire {
	uint64_t instance;
	struct handle_id handle;
};

/*
 * What an open call waits for. Each state has its own place, from which the call is answered:
 *
 *   NEW ──► PENDING ──┬──► over      waits for its proposal, in the log: m->pending
 *    ├────► HELD ─────┤              waits for an event of its session: the session's lease
 *    ├────► WATCHING ─┤              waits for a change: m->watched
 *    │                └──► DUE       one of many calls whose outcome is known: m->due
 *    └────► SEEKING ─────► over      waits for a master: m->finding
 */
enum call_state {
	CALL_NEW,
	CALL_PENDING,
	CALL_HELD,
	CALL_WATCHING,
	CALL_DUE,
	CALL_SEEKING,
	CALL_STATE_END,
};

/* A call that is not answered yet. Owned by the table in struct master. */
struct open_call {
	enum call_state state; /* set by call_move() only */
	struct call_id call;   /* 0: its client is gone */
	struct stream_id stream;
	enum message_kind kind;
	const struct method *method;
	struct session_id session;
	struct handle_id handle;
	uint64_t instance;
	uint32_t uses;
	uint32_t event_mask;
	enum wire_node_kind node_kind; /* OPEN that may make the node: the kind that it asked for */
	/* Likewise; the next two fields are of the contents that it brought. */
	bool ephemeral;
	uint32_t size_bytes;
	uint64_t checksum;
	enum lock_mode mode; /* ACQUIRE */
	uint64_t ticket;
	enum error outcome;     /* DUE: NOT_MASTER, or how its wait has ended */
	uint64_t origin_number; /* PENDING: number of its proposal */
	bool is_numbered;       /* PENDING: it counts in the order of its session */
	bool may_repeat;        /* PENDING: see order_may_repeat() */
	int64_t received_ns;
	int64_t waited_ns; /* PENDING: for readers, before its entry was proposed */
	struct epoch lost; /* FIND_MASTER: epoch of the master that its client lost; 0: none */
	struct bytes principal,
		from; /* of a call that came before this master serves; owned, in one block */
	struct wire_held *held; /* of such a KeepAlive: the locks that it names; owned */
	uint32_t held_count;
	uint32_t acquire_count;
	struct multi_acquire *acquired; /* MULTI: the locks that it acquires; owned */
	struct watch *watch;            /* WATCHING; owned */
	struct revoking *revoking;      /* REVOKE_LOCK; owned */
	struct subject *subject;        /* for the audit; owned; NULL: no audit */
	struct quota *quota;            /* client that it counts for; NULL: none */
	enum quota_kind quota_kind;
	struct timer timer;
	/* Links in the list of calls with its ticket, or that may get the session a lock, or that
	 * wait for a master. */
	struct open_call *prev_held, *next_held;
	/* True: the call is in the list of those that may get the session a lock. */
	bool may_get_lock;
	/* Links in the list of its stream's calls, while there is one. */
	struct open_call *prev, *next;
	UT_hash_handle by_call;
	UT_hash_handle by_origin; /* by the ticket, for the first call that waits with it */
};

/* The part of a session that is not in the log. */
struct lease {
	uint64_t session;    /* key */
	int64_t lease_ns;    /* lease that the session was created with */
	int64_t granted_ns;  /* time from the last extension to the deadline */
	int64_t deadline_ns; /* this and the times below: session clock */
	/* The session does not end before this either, so that clients that queue for a new master
	 * are not late. No client is told: the next master may find fewer sessions, and give
	 * less. */
	int64_t return_until_ns;
	/* When the last message arrived, or the last KeepAlive ceased to be held. */
	int64_t heard_ns;
	int64_t called_ns;    /* when the last message but a KeepAlive arrived */
	bool expiry_proposed; /* or another end that the master decided on */
	uint32_t end_cost;    /* what it counts for in m->ending */
	bool ends_idle;       /* the proposed end is that of an idle session */
	/* Not 0: the session has ended, and the cell still removes what it had. */
	enum session_end_reason end_reason;
	struct open_call *ending_call; /* pending until that is done */
	bool got_all_pushes;           /* heard from this master, and got all pushes since */
	bool created_here; /* created in this mastership, which thus knows all its handles */
	bool keeps_nodes;  /* it may have made ephemeral nodes without a handle, by a multi */
	bool marked;       /* a mark may be in the log: see sessions/marks.c */
	bool unmark_proposed;
	/* Quota of its client; NULL: the client has not come to this master yet. */
	struct quota *quota;
	bool silent; /* no KeepAlive is held: it is in the list of silent sessions */
	struct lease *prev, *next;
	struct stream_id stream;
	struct lease *prev_bound, *next_bound; /* links in the list of the stream's sessions */
	struct timer expiry;
	struct timer answer;
	struct open_call *keepalive; /* held */
	struct open_call *waits;     /* held; the first call of each ticket, which heads a list */
	struct open_call *acquiring; /* pending calls that may get it a lock; a list */
	struct open_handle *handles; /* hash, owned */
	uint32_t open_handles;
	/* Watches of its handles, by place; and those of whole directories. */
	struct watch *watches, *watches_below;
	uint32_t watch_count;
	uint64_t told;        /* number of the first change that it was not told, */
	bool is_behind;       /* if it is behind the others; see watches.c */
	uint32_t events_sent; /* since it last said that they arrive */
	struct lost_lock
		*lost; /* owned; locks that it lost, and was not told of: sessions/lost_locks.c */
	struct cache_reader cache;
	struct order order;
	/* Handles that are dropped when there are too many, the oldest first: closed ones of this
	 * epoch, and rebuilt ones. */
	struct handle_queue {
		struct open_handle *head, *tail;
		uint32_t count;
	} closed, rebuilt;
	UT_hash_handle hh;
};

struct hold_name {
	uint64_t session, handle;
	uint64_t grant; /* its revision */
};

struct lost_lock {
	struct hold_name hold; /* key */
	const char *reason;    /* a constant; for a revocation that is not known any more */
	UT_hash_handle hh;
};

/* A stream that a session left for another one. */
struct stream_left {
	uint64_t session; /* key in stream->left */
	struct stream *stream;
	struct stream_left *previous, *next; /* of the same session */
	UT_hash_handle hh;
};

struct session_left {
	uint64_t session;        /* key in master->left */
	struct stream_left *all; /* a list; owned */
	UT_hash_handle hh;
};

/* A stream. It exists while one of its calls is open, a session is bound to it, or a session left
 * it for another stream. */
struct stream {
	uint64_t id;              /* key */
	struct lease *leases;     /* sessions that get their pushes there; a list */
	struct stream_left *left; /* by session */
	struct open_call *calls;  /* a list */
	bool is_closed;           /* it is in master->closed_streams */
	struct stream *prev_closed, *next_closed;
	int64_t used_ns; /* last call without a session; session clock */
	UT_hash_handle hh;
};

/* A wait in a lock's queue that has a time limit. */
struct lock_wait {
	struct {
		uint64_t instance, ticket;
	} key;
	struct session_id session;
	struct handle_id handle;
	struct timer timer; /* on the host's clock */
	UT_hash_handle hh;
};

struct lock_delay {
	int64_t due_ns, delay_ns;
	uint64_t instance;
	struct revision began;
};

/* Number of times that are remembered at which delays began: enough for the longest delay. */
#define LOCK_BEGINNINGS_MAX 8192u

struct lock_delays {
	struct lock_delay *heap; /* owned; the delay that is over next comes first */
	uint32_t count, capacity;
	/* Owned; delays that are over, while no client asks for the lock. */
	struct lock_delay *background;
	uint32_t background_count, background_capacity;
	int64_t background_ns; /* when some of them may be ended */
	uint32_t ending;       /* ends that the log has not decided yet */
	struct lock_beginning {
		struct revision revision;
		int64_t at_ns;
	} * beginnings; /* owned ring; NULL: there was none */
	uint64_t beginning_count;
};

/* Progress of a new master with older sessions and locks: see takeover.c. */
struct takeover {
	enum takeover_phase { TAKEOVER_OVER, TAKEOVER_SESSIONS, TAKEOVER_LOCKS } phase;
	int64_t began_ns; /* on the session clock */
	/* Revision of the cell then; the master has seen itself what is newer. */
	struct revision revision;
	struct session_id session;
	uint64_t lock;
	int64_t return_extra_ns; /* time by which leases last longer, since many clients return */
};

/* A place in the tree that clients watch. */
struct watched_place {
	uint64_t place;        /* key */
	struct watch *watches; /* a list */
	uint32_t watch_count;
	uint64_t last;      /* number of the latest change of the node or a child; 0: none */
	bool queued;        /* something has changed there */
	bool again;         /* and has changed since the first of them were told */
	struct watch *next; /* while it is queued: the watch that is told next */
	struct watched_place *previous_queued, *next_queued;
	UT_hash_handle hh;
};

/* Whether clients reach this replica: see reachability.c. All times are on the host's clock; 0:
 * never. */
struct reachability {
	int64_t heard_ns;           /* as the master: when any session was heard */
	int64_t searched_ns;        /* as another replica: when a client asked for the master */
	int64_t began_ns, ended_ns; /* beginning and end of the mastership */
	int64_t tested_ns;          /* when the master last tested its clients */
	/* When it asked them, if no answer has come yet; 0: none is expected. */
	int64_t asked_ns;
};

struct master {
	struct master_config config; /* texts owned */
	const struct cell *cell;
	bool serving;
	struct epoch epoch;
	struct replica_id leader;
	int64_t leader_heard_ns; /* when this replica last heard from it; on the host's clock */

	/* The session clock: see leases.c. */
	int64_t session_now_ns;
	int64_t last_now_ns;

	struct timers timers; /* on the session clock */
	/* FindMaster calls that wait for a master; on the host's clock. */
	struct timers find_timers;
	uint64_t next_origin;
	uint32_t call_count;
	uint32_t find_count;
	uint32_t early_locks;      /* that the KeepAlives among these calls name */
	struct open_call *calls;   /* by call id; owned unless the client is gone */
	struct open_call *pending; /* by number of the proposal; owned */
	struct open_call *finding; /* calls that wait for a master, oldest first */
	bool waiting_left;         /* more of them can be answered in the next tick */
	struct lease *leases;
	struct lease *silent; /* silent sessions: the same objects, a list */
	struct stream *streams;
	struct stream *closed_streams; /* those that still have sessions; a list */
	struct session_left *left;     /* owned; by session */
	struct timers expiries;        /* ends of sessions; on the session clock */
	/* Cost of the session ends that the log has not decided yet, when the first of them was
	 * proposed, and the time before which no others are. */
	uint32_t ending;
	int64_t ending_ns;
	int64_t rest_until_ns;
	struct lease *former;  /* owned; of former masterships, to be freed */
	struct open_call *due; /* calls to be answered, some in each tick; a list */
	struct takeover takeover;
	struct reachability reachability;
	/* Waits with a time limit; every replica counts them, not only the master. */
	struct lock_wait *waits;
	struct timers wait_timers;
	struct lock_delays delays;
	struct master_cache cache;
	/* Watches: see watches.c. Every replica notes the changes. */
	struct changes changes;
	struct watched_place *watched;                /* owned; by place */
	struct watched_place *telling, *telling_next; /* queues: this round, and the next */
	uint64_t all_told, round_began;               /* numbers of changes */
	int64_t tell_from_ns;                         /* on the session clock */
	uint32_t told_now;                            /* since the last tick */
	/* Work for events that had to leave before other messages, in the last few entries. */
	uint32_t urgent_work, urgent_entries;
	uint32_t watching_count;            /* calls that wait for a change */
	uint32_t below_count, lock_watches; /* of all watches */
	struct watch_batch *batch;          /* owned; empty between two messages */
	int64_t locks_wanted_until_ns;      /* so long changes of locks are noted; session clock */
	struct revocation *revocations;     /* owned; the latest ones: sessions/lost_locks.c */
	bool reap_left; /* ephemeral nodes above `reap_after` must be checked, and deleted */
	uint64_t reap_after;
	uint32_t reaped;  /* deletions since the last tick */
	uint32_t reaping; /* deletions that the log has not decided yet */
	/* Of entries that the log has not decided yet: the steps of those with large batches, and
	 * the number of continuations. */
	struct {
		uint32_t steps_under_way, continuing;
	} batches;
	/* Refused proposals that come again, and how many of them are releases. */
	uint32_t retry_count, delayed_releases;
	struct entry *retries; /* owned */
	struct timer retry;
	struct timer mark;
	uint32_t silent_count, marks_left; /* silent sessions; those that this round has not seen */
	int64_t marks_round_ns;            /* when that round began */
	bool raise_proposed;
	uint64_t history_batch; /* origin number of the latest entry of history_expire() */
	const struct inbound *current_request; /* request that is handled now; NULL: none */
	/* Caller of the request that the log has decided, and that is answered now; likewise. */
	const struct subject *current_subject;
	uint64_t audit_records_lost;
	int64_t slow_ns; /* 0: slow changes are not noted */
	struct master_slow slow;
	struct acl_index *acls; /* owned */
	uint32_t lost_count;    /* lost locks that are still to be told, of all sessions */
	struct quota *quotas;   /* by name, owned */
	uint32_t quota_sweep;   /* size of `quotas` from which idle ones are removed */
	uint64_t limited[QUOTA_KINDS + 1]; /* refusals; the last one counts those of new sessions */

	struct {
		uint32_t reply_count, reply_capacity;
		struct master_reply *replies;
		uint32_t push_count, push_capacity;
		struct master_push *pushes;
		uint32_t proposal_count, proposal_capacity;
		struct entry *proposals;
		uint32_t audit_record_count, audit_record_capacity;
		struct master_audit_record *audit_records;
		struct arena arena;
		struct master_output view;
	} out;
};

/* A request while it passes the checks. */
struct inbound {
	struct call_id call;
	struct stream_id stream;
	const struct request *r;
	const struct method *method;
	const struct moment *at;
	int64_t received_ns;
	struct grant_guard guard;   /* grant of its sequencer, if it has one */
	struct lease *lease;        /* lease of its session */
	struct open_handle *handle; /* handle of its token */
	const struct node *node;    /* node of that handle */
	struct bytes path;          /* path in the cell that it is about; for the audit */
};

/* ---- reachability.c */
void reachability_begin(struct master *m, const struct moment *at);
void reachability_end(struct master *m, const struct moment *at);
void reachability_client_heard(struct master *m, const struct moment *at);
void reachability_client_searches(struct master *m, const struct moment *at);

/* ---- slow.c */
/* Notes a change that took long. Call it before the change is answered. */
void slow_check(struct master *m, const struct moment *at, const struct open_call *c);

/* ---- output.c */
void reply_with(struct master *m, struct call_id call, bool needs_lease, const struct reply *r);
void reply_error(struct master *m, struct call_id call, enum message_kind kind, enum error error,
		 const char *message);
void push_to(struct master *m, struct stream_id stream, const struct reply *r);
/* Fills in origin and wall time, queues the entry, and returns its number. A change may have to
 * wait for readers first. */
uint64_t propose(struct master *m, const struct moment *at, struct entry *e);
/* Does the same behind the entries of the session that wait; `session` may be NULL. */
uint64_t propose_in_order(struct master *m, const struct moment *at, struct entry *e,
			  struct lease *session);
/* Queues an entry that need not wait any more. Others than the cache call propose(). */
void output_proposal(struct master *m, const struct entry *e, uint32_t access_steps);
void *output_alloc(struct master *m, size_t size);
/* Returns whether half of the output's memory is used. Then replies that can be asked for again are
 * left out. */
bool output_is_full(const struct master *m);
struct bytes output_copy(struct master *m, struct bytes b);
const char *output_text(struct master *m, const char *text);
/* Returns the id of the cell as the protocol has it. */
struct bytes output_cell_id(struct master *m);
struct bytes output_path(struct master *m, struct bytes inner);
enum wire_lock_mode wire_mode(enum lock_mode mode);
struct wire_stat stat_of(const struct node *n);
struct wire_grant grant_of(struct master *m, uint64_t instance, enum lock_mode mode,
			   struct grant grant, struct revision token, uint64_t generation);
void output_release(struct master *m);

/* ---- batches.c */
/* Sets the batch and the weight of an entry that goes to the log now; see rights_steps(). */
void batch_assign(struct master *m, struct entry *e, uint32_t access_steps);
/* Takes an entry of this mastership that was applied, or refused by the log. */
void batch_decided(struct master *m, const struct entry *e);

/* ---- pending.c */
/* Registers a call that waits for its proposal. */
struct open_call *call_pend(struct master *m, const struct inbound *in, uint64_t origin_number);
/* Lets it wait for another proposal instead. */
void call_pend_again(struct master *m, struct open_call *c, uint64_t origin_number);
/* Registers a call that is HELD or SEEKING; the caller puts it into its list. */
struct open_call *call_hold(struct master *m, const struct inbound *in, enum call_state state);
struct open_call *call_pending(struct master *m, uint64_t origin_number);
/* Puts the call into the list of those that may get the session a lock. */
void call_may_get_lock(struct lease *l, struct open_call *c);
/* Removes and frees a call that was answered. */
void call_done(struct master *m, struct open_call *c);
/* Make calls due: those of a mastership that is over, or the Wait calls of one ticket, of which
 * `first` is the first. */
void calls_refuse_begin(struct master *m);
void waits_answer_later(struct master *m, struct lease *l, struct open_call *first,
			enum error outcome);
/* Returns whether the call is in m->due. A Wait there may still have the state HELD. */
bool call_is_due(struct master *m, const struct open_call *c);
/* Answers a batch of the calls that are due. */
void calls_answer_due(struct master *m);
void retry_now(struct master *m, const struct moment *at);
void retries_clear(struct master *m);
extern const char release_first[]; /* tells the client why an acquire is refused */
/* Returns whether a release by that handle waits for room in the log. If the session got a lock by
 * the same handle meanwhile, the release would end that too. */
bool release_is_delayed(const struct master *m, uint64_t session, uint64_t instance,
			struct handle_id handle);

/* ---- streams.c */
struct stream *stream_find(const struct master *m, struct stream_id id);
struct stream *stream_ensure(struct master *m, struct stream_id id);
void stream_drop_unused(struct master *m, struct stream *s);
void stream_add_call(struct master *m, struct open_call *c);
void stream_remove_call(struct master *m, struct open_call *c);
/* Notes a call by that stream that names no session: the session that is bound to the stream is in
 * use. */
void stream_used(struct master *m, struct stream_id stream);
/* Returns when something but a KeepAlive arrived last, from the session or beside it on its
 * stream. */
int64_t lease_called_ns(const struct master *m, const struct lease *l);
/* Sends pushes for the session to this stream from now on; 0: to none. */
void lease_bind_stream(struct master *m, struct lease *l, struct stream_id stream);
/* Frees the streams of a master that is freed: only those are left that sessions have left. */
void streams_clear(struct master *m);
/* Returns whether the session has had another stream since this one. What comes by this one is
 * late. */
bool stream_is_left(struct master *m, struct stream_id stream, struct session_id session);
void closed_streams_continue(struct master *m);
void streams_session_ended(struct master *m, struct session_id session);

/* ---- leases.c */
/* Return what the session clock shows at that moment, and set it to that. */
int64_t session_clock_at(const struct master *m, const struct moment *at);
void session_clock_advance(struct master *m, const struct moment *at);
/* Returns the lease of a session, or NULL. Makes it now if the session is older than this
 * mastership, and the takeover has not come to it yet. */
struct lease *lease_find(struct master *m, struct session_id id);
/* Makes the lease of a session that is older than this mastership. Only for lease_find(). */
struct lease *lease_inherit(struct master *m, const struct session *s);
/* Makes the lease of a session that was created just now. */
struct lease *lease_add(struct master *m, const struct moment *at, const struct session *s);
/* Returns the time over which the clients should spread their return, if this master fails. */
int64_t return_within_ns(const struct master *m);
/* Returns when the session ends, on the session clock, unless it is extended. */
int64_t lease_ends_at(const struct lease *l);
/* Returns how much longer leases last under a new master, so that clients that queue for it are not
 * late. */
int64_t lease_return_extra_ns(const struct master *m);
/* Return whether the end of another session may be proposed, and when to ask again. */
bool sessions_may_end(const struct master *m);
int64_t sessions_end_next(const struct master *m);
/* Frees some of the leases of a mastership that is over. */
void leases_free_some(struct master *m);
void lease_remove(struct master *m, struct lease *l);
/* Does the same, but the lease is freed later. */
void lease_retire(struct master *m, struct lease *l);
void lease_extend(struct master *m, const struct moment *at, struct lease *l);
void lease_expire(struct master *m, const struct moment *at, struct lease *l);
/* Notes that the session has ended, although the cell still has it. */
void lease_ended(struct master *m, struct lease *l, enum session_end_reason reason);
bool lease_is_idle(const struct master *m, const struct moment *at, const struct lease *l);
void lease_end_idle(struct master *m, const struct moment *at, struct lease *l);
/* Explains to a client why it lost its session; empty: the error's own text is enough. */
const char *session_end_text(enum session_end_reason reason);
/* Returns the first of the session's Wait calls with that ticket, or NULL. */
struct open_call *lease_wait(const struct lease *l, uint64_t ticket);
void lease_hold_wait(struct lease *l, struct open_call *c);
void lease_drop_held(struct master *m, struct lease *l, struct open_call *c);

/* ---- sessions/marks.c */
void silent_add(struct master *m, struct lease *l);
void silent_remove(struct master *m, struct lease *l);
/* Marks a batch of the silent sessions. Returns true after the last batch of a round. */
bool marks_write(struct master *m, const struct moment *at);
void unmark_propose(struct master *m, const struct moment *at, struct lease *l);
void unmark_applied(struct master *m, const struct moment *at, const struct entry *e,
		    const struct result *r);

/* ---- handles.c */
/* Finds or rebuilds the open handle of a token; its node may be gone. `gives_back`: the request
 * releases something, so it is not refused for want of room. `ret_why` may be set on failure, to a
 * constant sentence. */
MUST_USE enum error handle_lookup(struct master *m, struct lease *l, struct bytes token,
				  uint32_t uses, bool gives_back, struct open_handle **ret_handle,
				  const char **ret_why);
/* Returns whether the handle still has the right to these uses. */
bool handle_allows(const struct open_handle *h, uint32_t uses, const char **ret_why);
/* Finds or rebuilds the handle of the request. On failure it answers the call and returns false. */
bool handle_resolve(struct master *m, struct inbound *in, uint32_t uses);
/* Does the same, for the uses that the method needs. */
bool handle_of_method(struct master *m, struct inbound *in);
struct open_handle *handle_find(struct lease *l, struct handle_id number);
MUST_USE enum error handle_add(struct master *m, struct lease *l, struct handle_id number,
			       uint64_t instance, uint32_t uses, uint32_t event_mask,
			       struct bytes *ret_token);
void handle_close(struct lease *l, struct open_handle *h);
void handles_clear(struct lease *l);

/* ---- rights.c */
struct access access_of(const struct master *m);
void rights_init(struct master *m);
/* Takes every applied entry, on every replica. */
void rights_applied(struct master *m, const struct outcome *o);
/* Returns how many files of ACLs all checks have read. A request that checks many nodes ends its
 * page after RIGHTS_WORK_MAX more. */
uint64_t rights_work(const struct master *m);
#define RIGHTS_WORK_MAX 512u
/* Returns the steps that ACLs add to the weight of an entry. */
uint32_t rights_steps(const struct master *m, const struct entry *e);
/* Checks one principal's right to read many nodes. Most neighbours name the same ACL, so the last
 * result is kept. */
struct read_check {
	struct bytes principal;
	const uint8_t *acl; /* ACL that was checked last; each name is stored once in the cell */
	bool checked, may_read;
};
bool read_check_allows(struct master *m, struct read_check *o, const struct node *n);
/* A client may see the queue of a lock if it may read the node, or take the lock. */
bool may_see_lock(struct master *m, struct read_check *o, const struct node *n);
/* Returns whether the principal has the role LOOK, or a higher one. */
bool may_look(const struct master *m, struct bytes principal);
/* Returns OK, or why the caller may not make this request at all. */
MUST_USE enum error caller_check(const struct master *m, const struct request *r,
				 const struct method *method, struct access_why *why);
/* Returns whether the caller has a name, if it needs one; otherwise answers the call. */
bool caller_named(struct master *m, struct inbound *in);
/* Returns whether the caller has a name and the role that the method needs; otherwise answers the
 * call. */
bool caller_admitted(struct master *m, struct inbound *in);
/* Returns the principal as a session stores it. */
struct bytes principal_stored(struct bytes principal);
/* Returns whether the caller made the session, which must exist. */
bool session_is_callers(const struct master *m, struct session_id session, struct bytes principal);
/* Returns which of the uses (enum handle_use, or-ed) the principal may not make of a node with
 * these ACLs. If `ret_why` is not NULL, it becomes a sentence for one reply about the first denied
 * use, and the others are not checked. The same holds below. */
uint32_t rights_denied(struct master *m, struct bytes principal, struct bytes path,
		       const struct bytes acl[CELL_ACL_NAMES], uint32_t uses, const char **ret_why);
/* Does the same for a node that will be created with these names, empty ones inherited. */
uint32_t rights_denied_new_node(struct master *m, struct bytes principal, struct bytes path,
				const struct bytes acl[CELL_ACL_NAMES], uint32_t uses,
				const char **ret_why);
/* Checks the node at the path, or the nearest directory above if there is none. */
bool path_allowed(struct master *m, struct bytes principal, struct bytes path, uint32_t uses,
		  const char **ret_why);
bool creation_allowed(struct master *m, struct bytes principal, struct bytes path,
		      const char **ret_why);
/* Returns false if the directory of the path does not exist yet. Another client may be making it,
 * with ACLs that creation_allowed() did not see. */
bool parent_is_checked(const struct master *m, struct bytes path);
/* Returns whether a multi may create that path. A multi cannot name ACLs, so it may not create the
 * directory of the ACLs if that would inherit rights for others than administrators. */
bool may_create_acl_directory(const struct master *m, struct bytes path);
/* Limits the directory of the ACLs to administrators, unless its creator names other ACLs. */
void acl_directory_defaults(struct bytes path, struct bytes acl[CELL_ACL_NAMES]);
bool acl_names_exist(struct master *m, const struct bytes names[CELL_ACL_NAMES],
		     const char **ret_why);
void check_access_request(struct master *m, struct inbound *in);

/* ---- audit.c */
/* Makes an audit record of an answer, if it deserves one. */
void audit_reply(struct master *m, const struct reply *r);
void audit_request(struct master *m, const struct inbound *in, const struct reply *r);
/* Returns what the audit needs of a call later; freed with free(). NULL: no audit. */
struct subject *audit_subject(struct master *m, const struct inbound *in);
/* Makes audit records of the operations of a multi, if the entry is one and was carried out. */
void audit_multi(struct master *m, const struct subject *s, const struct entry *e,
		 const struct result *result);
void audit_granted(struct master *m, const struct effect *e);

/* ---- quota.c */
/* Counts the session for that client from now on. Does nothing if it counts for one already. */
void quota_bind(struct master *m, struct lease *l, struct bytes principal, struct bytes from);
void quota_attach(struct lease *l, struct quota *q);
void quota_leave(struct lease *l);
/* Counts one more open handle or lost lock, or one less. */
void quota_count(struct lease *l, enum quota_kind kind, int change);
/* `q` may be NULL. */
bool quota_is_reached(const struct quota *q, enum quota_kind kind);
void quota_call(struct open_call *c, struct quota *q, enum quota_kind kind);
void quota_call_done(struct open_call *c);
/* Returns whether the client may have one more; otherwise answers the call. */
bool quota_allows(struct master *m, struct inbound *in, enum quota_kind kind);
/* The same for a release, a cancel, a close and the end of a session, whose limit is higher. */
bool quota_allows_giving_back(struct master *m, struct inbound *in);
/* Returns the quota of the session, or of a caller that has none. */
struct quota *quota_of_caller(struct master *m, const struct inbound *in);
/* Returns whether that client may have one more; otherwise answers the call. */
bool quota_has_room(struct master *m, struct inbound *in, const struct quota *q,
		    enum quota_kind kind);
/* Returns the quota that a new session will count for. NULL: the client may not have one now, and
 * the call is answered. */
struct quota *quota_for_session(struct master *m, struct inbound *in);
void quotas_clear(struct master *m);
const char *quota_invariants(const struct master *m);

/* ---- requests.c */
/* Handles a request while this replica serves. */
void request_serve(struct master *m, struct inbound *in);
/* Returns true if the request names no cell, or ours, by name and by id. Otherwise answers the
 * call. */
bool cell_matches(struct master *m, struct inbound *in);
/* Looks the number up. Returns true if the call is answered: as a repeat, outside the window, or
 * since the number belongs to another kind of request. */
bool request_repeated(struct master *m, struct inbound *in);
/* Answers a call whose entry was applied, now or long ago. */
void reply_to_result(struct master *m, const struct moment *at, const struct open_call *c,
		     const struct result *r);
/* Returns the answer that only passes the result on. */
struct reply plain_reply(struct master *m, const struct open_call *c, const struct result *r);
/* Proposes on behalf of the call and registers it as pending. Returns NULL if it was refused. */
struct open_call *propose_for(struct master *m, struct inbound *in, struct entry *e);
/* Returns the path inside the cell of a full one, checked against this cell. */
MUST_USE enum error path_inside(const struct master *m, struct bytes full, struct bytes *ret_inner,
				const char **ret_why);
/* Does the same; on failure it answers the call. */
bool path_resolve(struct master *m, struct inbound *in, struct bytes full, struct bytes *ret_inner);

/* ---- sessions.c */
void create_session_request(struct master *m, struct inbound *in);
void create_session_applied(struct master *m, const struct moment *at, const struct open_call *c,
			    const struct result *r);
void end_session_request(struct master *m, struct inbound *in);
void keepalive_request(struct master *m, struct inbound *in);
void keepalive_answer(struct master *m, const struct moment *at, struct lease *l);

/* ---- nodes.c */
void open_request(struct master *m, struct inbound *in);
bool open_repeated(struct master *m, struct inbound *in, struct open_call *c);
void open_applied(struct master *m, const struct moment *at, const struct open_call *c,
		  const struct result *r);
void close_request(struct master *m, struct inbound *in);
void close_applied(struct master *m, const struct moment *at, const struct open_call *c,
		   const struct result *r);
void get_request(struct master *m, struct inbound *in);
void read_request(struct master *m, struct inbound *in);
void read_dir_request(struct master *m, struct inbound *in);
void set_contents_request(struct master *m, struct inbound *in);
void set_acl_request(struct master *m, struct inbound *in);
void delete_request(struct master *m, struct inbound *in);

/* ---- locks.c */
enum lock_mode lock_mode_of(const struct request *r); /* mode of an ACQUIRE */
void acquire_request(struct master *m, struct inbound *in);
void acquire_applied(struct master *m, const struct moment *at, const struct open_call *c,
		     const struct result *r);
bool lock_repeated(struct master *m, struct inbound *in, struct open_call *c); /* ACQUIRE, CANCEL */
void wait_request(struct master *m, struct inbound *in);
void wait_timeout(struct master *m, struct open_call *c);
void wait_answer_due(struct master *m, const struct open_call *c);
void cancel_request(struct master *m, struct inbound *in);
void cancel_applied(struct master *m, const struct moment *at, const struct open_call *c,
		    const struct result *r);
void release_request(struct master *m, struct inbound *in);
struct wire_grant holder_grant(struct master *m, uint64_t instance, const struct lock_holder *h);
void lock_granted(struct master *m, const struct effect *e);
void lock_wait_ended(struct master *m, const struct effect *e);

/* ---- contenders.c */
struct contenders_page {
	uint32_t count, holder_count; /* the holders come first */
	const struct wire_lock_party *parties;
	struct bytes next; /* mark of the last one; empty: there are no more */
};
/* Describes a holder, or behind the holders a waiter. */
struct wire_lock_party lock_party_at(struct master *m, const struct lock *lock, uint32_t position);
/* Makes the page behind the mark; `lock` may be NULL. On failure it answers the call. */
bool contenders_page(struct master *m, struct inbound *in, const struct lock *lock,
		     struct bytes after, struct contenders_page *ret_page);
void contenders_request(struct master *m, struct inbound *in);

/* ---- sequencers.c */
void check_sequencer_request(struct master *m, struct inbound *in);
/* Returns whether the request has no sequencer, or one whose grant is held; otherwise answers the
 * call. Entries of the request are bound to the same grant. */
bool sequencer_guards(struct master *m, struct inbound *in);

/* ---- locks/waits.c */
/* Begins to count the waits in a state that was loaded. */
void lock_waits_load(struct master *m);
/* Begins to count a wait that the entry began, and drops those that it ended. Called on every
 * replica. */
void lock_waits_applied(struct master *m, const struct moment *at, const struct entry *e,
			const struct outcome *o);
/* Proposes the end of waits whose time is over. */
void lock_waits_end(struct master *m, const struct moment *at);
/* Returns when lock_waits_end() must be called, on the host's clock. */
int64_t lock_waits_next(const struct master *m, const struct moment *at);
void lock_waits_free(struct master *m);
const char *lock_waits_invariants(const struct master *m);

/* ---- locks/delays.c */
/* Records a delay that began, now or before this mastership. */
void lock_delay_watch(struct master *m, uint64_t instance, int64_t delay_ns, struct revision began);
/* Returns how long the lock-delay still lasts, at most; 0: there is none. */
int64_t lock_delay_left_ns(const struct master *m, const struct node *n);
/* Ends a delay that is over, since a client asks for the lock of the node, which may be NULL. */
void lock_delay_end_if_over(struct master *m, const struct moment *at, const struct node *n);
void lock_delay_has_waiter(struct master *m, const struct node *n);
/* Proposes the end of delays that are over. */
void lock_delays_end(struct master *m, const struct moment *at);
/* Tells that the log decided one of these ends. */
void lock_delay_end_applied(struct master *m);
/* Returns when lock_delays_end() must be called, on the session clock. */
int64_t lock_delays_next(const struct master *m);
void lock_delays_stop(struct master *m);

/* ---- watches.c */
void watches_init(struct master *m);
/* Tells the session all that it watches, so that no answer overtakes an event. */
void watches_before_answer(struct master *m, struct lease *l);
/* Does the same for a session that may not exist, before a message that the log has caused. */
void watches_before_push(struct master *m, struct session_id session);
/* Returns up to which revision the session is told; 0: not known, or it watches nothing. */
uint64_t watches_told_until(const struct master *m, const struct lease *l);
/* Tells the next portion of those who watch what has changed. */
void watches_tell_some(struct master *m);
/* Tells a few of them, when an entry is applied. */
void watches_tell_first(struct master *m);
bool watches_are_told(const struct master *m);
/* Returns when watches_tell_some() must be called, on the session clock. */
int64_t watches_next(const struct master *m);
/* The session gets its pushes on another stream from now on, or nowhere. */
void watches_leave_stream(struct master *m, struct lease *l, bool for_another);
void watch_timeout(struct master *m, struct open_call *c);
void watches_stop(struct master *m);

/* ---- requests/watch.c */
void watch_request(struct master *m, struct inbound *in);
/* Begins the watch of a handle that was opened for events. */
void watch_opened(struct master *m, struct lease *l, struct open_handle *h);
/* Ends the watch of a handle, if it has one. */
void watch_end(struct master *m, struct open_handle *h);
/* Notes what an entry has changed. Called on every replica. */
void watches_applied(struct master *m, const struct entry *e, const struct outcome *o);

/* ---- sessions/lost_locks.c */
/* Returns why the request takes grants away; the caller frees it. */
char *revocation_text(const struct request *r);
/* Notes that reason for one grant. */
void revocation_note(struct master *m, const struct lock_holder *h, const char *text);
void revocations_clear(struct master *m);
/* Tells the holder, unless it ended the hold itself. `next` is the effect behind it, or NULL. */
void hold_ended(struct master *m, const struct moment *at, const struct effect *e,
		const struct effect *next);
/* Tells the client of an acquire that was sent again, if the grant that it gets is over. */
void repeated_grant_check(struct master *m, const struct moment *at, const struct open_call *c,
			  const struct result *r);
/* Notes which of the locks that a KeepAlive names are lost, and tells them if there is a stream. */
void held_locks_check(struct master *m, struct inbound *in);
/* Takes lost locks that are still to be told, as events in the output's memory. */
const struct wire_event *lost_locks_take(struct master *m, struct lease *l, uint32_t *ret_count);
void lost_locks_clear(struct master *m, struct lease *l);

/* ---- takeover.c */
void takeover_begin(struct master *m);
/* Handles the next portion; call it until takeover_is_over(). */
void takeover_continue(struct master *m, const struct moment *at);
bool takeover_is_over(const struct master *m);

/* ---- failover.c */
/* Checks the ephemeral nodes above `after` again, and deletes those without keepers. */
void reap_from(struct master *m, uint64_t after);
void reap_continue(struct master *m, const struct moment *at);
/* Returns whether reap_continue() has something to do now. */
bool reap_may_continue(const struct master *m);

/* ---- multi.c */
void multi_request(struct master *m, struct inbound *in);
void multi_applied(struct master *m, const struct moment *at, const struct open_call *c,
		   const struct result *r);
/* Finds the locks that a repeated multi acquired; in the output's memory. */
bool multi_repeated(struct master *m, struct inbound *in, struct open_call *c);

/* ---- history.c ------------------------------------------------------------------------------- */

void history_request(struct master *m, struct inbound *in);
void set_history_limits_request(struct master *m, struct inbound *in);
void set_history_limits_applied(struct master *m, const struct moment *at,
				const struct open_call *c, const struct result *r);
/* Proposes an entry that removes old pages, if there are some. A busy cell needs none. */
void history_expire(struct master *m, const struct moment *at);
/* Goes on removing such pages at once, since they may have texts that an operator wants gone. */
void history_limits_applied(struct master *m, const struct moment *at, const struct entry *e);

/* ---- deadlocks.c ----------------------------------------------------------------------------- */

/* Returns the sentence for an acquire that the search for circles has refused with `error`. */
const char *explain_deadlock(struct master *m, const struct open_call *c, enum error error);

/* ---- admin.c */
void list_locks_request(struct master *m, struct inbound *in);
void list_sessions_request(struct master *m, struct inbound *in);
void end_session_of_request(struct master *m, struct inbound *in);
void end_session_of_applied(struct master *m, const struct moment *at, const struct open_call *c,
			    const struct result *r);

/* ---- revoke.c */
void revoke_lock_request(struct master *m, struct inbound *in);
/* Returns true if the call is a revocation that now waits for a further batch. */
bool revoke_goes_on(struct master *m, const struct moment *at, struct open_call *c,
		    const struct result *r);
void revoke_applied(struct master *m, const struct moment *at, const struct open_call *c,
		    const struct result *r);

/* ---- find.c */
/* Removes the call from the list of those that wait for a master; the call itself stays. */
void seeker_remove(struct master *m, struct open_call *c);
void find_master_request(struct master *m, struct inbound *in);
/* Handles any other request that comes while this replica does not serve. */
void find_master_early(struct master *m, struct inbound *in);
/* Queues a KeepAlive behind others that still wait from before the mastership, since one of the
 * same session may be among them. */
bool find_master_queue(struct master *m, struct inbound *in);
void find_master_answer_waiting(struct master *m, const struct moment *at);
void find_master_timeout(struct master *m, const struct moment *at);
void not_master(struct master *m, struct call_id call, enum message_kind kind);
/* Changes the state; nothing else does. */
void call_move(struct master *m, struct open_call *c, enum call_state to);
/* Takes a batch of sessions off a closed stream, and frees it after the last one. Until then their
 * pushes are lost, as they were before the master heard of the close. Returns the work. */
uint32_t closed_stream_clear_some(struct master *m, struct stream *s);

#endif
