/*
 * znodes: the nodes and sessions of ZooKeeper's clients (docs/design.md, 4).
 *
 * A znode is a node with a `struct znode`, and a guest is a session with a `struct guest`. Each
 * follows its owner in the same allocation. The rest of the cell calls this folder where a node is
 * made, deleted or loaded, where a session ends, and for the two entries of gateways.
 *
 *   nodes.c       finds, makes and deletes znodes
 *   roots.c       lists the roots, and empties one that is no longer used
 *   aliases.c     the paths by which native clients know znodes with long paths
 *   change.c      applies a Change: all operations or none
 *   parts.c       assembles a large Change from its parts
 *   identities.c  whether its client has a right
 *   guests.c      guests and their visits
 *   guest_end.c   deletes the nodes of a guest that has ended
 *   locks.c       the lock that shows operators who leads
 *   checks.c      what loaded rows must fulfil
 *
 * Invariants (checked by znodes_check)
 *   Z1  all nodes below a znode are znodes of its root; a root stands in a lasting directory
 *   Z2  an ephemeral znode has no children, and one keeper: a guest of its root
 *   Z3  each holder and waiter of a znode's lock stands for an ephemeral child of that znode
 *   Z4  a guest has nothing but such nodes and locks, and its root exists
 */
#ifndef CHUBBY_CELL_ZNODES_H
#define CHUBBY_CELL_ZNODES_H

#include "cell/cell_internal.h"

#define NATIVE_DEPTH_MAX 128 /* components of a native path: see wire/path.h */

/* ---- nodes.c ------------------------------------------------------------------------------- */

/* Returns the znode at a path as ZooKeeper's clients say it, or NULL. */
struct node_entry *znode_find(struct node_entry *root, struct bytes path);
/* Returns the root with this instance, or NULL. */
struct node_entry *znode_root_find(const struct cell *c, uint64_t instance);
/* Returns whether the text is UTF-8 without control characters. */
bool znode_text_is_plain(struct bytes text);
/* Sets the root of a new or loaded znode, and counts it. */
void znode_attach(struct cell *c, struct node_entry *n, const struct node_entry *parent);
void znode_detach(struct cell *c, const struct node *n);
/* Adds the root and the rights to an effect about a znode. */
void znode_describe(struct cell *c, const struct node *n, struct effect *f);
/* Returns the steps that an operation on a path of this size takes. */
uint32_t znode_steps(size_t path_bytes);
/* Takes the znode out of its parent's children, as a change of these at `revision`. */
void znode_unlink(struct cell *c, struct node_entry *parent, struct node_entry *n,
		  uint64_t revision);
/* Destroys a znode that is unlinked, and has left the lock of its parent. The caller has touched
 * the parent, which is needed only once for many children. */
void znode_finish_delete(struct cell *c, struct node_entry *parent, struct node_entry *n);
/* Starts loading the memory that the deletion of the node will need. */
void znode_prefetch_parts(const struct node_entry *parent, const struct node_entry *n);
/* Unlinks and destroys a znode. */
void znode_delete(struct cell *c, struct node_entry *n);

/* ---- roots.c ------------------------------------------------------------------------------- */

/* An entry stops deleting after this many steps. The number is a part of the data format. */
#define ZNODE_PURGE_STEPS 512

/* Accounts for a znode that its root gains (`sign` is 1) or loses (-1), or for the root itself. */
void znode_root_count(struct cell *c, const struct node *n, int sign);
void znode_roots_free(struct cell *c);
/* Deletes a batch of znodes below a root without guests, and counts them in `r->generation`. */
enum error znode_root_purge(struct cell *c, uint64_t instance, struct result *r);

/* ---- change.c ------------------------------------------------------------------------------ */

/* Returns NULL, or why no Change may contain the operation. */
const char *znode_op_trouble(const struct znode_op *op);
enum error apply_change(struct cell *c, const struct entry *e, struct result *r);

/* ---- parts.c -------------------------------------------------------------------------------- */

/* Call this for every Change that uses an ordinal, and then touch the session. An error is the
 * refusal of a part. A last part that is accepted sets `c->assembled`. */
MUST_USE enum error parts_take(struct cell *c, struct guest *g, const struct entry *e);
void parts_discard(struct cell *c, struct guest *g);

/* ---- identities.c -------------------------------------------------------------------------- */

struct identities {
	bool is_super;
	struct bytes ranged; /* the list, if the data format has address ranges */
	uint64_t filter[64]; /* a Bloom filter with one bit for each key */
	uint32_t count;
	struct identity {
		uint64_t key;               /* decides most comparisons */
		struct bytes who;           /* borrowed */
	} sorted[1 + ZNODE_IDENTITIES_MAX]; /* with ZNODE_ANYONE */
};

/* Whether the list has whole entries, and is within its limits. identities_init() requires that. */
bool identities_are_valid(struct bytes list);
void identities_init(struct identities *set, struct bytes list, bool has_ranges);
bool identities_allow(const struct identities *set, struct bytes rights, unsigned wanted);

/* ---- guests.c ------------------------------------------------------------------------------ */

enum error apply_visit(struct cell *c, const struct entry *e, struct result *r);
/* Counts an ephemeral node that the guest gains (`sign` is 1) or loses (-1). */
void guest_count_node(struct guest *g, const struct node *n, int sign);
/* Counts a new or loaded guest for its root and the cell, and takes that back. */
void guest_attach(struct cell *c, const struct guest *g);
void guest_detach(struct cell *c, const struct guest *g);

/* ---- guest_end.c ---------------------------------------------------------------------------- */

/* Deletes the ephemeral nodes of a guest that has ended, or leaves them to ENTRY_CONTINUE. */
void guest_delete_nodes(struct cell *c, const struct session_entry *s, enum hold_end end);

/* ---- locks.c ------------------------------------------------------------------------------- */

/* Lets a new ephemeral znode hold its parent's lock, or wait for it, if there is room. */
void znode_lock_join(struct cell *c, struct node_entry *parent, const struct node *n,
		     enum lock_mode mode);
/* Ends the hold or wait of a znode, and returns whether it had one. It leaves a gap there. */
bool znode_lock_leave(struct cell *c, struct node_entry *parent, const struct node *n,
		      enum hold_end end, struct pending_drops *gaps);
/* Closes the gaps, if there are any, and grants the lock to the next waiters. */
void znode_lock_close_gaps(struct cell *c, struct node_entry *parent, struct pending_drops *gaps);

/* ---- checks.c ------------------------------------------------------------------------------ */

bool znode_is_sound(const struct node *n);
bool guest_is_sound(const struct session *s);
/* Computes what is derived, when all loaded rows are linked. Returns NULL, or what is wrong. */
const char *znodes_link(struct cell *c);
/* Returns NULL, or the invariant that does not hold. */
const char *znodes_check(const struct cell *c);

#endif
