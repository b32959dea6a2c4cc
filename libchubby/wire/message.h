/*
 * The messages of chubby.v1 as plain structs, which clients and servers share.
 *
 * The master and the client core read and write these; only wire/codec.c knows protobuf. Bytes and
 * arrays are borrowed: from the arena into which a message was decoded, or, until it is encoded,
 * from the code that filled the struct. Texts (paths, names) are bytes and not NUL-terminated.
 * Durations are nanoseconds here, milliseconds on the wire (rounded up in requests, down in leases;
 * longer ones become 49 days, the longest that the field can hold).
 */
#ifndef CHUBBY_WIRE_MESSAGE_H
#define CHUBBY_WIRE_MESSAGE_H

#include "base/arena.h"
#include "base/bytes.h"
#include "base/error.h"
#include "base/hold_report.h"
#include "base/ids.h"
#include "base/time.h"
#include "base/znode.h"
#include "wire/stall.h"

#define WIRE_HANDLE_MAX_BYTES 96
#define WIRE_SEQUENCER_MAX_BYTES 1536
#define WIRE_MESSAGE_MAX_BYTES ((size_t)1 << 20) /* a request; replies too, by paging */
#define WIRE_READ_DIR_LIMIT 512
#define WIRE_EVENTS_MAX 1024
#define WIRE_HELD_MAX 10000 /* locks in one KeepAlive: as many as a session has handles */
#define WIRE_MULTI_MAX 64
#define WIRE_MULTI_DELETE 8u /* chubby.v1.MultiOp.Kind, as the next ones */
#define WIRE_MULTI_ACQUIRE 9u
#define WIRE_MULTI_RELEASE 10u
#define WIRE_MULTI_CREATE_NUMBERED 11u
#define WIRE_MULTI_CREATE_EPHEMERAL 12u
#define WIRE_MULTI_CREATE_EPHEMERAL_NUMBERED 13u
#define WIRE_ADDRESS_MAX_BYTES 256
#define WIRE_INVALIDATIONS_MAX 1024 /* in one KeepAlive answer; acknowledgements: four times that */
#define WIRE_PATH_MAX_BYTES 2048 /* a longer path is TOO_LARGE; wire/path.h checks shorter ones */
#define WIRE_NAME_MAX_BYTES 255
#define WIRE_LONG_NAME_MAX_BYTES (1024 + ZNODE_PATH_MAX_BYTES) /* a root, and a path below it */
#define WIRE_TEXT_MAX_BYTES 1024 /* texts for people are cut to it: host, command, sentences */
#define WIRE_CONTENTS_MAX_BYTES ((size_t)256 << 10)
#define WIRE_BACKUP_PIECE_BYTES ((size_t)512 << 10)
/* The command with which a gateway creates its session. The status page looks for it. */
#define WIRE_GATEWAY_COMMAND "chubbyd gateway"
#define WIRE_LIST_MAX 4096 /* locks, sessions, or one lock's parties in a reply */
#define WIRE_CURSOR_MAX_BYTES 2048
#define WIRE_INSPECTION_VERSION 1 /* see ListLocksReply */
#define WIRE_OWNER_MAX_BYTES 256
#define WIRE_LITTER_MAX 16 /* paths in an OfferReply */
#define WIRE_CONTENDERS_MARK_BYTES 16
#define WIRE_WITHIN_MAX 16 /* sessions around a session */
#define WIRE_SERVERS_MAX 16
/* A KeepAlive with this `servers_hash` asks for the members. No list has this hash. */
#define WIRE_SERVERS_HASH_UNKNOWN 1u
#define WIRE_CELL_ID_BYTES 16
#define WIRE_CLAIM_ID_MAX_BYTES 128
#define WIRE_CLAIM_REALM_MAX_BYTES 64
#define WIRE_CLAIM_LIFE_MIN_NS NS_PER_S
#define WIRE_CLAIM_LIFE_MAX_NS (NS_PER_S * 7 * 24 * 3600)
#define WIRE_CLAIM_WAIT_MAX_NS (5 * NS_PER_S)        /* the longest that the master holds a Claim */
#define WIRE_CLAIM_LEAVE_TOKEN ((uint64_t)INT64_MAX) /* an Extend with it only ends a wait */
#define WIRE_CLAIMS_PER_STREAM_MAX 10000 /* open Claim calls, beside the stream's other calls */

