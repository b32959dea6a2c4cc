/*
 * cell: the replicated state, and the one function that changes it (docs/design.md, 4).
 *
 * This is a pure, deterministic state machine: the same entries in the same order give the same
 * state, the same results and the same digest on every replica. It knows nothing of Paxos, clocks
 * or connections; times in it are durations, or the master's wall clock for display.
 *
 * Vocabulary
 *   entry      one command of the log, decoded
 *   revision   the number of an applied entry; the cell's one global order
 *   node       a file or directory; its `instance` is the revision that created it
 *   lock       every node is one; held exclusively or shared, with a FIFO of waiters
 *   ticket     the revision of an Acquire that joined the FIFO; names the waiter
 *   grant      (revision, index): one acquisition; valid until released or taken away
 *   token      the fencing token: the revision at which the hold period began
 *   session    a client; locks and ephemeral nodes live at most as long
 *   znode      a node of ZooKeeper's clients, with contents and children (znodes/znodes.h)
 *   guest      the session of such a client; it belongs to one root of znodes
 *   claim      a session with one hold or wait, and a deadline (claims/claims.h)
 *   handle     a number that the client chose within its session; (session, handle) holds locks
 *   keepers    the open handles of an ephemeral node; it is deleted without them
 *   page       some ended holds of one path, as a part of the history
 *   step       work of a few microseconds: to grant, or to end, one hold, wait or keeper
 *   circle     sessions of which each waits for the next one
 *   row        what is stored for one object: node, lock, session, page, or the cell itself
 *
 * Paths here are inside the cell: "/" is the root, "/a/b" a node; the prefix /ls/<cell> and all
 * syntax belong to wire/path.h, which the master applied before it proposed.
 *
 * Invariants (checked by cell_invariants)
 *   C1  a lock has holders of one mode; exclusive means exactly one
 *   C2  every holder, waiter and keeper belongs to a session of the cell
 *   C3  waiters stand in order of their tickets; one that could have the lock is unfinished work
 *   C4  every node but the root has a parent: a directory, an ephemeral one too, or a znode
 *   C5  every grant's token is at least the node's instance, and at most the revision
 *   C6  the digest equals a digest that is computed over all rows
 *   C7  a session keeps at most CELL_RESULTS_MAX results, none below its lowest unanswered
 *   C8  the pages of a path follow each other, and no hold in them is newer than the cell
 */
#ifndef CHUBBY_CELL_CELL_H
#define CHUBBY_CELL_CELL_H

#include "znode/abbreviation.h"
#include "base/bytes.h"
#include "base/error.h"
#include "base/hold_report.h"
#include "base/ids.h"
#include "base/time.h"
#include "znode/znode.h"

#define CELL_CONTENTS_MAX_BYTES ((size_t)256 << 10)
#define CELL_PATH_MAX_BYTES 1024
#define CELL_NAME_MAX_BYTES 255
/* Only znodes exceed those two limits: see path_alias(). Error messages and the audit log
 * abbreviate such a path as a whole, and keep the longest native directory and its slash. */
#define CELL_LONG_PATH_MAX_BYTES (CELL_PATH_MAX_BYTES + ZNODE_PATH_MAX_BYTES)
#define CELL_SHOWN_PATH_BYTES (CELL_PATH_MAX_BYTES + 1 + ABBREVIATION_SUFFIX_BYTES)
#define CELL_RESULTS_MAX 64 /* stored results of a session; the window of request numbers */
#define CELL_LOCK_DELAY_MAX_NS (60 * NS_PER_S)
#define CELL_LOCK_DELAY_DEFAULT_NS (15 * NS_PER_S)
#define CELL_SESSION_LEASE_MIN_NS (1 * NS_PER_S)
#define CELL_SESSION_LEASE_MAX_NS (60 * NS_PER_S)
#define CELL_GUEST_LEASE_MAX_NS (121 * NS_PER_S)
#define CELL_WAITERS_MAX 100000 /* waiters of one lock */
#define CELL_HOLDERS_MAX 100000 /* holders of one lock; keepers of one node as well */
/* Longest principal, host or command; longer ones are cut, since they are only displayed. */
#define CELL_TEXT_MAX_BYTES 256
#define CELL_ACL_NAMES 3
#define CELL_MEMBERS_MAX_BYTES ((size_t)160 << 10) /* as WIRE_MEMBERS_MAX_BYTES */
/* The newest format of entries and rows: 3 has numbered and ephemeral nodes in a multi, 4 has cache
 * leases and the owners of locks, and 5 has the history and the search for circles. CONTRIBUTING.md
 * lists what 6 and 8 to 11 have. 7 has znodes and guests. */
#define CELL_FORMAT 11
#define CELL_FORMAT_REPORTS 11     /* entry.report, session.end_report and past_hold.report */
#define CELL_FORMAT_SERIES 10      /* history_page.series */
#define CELL_FORMAT_DELAY_MARKS 9  /* cell_meta.delay_marks */
#define CELL_FORMAT_ABSENCE 9      /* lock_waiter.is_absent */
#define CELL_FORMAT_RESTORE_WAIT 9 /* cell_meta.restore_wait */
#define CELL_FORMAT_CONTAINERS 9   /* an empty container is admitted as part of a lock */
#define CELL_FORMAT_HISTORY_KEPT 9 /* a lower derived capacity does not trim the history */
#define CELL_FORMAT_OPEN_LOCK 8    /* NODE_CREATE may acquire, and CLOSE may delete */
#define CELL_FORMAT_PARTS 8        /* change.part, and entry.ends_guests_atomically */
#define CELL_FORMAT_CROWDS 8       /* history pages have `crowd` and `acl_hash` */
#define CELL_FORMAT_SPACE 8        /* the capacity, and directory quotas */
#define CELL_FORMAT_PRUNE 8        /* ENTRY_PRUNE, and node_delete.unused_since */
#define CELL_FORMAT_CLAIMS 8
#define CELL_FORMAT_DEATHS 8
#define CELL_FORMAT_ZNODES 7
#define CELL_FORMAT_LONG_PATHS 8
#define CELL_FORMAT_CACHE 4
#define CELL_FORMAT_RANGES 8 /* address ranges in rights, and ZNODE_IDENTITIES_MAX_BYTES */
#define CELL_FORMAT_CACHE_END 6
#define CELL_FORMAT_OWNERS 4
#define CELL_FORMAT_HISTORY 5
#define CELL_FORMAT_CIRCLES 5
#define CELL_FORMAT_ORIGINS 5 /* an entry that concerns caches is bound to its origin_epoch */
#define CELL_FORMAT_BATCHES 6 /* entry.batch, ENTRY_CONTINUE, and rows of unfinished work */
#define CELL_FORMAT_SHARES 6  /* a full history evicts from the principal that uses most of it */
/* A multi grants no lock of a node that it deletes. */
#define CELL_FORMAT_NO_LAST_GRANT 6
#define CELL_FORMAT_EPOCH_BEGAN 6
#define CELL_FORMAT_ORDER 6 /* an entry names the entry of its session that it must follow */
#define CELL_FORMAT_LINEAGE 6
#define CELL_FORMAT_OUTER_LIMIT 6 /* the search for a circle counts outer sessions */
#define CELL_FORMAT_CLOCK 6       /* an epoch raises the revision by the clock */
#define CELL_DELAY_MARKS_MAX 64   /* one for each second of the longest lock-delay */
#define CELL_LINEAGE_MAX_BYTES ((size_t)8 << 10)
#define CELL_CACHE_LEASE_MAX_NS (60 * NS_PER_S)
#define CELL_CACHED_NAMES_BYTES 128
#define CELL_NUMBER_DIGITS 20     /* of a numbered node */
#define CELL_REASON_MAX_BYTES 528 /* of a revocation: a principal, some words, and the reason */
#define CELL_BATCH_MAX 1024u      /* steps that take a few milliseconds */
#define CELL_WITHIN_MAX 16        /* sessions around a session */

