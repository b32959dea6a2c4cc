/*
 * The rule for the history of locks: it has each hold that an entry ends, once, with its true end
 * and its holder's report, and no other hold. It keeps the latest failure and the latest normal
 * hold of each lock until they are too old. It does not claim to be complete once it has
 * discarded a hold. It records nothing while its limit is zero holds. No hold begins on a node that
 * the same entry deletes.
 */
#include "checks/checker_model.h"

#include <string.h>

#define LOOKED_AT 64

/* Returns why the session has ended, in this entry or in an earlier one; 0: it lives. */
static enum session_end_reason end_reason(const struct cell *c, const struct outcome *o,
					  struct session_id id)
{
	for (uint32_t i = 0; i < o->effect_count; i++) {
		if (o->effects[i].kind == EFFECT_SESSION_ENDED && o->effects[i].session.n == id.n)
			return o->effects[i].reason;
	}
	/* A claim disappears with its hold. */
	return cell_session(c, id) != NULL ? cell_session(c, id)->end_reason : 0;
}

enum hold_end model_hold_end(const struct cell *c, const struct entry *e, const struct outcome *o,
			     const struct effect *f)
{
	enum session_end_reason reason = end_reason(c, o, f->session);

	if (f->error == ERROR_HANDLE_STALE)
		return HOLD_NODE_DELETED;
	if (e->kind == ENTRY_REVOKE)
		return HOLD_REVOKED;
	if (e->kind == ENTRY_CLAIM_CLOCK)
		return HOLD_TIMED_OUT;
	if (e->kind == ENTRY_SESSION_END)
		reason = e->session_end.reason;
	else if (e->kind != ENTRY_CONTINUE)
		return HOLD_RELEASED;
	if (reason == SESSION_END_CLOSED)
		return HOLD_SESSION_CLOSED;
	if (reason == SESSION_END_DIED || reason == SESSION_END_DIED_NO_DELAY)
		return HOLD_DIED;
	return reason == SESSION_END_REVOKED ? HOLD_SESSION_ENDED : HOLD_SESSION_EXPIRED;
}

static struct bytes path_of(const struct cell *c, const struct outcome *o, uint64_t instance)
{
	for (uint32_t i = 0; i < o->effect_count; i++) {
		if (o->effects[i].kind == EFFECT_NODE_DELETED && o->effects[i].instance == instance)
			return o->effects[i].path;
	}
	return cell_node(c, instance)->path;
}

static bool tells(const struct past_hold *h, const struct effect *f, enum hold_end end)
{
	return h->session.n == f->session.n && h->handle.n == f->handle.n &&
	       h->token.n == f->token.n && h->mode == f->mode && h->end == end &&
	       h->is_claim == f->of_claim;
}

static void holds_check(struct world *w, const struct model *m, const struct cell *c,
			const struct entry *e, const struct outcome *o, struct bytes path)
{
	const struct history_query q = {.path = path,
					.before = UINT64_MAX,
					.ended_before = {UINT64_MAX},
					.since_unix_ms = INT64_MIN,
					.until_unix_ms = INT64_MAX};
	struct past_hold holds[LOOKED_AT];
	uint32_t ended = 0, noted = 0, found;

	for (uint32_t i = 0; i < o->effect_count; i++)
		ended += o->effects[i].kind == EFFECT_HOLD_ENDED &&
			 bytes_equal(path_of(c, o, o->effects[i].instance), path);
	CHECK(ended < LOOKED_AT);
	if (cell_history_limits(c).holds == 0)
		ended = 0;
	found = cell_history_find(c, &q, ended + 1, holds);
	while (noted < found && holds[noted].ended.n > m->revision)
		noted++;
	if (noted != ended)
		sim_fail(w, "%u holds of %.*s end, and the history has %u", ended, (int)path.size,
			 (const char *)path.data, noted);
	for (uint32_t i = 0; noted == ended && ended > 0 && i < o->effect_count; i++) {
		const struct effect *f = &o->effects[i];
		uint32_t k = 0;

		if (f->kind != EFFECT_HOLD_ENDED || !bytes_equal(path_of(c, o, f->instance), path))
			continue;
		while (k < noted && !tells(&holds[k], f, model_hold_end(c, e, o, f)))
			k++;
		if (k == noted)
			sim_fail(w, "the history does not tell how the hold of session %llu ended",
				 (unsigned long long)f->session.n);
		else if (e->kind != ENTRY_CONTINUE && holds[k].report != e->report)
			sim_fail(w, "the history does not have the report of session %llu",
				 (unsigned long long)f->session.n);
	}
}