/* Requests and replies have the same numbers. The comments name the body that is used. */
enum message_kind {
	MESSAGE_NONE = 0,
	MESSAGE_FIND_MASTER,
	MESSAGE_CREATE_SESSION,
	MESSAGE_KEEP_ALIVE,
	MESSAGE_END_SESSION, /* no body */
	MESSAGE_OPEN,
	MESSAGE_CLOSE,                 /* no body */
	MESSAGE_GET_CONTENTS_AND_STAT, /* request: no body */
	MESSAGE_GET_STAT,              /* request: no body; reply: get_contents_and_stat */
	MESSAGE_READ_DIR,
	MESSAGE_SET_CONTENTS,
	MESSAGE_SET_ACL,
	MESSAGE_DELETE,
	MESSAGE_ACQUIRE,
	MESSAGE_WAIT,
	MESSAGE_CANCEL,
	MESSAGE_RELEASE, /* no body */
	MESSAGE_CHECK_SEQUENCER,
	MESSAGE_READ,
	MESSAGE_WATCH, /* the reply without a call is a push */
	MESSAGE_CONTENDERS,
	MESSAGE_OFFER,
	MESSAGE_VISIT,
	MESSAGE_RENEW,
	MESSAGE_CHANGE, /* reply: znodes */
	MESSAGE_LOOK,   /* reply: znodes */
	MESSAGE_CLAIM,
	MESSAGE_EXTEND,  /* request and reply: claim */
	MESSAGE_UNCLAIM, /* request: claim */
	MESSAGE_MULTI,
	/* Admin */
	MESSAGE_STATUS, /* request: no body */
	MESSAGE_LIST_LOCKS,
	MESSAGE_LIST_SESSIONS,
	MESSAGE_END_SESSION_OF,
	MESSAGE_REVOKE_LOCK,
	MESSAGE_TRANSFER_MASTER,
	MESSAGE_BACKUP,
	MESSAGE_CHANGE_MEMBER,
	MESSAGE_JOIN,
	MESSAGE_CHECK_ACCESS,
	MESSAGE_HISTORY,
	MESSAGE_SET_HISTORY_LIMITS,
	MESSAGE_INIT_CELL,
	MESSAGE_USAGE,
	MESSAGE_SET_CAPACITY, /* reply: revision */
	MESSAGE_SET_QUOTA,    /* reply: revision */
	MESSAGE_PRUNE,
	/* Chubby, but not on streams */
	MESSAGE_REPORT_DEATH,
	/* Pushed on a stream */
	MESSAGE_WAIT_ENDED,
	MESSAGE_SESSION_ENDED, /* reply.error says why; no body */
	MESSAGE_KIND_END,
};

#define WIRE_INCARNATION_BYTES 16
#define WIRE_MEMBERS_MAX_BYTES ((size_t)160 << 10)

enum wire_member_change {
	WIRE_MEMBER_UNSPECIFIED,
	WIRE_MEMBER_ADD,
	WIRE_MEMBER_PROMOTE,
	WIRE_MEMBER_REMOVE,
	WIRE_MEMBER_ADDRESS,
	WIRE_MEMBER_FINISH_UPGRADE,
};

/* "Acquire": the method's name, or its first one if it has two; NULL beyond the table. */
const char *message_kind_name(enum message_kind kind);
/* True for those that change state and are numbered (OPEN: only when it may create). */
bool message_is_numbered(enum message_kind kind);

enum wire_node_kind { WIRE_NODE_UNSPECIFIED, WIRE_NODE_FILE, WIRE_NODE_DIRECTORY, WIRE_NODE_ZNODE };
enum wire_lock_mode {
	WIRE_LOCK_FREE,
	WIRE_LOCK_SHARED,
	WIRE_LOCK_EXCLUSIVE,
	/* Never sent: stands for a mode of a newer server. The lock is not free. */
	WIRE_LOCK_UNKNOWN = 255,
};
enum wire_create { WIRE_CREATE_NEVER, WIRE_CREATE_MAY, WIRE_CREATE_MUST };

struct wire_stat {
	enum wire_node_kind kind;
	bool ephemeral;
	bool znode; /* its kind is DIRECTORY */
	uint64_t instance;
	uint64_t contents_generation;
	uint64_t lock_generation;
	uint64_t acl_generation;
	uint64_t checksum;
	uint32_t size_bytes;
	uint32_t child_count;
	enum wire_lock_mode lock_mode;
	uint32_t holder_count;
	uint32_t waiter_count;
	int64_t created_unix_ms;
	int64_t modified_unix_ms;
	struct bytes acl[3];
};

/* How a lock is to be acquired. */
struct wire_acquire {
	enum wire_lock_mode mode;
	bool try_only;
	int64_t wait_ns;       /* 0: no limit */
	int64_t lock_delay_ns; /* -1: the default */
	struct bytes owner;
	bool refuse_deadlock;
	bool probe;
};

/* Shows that a request about a claim is not late: see `Stamp` in the protocol. */
struct wire_stamp {
	bool present;
	struct epoch epoch;
	uint64_t count;
};

/* The request of a Claim, an Extend or an Unclaim. */
struct wire_claim {
	struct bytes path, id, realm;
	int64_t life_ns;        /* CLAIM, EXTEND */
	uint64_t fencing_token; /* EXTEND; 0: any */
	struct wire_stamp stamp;
	struct wire_stamp undoes; /* EXTEND */
	/* The remaining fields belong to CLAIM. */
	enum wire_lock_mode mode; /* FREE: exclusive */
	bool try_only, ephemeral;
	uint32_t pid;
	int64_t wait_ns; /* 0: the call is not held */
	uint64_t place;  /* not 0: the request continues a wait, and creates no claim */
	struct bytes owner, host, command;
};

