/*
 * master: the part of the master's knowledge that is not in the log, since a new master can do
 * without it (docs/design.md, 5).
 *
 * This is a pure state machine beside the cell, on every replica. It serves only between
 * master_begin() and master_end(). The host feeds it requests, applied entries and ticks, and after
 * each call takes master_output(): replies, pushes, and entries to propose.
 *
 * A request passes dispatch.c to the handler in its row of methods.c. A change then goes to
 * propose_in_order() in proposals/propose.c: there a write waits until no client can read an old
 * copy from its cache. When its entry is applied, applied.c answers the call.
 *
 * Each folder has a header of its name, and calls only the folders after it:
 *   guests/     the methods of gateways
 *   space/      the capacity, and directory quotas
 *   claims/     locks with a time to live
 *   requests/   the other handlers
 *   inspect/    queries that cover many locks
 *   lines/      waiters for slots and jobs
 *   locks/      lock-delays, and limited waits
 *   sessions/   leases, handles and lost locks
 *   watch/      events for clients
 *   cache/      copies that clients keep
 *   proposals/  admission, pacing and batches; it also asks cache/ for the readers of a path
 *   access/     ACLs and roles
 *   calls/      open calls, quotas, the audit log and the output
 *
 * Vocabulary
 *   call          one request, answered exactly once
 *   pending call  waits for its proposal to be applied
 *   held call     waits for an event: KeepAlive, Wait, Claim, Offer, FindMaster
 *   lease         of a session: the time until which the master must not end it
 *   session clock runs only while the master lease holds; all leases, waits and lock-delays are
 *                 counted on it, so that a gap (stopped process, no majority) ends no session
 *   handle        a token (access/handle.h); its number is in the session's table while it is open
 *
 * Invariants (checked by master_invariants)
 *   M1  every call is answered or forgotten (its client is gone) exactly once
 *   M2  a session whose expiry is proposed is never extended
 *   M3  while it does not serve it holds no pending calls, leases or handles
 *   M4  every lease belongs to a session of the cell, and every session of the cell has one, or
 *       gets it as of the beginning of the mastership (takeover.c); claims have none
 *   M5  a session is extended only while no mark of it is in the log or on its way there
 *   M6  a wait that is counted stands in its lock's queue
 *   M7  what a client has in sessions and handles is what is counted for it
 *   M8  a cache lease runs only while the log says so, of the cell and of its session
 *
 * Sessions of dead clients under repeated failovers. Without other knowledge, a new master would
 * have to give each session its whole lease again. So the master marks sessions: every
 * MASTER_MARK_EVERY_NS it logs how much lease time is left of each session that has no KeepAlive
 * here and sent nothing for MASTER_SILENT_NS. A healthy cell logs nothing. A new master starts them
 * from their mark. A session that comes back is extended once the entry that removes its mark is
 * applied; until then its KeepAlive is held, and it does not expire. When a mastership ends, the
 * lease time that it counted but did not log is at most `unlogged`: MASTER_SILENT_NS +
 * MASTER_MARK_EVERY_NS, the time that an entry takes, and the time over which clients spread their
 * return (0 in a cell of few clients). The session clock stands still while there is no master.
 * Thus a session ends, from the last KeepAlive that was answered to it, however often the master
 * changes, within
 *
 *   lease + failovers * (unlogged + time without master)
 *
 * A lease of 12 s under a new master every 5 s ends after about 25 s. A KeepAlive held for a host
 * that vanished without closing its connection may still be answered, once, before that count
 * begins.
 *
 * Thousands of sessions that come back to a new master may have to queue for it. While they do,
 * sessions with at least the default lease do not expire, for up to MASTER_RETURN_MAX_NS beyond
 * that lease (sessions/backlog.c). A session that the new master finds marked gets no extra time.
 *
 * Leases under load. Beyond `stretch_sessions` sessions, leases of at least the default grow in
 * proportion, up to the cell's longest; shorter ones were asked for with a purpose, and stay. The
 * first lease that is stretched waits for an ENTRY_LEASE_RAISE to CELL_SESSION_LEASE_MAX_NS, and no
 * client gets a lease of just that length at its request. So a new master counts on stretched
 * leases only where the cell's longest lease has that length.
 *
 * Idle sessions end after MASTER_IDLE_NS without a call but KeepAlive, if they have no open handle,
 * hold no lock, wait for none, and have no cache lease. They end when their next KeepAlive is due
 * for an answer, by an entry. The client hears SESSION_ENDED, and makes a new session when it needs
 * one again. A session that is older than the mastership may have handles that it did not use
 * since, and stays.
 *
 * A lock-delay that runs when the master changes continues from the last logged reading of the
 * claim clock; before CELL_FORMAT_DELAY_MARKS it begins again. Both are safe: the delay is the
 * least time that a failed holder's lock stays claimed, never the most (locks/delays.c).
 *
 * The wait_ms of an acquire does not begin again: see locks/waits.c.
 *
 * Replies marked `needs_lease` read state or extend a lease: the host reads the clock again after
 * the call and sends them only if the master lease still runs (docs/design.md, 3).
 */