enum node_kind { NODE_FILE = 1, NODE_DIRECTORY = 2, NODE_ZNODE = 3 };
enum lock_mode { LOCK_FREE = 0, LOCK_SHARED = 1, LOCK_EXCLUSIVE = 2 };
enum acl_use { ACL_READ, ACL_WRITE, ACL_CHANGE };

struct digest {
	uint64_t high;
	uint64_t low;
};

struct grant {
	struct revision revision;
	uint32_t index; /* its number among the grants of that revision */
};

/* ---- entries ------------------------------------------------------------------------------ */

enum entry_kind {
	ENTRY_EPOCH = 1, /* first entry of every mastership */
	ENTRY_SESSION_CREATE,
	ENTRY_SESSION_END, /* closed by the client, or expired (then bound to the epoch) */
	ENTRY_NODE_CREATE,
	ENTRY_NODE_DELETE,
	ENTRY_NODE_WRITE,
	ENTRY_NODE_SET_ACL,
	ENTRY_KEEP, /* a handle of an ephemeral node was opened */
	/* A handle is closed, and loses what it has: its hold, its wait, its place as a keeper. */
	ENTRY_CLOSE,
	/* Deletes an ephemeral node without keepers; GUARD_FAILED if it has some, NOT_EMPTY,
	 * LOCK_HELD while held or in lock-delay. */
	ENTRY_NODE_REAP,
	ENTRY_ACQUIRE,
	ENTRY_RELEASE,
	/* A waiter leaves the queue, by itself or by its deadline (epoch-bound); ALREADY_HELD with
	 * the grant if it got the lock before. */
	ENTRY_CANCEL,
	ENTRY_LOCK_DELAY_END, /* epoch-bound */
	ENTRY_REVOKE,         /* takes a grant away, for an administrator; starts the lock-delay */
	/* Several operations, all or none; result.grant is that of the first ACQUIRE; when refused,
	 * result.generation is the index of the operation that was refused. */
	ENTRY_MULTI,
	ENTRY_SESSION_MARK,   /* remaining lease time of silent sessions (epoch-bound) */
	ENTRY_SESSION_UNMARK, /* entry.session is not silent any more */
	ENTRY_SESSION_CACHES, /* the session caches from now on */
	ENTRY_LEASE_RAISE,    /* raises the cell's longest session lease */
	ENTRY_DIGEST,         /* compares the digests of all replicas at this revision */
	ENTRY_CACHE_TERMS,    /* says what a new master has to wait for (epoch-bound) */
	/* Sets the limits that it names, and removes a portion of the pages beyond them. */
	ENTRY_HISTORY_LIMITS,
	ENTRY_CONTINUE,          /* does a batch of the work that earlier entries left unfinished */
	ENTRY_SESSION_CACHE_END, /* the session caches no more */
	/* Makes a guest if entry.session is 0, and begins a visit, which the entry's revision names
	 * (epoch-bound). result.session is the guest. SESSION_EXPIRED: the root has no such one. */
	ENTRY_VISIT,
	/* The operations of the guest entry.session, all or none (epoch-bound). If the ordinal is
	 * used, result.session is the guest, an error is the refusal of an operation, and
	 * result.generation is the index of that one. Otherwise the error is UNAVAILABLE for a
	 * later ordinal, and OUTCOME_UNKNOWN for an earlier one or another visit. */
	ENTRY_CHANGE,
	ENTRY_CAPACITY, /* sets the derived capacity, or the override */
	ENTRY_QUOTA,    /* sets the limits of a directory that it names */
	/* Deletes those of its nodes that are unused; result.generation is their number. */
	ENTRY_PRUNE,
	ENTRY_CLAIM, /* claims/claims.h describes these four */
	ENTRY_EXTEND,
	ENTRY_UNCLAIM,
	ENTRY_CLAIM_CLOCK,
	ENTRY_KIND_END,
};

/* Properties of an entry type. The table in entries/rules.c assigns them. */
enum entry_trait {
	ENTRY_NEEDS_SESSION = 1,
	ENTRY_EPOCH_BOUND = 2,  /* The entry takes effect only in its `guard_epoch`. */
	ENTRY_CHANGES_DATA = 4, /* The entry may have to wait for cache invalidations. */
	ENTRY_BATCHED = 8,      /* The field `batch` limits the entry's work. */
	/* The master proposes the entry again if the log refuses it. Its only pointer is
	 * the reason of a revocation. */
	ENTRY_RETRIED = 16,
};

enum session_end_reason {
	SESSION_END_CLOSED = 1, /* closed by the client: locks are free at once */
	SESSION_END_EXPIRED,    /* its lease ran out: lock-delay applies */
	SESSION_END_REVOKED,    /* ended by an administrator: lock-delay applies */
	SESSION_END_IDLE,       /* had no handles and no calls for a minute: lock-delay applies */
	SESSION_END_DIED,       /* its process was reported dead: lock-delay applies */
	/* The same, but the reporter asked to skip the lock-delay. */
	SESSION_END_DIED_NO_DELAY,
};

#define SESSION_END_LAST SESSION_END_DIED_NO_DELAY

static inline bool session_end_is_death(enum session_end_reason reason)
{
	return reason == SESSION_END_DIED || reason == SESSION_END_DIED_NO_DELAY;
}

/* The grant that a sequencer names (Chubby 2.4). */
struct grant_guard {
	uint64_t instance;
	enum lock_mode mode; /* LOCK_FREE: no grant is named */
	struct grant grant;
	struct revision token;
};

/* The terms tell a new master which copies clients may still read. */
struct cache_terms {
	int64_t lease_ns; /* longest cache lease that may run; 0: none runs */
	/* Directories whose names may be cached, as a set of CELL_CACHED_NAMES_BYTES: see
	 * cached_names_bit(). Empty: none. */
	struct bytes names;
};

/* A request for a lock. */
struct acquisition {
	uint64_t instance;
	struct handle_id handle;
	enum lock_mode mode;
	bool try_only; /* gives BUSY instead of joining the FIFO */
	/* Lock-delay that follows if the holder of this grant fails. */
	int64_t lock_delay_ns;
	int64_t wait_ns;      /* longest wait in the queue; 0: no limit */
	struct bytes owner;   /* for display */
	bool refuse_deadlock; /* gives what cell_circle_find() says */
	bool probe;           /* see struct lock_waiter */
};

/* The body of the four entries about claims. */
struct claim_change {
	int64_t clock_ms;                        /* the master's reading of the claim clock */
	struct bytes path, principal, realm, id; /* identify the claim; not in CLAIM_CLOCK */
	int64_t life_ms;                         /* CLAIM and EXTEND */
	struct revision token;                   /* EXTEND: the expected token; 0: any */
	uint32_t expire_count;                   /* CLAIM_CLOCK */
	struct revision delays_through;          /* CLAIM_CLOCK; 0: it marks no lock-delays */
	const uint64_t *absent; /* CLAIM_CLOCK: the numbers of claims whose callers are away */
	uint32_t absent_count;
	bool reaps; /* UNCLAIM: an ephemeral file that is now unused is deleted */

	/* The remaining fields belong to CLAIM. */
	bool try_only;
	/* The caller may create the file, or use an existing one that has its parent's ACL. */
	bool creates;
	bool ephemeral;    /* applies to a new file */
	uint64_t instance; /* the node that the caller may write; 0: none */
	enum lock_mode mode;
	uint32_t principal_max; /* limits the claims of the principal; 0: no limit */
	uint32_t pid;
	struct bytes host, command, owner;
};