struct wire_grant {
	bool present;
	struct bytes sequencer;
	uint64_t fencing_token;
	enum wire_lock_mode mode;
	uint64_t lock_generation;
	uint64_t revision;
	uint32_t index;
};

enum wire_event_kind {
	WIRE_EVENT_CONTENTS_MODIFIED = 1,
	WIRE_EVENT_CHILD_ADDED,
	WIRE_EVENT_CHILD_REMOVED,
	WIRE_EVENT_CHILD_MODIFIED,
	WIRE_EVENT_MASTER_FAILED_OVER,
	WIRE_EVENT_HANDLE_INVALID,
	WIRE_EVENT_LOCK_ACQUIRED,
	WIRE_EVENT_CONFLICTING_LOCK_REQUEST,
	WIRE_EVENT_LOST,
	WIRE_EVENT_LOCK_LOST,
	WIRE_EVENT_CREATED,
	WIRE_EVENT_DELETED,
	WIRE_EVENT_KIND_END,
};

struct wire_event {
	uint64_t number;
	uint32_t kind; /* enum wire_event_kind */
	uint64_t handle_number;
	struct bytes name;
	uint64_t revision;
	uint32_t merged;
	struct bytes message;
	uint64_t grant;
	struct bytes rights;
	struct bytes long_name; /* empty unless `name` is abbreviated */
};

/* Returns the name without abbreviation. Gateways must use this one. */
static inline struct bytes wire_event_name(const struct wire_event *e)
{
	return e->long_name.size > 0 ? e->long_name : e->name;
}

/* A lock that a client believes to hold. */
struct wire_held {
	uint64_t instance;
	uint64_t handle_number;
	uint64_t revision; /* of its grant */
};

struct wire_invalidation {
	uint64_t number;
	struct bytes path;
	bool children;
	bool everything;
};

struct wire_multi_op {
	uint32_t kind; /* chubby.v1.MultiOp.Kind */
	struct bytes path;
	uint64_t number;
	struct bytes contents;
	enum wire_node_kind node_kind;
	enum wire_lock_mode mode;
	struct bytes handle;
};

struct wire_guest {
	uint64_t guest;
	uint64_t visit;
	int64_t backdate_ns; /* only in a Renew: the lease counts from this long ago */
};

/* The limits of a snapshot read, and the state in which a step leaves it: see LookRequest. */
#define WIRE_SNAPSHOT_ITEMS_MAX 50000
#define WIRE_SNAPSHOT_STEP_ITEMS 1024 /* in one request or page */
#define WIRE_SNAPSHOT_MAX_BYTES ((size_t)24 << 20)
#define WIRE_SNAPSHOTS_MAX 4 /* of one session */

enum wire_page {
	WIRE_PAGE_NONE,
	WIRE_PAGE_STAGED,
	WIRE_PAGE_MORE,
	WIRE_PAGE_SPLIT,
	WIRE_PAGE_LAST,
	WIRE_PAGE_LOST,
};

struct wire_look_item {
	struct bytes path;
	bool contents, names, ephemerals;
};

struct wire_history_limits {
	uint32_t holds;
	int64_t age_ms;
	uint64_t size_bytes;
};

struct wire_usage {
	struct bytes path;
	uint64_t own_bytes;
	uint64_t bytes, nodes; /* below the node */
	uint64_t quota_bytes, quota_nodes;
};

/* admin.proto explains these, in PruneReply. */
enum prune_verdict {
	PRUNE_REMOVED,
	PRUNE_IN_USE,
	PRUNE_OPEN,
	PRUNE_MAYBE_OPEN,
	PRUNE_DATA,
	PRUNE_RECIPE,
	PRUNE_OWN_ACL,
	PRUNE_VERDICTS,
};

struct wire_prune_batch {
	uint64_t next, until;
	uint32_t counts[PRUNE_VERDICTS];
	struct session_id older_session;
};

#define WIRE_ZNODE_ROOTS_MAX 256

struct wire_znode_root {
	struct bytes path;
	uint32_t guest_count, gateway_count;
	bool is_open;
};

#define WIRE_PRINCIPALS_MAX 256

/* See PrincipalStatus. */
struct wire_principal {
	struct bytes name, host;
	int64_t seen_unix_s, until_unix_s;
	uint64_t requests, recent_requests, refusals;
	uint32_t sessions;
	bool is_expiring, is_refused;
};

/* See the fields of StatusReply. */
#define WIRE_AUTHORITY_ID_BYTES 8
#define WIRE_AUTHORITY_IDS_MAX_BYTES 1024
struct wire_certificates {
	bool are_judged, are_old, are_due;
	struct bytes client_fault, peer_fault, shared_root;
	struct bytes peer_issuers, peer_authorities;
};