#ifndef CHUBBY_MASTER_MASTER_H
#define CHUBBY_MASTER_MASTER_H

#include "cell/cell.h"
#include "master/referrals.h"
#include "wire/message.h"
#include "wire/renewal.h"

/* Limits of the whole cell, and of one session. Beyond them: RESOURCE_EXHAUSTED with a retry hint.
 * These limits never refuse peers, KeepAlive, Release, Cancel or session ends; release_has_room()
 * has the one limit that does. */
#define MASTER_SESSIONS_MAX 200000
#define MASTER_GUESTS_MAX 100000 /* beside those sessions */
#define MASTER_HANDLES_PER_SESSION_MAX 10000
/* Handles of former masterships that each session keeps in memory. Others are rebuilt on use. */
#define MASTER_REBUILT_REMEMBERED_MAX (2 * MASTER_HANDLES_PER_SESSION_MAX)
/* Closed handle numbers of this epoch that each session remembers, to tell them from new ones. */
#define MASTER_CLOSED_REMEMBERED_MAX 256
#define MASTER_PENDING_MAX 20000
/* Further pending calls, for callers that have no other: see proposals/admission.c. */
#define MASTER_PENDING_RESERVE 10000
#define MASTER_HELD_MAX 400000
/* Lost locks of which sessions without a stream are still to hear: see sessions/lost_locks.c. */
#define MASTER_LOST_MAX 200000
/* Locks that are named by KeepAlives which wait for this replica to serve: see find.c. */
#define MASTER_EARLY_LOCKS_MAX 2000000
/* Limits of each principal, or of each address of clients without one: see quota.c. */
#define MASTER_SESSIONS_OF_ONE_MAX 50000
#define MASTER_GUESTS_OF_ONE_MAX 50000
#define MASTER_HANDLES_OF_ONE_MAX 1000000
#define MASTER_HELD_OF_ONE_MAX 100000
#define MASTER_LOST_OF_ONE_MAX 50000
#define MASTER_PENDING_OF_ONE_MAX 10000
#define MASTER_NEW_SESSIONS_OF_ONE_PER_S 1000
#define MASTER_NEW_SESSIONS_OF_ONE_BURST 2000

#define MASTER_LEASE_DEFAULT_NS (12 * NS_PER_S)
/* Longest lease that a client gets at its request; see "Leases under load". */
#define MASTER_LEASE_ASKED_MAX_NS (CELL_SESSION_LEASE_MAX_NS - NS_PER_MS)
#define MASTER_STRETCH_SESSIONS 20000
#define MASTER_MARK_EVERY_NS (3 * NS_PER_S)
#define MASTER_SILENT_NS (2 * NS_PER_S)
#define MASTER_IDLE_NS (60 * NS_PER_S)
#define MASTER_CONTAINERS_EVERY_NS (60 * NS_PER_S)
/* Memory for the answers to the latest Changes: 120,000 of those with one operation. */
#define MASTER_OUTCOMES_BYTES (16u << 20)
/* KeepAlives that are due within this time are answered together. */
#define MASTER_KEEPALIVE_GRID_NS (256 * NS_PER_MS)
/* Clients or locks that one tick handles, where all of them need work, so that the host hears the
 * other replicas in between. */