/* Charged bytes and nodes. In a limit, 0 means unlimited. */
struct space_use {
	uint64_t bytes, nodes;
};

struct history_limits {
	uint32_t holds; /* of each path; 0: the cell keeps no history */
	int64_t age_ms;
	uint64_t size_bytes; /* of all pages */
};

/*
 * One entry. The decoder owns the bytes that it points to; they are borrowed for the duration of
 * cell_apply().
 *
 * Exactly-once: an entry whose `session` and `number` are not zero gives its stored result again
 * when it is applied again. `origin_epoch` and `origin_number` identify the proposal to the master
 * that made it; they are not kept in the state.
 */
struct entry {
	enum entry_kind kind;
	struct epoch origin_epoch;
	uint64_t origin_number;
	int64_t wall_unix_ms; /* the master's clock, for display and for the history */
	struct session_id session;
	uint64_t number;            /* request number, from 1; 0: not exactly-once */
	uint64_t lowest_unanswered; /* results below this number are dropped */
	/* The number of a request of the session that must have been applied, unless its result is
	 * dropped. Otherwise this entry changes nothing: UNAVAILABLE, and no result is stored.
	 * 0: none. */
	uint64_t after;
	/* The epoch in which the entry counts; in another one it changes nothing: EPOCH_CHANGED,
	 * and no result is stored. Epoch-bound entries need it; others may have it (0: not
	 * bound). */
	struct epoch guard_epoch;
	/* The grant that must still be held, or else the result is SEQUENCER_INVALID. A request
	 * that was applied before gets its stored result all the same. */
	struct grant_guard guard_grant;
	/* The steps after which the entry leaves its work unfinished: see unfinished.c. 0: it does
	 * all of it. */
	uint32_t batch;
	uint32_t weight; /* not in the log: all steps that its proposer expects */
	/* The batch never divides the ephemeral nodes of one guest: see znodes/guest_end.c. */
	bool ends_guests_atomically;
	/* RELEASE, CLOSE and a client's own SESSION_END: a packed struct hold_report for the holds
	 * that the entry ends. */
	uint64_t report;

	union {
		struct {
			struct replica_id master;
			struct ballot ballot; /* lets the master recognise its own entry */
			/* A time that two clocks have reached, for cell_revision_at(); 0: none. */
			int64_t clock_unix_ms;
		} epoch;
		struct {
			struct bytes principal;
			struct bytes host;
			struct bytes command;
			uint32_t pid;
			int64_t lease_ns;
			bool caches;
			struct session_id within; /* see struct session */
			uint64_t nonce;
		} session_create;
		struct {
			enum session_end_reason reason;
		} session_end; /* the session is entry.session */
		struct {
			struct bytes path;
			enum node_kind kind;
			struct bytes contents;
			bool ephemeral; /* (entry.session, handle) becomes the first keeper */
			bool exclusive; /* an existing node is an error; otherwise it is opened */
			struct bytes acl[CELL_ACL_NAMES]; /* empty: inherited */
			struct handle_id handle;          /* the handle that is opened */
			bool must_exist; /* a missing node is HANDLE_STALE; it is not created */
			/* The handle also acquires the lock, all or nothing, if the node is new, is
			 * `acquire.instance`, or has the kind and the ACL of a new one. */
			bool acquires;
			struct acquisition acquire;
		} node_create;
		struct {
			uint64_t instance;
			uint64_t expected_generation; /* generation of the contents; 0: any */
			/* Not 0: GUARD_FAILED unless the node is unused, and has not been locked
			 * after this revision. */
			struct revision unused_since;
		} node_delete;
		struct {
			uint32_t count; /* at most PRUNE_NODES_MAX */
			const uint64_t *instances;
			struct revision unused_since; /* as in node_delete */
			/* Not 0: a batch of the znodes below this root is deleted instead. */
			uint64_t znode_root;
		} prune;
		struct {
			uint64_t instance;
			uint64_t expected_generation; /* 0: any */
			struct bytes contents;
		} node_write;
		struct {
			uint64_t instance;
			uint64_t expected_generation; /* generation of the ACL; 0: any */
			struct bytes acl[CELL_ACL_NAMES];
		} node_set_acl;
		struct {
			uint64_t instance;
			struct handle_id handle;
			bool reaps; /* CLOSE: an ephemeral node that is now unused is deleted */
		} keep;             /* KEEP, CLOSE, REAP */
		struct acquisition acquire;
		struct {
			uint64_t instance;
			struct handle_id handle;
		} release;
		struct {
			uint64_t instance;
			struct handle_id handle;
			struct revision ticket; /* ticket that must match; 0: any */
			bool expired;           /* ended by its deadline, not by its owner */
		} cancel;
		struct {
			uint64_t instance;
			struct revision began; /* beginning of the lock-delay that is to end */
		} lock_delay_end;
		struct {
			uint64_t instance;
			struct grant grant;
			struct bytes reason; /* for the history */
		} revoke;
		struct {
			uint32_t count;
			const struct multi_op *ops; /* guards first, then operations */
		} multi;
		struct {
			uint32_t count;
			const struct session_mark *marks;
		} session_mark;
		struct {
			int64_t lease_ns;
		} lease_raise;
		struct {
			struct revision revision; /* revision of the state that was digested */
			struct digest digest;
		} digest;
		struct cache_terms cache_terms;
		struct {
			bool has_holds;
			struct history_limits limits; /* an age or a size of 0 stays */
		} history_limits;
		struct {
			uint64_t root; /* instance */
			/* The rest is for a new guest. The master checks a known one's password. */
			struct bytes password;
			int64_t lease_ns;
			struct bytes principal, host, command;
		} visit;
		struct {
			uint64_t root, visit, ordinal;
			struct bytes identities;
			uint32_t count;
			const struct znode_op *ops;
			struct change_part part; /* instead of `ops`: see znodes/parts.c */
			bool long_paths; /* otherwise new znodes have the limits of native nodes */
		} change;
		struct {
			uint64_t bytes; /* 0: none */
			bool is_override;
		} capacity;
		struct {
			struct bytes path;
			bool has_bytes, has_nodes;
			struct space_use limit;
		} quota;
		struct claim_change claim;
	};
};

bool entry_has(const struct entry *e, enum entry_trait trait);
/* Copies an entry and all that it points to into one block, and returns the size of that block.
 * `to` may be NULL. */
size_t entry_copy(const struct entry *e, struct entry *to);

/* Returns the request for a lock that an ACQUIRE or a NODE_CREATE contains, or NULL. The result
 * of the entry names the node. */
static inline const struct acquisition *entry_acquisition(const struct entry *e)
{
	if (e->kind == ENTRY_NODE_CREATE && e->node_create.acquires)
		return &e->node_create.acquire;
	return e->kind == ENTRY_ACQUIRE ? &e->acquire : NULL;
}

enum multi_kind {
	MULTI_GUARD_EXISTS = 1,
	MULTI_GUARD_ABSENT,
	MULTI_GUARD_GENERATION,
	MULTI_GUARD_HOLDER,
	MULTI_GUARD_TOKEN,
	MULTI_CREATE,
	MULTI_WRITE,
	MULTI_DELETE,
	MULTI_ACQUIRE, /* never joins the queue */
	MULTI_RELEASE,
};

#define MULTI_OPS_MAX 64
#define PRUNE_NODES_MAX MULTI_OPS_MAX /* struct changed_paths has room for these */