/* Describes the connected client of a replica whose certificate expires first. */
struct wire_expiring_client {
	struct bytes principal, host;
	int64_t until_unix_s; /* 0: there is none, or the replica does not report it */
	bool is_due;          /* it expires within the replica's client-expiry-warning */
};

/* The gateways and the contents of one root of znodes: see RenewReply. */
struct wire_ensemble {
	uint32_t gateway_count, gateway_rank, guest_count, ephemeral_count;
	uint64_t root_nodes, root_bytes;
};

struct wire_unused_node {
	struct bytes path;
};

#define WIRE_HANDLE_KEY_BYTES 32

enum wire_init_step {
	WIRE_INIT_ASK,
	WIRE_INIT_RESERVE,
	WIRE_INIT_MAKE,
	WIRE_INIT_STAGE,
	WIRE_INIT_READ,
};
enum wire_init_source {
	WIRE_SOURCE_UNSPECIFIED,
	WIRE_SOURCE_DEFAULT,
	WIRE_SOURCE_EMPTY,
	WIRE_SOURCE_FILE,
	WIRE_SOURCE_LATEST,
};
enum wire_init_state {
	WIRE_INIT_UNSPECIFIED,
	WIRE_INIT_BLANK,
	WIRE_INIT_RESERVED,
	WIRE_INIT_MEMBER,
};

struct wire_planned_member {
	struct replica_id replica;
	struct bytes incarnation;
	struct bytes address, peer_address;
};

/* A cell that is to be made. admin/replicas/cell_plan.h checks it. */
struct wire_plan {
	struct bytes cell_id, handle_key;
	int64_t created_unix_ms;
	uint32_t format;
	uint32_t member_count;
	const struct wire_planned_member *members;
	uint32_t restore_format;
	uint64_t backup_digest, tokens_above;
	bool has_lock_wait;
	int64_t lock_wait_ms;
};

struct wire_stored_backup {
	uint64_t digest; /* 0: there is none */
	uint64_t total_bytes, revision;
	int64_t taken_unix_ms;
};

/* A point in the history of a cell, by which a master detects that a client has seen changes that
 * a rollback has lost. All zero: none. */
struct wire_bookmark {
	struct slot slot;
	uint64_t mark; /* checksum of the value that began the epoch of that slot */
};

struct request {
	enum message_kind kind;
	/* Never sent: the server fills in which client asks, and its address. Empty: not known. */
	struct bytes principal;
	struct bytes from;
	/* chubby.v1.Header, where the message has one. */
	struct session_id session;
	struct epoch epoch;
	uint64_t number;
	uint64_t lowest_unanswered;
	uint64_t after; /* number of the change that must take effect first; 0: none */
	struct bytes cell;
	struct bytes cell_id; /* the cell that the client knows; empty: not checked */
	struct bytes guard_sequencer;
	bool cache; /* the client wants to keep a copy of the answer */
	/* Most calls within a session present a handle. */
	struct bytes handle;
	struct hold_report report; /* RELEASE, CLOSE and END_SESSION */

