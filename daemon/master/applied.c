/*
 * What each applied entry means to the sessions, calls and locks of this master, and the entries
 * that it proposes in turn. Every committed entry returns through master_applied().
 */
#include "master/master_internal.h"

/* Most continuations that the log has not decided yet. Requests of clients queue behind them. */
#define CONTINUING_MAX 4u

/* ---- ephemeral nodes without a keeper ------------------------------------------------------- */

static void reap(struct master *m, const struct moment *at, uint64_t instance)
{
	struct entry e = {.kind = ENTRY_NODE_REAP, .keep = {.instance = instance}};

	m->reaped++;
	m->reaping++;
	propose(m, at, &e);
}

static bool reap_has_room(const struct master *m)
{
	return m->reaped < MASTER_BATCH && m->reaping < MASTER_REAPING_MAX;
}

bool reap_may_continue(const struct master *m)
{
	return m->reap_left && m->reaping < MASTER_REAPING_MAX;
}

void reap_from(struct master *m, uint64_t after)
{
	if (!m->reap_left || after < m->reap_after)
		m->reap_after = after;
	m->reap_left = true;
}

void reap_continue(struct master *m, const struct moment *at)
{
	while (m->reap_left && reap_has_room(m)) {
		const struct node *n = cell_reapable_after(m->cell, m->reap_after);

		m->reap_left = n != NULL;
		if (n == NULL)
			return;
		reap(m, at, n->instance);
		m->reap_after = n->instance;
	}
}

/* Deletes the node now or in a later tick: a session may leave thousands. */
static void node_reapable(struct master *m, const struct moment *at, uint64_t instance)
{
	if (reap_has_room(m))
		reap(m, at, instance);
	else
		reap_from(m, instance - 1);
}

/* ---- work that the cell has left unfinished: see proposals/batches.c
 * ---------------------------- */

static void continuation_propose(struct master *m, const struct moment *at)
{
	m->batches.continuing++;
	propose(m, at, &(struct entry){.kind = ENTRY_CONTINUE});
}

void batches_continue(struct master *m, const struct moment *at, const struct entry *applied)
{
	const bool has_continued = applied != NULL && applied->kind == ENTRY_CONTINUE &&
				   applied->origin_epoch.n == m->epoch.n &&
				   m->batches.continuing > 0;

	m->batches.continuing -= has_continued;
	if (!cell_has_unfinished(m->cell))
		return;
	if (has_continued || m->batches.continuing == 0)
		continuation_propose(m, at);
	/* Long work gets more entries under way, since each takes a round trip. */
	if (has_continued && m->batches.continuing < CONTINUING_MAX)
		continuation_propose(m, at);
}

/* ---- answers -------------------------------------------------------------------------------- */

static void answer(struct master *m, const struct moment *at, struct open_call *c,
		   const struct entry *e, const struct result *r)
{
	slow_check(m, at, c);
	m->current_subject = c->subject;
	reply_to_result(m, at, c, r);
	audit_multi(m, c->subject, e, r);
	m->current_subject = NULL;
	call_done(m, c);
}

/* ---- the end of a session ------------------------------------------------------------------- */

/* Answers the held calls of a session that ended, with the reason. */
static void end_announce(struct master *m, struct lease *l, enum session_end_reason reason)
{
	enum error why = reason == SESSION_END_CLOSED ? ERROR_CANCELLED : ERROR_SESSION_EXPIRED;
	struct reply push = {.kind = MESSAGE_SESSION_ENDED, .error = ERROR_SESSION_EXPIRED};

	for (uint32_t i = 0; l->waits != NULL || l->keepalive != NULL; i++) {
		struct open_call *c = l->waits != NULL ? l->waits : l->keepalive;

		if (l->waits != NULL && i >= MASTER_WAITS_AT_ONCE) {
			waits_answer_later(&m->calls, l, c, why);
			continue;
		}
		reply_error(m, c->call, c->kind, why, session_end_text(reason));
		lease_drop_held(m, l, c);
		call_done(m, c);
	}
	if (reason != SESSION_END_CLOSED) {
		push.message = bytes_of_text(session_end_text(reason));
		push_to(m, l->stream, &push);
		visit_end_announce(m, l);
	}
}

/* A client that has not asked for the end hears of it before its locks go to others. */
static void session_ending(struct master *m, const struct effect *e)
{
	struct lease *l = lease_find(m, e->session);

	lease_ended(m, l, e->reason);
	if (e->reason == SESSION_END_CLOSED)
		return;
	end_announce(m, l, e->reason);
	lease_bind_stream(m, l, (struct stream_id){0});
}

static void ending_call_answer(struct master *m, const struct moment *at, struct lease *l)
{
	if (l->ending_call != NULL)
		answer(m, at, l->ending_call, &(struct entry){.kind = ENTRY_SESSION_END},
		       &(struct result){.revision = cell_meta(m->cell)->revision});
	l->ending_call = NULL;
}

/* Lets the call that ends a session wait until the locks of that session are free. Returns false if
 * they are. Of several such calls the newest waits: the others are of connections that are gone. */
static bool ending_call_waits(struct master *m, const struct moment *at, struct open_call *c,
			      const struct entry *e, const struct result *r)
{
	struct lease *l;

	if ((e->kind != ENTRY_SESSION_END && !change_ends_guest(e)) || r->error != ERROR_OK ||
	    cell_session(m->cell, e->session) == NULL)
		return false;
	l = lease_find(m, e->session);
	ending_call_answer(m, at, l);
	l->ending_call = c;
	return true;
}