struct multi_op {
	enum multi_kind kind;
	struct bytes path;
	uint64_t instance; /* 0: whichever node is at the path */
	/* Generation (WRITE, DELETE: the expected one; 0: any), token, or the holder's session. */
	uint64_t number;
	struct handle_id handle;
	enum lock_mode mode;
	enum node_kind node_kind;
	struct bytes contents;
	/* CREATE: a number of CELL_NUMBER_DIGITS digits is appended to the path. The numbers of one
	 * multi follow each other, from result.instance on. They are revisions. */
	bool numbered;
	bool ephemeral; /* CREATE: the session itself is its keeper, as handle 0 */
};

struct session_mark {
	struct session_id session;
	int64_t left_ns;
};

/* ---- objects: read-only for other layers -------------------------------------------------- */

struct keeper {
	struct session_id session;
	struct handle_id handle;
};

/* The further fields of a znode. chubby.proto explains them, in Znode. */
struct znode {
	const struct node *root; /* derived; it may be this node */
	uint64_t children_generation;
	struct bytes rights; /* owned, as the names of ACLs are */
	uint32_t writes, children_made, rights_writes;
	uint32_t guest_count, ephemeral_count; /* of a root; derived */
	bool is_null, container;
};

struct node {
	uint64_t instance;
	uint64_t parent;   /* instance of the parent; 0 for the root */
	struct bytes path; /* owned */
	enum node_kind kind;
	bool ephemeral;
	/* Its waiters and keepers are still to be removed. Only its row shows it; no lookup
	 * does. */
	bool deleted;
	struct bytes contents;        /* owned; empty for directories */
	uint64_t contents_generation; /* revision of the last write; files only */
	uint64_t acl_generation;
	uint64_t checksum;       /* XXH3-64 of the contents */
	const struct bytes *acl; /* CELL_ACL_NAMES names of ACL files; see node_acl() */
	uint32_t child_count;    /* derived */
	uint32_t keeper_count;
	struct keeper *keepers; /* owned, ascending */
	int64_t created_unix_ms;
	int64_t modified_unix_ms;
	/* NULL until the first acquire. Unless the lock is in use, read its instance, generation
	 * and period through node_lock(): idle locks may share one struct (compact_locks.c). */
	struct lock *lock;
	struct {
		uint64_t generation;
		struct revision period;
	} compact_lock;
	struct znode *znode; /* NULL unless it is a znode */
};

static inline bool node_is_znode_root(const struct node *n)
{
	return n->znode != NULL && n->znode->root == n;
}

/* Returns the names of the ACLs that count for the node. A znode has those of its root. */
static inline const struct bytes *node_acl(const struct node *n)
{
	return n->znode != NULL ? n->znode->root->acl : n->acl;
}

struct lock_holder {
	struct session_id session;
	struct handle_id handle;
	struct grant grant;
	int64_t lock_delay_ns;
	int64_t since_unix_ms;
	struct bytes owner; /* owned */
};

struct lock_waiter {
	struct session_id session;
	struct handle_id handle;
	struct revision ticket;
	enum lock_mode mode;
	bool probe;     /* it awaits any one of several locks, so it is no part of a circle */
	bool is_absent; /* it is a claim whose caller is away, so the lock passes over it */
	int64_t lock_delay_ns;
	int64_t wait_ns;
	int64_t since_unix_ms;
	struct bytes owner; /* owned */
};

/* The arrays of holders and waiters may have gaps (gaps.h), except in a row. Only their first
 * elements may be accessed directly; otherwise use lock_holder_at() and lock_waiter_at(). */
struct lock {
	uint64_t instance; /* instance of its node */
	enum lock_mode mode;
	uint64_t generation;    /* rises whenever the lock goes from free to held */
	struct revision period; /* beginning of the hold period: the fencing token */
	uint32_t holder_count;
	struct lock_holder *holders;            /* owned, in order of their grants */
	uint32_t waiter_count, absent_count;    /* the first includes the second */
	struct lock_waiter *waiters;            /* owned, FIFO */
	struct gaps *holder_gaps, *waiter_gaps; /* owned; NULL: none */
	/* Lock-delay in force; delay_ns 0: none. After a failed shared hold it bars exclusive
	 * requests only. */
	int64_t delay_ns;
	struct revision delay_began;
	enum lock_mode delay_after;
};

/* Returns the number of gaps in front of the element at that position. */
uint32_t gaps_before(const struct gaps *g, uint32_t position);

static inline struct lock_holder *lock_holder_at(const struct lock *l, uint32_t position)
{
	return l->holders + position +
	       (l->holder_gaps != NULL ? gaps_before(l->holder_gaps, position) : 0);
}

static inline struct lock_waiter *lock_waiter_at(const struct lock *l, uint32_t position)
{
	return l->waiters + position +
	       (l->waiter_gaps != NULL ? gaps_before(l->waiter_gaps, position) : 0);
}

/* Returns a shallow copy of the node's lock, which must exist. */
struct lock node_lock(const struct node *n);

/* Returns whether a new request would have to queue behind others. */
static inline bool lock_has_present_waiters(const struct lock *l)
{
	return l->waiter_count > l->absent_count;
}

static inline bool lock_is_in_use(const struct lock *l)
{
	return l->holder_count > 0 || l->waiter_count > 0 || l->delay_ns > 0;
}

/* Returns the number of holders whose grants are not newer than this one. */
uint32_t lock_holders_until(const struct lock *l, struct grant grant);
/* Returns the number of waiters whose tickets are older than this one. */
uint32_t lock_waiters_before(const struct lock *l, struct revision ticket);

/* The answer to a request, which is stored and given again when the request is repeated. It has
 * numbers only, and at most 128 bytes when stored. */
struct result {
	enum error error;
	struct revision revision; /* revision at which the request was applied */
	/* Node created, opened, written. STORAGE_FULL: the directory at its quota; 0: the cell. */
	uint64_t instance;
	/* Generation of the contents after a write or open; the current one after a
	 * GENERATION_MISMATCH; of the ACL after SET_ACL. */
	uint64_t generation;
	struct session_id session; /* SESSION_CREATE: the new session */
	struct grant grant;        /* ACQUIRE: the grant, if there is one */
	struct revision token;     /* fencing token of that grant */
	uint64_t lock_generation;
	struct revision ticket; /* ACQUIRE that joined the FIFO; 0: granted or failed */
	bool created;           /* NODE_CREATE: the node was made, not found */
	enum node_kind kind;    /* NODE_CREATE: kind of the node at the path */
};

/* Returns whether an acquisition has got the lock, or a position in its queue. */
static inline bool result_joins_lock(const struct result *r)
{
	return r->error == ERROR_OK && (r->grant.revision.n != 0 || r->ticket.n != 0);
}

struct stored_result {
	uint64_t number;
	enum entry_kind kind;
	struct result result;
};

/* The further fields of a guest. */
struct guest {
	uint64_t root;    /* instance */
	uint64_t visit;   /* revision at which its latest visit began */
	uint64_t ordinal; /* of the last Change of that visit */
	uint8_t password[GUEST_PASSWORD_BYTES];
	uint32_t ephemeral_count; /* derived, as is the next field */
	uint32_t ephemeral_path_bytes;
	struct bytes staged; /* owned; the parts of a Change whose last part is still to come */
};

/* The further fields of a claim. */
struct cell_claim {
	uint64_t instance;      /* of its node */
	struct bytes realm, id; /* owned; the id is a secret */
	int64_t deadline_ms;    /* by the claim clock */
	bool collected;         /* an entry has returned its grant to a caller */
};

