/*
 * Audit records: which client did what to which node, and what was refused. The host writes them to
 * its audit log, if it keeps one.
 *
 * A record is made with the answer to its call, since only then it is known whether the request was
 * carried out. Until then the call keeps who asked, from where, and about which node, which may be
 * deleted by then. Calls that change nothing get no record, except opens: they say who may have
 * read what.
 */
#include "master/master_internal.h"

#include "wire/path.h"

/* The caller of a call, and what the call is about. One block with its texts. */
struct subject {
	enum message_kind kind;
	const struct method *method;
	struct session_id session;
	struct bytes principal, from, path, detail;
	const char *lock_mode; /* see plain_lock_mode() */
	uint8_t texts[];
};

/* ---- what is recorded------------------------------------------------------------------------ */

/* Returns whether the reply gets a record. A client that uses the session of another principal is
 * told that it has expired, so such a refusal gets one too. */
static bool is_recorded(enum error error, bool is_audited, bool session_lives)
{
	if (error == ERROR_OK)
		return is_audited;
	return error == ERROR_PERMISSION_DENIED || error == ERROR_UNAUTHENTICATED ||
	       (error == ERROR_SESSION_EXPIRED && session_lives);
}

/* A method that needs no session does not verify the one in the header. */
static struct session_id session_named(const struct inbound *in)
{
	return in->method->in_session || in->method->may_be_in_session ? in->r->session
								       : (struct session_id){0};
}

static struct bytes detail(struct master *m, const struct inbound *in)
{
	char text[AUDIT_DETAIL_BYTES];

	if (in->method->detail == NULL)
		return BYTES_NONE;
	in->method->detail(in->r, text);
	return output_copy(m, text_shown(bytes_of_text(text), AUDIT_DETAIL_BYTES));
}

/* ---- the records ---------------------------------------------------------------------------- */

static struct master_audit_record *audit_record_add(struct master *m)
{
	struct master_audit_record *d;

	if (output_is_full(m)) {
		m->audit_records_lost++;
		return NULL;
	}
	GROW(m->out.audit_records, m->out.audit_record_count, m->out.audit_record_capacity);
	d = &m->out.audit_records[m->out.audit_record_count++];
	*d = (struct master_audit_record){0};
	return d;
}

/* Returns the record before `d`, or an empty one. */
static const struct master_audit_record *record_before(const struct master *m,
						       const struct master_audit_record *d)
{
	static const struct master_audit_record none;

	return d > m->out.audit_records ? d - 1 : &none;
}

/* The many records of a multi share the texts that they repeat. */
static struct bytes shared_copy(struct master *m, struct bytes text, struct bytes former)
{
	return former.data != NULL && bytes_equal(text, former) ? former : output_copy(m, text);
}

static struct bytes recorded_path(struct master *m, struct bytes inner)
{
	return inner.size > 0 ? output_path(m, inner) : BYTES_NONE;
}

static const char *action_of(const struct reply *r)
{
	if (r->kind == MESSAGE_OPEN && r->error == ERROR_OK && r->open.grant.present)
		return "Acquire";
	if (r->kind == MESSAGE_OPEN && r->error == ERROR_OK && r->open.ticket != 0)
		return "Queue";
	if (r->kind == MESSAGE_OPEN && r->error == ERROR_OK && r->open.created)
		return "Create";
	if (r->kind == MESSAGE_ACQUIRE && r->error == ERROR_OK && !r->acquire.grant.present)
		return "Queue";
	if (r->kind == MESSAGE_CLAIM && r->error == ERROR_OK && !r->claim.grant.present)
		return "Queue";
	return message_kind_name(r->kind);
}

static void record_subject(struct master *m, const struct subject *s, const char *action,
			   struct bytes path, const struct reply *r)
{
	struct master_audit_record *d = audit_record_add(m);

	if (d == NULL)
		return;
	d->action = action;
	d->principal = shared_copy(m, s->principal, record_before(m, d)->principal);
	d->from = shared_copy(m, s->from, record_before(m, d)->from);
	d->session = r->kind == MESSAGE_CREATE_SESSION ? r->create_session.session : s->session;
	d->path = recorded_path(m, path);
	d->detail = shared_copy(m, s->detail, record_before(m, d)->detail);
	d->revision = r->revision;
	d->error = r->error;
	d->why = shared_copy(m, r->message, record_before(m, d)->why);
}

/* Returns the mode if the request opens a persistent node only to lock it; otherwise NULL. */
static const char *plain_lock_mode(const struct request *r)
{
	if (r->kind != MESSAGE_OPEN || !r->open.acquires || r->open.ephemeral || r->open.read ||
	    r->open.change_acl)
		return NULL;
	return r->open.acquire.mode == WIRE_LOCK_SHARED ? "shared" : "exclusive";
}

