/*
 * Internal header of cell/: the objects with their private parts, and what the files share.
 * nodes.h and locks.h declare the functions for nodes and for locks.
 *
 *   entries/      the one entrance, and the table that describes each type of entry
 *   cell.c        makes and frees a cell
 *   successor.c   makes a new cell that takes the place of an earlier one
 *   index.c       the ordered trees
 *   tree.c        nodes by instance and by name; creating, unlinking, destroying them
 *   node_ops.c    what entries do to nodes
 *   meta_ops.c    what entries do to the cell's own record
 *   lock.c        grants, queue, lock-delay: the mechanics
 *   gaps.c        the arrays of a lock's holders and waiters
 *   lock_ops.c    what entries do to locks
 *   lock_users.c  index: which (session, handle) holds or awaits which lock
 *   used_locks.c  index: the locks that are in use, by their paths
 *   compact_locks.c  stores an idle lock inside its node
 *   circles.c     finds the circle that a new waiter would close
 *   unfinished.c  index: the work that entries have left for ENTRY_CONTINUE
 *   history.c     notes ended holds, and removes the old ones; history.h has its other files
 *   results.c     exactly-once: the stored results of a session
 *   multi.c       several operations, all or none
 *   znodes/       the nodes and sessions of ZooKeeper's clients
 *   claims/       locks with a time to live
 *   space/        counts the usage, and refuses growth beyond the capacity or a quota
 *   acl.c         names of ACLs, each kept once
 *   digest.c      canonical images and the running digest
 *   dirty.c       which rows changed since they were last taken
 *   rows.c        walks through all rows
 *   load.c        makes a cell from stored rows, with load_children.c
 *   invariants.c  C1 to C8, and that the indexes agree with the objects
 *
 * Order: everything that is iterated is an ordered tree or an array; there is no hash table, so
 * no order depends on memory addresses or on a hash function, and no client can choose names
 * that collide.
 *
 * Every change of an object ends with its `…_touch()`, which brings the digest up to date and
 * marks the row dirty. The parts of a row that come and go on their own (holders, waiters,
 * keepers, results) are elements of the digest by themselves, so a lock with a hundred thousand
 * waiters is not hashed again for each of them.
 */
#ifndef CHUBBY_CELL_CELL_INTERNAL_H
#define CHUBBY_CELL_CELL_INTERNAL_H

#include "cell/cell.h"

#include <bsd/sys/tree.h>

#define DIGEST_RING 1024 /* revisions whose digest is remembered for ENTRY_DIGEST */

/* A row's part of the digest, and its share of the dirty bytes (0: it is clean). */
struct tracked {
	struct digest hash;
	uint32_t dirty_bytes;
	/* Added to its lists of holders, waiters or keepers since it was clean. */
	uint32_t added_bytes;
};

RB_HEAD(name_tree, node_entry);
RB_HEAD(node_tree, node_entry);
RB_HEAD(lock_tree, lock_entry);
RB_HEAD(session_tree, session_entry);
RB_HEAD(lock_user_tree, lock_user);
RB_HEAD(keep_tree, keep);
RB_HEAD(reapable_tree, reapable);
RB_HEAD(acl_tree, acl_name);
RB_HEAD(shared_acl_tree, shared_acl);
RB_HEAD(used_tree, used_lock);
RB_HEAD(awaited_tree, used_lock);
RB_HEAD(unfinished_tree, unfinished);
RB_HEAD(claim_identity_tree, claim_entry);
RB_HEAD(claim_deadline_tree, claim_entry);
RB_HEAD(claimant_tree, claimant);

struct node_entry {
	struct node node; /* first member: a pointer to it points to the entry as well */
	RB_ENTRY(node_entry) by_instance;
	RB_ENTRY(node_entry) by_name; /* among its siblings */
	struct name_tree children;
	struct tracked row;
	uint16_t name_offset;  /* of the last component in the path */
	bool reapable;         /* it is in the list of reapable nodes */
	bool subtree_has_lock; /* this node, or one below it in `by_instance`, has a lock */
	uint32_t keeper_capacity;
};

