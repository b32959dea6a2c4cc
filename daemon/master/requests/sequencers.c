/* Sequencers (Chubby section 2.4): checks whether the grant of a sequencer is still held. */
#include "master/master_internal.h"
#include "master/access/handle.h"
#include "wire/path.h"
#include "wire/sequencer.h"

static struct grant_guard grant_guard_of(const struct sequencer *s)
{
	return (struct grant_guard){
		.instance = s->instance,
		.mode = s->mode == WIRE_LOCK_SHARED ? LOCK_SHARED : LOCK_EXCLUSIVE,
		.grant = {{s->revision}, s->index},
		.token = {s->fencing_token},
	};
}

/* Checks a sequencer. INVALID_ARGUMENT: the text is none. SEQUENCER_INVALID: its grant is not held
 * any more. */
static enum error sequencer_check(const struct master *m, struct bytes text, struct sequencer *s)
{
	const struct node *n;
	const char *why = NULL;
	struct bytes cell, inner;

	struct grant_guard g;

	if (sequencer_parse(text, s) != ERROR_OK ||
	    path_parse(s->path, &cell, &inner, &why) != ERROR_OK)
		return ERROR_INVALID_ARGUMENT;
	if (!bytes_equal(cell, cell_meta(m->cell)->name))
		return ERROR_SEQUENCER_INVALID;
	g = grant_guard_of(s);
	if (cell_check_grant(m->cell, g.instance, g.mode, g.grant, g.token) != ERROR_OK)
		return ERROR_SEQUENCER_INVALID;
	/* The caller trusts the path: the holder of one lock must not pass for the holder of
	 * another. */
	n = cell_node(m->cell, s->instance);
	return bytes_equal(inner, n->path) && n->lock->generation == s->lock_generation
		       ? ERROR_OK
		       : ERROR_SEQUENCER_INVALID;
}

/* Returns whether the caller may know if the grant is held. That tells something of the lock, so it
 * needs the right to read its node, both in a check and as a condition of another request. A
 * session may always know what it holds itself. */
static bool may_know_grant(struct master *m, const struct request *r, const struct sequencer *s,
			   const char **ret_why)
{
	const struct node *n = cell_node(m->cell, s->instance);
	struct grant grant = {{s->revision}, s->index};

	return n == NULL ||
	       (r->session.n != 0 &&
		cell_grant_session(m->cell, s->instance, grant).n == r->session.n) ||
	       rights_denied(m, r->principal, n->path, n->acl, HANDLE_READ, ret_why) == 0;
}

void check_sequencer_request(struct master *m, struct inbound *in)
{
	struct reply r = {.kind = MESSAGE_CHECK_SEQUENCER};
	const char *why = NULL;
	struct sequencer s;
	enum error e = sequencer_check(m, in->r->check_sequencer.sequencer, &s);

	stream_used(m, in->stream);
	if (e == ERROR_INVALID_ARGUMENT) {
		reply_error(m, in->call, r.kind, e, "this is not a sequencer");
		return;
	}
	if (!may_know_grant(m, in->r, &s, &why)) {
		reply_error(m, in->call, r.kind, ERROR_PERMISSION_DENIED, why);
		return;
	}
	r.check_sequencer.path = output_copy(m, s.path);
	r.check_sequencer.mode = s.mode;
	r.check_sequencer.fencing_token = s.fencing_token;
	r.check_sequencer.valid = e == ERROR_OK;
	reply_with(m, in->call, true, &r);
}

/*
 * SetSequencer: a call with a sequencer fails unless its grant is held (Chubby 2.4). Reads are
 * checked here, at the moment of their answer. Changes are checked here too, so that hopeless ones
 * cost no log write, and again when they are applied, since the grant may be lost meanwhile. A
 * request that was carried out already is not checked again. A wait in a lock's queue is not ended
 * by a lost sequencer: the queue does not look at sequencers.
 */
bool sequencer_guards(struct master *m, struct inbound *in)
{
	const struct request *r = in->r;
	struct sequencer s;
	const char *why = NULL;
	struct result done;
	enum error e;

	if (r->guard_sequencer.size == 0 || r->kind == MESSAGE_KEEP_ALIVE ||
	    r->kind == MESSAGE_END_SESSION || r->kind == MESSAGE_CLOSE)
		return true;
	if (r->number != 0 &&
	    cell_stored_result(m->cell, r->session, r->number, r->lowest_unanswered,
			       in->method->entry, &done) == ERROR_OK)
		return true;
	e = sequencer_check(m, r->guard_sequencer, &s);
	if (e != ERROR_INVALID_ARGUMENT && !may_know_grant(m, r, &s, &why)) {
		reply_error(m, in->call, r->kind, ERROR_PERMISSION_DENIED, why);
		return false;
	}
	if (e == ERROR_OK) {
		in->guard = grant_guard_of(&s);
		return true;
	}
	reply_error(m, in->call, r->kind, ERROR_SEQUENCER_INVALID,
		    e == ERROR_INVALID_ARGUMENT ? "this is not a sequencer" : NULL);
	return false;
}