#define MASTER_BATCH 128u
/* Most session ends that the log has not decided yet: each counts for one, and for each of its
 * locks. Further ones wait, so that requests of clients come in between. */
#define MASTER_ENDING_MAX 4096u
/* Likewise for deletions of ephemeral nodes. */
#define MASTER_REAPING_MAX 1024u
/* Wait calls of one ticket, or of a session that ends, that the entry answers; ticks answer the
 * others. */
#define MASTER_WAITS_AT_ONCE 4u
#define MASTER_FIND_HOLD_MAX_NS (10 * NS_PER_S)
/* Longest wait of a KeepAlive that comes to an elected master before it serves. */
#define MASTER_EARLY_HOLD_NS (500 * NS_PER_MS)
#define MASTER_WAIT_HOLD_MAX_NS (60 * NS_PER_S)
/* The usual values of struct master_watch_limits. */
#define MASTER_CHANGES_MAX 65536u
/* A cell with znodes keeps more: a gateway must find all that the slots under way at a failover
 * have changed, and what other gateways change until it is back. */
#define MASTER_CHANGES_OF_ZNODES_MAX (2 * MASTER_CHANGES_MAX)
#define MASTER_EVENTS_AT_ONCE 512u
#define MASTER_EVENTS_SENT_MAX 1024u
#define MASTER_URGENT_WORK_MAX 200000u
/* The usual values of struct master_cache_limits. */
#define MASTER_CACHE_LEASE_NS (2 * NS_PER_S)
#define MASTER_CACHE_REST_NS (1 * NS_PER_S)
#define MASTER_CACHE_REVIEW_NS (3 * NS_PER_S)
#define MASTER_COPIES_MAX 2000000u
#define MASTER_COPIES_OF_SESSION_MAX 8192u
#define MASTER_INVALIDATIONS_MAX 1024u
#define MASTER_INVALIDATED_MAX 8192u
#define MASTER_READERS_WOKEN_MAX 500u
#define MASTER_CHANGES_WAITING_MAX 5000u
/* Revisions from one digest in the log to the next. */
#define MASTER_DIGEST_EVERY 4096

struct call_id {
	uint64_t n; /* 0: none */
};

struct stream_id {
	uint64_t n; /* 0: the call is unary */
};

/* The moment of a call into the master. The host makes a new one for each event. */
struct moment {
	int64_t now_ns;         /* clock_now_ns() */
	int64_t lease_until_ns; /* end of the master lease; in the past: there is none */
	int64_t wall_unix_ms;   /* for display */
	/* Time since when messages of clients wait to be read; 0: none wait. */
	int64_t unread_since_ns;
};

struct master_reply {
	struct call_id call;
	bool needs_lease;
	struct reply reply;
};

struct master_push {
	struct stream_id stream;
	/* This push leaves before the replies of this output, and others after them: no answer
	 * overtakes an event. */
	bool is_early;
	struct reply reply;
};

/* An audit record: what a client did, or was refused for want of a right. Only for a host that asks
 * for these. */
struct master_audit_record {
	const char *action;        /* "SetContents"; a constant */
	struct bytes principal;    /* empty: anonymous */
	struct bytes from;         /* empty: not known */
	struct session_id session; /* 0: none */
	struct bytes path;         /* full path; empty: it is about no node */
	struct bytes detail;       /* further words; may be empty */
	uint64_t revision;         /* revision of a change; 0: not known */
	enum error error;          /* OK: it was done */
	struct bytes why;          /* reason of a refusal */
};

/* Borrowed until the next call into the master or into its cell. */
struct master_output {
	uint32_t reply_count;
	const struct master_reply *replies;
	uint32_t push_count;
	const struct master_push *pushes;
	/* Entries to encode and propose, in this order. Those that are refused go to
	 * master_proposal_refused(). */
	uint32_t proposal_count;
	const struct entry *proposals;
	uint32_t audit_record_count;
	const struct master_audit_record *audit_records;
};

