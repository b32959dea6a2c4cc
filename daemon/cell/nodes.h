/* Internal header of cell/: the tree of nodes, their ACL names, and what entries do to nodes. */
#ifndef CHUBBY_CELL_NODES_H
#define CHUBBY_CELL_NODES_H

#include "cell/cell_internal.h"

/* ---- acl.c --------------------------------------------------------------------------------- */

extern const struct bytes acl_none[CELL_ACL_NAMES];

/* Returns a reference to the one copy of the name. The empty name needs none. */
struct bytes acl_name_ref(struct cell *c, struct bytes name);
void acl_name_unref(struct cell *c, struct bytes *name);
/* Take references for a whole node, and drop them. */
void acl_set(struct cell *c, struct node *n, const struct bytes names[CELL_ACL_NAMES]);
void acl_clear(struct cell *c, struct node *n);
/* Returns OK, or TOO_LARGE. */
MUST_USE enum error acl_check(const struct bytes names[CELL_ACL_NAMES]);

/* ---- tree.c -------------------------------------------------------------------------------- */

/* Returns OK, or INVALID_PATH unless the path is rooted, has no empty component, and keeps the
 * limits. */
MUST_USE enum error path_check(struct bytes path);
/* The same check with the limits of znodes. */
MUST_USE enum error path_check_long(struct bytes path);
/* Returns the component that follows the slash at this offset. */
struct bytes path_name_after(struct bytes path, size_t slash);
/* Returns the node at the path; NULL if there is none. */
struct node_entry *node_at(const struct cell *c, struct bytes path);
/* Finds the directory in which the path's last component is or would be; NOT_FOUND,
 * NOT_DIRECTORY. */
MUST_USE enum error node_parent_of(const struct cell *c, struct bytes path,
				   struct node_entry **ret_parent);
struct node_entry *node_child(const struct node_entry *parent, struct bytes name);

static inline struct bytes node_entry_name(const struct node_entry *n)
{
	return (struct bytes){n->node.path.data + n->name_offset,
			      n->node.path.size - n->name_offset};
}

/* Returns whether the node's path is that of the parent, followed by the node's name. */
bool node_path_extends(const struct node_entry *n, const struct node_entry *parent);

/* Makes a node that is in no tree yet; the path is copied. */
struct node_entry *node_entry_new(uint64_t instance, struct bytes path, enum node_kind kind);
/* Put a node into its parent's children, or take it out (counts included). */
void node_link(struct cell *c, struct node_entry *parent, struct node_entry *n);
void node_unlink(struct cell *c, struct node_entry *parent, struct node_entry *n);
/* Removes a node from the index and the digest, and frees it. It is unlinked already, and has no
 * lock. */
void node_destroy(struct cell *c, struct node_entry *n);
/* Frees the memory alone, at the end of a cell. */
void node_entry_free(struct cell *c, struct node_entry *n);
struct node_entry *node_parent(const struct cell *c, const struct node_entry *n);

void node_set_contents(struct cell *c, struct node_entry *n, struct bytes contents);

void node_add_keeper(struct cell *c, struct node_entry *n, struct keeper keeper);
void node_remove_keeper(struct cell *c, struct node_entry *n, struct keeper keeper);
/* Remove keepers until the batch is over: those of the session, or any. */
void node_remove_keepers_of(struct cell *c, struct node_entry *n, struct session_id session);
void node_remove_some_keepers(struct cell *c, struct node_entry *n);
bool node_has_keeper(const struct node_entry *n, struct keeper keeper);
bool keeper_before(struct keeper a, struct keeper b);
/* Returns the session's first place as a keeper, by instance and handle. */
struct keep *keep_first(const struct cell *c, struct session_id session);
struct keep *keep_find(const struct cell *c, uint64_t instance, struct keeper keeper);

/* Returns whether an ephemeral node can be deleted: it has no keeper, no child, no holder of its
 * lock and no lock-delay (which would be lost with the node). */
bool node_is_reapable(const struct node *n);
/* Updates the list of reapable nodes, and adds an effect when the node becomes one. Containers have
 * a list of their own, and no effect. */
void node_update_reapable(struct cell *c, struct node_entry *n);

/* ---- load_children.c ----------------------------------------------------------------------- */

/* Puts all loaded nodes into the children of their parents, which must exist. Returns NULL, or a
 * node that has the name of another one. */
const struct node_entry *children_link(struct cell *c);

/* ---- node_ops.c ---------------------------------------------------------------------------- */

struct node_plan {
	struct bytes path;
	enum node_kind kind;
	struct bytes contents;
	bool ephemeral;
	/* CELL_ACL_NAMES names, empty ones inherited; NULL: all inherited. */
	const struct bytes *acl;
};

/* Checks limits and kinds of a new node, but not whether its place in the tree is free. */
MUST_USE enum error node_plan_check(const struct node_plan *plan);
/* Makes the node under `parent`, where its name must be free. */
struct node_entry *node_make(struct cell *c, struct node_entry *parent,
			     const struct node_plan *plan);
/* Returns OK, or why the node may not be deleted by this session (0: no session). */
MUST_USE enum error node_deletable(const struct cell *c, const struct node_entry *n,
				   struct session_id session, uint64_t expected_generation,
				   struct result *r);
/* Ends all holds, and destroys the node; later, if it has more waiters and keepers than the batch
 * has steps. It is out of its parent's children already. */
void node_finish_delete(struct cell *c, struct node_entry *n);
/* Does the same for a caller that has already found the parent. */
void node_finish_delete_in(struct cell *c, struct node_entry *parent, struct node_entry *n);
void node_delete_continue(struct cell *c, struct node_entry *n);
MUST_USE enum error node_writable(const struct node_entry *n, uint64_t expected_generation,
				  struct bytes contents, struct result *r);
void node_effect(struct cell *c, enum effect_kind kind, const struct node_entry *n);
/* Adds the effect of new contents. */
void node_written_effect(struct cell *c, const struct node_entry *n);

enum error apply_node_create(struct cell *c, const struct entry *e, struct result *r);
enum error apply_node_delete(struct cell *c, const struct entry *e, struct result *r);
enum error apply_node_write(struct cell *c, const struct entry *e, struct result *r);
enum error apply_node_set_acl(struct cell *c, const struct entry *e, struct result *r);
enum error apply_keep(struct cell *c, const struct entry *e, struct result *r);
enum error apply_close(struct cell *c, const struct entry *e, struct result *r);
enum error apply_node_reap(struct cell *c, const struct entry *e, struct result *r);

/* ---- unused.c ------------------------------------------------------------------------------ */

bool node_is_unused_since(const struct cell *c, const struct node *n, struct revision since);
enum error apply_prune(struct cell *c, const struct entry *e, struct result *r);

#endif
