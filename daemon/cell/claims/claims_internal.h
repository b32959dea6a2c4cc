/*
 * Internal header of claims/. claims.h has the design.
 *
 *   index.c    creates and destroys claims, and finds them by identity, deadline and principal
 *   entries.c  applies the four entries
 *   checks.c   validates stored rows, and checks K1 to K3
 */
#ifndef CHUBBY_CELL_CLAIMS_INTERNAL_H
#define CHUBBY_CELL_CLAIMS_INTERNAL_H

#include "cell/cell_internal.h"

/* An expiry ends a hold, writes the history, and removes a session from three indexes. */
#define CLAIM_END_STEPS 4

/* ---- index.c ------------------------------------------------------------------------------- */

/* Returns the space that a claim is charged for, without its hold or wait. */
int64_t claim_charge(const struct session *s);
/* Copies a claim with a new identity into the cell. The caller touches its row. */
struct session_entry *claim_add(struct cell *c, const struct session *model);
void claim_set_deadline(struct cell *c, struct session_entry *s, int64_t deadline_ms);
/* lock_user_remove() calls this, so a claim ends in every way that its hold or wait can end. */
void claim_destroy(struct cell *c, struct session_entry *s);
void claims_free(struct cell *c);
/* Counts the principal's claims in that realm, or all of them if the realm is empty. */
uint32_t claim_count_in(const struct cell *c, struct bytes principal, struct bytes realm);
/* Returns whether K3 holds. */
bool claims_are_indexed(const struct cell *c);

/* ---- entries.c ----------------------------------------------------------------------------- */

/* Returns the claim that the entry names on this node, or NULL. The node may be NULL. */
const struct session *claim_named(const struct cell *c, const struct node *n,
				  const struct claim_change *change);
enum error apply_claim_entry(struct cell *c, const struct entry *e, struct result *r);
void claim_end_by_operator(struct cell *c, const struct session *s);

/* ---- checks.c ------------------------------------------------------------------------------ */

bool claim_identity_is_sound(struct bytes principal, struct bytes realm, struct bytes id);
MUST_USE enum error claim_load(struct cell *c, const struct session *stored);
/* Returns NULL, or the invariant that does not hold. */
const char *claims_check(const struct cell *c);

#endif
