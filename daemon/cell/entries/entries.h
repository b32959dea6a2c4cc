/*
 * entries: everything that depends on the type of a log entry starts from the table in rules.c.
 *
 *   rules.c   one row for each type
 *   apply.c   the checks that every entry passes, and exactly-once semantics
 *   steps.c   estimates the work of an entry
 *   paths.c   finds the paths whose cached copies an entry invalidates
 *   copy.c    copies what an entry points to
 */
#ifndef CHUBBY_CELL_ENTRIES_H
#define CHUBBY_CELL_ENTRIES_H

#include "base/check.h"
#include "cell/claims/claims_internal.h"
#include "cell/locks.h"
#include "cell/nodes.h"
#include "cell/space/space.h"
#include "cell/znodes/znodes.h"

/* The memory behind a copied entry, which is being filled. Without `data` it only counts. */
struct entry_block {
	uint8_t *data;
	size_t size;
};

typedef void entry_add_steps(const struct cell *c, const struct entry *e,
			     struct entry_steps *steps);
typedef void entry_add_paths(const struct cell *c, const struct entry *e,
			     struct changed_paths *out);
/* Moves what `e` points to into the block. Arrays must come first, to keep their alignment. */
typedef void entry_copy_parts(struct entry_block *b, struct entry *e);

struct entry_rule {
	enum error (*apply)(struct cell *c, const struct entry *e, struct result *r);
	entry_add_steps *add_steps;
	entry_add_paths *add_paths;
	entry_copy_parts *copy;
	unsigned traits;       /* enum entry_trait */
	uint32_t first_format; /* 0: every data format has the type */
};

/* Is indexed by enum entry_kind. Its size is left open, so that rules.c can check it. */
extern const struct entry_rule entry_rules[];

entry_add_steps steps_of_session_end, steps_of_node_create, steps_of_node_delete,
	steps_of_node_write, steps_of_keep, steps_of_close, steps_of_reap, steps_of_acquire,
	steps_of_release, steps_of_cancel, steps_of_lock_delay_end, steps_of_revoke, steps_of_multi,
	steps_of_session_mark, steps_of_history_limits, steps_of_continue, steps_of_change,
	steps_of_quota, steps_of_prune, steps_of_claim;
entry_add_paths paths_of_node_create, paths_of_node_delete, paths_of_node_write, paths_of_set_acl,
	paths_of_close, paths_of_reap, paths_of_multi, paths_of_prune, paths_of_claim,
	paths_of_unclaim;
entry_copy_parts copy_session_create, copy_node_create, copy_node_write, copy_set_acl, copy_acquire,
	copy_revoke, copy_multi, copy_session_mark, copy_cache_terms, copy_visit, copy_change,
	copy_quota, copy_prune, copy_claim;

#endif
