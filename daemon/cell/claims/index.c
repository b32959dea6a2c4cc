/* The claims of a cell, and their indexes. A claim and its texts share one allocation. */
#include "cell/claims/claims_internal.h"
#include "cell/space/space.h"

#include "base/check.h"

#include <stdlib.h>
#include <string.h>

struct claim_entry {
	struct session_entry entry; /* first member */
	struct cell_claim claim;
	RB_ENTRY(claim_entry) by_identity;
	RB_ENTRY(claim_entry) by_deadline;
	struct claimant *claimant, *realm; /* `realm` is NULL for a claim without one */
};

/* Counts the claims of a principal, or only those in one of its realms. The texts follow in the
 * same memory, and the claims borrow the principal's name. */
struct claimant {
	RB_ENTRY(claimant) link;
	struct bytes name, realm;
	uint32_t count;
};

static int compare_identities(const struct claim_entry *a, const struct claim_entry *b)
{
	int order;

	if (a->claim.instance != b->claim.instance)
		return a->claim.instance < b->claim.instance ? -1 : 1;
	order = bytes_compare(a->claim.id, b->claim.id);
	if (order == 0)
		order = bytes_compare(a->claim.realm, b->claim.realm);
	if (order == 0)
		order = bytes_compare(a->entry.session.principal, b->entry.session.principal);
	return order;
}

static int compare_deadlines(const struct claim_entry *a, const struct claim_entry *b)
{
	const uint64_t left = a->entry.session.id.n, right = b->entry.session.id.n;

	if (a->claim.deadline_ms != b->claim.deadline_ms)
		return a->claim.deadline_ms < b->claim.deadline_ms ? -1 : 1;
	return left < right ? -1 : left > right;
}

static int compare_claimants(const struct claimant *a, const struct claimant *b)
{
	const int order = bytes_compare(a->name, b->name);

	return order != 0 ? order : bytes_compare(a->realm, b->realm);
}

RB_PROTOTYPE(claim_identity_tree, claim_entry, by_identity, compare_identities)
RB_GENERATE(claim_identity_tree, claim_entry, by_identity, compare_identities)
RB_PROTOTYPE(claim_deadline_tree, claim_entry, by_deadline, compare_deadlines)
RB_GENERATE(claim_deadline_tree, claim_entry, by_deadline, compare_deadlines)
RB_PROTOTYPE(claimant_tree, claimant, link, compare_claimants)
RB_GENERATE(claimant_tree, claimant, link, compare_claimants)

/* ---- changes ------------------------------------------------------------------------------- */

static struct bytes text_append(uint8_t **end, struct bytes text)
{
	if (text.size == 0)
		return BYTES_NONE;
	text.data = memcpy(*end, text.data, text.size);
	*end += text.size;
	return text;
}

static size_t text_bytes_of(const struct session *s)
{
	return s->host.size + s->command.size + s->claim->realm.size + s->claim->id.size;
}

int64_t claim_charge(const struct session *s)
{
	return CHARGE_CLAIM_BYTES + (int64_t)(s->principal.size + text_bytes_of(s));
}

static struct claimant *claimant_find(const struct cell *c, struct bytes name, struct bytes realm)
{
	struct claimant key = {.name = name, .realm = realm};

	return RB_FIND(claimant_tree, &c->index->claimants, &key);
}

static struct claimant *claimant_ref(struct cell *c, struct bytes name, struct bytes realm)
{
	struct claimant *p = claimant_find(c, name, realm);
	uint8_t *end;

	if (p == NULL) {
		p = mem_zalloc(sizeof(*p) + name.size + realm.size);
		end = (uint8_t *)(p + 1);
		p->name = text_append(&end, name);
		p->realm = text_append(&end, realm);
		RB_INSERT(claimant_tree, &c->index->claimants, p);
	}
	p->count++;
	return p;
}

static void claimant_unref(struct cell *c, struct claimant *p)
{
	if (p == NULL || --p->count > 0)
		return;
	RB_REMOVE(claimant_tree, &c->index->claimants, p);
	free(p);
}

struct session_entry *claim_add(struct cell *c, const struct session *model)
{
	struct claim_entry *k = mem_zalloc(sizeof(*k) + text_bytes_of(model));
	struct session *s = &k->entry.session;
	uint8_t *end = (uint8_t *)(k + 1);

	k->claimant = claimant_ref(c, model->principal, BYTES_NONE);
	if (model->claim->realm.size > 0)
		k->realm = claimant_ref(c, model->principal, model->claim->realm);
	k->claim = *model->claim;
	k->claim.realm = text_append(&end, model->claim->realm);
	k->claim.id = text_append(&end, model->claim->id);
	s->claim = &k->claim;
	s->id = model->id;
	s->principal = k->claimant->name;
	s->host = text_append(&end, model->host);
	s->command = text_append(&end, model->command);
	s->pid = model->pid;
	s->created_unix_ms = model->created_unix_ms;
	s->mark_left_ns = -1;
	CHECK(RB_INSERT(session_tree, &c->index->claims, &k->entry) == NULL);
	CHECK(RB_INSERT(claim_identity_tree, &c->index->claim_identities, k) == NULL);
	CHECK(RB_INSERT(claim_deadline_tree, &c->index->claim_deadlines, k) == NULL);
	c->claim_count++;
	c->space->claim_bytes += claim_charge(s);
	return &k->entry;
}