/* Such a lock gets the same records whether the client has sent one request or two. */
static void record_plain_lock(struct master *m, const struct subject *s, const struct reply *r)
{
	struct subject part = *s;

	part.detail = bytes_of_text("to write");
	record_subject(m, &part, r->open.created ? "Create" : "Open", s->path, r);
	part.detail = bytes_of_text(s->lock_mode);
	if (r->open.grant.present || r->open.ticket != 0)
		record_subject(m, &part, action_of(r), s->path, r);
}

void audit_request(struct master *m, const struct inbound *in, const struct reply *r)
{
	struct master_audit_record *d;

	if (!m->config.audit || !is_recorded(r->error, in->method->is_audited, in->lease != NULL) ||
	    (d = audit_record_add(m)) == NULL)
		return;
	d->action = action_of(r);
	d->principal = output_copy(m, in->r->principal);
	d->from = output_copy(m, in->r->from);
	d->session = session_named(in);
	d->path = recorded_path(m, in->path);
	d->detail = detail(m, in);
	d->error = r->error;
	d->why = output_copy(m, r->message);
}

void audit_reply(struct master *m, const struct reply *r)
{
	const struct subject *s = m->current_subject;
	const struct inbound *in = m->current_request;

	if (!m->config.audit)
		return;
	/* One answer may cause others, such as that to a held KeepAlive. */
	if (s != NULL && s->lock_mode != NULL && r->kind == MESSAGE_OPEN && r->error == ERROR_OK)
		record_plain_lock(m, s, r);
	else if (s != NULL &&
		 is_recorded(r->error, s->kind == r->kind && s->method->is_audited, false))
		record_subject(m, s, action_of(r), s->path, r);
	else if (in != NULL && in->r->kind == r->kind)
		audit_request(m, in, r);
}

/* ---- calls that wait for the log ------------------------------------------------------------ */

static struct bytes keep(uint8_t **to, struct bytes from)
{
	struct bytes kept = {*to, from.size};

	if (from.size > 0)
		memcpy(*to, from.data, from.size);
	*to += from.size;
	return kept;
}

struct subject *audit_subject(struct master *m, const struct inbound *in)
{
	const struct request *r = in->r;
	struct bytes about;
	struct subject *s;
	uint8_t *at;

	if (!m->config.audit)
		return NULL;
	about = detail(m, in);
	s = mem_zalloc(sizeof(*s) + r->principal.size + r->from.size + in->path.size + about.size);
	at = s->texts;
	s->kind = r->kind;
	s->method = in->method;
	s->lock_mode = plain_lock_mode(r);
	s->session = session_named(in);
	s->principal = keep(&at, r->principal);
	s->from = keep(&at, r->from);
	s->path = keep(&at, in->path);
	s->detail = keep(&at, about);
	return s;
}

void audit_multi(struct master *m, const struct subject *s, const struct entry *e,
		 const struct result *result)
{
	static const char *const actions[] = {
		[MULTI_CREATE] = "Create",   [MULTI_WRITE] = "SetContents",
		[MULTI_DELETE] = "Delete",   [MULTI_ACQUIRE] = "Acquire",
		[MULTI_RELEASE] = "Release",
	};
	const struct reply done = {.kind = MESSAGE_MULTI, .revision = result->revision.n};
	uint64_t number = result->instance;

	if (s == NULL || e->kind != ENTRY_MULTI || result->error != ERROR_OK)
		return;
	for (uint32_t i = 0; i < e->multi.count; i++) {
		const struct multi_op *op = &e->multi.ops[i];
		uint8_t text[CELL_NUMBERED_PATH_BYTES];

		if (op->kind >= MULTI_CREATE)
			record_subject(m, s, actions[op->kind],
				       op->numbered ? numbered_path(op->path, number++, text)
						    : op->path,
				       &done);
	}
}

void audit_part(struct master *m, const struct subject *s, struct bytes path, const char *detail,
		const struct reply *r)
{
	struct subject part = *s;

	part.detail = text_shown(bytes_of_text(detail), AUDIT_DETAIL_BYTES);
	record_subject(m, &part, action_of(r), path.size > 0 ? path : s->path, r);
}

/* Records that a waiter got the lock. */
void audit_granted(struct master *m, const struct effect *e)
{
	struct master_audit_record *d = m->config.audit ? audit_record_add(m) : NULL;
	const struct session *waiter;

	if (d == NULL)
		return;
	waiter = cell_session(m->cell, e->session);
	CHECK(waiter != NULL);
	d->action = "Acquire";
	d->principal = shared_copy(m, waiter->principal, record_before(m, d)->principal);
	d->session = e->session;
	d->path = recorded_path(m, cell_node(m->cell, e->instance)->path);
	d->detail = bytes_of_text(e->mode == LOCK_SHARED ? "shared, after a wait"
							 : "exclusive, after a wait");
	d->revision = e->grant.revision.n;
}