struct lock_entry {
	struct lock lock; /* first member */
	RB_ENTRY(lock_entry) by_instance;
	struct tracked row;
	struct lock_holder *holder_base; /* owned; lock.holders points into it */
	struct lock_waiter *waiter_base; /* owned; lock.waiters points into it */
	uint32_t waiter_capacity;
	uint32_t holder_capacity;
	uint32_t owner_bytes; /* of all holders and waiters */
	/* The share of this lock in cell.lock_totals. */
	uint32_t counted_waiters;
	bool counted_held;
	struct used_lock *used; /* owned; NULL while the lock is not in use */
};

/* A lock that is held, awaited, or in lock-delay. */
struct used_lock {
	RB_ENTRY(used_lock) by_path;
	RB_ENTRY(used_lock) awaited_by_path;
	const struct node *node;
	bool awaited;
	/* The search with this number has seen all waiters from `seen_all` on, and the exclusive
	 * ones from `seen_exclusive` on. */
	uint64_t search;
	uint32_t seen_all, seen_exclusive;
};

struct session_entry {
	struct session session; /* first member */
	RB_ENTRY(session_entry) by_id;
	struct tracked row;
	uint32_t result_capacity;
	uint32_t lock_capacity;
	uint32_t keeper_count; /* of its handles on ephemeral nodes */
	bool drops_locks;      /* session.locks is brought up to date afterwards: drop_locks() */
	bool is_gone;          /* it is in no index, and is freed with its last inner session */
	/* The session around it, so that a search needs no lookup for it; may be NULL. */
	struct session_entry *outer;
	/* The list of the sessions whose `outer` it is, and its own links in such a list. */
	struct session_entry *inner, *prev_inner, *next_inner;
	/* The search with this number has found that the session waits for `next`. */
	struct {
		uint64_t search;
		struct session_entry *next;
		uint64_t instance;            /* as in struct circle_link */
		struct session_entry *queued; /* the session that it looks at after this one */
	} found;
};

/* A (session, handle) that holds a lock or waits for it. */
struct lock_user {
	RB_ENTRY(lock_user) link; /* by session, instance, handle */
	struct session_id session;
	uint64_t instance;
	struct handle_id handle;
	struct node_entry *node; /* node of that instance; it outlives its users */
	bool holds;
	bool of_claim;
	/* A session's first user of a lock counts the session's holds of it. The others have 0. */
	uint32_t session_holds;
	struct grant grant;     /* set when it holds */
	struct revision ticket; /* set when it waits */
};

/* A handle that is a keeper of an ephemeral node. */
struct keep {
	RB_ENTRY(keep) link; /* by session, instance, handle */
	struct session_id session;
	uint64_t instance;
	struct handle_id handle;
};

/* An ephemeral node or a container that can be deleted: see node_update_reapable(). */
struct reapable {
	RB_ENTRY(reapable) link;
	uint64_t instance;
};

/* The name of an ACL, or the rights of a znode, stored once for all nodes that have it. */
struct acl_name {
	RB_ENTRY(acl_name) link;
	struct bytes name; /* follows in the same memory */
	uint64_t uses;
};

/* The trees are behind a pointer, so that lookups in a const cell can use the same macros. */
#define FOUND_NODES 64

struct cell_index {
	struct node_entry *root;
	struct node_tree nodes;
	/* During a load: the node with the highest instance, and that of the latest lock. */
	struct node_entry *loaded_node, *loaded_lock;
	struct node_entry *walked;    /* the latest result of node_from() */
	struct lock_tree locks;       /* without the compact ones */
	struct lock row_lock;         /* see lock_for_row() */
	struct session_tree sessions; /* without the claims */
	struct session_tree claims;
	struct claim_identity_tree claim_identities;
	struct claim_deadline_tree claim_deadlines;
	struct claimant_tree claimants;
	struct lock_user_tree lock_users;
	struct keep_tree keeps;
	struct reapable_tree reapables;
	struct reapable_tree empty_containers;
	struct reapable_tree znode_roots;
	struct acl_tree acl_names;
	struct shared_acl_tree shared_acls;
	struct used_tree used_locks;
	size_t used_lock_count;
	struct awaited_tree awaited_locks;
	struct unfinished_tree unfinished;
	uint32_t inner_sessions; /* those with an `outer` */
	uint64_t searches;       /* for circles; not replicated */
	/* Recent results of lookups by instance. An entry looks up the same nodes many times. */
	struct found_node {
		uint64_t instance; /* 0: empty */
		struct node_entry *node;
	} found[FOUND_NODES];
};

