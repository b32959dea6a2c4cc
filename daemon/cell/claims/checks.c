/* Validates the stored rows of claims, and checks the invariants of claims.h. */
#include "cell/claims/claims_internal.h"

bool claim_identity_is_sound(struct bytes principal, struct bytes realm, struct bytes id)
{
	return principal.size <= CELL_TEXT_MAX_BYTES && realm.size <= CLAIM_REALM_MAX_BYTES &&
	       id.size > 0 && id.size <= CLAIM_ID_MAX_BYTES;
}

static bool has_fields_of_other_sessions(const struct session *s)
{
	return s->guest != NULL || s->lease_ns != 0 || s->caches || s->ended || s->within.n != 0 ||
	       s->nonce != 0 || s->mark_left_ns != -1 || s->mark_epoch.n != 0 ||
	       s->lowest_unanswered != 0 || s->borrowed_bytes != 0 || s->result_count != 0;
}

enum error claim_load(struct cell *c, const struct session *stored)
{
	const struct cell_claim *claim = stored->claim;
	struct session_entry *s;

	if (has_fields_of_other_sessions(stored) ||
	    !claim_identity_is_sound(stored->principal, claim->realm, claim->id) ||
	    cell_claim(c, claim->instance, stored->principal, claim->realm, claim->id) != NULL)
		return ERROR_STORAGE_CORRUPT;
	s = claim_add(c, stored);
	s->row.hash = digest_of_session(&s->session);
	return ERROR_OK;
}

static const char *check_claim(const struct cell *c, const struct session_entry *entry)
{
	const struct session *s = &entry->session;
	const struct cell_claim *claim = s->claim;
	const struct lock_holder *h = cell_holder(c, claim->instance, s->id, CLAIM_HANDLE);
	const struct lock_waiter *w = cell_waiter(c, claim->instance, s->id, CLAIM_HANDLE);
	const int64_t longest_ms = claim->collected ? CLAIM_LIFE_MAX_MS : CLAIM_WAIT_MS;

	if (s->lock_count != 1 || (h == NULL && w == NULL))
		return "K1: a claim does not have exactly one hold or wait";
	if ((h != NULL ? h->lock_delay_ns : w->lock_delay_ns) != 0 || entry->keeper_count != 0 ||
	    entry->inner != NULL || has_fields_of_other_sessions(s) ||
	    node_find_also_deleted(c, claim->instance)->node.znode != NULL)
		return "K1: a claim has a property of another kind of session";
	if (claim->collected && h == NULL)
		return "K2: a waiting claim is marked as collected";
	if (claim->deadline_ms <= 0 || claim->deadline_ms > c->meta.claim_clock_ms + longest_ms ||
	    s->id.n > c->meta.revision.n)
		return "K2: a claim's deadline or number is out of range";
	return NULL;
}

const char *claims_check(const struct cell *c)
{
	struct session_entry *s;

	if (c->meta.claim_clock_ms < 0 || c->meta.claim_clock_ms > CLAIM_CLOCK_MAX_MS)
		return "K2: the claim clock is out of range";
	RB_FOREACH(s, session_tree, &c->index->claims) {
		const char *broken = check_claim(c, s);

		if (broken != NULL)
			return broken;
	}
	return claims_are_indexed(c) ? NULL : "K3: the indexes of claims do not match the claims";
}
