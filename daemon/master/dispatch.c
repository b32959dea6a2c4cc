/*
 * The way of a request: the checks that all share, its handler, and its answer when the log has
 * decided.
 */
#include "master/master_internal.h"
#include "master/methods.h"

#include <inttypes.h>
#include <stdio.h>

#include "wire/path.h"

/* Longest asked name that is shown in an error: no cell has a longer one. */
#define WRONG_CELL_SHOWN_BYTES 64u

/* ---- names ---------------------------------------------------------------------------------- */

/* Returns "this is cell a, not b", or NULL if the name cannot be shown. For one reply. */
static const char *wrong_cell(struct master *m, struct bytes asked)
{
	const size_t size = 256;
	struct bytes own = cell_meta(m->cell)->name;
	char *text = output_alloc(m, size);

	if (asked.size > WRONG_CELL_SHOWN_BYTES || !text_valid(asked))
		return NULL;
	snprintf(text, size, "this is cell %.*s, not %.*s: correct the name, or ask its servers",
		 (int)own.size, (const char *)own.data, (int)asked.size, (const char *)asked.data);
	return text;
}

/* Returns the same for a request to another cell of the same name. */
static const char *other_cell(struct master *m)
{
	const size_t size = 256;
	struct bytes own = cell_meta(m->cell)->name;
	char *text = output_alloc(m, size);

	snprintf(text, size,
		 "this replica is of another cell that is also called %.*s: it was "
		 "recreated, or made twice",
		 (int)own.size, (const char *)own.data);
	return text;
}

bool cell_matches(struct master *m, struct inbound *in)
{
	struct reply refusal = {.kind = in->r->kind, .error = ERROR_WRONG_CELL};
	struct bytes name = in->r->cell, id = in->r->cell_id;
	const char *why;

	if (name.size > 0 && !bytes_equal(name, cell_meta(m->cell)->name))
		why = wrong_cell(m, name);
	else if (id.size > 0 && !bytes_equal(id, output_cell_id(m)))
		why = other_cell(m);
	else
		return true;
	refusal.cell_id = output_cell_id(m);
	if (why != NULL)
		refusal.message = bytes_of_text(why);
	reply_with(m, in->call, false, &refusal);
	return false;
}

/* Parses a full path. "local" is the nearby cell, whatever its name (Chubby section 2.3). */
enum error path_inside(const struct master *m, struct bytes full, struct bytes *ret_inner,
		       const char **ret_why)
{
	struct bytes cell, inner;

	if (path_parse(full, &cell, &inner, ret_why) != ERROR_OK)
		return ERROR_INVALID_PATH;
	if (!bytes_equal(cell, bytes_of_text("local")) &&
	    !bytes_equal(cell, cell_meta(m->cell)->name))
		return ERROR_WRONG_CELL;
	*ret_inner = inner;
	return ERROR_OK;
}

bool path_resolve(struct master *m, struct inbound *in, struct bytes full, struct bytes *ret_inner)
{
	const char *why = NULL;
	enum error e = path_inside(m, full, ret_inner, &why);
	struct bytes cell, inner;

	if (e == ERROR_WRONG_CELL && path_parse(full, &cell, &inner, &why) == ERROR_OK)
		why = wrong_cell(m, cell);
	if (e != ERROR_OK)
		reply_error(m, in->call, in->r->kind, e, why);
	else
		in->path = *ret_inner;
	return e == ERROR_OK;
}

/* ---- numbered requests ---------------------------------------------------------------------- */

enum entry_kind numbered_entry(enum message_kind kind)
{
	static const enum entry_kind entries[MESSAGE_KIND_END] = {
		[MESSAGE_OPEN] = ENTRY_NODE_CREATE,     [MESSAGE_SET_CONTENTS] = ENTRY_NODE_WRITE,
		[MESSAGE_SET_ACL] = ENTRY_NODE_SET_ACL, [MESSAGE_DELETE] = ENTRY_NODE_DELETE,
		[MESSAGE_ACQUIRE] = ENTRY_ACQUIRE,      [MESSAGE_CANCEL] = ENTRY_CANCEL,
		[MESSAGE_RELEASE] = ENTRY_RELEASE,      [MESSAGE_MULTI] = ENTRY_MULTI,
	};

	return entries[kind];
}

/*
 * A number that was answered before gets its answer again, whatever has happened since; nothing is
 * proposed. Numbers outside the window are refused before they cost a log write.
 */
