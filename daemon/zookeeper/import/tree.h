/*
 * The lasting nodes of a ZooKeeper, in memory, and the requests that read them. This part is pure:
 * requests come out as bytes, and answers go in as bytes.
 *
 * ZooKeeper has no snapshot for clients. So the tree is read once, and checked later. A node that
 * has kept its zxids, versions and counter of children has not changed, and has got no new child.
 * If that holds for all nodes, the tree is what the source had between the two passes.
 */
#ifndef CHUBBY_IMPORT_TREE_H
#define CHUBBY_IMPORT_TREE_H

#include "znode/znode.h"

#define TREE_MAX_BYTES ((size_t)(SIZE_MAX > UINT32_MAX ? UINT64_C(4) << 30 : UINT64_C(1) << 30))
#define TREE_ANSWER_MAX_BYTES ((size_t)16 << 20)
#define TREE_REQUESTS_MAX 256 /* under way together */
#define TREE_REFUSALS_KEPT 100
#define TREE_SYSTEM_PATH "/zookeeper" /* is left out, with all below it */

struct tree_node {
	struct bytes path, contents, rights;
	bool is_null;
	struct znode_counters counters;
	uint64_t created_zxid, modified_zxid, children_zxid;

	/* The rest is for tree.c. */
	bool is_refused;
	struct tree_node *parent;
	uint64_t order;       /* `created_zxid`, but at least the order of its parent */
	size_t listing_bytes; /* the names of its lasting children, as a Look counts them */
};

enum tree_reason {
	TREE_NAME,
	TREE_PATH,
	TREE_CONTENTS,
	TREE_ACL,
	TREE_LISTING,
	TREE_UNREADABLE,
	TREE_CHANGED,
	TREE_SIZE,    /* of the whole tree */
	TREE_MISSING, /* the subtree, or one of its ancestors */
};

struct tree_refusal {
	struct bytes path;
	enum tree_reason reason;
	char *message;
};

struct tree_figures {
	size_t nodes;            /* lasting ones, with "/" */
	size_t checked;          /* of these, since tree_check() */
	size_t ephemerals;       /* are left out */
	size_t refused, changed; /* nodes; the changed ones are among the refused */
	uint64_t contents_bytes;
	struct bytes large_path; /* of the first node that needs data format 8; empty: none does */
	uint64_t zxid;           /* the highest in any answer */
};

struct tree;

/* Begins to read at "/". `root` is the path of the root inside the cell. Only the nodes at
 * and below `subtree`, which is borrowed, and its ancestors are read. The ancestors may change. */
struct tree *tree_new(struct bytes root, struct bytes subtree);
void tree_free(struct tree *t);
/* Accepts nodes that change while they are read. The tree is then only good for an estimate. */
void tree_allow_changes(struct tree *t);

/* Appends the frames of further requests, as long as they fit, and as many may be under way. */
void tree_ask(struct tree *t, struct buffer *to);
/* Takes the next answer, without its length. Returns NULL, or what is wrong with it. */
const char *tree_answer(struct tree *t, struct bytes frame);
/* Refuses the node whose answer is next, since that is beyond TREE_ANSWER_MAX_BYTES, and stops.
 * False: no answer is awaited. */
bool tree_answer_too_large(struct tree *t);
/* The connection is lost: the requests that were under way will be made again. */
void tree_ask_again(struct tree *t);
bool tree_is_done(const struct tree *t);
/* Begins the second pass, when the first is done. */
void tree_check(struct tree *t);

const struct tree_figures *tree_figures(const struct tree *t);
/* Returns the lasting nodes in the order in which the source made them, so "/" is the first. Call
 * it when the first pass is done. */
const struct tree_node *const *tree_nodes(struct tree *t);
/* Returns the first TREE_REFUSALS_KEPT refusals. */
const struct tree_refusal *tree_refusals(const struct tree *t, size_t *ret_count);
/* Returns one word in lower case. */
const char *tree_reason_name(enum tree_reason reason);

#endif
