/* Counts and events of one replica, taken from what its engine puts out. */
#include "replica/report/meters.h"

#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "base/clock.h"
#include "wire/path.h"

void meters_init(struct meters *m)
{
	memset(m, 0, sizeof(*m));
	m->times.commit.least_ns = 100 * NS_PER_US;
	m->times.turn.least_ns = 100 * NS_PER_US;
	m->times.lock_wait.least_ns = 10 * NS_PER_MS;
}

void meters_event(struct meters *m, const char *kind, int64_t unix_ms, const char *format, ...)
{
	struct web_event *event = &m->events[m->event_count++ % WEB_EVENTS_MAX];
	va_list arguments;

	event->unix_ms = unix_ms;
	event->kind = kind;
	va_start(arguments, format);
	vsnprintf(event->text, sizeof(event->text), format, arguments);
	va_end(arguments);
}

void meters_answered(struct meters *m, enum error error)
{
	if (error != ERROR_OK && (unsigned)error < WEB_REASONS_MAX)
		m->refusals[error]++;
}

void meters_turn(struct meters *m, int64_t took_ns)
{
	histogram_add(&m->times.turn, took_ns);
}

void meters_master(struct meters *m, struct replica_id master)
{
	if (master.n == 0 && m->master.n != 0)
		meters_event(m, "election", clock_wall_unix_ms(),
			     "replica %u is no longer the master, and no new master is known yet",
			     m->master.n);
	m->master = master;
}

/* ---- what is applied ------------------------------------------------------------------------ */

static void time_proposals(struct meters *m, const struct engine_output *out)
{
	int64_t now_ns = clock_now_ns();

	for (uint32_t i = 0; i < out->proposal_count; i++) {
		uint64_t number = out->proposals[i].origin_number;

		m->proposals[number % METERS_PROPOSALS] = (struct meters_proposal){number, now_ns};
	}
}

static void time_commit(struct meters *m, const struct entry *entry)
{
	struct meters_proposal *p = &m->proposals[entry->origin_number % METERS_PROPOSALS];

	if (entry->origin_number == 0 || p->number != entry->origin_number)
		return;
	histogram_add(&m->times.commit, clock_now_ns() - p->at_ns);
	p->number = 0;
}

#define LOCK_NAME_BYTES 224

/* Names a lock in an event. The node is NULL if it has been deleted. */
static void lock_name(struct bytes cell, const struct node *n, char ret_name[LOCK_NAME_BYTES])
{
	const struct bytes path = n != NULL ? text_shown(n->path, 128) : BYTES_NONE;

	if (n == NULL)
		snprintf(ret_name, LOCK_NAME_BYTES, "the lock of a deleted node");
	else
		snprintf(ret_name, LOCK_NAME_BYTES, "the lock /ls/%.*s%.*s", (int)cell.size,
			 (const char *)cell.data, (int)path.size, (const char *)path.data);
}

static const char *cause_of_loss(const struct entry *entry)
{
	if (entry->kind == ENTRY_REVOKE)
		return "an operator revoked it";
	if ((entry->report & REPORT_LOST) != 0)
		return "it could not renew its lease in time";
	if (session_end_is_death(entry->session_end.reason))
		return "its process died";
	return entry->session_end.reason == SESSION_END_EXPIRED ? "its session expired"
								: "an operator ended its session";
}

/* Notes one event for all that an entry took away. `first` is the node of the first lost lock, or
 * NULL if that node is gone too. */
static void event_of_loss(struct meters *m, struct bytes cell, const struct engine_applied *applied,
			  uint64_t lost, const struct node *first)
{
	const struct entry *entry = applied->entry;
	const char *cause = cause_of_loss(entry);
	char lock[LOCK_NAME_BYTES];

	if (lost == 0) {
		meters_event(m, "session", entry->wall_unix_ms, "%s: %s", applied->evicted, cause);
		return;
	}
	lock_name(cell, first, lock);
	meters_event(m, "lock", entry->wall_unix_ms, "%s lost %s%s: %s", applied->evicted, lock,
		     lost > 1 ? " and others" : "", cause);
}

