/* calls: the calls that are open, what each client may have, and the output of the master. */
#ifndef CHUBBY_MASTER_CALLS_H
#define CHUBBY_MASTER_CALLS_H

#include "base/table.h"
#include "base/timers.h"
#include "master/methods.h"

struct lease;

enum quota_kind {
	QUOTA_SESSIONS,
	QUOTA_GUESTS,
	QUOTA_HANDLES,
	QUOTA_HELD,
	QUOTA_PENDING,
	QUOTA_LOST,
	QUOTA_KINDS
};

/* The state of one caller in fair admission. */
struct admission {
	uint64_t latest_origin; /* number of its latest proposal; 0: none */
};

/* Counts the sessions, handles and calls of one client. */
struct quota {
	uint32_t used[QUOTA_KINDS];
	bool is_local_anonymous; /* clients of this machine without a name, which count as one */
	/* Time up to which its new sessions are paid for, as in a token bucket; on the host's
	 * clock. */
	int64_t paid_ns;
	struct admission admission; /* of its calls without a session */
	UT_hash_handle hh;
	uint32_t name_size;
	uint8_t name[]; /* key */
};

/* A lock that a multi acquires, in the order of its operations. All zero: not known any more. */
struct multi_acquire {
	uint64_t instance;
	struct handle_id handle;
};

/*
 * What an open call waits for. Each state has its own place, from which the call is answered:
 *
 *   NEW ──► PENDING ──┬──► over      waits for its proposal, in the log: m->calls.pending
 *    ├────► HELD ─────┤              waits for an event of its session: the session's lease
 *    ├────► WATCHING ─┤              waits for a change: m->watches.paths
 *    │                └──► DUE       one of many calls whose outcome is known: m->calls.due
 *    └────► SEEKING ─────► over      waits for a master: m->finding
 *
 * A Claim that is queued moves from PENDING to HELD, and its place is m->claims.waiters.
 * The place of a HELD Offer is m->lines.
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

/* The history that a client has seen, according to its KeepAlive: see sessions/rollback.c. */
struct client_past {
	struct wire_bookmark bookmark;
	struct epoch epoch;
	bool is_attaching; /* it names the cell's id, as libraries do on a new stream */
	bool has_used_cache;
};

/* A call that is not answered yet. Owned by the table in struct master. */
/* Describes the time promised to the sessions and claims that an operator removes. */
struct removed_holders {
	int64_t lease_ns;          /* the longest lease that one of them asked for */
	int64_t claim_deadline_ms; /* the latest one; 0: there is no claim */
};

