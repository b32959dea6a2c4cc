/*
 * New cells that take the place of an earlier one. The clients of that one, and the storage that
 * remembers its fencing tokens, must not take a number of the new cell for one of the earlier cell.
 *
 * `chubbyd restore` begins with the nodes and contents of another cell, `chubbyd init` with none.
 *
 * All sessions are lost. Their locks are free after their lock-delay, since a holder of the earlier
 * cell may not know yet that it is gone. Ephemeral nodes are deleted, those in lock-delay later, by
 * the new cell's master. restore_wait.c covers the locks that were acquired after the backup.
 *
 * Claims keep their holds and the claim clock continues, because their holders would not notice a
 * loss. Waiting claims end: a grant during the restore would reuse a token of the earlier cell.
 */
#include "cell/cell_internal.h"
#include "cell/locks.h"
#include "cell/space/space.h"

#include "base/check.h"

#include <string.h>

static bool is_claim(const struct cell *c, const struct lock_holder *h)
{
	return cell_session(c, h->session)->claim != NULL;
}

/* Ends holds and waits lock by lock, so that no holder or waiter moves more than once. */
static void end_holds_and_waits(struct cell *c)
{
	struct lock_entry *l;

	RB_FOREACH(l, lock_tree, &c->index->locks) {
		struct node_entry *n = node_find_also_deleted(c, l->lock.instance);
		struct pending_drops gaps = {0};

		if (l->lock.holder_count + l->lock.waiter_count == 0)
			continue;
		revision_advance(c);
		for (uint32_t i = 0; i < l->lock.holder_count; i++) {
			if (!is_claim(c, lock_holder_at(&l->lock, i)))
				history_note(c, n, i, HOLD_RESTORED);
		}
		while (l->lock.waiter_count > 0)
			lock_drop_waiter(c, n, l->lock.waiter_count - 1, ERROR_SESSION_EXPIRED);
		for (uint32_t i = 0; i < l->lock.holder_count; i++) {
			if (!is_claim(c, lock_holder_at(&l->lock, i)))
				lock_drop_holder_later(c, n, i, true, ERROR_SESSION_EXPIRED, &gaps);
		}
		lock_finish_drops(c, l, &gaps);
		lock_settle(c, n);
		c->effect_count = 0;
	}
}

/* The newest session goes first, since keepers stand in the order of their sessions. */
static void end_sessions(struct cell *c)
{
	const struct session_entry *s;
	struct outcome outcome;

	end_holds_and_waits(c);
	if (cell_has_unfinished(c))
		cell_apply(c, &(struct entry){.kind = ENTRY_CONTINUE}, &outcome);
	while ((s = RB_MAX(session_tree, &c->index->sessions)) != NULL) {
		struct entry e = {.kind = ENTRY_SESSION_END, .session = s->session.id};

		e.session_end.reason = SESSION_END_REVOKED;
		cell_apply(c, &e, &outcome);
		CHECK(outcome.result.error == ERROR_OK);
	}
}

/* Deletes ephemeral nodes, children before their parents: a directory can be deleted once it is
 * empty. */
static void reap(struct cell *c)
{
	const struct node *n;
	struct outcome outcome;

	while ((n = cell_reapable_after(c, 0)) != NULL) {
		struct entry e = {.kind = ENTRY_NODE_REAP};

		e.keep.instance = n->instance;
		cell_apply(c, &e, &outcome);
		CHECK(outcome.result.error == ERROR_OK);
	}
}

void cell_become_successor(struct cell *c, const struct cell_genesis *genesis,
			   struct revision revision, struct epoch epoch)
{
	struct cell_meta *m = &c->meta;

	end_sessions(c);
	reap(c);
	m->cell_id_high = genesis->cell_id_high;
	m->cell_id_low = genesis->cell_id_low;
	owned_free(&m->name);
	m->name = owned_copy(genesis->name);
	/* The members of the earlier cell are no members of this one, and its slots no slots. */
	owned_free(&m->members);
	owned_free(&m->lineage);
	cell_raise_format(c, genesis->format);
	memcpy(m->handle_key, genesis->handle_key, sizeof(m->handle_key));
	if (genesis->wall_unix_ms > m->wall_unix_ms)
		m->wall_unix_ms = genesis->wall_unix_ms;
	/* The earlier cell may have granted locks after its backup was made. */
	if (m->history.began_unix_ms != 0)
		m->history.began_unix_ms = m->wall_unix_ms;
	CHECK(revision.n <= REVISION_MAX);
	if (revision.n > m->revision.n)
		m->revision = revision;
	if (epoch.n > m->epoch.n)
		m->epoch = epoch;
	if (m->format >= CELL_FORMAT_CLOCK)
		m->first_revision = m->revision;
	/* The new cell may run on other machines. Quotas and an override are kept. */
	m->space.derived_bytes = m->space.history_kept_bytes = 0;
	reserve_rebase(c, &(struct cell_space){0});
	m->epoch_began.n = 0;
	m->master.n = 0;
	m->master_ballot = BALLOT_NONE;
	meta_touch(c);
	digest_remember(c);
}

/* Returns the numbers that are reserved up to that time, at so many a second. */
static uint64_t numbers_until(int64_t unix_ms, uint64_t per_s)
{
	const uint64_t last_ms = CELL_REVISION_START_MAX / CELL_REVISIONS_PER_S * 1000;
	uint64_t ms = unix_ms > 0 ? (uint64_t)unix_ms : 0;

	/* The product stays below 2^63: last_ms has 43 bits. */
	return (ms < last_ms ? ms : last_ms) * per_s / 1000;
}

struct cell *cell_new_by_clock(const struct cell_genesis *genesis)
{
	const int64_t now_ms = genesis->wall_unix_ms;
	struct cell *c = cell_new(genesis);

	cell_become_successor(c, genesis,
			      (struct revision){numbers_until(now_ms, CELL_REVISIONS_PER_S)},
			      (struct epoch){numbers_until(now_ms, CELL_EPOCHS_PER_S)});
	return c;
}

struct revision cell_revision_at(const struct cell *c, int64_t unix_ms)
{
	if (c->meta.format < CELL_FORMAT_CLOCK)
		return (struct revision){0};
	return (struct revision){
		(c->meta.first_revision.n + numbers_until(unix_ms, CELL_REVISIONS_PER_S)) / 2};
}