	union {
		struct {
			int64_t wait_ns;
			struct epoch lost; /* epoch of the master that the client lost; 0: none */
		} find_master;
		struct {
			int64_t lease_ns; /* 0: the default */
			bool caches;
			struct bytes host;
			struct bytes command;
			uint32_t pid;
			struct session_id within;
			uint64_t nonce;
		} create_session;
		struct {
			uint32_t acked_invalidation_count;
			const uint64_t *acked_invalidations;
			uint64_t acked_events;
			bool immediate;
			uint32_t held_count;
			const struct wire_held *held;
			bool reads_cache, cache_ended;
			uint64_t cache_hits, cache_misses;
			struct wire_bookmark bookmark;
			uint64_t servers_hash; /* 0: the client does not follow the members */
		} keep_alive;
		struct {
			struct bytes path;
			struct handle_id handle_number;
			bool read, write, change_acl;
			enum wire_create create;
			enum wire_node_kind kind;
			bool ephemeral;
			struct bytes contents;
			struct bytes acl[3];
			uint32_t event_mask; /* bit n: EventKind n */
			struct bytes relative_to;
			bool acquires;
			struct wire_acquire acquire;
		} open;
		struct {
			struct bytes after;
			uint32_t limit;
		} read_dir;
		struct {
			struct bytes contents;
			uint64_t expected_generation;
		} set_contents;
		struct {
			struct bytes acl[3];
			uint64_t expected_generation;
		} set_acl;
		struct {
			uint64_t expected_generation;
			struct bytes handle_if_unused; /* instead of `handle` */
		} delete_node;
		struct {
			struct bytes path;
			uint64_t after, until;
			bool dry_run, ignore_older_sessions, znodes;
		} prune;
		struct wire_acquire acquire;
		struct wire_claim claim;
		struct {
			struct bytes after;
			struct bytes path; /* instead of a handle */
		} contenders;
		struct {
			struct bytes path, owner;
			uint32_t slots; /* 0: the directory is a queue */
			bool withdraws;
			uint64_t waiter;
			int64_t wait_ns, waited_ns, take_ns;
		} offer;
		struct {
			uint64_t ticket;
			int64_t wait_ns; /* 0: no limit */
		} wait;
		struct {
			uint64_t ticket;
		} cancel;
		struct {
			struct bytes sequencer;
		} check_sequencer;
		struct {
			struct bytes path;
		} read;
		struct {
			struct bytes path; /* or a handle */
			bool below;
			uint32_t event_mask;
			uint64_t after;
			int64_t wait_ns; /* 0: as long as possible */
			bool end;
		} watch;
		struct {
			uint32_t count;
			const struct wire_multi_op *ops;
		} multi;
		struct {
			uint64_t guest; /* 0: a new one */
			struct bytes password;
			int64_t lease_ns;
			struct bytes host, command;
			uint64_t seen_revision;
		} visit;
		struct {
			uint32_t count;
			const struct wire_guest *guests;
		} renew;
		struct {
			struct wire_guest guest;
			uint64_t ordinal;
			struct bytes identities;
			uint32_t count;
			const struct znode_op *ops;
			struct change_part part;
		} change;
		struct {
			uint32_t count;
			const struct wire_look_item *items;
			uint32_t room_bytes;
			uint64_t guest;
			uint64_t snapshot;
			uint32_t step;
			bool more_items;
		} look;
		struct {
			struct bytes path;
			bool all;
			uint64_t after;
			uint32_t limit;
			bool one;
			struct bytes after_parties;
			bool by_path;
			struct bytes after_path;
			bool awaited;
			bool summary;
			struct session_id session; /* 0: any */
			int64_t since_unix_ms;
			struct bytes cursor;
		} list_locks;
		struct {
			struct bytes path;
			uint64_t before_revision;
			uint32_t limit;
			uint64_t before;
			int64_t since_unix_ms;
			int64_t until_unix_ms; /* 0: any */
			bool recursive, slots, abnormal, failed;
			struct bytes cursor;
		} history;
		struct {
			bool has_holds;
			struct wire_history_limits limits; /* an age or a size of 0 stays */
		} set_history_limits;
		struct {
			struct bytes path, after;
			bool children, files;
		} usage;
		struct {
			uint64_t bytes;
		} set_capacity;
		struct {
			struct bytes path;
			bool has_bytes, has_nodes;
			uint64_t bytes, nodes;
		} set_quota;
		struct {
			uint64_t after;
			uint32_t limit;
			struct session_id session; /* 0: all */
		} list_sessions;
		struct {
			struct session_id session;
		} end_session_of;
		struct {
			struct session_id session;
			bool skip_lock_delay;
			uint64_t nonce;
		} report_death; /* with cell_id */
		struct {
			struct bytes path;
			struct session_id session;
			struct bytes reason;
			uint64_t granted_until; /* a revision; 0: any */
		} revoke_lock;
		struct {
			struct replica_id to, from; /* 0: not named */
		} transfer_master;
		struct {
			uint64_t id; /* 0: a new one */
			uint64_t offset;
			uint64_t revision; /* a new one must contain this revision */
		} backup;
		struct {
			enum wire_member_change change;
			struct replica_id replica; /* ADD: 0 leaves the choice to the master */
			struct bytes token;        /* ADD: for the new member */
			struct bytes address;      /* ADD, ADDRESS; empty: as it is */
			struct bytes peer_address;
			bool stays_learner;         /* ADD */
			struct replica_id replaces; /* ADD: leaves when this one votes; 0: none */
		} change_member;
		struct {
			struct bytes token;       /* empty: the member at `peer_address` */
			struct bytes incarnation; /* incarnation that it wants to have */
			struct bytes address;     /* empty: as the member has it */
			struct bytes peer_address;
		} join;
		struct {
			struct bytes path;
			struct bytes principal; /* empty: the client that asks */
		} check_access;
		struct {
			enum wire_init_step step;
			struct replica_id replica; /* the number that it would have */
			struct bytes address;      /* at which the caller reaches it */
			struct wire_plan plan;
			enum wire_init_source source;
			bool rename;
			bool prefers_certified_id;
			uint64_t offset, total_bytes;
			struct bytes data;
		} init_cell;
	};
};

#define WIRE_ROLE_UNKNOWN 255u /* never sent: stands for one of a newer server */

struct wire_verdict {
	bool allowed;
	struct bytes why;
};

struct wire_dir_entry {
	struct bytes name;
	struct wire_stat stat;
};

enum wire_replica_state {
	WIRE_REPLICA_UNKNOWN,
	WIRE_REPLICA_STARTING,
	WIRE_REPLICA_FOLLOWER,
	WIRE_REPLICA_CANDIDATE,
	WIRE_REPLICA_MASTER,
	WIRE_REPLICA_LOST,
	WIRE_REPLICA_FAILED,
};