/* Looks for sessions that failed, for revoked locks, and for holders that report a loss. */
static void look_for_loss(struct meters *m, const struct cell *cell,
			  const struct engine_applied *applied)
{
	const struct entry *entry = applied->entry;
	const struct outcome *o = applied->outcome;
	enum session_end_reason reason = entry->session_end.reason;
	const bool is_reported = (entry->report & REPORT_LOST) != 0;
	const struct node *first = NULL;
	uint64_t lost = 0;

	if (o->result.error != ERROR_OK || o->repeated)
		return;
	if (entry->kind == ENTRY_SESSION_END && reason == SESSION_END_IDLE)
		return;
	for (uint32_t i = 0; i < o->effect_count; i++) {
		const struct node *n;

		if (o->effects[i].kind != EFFECT_HOLD_ENDED)
			continue;
		n = cell_node(cell, o->effects[i].instance);
		/* Waiters and standbys hold internal locks too, but have no work to stop. */
		if (is_reported && n != NULL && slot_group_lock_is_internal(cell, n->path))
			continue;
		if (lost++ == 0)
			first = n;
	}
	if (lost == 0 && is_reported)
		return;
	m->locks_lost += lost;
	m->sessions_expired += entry->kind == ENTRY_SESSION_END && reason == SESSION_END_EXPIRED;
	m->sessions_died += entry->kind == ENTRY_SESSION_END && session_end_is_death(reason);
	event_of_loss(m, cell_meta(cell)->name, applied, lost, first);
}

/* Expiry can be the intended end of a claim, so it does not count as a lost lock for alerts. */
static void look_for_expired_claims(struct meters *m, const struct cell *cell,
				    const struct engine_applied *applied)
{
	const struct outcome *o = applied->outcome;
	char lock[LOCK_NAME_BYTES];
	uint64_t expired = 0;

	for (uint32_t i = 0; i < o->effect_count; i++) {
		const struct effect *f = &o->effects[i];

		if (f->kind == EFFECT_HOLD_ENDED && f->of_claim && f->ticket.n == 0 &&
		    expired++ == 0)
			lock_name(cell_meta(cell)->name, cell_node(cell, f->instance), lock);
	}
	m->claims_expired += expired;
	if (expired > 0)
		meters_event(m, "lock", applied->entry->wall_unix_ms, "%s expired on %s%s",
			     expired > 1 ? "claims" : "a claim", lock,
			     expired > 1 ? " and others" : "");
}

/* Counts grants on the master alone, so that a sum over all replicas is right. */
static void count_grants(struct meters *m, const struct entry *entry, const struct outcome *o)
{
	if (entry_acquisition(entry) != NULL && !o->repeated && result_joins_lock(&o->result) &&
	    o->result.ticket.n == 0)
		m->grants++;
	/* A claim that was queued is counted by the effect of its grant. */
	if (entry->kind == ENTRY_CLAIM && o->result.error == ERROR_OK &&
	    o->result.grant.revision.n == o->result.session.n)
		m->grants++;
	for (uint32_t i = 0; i < o->effect_count; i++) {
		if (o->effects[i].kind != EFFECT_GRANTED)
			continue;
		m->grants++;
		histogram_add(&m->times.lock_wait, o->effects[i].waited_ms * NS_PER_MS);
	}
}

static void look_at_entry(struct meters *m, const struct engine *e,
			  const struct engine_applied *applied)
{
	const struct entry *entry = applied->entry;
	const struct outcome *o = applied->outcome;
	struct epoch epoch = engine_epoch(e);

	m->entries++;
	if (epoch.n != 0) {
		if (entry->origin_epoch.n == epoch.n)
			time_commit(m, entry);
		count_grants(m, entry, o);
	}
	if (applied->evicted != NULL)
		look_for_loss(m, engine_cell(e), applied);
	if (entry->kind == ENTRY_CLAIM_CLOCK)
		look_for_expired_claims(m, engine_cell(e), applied);
	if (entry->kind == ENTRY_EPOCH && o->result.error == ERROR_OK) {
		m->elections++;
		meters_event(m, "election", entry->wall_unix_ms,
			     "replica %u became master, epoch %llu", entry->epoch.master.n,
			     (unsigned long long)cell_meta(engine_cell(e))->epoch.n);
	}
}

void meters_output(struct meters *m, const struct engine *e, const struct engine_output *out)
{
	for (uint32_t i = 0; i < out->answer_count; i++)
		meters_answered(m, out->answers[i].reply->error);
	if (out->proposal_count > 0)
		time_proposals(m, out);
	if (out->applied.entry != NULL)
		look_at_entry(m, e, &out->applied);
}

void meters_begin(struct meters *m, const char *version)
{
	m->elections = m->sessions_expired = m->claims_expired = m->locks_lost = 0;
	m->sessions_died = 0;
	meters_event(m, "replica", clock_wall_unix_ms(), "this replica started, version %s",
		     version);
}
