/*
 * RevokeLock: an operator takes a lock away from its holders.
 *
 * Each grant is revoked by an entry of its own. A lock may have 100,000 holders, so the entries are
 * proposed in batches, and the call waits for the last entry of each.
 */
#include "master/master_internal.h"

#include "wire/path.h"

#define REVOKED_AT_ONCE 512u

/* What a call revokes. One block with its text. */
struct revoking {
	uint64_t instance;
	struct session_id session; /* 0: any */
	uint64_t granted_until;
	struct grant last; /* that was proposed */
	uint32_t count;    /* of these */
	struct removed_holders removed;
	char text[];
};

void removed_holders_add(struct removed_holders *r, const struct session *s)
{
	if (s->claim != NULL)
		r->claim_deadline_ms = time_later(r->claim_deadline_ms, s->claim->deadline_ms);
	else
		r->lease_ns = time_later(r->lease_ns, s->lease_ns);
}

/* A session can be renewed until the entry is applied, so this counts a whole lease. */
int64_t removed_holders_left_ns(const struct master *m, const struct removed_holders *r)
{
	const int64_t claim_ns = claim_clock_left_ns(&m->claims.clock, m->session_now_ns,
						     r->claim_deadline_ms);

	/* The claim clock is rounded, and a result of 0 would mean "not known". */
	return time_later(lease_longest(m->cell, r->lease_ns), claim_ns + NS_PER_MS);
}

/* An extension may have been ahead of the entry in the log. */
void removed_holders_applied(struct open_call *c, const struct outcome *outcome)
{
	struct removed_holders *r;

	if (c->kind != MESSAGE_REVOKE_LOCK && c->kind != MESSAGE_END_SESSION_OF)
		return;
	r = c->kind == MESSAGE_REVOKE_LOCK ? &c->revoking->removed : &c->removed;
	for (uint32_t i = 0; i < outcome->effect_count; i++) {
		const struct effect *f = &outcome->effects[i];

		if (f->kind == EFFECT_HOLD_ENDED && f->of_claim)
			r->claim_deadline_ms = time_later(r->claim_deadline_ms,
							  f->claim_deadline_ms);
	}
}

/* Proposes a batch but for its last entry, which is returned. False: no grant is left. */
static bool batch_propose(struct master *m, const struct moment *at, struct revoking *v,
			  struct entry *ret_last)
{
	const struct node *n = cell_node(m->cell, v->instance);
	const struct lock *l = n != NULL ? n->lock : NULL;
	struct entry e = {.kind = ENTRY_REVOKE, .revoke.instance = v->instance};
	uint32_t count = 0;

	if (l == NULL)
		return false;
	if (cell_meta(m->cell)->format >= CELL_FORMAT_HISTORY)
		e.revoke.reason = output_copy(m, text_shown(bytes_of_text(v->text),
							    CELL_REASON_MAX_BYTES));
	for (uint32_t i = lock_holders_until(l, v->last);
	     i < l->holder_count && count < REVOKED_AT_ONCE; i++) {
		const struct lock_holder *h = lock_holder_at(l, i);

		if ((v->session.n != 0 && h->session.n != v->session.n) ||
		    h->grant.revision.n > v->granted_until)
			continue;
		revocation_note(&m->sessions, h, v->text);
		removed_holders_add(&v->removed, cell_session(m->cell, h->session));
		if (count++ > 0)
			propose(m, at, ret_last);
		e.revoke.grant = v->last = h->grant;
		*ret_last = e;
	}
	v->count += count;
	return count > 0;
}

static struct revoking *revoking_new(const struct master *m, const struct request *r,
				     uint64_t instance)
{
	const uint64_t now = cell_meta(m->cell)->revision.n, until = r->revoke_lock.granted_until;
	char *text = revocation_text(r);
	struct revoking *v = mem_zalloc(sizeof(*v) + strlen(text) + 1);

	v->instance = instance;
	v->session = r->revoke_lock.session;
	v->granted_until = until != 0 && until < now ? until : now;
	memcpy(v->text, text, strlen(text) + 1);
	free(text);
	return v;
}

void revoke_lock_request(struct master *m, struct inbound *in)
{
	const struct reply none = {.kind = MESSAGE_REVOKE_LOCK};
	struct open_call *c = NULL;
	const struct node *n;
	struct revoking *v;
	struct bytes inner;
	struct entry last;

	if (!path_resolve_shown(m, in, in->r->revoke_lock.path, &inner))
		return;
	n = cell_node_at(m->cell, inner);
	if (n == NULL) {
		reply_error(m, in->call, in->r->kind, ERROR_NOT_FOUND, NULL);
		return;
	}
	if (n->znode != NULL) {
		reply_error(m, in->call, in->r->kind, ERROR_WRONG_KIND,
			    "the lock of a znode only shows who leads: end that session instead");
		return;
	}
	v = revoking_new(m, in->r, n->instance);
	if (batch_propose(m, in->at, v, &last))
		c = propose_for(m, in, &last);
	else
		reply_with(m, in->call, true, &none);
	if (c != NULL)
		c->revoking = v;
	else
		free(v);
}

/* The last hold may have ended meanwhile, also by an earlier attempt of the same caller. */
static bool has_failed(const struct result *r)
{
	return r->error != ERROR_OK && r->error != ERROR_NOT_FOUND;
}

bool revoke_goes_on(struct master *m, const struct moment *at, struct open_call *c,
		    const struct result *r)
{
	struct entry last;

	if (c->kind != MESSAGE_REVOKE_LOCK || has_failed(r))
		return false;
	c->revoking->count -= r->error == ERROR_NOT_FOUND;
	if (!batch_propose(m, at, c->revoking, &last))
		return false;
	call_pend_again(&m->calls, c, propose(m, at, &last));
	return true;
}

void revoke_applied(struct master *m, const struct moment *at, const struct open_call *c,
		    const struct result *r)
{
	struct reply out = {.kind = MESSAGE_REVOKE_LOCK, .revoke_lock.revoked = c->revoking->count};

	if (c->revoking->count > 0)
		out.revoke_lock.lease_left_ns = removed_holders_left_ns(m, &c->revoking->removed);
	if (has_failed(r))
		reply_error(m, c->call, MESSAGE_REVOKE_LOCK, r->error, NULL);
	else
		reply_with(m, c->call, false, &out);
}