/* See TroubleKind in admin.proto. */
enum wire_trouble {
	WIRE_TROUBLE_UNSPECIFIED,
	WIRE_TROUBLE_OTHER,
	WIRE_TROUBLE_REPLACED,
	WIRE_TROUBLE_REMOVED,
	WIRE_TROUBLE_FILES_SET_ASIDE,
	WIRE_TROUBLE_DISK_FULL,
	WIRE_TROUBLE_MAJORITY_LOST,
	WIRE_TROUBLE_NO_STATE,
	WIRE_TROUBLE_LOG_DAMAGED,
	WIRE_TROUBLE_ADDRESS,
	WIRE_TROUBLE_CERTIFICATE,
	WIRE_TROUBLE_CLOCK,
	WIRE_TROUBLE_LOGS_DIVERGED,
	WIRE_TROUBLE_STATES_SPLIT,
	WIRE_TROUBLE_STATE_DIFFERS,
	WIRE_TROUBLE_NEWER, /* a later version has it */
};

/* The share of the capacity from which tools warn. */
#define WIRE_CAPACITY_WARNING_PERCENT 80

/* The resources of one replica, and the capacity that each supports. All zero: not known. */
struct wire_resources {
	uint64_t memory_limit_bytes, disk_limit_bytes;
	uint64_t memory_capacity_bytes, disk_capacity_bytes;
};

static inline uint64_t wire_resources_capacity(const struct wire_resources *r)
{
	return r->memory_capacity_bytes < r->disk_capacity_bytes ? r->memory_capacity_bytes
								 : r->disk_capacity_bytes;
}

struct wire_replica_status {
	struct replica_id id;
	struct bytes address;
	struct bytes peer_address;
	enum wire_replica_state state;
	enum wire_trouble trouble_kind;
	bool voting;
	uint64_t revision;
	uint64_t chosen_slot;
	int64_t heard_ns_ago; /* -1: never */
	struct bytes trouble;
	struct bytes digest; /* 16 bytes, or empty */
	struct bytes version;
	struct bytes link_trouble; /* empty: it can be reached */
	struct bytes reached_at;   /* empty: at `peer_address`, or not at all */
	uint64_t round_trip_us;    /* 0: not known */
	int64_t disk_write_ns;
	int64_t behind_ns; /* 0: it is not behind, or only briefly */
	bool disk_hung, partitioned, stopping, settling;
	struct wire_resources resources;
};

struct wire_lock_party {
	struct session_id session;
	struct handle_id handle;
	enum wire_lock_mode mode;
	struct bytes principal;
	struct bytes host;
	uint32_t pid;
	struct bytes command;
	int64_t since_unix_ms;
	uint64_t fencing_token;
	uint64_t ticket;
	struct bytes owner;
	bool probe, claim;
	uint32_t within_count;
	const uint64_t *within;
	int64_t claim_left_ns;
	int64_t overdue_ns, expires_in_ns, lock_delay_ns;
	struct bytes awaited_path;
};

enum wire_hold_end {
	WIRE_HOLD_RUNNING,
	WIRE_HOLD_RELEASED,
	WIRE_HOLD_SESSION_CLOSED,
	WIRE_HOLD_SESSION_EXPIRED,
	WIRE_HOLD_SESSION_ENDED,
	WIRE_HOLD_REVOKED,
	WIRE_HOLD_NODE_DELETED,
	WIRE_HOLD_RESTORED,
	WIRE_HOLD_TIMED_OUT,
	WIRE_HOLD_DIED,
	WIRE_HOLD_UNKNOWN = 255, /* never sent: stands for an end of a newer server */
};

struct wire_hold {
	uint64_t ended_revision;
	int64_t ended_unix_ms;
	struct wire_lock_party who;
	struct bytes reason;
	enum wire_hold_end end;
	uint32_t waiter_count;
	int64_t longest_wait_ms;
	struct bytes path;
	struct hold_report report;
};

enum wire_lock_kind {
	WIRE_KIND_LOCK,
	WIRE_KIND_KEYS,
	WIRE_KIND_SEMAPHORE,
	WIRE_KIND_QUEUE,
	WIRE_KIND_SHARDS,
	WIRE_KIND_UNKNOWN = 255, /* never sent: stands for a kind of a newer server */
};

struct wire_lock_summary {
	struct bytes path;
	enum wire_lock_kind kind;
	uint32_t locks, holders, waiters;
	int64_t longest_wait_ms;
	uint64_t holds;
	int64_t held_ms, longest_hold_ms;
	uint32_t standbys;
	int64_t longest_blocked_ms;
	bool election, directory;
	struct bytes key;
};

struct wire_lock_status {
	struct bytes path;
	enum wire_lock_kind kind;
	enum wire_lock_mode mode;
	uint64_t instance;
	uint64_t lock_generation;
	uint32_t holder_count;
	const struct wire_lock_party *holders;
	uint32_t shown_waiter_count; /* in `waiters` */
	const struct wire_lock_party *waiters;
	uint32_t waiter_count; /* all of them */
	int64_t lock_delay_ns;
	int64_t lock_delay_left_ns;
	int64_t restore_wait_ns;
	struct bytes next_parties;
};