struct session {
	struct session_id id;
	struct bytes principal; /* owned, as the other texts */
	struct bytes host;
	struct bytes command;
	int64_t lease_ns;
	bool caches;
	/* Its holds, waits and keepers are still to be removed. Its entries are refused. */
	bool ended;
	enum session_end_reason end_reason; /* 0 unless it has ended */
	int64_t created_unix_ms;
	/* An older session, perhaps gone, that keeps its locks until this one ends. 0: none. */
	struct session_id within;
	/* Chosen by the client, to distinguish sessions whose id a rollback repeats. 0: none. */
	uint64_t nonce;
	uint64_t end_report; /* entry.report of its end, for the holds that later batches end */
	/* Lease time that was left when the master of `mark_epoch` saw the session silent; -1: it
	 * is not silent. */
	int64_t mark_left_ns;
	struct epoch mark_epoch;
	uint64_t lowest_unanswered;
	uint32_t borrowed_bytes; /* its persistent growth beyond the capacity or a quota */
	uint32_t result_count;
	struct stored_result *results; /* owned, ascending by number */
	uint32_t pid;
	/* Instances of the locks that it holds or waits for, ascending, with repetitions.
	 * Derived. */
	uint32_t lock_count;
	uint64_t *locks;
	struct guest *guest;      /* NULL unless it is a guest */
	struct cell_claim *claim; /* NULL unless it is a claim */
};

/* The pages of a path form up to three series: see history_series.c. These values are stored. */
enum history_series { SERIES_RECENT, SERIES_ABNORMAL, SERIES_NORMAL, SERIES_END };

struct history_page {
	uint64_t first; /* number of its first hold */
	struct bytes path;
	/* Each hold of the path that ended after this time is in this page, or in a later one. It
	 * is 0 outside SERIES_RECENT, where it has no meaning. */
	int64_t complete_after_unix_ms;
	struct bytes holds; /* owned; history_holds.c has their form */
	uint64_t acl_hash;  /* history_acl_hash() of the ephemeral nodes that were held; else 0 */
	uint32_t crowd;     /* marks a one-off name: see history_crowds.c */
	uint32_t series;    /* enum history_series */
};

/* All fields are zero before CELL_FORMAT_HISTORY. */
struct history_meta {
	struct history_limits limits; /* all zero: the defaults */
	uint64_t last_number;         /* of the hold that ended last */
	int64_t began_unix_ms;        /* the cell has noted every end since then */
	int64_t forgotten_unix_ms;    /* latest end of a path that has lost all its pages */
};

/* Limits everything below a path. */
struct directory_quota {
	struct bytes path; /* owned */
	struct space_use limit;
	struct space_use initial; /* usage when the quota was set, while it is above the limit */
};

/* All fields are zero before CELL_FORMAT_SPACE. */
struct space_meta {
	uint64_t derived_bytes, override_bytes; /* of the capacity; 0: none */
	uint64_t excess_bytes;                  /* the reserve begins so far above the capacity */
	uint64_t history_kept_bytes; /* the history may have this much despite the capacity */
	uint32_t quota_count;
	struct directory_quota *quotas; /* owned, in byte order of their paths */
	uint64_t quotas_checksum;       /* derived; represents them in the digest */
};

/* See delay_marks.c. */
struct delay_mark {
	struct revision through;
	int64_t clock_ms;
};

/* The time in which a restored cell grants no lock; see restore_wait.c. */
struct restore_wait {
	int64_t until_ms;    /* on the claim clock; 0: the cell does not wait */
	uint64_t open_below; /* After that time, locks of lower instances are open already. */
};

struct cell_meta {
	uint64_t cell_id_high;
	uint64_t cell_id_low;
	struct bytes name; /* owned */
	struct revision revision;
	struct epoch epoch;
	struct replica_id master; /* master of that epoch */
	struct ballot master_ballot;
	uint8_t handle_key[32];   /* secret of the handle MACs */
	int64_t longest_lease_ns; /* longest session lease ever granted */
	int64_t wall_unix_ms;     /* display clock: see clock_follow() in apply.c */
	/* Owned; written by the engine: the members of the cell, if they have changed since it was
	 * made. No part of the digest. */
	struct bytes members;
	/* Format that every replica can read, from 3 on; before that 0. The master
	 * proposes only what this format has. No part of the digest. */
	uint32_t format;
	struct cache_terms cache; /* owned */
	struct history_meta history;
	struct space_meta space;
	int64_t claim_clock_ms; /* the highest reading that an entry has carried */
	uint32_t delay_mark_count;
	struct delay_mark *delay_marks; /* owned, ascending */
	struct restore_wait restore_wait;
	/* Revision at which the epoch began; 0: not known. The cell has had each revision since
	 * then. Before it, some may have been skipped. */
	struct revision epoch_began;
	/* The revision with which the cell began, or at which it got CELL_FORMAT_CLOCK; else 0. No
	 * part of the digest. */
	struct revision first_revision;
	/* Owned; written by the engine (engine/lineage.h). No part of the digest. */
	struct bytes lineage;
};

/* ---- effects ------------------------------------------------------------------------------- */

enum effect_kind {
	/* A waiter got the lock: session, handle, instance, ticket, grant, token. */
	EFFECT_GRANTED = 1,
	/* A waiter left without the lock: session, handle, ticket; error says why. */
	EFFECT_WAIT_ENDED,
	/* A holder lost the lock or released it: session, handle, instance, grant. With a ticket,
	 * it is a claim that is back in the queue. */
	EFFECT_HOLD_ENDED,
	EFFECT_SESSION_CREATED,  /* session */
	EFFECT_SESSION_ENDING,   /* session, reason: it has ended, but work is left for later */
	EFFECT_SESSION_ENDED,    /* session, reason: nothing is left of it */
	EFFECT_NODE_CREATED,     /* instance */
	EFFECT_NODE_CHANGED,     /* instance: contents or ACL */
	EFFECT_NODE_DELETED,     /* instance: handles on it are stale */
	EFFECT_LOCK_DELAY_BEGAN, /* instance, delay_ns, revision */
	EFFECT_LOCK_DELAY_ENDED, /* instance */
	EFFECT_EPOCH,            /* a mastership began */
	EFFECT_NODE_REAPABLE,    /* instance: it may be deleted: cell_reapable_after() */
	EFFECT_DIGEST_DIFFERS, /* the entry's digest is not that of this replica at that revision */
};

struct effect {
	enum effect_kind kind;
	struct session_id session;
	struct handle_id handle;
	uint64_t instance;
	uint64_t parent;     /* NODE_…: instance of the parent */
	struct bytes path;   /* NODE_…: path of the node, also of one that is deleted; borrowed */
	bool written;        /* NODE_CHANGED: its contents, not its ACL */
	bool of_claim;       /* GRANTED, WAIT_ENDED, HOLD_ENDED: the session is, or was, a claim */
	uint64_t root;       /* NODE_… of a znode: instance of its root; otherwise 0 */
	struct bytes rights; /* of that znode; borrowed */
	struct revision ticket;
	struct grant grant;
	struct revision token;
	uint64_t lock_generation;
	enum lock_mode mode;
	enum session_end_reason reason;
	enum error error;
	int64_t delay_ns;
	union {
		int64_t waited_ms;         /* GRANTED: time in the queue, by the display clock */
		int64_t claim_deadline_ms; /* HOLD_ENDED of a claim */
	};
	struct revision revision;
	uint64_t skipped; /* EPOCH: so many revisions before `revision` were left out */
};

struct outcome {
	struct result result;
	bool repeated; /* the result was stored before; nothing changed */
	uint32_t effect_count;
	const struct effect *effects; /* borrowed until the next cell_apply() */
	/* CHANGE that succeeded: the node of each operation as that left it; borrowed likewise. */
	const struct znode_view *views;
	/* The last part of a CHANGE: that entry with all operations; borrowed likewise. Or NULL. */
	const struct entry *assembled;
};