struct master_server {
	struct replica_id replica;
	struct bytes address; /* address for clients; copied */
};

/*
 * Who may do what (docs/access.md). All zero admits no client without a name. A principal is what
 * the host says in request.principal; each session belongs to the principal that made it.
 */
struct master_access {
	bool open; /* clients have no certificates, and every client may do everything */
	/* User of the daemon: like root, it is an administrator over the UNIX socket. */
	uint32_t own_uid;
};

/* The layer that answers a request, as methods.c says. */
enum request_layer {
	REQUEST_OF_MASTER,
	REQUEST_OF_ENGINE, /* the engine, which knows the members */
	REQUEST_OF_HOST,   /* the host, which knows the machine and the disk */
};

/* Roles of operators. Each has the rights of those before it. */
enum role { ROLE_NONE, ROLE_LOOK, ROLE_OPERATE, ROLE_ADMINISTER };

/* Limits of the whole cell. 0 stands for the usual value; tests make them smaller. */
struct master_limits {
	uint32_t sessions;       /* MASTER_SESSIONS_MAX */
	uint32_t pending;        /* MASTER_PENDING_MAX */
	uint32_t held;           /* MASTER_HELD_MAX */
	uint32_t guests;         /* MASTER_GUESTS_MAX */
	uint32_t outcomes_bytes; /* MASTER_OUTCOMES_BYTES; whole KiB, and 128 of them at least */
};

/* Limits of watches. 0 stands for the usual value; tests make them smaller. */
struct master_watch_limits {
	uint32_t changes;        /* latest changes that a replica keeps */
	uint32_t events_at_once; /* from so many events on, a message takes no further entry */
	uint32_t events_sent;    /* events that a session gets before it says that they arrive */
	uint32_t batch;          /* watches that are notified between two ticks */
	uint32_t urgent_work;    /* for events that must leave before the messages of one slot */
};

/* Times and limits of the clients' caches (cache.h). 0 stands for the usual value. */
struct master_cache_limits {
	int64_t lease_ns;
	int64_t rest_ns;   /* after a change that found readers, the path is not cachable so long */
	int64_t review_ns; /* so often the log is freed of terms that no client needs */
	uint32_t copies;   /* noted for all sessions; beyond it no answer is cachable */
	uint32_t copies_of_session; /* 2 at least; beyond it the oldest ones are invalidated */
	uint32_t invalidations;     /* in one answer; beyond it the client drops all copies */
	uint32_t invalidated;       /* copies between two ticks */
	uint32_t woken;   /* readers that hear of a change at once; others a second later */
	uint32_t waiting; /* entries that wait; beyond it RESOURCE_EXHAUSTED */
};

struct master_config {
	struct replica_id self;
	struct master_access access;
	bool audit; /* the host wants audit records */
	/* The host's clock at the start of the replica: the waits of those that were in a queue
	 * then count from it. */
	int64_t started_ns;
	/* The log may lack cache leases that were granted before `started_ns`. */
	bool may_be_rolled_back;
	int64_t heartbeat_ns; /* least frequency at which a leader is heard; 0: does not matter */
	int32_t drift_ppm; /* bound of the clock's rate error, by which the claim clock is slowed */
	/* Above this number leases get longer; 0: MASTER_STRETCH_SESSIONS. */
	uint32_t stretch_sessions;
	uint32_t batch_max;  /* most steps in the batch of an entry; 0: CELL_BATCH_MAX */
	uint32_t visits_max; /* for the simulator; see visits_at_once() */
	struct master_limits limits;
	struct master_watch_limits watch_limits;
	struct master_cache_limits cache_limits;
	uint32_t server_count;
	struct master_server servers[MEMBERS_MAX];
};

struct master;

/* Creates a master. `cell` is borrowed for the life of the master, read-only. */
struct master *master_new(const struct master_config *config, const struct cell *cell);
void master_free(struct master *m);