struct open_call {
	enum call_state state; /* set by call_move() only */
	struct call_id call;   /* 0: its client is gone */
	struct stream_id stream;
	enum message_kind kind;
	const struct method *method;
	struct session_id session;
	struct handle_id handle;
	uint64_t instance;
	enum error outcome;     /* DUE: NOT_MASTER, or how its wait has ended */
	uint64_t origin_number; /* PENDING: number of its proposal */
	bool is_numbered;       /* PENDING: it counts in the order of its session */
	bool may_repeat;        /* PENDING: see order_may_repeat(); also all calls of gateways */
	bool was_paced;         /* PENDING: it waited for flow control, rather than for readers */
	int64_t received_ns;
	int64_t waited_ns; /* PENDING: before its entry was proposed */
	union {            /* by its kind */
		struct {
			uint32_t uses, event_mask;
			/* If it may make the node: what it asked for, and the contents that it
			 * brought. */
			enum wire_node_kind kind;
			bool ephemeral;
			uint32_t size_bytes;
			uint64_t checksum;
			enum lock_mode mode; /* if it acquires */
		} open;
		struct {                   /* FIND_MASTER or KEEP_ALIVE, in the state SEEKING */
			struct epoch lost; /* of the master that its client lost; 0: none */
			struct bytes principal, from; /* owned, in one block */
			struct wire_held *held;       /* the locks that it names; owned */
			uint32_t held_count;
			struct client_past past;
		} seeker;
		struct {
			struct multi_acquire *acquired; /* owned */
			uint32_t acquire_count;
		} multi;
		struct {
			struct wire_guest guest;
			uint64_t ordinal;
			bool ends_guest;
		} change;
		struct {
			struct session_id session; /* HELD: the queued claim */
			int64_t held_until_ns;     /* on the session clock */
			int64_t life_ms;
			uint64_t place;
			uint64_t key;            /* claim_stamp_key() */
			struct wire_stamp stamp; /* as of its acceptance */
			bool is_last;            /* the caller's wait ends with this call */
			bool is_left;            /* the caller has stopped waiting already */
			bool is_stamped;
		} claim;
		struct wire_prune_batch prune;
		struct line_waiter *line_waiter; /* OFFER; owned; NULL once it has left */
		enum lock_mode mode;             /* ACQUIRE */
		uint64_t ticket;                 /* WAIT */
		struct watch *watch;             /* WATCH; owned until watch_free() */
		struct revoking *revoking;       /* REVOKE_LOCK; owned */
		struct removed_holders removed;  /* END_SESSION_OF */
	};
	struct subject *subject; /* for the audit; owned; NULL: no audit */
	struct quota *quota;     /* client that it counts for; NULL: none */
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

struct calls {
	uint32_t count, watching_count;
	struct open_call *by_id;   /* owned unless the client is gone */
	struct open_call *pending; /* by number of the proposal; owned */
	struct open_call *due;     /* calls to be answered, some in each tick; a list */
};

/* A stream. It exists while one of its calls is open, a session is bound to it, or a session left
 * it for another stream. */
struct stream {
	uint64_t id;              /* key */
	struct lease *leases;     /* sessions that get their pushes there; a list */
	struct stream_left *left; /* by session */
	struct open_call *calls;  /* a list */
	bool is_closed;           /* it is in master->streams.closed */
	struct stream *prev_closed, *next_closed;
	int64_t used_ns; /* last call without a session; session clock */
	UT_hash_handle hh;
};

struct streams {
	struct stream *by_id;      /* owned */
	struct stream *closed;     /* those that still have sessions; a list */
	struct session_left *left; /* owned; by session */
};

/* Of undecided entries: the steps of those with large batches, and the continuations. */
struct batches {
	uint32_t steps_under_way, continuing;
};

struct output {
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
};

/* ---- pending.c: open calls */
/* Registers a call that waits for its proposal. */
struct open_call *call_pend(struct master *m, const struct inbound *in, uint64_t origin_number);
/* Lets it wait for another proposal instead. */
void call_pend_again(struct calls *calls, struct open_call *c, uint64_t origin_number);
/* Registers a call that is HELD or SEEKING; the caller puts it into its list. */
struct open_call *call_hold(struct master *m, const struct inbound *in, enum call_state state);
/* Holds a pending call whose entry was applied; likewise. */
void call_hold_after_entry(struct calls *calls, struct open_call *c);
struct open_call *call_pending(struct calls *calls, uint64_t origin_number);
/* Puts the call into the list of those that may get the session a lock. */
void call_may_get_lock(struct lease *l, struct open_call *c);
/* Removes and frees a call that was answered. */
void call_done(struct master *m, struct open_call *c);
void waits_answer_later(struct calls *calls, struct lease *l, struct open_call *first,
			enum error outcome);
/* Changes the state; nothing else does. */
void call_move(struct calls *calls, struct open_call *c, enum call_state to);

/* ---- callers.c: the session and the stream of a call */
struct stream *stream_find(const struct streams *streams, struct stream_id id);
struct stream *stream_ensure(struct streams *streams, struct stream_id id);
void stream_drop_unused(struct master *m, struct stream *s);
void stream_add_call(struct streams *streams, struct open_call *c);
void stream_remove_call(struct master *m, struct open_call *c);
/* Returns the lease of a session, or NULL. Makes it now if the session is older than this
 * mastership, and the takeover has not come to it yet. */
struct lease *lease_find(struct master *m, struct session_id id);

/* ---- output.c: replies, pushes and proposals that gather during a call */
void reply_with(struct master *m, struct call_id call, bool needs_lease, const struct reply *r);
void reply_error(struct master *m, struct call_id call, enum message_kind kind, enum error error,
		 const char *message);
void push_to(struct master *m, struct stream_id stream, const struct reply *r);
/* Queues an entry that need not wait any more. Others than the cache call propose(). */
void output_proposal(struct master *m, const struct entry *e, uint32_t access_steps);
void *output_alloc(struct master *m, size_t size);
/* Returns whether half of the output's memory is used. Then replies that can be asked for again are
 * left out. */
bool output_is_full(const struct master *m);
struct bytes output_copy(struct master *m, struct bytes b);
/* Returns the members' addresses, copied, since a replica may move before the answer leaves. */
const struct bytes *output_servers(struct master *m);
const char *output_text(struct master *m, const char *text);
/* Returns the id of the cell as the protocol has it. */
struct bytes output_cell_id(struct master *m);
struct bytes output_path(struct master *m, struct bytes inner);
/* Returns the text itself if it fits, and otherwise its abbreviation in the output's memory. */
struct bytes output_abbreviated(struct master *m, struct bytes text, size_t max_bytes);
/* Likewise, returns the path itself or its path_alias(). */
struct bytes output_alias(struct master *m, struct bytes path, uint64_t instance);
enum wire_lock_mode wire_mode(enum lock_mode mode);
struct wire_stat stat_of(const struct node *n);
struct wire_grant grant_of(struct master *m, uint64_t instance, enum lock_mode mode,
			   struct grant grant, struct revision token, uint64_t generation);
void output_release(struct master *m);

/* ---- quota.c: limits for each client */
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

/* ---- audit.c: which client did what */
/* Makes an audit record of an answer, if it deserves one. */
void audit_reply(struct master *m, const struct reply *r);
void audit_request(struct master *m, const struct inbound *in, const struct reply *r);
/* Returns what the audit needs of a call later; freed with free(). NULL: no audit. */
struct subject *audit_subject(struct master *m, const struct inbound *in);
/* Makes audit records of the operations of a multi, if the entry is one and was carried out. */
void audit_multi(struct master *m, const struct subject *s, const struct entry *e,
		 const struct result *result);
/* Makes a record of one part of a call. An empty path stands for that of the call. */
void audit_part(struct master *m, const struct subject *s, struct bytes path, const char *detail,
		const struct reply *r);
void audit_granted(struct master *m, const struct effect *e);

/* ---- slow.c: changes that took long */
/* Notes a change that took long. Call it before the change is answered. */
void slow_check(struct master *m, const struct moment *at, const struct open_call *c);

#endif