struct dirty_key {
	enum row_kind kind;
	uint64_t key;
};

struct dirty_set {
	struct dirty_key *keys; /* owned */
	uint32_t count;
	uint32_t taken;  /* keys that were taken, from the front */
	uint32_t sorted; /* keys that are in order, from the front */
	uint32_t capacity;
	size_t bytes;
};

struct digest_at {
	struct revision revision;
	struct digest digest;
};

struct cell {
	struct cell_meta meta;
	struct tracked meta_row;
	struct cell_index *index; /* owned */
	struct digest digest;     /* sum over all elements */
	struct digest_at *ring;   /* owned, DIGEST_RING; by revision, not replicated */
	struct dirty_set dirty;
	uint64_t node_count;
	uint64_t session_count;
	uint64_t znode_count, guest_count, claim_count;
	uint64_t staged_bytes; /* of all guests */
	struct cell_lock_totals lock_totals;
	struct history *history; /* owned */
	struct space *space;     /* owned */

	/* Owned; the nodes that the latest apply deleted, and rights, to which effects
	 * point. */
	struct bytes *deleted_paths;
	uint32_t deleted_count, deleted_capacity;

	/* Used by the apply that is under way. */
	int64_t steps_left; /* of its batch */
	uint32_t grants_made;
	enum guest_ending {
		GUEST_ENDS_IN_BATCHES,
		GUEST_ENDS_IF_BATCH_ALLOWS,
		GUEST_ENDS_AT_ONCE,
	} guest_ending;
	struct effect *effects; /* owned */
	uint32_t effect_count;
	uint32_t effect_capacity;
	/* Owned; one of each for each operation of a Change. */
	struct znode_view *views;
	struct change_step *change_steps;
	uint32_t view_capacity;
	const struct entry *assembled; /* see struct outcome */
};

/* ---- cell.c -------------------------------------------------------------------------------- */

/* Allocates a cell without anything in it, not even a root. */
struct cell *cell_alloc(void);

/* Copies bytes into memory of their own; an empty copy has none. */
struct bytes owned_copy(struct bytes b);
void owned_free(struct bytes *b);
/* Returns the next larger capacity for an array that must hold `needed`. */
uint32_t grown_capacity(uint32_t capacity, uint32_t needed);

/* Makes room for so many more effects, so that a large entry does not copy them repeatedly. */
void effects_reserve(struct cell *c, uint32_t count);
/* Adds an effect, which is zeroed but for its kind. Fill it before the next call. */
struct effect *effect_add(struct cell *c, enum effect_kind kind);

/* Takes memory to which effects may point, and keeps it until the next entry is applied. */
void deleted_path_keep(struct cell *c, struct bytes *path);
void deleted_paths_free(struct cell *c);

/* Takes a further revision inside one entry, for a multi whose parts need numbers of their own. */
void revision_advance(struct cell *c);

/* Returns the steps that it takes to move elements of an array. Every replica must count alike, so
 * this does not depend on the size that an element has on this machine. */
static inline uint32_t moving_steps(uint32_t count)
{
	return count / 1024;
}

/* Does the same for the removal of an element. This is the cost of moving the shorter side of the
 * array, which gaps.c avoids. It stays, because replicas of all versions must count alike. */
static inline uint32_t removal_steps(uint32_t position, uint32_t count)
{
	return moving_steps(position < count / 2 ? position : count - position);
}

/* ---- unfinished.c -------------------------------------------------------------------------- */

enum unfinished_kind { UNFINISHED_LOCK, UNFINISHED_SESSION, UNFINISHED_NODE };

/* `key` is an instance, or the id of a session. */
void unfinished_set(struct cell *c, enum unfinished_kind kind, uint64_t key, bool is_unfinished);
void unfinished_clear(struct cell *c);
/* Returns NULL, or what is wrong with the index. */
const char *unfinished_check(const struct cell *c);
enum error apply_continue(struct cell *c, const struct entry *e, struct result *r);

/* ---- index.c ------------------------------------------------------------------------------- */