static void session_ended(struct master *m, const struct moment *at, const struct effect *e)
{
	struct lease *l = lease_find(m, e->session);

	streams_session_ended(m, e->session);
	if (l == NULL)
		return; /* of before this mastership, which had not come to it yet */
	ending_call_answer(m, at, l);
	end_announce(m, l, e->reason);
	lease_remove(m, l);
}

/* ---- applied entries ------------------------------------------------------------------------ */

static void effect_seen(struct master *m, const struct moment *at, const struct effect *e,
			const struct effect *next)
{
	if (e->of_claim) {
		claim_effect_seen(m, e);
		return;
	}
	switch (e->kind) {
	case EFFECT_GRANTED:
		watches_before_push(m, e->session);
		lock_granted(m, e);
		break;
	case EFFECT_WAIT_ENDED:
		watches_before_push(m, e->session);
		lock_wait_ended(m, e);
		break;
	case EFFECT_HOLD_ENDED:
		hold_ended(m, at, e, next);
		break;
	case EFFECT_SESSION_CREATED:
		(void)lease_add(m, at, cell_session(m->cell, e->session));
		break;
	case EFFECT_SESSION_ENDING:
		session_ending(m, e);
		break;
	case EFFECT_SESSION_ENDED:
		session_ended(m, at, e);
		break;
	case EFFECT_LOCK_DELAY_BEGAN:
		lock_delay_watch(m, e->instance, e->delay_ns, e->revision);
		break;
	case EFFECT_NODE_REAPABLE:
		node_reapable(m, at, e->instance);
		break;
	case EFFECT_NODE_DELETED: /* handles on it find no node; their table entries stay small */
	case EFFECT_LOCK_DELAY_ENDED: /* a timer that is left finds nothing to end */
	case EFFECT_NODE_CREATED:
	case EFFECT_NODE_CHANGED:
	case EFFECT_EPOCH:
	case EFFECT_DIGEST_DIFFERS:
		break;
	}
}

static void digest_due(struct master *m, const struct moment *at)
{
	const struct cell_meta *meta = cell_meta(m->cell);
	struct entry e = {
		.kind = ENTRY_DIGEST,
		.digest = {.revision = meta->revision, .digest = cell_digest(m->cell)},
	};

	if (meta->revision.n % MASTER_DIGEST_EVERY == 0)
		propose(m, at, &e);
}

void master_applied(struct master *m, const struct moment *at, const struct entry *e,
		    const struct outcome *outcome)
{
	struct open_call *c;

	read_snapshots_applied(&m->guests.snapshots, outcome);
	rights_applied(m, outcome);
	watches_applied(m, e, outcome);
	if (e->kind == ENTRY_CHANGE)
		change_remember(&m->guests, e, outcome);
	if (!m->serving) {
		lock_waits_applied(m, at, e, outcome);
		return;
	}
	session_clock_advance(m, at);
	lock_waits_applied(m, at, e, outcome);
	if (e->origin_epoch.n == m->epoch.n) {
		cache_decided(m, at, e);
		batch_decided(&m->batches, e);
		m->reaping -= e->kind == ENTRY_NODE_REAP && m->reaping > 0;
	}
	claim_entry_seen(m, e, &outcome->result);
	/* A session must be known before its creation is answered. All other calls are answered
	 * before the effects, so that an answer to the caller comes before pushes about it. */
	c = e->origin_epoch.n == m->epoch.n ? call_pending(&m->calls, e->origin_number) : NULL;
	if (c != NULL)
		removed_holders_applied(c, outcome);
	if (c != NULL && e->kind == ENTRY_CHANGE)
		change_audit(m, c, outcome->assembled != NULL ? outcome->assembled : e, outcome);
	if (c != NULL && (ending_call_waits(m, at, c, e, &outcome->result) ||
			  claim_call_queued(m, at, c, &outcome->result) ||
			  revoke_goes_on(m, at, c, &outcome->result)))
		c = NULL;
	if (c != NULL && e->kind != ENTRY_SESSION_CREATE && e->kind != ENTRY_VISIT) {
		if (!c->method->is_of_gateways)
			watches_before_push(m, c->session);
		answer(m, at, c, e, &outcome->result);
		c = NULL;
	}
	for (uint32_t i = 0; i < outcome->effect_count; i++)
		effect_seen(m, at, &outcome->effects[i],
			    i + 1 < outcome->effect_count ? &outcome->effects[i + 1] : NULL);
	if (c != NULL)
		answer(m, at, c, e, &outcome->result);
	lines_applied(m, outcome);
	if (entry_acquisition(e) != NULL && outcome->result.ticket.n != 0)
		lock_delay_has_waiter(m, cell_node(m->cell, outcome->result.instance));
	if (e->kind == ENTRY_VISIT && outcome->result.error == ERROR_OK)
		visit_end_announce(m, lease_find(m, outcome->result.session));
	if (e->kind == ENTRY_SESSION_UNMARK)
		unmark_applied(m, at, e, &outcome->result);
	if (e->kind == ENTRY_LOCK_DELAY_END && e->origin_epoch.n == m->epoch.n)
		lock_delay_end_applied(&m->delays);
	if (e->kind == ENTRY_CLAIM_CLOCK && e->origin_epoch.n == m->epoch.n)
		claim_clock_applied(m, at, e, &outcome->result);
	if (e->kind == ENTRY_HISTORY_LIMITS)
		history_limits_applied(m, at, e);
	keepalive_review(m, e->session);
	batches_continue(m, at, e);
	watches_notify_first(m);
	digest_due(m, at);
}