bool request_repeated(struct master *m, struct inbound *in)
{
	struct open_call repeat = {
		.call = in->call,
		.kind = in->r->kind,
		.session = in->r->session,
	};
	struct result r;
	enum error e;

	if (in->r->number == 0)
		return false;
	e = cell_stored_result(m->cell, in->r->session, in->r->number, in->r->lowest_unanswered,
			       numbered_entry(in->r->kind), &r);
	if (e == ERROR_NOT_FOUND)
		return false;
	if (e != ERROR_OK) {
		reply_error(m, in->call, in->r->kind, e,
			    e == ERROR_INVALID_ARGUMENT
				    ? "this number was used for another kind of request"
				    : NULL);
		return true;
	}
	if (in->r->kind == MESSAGE_OPEN) {
		open_remember(&repeat, in->r);
	} else if (in->r->kind == MESSAGE_ACQUIRE || in->r->kind == MESSAGE_CANCEL) {
		if (!handle_resolve(m, in, 0))
			return true;
		repeat.handle.n = in->handle->number;
		repeat.instance = in->handle->instance;
		if (in->r->kind == MESSAGE_ACQUIRE)
			repeat.mode = lock_mode_of(in->r);
	} else if (in->r->kind == MESSAGE_MULTI) {
		multi_repeated(m, in, &repeat);
	}
	reply_to_result(m, in->at, &repeat, &r);
	return true;
}

/* ---- proposals and their results ------------------------------------------------------------ */

struct open_call *propose_for(struct master *m, struct inbound *in, struct entry *e)
{
	bool always = e->kind == ENTRY_RELEASE || e->kind == ENTRY_CANCEL ||
		      e->kind == ENTRY_CLOSE || e->kind == ENTRY_SESSION_END;
	/* The end of a session need not wait for its changes: the cell refuses them after it. */
	struct lease *session = e->kind != ENTRY_SESSION_END && e->session.n != 0 ? in->lease
										  : NULL;

	if (!always && HASH_CNT(by_origin, m->pending) >= m->config.limits.pending) {
		reply_error(m, in->call, in->r->kind, ERROR_RESOURCE_EXHAUSTED,
			    "too many operations are under way; try again");
		return NULL;
	}
	if (!always && (!quota_allows(m, in, QUOTA_PENDING) || !change_has_room(m, in, e)))
		return NULL;
	/* A close has asked before it closed its handle. */
	if (always && e->kind != ENTRY_CLOSE && !quota_allows_giving_back(m, in))
		return NULL;
	if ((e->kind == ENTRY_RELEASE || e->kind == ENTRY_CANCEL) && !release_has_room(m, in, e))
		return NULL;
	e->guard_grant = in->guard;
	if (session != NULL && cell_meta(m->cell)->format >= CELL_FORMAT_ORDER)
		order_chain(&session->order, in->r, e);
	return call_pend(m, in, propose_in_order(m, in->at, e, session));
}

static struct bytes present_generation(struct master *m, uint64_t generation)
{
	const size_t size = 64;
	char *text = output_alloc(m, size);

	snprintf(text, size, "it is %" PRIu64 " now", generation);
	return bytes_of_text(text);
}

void reply_to_result(struct master *m, const struct moment *at, const struct open_call *c,
		     const struct result *r)
{
	struct reply out = {
		.kind = c->kind,
		.error = r->error,
		.generation = r->generation,
		.revision = r->revision.n,
	};

	switch (c->kind) {
	case MESSAGE_CREATE_SESSION:
		create_session_applied(m, c, r);
		return;
	case MESSAGE_OPEN:
		open_applied(m, at, c, r);
		return;
	case MESSAGE_ACQUIRE:
		repeated_grant_check(m, at, c, r);
		acquire_applied(m, c, r);
		return;
	case MESSAGE_CANCEL:
		cancel_applied(m, c, r);
		return;
	case MESSAGE_MULTI:
		multi_applied(m, c, r);
		return;
	case MESSAGE_REVOKE_LOCK:
		revoke_applied(m, c, r);
		return;
	case MESSAGE_END_SESSION_OF:
		/* The session has ended while this call waited for its cache lease, perhaps by an
		 * earlier attempt of the same caller. A later call would be told the same. */
		if (out.error == ERROR_SESSION_EXPIRED)
			out.error = ERROR_NOT_FOUND;
		break;
	case MESSAGE_SET_HISTORY_LIMITS:
		out.set_history_limits.more = history_has_excess(m);
		break;
	case MESSAGE_CLOSE:
		/* Close never fails. But it comes again if it has overtaken a change. */
		if (out.error != ERROR_UNAVAILABLE)
			out.error = ERROR_OK;
		break;
	default:
		if (r->error == ERROR_GENERATION_MISMATCH)
			out.message = present_generation(m, r->generation);
		break;
	}
	reply_with(m, c->call, false, &out);
}

/* ---- the dispatch --------------------------------------------------------------------------- */

/* The handler of each request; methods.c has what it needs. A kind without a handler is
 * UNIMPLEMENTED. */
