/*
 * Finds, and optionally protects, the open nodes below a directory.
 *
 * A node is open if it has no ACL for a permission for which an ancestor in the walk has one.
 * Protecting it copies only the missing names, each from the nearest such ancestor. The walk skips
 * /ls/CELL/acl, which has its own rules, and the znodes below a root, which share the root's ACLs.
 */
#ifndef CHUBBY_CLI_ACL_WALK_H
#define CHUBBY_CLI_ACL_WALK_H

#include "chubby.h"

#define ACL_WALK_EXAMPLES 10

struct acl_walk_options {
	bool protects, shows_progress;
	/* The walk sends no further listing request after either limit; -1: no limit. */
	int64_t max_nodes, max_ns;
};

struct acl_walk_result {
	uint64_t listed, changed, open;
	uint64_t different;                /* nodes that name another ACL than they would inherit */
	bool is_incomplete;                /* a limit or an error left nodes unchecked */
	char *examples[ACL_WALK_EXAMPLES]; /* owned: the first open paths in byte order, or NULL */
	struct chubby_error error;         /* the one that stopped the walk, or else the first */
};

struct acl_walk_result acl_walk(struct chubby *cell, const char *path,
				struct acl_walk_options options);
void acl_walk_result_release(struct acl_walk_result *r);

bool is_cell_root(const char *path);

#endif
