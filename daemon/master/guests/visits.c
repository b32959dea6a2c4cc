/* Visit and Renew: a gateway makes a guest or takes one over, and keeps it alive. */
#include "master/master_internal.h"

#include <inttypes.h>
#include <stdio.h>

#include "wire/path.h"

/* Takes the same time wherever the passwords differ. */
static bool is_password(const struct guest *g, struct bytes given)
{
	uint8_t difference = 0;

	if (given.size != GUEST_PASSWORD_BYTES)
		return false;
	for (size_t i = 0; i < GUEST_PASSWORD_BYTES; i++)
		difference |= g->password[i] ^ given.data[i];
	return difference == 0;
}

static void answer_no_guest(struct master *m, struct lease *gateway, struct call_id call)
{
	const struct reply none = {.kind = MESSAGE_VISIT,
				   .revision = cell_meta(m->cell)->revision.n};

	if (gateway_is_informed(m, gateway, call, MESSAGE_VISIT))
		reply_with(m, call, true, &none);
}

/* Returns whether the guest's client has seen changes that a rollback has lost. A revision from
 * before the guest began is left over from an earlier session. */
static bool has_seen_lost_revision(const struct master *m, const struct request *r)
{
	return r->visit.seen_revision > r->visit.guest &&
	       changes_skipped(&m->changes, r->visit.seen_revision);
}

static bool may_take_over(struct master *m, struct inbound *in)
{
	const struct session *s = cell_guest(m->cell, in->node->instance,
					     (struct session_id){in->r->visit.guest});
	const struct reply denied = {.kind = MESSAGE_VISIT,
				     .error = ERROR_PERMISSION_DENIED,
				     .message = bytes_of_text("the password is wrong")};

	if (s != NULL && !is_password(s->guest, in->r->visit.password))
		audit_request(m, in, &denied);
	else if (s != NULL && !s->ended && !has_seen_lost_revision(m, in->r))
		return true;
	answer_no_guest(m, in->lease, in->call);
	return false;
}

static bool may_create(struct master *m, struct inbound *in)
{
	const struct request *r = in->r;

	if (r->visit.password.size != GUEST_PASSWORD_BYTES ||
	    r->visit.lease_ns < CELL_SESSION_LEASE_MIN_NS ||
	    r->visit.lease_ns > CELL_GUEST_LEASE_MAX_NS) {
		reply_error(
			m, in->call, r->kind, ERROR_INVALID_ARGUMENT,
			"a new guest needs a password of 16 bytes, and a lease of 1 s to 121 s");
		return false;
	}
	if (cell_guest_count(m->cell) >= m->config.limits.guests) {
		hit_by_request(&m->limit_hits, HIT_CELL_SESSIONS, m->config.limits.guests, in->r);
		reply_error(m, in->call, r->kind, ERROR_RESOURCE_EXHAUSTED,
			    "the cell has reached its limit of ZooKeeper sessions");
		return false;
	}
	/* If the answer had to wait, the request would come again, and make a second guest. */
	return quota_allows(m, in, QUOTA_GUESTS) &&
	       gateway_is_informed(m, in->lease, in->call, r->kind);
}

void visit_request(struct master *m, struct inbound *in)
{
	const struct request *r = in->r;
	struct entry e = {.kind = ENTRY_VISIT,
			  .session = {r->visit.guest},
			  .guard_epoch = m->epoch};
	struct open_call *c;

	if (!gateway_root_resolve(m, in) ||
	    !(r->visit.guest == 0 ? may_create(m, in) : may_take_over(m, in)))
		return;
	e.visit.root = in->node->instance;
	if (r->visit.guest == 0) {
		e.visit.password = r->visit.password;
		e.visit.lease_ns = r->visit.lease_ns;
		e.visit.principal = principal_stored(r->principal);
		e.visit.host = text_shown(r->visit.host, CELL_TEXT_MAX_BYTES);
		e.visit.command = text_shown(r->visit.command, CELL_TEXT_MAX_BYTES);
	}
	c = propose_for(m, in, &e);
	if (c != NULL)
		c->may_repeat = true;
}

static void visit_audit(struct master *m, const struct open_call *c, const struct session *s,
			const struct reply *out)
{
	char detail[AUDIT_DETAIL_BYTES];

	snprintf(detail, sizeof(detail), "%sguest %" PRIu64 " of %.*s",
		 s->id.n == out->revision ? "new " : "", s->id.n, (int)s->host.size,
		 s->host.size > 0 ? (const char *)s->host.data : "");
	audit_part(m, c->subject, BYTES_NONE, detail, out);
}

void visit_applied(struct master *m, const struct moment *at, const struct open_call *c,
		   const struct result *r)
{
	struct reply out = {.kind = MESSAGE_VISIT, .revision = r->revision.n};
	struct lease *gateway = lease_find(m, c->session);
	const struct session *s;

	if (r->error == ERROR_SESSION_EXPIRED) {
		answer_no_guest(m, gateway, c->call);
		return;
	}
	if (r->error != ERROR_OK) {
		reply_error(m, c->call, MESSAGE_VISIT, r->error, NULL);
		return;
	}
	s = cell_session(m->cell, r->session);
	quota_attach(lease_find(m, s->id), c->quota);
	out.visit.guest = s->id.n;
	out.visit.lease_ns = s->lease_ns;
	if (c->subject != NULL)
		visit_audit(m, c, s, &out);
	/* A new guest's lease has begun just now, which only a real master may say. */
	if (gateway_is_informed(m, gateway, c->call, MESSAGE_VISIT))
		reply_with(m, c->call, true, &out);
}

void visit_end_announce(struct master *m, struct lease *l)
{
	const struct lease *gateway = l->gateway.n != 0 ? lease_find(m, l->gateway) : NULL;
	struct wire_guest *over;

	l->gateway.n = 0;
	if (gateway == NULL)
		return;
	over = output_alloc(m, sizeof(*over));
	*over = (struct wire_guest){.guest = l->session, .visit = l->visit};
	push_to(m, gateway->stream,
		&(struct reply){.kind = MESSAGE_RENEW, .renew = {.count = 1, .refused = over}});
}

/* The answer shows no node, so it waits for no events. It needs the master's lease. */
void renew_request(struct master *m, struct inbound *in)
{
	const struct request *r = in->r;
	struct reply out = {.kind = MESSAGE_RENEW, .renew.backdates = true};
	struct wire_guest *refused = NULL;

	if (!gateway_root_resolve(m, in))
		return;
	ensemble_join(m, in->lease, in->node);
	out.renew.ensemble = ensemble_of(m, in->node, in->lease->session);
	for (uint32_t i = 0; i < r->renew.count; i++) {
		const struct wire_guest *g = &r->renew.guests[i];
		const struct session *s = cell_guest(m->cell, in->node->instance,
						     (struct session_id){g->guest});
		struct lease *l = s != NULL && s->guest->visit == g->visit ? lease_find(m, s->id)
									   : NULL;

		if (l != NULL && !l->expiry_proposed) {
			quota_attach(l, in->lease->quota);
			lease_extend_backdated(m, l, g->backdate_ns);
			l->gateway.n = in->lease->session;
			l->visit = g->visit;
			continue;
		}
		if (refused == NULL)
			refused = output_alloc(m, (r->renew.count - i) * sizeof(*refused));
		refused[out.renew.count++] = *g;
	}
	out.renew.refused = refused;
	out.renew.takes_parts = cell_meta(m->cell)->format >= CELL_FORMAT_PARTS;
	out.renew.znode_count = cell_znode_count(m->cell);
	reply_with(m, in->call, true, &out);
}
