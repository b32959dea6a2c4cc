/*
 * The table of entry types. A new type does not compile until it has a row, and a row does not
 * compile until it names the type's first data format and every function.
 */
#include "cell/entries/entries.h"

/* These three state that a column does not apply to a type. */

static void few_steps(const struct cell *c, const struct entry *e, struct entry_steps *steps)
{
	(void)c;
	(void)e;
	(void)steps;
}

static void no_paths(const struct cell *c, const struct entry *e, struct changed_paths *out)
{
	(void)c;
	(void)e;
	(void)out;
}

static void no_pointers(struct entry_block *b, struct entry *e)
{
	(void)b;
	(void)e;
}

/* clang-format off */
/* The rows are counted, so the row after a missing one gets a negative index and is rejected. */
enum { RULES_BEFORE = __COUNTER__ };
#define RULE(kind, first_format, apply, steps, paths, copy, traits) \
	[(kind) == __COUNTER__ - RULES_BEFORE ? (kind) : -1] = \
		{apply, steps, paths, copy, traits, first_format}

const struct entry_rule entry_rules[] = {
	RULE(ENTRY_EPOCH, 0, apply_epoch, few_steps, no_paths, no_pointers, 0),
	RULE(ENTRY_SESSION_CREATE, 0, apply_session_create, few_steps, no_paths,
	     copy_session_create, 0),
	RULE(ENTRY_SESSION_END, 0, apply_session_end, steps_of_session_end, no_paths, no_pointers,
	     ENTRY_NEEDS_SESSION | ENTRY_BATCHED | ENTRY_RETRIED),
	RULE(ENTRY_NODE_CREATE, 0, apply_node_create, steps_of_node_create, paths_of_node_create,
	     copy_node_create, ENTRY_CHANGES_DATA),
	RULE(ENTRY_NODE_DELETE, 0, apply_node_delete, steps_of_node_delete, paths_of_node_delete,
	     no_pointers, ENTRY_CHANGES_DATA | ENTRY_BATCHED),
	RULE(ENTRY_NODE_WRITE, 0, apply_node_write, steps_of_node_write, paths_of_node_write,
	     copy_node_write, ENTRY_CHANGES_DATA),
	RULE(ENTRY_NODE_SET_ACL, 0, apply_node_set_acl, few_steps, paths_of_set_acl, copy_set_acl,
	     ENTRY_CHANGES_DATA),
	RULE(ENTRY_KEEP, 0, apply_keep, steps_of_keep, no_paths, no_pointers, ENTRY_NEEDS_SESSION),
	RULE(ENTRY_CLOSE, 0, apply_close, steps_of_close, paths_of_close, no_pointers,
	     ENTRY_NEEDS_SESSION | ENTRY_BATCHED | ENTRY_RETRIED),
	RULE(ENTRY_NODE_REAP, 0, apply_node_reap, steps_of_reap, paths_of_reap, no_pointers,
	     ENTRY_CHANGES_DATA | ENTRY_RETRIED),
	RULE(ENTRY_ACQUIRE, 0, apply_acquire, steps_of_acquire, no_paths, copy_acquire,
	     ENTRY_NEEDS_SESSION | ENTRY_BATCHED),
	RULE(ENTRY_RELEASE, 0, apply_release, steps_of_release, no_paths, no_pointers,
	     ENTRY_NEEDS_SESSION | ENTRY_BATCHED | ENTRY_RETRIED),
	RULE(ENTRY_CANCEL, 0, apply_cancel, steps_of_cancel, no_paths, no_pointers,
	     ENTRY_NEEDS_SESSION | ENTRY_BATCHED | ENTRY_RETRIED),
	RULE(ENTRY_LOCK_DELAY_END, 0, apply_lock_delay_end, steps_of_lock_delay_end, no_paths,
	     no_pointers, ENTRY_EPOCH_BOUND | ENTRY_BATCHED | ENTRY_RETRIED),
	RULE(ENTRY_REVOKE, 0, apply_revoke, steps_of_revoke, no_paths, copy_revoke,
	     ENTRY_BATCHED | ENTRY_RETRIED),
	RULE(ENTRY_MULTI, 0, apply_multi, steps_of_multi, paths_of_multi, copy_multi,
	     ENTRY_CHANGES_DATA | ENTRY_BATCHED),
	RULE(ENTRY_SESSION_MARK, 0, apply_session_mark, steps_of_session_mark, no_paths,
	     copy_session_mark, ENTRY_EPOCH_BOUND),
	RULE(ENTRY_SESSION_UNMARK, 0, apply_session_unmark, few_steps, no_paths, no_pointers,
	     ENTRY_NEEDS_SESSION | ENTRY_RETRIED),
	RULE(ENTRY_SESSION_CACHES, 0, apply_session_caches, few_steps, no_paths, no_pointers,
	     ENTRY_NEEDS_SESSION),
	RULE(ENTRY_LEASE_RAISE, 0, apply_lease_raise, few_steps, no_paths, no_pointers, 0),
	RULE(ENTRY_DIGEST, 0, apply_digest, few_steps, no_paths, no_pointers, 0),
	RULE(ENTRY_CACHE_TERMS, CELL_FORMAT_CACHE, apply_cache_terms, few_steps, no_paths,
	     copy_cache_terms, ENTRY_EPOCH_BOUND),
	RULE(ENTRY_HISTORY_LIMITS, CELL_FORMAT_HISTORY, apply_history_limits,
	     steps_of_history_limits, no_paths, no_pointers, 0),
	RULE(ENTRY_CONTINUE, CELL_FORMAT_BATCHES, apply_continue, steps_of_continue, no_paths,
	     no_pointers, ENTRY_BATCHED | ENTRY_RETRIED),
	RULE(ENTRY_SESSION_CACHE_END, CELL_FORMAT_CACHE_END, apply_session_caches, few_steps,
	     no_paths, no_pointers, ENTRY_NEEDS_SESSION),
	RULE(ENTRY_VISIT, CELL_FORMAT_ZNODES, apply_visit, few_steps, no_paths, copy_visit,
	     ENTRY_EPOCH_BOUND),
	RULE(ENTRY_CHANGE, CELL_FORMAT_ZNODES, apply_change, steps_of_change, no_paths, copy_change,
	     ENTRY_NEEDS_SESSION | ENTRY_EPOCH_BOUND | ENTRY_BATCHED),
	RULE(ENTRY_CAPACITY, CELL_FORMAT_SPACE, apply_capacity, few_steps, no_paths, no_pointers,
	     0),
	RULE(ENTRY_QUOTA, CELL_FORMAT_SPACE, apply_quota, steps_of_quota, no_paths, copy_quota, 0),
	RULE(ENTRY_PRUNE, CELL_FORMAT_PRUNE, apply_prune, steps_of_prune, paths_of_prune,
	     copy_prune, ENTRY_CHANGES_DATA),
	RULE(ENTRY_CLAIM, CELL_FORMAT_CLAIMS, apply_claim_entry, steps_of_claim, paths_of_claim,
	     copy_claim, ENTRY_EPOCH_BOUND | ENTRY_BATCHED),
	RULE(ENTRY_EXTEND, CELL_FORMAT_CLAIMS, apply_claim_entry, steps_of_claim, no_paths,
	     copy_claim, ENTRY_EPOCH_BOUND | ENTRY_BATCHED),
	RULE(ENTRY_UNCLAIM, CELL_FORMAT_CLAIMS, apply_claim_entry, steps_of_claim, paths_of_unclaim,
	     copy_claim, ENTRY_EPOCH_BOUND | ENTRY_BATCHED),
	RULE(ENTRY_CLAIM_CLOCK, CELL_FORMAT_CLAIMS, apply_claim_entry, steps_of_claim, no_paths,
	     copy_claim, ENTRY_EPOCH_BOUND | ENTRY_BATCHED),
};
/* clang-format on */

