/*
 * ReportDeath: a client's host has proved that the process of a session is dead. The Chubby paper
 * has no such call, and always waits for the lease.
 *
 * The master cannot verify the proof, and trusts the session's own principal, which could also call
 * EndSession. A dead process reads nothing from its cache, so the entry does not wait for the cache
 * lease. Its writes to other systems may still arrive, so the lock-delay applies by default.
 *
 * A rollback can give a dead session's id to a living client, so the report must also repeat the
 * session's nonce. The client chooses that number, because all state of the cell can be rolled
 * back. test/model/reap.c checks the protocol.
 */
#include "master/requests/deaths.h"

#include "master/master_internal.h"

static struct entry death_entry(const struct request *r, uint32_t format, struct epoch epoch)
{
	const bool skips = r->report_death.skip_lock_delay;
	struct entry e = {
		.kind = ENTRY_SESSION_END,
		.session = r->report_death.session,
		.guard_epoch = epoch,
	};

	/* Until the upgrade is finished, older reasons with the same effect on locks are used. */
	if (format >= CELL_FORMAT_DEATHS)
		e.session_end.reason = skips ? SESSION_END_DIED_NO_DELAY : SESSION_END_DIED;
	else
		e.session_end.reason = skips ? SESSION_END_CLOSED : SESSION_END_EXPIRED;
	return e;
}

static bool id_was_reused(const struct session *s, uint64_t nonce)
{
	return s->nonce != 0 && nonce != 0 && s->nonce != nonce;
}

void report_death_request(struct master *m, struct inbound *in)
{
	const struct request *r = in->r;
	struct entry e = death_entry(r, cell_meta(m->cell)->format, m->epoch);
	const struct session *s = cell_session(m->cell, e.session);
	const uint64_t nonce = r->report_death.nonce;

	/* Session numbers repeat between cells. cell_matches() has compared a non-empty id. */
	if (r->cell_id.size == 0 || e.session.n == 0) {
		reply_error(m, in->call, r->kind, ERROR_INVALID_ARGUMENT,
			    "set cell_id and session_id to the values that CreateSession returned");
	} else if (s == NULL || s->ended || id_was_reused(s, nonce)) {
		reply_with(m, in->call, true, &(struct reply){.kind = r->kind});
	} else if (!session_is_callers(m, s->id, r->principal)) {
		reply_error(m, in->call, r->kind, ERROR_PERMISSION_DENIED,
			    "the session belongs to another principal: report its death with the "
			    "credentials that its process used");
	} else if (s->guest != NULL || s->claim != NULL) {
		reply_error(
			m, in->call, r->kind, ERROR_INVALID_ARGUMENT,
			"a claim or a ZooKeeper session cannot be reported dead: let it expire, "
			"or use `chubby session end`");
	} else if (s->nonce != 0 && nonce == 0) {
		reply_error(m, in->call, r->kind, ERROR_INVALID_ARGUMENT,
			    "set nonce to the value that was passed to CreateSession");
	} else if (s->nonce == 0 && nonce != 0) {
		reply_error(m, in->call, r->kind, ERROR_INVALID_ARGUMENT,
			    "the session has no nonce: it began before `chubby upgrade finish` and "
			    "must expire, or a rollback gave its id to another client");
	} else {
		/* The quota of the session's client limits the number of pending reports. */
		in->lease = lease_find(m, s->id);
		quota_bind(m, in->lease, r->principal, r->from);
		propose_for(m, in, &e);
	}
}

void report_death_applied(struct master *m, const struct moment *at, const struct open_call *c,
			  const struct result *r)
{
	struct reply out = plain_reply(m, c, r);

	out.report_death.ended = r->error == ERROR_OK;
	/* Another report, or the end of the lease, reached the log first. */
	if (r->error == ERROR_SESSION_EXPIRED)
		out = (struct reply){.kind = c->kind};
	reply_with(m, c->call, false, &out);
}
