/*
 * member_log: the members of the cell, as its log says (docs/design.md, 3).
 *
 * A change of members is a value of the log of a kind of its own, which paxos can read
 * (value_change()). The change at slot i governs the slots from i + PAXOS_ALPHA on. No replica
 * proposes so far ahead of what it knows as chosen, so a replica that proposes at a slot knows
 * which members count there. A change names the one that it follows. It is void for every replica
 * if it follows another one, or if the change before it is not in force yet.
 *
 * Paxos and the engine each walk the log with a member log of their own: the first where slots are
 * chosen, the second where they are applied.
 */
#ifndef CHUBBY_PAXOS_MEMBER_LOG_H
#define CHUBBY_PAXOS_MEMBER_LOG_H

#include "base/bytes.h"
#include "base/ids.h"
#include "paxos/value.h"

/*
 * Most slots that may be open (proposed, not known as chosen) at once. The slot from which a change
 * of members counts depends on this number. Replicas with different numbers would count different
 * majorities, so it never changes.
 */
#define PAXOS_ALPHA 32

struct paxos_member {
	struct replica_id replica;
	struct incarnation incarnation;
	bool voting;
};

struct paxos_membership {
	struct slot slot; /* slot of the change that made it; 0: the cell was made with it */
	uint32_t count;   /* 1..MEMBERS_MAX; 0: there is none */
	struct paxos_member members[MEMBERS_MAX];
};

struct paxos_history {
	struct paxos_membership before; /* the members before `now` */
	struct paxos_membership now;    /* governs the slot after the newest that is chosen */
	struct paxos_membership next;   /* the members that wait for their slot */
};

/* Makes the value of a change: `members` follow those of the change at `follows` (0: the first
 * members). `about` belongs to the host, up to HISTORY_ABOUT_MAX_BYTES. */
#define HISTORY_ABOUT_MAX_BYTES ((size_t)64 << 10)
struct value *history_change(struct slot follows, const struct paxos_membership *members,
			     struct bytes about);
/* Returns false if the value is no change, or makes no sense. `ret_about` points into the value. */
bool history_parse(const struct value *v, struct slot *ret_follows,
		   struct paxos_membership *ret_members, struct bytes *ret_about);

enum history_news {
	HISTORY_SAME,
	HISTORY_PENDING,  /* the slot holds the change that is `next` now */
	HISTORY_IN_FORCE, /* `next` became `now` */
};
/* Reports that the next slot is chosen, with this value. */
enum history_news history_chosen(struct paxos_history *h, struct slot slot, const struct value *v);
/* Returns the first slot that `next` governs. Until it is reached, the master proposes nothing
 * beyond it. SLOT_NONE: there is no such change. */
#define SLOT_NONE ((struct slot){UINT64_MAX})
struct slot history_border(const struct paxos_history *h);

const struct paxos_member *membership_member(const struct paxos_membership *m,
					     struct replica_id replica, struct incarnation life);
uint32_t membership_voters(const struct paxos_membership *m);
uint32_t membership_majority(const struct paxos_membership *m);
/* Counts the members that vote in one of them and not in the other. */
uint32_t membership_difference(const struct paxos_membership *a, const struct paxos_membership *b);

#endif