/* ---- the cell ------------------------------------------------------------------------------ */

struct cell;

struct cell_genesis {
	uint64_t cell_id_high;
	uint64_t cell_id_low;
	struct bytes name;
	uint8_t handle_key[32];
	int64_t wall_unix_ms;
	uint32_t format; /* see struct cell_meta */
};

/* Makes an empty cell with its root directory, as genesis stores it. */
struct cell *cell_new(const struct cell_genesis *genesis);
void cell_free(struct cell *c);
/* Makes this cell a new one that keeps the nodes, their contents, and the claims that hold locks.
 * All sessions end as if they had failed, and the former members are forgotten. Revision and epoch
 * go on from their values, or from the given ones where those are larger. */
void cell_become_successor(struct cell *c, const struct cell_genesis *genesis,
			   struct revision revision, struct epoch epoch);
/* Bars all locks of a successor for that time, which may be 0. An older format does not wait. */
void cell_restore_wait_begin(struct cell *c, int64_t wait_ms);
/* Returns whether that wait bars the lock of the node; NULL: of a node that does not exist yet. */
bool cell_restore_wait_bars(const struct cell *c, const struct node *n);

/* Revisions and epochs that are reserved for each second of a cell's life: far more than it can
 * use. So a cell whose numbers begin at the Unix time in seconds times these is above every cell
 * that was made before it, as long as the clocks of their machines agree. */
#define CELL_REVISIONS_PER_S (UINT64_C(1) << 20)
#define CELL_EPOCHS_PER_S (UINT64_C(1) << 10) /* a lease has 100 ms at least */
/* Highest first revision of a cell: what is left above is enough for its life. */
#define CELL_REVISION_START_MAX (REVISION_MAX / 4 * 3)
/* Does what cell_new() does, for a cell that may take the place of another one: its revisions, and
 * with them its session numbers and fencing tokens, begin at the time in `genesis`. */
struct cell *cell_new_by_clock(const struct cell_genesis *genesis);
/*
 * Returns the least revision of an epoch that begins at that time. If all disks go back to an
 * earlier state, the next epoch so begins above every token that the cell has forgotten. It is
 * halfway between the cell's first revision and that of a cell that is made at that time. The other
 * half lets a successor begin above it, although its clock is behind by half of this cell's age.
 */
struct revision cell_revision_at(const struct cell *c, int64_t unix_ms);

/* Applies the entry at the next revision (a MULTI, a CHANGE or an EPOCH may take several; genesis
 * is 1). It never fails: a refused request is a result. An entry that makes no sense, which a
 * decoder let pass, is MALFORMED and changes nothing but the revision. `ret_outcome` is borrowed
 * until the next call. */
void cell_apply(struct cell *c, const struct entry *e, struct outcome *ret_outcome);

/* The steps that an entry would take now. A batch can stop the divisible ones. */
struct entry_steps {
	uint32_t divisible, fixed;
};
struct entry_steps cell_entry_steps(const struct cell *c, const struct entry *e);
/* Returns whether ENTRY_CONTINUE has work to do. */
bool cell_has_unfinished(const struct cell *c);

const struct cell_meta *cell_meta(const struct cell *c);
/* Returns the newest mark of lock-delays; zeros if there is none. */
struct delay_mark cell_delays_marked(const struct cell_meta *m);
/* Returns a reading of the claim clock at which the lock-delay of that revision had begun. Without
 * a mark, that reading is in the far future. */
int64_t cell_delay_began_ms(const struct cell_meta *m, struct revision began);
/* Sets the members, which are copied; at most CELL_MEMBERS_MAX_BYTES. Every replica sets the same
 * ones after the same entry. */
void cell_set_members(struct cell *c, struct bytes members);
/* Sets the lineage in the same way; at most CELL_LINEAGE_MAX_BYTES. */
void cell_set_lineage(struct cell *c, struct bytes lineage);

/*
 * The marks in cell_meta.lineage: one for each of the newest slots that began an epoch. They
 * identify a history. The engine compares them with those of other replicas (engine/lineage.h), and
 * the master with the bookmarks of clients (master/sessions/rollback.c).
 */
struct lineage_mark {
	struct slot slot;
	uint64_t checksum; /* of the slot's value */
};

/* A replica or client that has missed more elections than these cannot be compared. */
#define LINEAGE_MARKS_MAX 256

/* Appends `lineage` with a further mark to the buffer, which must take CELL_LINEAGE_MAX_BYTES. */
void lineage_add(struct bytes lineage, struct slot slot, uint64_t checksum,
		 struct buffer *ret_lineage);
/* Returns the newest mark up to that slot; all zero if there is none. */
struct lineage_mark lineage_mark_at(struct bytes lineage, struct slot applied);
/* Raises the format, if it is lower. Every replica does so after the same entry. */
void cell_raise_format(struct cell *c, uint32_t format);
/* Returns whether the entry's type may be proposed in the cell's data format. */
bool cell_format_has_type(const struct cell *c, const struct entry *e);
struct digest cell_digest(const struct cell *c);
bool digest_equal(struct digest a, struct digest b);

/* These lookups return NULL if there is none. Results are valid until the next cell_apply(). */
const struct node *cell_node_at(const struct cell *c, struct bytes path);
const struct node *cell_node(const struct cell *c, uint64_t instance);
const struct session *cell_session(const struct cell *c, struct session_id id);
/* Returns whether the session holds or awaits a lock, or keeps an ephemeral node. */
bool cell_session_holds(const struct cell *c, struct session_id id);
const struct lock_holder *cell_holder(const struct cell *c, uint64_t instance,
				      struct session_id session, struct handle_id handle);
const struct lock_waiter *cell_waiter(const struct cell *c, uint64_t instance,
				      struct session_id session, struct handle_id handle);
/* Returns the node at the path, or else the nearest one above it; never NULL. */
const struct node *cell_node_nearest(const struct cell *c, struct bytes path);
/* Why a node must not be pruned. */
enum node_use {
	USE_NONE,
	USE_ACTIVE, /* its lock is in use, or it is ephemeral */
	USE_DATA,   /* it is not an empty file, or it is an ACL */
	USE_RECIPE,
	USE_OWN_ACL,
};
enum node_use cell_node_use(const struct cell *c, const struct node *n);
/* Returns whether that handle is a keeper of the ephemeral node. */
bool cell_keeps(const struct cell *c, uint64_t instance, struct session_id session,
		struct handle_id handle);
/* Writes the path of a numbered node into `ret_text`, and returns it. `prefix` is a sound path. */
#define CELL_NUMBERED_PATH_BYTES (CELL_PATH_MAX_BYTES + CELL_NUMBER_DIGITS)
struct bytes numbered_path(struct bytes prefix, uint64_t number,
			   uint8_t ret_text[CELL_NUMBERED_PATH_BYTES]);
/* The paths about which an entry may change the answers to reads, the state of locks apart. */
struct changed_paths {
	uint32_t count;
	struct changed_path {
		struct bytes path; /* borrowed from the entry or the cell */
		enum path_change {
			PATH_CHANGED,
			PATH_DELETED,
			PATH_CREATED,
			PATH_GETS_CHILD
		} change;
	} paths[2 * MULTI_OPS_MAX + 1]; /* the caller may add one */
};
void cell_changed_paths(const struct cell *c, const struct entry *e,
			struct changed_paths *ret_paths);