/* Sets the bookmark that answers carry, before the master is told of the slot's entries. */
void master_set_bookmark(struct master *m, struct wire_bookmark bookmark);
/* Begins to serve: the epoch entry of this replica's own mastership was applied (Chubby 2.9). */
void master_begin(struct master *m, const struct moment *at);
/* Ends the mastership: every pending and held call is answered NOT_MASTER. Does nothing if there is
 * none. */
void master_end(struct master *m, const struct moment *at);
bool master_serving(const struct master *m);
/* Prepares a mastership for its end: it serves on, but gives no cache leases any more. It is
 * prepared when the log says that none runs, so that the next master need not wait for them. */
void master_handover_prepare(struct master *m, const struct moment *at);
bool master_handover_is_prepared(const struct master *m);
/* Ends the preparation, since this replica runs on: from their next KeepAlives on, sessions get
 * cache leases again. */
void master_handover_end(struct master *m);

/* Sets the replicas that belong to the cell from now on; copied. */
void master_set_servers(struct master *m, const struct master_server *servers, uint32_t count);
/* Sets the address at which clients reach a replica from now on; copied. */
void master_server_moved(struct master *m, struct replica_id replica, struct bytes address);

/* Sets which replica leads, as far as this one knows (0: none). The host calls this each time that
 * it hears from the leader; FindMaster questions that wait are answered then. */
void master_set_leader(struct master *m, const struct moment *at, struct replica_id leader);
/* Returns the epoch of that leader, also before the log has told of it here. */
struct epoch master_epoch(const struct cell_meta *meta, struct replica_id leader);

/* Returns whether clients ask this replica for a master that they have lost, though this replica
 * hears it. */
bool master_clients_search_it(const struct master *m, int64_t now_ns);
/* Handles that news from another replica, which comes twice a second. Returns true if this master
 * hears no client any more, and that replica must lead. The round trip is the longest to a peer. */
bool master_is_unreachable(struct master *m, const struct moment *at, int64_t round_trip_ns);
/* Likewise for the news that another replica has referred clients to this master. */
bool master_misses_referred(struct master *m, const struct moment *at, int64_t round_trip_ns);
/* Returns the time before which such news does not end this mastership. */
int64_t master_stays_until(const struct master *m, int64_t now_ns);
/* Return and take what replicas gossip about referrals. */
struct referral_news master_referral_news(const struct master *m, int64_t now_ns);
void master_referral_news_heard(struct master *m, int64_t now_ns, const struct referral_news *news);
/* Returns whether many clients are still connecting to this replica: they open their standby
 * connections after its start, and return to it after its election. */
bool master_clients_settle(const struct master *m, int64_t now_ns);
/* Returns whether holders are still opening their standby connections to this replica. Unlike the
 * function above, it does not give up after RENEWAL_SETTLE_MAX_NS. */
bool master_awaits_standbys(const struct master *m, int64_t now_ns);
/* Tells that a client's request has arrived which another layer answers. */
void master_client_arrived(struct master *m, int64_t now_ns);

enum request_layer master_request_layer(enum message_kind kind);

/* Returns whether the caller may not make that request at all. Then `ret_refusal` is the answer,
 * with its message in `ret_why`. Meant for requests that other layers answer; master_request()
 * checks by itself. */
bool master_refuses(const struct master *m, const struct request *r, struct reply *ret_refusal,
		    char ret_why[WIRE_TEXT_MAX_BYTES]);

/* Adds an audit record about a request that another layer answered. */
void master_audit(struct master *m, const struct request *r, enum error error, struct bytes why);

/* Handles a request; `r` is borrowed during the call. STATUS belongs to the host and never comes
 * here. */
void master_request(struct master *m, const struct moment *at, struct call_id call,
		    struct stream_id stream, const struct request *r);
/* Forgets the call, since its client is gone. */
void master_call_gone(struct master *m, struct call_id call);
void master_stream_closed(struct master *m, struct stream_id stream);

/* Returns whether no client waits longer if this proposal waits a moment for others. That holds for
 * a request that joins the queue of a lock, but is not the first in it. A holder's release then
 * often shares one write with it. */
bool master_can_wait(const struct master *m, const struct entry *e);