/* The numbers of the types are stored on disk, so a new type is always the last one. */
_Static_assert(sizeof(entry_rules) / sizeof(entry_rules[0]) == ENTRY_KIND_END,
	       "every entry type needs a row in entry_rules");

static const struct entry_rule *rule_of(const struct entry *e)
{
	CHECK(e->kind >= ENTRY_EPOCH && e->kind < ENTRY_KIND_END);
	return &entry_rules[e->kind];
}

bool entry_has(const struct entry *e, enum entry_trait trait)
{
	return (rule_of(e)->traits & trait) != 0;
}

bool cell_format_has_type(const struct cell *c, const struct entry *e)
{
	return cell_meta(c)->format >= rule_of(e)->first_format;
}

struct entry_steps cell_entry_steps(const struct cell *c, const struct entry *e)
{
	struct entry_steps steps = {0};

	rule_of(e)->add_steps(c, e, &steps);
	return steps;
}

void cell_changed_paths(const struct cell *c, const struct entry *e,
			struct changed_paths *ret_paths)
{
	ret_paths->count = 0;
	rule_of(e)->add_paths(c, e, ret_paths);
}

size_t entry_copy(const struct entry *e, struct entry *to)
{
	struct entry_block b = {(uint8_t *)to, sizeof(*e)};
	struct entry copy = *e;

	rule_of(e)->copy(&b, &copy);
	if (to != NULL)
		*to = copy;
	return b.size;
}
