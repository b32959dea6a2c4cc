/*
 * The requests of a client for its session: to create it, to keep it alive, to end it.
 * sessions/leases.c has the lease itself, and the answer to a KeepAlive.
 *
 * A KeepAlive (Chubby section 2.8) is held until its renewal is due (wire/renewal.h). It is
 * answered at once by a new master, when the client asks for that, or when pushes to it may have
 * been lost. A session that reads from its cache gets answers sooner: see cache/leases.c.
 */
#include "master/master_internal.h"
#include "wire/path.h"

void create_session_request(struct master *m, struct inbound *in)
{
	const struct request *r = in->r;
	int64_t lease = r->create_session.lease_ns;
	struct open_call *c;
	struct quota *q;
	struct entry e = {
		.kind = ENTRY_SESSION_CREATE,
		.session_create =
			{
				.principal = principal_stored(r->principal),
				/* These texts are for display, so their beginning is enough. */
				.host = text_shown(r->create_session.host, CELL_TEXT_MAX_BYTES),
				/* Arguments are cut off before the command is stored anywhere. */
				.command = text_shown(command_for_display(
							      r->create_session.command),
						      CELL_TEXT_MAX_BYTES),
				.pid = r->create_session.pid,
				.lease_ns = lease == 0 ? MASTER_LEASE_DEFAULT_NS
						       : time_earlier(lease,
								      MASTER_LEASE_ASKED_MAX_NS),
				.caches = r->create_session.caches,
			},
	};

	if (lease != 0 &&
	    (lease < CELL_SESSION_LEASE_MIN_NS || lease > CELL_SESSION_LEASE_MAX_NS)) {
		reply_error(m, in->call, r->kind, ERROR_INVALID_ARGUMENT,
			    "a session lease must be from 1 s to 60 s");
		return;
	}
	if (own_session_count(m) >= m->config.limits.sessions) {
		hit_by_request(&m->limit_hits, HIT_CELL_SESSIONS, m->config.limits.sessions, in->r);
		reply_error(m, in->call, r->kind, ERROR_RESOURCE_EXHAUSTED,
			    "the cell has reached its session limit");
		return;
	}
	if (cell_meta(m->cell)->format >= CELL_FORMAT_CIRCLES)
		e.session_create.within = r->create_session.within;
	if (cell_meta(m->cell)->format >= CELL_FORMAT_DEATHS)
		e.session_create.nonce = r->create_session.nonce;
	q = quota_for_session(m, in);
	if (q == NULL)
		return;
	c = propose_for(m, in, &e);
	if (c != NULL)
		quota_call(c, q, QUOTA_PENDING);
}

void create_session_applied(struct master *m, const struct moment *at, const struct open_call *c,
			    const struct result *r)
{
	struct lease *l = lease_find(m, r->session);
	struct reply out = {.kind = MESSAGE_CREATE_SESSION, .epoch = m->epoch};

	if (r->error != ERROR_OK) {
		reply_error(m, c->call, c->kind, r->error, NULL);
		return;
	}
	CHECK(l != NULL);
	if (c->stream.n != 0)
		lease_bind_stream(m, l, c->stream);
	quota_attach(l, c->quota);
	l->got_all_pushes = true;
	out.create_session.session = r->session;
	out.create_session.lease_ns = l->granted_ns;
	out.create_session.return_within_ns = return_within_ns(m);
	out.cell_id = output_cell_id(m);
	reply_with(m, c->call, true, &out);
}

void keepalive_request(struct master *m, struct inbound *in)
{
	struct lease *l = in->lease;
	int64_t due_ns;

	if (l->keepalive != NULL) {
		/* The client came back on another connection; the older call is void. */
		struct open_call *old = l->keepalive;

		reply_error(m, old->call, MESSAGE_KEEP_ALIVE, ERROR_CANCELLED,
			    "a newer KeepAlive of this session has arrived");
		lease_drop_held(m, l, old);
		call_done(m, old);
	}
	if (in->stream.n != 0)
		lease_bind_stream(m, l, in->stream);
	l->keepalive = call_hold(m, in, CALL_HELD);
	if (l->polls && in->r->keep_alive.immediate)
		m->reachability.polls_due_ns = time_later(m->reachability.polls_due_ns,
							  in->at->now_ns + l->granted_ns / 4);
	l->phase = (uint8_t)bytes_hash(in->r->from);
	l->polls = in->r->keep_alive.immediate;
	l->servers_hash = in->r->keep_alive.servers_hash;
	silent_remove(&m->sessions, l);
	/* If the end of the session is on its way into the log, that will answer the KeepAlive. If
	 * this mastership is over before, the next master may still know the session. */
	if (l->expiry_proposed)
		return;
	cache_keepalive_heard(m, in);
	held_locks_check(m, in);
	due_ns = time_earlier(keepalive_due_ns(m, l), cache_answer_time(m, in->at, l));
	if (l->marked)
		unmark_propose(m, in->at, l);
	else if (in->r->keep_alive.immediate || !l->got_all_pushes || l->lost != NULL ||
		 due_ns <= m->session_now_ns)
		keepalive_answer(m, in->at, l);
	else
		timers_set(&m->timers, &l->answer, due_ns);
}

void end_session_request(struct master *m, struct inbound *in)
{
	struct entry e = {
		.kind = ENTRY_SESSION_END,
		.session = in->r->session,
		.session_end = {.reason = SESSION_END_CLOSED},
	};

	propose_for(m, in, &e);
}
