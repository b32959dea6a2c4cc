/*
 * `revoke` and `session end` do not wait for the holder. A holder that does not hear of them can
 * therefore run beside its successor. This computes for how long, and tells the operator.
 */
#ifndef CHUBBY_CLI_OVERLAP_H
#define CHUBBY_CLI_OVERLAP_H

#include "common/cli.h"

/* Describes the holders that lose their locks. A new one is all zeros. */
struct overlap {
	bool has_sessions, has_claims, has_guests;
	int64_t lease_left_ms, claim_left_ms; /* the longest of each, when they were listed */
	uint32_t hold_count;
	int64_t shortest_delay_ms, longest_delay_ms; /* the lock-delays of these holds */
	/* Set by overlap_answered(). */
	int64_t answered_ms;
	bool lacks_answer;
};

void overlap_add_holder(struct overlap *o, const struct wire_lock_party *p);
void overlap_add_session(struct overlap *o, const struct wire_session_status *s);
/* Adds a hold whose lock-delay is not known. */
void overlap_add_unknown_hold(struct overlap *o);
/* Notes the `lease_left_ms` of a reply that may have removed holders. 0: it is not known. */
void overlap_answered(struct overlap *o, int64_t lease_left_ns);

/* Warns a person who is about to confirm. The holders can still renew their leases. */
void overlap_say_before(const struct overlap *o);
/* These state the final bound, after the last reply. The first one adds the advice of the warning,
 * unless that was shown. */
void overlap_say_after(const struct overlap *o, bool has_warned);
void overlap_describe(const struct overlap *o, json_t *j);

#endif