struct wire_session_status {
	struct session_id session;
	struct bytes principal;
	struct bytes host;
	uint32_t pid;
	struct bytes command;
	int64_t lease_ns;
	int64_t left_ns;
	int64_t created_unix_ms;
	uint32_t lock_count;
	uint32_t handle_count;
	uint32_t cached_count;
	int64_t cache_left_ns;
	uint64_t cache_hits, cache_misses;
	bool guest, claim;
	uint32_t held_count, awaited_count;
	int64_t overdue_ns;
};

struct wire_offer {
	uint64_t number, batch, failed_try;
	bool has_tries, has_older_waiters;
	uint32_t litter_count;
	const struct bytes *litter;
};

struct reply {
	enum message_kind kind;
	/* Not OK: the call was refused, and only these are meaningful. */
	enum error error;
	struct bytes message;        /* a sentence; may be empty: then the error's text stands */
	struct bytes master_address; /* NOT_MASTER, where known */
	struct epoch epoch;          /* EPOCH_CHANGED; and in the bodies that carry one */
	int64_t retry_after_ns;
	uint64_t generation;  /* GENERATION_MISMATCH; SET_CONTENTS, SET_ACL when OK */
	bool has_failed_op;   /* MULTI: the refusal is about one operation, */
	uint32_t failed_op;   /* this one, from 0 */
	uint32_t grpc_status; /* never sent; read if the error is not known */
	/* FIND_MASTER, also if refused, CREATE_SESSION, STATUS, WRONG_CELL: the cell of the
	 * replica that answers. WIRE_CELL_ID_BYTES, or empty. */
	struct bytes cell_id;
	bool cachable; /* OK or NOT_FOUND: the client may keep a copy of this answer */
	/* OK: the revision, if the reply has one. */
	uint64_t revision;
	struct wire_bookmark bookmark; /* also of refusals; sent only in envelopes */
	struct wire_stamp stamp;       /* replies about claims, and the refusal of a stale stamp */