/* Returns whether a numbered node may get this path, which cell_changed_paths() cannot foresee. */
bool path_may_be_numbered(struct bytes path);
/* Returns the bit that stands for a directory in struct cache_terms. Several share one bit. */
uint32_t cached_names_bit(struct bytes directory);
/* Returns the path of the directory above; for the root, the root. */
struct bytes path_directory(struct bytes path);
/* Returns the last component of the path; empty for the root. */
struct bytes node_name(const struct node *n);
/* Returns the path by which native clients and the history know a node. It differs from the real
 * one only if that exceeds a native limit. */
struct bytes path_alias(struct bytes path, uint64_t instance,
			uint8_t ret_text[CELL_PATH_MAX_BYTES]);
/* Finds a node like cell_node_at(), but also by its alias. */
const struct node *cell_node_shown_at(const struct cell *c, struct bytes path);

/* Returns the first child after the name `after` (empty: from the start), in byte order of the
 * names. */
const struct node *cell_child_after(const struct cell *c, uint64_t parent, struct bytes after);
/* Returns the first session with an id above `after`. */
const struct session *cell_session_after(const struct cell *c, struct session_id after);
/* Returns the part of a session's `command` that other users may see. Up to version 0.2.1 `chubby
 * lock` sent its command with all arguments, passwords among them: of these only the program's name
 * is shown. */
struct bytes command_for_display(struct bytes command);
/* Returns the first node with an instance above `after` that has a lock row. */
const struct node *cell_locked_after(const struct cell *c, uint64_t after);
/* Returns the first node with a path above `after`, in byte order, whose lock is in use: held,
 * awaited, or in lock-delay. With `awaited`, only locks with waiters count. */
const struct node *cell_used_lock_after(const struct cell *c, struct bytes after, bool awaited);
size_t cell_used_lock_count(const struct cell *c);
/* Writes the live sessions around a session, the nearest first, and returns their number. */
uint32_t cell_sessions_around(const struct cell *c, struct session_id id,
			      uint64_t ret_sessions[CELL_WITHIN_MAX]);
/* Returns the first ephemeral node with an instance above `after` that ENTRY_NODE_REAP would delete
 * now. */
const struct node *cell_reapable_after(const struct cell *c, uint64_t after);
uint64_t cell_node_count(const struct cell *c);
uint64_t cell_session_count(const struct cell *c);
/* Number of locks that are held, and of waiters in all queues. */
struct cell_lock_totals {
	uint64_t held;
	uint64_t waiters;
};
struct cell_lock_totals cell_lock_totals(const struct cell *c);

/* Looks up the result of a numbered request: *ret_result when it is stored. `lowest_unanswered`
 * comes with the request, and may be ahead of the one that was applied last. REQUEST_OUT_OF_WINDOW:
 * the number is below it, or too far above. NOT_FOUND: the request is new. SESSION_EXPIRED.
 * INVALID_ARGUMENT: an entry of another kind had the number. */
MUST_USE enum error cell_stored_result(const struct cell *c, struct session_id session,
				       uint64_t number, uint64_t lowest_unanswered,
				       enum entry_kind kind, struct result *ret_result);

/* Returns OK while the grant is held: instance, mode, grant and token must all match. */
MUST_USE enum error cell_check_grant(const struct cell *c, uint64_t instance, enum lock_mode mode,
				     struct grant grant, struct revision token);
/* Returns the session that holds the lock under this grant; 0: it is held no more. */
struct session_id cell_grant_session(const struct cell *c, uint64_t instance, struct grant grant);

/* ---- znodes and guests ---------------------------------------------------------------------- */

/* Returns the znode at a path as ZooKeeper's clients say it, where "/" is the root; or NULL. */
const struct node *znode_at(const struct node *root, struct bytes path);
/* Does the same for up to ZNODE_LOOKUPS_MAX paths at once, which is faster in large directories. */
#define ZNODE_LOOKUPS_MAX 16
void znodes_at(const struct node *root, const struct bytes *paths, uint32_t count,
	       const struct node **ret_nodes);
/* Returns the child after `last` (NULL: the first one), in the order of abbreviation_compare(). */
const struct node *znode_child_after(const struct node *parent, const struct node *last);
/* Describes a znode, without its rights, contents and names. */
struct znode_view znode_view_of(const struct node *n);
/* Writes the path inside the cell for such a path of at most ZNODE_PATH_MAX_BYTES, and returns it.
 * `number` is that of a numbered node, or NULL. */
#define ZNODE_INNER_PATH_BYTES (CELL_LONG_PATH_MAX_BYTES + 11)
struct bytes znode_inner_path(const struct node *root, struct bytes path, const uint32_t *number,
			      uint8_t ret_text[ZNODE_INNER_PATH_BYTES]);
/* Returns the first container with an instance above `after` that ENTRY_NODE_REAP would delete
 * now: it had children, and has none. */
const struct node *cell_empty_container_after(const struct cell *c, uint64_t after);
/* Returns the session if it is a guest of that root, also one that has ended; or NULL. */
const struct session *cell_guest(const struct cell *c, uint64_t root, struct session_id id);
/* Returns the guest's first ephemeral node with an instance above `after`. */
const struct node *cell_guest_node_after(const struct cell *c, struct session_id guest,
					 uint64_t after);
/* These are among cell_node_count() and cell_session_count(). */
uint64_t cell_znode_count(const struct cell *c);
/* Returns the root of znodes with the next higher instance, or NULL. */
const struct node *cell_znode_root_after(const struct cell *c, uint64_t after);
uint64_t cell_guest_count(const struct cell *c);
/* Returns the latest revision at which a znode was created, written or deleted. Scans all nodes. */
uint64_t cell_znodes_changed_at(const struct cell *c);

/* Returns NULL, or why a CHANGE is MALFORMED. */
const char *change_trouble(const struct entry *e);

static inline bool change_ends_guest(const struct entry *e)
{
	return e->kind == ENTRY_CHANGE && e->change.count == 1 &&
	       e->change.ops[0].kind == ZNODE_END_GUEST;
}

/* Returns whether the entry makes a znode that holds or awaits the lock of its parent. */
static inline bool change_joins_lock(const struct entry *e)
{
	const struct znode_op *op = e->kind == ENTRY_CHANGE && e->change.count == 1 ? e->change.ops
										    : NULL;

	return op != NULL && op->kind == ZNODE_CREATE && op->ephemeral && op->numbered &&
	       op->mode != LOCK_FREE;
}

/* Returns the znode whose lock the entry joins; NULL: it joins none, or the znode is missing. */
const struct node *cell_lock_joined(const struct cell *c, const struct entry *e);

/* ---- circles: circles.c says who waits for whom --------------------------------------------- */

/* Holds and waits that one search looks at; and as many outer sessions. */
#define CIRCLE_STEPS_MAX 4096
#define CIRCLE_LINKS_MAX 8

struct circle {
	uint32_t length; /* `links` has the first ones */
	struct circle_link {
		struct session_id session;
		uint64_t
			instance; /* of the lock that it awaits; 0: the next session is within it */
	} links[CIRCLE_LINKS_MAX];
};

/* Tells what would follow if the live session joined the queue of that lock. DEADLOCK: a circle,
 * which begins with the session. TOO_LARGE: the search has reached its limit. OK: no circle. */
MUST_USE enum error cell_circle_find(const struct cell *c, struct session_id session,
				     uint64_t instance, enum lock_mode mode,
				     struct circle *ret_circle);

/* ---- the history of locks ------------------------------------------------------------------- */

