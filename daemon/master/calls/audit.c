/*
 * Audit records: which client did what to which node, and what was refused. The host writes them to
 * its audit log, if it keeps one.
 *
 * A record is made with the answer to its call, since only then it is known whether the request was
 * carried out. Until then the call keeps who asked, from where, and about which node, which may be
 * deleted by then. Calls that change nothing get no record, except opens: they say who may have
 * read what.
 */
#include "master/access/access.h"
#include "master/master_internal.h"

#include <inttypes.h>
#include <stdio.h>

#include "wire/path.h"

#define DETAIL_BYTES 1024

/* The caller of a call, and what the call is about. One block with its texts. */
struct subject {
	struct session_id session;
	struct bytes principal, from, path, detail;
	uint8_t texts[];
};

#define SHOWN(b) (int)(b).size, (b).size > 0 ? (const char *)(b).data : ""

/* ---- what is told --------------------------------------------------------------------------- */

static bool is_recorded_on_success(enum message_kind kind)
{
	switch (kind) {
	case MESSAGE_CREATE_SESSION:
	case MESSAGE_END_SESSION:
	case MESSAGE_OPEN:
	case MESSAGE_SET_CONTENTS:
	case MESSAGE_SET_ACL:
	case MESSAGE_DELETE:
	case MESSAGE_ACQUIRE:
	case MESSAGE_RELEASE:
	case MESSAGE_END_SESSION_OF:
	case MESSAGE_REVOKE_LOCK:
	case MESSAGE_SET_HISTORY_LIMITS:
	case MESSAGE_BACKUP:
	case MESSAGE_CHANGE_MEMBER:
	case MESSAGE_JOIN:
		return true;
	default:
		return false; /* MULTI has a record for each operation */
	}
}

/* Returns whether the reply gets a record. A client that uses the session of another principal is
 * told that it has expired, so such a refusal gets one too. */
static bool is_recorded(const struct reply *r, bool session_lives)
{
	if (r->error == ERROR_OK)
		return is_recorded_on_success(r->kind);
	return r->error == ERROR_PERMISSION_DENIED || r->error == ERROR_UNAUTHENTICATED ||
	       (r->error == ERROR_SESSION_EXPIRED && session_lives);
}

static struct bytes text_of(struct master *m, const char *text)
{
	return output_copy(m, text_shown(bytes_of_text(text), DETAIL_BYTES));
}

/* Returns further words about the request; empty if its name says everything. */
static struct bytes detail(struct master *m, const struct request *r)
{
	char text[DETAIL_BYTES];
	struct bytes command;

	switch (r->kind) {
	case MESSAGE_CREATE_SESSION:
		command = command_for_display(r->create_session.command);
		snprintf(text, sizeof(text), "%.*s, process %" PRIu32 " at %.*s", SHOWN(command),
			 r->create_session.pid, SHOWN(r->create_session.host));
		return text_of(m, text);
	case MESSAGE_OPEN:
		snprintf(text, sizeof(text), "to%s%s%s", r->open.read ? " read" : "",
			 r->open.write ? " write" : "", r->open.change_acl ? " change-acl" : "");
		return text_of(m, text);
	case MESSAGE_SET_ACL:
		snprintf(text, sizeof(text), "read=%.*s write=%.*s change=%.*s",
			 SHOWN(r->set_acl.acl[0]), SHOWN(r->set_acl.acl[1]),
			 SHOWN(r->set_acl.acl[2]));
		return text_of(m, text);
	case MESSAGE_ACQUIRE:
		return bytes_of_text(r->acquire.mode == WIRE_LOCK_SHARED ? "shared" : "exclusive");
	case MESSAGE_END_SESSION_OF:
		snprintf(text, sizeof(text), "session %" PRIu64, r->end_session_of.session.n);
		return text_of(m, text);
	case MESSAGE_REVOKE_LOCK:
		if (r->revoke_lock.session.n == 0)
			return bytes_of_text("of every holder");
		snprintf(text, sizeof(text), "of session %" PRIu64, r->revoke_lock.session.n);
		return text_of(m, text);
	case MESSAGE_CHANGE_MEMBER:
		snprintf(text, sizeof(text), "replica %" PRIu32, r->change_member.replica.n);
		return text_of(m, text);
	default:
		return BYTES_NONE;
	}
}

