/*
 * Applies entries: nothing else changes the state. Each entry passes these steps, in this order:
 *
 *   1 form        an entry that makes no sense is MALFORMED
 *   2 epoch       what a timer of a former master proposed changes nothing: EPOCH_CHANGED
 *   3 session     SESSION_EXPIRED unless it is live: checked in the apply that grants, so that
 *                 no grant follows its session's end
 *   4 exactly-once a number that was answered is answered again, and nothing changes
 *   5 order       the request that this one must follow has been applied, or UNAVAILABLE
 *   6 sequencer   the grant that the request is bound to is still held, or SEQUENCER_INVALID
 *   7 the entry itself; its result, a refusal too, is stored under its number
 *
 * After EPOCH_CHANGED, UNAVAILABLE and MALFORMED no result is stored: the request may come again
 * and be applied.
 */
#include "cell/entries/entries.h"

#include "base/check.h"

#include <string.h>

#define CLOCK_BACK_MS 5000

static bool is_well_formed(const struct entry *e)
{
	if ((unsigned)e->kind >= ENTRY_KIND_END || entry_rules[e->kind].apply == NULL)
		return false;
	return e->session.n != 0 || !entry_has(e, ENTRY_NEEDS_SESSION);
}

static bool is_epoch_bound(const struct entry *e)
{
	if (e->kind == ENTRY_SESSION_END)
		return e->session_end.reason == SESSION_END_EXPIRED ||
		       e->session_end.reason == SESSION_END_IDLE;
	if (e->kind == ENTRY_CANCEL)
		return e->cancel.expired;
	return entry_has(e, ENTRY_EPOCH_BOUND);
}

/* Returns whether the entry may have waited for the readers of caches, or behind one that did. */
static bool concerns_caches(const struct entry *e)
{
	if (e->kind == ENTRY_SESSION_END)
		return e->session_end.reason == SESSION_END_REVOKED;
	return entry_has(e, ENTRY_CHANGES_DATA) ||
	       (entry_has(e, ENTRY_NEEDS_SESSION) && e->number != 0);
}

/* Returns whether the entry is of another epoch. Any entry may be bound to an epoch. */
static bool is_of_other_epoch(const struct cell *c, const struct entry *e)
{
	/* The master sets guard_epoch in an entry that concerns caches, but only once the cell's
	 * format has caches. An entry from just before an upgrade may be chosen after it. */
	if (c->meta.format >= CELL_FORMAT_ORIGINS && e->origin_epoch.n != 0 &&
	    e->origin_epoch.n != c->meta.epoch.n && concerns_caches(e))
		return true;
	return (is_epoch_bound(e) || e->guard_epoch.n != 0) && e->guard_epoch.n != c->meta.epoch.n;
}

static enum error apply_guarded(struct cell *c, const struct entry *e, struct result *r)
{
	const struct grant_guard *g = &e->guard_grant;
	enum error error;

	if (e->after != 0 && result_is_awaited(c, e))
		return ERROR_UNAVAILABLE;
	if (g->mode != LOCK_FREE &&
	    cell_check_grant(c, g->instance, g->mode, g->grant, g->token) != ERROR_OK)
		return ERROR_SEQUENCER_INVALID;
	space_entry_begin(c, e);
	error = entry_rules[e->kind].apply(c, e, r);
	if (error == ERROR_STORAGE_FULL)
		r->instance = c->space->refusing_directory;
	if (error != ERROR_MALFORMED)
		space_entry_end(c, e);
	return error;
}

static void apply_numbered(struct cell *c, const struct entry *e, struct outcome *outcome)
{
	struct session_entry *s = session_find(c, e->session);
	struct stored_result stored = {.number = e->number, .kind = e->kind};
	const struct stored_result *known;
	struct result *r = &outcome->result;

	r->error = result_find(&s->session, e->number, e->lowest_unanswered, e->kind, &known);
	if (r->error == ERROR_OK) {
		*r = known->result;
		outcome->repeated = true;
		return;
	}
	if (r->error != ERROR_NOT_FOUND)
		return;
	r->error = apply_guarded(c, e, r);
	r->revision = c->meta.revision;
	/* The entry may have ended its own session. */
	s = session_find(c, e->session);
	if (s == NULL || r->error == ERROR_MALFORMED || r->error == ERROR_UNAVAILABLE)
		return;
	stored.result = *r;
	result_store(c, s, e->lowest_unanswered, &stored);
}