static void (*const handlers[MESSAGE_KIND_END])(struct master *m, struct inbound *in) = {
	[MESSAGE_CREATE_SESSION] = create_session_request,
	[MESSAGE_KEEP_ALIVE] = keepalive_request,
	[MESSAGE_END_SESSION] = end_session_request,
	[MESSAGE_OPEN] = open_request,
	[MESSAGE_CLOSE] = close_request,
	[MESSAGE_GET_CONTENTS_AND_STAT] = get_request,
	[MESSAGE_GET_STAT] = get_request,
	[MESSAGE_READ_DIR] = read_dir_request,
	[MESSAGE_SET_CONTENTS] = set_contents_request,
	[MESSAGE_SET_ACL] = set_acl_request,
	[MESSAGE_DELETE] = delete_request,
	[MESSAGE_ACQUIRE] = acquire_request,
	[MESSAGE_WAIT] = wait_request,
	[MESSAGE_CANCEL] = cancel_request,
	[MESSAGE_RELEASE] = release_request,
	[MESSAGE_CHECK_SEQUENCER] = check_sequencer_request,
	[MESSAGE_READ] = read_request,
	[MESSAGE_WATCH] = watch_request,
	[MESSAGE_CONTENDERS] = contenders_request,
	[MESSAGE_MULTI] = multi_request,
	[MESSAGE_LIST_LOCKS] = list_locks_request,
	[MESSAGE_LIST_SESSIONS] = list_sessions_request,
	[MESSAGE_END_SESSION_OF] = end_session_of_request,
	[MESSAGE_REVOKE_LOCK] = revoke_lock_request,
	[MESSAGE_CHECK_ACCESS] = check_access_request,
	[MESSAGE_HISTORY] = history_request,
	[MESSAGE_SET_HISTORY_LIMITS] = set_history_limits_request,
};

/* Checks that the session lives, and that the client knows of this mastership (Chubby 2.9, steps 1
 * and 4). */
static bool session_resolve(struct master *m, struct inbound *in)
{
	const struct request *r = in->r;

	in->lease = lease_find(m, r->session);
	if (in->lease == NULL) {
		reply_error(m, in->call, r->kind, ERROR_SESSION_EXPIRED, NULL);
		return false;
	}
	if (!session_is_callers(m, r->session, r->principal)) {
		reply_error(m, in->call, r->kind, ERROR_SESSION_EXPIRED,
			    "the session belongs to another principal: make one of your own");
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
	if (stream_is_left(m, in->stream, r->session)) {
		reply_error(m, in->call, r->kind,
			    r->kind == MESSAGE_KEEP_ALIVE ? ERROR_CANCELLED : ERROR_UNAVAILABLE,
			    "this session has another stream since");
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
	in->lease->heard_ns = m->session_now_ns;
	reachability_client_heard(m, in->at);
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
	if (in->r->kind != MESSAGE_KEEP_ALIVE && in->r->kind != MESSAGE_WATCH)
		watches_before_answer(m, in->lease);
	handlers[in->r->kind](m, in);
	for (uint32_t i = earlier_replies; i < m->out.reply_count; i++) {
		struct reply *r = &m->out.replies[i].reply;

		if (m->out.replies[i].call.n != in->call.n)
			continue;
		if (r->error == ERROR_RESOURCE_EXHAUSTED &&
		    order_may_repeat(&in->lease->order, in->r->number))
			r->error = ERROR_UNAVAILABLE;
		order_answered(&in->lease->order, in->r, r->error);
	}
}

void request_serve(struct master *m, struct inbound *in)
{
	const struct method *method = method_of(in->r->kind);

	if (!cell_matches(m, in) || !caller_admitted(m, in))
		return;
	if (handlers[in->r->kind] == NULL || method == NULL) {
		reply_error(m, in->call, in->r->kind, ERROR_UNIMPLEMENTED, NULL);
		return;
	}
	if (!method->in_session && (!method->may_be_in_session || in->r->session.n == 0))
		handlers[in->r->kind](m, in);
	else if (session_resolve(m, in))
		serve_in_session(m, in);
}

void master_request(struct master *m, const struct moment *at, struct call_id call,
		    struct stream_id stream, const struct request *r)
{
	struct inbound in = {
		.call = call, .stream = stream, .r = r, .at = at, .received_ns = at->now_ns};

	CHECK(call.n != 0 && master_request_layer(r->kind) == REQUEST_OF_MASTER);
	session_clock_advance(m, at);
	m->current_request = &in;
	if (r->kind == MESSAGE_FIND_MASTER)
		find_master_request(m, &in);
	else if (m->serving && !find_master_queue(m, &in))
		request_serve(m, &in);
	else if (!m->serving)
		find_master_early(m, &in);
	m->current_request = NULL;
}
