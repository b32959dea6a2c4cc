/*
 * Space: what the state is charged for, and which growth is refused (docs/capacity.md).
 *
 *   usage.c      the charges, and their totals for the cell and for each node with children
 *   admission.c  decides whether an entry may grow the state
 *   capacity.c   the capacity, the reserve above it, and the share of the history
 *   quotas.c     the table of directory quotas
 *   queue_names.c  recognizes the nodes that queue workers create
 *
 * Charges are constants of the data format, not sizes of structs: every replica must reach the
 * same decision. Totals are derived from the rows. Before CELL_FORMAT_SPACE a cell has neither a
 * capacity nor quotas, so it counts but never refuses.
 *
 * Invariants (checked by space_check)
 *   S1  every total equals the sum of the charges that it covers
 *   S2  exactly the nodes with children have a subtree record
 */
#ifndef CHUBBY_CELL_SPACE_H
#define CHUBBY_CELL_SPACE_H

#include "cell/cell_internal.h"

/* A node pays for its lock in advance, so that locking existing nodes leaves no growth behind. */
#define CHARGE_NODE_BYTES 384
#define CHARGE_ZNODE_BYTES 128 /* in addition */
#define CHARGE_SESSION_BYTES 2048
#define CHARGE_CLAIM_BYTES 512     /* and its texts */
#define CHARGE_LOCK_USER_BYTES 512 /* a holder or a waiter */
#define CHARGE_KEEPER_BYTES 256
/* This much of all staged parts (znodes/parts.c) is free of charge, so that a full cell still
 * accepts a large Change that deletes nodes. */
#define STAGED_FREE_BYTES ((uint64_t)8 << 20)

RB_HEAD(subtree_tree, subtree);

enum queue_part {
	QUEUE_NONE,
	QUEUE_RECORD, /* of a job's attempts */
	QUEUE_CLAIM,
	QUEUE_SHARED, /* exists once in a queue, and is created on first use */
};

/* The net growth that an entry asks for. */
struct demand {
	int64_t persistent_bytes;
	int64_t transient_bytes; /* ephemeral nodes, holders, waiters and keepers */
	/* These describe the nodes that grow. */
	uint32_t growing_nodes;
	enum queue_part queue_part; /* if only one grows */
	size_t largest_contents_bytes;
	bool has_persistent_contents, has_crowded_parent, is_beyond_access_control;
	/* True while a transaction runs. Its changes are added as they happen, and judged last. */
	bool is_recorded;
	bool is_container;         /* the transaction creates one empty container znode */
	bool had_lock;             /* its session, before the transaction */
	int64_t session_bytes;     /* of the cell, likewise */
	uint32_t quota_count;      /* of space.affected */
	uint32_t principal_claims; /* ENTRY_CLAIM: the claims that its principal already has */
};

struct quota_demand {
	int64_t bytes, nodes;
	bool is_listed;
};

struct space {
	bool is_counted;              /* false while rows are loaded */
	struct subtree_tree subtrees; /* owned */
	int64_t persistent_bytes, ephemeral_bytes;
	int64_t lock_users, keepers;
	int64_t claim_bytes;
	/* This growth is counted in `latest`, but not yet in its ancestors: see propagate(). */
	struct subtree *latest; /* may be NULL */
	struct space_use pending;

	/* The rest belongs to the entry that is being applied. */
	struct demand demand;
	struct quota_demand of_quota[CELL_QUOTAS_MAX]; /* by position in the table */
	uint16_t affected[CELL_QUOTAS_MAX];            /* the positions that are listed */
	uint64_t refusing_directory;                   /* 0: the capacity has refused it */
	bool uses_reserve;
	int64_t former_persistent_bytes;
	struct cell_space former; /* only if the entry changes limits */
};

/* ---- usage.c ------------------------------------------------------------------------------- */

int64_t space_charge(const struct node *n);
int64_t space_acl_charge(const struct bytes names[CELL_ACL_NAMES]);
int64_t space_of_sessions(const struct cell *c);
/* Counts a childless node that has entered the tree (`sign` is 1), or has left it (-1). */
void space_count_node(struct cell *c, const struct node_entry *parent, const struct node *n,
		      int sign);
/* Counts the change of a node in the tree, whose charge was `former_bytes`. */
void space_count_resize(struct cell *c, const struct node *n, int64_t former_bytes);
void space_count_keeper(struct cell *c, struct session_id session, int sign);
/* Computes all totals of a cell that is new, or whose rows have been linked. */
void space_count_all(struct cell *c);
void space_free(struct cell *c);
/* Returns NULL, or the invariant that does not hold. */
const char *space_check(const struct cell *c);

/* ---- admission.c --------------------------------------------------------------------------- */

/* The change of one node. */
struct growth {
	struct bytes path;
	int64_t bytes, nodes;
	size_t contents_bytes; /* afterwards */
	uint32_t siblings;     /* of a new node */
	bool ephemeral;
};

/* These two surround every entry. */
void space_entry_begin(struct cell *c, const struct entry *e);
void space_entry_end(struct cell *c, const struct entry *e);
void space_demand(struct cell *c, const struct growth *g);
/* Begins a transaction, which calls space_admit() after its changes and undoes them if refused. */
void space_record(struct cell *c, const struct entry *e);
/* Returns OK or STORAGE_FULL for the demand so far, together with the charges for the holders,
 * waiters and keepers that are still to be added. */
MUST_USE enum error space_admit(struct cell *c, const struct entry *e, int64_t party_bytes);
/* Does the same for a node whose charge is about to change by `bytes`. */
MUST_USE enum error space_admit_resize(struct cell *c, const struct entry *e, const struct node *n,
				       int64_t bytes, size_t contents_bytes);
/* `is_of_leak`: the process that asks for the session has many already. */
MUST_USE enum error space_admit_session(const struct cell *c, bool is_of_leak);
MUST_USE enum error space_admit_part(const struct cell *c, size_t size_bytes);

/* ---- queue_names.c ------------------------------------------------------------------------- */

enum queue_part queue_part_of(const struct growth *g);

/* ---- capacity.c ---------------------------------------------------------------------------- */

/* Returns the size to which the history is limited, by its own limit and by the capacity. */
uint64_t space_for_history(const struct cell *c);
/* Moves the beginning of the reserve after a change of limits. */
void reserve_rebase(struct cell *c, const struct cell_space *former);
/* Lets it follow a usage that falls toward the capacity. */
void reserve_follow(struct cell *c);
enum error apply_capacity(struct cell *c, const struct entry *e, struct result *r);

/* ---- quotas.c ------------------------------------------------------------------------------ */

/* Returns the first quota whose path begins with these bytes, or NULL. */
const struct directory_quota *quota_with_prefix(const struct space_meta *m, struct bytes prefix);
bool space_meta_is_sound(const struct space_meta *m);
/* Replaces the borrowed table of quotas by a copy. */
void space_meta_own(struct space_meta *m);
void space_meta_release(struct space_meta *m);
/* Visits one quota, and drops its `initial` usage if the directory is within the quota now. */
void quotas_tend(struct cell *c);
enum error apply_quota(struct cell *c, const struct entry *e, struct result *r);

#endif