/* A session that has ended takes only a repetition of its end. For the entries of other clients a
 * guest is no session. A claim accepts only its end by an operator. */
static bool is_of_ended_session(const struct cell *c, const struct entry *e)
{
	const struct session_entry *s = session_find(c, e->session);

	if (s != NULL && s->session.claim != NULL)
		return e->kind != ENTRY_SESSION_END || e->number != 0 ||
		       e->session_end.reason != SESSION_END_REVOKED;
	if (s == NULL || e->kind == ENTRY_SESSION_END)
		return s == NULL;
	return s->session.ended ||
	       (s->session.guest != NULL && e->kind != ENTRY_VISIT && e->kind != ENTRY_CHANGE);
}

static void apply_checked(struct cell *c, const struct entry *e, struct outcome *outcome)
{
	struct result *r = &outcome->result;
	bool of_session = e->session.n != 0 && e->kind != ENTRY_SESSION_CREATE;

	if (is_of_other_epoch(c, e))
		r->error = ERROR_EPOCH_CHANGED;
	else if (of_session && is_of_ended_session(c, e))
		r->error = ERROR_SESSION_EXPIRED;
	else if (of_session && e->number != 0)
		apply_numbered(c, e, outcome);
	else
		r->error = apply_guarded(c, e, r);
}

/* The display clock does not follow a small step back, which comes with most changes of the master.
 * It follows a large one. Otherwise one master with a clock far ahead would give every later hold
 * the same time. An entry of a former master may be chosen late, so it never sets the clock back.
 * Neither does the entry that begins an epoch, which may be such an entry. */
static void clock_follow(struct cell_meta *m, const struct entry *e)
{
	const int64_t wall_unix_ms = e->wall_unix_ms;
	const bool may_be_late = e->kind == ENTRY_EPOCH ||
				 (e->origin_epoch.n != 0 && e->origin_epoch.n != m->epoch.n);

	if (wall_unix_ms > m->wall_unix_ms ||
	    (m->format >= CELL_FORMAT_HISTORY && wall_unix_ms > 0 && !may_be_late &&
	     m->wall_unix_ms - wall_unix_ms > CLOCK_BACK_MS))
		m->wall_unix_ms = wall_unix_ms;
}

static enum guest_ending guest_ending_of(const struct entry *e)
{
	if (!e->ends_guests_atomically)
		return GUEST_ENDS_IN_BATCHES;
	return e->kind == ENTRY_CONTINUE ? GUEST_ENDS_AT_ONCE : GUEST_ENDS_IF_BATCH_ALLOWS;
}

void cell_apply(struct cell *c, const struct entry *e, struct outcome *ret_outcome)
{
	struct outcome outcome = {0};
	int64_t wall_unix_ms = c->meta.wall_unix_ms;

	c->effect_count = 0;
	c->grants_made = 0;
	c->assembled = NULL;
	c->guest_ending = guest_ending_of(e);
	c->steps_left = e->batch != 0 ? e->batch : INT64_MAX;
	deleted_paths_free(c);
	revision_advance(c);
	if (is_well_formed(e)) {
		clock_follow(&c->meta, e);
		apply_checked(c, e, &outcome);
	} else {
		outcome.result.error = ERROR_MALFORMED;
	}
	if (outcome.result.error == ERROR_MALFORMED)
		/* An entry that makes no sense may have a wrong time. */
		c->meta.wall_unix_ms = wall_unix_ms;
	else
		history_tend(c, wall_unix_ms);
	if (!outcome.repeated)
		outcome.result.revision = c->meta.revision;
	meta_touch(c);
	digest_remember(c);

	outcome.effect_count = c->effect_count;
	outcome.effects = c->effects;
	outcome.views = c->views;
	outcome.assembled = c->assembled;
	*ret_outcome = outcome;
}