/* ---- the records ---------------------------------------------------------------------------- */

static struct master_audit_record *audit_record_add(struct master *m)
{
	struct master_audit_record *d;

	if (output_is_full(m)) {
		m->audit_records_lost++;
		return NULL;
	}
	if (m->out.audit_record_count == m->out.audit_record_capacity) {
		m->out.audit_record_capacity = m->out.audit_record_capacity * 2 + 16;
		m->out.audit_records = mem_realloc_array(m->out.audit_records,
							 m->out.audit_record_capacity,
							 sizeof(*m->out.audit_records));
	}
	d = &m->out.audit_records[m->out.audit_record_count++];
	*d = (struct master_audit_record){0};
	return d;
}

static struct bytes recorded_path(struct master *m, struct bytes inner)
{
	return inner.size > 0 ? output_path(m, inner) : BYTES_NONE;
}

void audit_request(struct master *m, const struct request *r, struct bytes inner, enum error error,
		   struct bytes why)
{
	struct master_audit_record *d = m->config.audit ? audit_record_add(m) : NULL;

	if (d == NULL)
		return;
	d->action = message_kind_name(r->kind);
	d->principal = output_copy(m, r->principal);
	d->from = output_copy(m, r->from);
	d->session = r->session;
	d->path = recorded_path(m, inner);
	d->detail = detail(m, r);
	d->error = error;
	d->why = output_copy(m, why);
}

static const char *action_of(const struct reply *r)
{
	if (r->kind == MESSAGE_OPEN && r->error == ERROR_OK && r->open.created)
		return "Create";
	if (r->kind == MESSAGE_ACQUIRE && r->error == ERROR_OK && !r->acquire.grant.present)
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
	d->principal = output_copy(m, s->principal);
	d->from = output_copy(m, s->from);
	d->session = r->kind == MESSAGE_CREATE_SESSION ? r->create_session.session : s->session;
	d->path = recorded_path(m, path);
	d->detail = output_copy(m, s->detail);
	d->revision = r->revision;
	d->error = r->error;
	d->why = output_copy(m, r->message);
}

void audit_reply(struct master *m, const struct reply *r)
{
	const struct inbound *in = m->current_request;
	uint32_t before = m->out.audit_record_count;

	if (!m->config.audit)
		return;
	if (m->current_subject != NULL && is_recorded(r, false)) {
		record_subject(m, m->current_subject, action_of(r), m->current_subject->path, r);
	} else if (in != NULL && in->r->kind == r->kind && is_recorded(r, in->lease != NULL)) {
		audit_request(m, in->r, in->path, r->error, r->message);
		if (m->out.audit_record_count > before)
			m->out.audit_records[m->out.audit_record_count - 1].action = action_of(r);
	}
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
	about = detail(m, r);
	s = mem_zalloc(sizeof(*s) + r->principal.size + r->from.size + in->path.size + about.size);
	at = s->texts;
	s->session = r->session;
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
	d->principal = output_copy(m, waiter->principal);
	d->session = e->session;
	d->path = recorded_path(m, cell_node(m->cell, e->instance)->path);
	d->detail = bytes_of_text(e->mode == LOCK_SHARED ? "shared, after a wait"
							 : "exclusive, after a wait");
	d->revision = e->grant.revision.n;
}

void master_audit(struct master *m, const struct request *r, enum error error, struct bytes why)
{
	const struct reply about = {.kind = r->kind, .error = error};

	if (is_recorded(&about, false))
		audit_request(m, r, BYTES_NONE, error, why);
}