/* Sets how many bytes the log commits at a time. Large changes beyond that wait in the master. */
void master_set_log_window(struct master *m, size_t size_bytes);
/* Limits the rate at which large changes enter the log; 0: no limit. */
void master_set_log_rate(struct master *m, uint64_t bytes_per_s);

/* Takes every applied entry, in order, on every replica. */
void master_applied(struct master *m, const struct moment *at, const struct entry *e,
		    const struct outcome *outcome);

/* Tells that the log refused the proposal. Its call is answered with `error`. Two kinds of entries
 * are proposed again a little later: those that no client asked for (an expiry, the end of a wait
 * or a lock-delay), and those that are never refused for want of room (Release, Cancel, session
 * ends). */
void master_proposal_refused(struct master *m, const struct moment *at, const struct entry *e,
			     enum error error);

/* Sets the capacity that the replicas' memory and disks allow; 0: not known. It may be called at
 * any time. A serving master proposes it in a tick, if it differs from the replicated one by more
 * than a sixteenth. The reserve comes on top: see CELL_RESERVE_DIVISOR. */
void master_set_capacity(struct master *m, uint64_t bytes);

void master_tick(struct master *m, const struct moment *at);
/* Returns when master_tick() must be called, on the clock of moment.now_ns; TIME_NEVER: not at
 * all. */
int64_t master_next_tick(const struct master *m, const struct moment *at);

const struct master_output *master_output(struct master *m);
/* Drops the output that was taken. */
void master_output_done(struct master *m);

/* Returns whether the principal is spiffe://CELL/administrator/NAME. */
bool master_is_named_administrator(struct bytes cell, struct bytes principal);

/* Writes the id of a cell as the protocol has it: its two numbers, the high one first. */
void master_cell_id(const struct cell_meta *meta, uint8_t ret_id[WIRE_CELL_ID_BYTES]);

struct master_counters {
	uint64_t sessions, handles, pending, held;
	uint64_t audit_records_lost; /* audit records for which there was no room in the output */
	/* Requests that were refused, since one client had reached its limit: see quota.c. */
	uint64_t limited_sessions, limited_handles, limited_calls, limited_new_sessions;
	uint64_t cached_copies, changes_waiting;
	uint64_t cache_leases, invalidations, changes_waited; /* since the replica started */
};
void master_counters(const struct master *m, struct master_counters *ret_counters);
/* Returns the limits that clients have reached. The host reports and clears them. */
struct limit_hits *master_limit_hits(struct master *m);

/* Returns the claim clock as of the latest event, or the logged reading if this replica does not
 * serve. A claim's remaining time is its deadline minus this value. */
int64_t master_claim_clock_ms(const struct master *m);
/* Returns how much longer a restored cell grants no locks; 0: it does not wait. */
int64_t master_restore_wait_ns(const struct master *m);

/* Returns the number of the sessions that have sent this master a Renew. */
uint32_t master_gateway_count(const struct master *m);
/* Lists the roots of znodes if the principal may see them. The paths are borrowed from the cell. */
uint32_t master_znode_roots(const struct master *m, struct bytes principal,
			    struct wire_znode_root ret_roots[WIRE_ZNODE_ROOTS_MAX]);

/* Counts the principal's sessions and ZooKeeper sessions that this master has heard from. */
uint32_t master_sessions_of(const struct master *m, struct bytes principal);

/* Slow changes. All fields but the count are of the slowest one. */
struct master_slow {
	uint64_t count;
	const char *action; /* "SetContents"; a constant */
	struct session_id session;
	int64_t received_ns, answered_ns;
	int64_t waited_ns; /* for clients that had cached its nodes, unless it was paced */
	bool was_paced;
	char path[256]; /* path in the cell; empty: about no node, or one with a longer path */
};
/* Takes the slow changes since the last call; returns false if there are none. From now on changes
 * that take `slow_ns` are noted; 0: none. */
bool master_slow_take(struct master *m, int64_t slow_ns, struct master_slow *ret_slowest);

/* Returns NULL, or the invariant that does not hold. */
const char *master_invariants(const struct master *m);

#include "master/census.h"

#endif