	union {
		struct {
			struct bytes address;
			struct replica_id replica;
			uint32_t server_count;
			const struct bytes *servers;
			bool self; /* the replica that answers is the master */
		} find_master;     /* with epoch */
		struct {
			struct session_id session;
			int64_t lease_ns;
			int64_t return_within_ns;
		} create_session; /* with epoch */
		struct {
			int64_t held_ns;
			int64_t left_ns;
			bool failed_over;
			uint32_t event_count;
			const struct wire_event *events;
			uint32_t invalidation_count;
			const struct wire_invalidation *invalidations;
			int64_t cache_ns;         /* 0: no cache lease */
			int64_t return_within_ns; /* for clients that lose this master */
			uint32_t server_count;    /* 0: the members are not included */
			const struct bytes *servers;
			uint64_t servers_hash;
		} keep_alive; /* with epoch, and revision: see the protocol */
		struct {
			struct bytes handle;
			bool created;
			struct wire_stat stat;
			struct wire_grant grant;
			uint64_t ticket;
		} open;
		struct {
			struct wire_stat stat;
			struct bytes contents;
		} get_contents_and_stat; /* GET_STAT and READ as well */
		struct {
			uint32_t count;
			const struct wire_dir_entry *entries;
			bool more;
		} read_dir;
		struct {
			struct wire_grant grant;
			uint64_t ticket;
		} acquire;
		struct {
			struct wire_grant grant;
		} wait; /* WAIT, CANCEL */
		struct {
			struct wire_grant grant; /* absent: the claim is queued */
			int64_t held_ns, left_ns;
			uint64_t place;
			bool already_held, is_next;
		} claim; /* CLAIM, EXTEND */
		struct {
			bool released;
		} unclaim;
		struct {
			bool ended;
		} report_death;
		struct {
			bool valid;
			uint64_t fencing_token;
			struct bytes path;
			enum wire_lock_mode mode;
		} check_sequencer;
		struct {
			uint32_t event_count;
			const struct wire_event *events;
			bool more;
		} watch; /* with revision */
		struct {
			uint32_t count;
			const struct wire_lock_party *parties; /* without handles and tickets */
			struct bytes next;
		} contenders; /* with revision */
		struct wire_offer offer;
		struct {
			uint32_t grant_count;
			const struct wire_grant *grants;
			uint64_t first_number;
		} multi;
		struct {
			uint64_t guest; /* 0: there is none with this password */
			int64_t lease_ns;
		} visit; /* with revision */
		struct {
			uint32_t count;
			const struct wire_guest *refused;
			uint64_t znode_count;
			bool takes_parts;
			bool backdates;
			struct wire_ensemble ensemble;
		} renew;
		struct {
			enum error refusal; /* CHANGE: of the operation `failed_op` */
			uint32_t failed_op;
			uint32_t count;
			const struct znode_view *nodes;
			uint32_t page; /* LOOK: enum wire_page */
			uint64_t snapshot_revision;
		} znodes; /* with revision */
		struct {
			struct bytes cell;
			struct replica_id replica;
			struct replica_id master;
			struct bytes master_address;
			uint32_t tolerates;
			uint32_t replica_count;
			const struct wire_replica_status *replicas;
			uint64_t node_count;
			uint64_t session_count;
			int64_t uptime_ns;
			uint64_t resident_bytes;
			int64_t now_unix_ms; /* this and the following: 0 if not known */
			uint32_t write_us;
			uint32_t turn_us;
			int64_t lease_ns, lease_needed_ns, current_lease_ns;
			uint64_t disk_free_bytes, disk_bytes;
			uint32_t open_files, open_files_max;
			int64_t certificate_until_unix_s;
			uint32_t damage_set_aside;
			uint32_t backup_failures;
			struct wire_expiring_client expiring_client;
			const struct wire_principal *principals;
			uint32_t principal_count, principals_refused, principals_expiring;
			struct wire_certificates certificates;
			bool no_backup_schedule;
			bool status_page_open;   /* to other machines */
			struct bytes listens_at; /* for other replicas; empty: not told */
			uint64_t znode_count, guest_count, claim_count;
			int64_t restore_wait_ns;
			uint32_t gateway_count;
			uint32_t root_count;
			const struct wire_znode_root *roots;
			struct wire_stall stall;
			uint64_t usage_bytes, capacity_bytes;
			bool capacity_overridden;
		} status; /* with epoch */
		struct {
			uint32_t count;
			const struct wire_lock_status *locks;
			uint64_t next;
			int64_t now_unix_ms;
			struct bytes next_path;
			uint32_t inspection_version;
			int64_t master_since_unix_ms;
			uint32_t summary_count;
			const struct wire_lock_summary *summaries;
			struct bytes next_cursor;
			int64_t complete_after_unix_ms;
		} list_locks;
		struct {
			uint32_t count;
			const struct wire_hold *holds;
			uint64_t next;
			int64_t complete_after_unix_ms;
			uint32_t more_running;
			struct wire_history_limits limits;
			uint64_t total_holds, total_bytes;
			int64_t now_unix_ms;
			uint32_t inspection_version;
			int64_t master_since_unix_ms;
			struct bytes next_cursor;
			bool records_reports;
		} history; /* with revision */
		struct {
			struct wire_prune_batch batch;
			uint32_t count;
			const struct wire_unused_node *nodes;
		} prune;
		struct {
			bool more;
		} set_history_limits; /* with revision */
		struct {
			struct wire_usage node;
			uint32_t count, hidden;
			const struct wire_usage *entries;
			struct bytes next;
			uint64_t capacity_bytes, derived_bytes, reserve_bytes;
			uint64_t node_bytes, session_bytes, history_bytes;
			bool is_overridden;
		} usage; /* with revision */
		struct {
			uint32_t count;
			const struct wire_session_status *sessions;
			uint64_t next;
			int64_t now_unix_ms;
			uint32_t inspection_version;
			int64_t master_since_unix_ms;
		} list_sessions;
		struct {
			uint32_t revoked;
			int64_t lease_left_ns; /* 0: not known */
		} revoke_lock;
		struct {
			int64_t lease_left_ns; /* 0: not known */
		} end_session_of;
		struct {
			uint64_t id;
			uint64_t total_bytes;
			struct bytes data;
			uint64_t data_checksum;
		} backup;
		struct {
			struct replica_id replica;
		} change_member; /* with revision */
		struct {
			struct replica_id master;
		} transfer_master;
		struct {
			struct bytes cell;
			uint64_t cell_id_high;
			uint64_t cell_id_low;
			struct bytes handle_key;
			int64_t created_unix_ms;
			struct replica_id replica;
			struct bytes address;
			struct bytes peer_address;
			struct bytes members; /* for the new store */
		} join;
		struct {
			struct bytes principal;
			uint32_t role; /* chubby.v1.Role */
			struct bytes role_why;
			struct bytes acl[3];
			struct wire_verdict verdicts[3]; /* to read, write, change the ACL */
		} check_access;                          /* with revision */
		struct {
			enum wire_init_state state;
			struct replica_id replica;
			struct bytes cell;
			struct bytes incarnation;
			struct wire_plan plan;
			struct bytes address, peer_address;
			int64_t now_unix_ms;
			uint32_t format;
			bool can_restore, will_join, has_backups;
			struct replica_id certified;
			struct bytes misfit;
			struct wire_stored_backup latest;
			struct bytes backup_warning, data;
			uint64_t staged_digest, received_bytes;
		} init_cell; /* with cell_id */
		struct {
			uint64_t ticket;
			struct handle_id handle_number;
			struct wire_grant grant;
		} wait_ended; /* error set: the wait ended without a grant */
	};
};

/* Return whether that kind of operation of a multi makes a numbered node, or an ephemeral one. */
bool wire_multi_is_numbered(uint32_t kind);
bool wire_multi_is_ephemeral(uint32_t kind);

#endif