static void retention_check(struct world *w, struct model_latest latest[2], const struct cell *c,
			    struct bytes path)
{
	const int64_t old_unix_ms = cell_meta(c)->wall_unix_ms - cell_history_limits(c).age_ms;
	const struct history_query q = {.path = path,
					.before = UINT64_MAX,
					.ended_before = {UINT64_MAX},
					.since_unix_ms = INT64_MIN,
					.until_unix_ms = INT64_MAX};
	struct past_hold holds[LOOKED_AT];
	struct model_latest found[2] = {0};

	/* Only a shortened history discards holds, and it fits into `holds`. */
	if (cell_history_limits(c).holds + HISTORY_PAGE_HOLDS_MAX > LOOKED_AT)
		return;
	/* Lack of space may remove any normal hold, and so may a clock that jumps past its age. */
	if (cell_history_limits(c).size_bytes != HISTORY_SIZE_DEFAULT_BYTES ||
	    cell_history_limits(c).age_ms != HISTORY_AGE_DEFAULT_MS ||
	    cell_space(c).capacity_bytes != 0)
		return;
	for (uint32_t i = cell_history_find(c, &q, LOOKED_AT, holds); i-- > 0;)
		found[hold_is_normal(&holds[i])] = (struct model_latest){holds[i].number,
									 holds[i].ended_unix_ms};
	for (int is_normal = 0; is_normal < 2; is_normal++) {
		if (found[is_normal].number < latest[is_normal].number &&
		    latest[is_normal].ended_unix_ms >= old_unix_ms)
			sim_fail(w, "the history of %.*s has lost its latest %s hold",
				 (int)path.size, (const char *)path.data,
				 is_normal ? "normal" : "abnormal");
		latest[is_normal] = found[is_normal];
	}
}

static void completeness_check(struct world *w, uint64_t *first_ended, const struct cell *c,
			       struct bytes path)
{
	const struct history_query q = {.path = path,
					.before = UINT64_MAX,
					.ended_before = {*first_ended != 0 ? *first_ended + 1
									   : UINT64_MAX},
					.since_unix_ms = INT64_MIN,
					.until_unix_ms = INT64_MAX};
	struct past_hold hold;
	const bool is_found = cell_history_find(c, &q, 1, &hold) > 0;

	if (is_found && *first_ended == 0)
		*first_ended = hold.ended.n;
	if (!is_found && *first_ended != 0 && cell_history_complete_after(c, path) == 0)
		sim_fail(w, "the history of %.*s has discarded holds, and claims to be complete",
			 (int)path.size, (const char *)path.data);
}

static void grants_check(struct world *w, const struct cell *c, const struct outcome *o)
{
	for (uint32_t i = 0; i < o->effect_count; i++) {
		const struct effect *f = &o->effects[i];

		if (f->kind == EFFECT_GRANTED && cell_node(c, f->instance) == NULL)
			sim_fail(w,
				 "session %llu only waited, and is granted a lock that is deleted",
				 (unsigned long long)f->session.n);
	}
}

void model_past_check(struct world *w, struct model *m, const struct cell *c, const struct entry *e,
		      const struct outcome *o)
{
	/* A multi that is undone must leave nothing in the history. */
	bool concerns = e->kind == ENTRY_MULTI;

	/* A history that is switched off discards all holds. */
	if (cell_history_limits(c).holds == 0)
		memset(m->latest, 0, sizeof(m->latest));
	if (e->report != 0 && cell_meta(c)->format < CELL_FORMAT_REPORTS)
		sim_fail(w, "an entry has a report, which earlier releases cannot read");
	for (uint32_t i = 0; i < o->effect_count; i++)
		concerns = concerns || o->effects[i].kind == EFFECT_HOLD_ENDED;
	for (uint8_t i = 0;
	     concerns && cell_meta(c)->format >= CELL_FORMAT_HISTORY && i < SIM_LOCKS; i++) {
		const uint8_t path[] = {'/', 'l', (uint8_t)('0' + i)};

		holds_check(w, m, c, e, o, (struct bytes){path, sizeof(path)});
		retention_check(w, m->latest[i], c, (struct bytes){path, sizeof(path)});
		completeness_check(w, &m->first_ended[i], c, (struct bytes){path, sizeof(path)});
	}
	if (cell_meta(c)->format >= CELL_FORMAT_NO_LAST_GRANT)
		grants_check(w, c, o);
	m->revision = cell_meta(c)->revision.n;
}