RB_PROTOTYPE(name_tree, node_entry, by_name, node_compare_names)
RB_PROTOTYPE(node_tree, node_entry, by_instance, node_compare_instances)
RB_PROTOTYPE(lock_tree, lock_entry, by_instance, lock_compare)
RB_PROTOTYPE(session_tree, session_entry, by_id, session_compare)
RB_PROTOTYPE(lock_user_tree, lock_user, link, lock_user_compare)
RB_PROTOTYPE(keep_tree, keep, link, keep_compare)
RB_PROTOTYPE(reapable_tree, reapable, link, reapable_compare)
RB_PROTOTYPE(acl_tree, acl_name, link, acl_compare)

struct node_entry *node_find(const struct cell *c, uint64_t instance);
struct node_entry *node_find_also_deleted(const struct cell *c, uint64_t instance);
/* First at or above `instance`, also a deleted one. */
struct node_entry *node_from(const struct cell *c, uint64_t instance);
/* Returns the next node by instance. Use it to walk through all nodes. */
struct node_entry *node_next(struct node_entry *n);
/* Walk through the children of a node by name. */
struct node_entry *child_first(const struct node_entry *parent);
struct node_entry *child_next(struct node_entry *child);
/* Starts reading a node into the CPU cache. An invalid address is harmless. */
void node_prefetch(uintptr_t address);
/* First at or above `instance` that has a lock. */
struct node_entry *locked_node_from(const struct cell *c, uint64_t instance);
/* Sets or clears the lock of a node that is in the index. */
void node_set_lock(struct node_entry *n, struct lock *lock);
/* Computes `subtree_has_lock` from the node and its two subtrees. */
bool subtree_has_lock(const struct node_entry *n);
/* Does not find a compact lock. */
struct lock_entry *lock_find(const struct cell *c, uint64_t instance);
/* Only the first of these two also finds claims. */
struct session_entry *session_find(const struct cell *c, struct session_id id);
struct session_entry *session_from(const struct cell *c, struct session_id id);

/* ---- session.c ----------------------------------------------------------------------------- */

/* Points to the session around this one, if the cell has it. */
void session_link_outer(struct cell *c, struct session_entry *s);
void session_entry_free(struct session_entry *s);
struct session_entry *session_entry_new(bool is_guest);
/* Puts a new session into the cell, with the revision as its id. The caller touches it. */
void session_begin(struct cell *c, struct session_entry *s, struct bytes principal,
		   struct bytes host, struct bytes command);
/* Ends a live session. It is freed, unless work is left for later. */
void session_end(struct cell *c, struct session_entry *s, enum session_end_reason reason);
/* Removes what a session that has ended still has, until the batch is over; then the session. */
void session_end_continue(struct cell *c, struct session_entry *s);
int64_t session_clamp_lease(int64_t lease_ns);
void session_insert_lock(struct session_entry *s, uint64_t instance);
void session_remove_lock(struct session_entry *s, uint64_t instance);

enum error apply_session_create(struct cell *c, const struct entry *e, struct result *r);
enum error apply_session_end(struct cell *c, const struct entry *e, struct result *r);
enum error apply_session_mark(struct cell *c, const struct entry *e, struct result *r);
enum error apply_session_unmark(struct cell *c, const struct entry *e, struct result *r);
enum error apply_session_caches(struct cell *c, const struct entry *e, struct result *r);
bool cache_terms_are_sound(const struct cache_terms *t);

/* ---- results.c ----------------------------------------------------------------------------- */

/* Looks up a result. NOT_FOUND: the number is new and inside the window. INVALID_ARGUMENT: an entry
 * of another kind had it. */
MUST_USE enum error result_find(const struct session *s, uint64_t number,
				uint64_t lowest_unanswered, enum entry_kind kind,
				const struct stored_result **ret_stored);
/* Drops the results below `lowest_unanswered`, then stores this one. */
void result_store(struct cell *c, struct session_entry *s, uint64_t lowest_unanswered,
		  const struct stored_result *stored);
/* Returns whether the request that the entry must follow may still be applied. */
bool result_is_awaited(const struct cell *c, const struct entry *e);
void result_append(struct session_entry *s, const struct stored_result *stored);

/* ---- multi.c ------------------------------------------------------------------------------- */

enum error apply_multi(struct cell *c, const struct entry *e, struct result *r);

/* ---- history.c ----------------------------------------------------------------------------- */

struct pending_drops;

