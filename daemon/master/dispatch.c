/* The way of a request to its handler: the checks that all methods share. */
#include "master/master_internal.h"
#include "master/requests/open_lock.h"

#include "wire/path.h"

/* Checks that the session lives, and that the client knows of this mastership (Chubby 2.9, steps 1
 * and 4). */
static bool session_resolve(struct master *m, struct inbound *in)
{
	const struct request *r = in->r;

	in->lease = lease_find(m, r->session);
	if (r->kind == MESSAGE_KEEP_ALIVE && !rollback_admits(m, in))
		return false;
	if (in->lease == NULL) {
		reply_error(m, in->call, r->kind, ERROR_SESSION_EXPIRED, NULL);
		return false;
	}
	if (in->lease->is_guest) {
		reply_error(m, in->call, r->kind, ERROR_SESSION_EXPIRED,
			    "the session is the guest of a gateway: create your own session");
		return false;
	}
	if (!session_is_callers(m, r->session, r->principal)) {
		reply_error(m, in->call, r->kind, ERROR_SESSION_EXPIRED,
			    "the session belongs to another principal: create your own session");
		return false;
	}
	/* A client that has closed its session may come back to wait until its locks are free. */
	if (in->lease->end_reason != 0 &&
	    (in->lease->end_reason != SESSION_END_CLOSED ||
	     (r->kind != MESSAGE_KEEP_ALIVE && r->kind != MESSAGE_END_SESSION))) {
		reply_error(m, in->call, r->kind, ERROR_SESSION_EXPIRED,
			    session_end_text(in->lease->end_reason));
		return false;
	}
	if (stream_is_left(&m->streams, in->stream, r->session)) {
		reply_error(m, in->call, r->kind,
			    r->kind == MESSAGE_KEEP_ALIVE ? ERROR_CANCELLED : ERROR_UNAVAILABLE,
			    "this session has moved to another stream");
		return false;
	}
	/* The session would get a handle or a lock, and lose it at once. A new session costs it
	 * nothing. */
	if (in->lease->ends_idle && r->kind != MESSAGE_KEEP_ALIVE) {
		reply_error(m, in->call, r->kind, ERROR_SESSION_EXPIRED,
			    session_end_text(SESSION_END_IDLE));
		return false;
	}
	quota_bind(m, in->lease, r->principal, r->from);
	backlog_note_return(m, in->lease);
	in->lease->has_returned = true;
	in->lease->heard_ns = m->session_now_ns;
	m->reachability.heard_ns = in->at->now_ns;
	if (r->kind != MESSAGE_KEEP_ALIVE)
		in->lease->called_ns = m->session_now_ns;
	if (r->kind != MESSAGE_KEEP_ALIVE && r->epoch.n != 0 && r->epoch.n != m->epoch.n) {
		struct reply out = {
			.kind = r->kind,
			.error = ERROR_EPOCH_CHANGED,
			.epoch = m->epoch,
		};

		reply_with(m, in->call, false, &out);
		return false;
	}
	return true;
}

static void serve_in_session(struct master *m, struct inbound *in)
{
	const uint32_t earlier_replies = m->out.reply_count;

	if (!order_takes(&in->lease->order, in->r)) {
		reply_error(m, in->call, in->r->kind, ERROR_UNAVAILABLE,
			    "the change before this request was refused: send that one first");
		return;
	}
	if (!sequencer_guards(m, in))
		return;
	/* These two show no state, and must not undo the limits of pushes. */
	if (in->r->kind != MESSAGE_KEEP_ALIVE && in->r->kind != MESSAGE_WATCH &&
	    !in->method->is_of_gateways)
		watches_before_answer(m, in->lease);
	in->method->serve(m, in);
	for (uint32_t i = earlier_replies; i < m->out.reply_count; i++) {
		struct reply *r = &m->out.replies[i].reply;

		if (m->out.replies[i].call.n != in->call.n)
			continue;
		if (r->error == ERROR_RESOURCE_EXHAUSTED &&
		    order_may_repeat(&in->lease->order, in->r->number))
			r->error = ERROR_UNAVAILABLE;
		if (r->error != ERROR_OK && open_lock_is_undecided(m, in))
			r->error = ERROR_UNAVAILABLE;
		order_answered(&in->lease->order, in->r, r->error);
	}
}

void request_serve(struct master *m, struct inbound *in)
{
	const struct method *method = in->method;

	if (!cell_matches(m, in) || !caller_admitted(m, in))
		return;
	if (method->serve == NULL) {
		reply_error(m, in->call, in->r->kind, ERROR_UNIMPLEMENTED, NULL);
		return;
	}
	if (!method->in_session && (!method->may_be_in_session || in->r->session.n == 0))
		in->method->serve(m, in);
	else if (session_resolve(m, in))
		serve_in_session(m, in);
}

void master_request(struct master *m, const struct moment *at, struct call_id call,
		    struct stream_id stream, const struct request *r)
{
	struct inbound in = {.call = call,
			     .stream = stream,
			     .r = r,
			     .method = method_of(r->kind),
			     .at = at,
			     .received_ns = at->now_ns};

	CHECK(call.n != 0 && in.method->layer == REQUEST_OF_MASTER);
	session_clock_advance(m, at);
	m->referrals.arrived_ns = at->now_ns;
	m->current_request = &in;
	if (r->kind == MESSAGE_FIND_MASTER)
		in.method->serve(m, &in);
	else if (m->serving && !find_master_queue(m, &in))
		request_serve(m, &in);
	else if (!m->serving)
		find_master_early(m, &in);
	m->current_request = NULL;
}

bool master_refuses(const struct master *m, const struct request *r, struct reply *ret_refusal,
		    char ret_why[WIRE_TEXT_MAX_BYTES])
{
	struct access_why why;
	enum error e = caller_check(m, r, method_of(r->kind), &why);

	if (e == ERROR_OK)
		return false;
	_Static_assert(ACCESS_WHY_BYTES <= WIRE_TEXT_MAX_BYTES, "a reason fits into a reply");
	memcpy(ret_why, why.text, strlen(why.text) + 1);
	*ret_refusal = (struct reply){
		.kind = r->kind,
		.error = e,
		.message = text_shown(bytes_of_text(ret_why), WIRE_TEXT_MAX_BYTES),
	};
	return true;
}

void master_audit(struct master *m, const struct request *r, enum error error, struct bytes why)
{
	audit_request(m, &(struct inbound){.r = r, .method = method_of(r->kind)},
		      &(struct reply){.kind = r->kind, .error = error, .message = why});
}