void claim_set_deadline(struct cell *c, struct session_entry *s, int64_t deadline_ms)
{
	struct claim_entry *k = (struct claim_entry *)s;

	RB_REMOVE(claim_deadline_tree, &c->index->claim_deadlines, k);
	k->claim.deadline_ms = deadline_ms;
	CHECK(RB_INSERT(claim_deadline_tree, &c->index->claim_deadlines, k) == NULL);
}

static void claim_free(struct cell *c, struct session_entry *s)
{
	struct claim_entry *k = (struct claim_entry *)s;

	RB_REMOVE(session_tree, &c->index->claims, s);
	RB_REMOVE(claim_identity_tree, &c->index->claim_identities, k);
	RB_REMOVE(claim_deadline_tree, &c->index->claim_deadlines, k);
	c->claim_count--;
	c->space->claim_bytes -= claim_charge(&s->session);
	claimant_unref(c, k->claimant);
	claimant_unref(c, k->realm);
	free(s->session.locks);
	free(k);
}

void claim_destroy(struct cell *c, struct session_entry *s)
{
	row_forget(c, ROW_SESSION, s->session.id.n, &s->row);
	claim_free(c, s);
}

void claims_free(struct cell *c)
{
	while (!RB_EMPTY(&c->index->claims))
		claim_free(c, RB_ROOT(&c->index->claims));
}

bool claims_are_indexed(const struct cell *c)
{
	uint64_t count = 0, in_realms = 0, of_claimants = 0;
	int64_t charge_bytes = 0;
	struct session_entry *s;
	struct claimant *p;

	RB_FOREACH(s, session_tree, &c->index->claims) {
		struct claim_entry *k = (struct claim_entry *)s;

		if (RB_FIND(claim_identity_tree, &c->index->claim_identities, k) != k ||
		    RB_FIND(claim_deadline_tree, &c->index->claim_deadlines, k) != k)
			return false;
		count++;
		in_realms += k->claim.realm.size > 0;
		charge_bytes += claim_charge(&s->session);
	}
	RB_FOREACH(p, claimant_tree, &c->index->claimants)
		of_claimants += p->count;
	return count == c->claim_count && count + in_realms == of_claimants &&
	       charge_bytes == c->space->claim_bytes;
}

/* ---- lookups ------------------------------------------------------------------------------- */

static const struct session *session_of(const struct claim_entry *k)
{
	return k != NULL ? &k->entry.session : NULL;
}

const struct session *cell_claim(const struct cell *c, uint64_t instance, struct bytes principal,
				 struct bytes realm, struct bytes id)
{
	struct claim_entry key;

	key.claim = (struct cell_claim){.instance = instance, .realm = realm, .id = id};
	key.entry.session.principal = principal;
	return session_of(RB_FIND(claim_identity_tree, &c->index->claim_identities, &key));
}

const struct session *cell_claim_after(const struct cell *c, struct session_id after)
{
	struct session_entry key;

	if (after.n == UINT64_MAX)
		return NULL;
	key.session.id.n = after.n + 1;
	return session_of((struct claim_entry *)RB_NFIND(session_tree, &c->index->claims, &key));
}

const struct session *cell_claim_earliest(const struct cell *c)
{
	return session_of(RB_MIN(claim_deadline_tree, &c->index->claim_deadlines));
}

const struct session *cell_claim_uncollected_at(const struct cell *c, const struct node *n,
						uint32_t position)
{
	const struct lock *l = n != NULL ? n->lock : NULL;
	const struct session *s;

	if (l == NULL || position >= l->holder_count + l->waiter_count)
		return NULL;
	s = cell_session(c, position < l->holder_count
				    ? lock_holder_at(l, position)->session
				    : lock_waiter_at(l, position - l->holder_count)->session);
	return s->claim != NULL && !s->claim->collected ? s : NULL;
}

uint32_t cell_claims_overdue(const struct cell *c, int64_t clock_ms, uint32_t limit)
{
	struct claim_entry *k = RB_MIN(claim_deadline_tree, &c->index->claim_deadlines);
	uint32_t count = 0;

	for (; k != NULL && count < limit && k->claim.deadline_ms <= clock_ms; count++)
		k = RB_NEXT(claim_deadline_tree, NULL, k);
	return count;
}

uint64_t cell_claim_count(const struct cell *c)
{
	return c->claim_count;
}

uint32_t cell_claim_count_of(const struct cell *c, struct bytes principal)
{
	return claim_count_in(c, principal, BYTES_NONE);
}

uint32_t claim_count_in(const struct cell *c, struct bytes principal, struct bytes realm)
{
	const struct claimant *p = claimant_find(c, principal, realm);

	return p != NULL ? p->count : 0;
}