/* Describes a hold that is about to end; the texts are borrowed from the holder and its session.
 * `gaps` are those that the queue has now; NULL: none. */
struct past_hold hold_describe(const struct cell *c, const struct lock *l,
			       const struct lock_holder *h, const struct pending_drops *gaps);
/* Adds the hold to the history, if the cell keeps one. Every end of a hold must come here once. */
void history_add(struct cell *c, const struct node *n, struct past_hold *hold, enum hold_end end);
/* Does both for the holder at that position. */
void history_note(struct cell *c, const struct node_entry *n, uint32_t position, enum hold_end end);
/* Returns the entry's report, or 0 if the cell's format has no reports. */
uint64_t entry_report(const struct cell *c, const struct entry *e);
/* Ends every apply that made sense. `former_unix_ms` is the time of the entry before. */
void history_tend(struct cell *c, int64_t former_unix_ms);
enum error apply_history_limits(struct cell *c, const struct entry *e, struct result *r);

/* ---- digest.c ------------------------------------------------------------------------------ */

/* Bring the digest up to date with a row that changed, and mark the row dirty. */
void meta_touch(struct cell *c);
void node_touch(struct cell *c, struct node_entry *n);
void lock_touch(struct cell *c, struct lock_entry *l);
/* Brings lock_totals up to date with the lock. */
void lock_count(struct cell *c, struct lock_entry *l);
void session_touch(struct cell *c, struct session_entry *s);
void page_touch(struct cell *c, const struct history_page *p, struct tracked *row);
/* Removes the row from the digest, and marks it as deleted. */
void row_forget(struct cell *c, enum row_kind kind, uint64_t key, struct tracked *row);

/* Hashes of the elements. The caller touches the row of those that come and go by themselves. */
struct digest digest_of_keeper(uint64_t instance, struct keeper keeper);
struct digest digest_of_holder(uint64_t instance, const struct lock_holder *h);
struct digest digest_of_waiter(uint64_t instance, const struct lock_waiter *w);
struct digest digest_of_result(struct session_id session, const struct stored_result *stored);
struct digest digest_of_meta(const struct cell_meta *m);
struct digest digest_of_node(const struct node *n);
struct digest digest_of_lock(const struct lock *l);
struct digest digest_of_session(const struct session *s);
struct digest digest_of_page(const struct history_page *p);
void digest_add(struct digest *sum, struct digest element);
void digest_subtract(struct digest *sum, struct digest element);
/* Computes the digest over all elements. */
struct digest digest_recompute(const struct cell *c);
/* Does the same, and sets the cell's digest and the hashes of the nodes. */
void digest_load(struct cell *c);
void digest_remember(struct cell *c);

enum error apply_digest(struct cell *c, const struct entry *e, struct result *r);

/* ---- meta_ops.c ---- */
enum error apply_epoch(struct cell *c, const struct entry *e, struct result *r);
enum error apply_lease_raise(struct cell *c, const struct entry *e, struct result *r);
enum error apply_cache_terms(struct cell *c, const struct entry *e, struct result *r);

/* ---- dirty.c ------------------------------------------------------------------------------- */

/* Marks a row dirty. `row_bytes` is its size without its lists. These have `list_bytes`, but only
 * what was added to them counts. */
void dirty_mark(struct cell *c, enum row_kind kind, uint64_t key, struct tracked *row,
		size_t row_bytes, size_t list_bytes);
/* A savepoint: dirty_rollback() drops all marks that were made since. They must belong to objects
 * that were made since then and are gone. */
struct dirty_savepoint {
	uint32_t count;
	size_t bytes;
};
struct dirty_savepoint dirty_savepoint_now(const struct cell *c);
void dirty_rollback(struct cell *c, struct dirty_savepoint point);
void dirty_mark_deleted(struct cell *c, enum row_kind kind, uint64_t key, struct tracked *row);
/* Lets a new object take over the key of one that the present entry has deleted. */
void dirty_inherit(struct tracked *row);

/* ---- delay_marks.c ------------------------------------------------------------------------- */

bool delay_marks_are_sound(const struct cell_meta *m);
/* Sets a copy of the marks, without freeing the former ones. */
void delay_marks_set(struct cell_meta *m, const struct delay_mark *marks, uint32_t count);
void delay_mark_add(struct cell_meta *m, struct revision through);

#endif