#define HISTORY_HOLDS_DEFAULT 1000
#define HISTORY_HOLDS_MAX 100000
#define HISTORY_AGE_MIN_MS INT64_C(1000)
#define HISTORY_AGE_DEFAULT_MS (INT64_C(30) * 86400 * 1000)
#define HISTORY_AGE_MAX_MS (INT64_C(3660) * 86400 * 1000)
#define HISTORY_SIZE_MIN_BYTES (UINT64_C(64) << 10)
#define HISTORY_SIZE_DEFAULT_BYTES (UINT64_C(32) << 20)
#define HISTORY_SIZE_MAX_BYTES (UINT64_C(1) << 30)
#define HISTORY_PAGE_HOLDS_MAX 32
#define HISTORY_PAGE_MAX_BYTES 2048

/* These numbers are stored, and they are those of chubby.v1.HoldEnd. */
enum hold_end {
	HOLD_RELEASED = 1,
	HOLD_SESSION_CLOSED,
	HOLD_SESSION_EXPIRED,
	HOLD_SESSION_ENDED, /* by an operator */
	HOLD_REVOKED,
	HOLD_NODE_DELETED,
	HOLD_RESTORED,  /* cell_become_successor() */
	HOLD_TIMED_OUT, /* a claim reached its deadline */
	HOLD_DIED,      /* the holder's process was reported dead */
};

/* A hold that has ended. Its texts are borrowed until the next cell_apply(). */
struct past_hold {
	uint64_t number; /* the cell counts the holds in the order of their ends */
	enum hold_end end;
	enum lock_mode mode;
	struct revision token;
	struct revision ended;
	int64_t since_unix_ms, ended_unix_ms;
	uint32_t waiter_count; /* at its end */
	int64_t longest_wait_ms;
	struct session_id session;
	struct handle_id handle;
	uint32_t pid;
	bool is_claim;
	uint64_t report; /* a packed struct hold_report */
	struct bytes principal, host, command, owner, reason;
};

/* Deleting the node is how a worker completes a job. A failed command is a normal end too. */
static inline bool hold_is_normal(const struct past_hold *h)
{
	return (h->report & REPORT_LOST) == 0 &&
	       (h->end == HOLD_RELEASED || h->end == HOLD_SESSION_CLOSED ||
		h->end == HOLD_NODE_DELETED);
}

struct history_query {
	struct bytes path;
	uint64_t before;                      /* only holds with a lower number */
	struct revision ended_before;         /* likewise, by the revision of the end */
	uint64_t instance;                    /* only holds since this node was made; 0: all */
	int64_t since_unix_ms, until_unix_ms; /* only holds that reach into this time */
	uint64_t acl_hash; /* not 0: `instance` does not exclude the pages that have this hash */
};

/* Identifies the ACLs that decide who may see the node's lock; never 0. */
uint64_t history_acl_hash(const struct node *n);
/* The holds that a query's `acl_hash` adds to those that its `instance` admits. */
struct history_reach {
	bool adds_holds;
	/* No excluded hold ended after this time, which is the beginning of an admitted one.
	 * 0: none is excluded. INT64_MAX: the latest one is. */
	int64_t complete_after_unix_ms;
};
struct history_reach cell_history_reach(const struct cell *c, const struct history_query *q);

/* Returns whether a group uses this lock for coordination. Waiters hold such locks too, so they
 * must not be shown as holders of the group. */
bool slot_group_lock_is_internal(const struct cell *c, struct bytes path);

/* Writes at most `limit` holds, the latest first, and returns their number. */
uint32_t cell_history_find(const struct cell *c, const struct history_query *q, uint32_t limit,
			   struct past_hold *ret_holds);
/* Returns the time after which no ended hold of the path is missing; 0: none is. */
int64_t cell_history_complete_after(const struct cell *c, struct bytes path);
struct history_limits cell_history_limits(const struct cell *c);
/* Returns whether ENTRY_HISTORY_LIMITS accepts these. */
bool history_limits_are_sound(const struct history_limits *limits);
struct history_totals {
	uint64_t holds;
	uint64_t size_bytes;
	uint64_t needed_bytes; /* the least size limit under which no record is removed */
};
struct history_totals cell_history_totals(const struct cell *c);
/* Returns whether an entry with this time would remove pages. */
bool cell_history_has_excess(const struct cell *c, int64_t wall_unix_ms);

/* ---- space: the capacity and directory quotas; space/space.h has the design ------------------ */

#define CELL_CAPACITY_MIN_BYTES (UINT64_C(1) << 20)
#define CELL_SPACE_MAX (UINT64_C(1) << 50) /* largest capacity or quota */
#define CELL_RESERVE_DIVISOR 4             /* the reserve is this fraction of the capacity */
#define CELL_QUOTAS_MAX 1024
#define CELL_QUOTA_PATHS_MAX_BYTES ((size_t)64 << 10) /* of all quotas together */

static inline bool capacity_is_sound(uint64_t bytes)
{
	return bytes == 0 || (bytes >= CELL_CAPACITY_MIN_BYTES && bytes <= CELL_SPACE_MAX);
}

struct cell_space {
	uint64_t usage_bytes; /* the sum of the next three */
	uint64_t node_bytes, session_bytes;
	uint64_t history_bytes;  /* with a capacity: all that is set aside for the history */
	uint64_t capacity_bytes; /* 0: none yet */
	uint64_t reserve_bytes;  /* on top of the capacity */
	/* The usage at which the reserve begins. It is the capacity, unless the cell was already
	 * larger when it got that capacity. */
	uint64_t reserve_from_bytes;
	bool is_overridden;
};
struct cell_space cell_space(const struct cell *c);
uint64_t cell_node_charge(const struct node *n);
/* Returns the usage of everything below the node, without walking it. `n` may be NULL. */
struct space_use cell_use_below(const struct cell *c, const struct node *n);
/* Returns the quota of exactly this path, or NULL. */
const struct directory_quota *cell_quota(const struct cell *c, struct bytes path);

/* ---- rows: how the state gets to disk and back ---------------------------------------------- */

enum row_kind { ROW_META = 1, ROW_NODE = 2, ROW_LOCK = 3, ROW_SESSION = 4, ROW_PAGE = 5 };

/* One stored row. `key` is the instance, the session id, or the first number of a page (0 for
 * META). A row whose object is gone is deleted. Objects are borrowed until the next apply. */
struct row {
	enum row_kind kind;
	uint64_t key;
	bool deleted;
	const struct cell_meta *meta;
	const struct node *node;
	const struct lock *lock; /* valid until the cell returns another row */
	const struct session *session;
	const struct history_page *page;
};

/* Takes the rows that changed since they were last taken, each once, in order of (kind, key).
 * Returns false if none is left. Rows that change between two calls come after the others. */
bool cell_dirty_next(struct cell *c, struct row *ret_row);
size_t cell_dirty_bytes(const struct cell *c); /* about how much is new in them: see dirty.c */

/* Build a cell from stored rows, which come in any order and are copied. cell_load_end() checks
 * that they fit together: STORAGE_CORRUPT with a sentence that the caller frees. */
struct cell *cell_load_begin(void);
MUST_USE enum error cell_load_row(struct cell *c, const struct row *row);
MUST_USE enum error cell_load_end(struct cell *c, char **ret_trouble);

/* Walks through all rows: start with a zeroed row; returns false at the end. */
bool cell_row_after(const struct cell *c, const struct row *after, struct row *ret_row);

/* Returns NULL, or the invariant that does not hold. The time that it takes grows with the size of
 * the cell. */
const char *cell_invariants(const struct cell *c);

/* The interface of claims depends on the types above. */
#include "cell/claims/claims.h"
#include "cell/history_search.h"
#include "cell/standbys.h"
#include "cell/session_locks.h"
#include "cell/slot_groups.h"

#endif
