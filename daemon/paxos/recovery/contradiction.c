/*
 * Two values for one slot: the cell has forgotten what it had acknowledged.
 *
 * A value that was chosen stays chosen, so no two replicas ever know different ones for the same
 * slot, whatever fails within the limits of docs/design.md. Beyond these limits a majority can lose
 * its memory without a trace. For example, two of three virtual machines are put back to last
 * night's snapshots, and the third one is started later. The two have chosen other values since. If
 * the third replica gave in, or the two did, acknowledged changes would be gone, fencing tokens
 * would be used a second time, and nothing would show it.
 *
 * So a replica remembers the newest value that it knows as chosen. It compares that value with the
 * checksum in the master's heartbeats, and with the log of each peer that it learns from. Where
 * they differ, the replica stops, and tells the others, which stop as well. An operator decides
 * which history goes on. The engine compares whole states in the same way (engine/lineage.h).
 *
 * An ACCEPT with another value proves nothing, whatever its ballot: its sender may have lost, and
 * this replica does not know which ballot chose its own value. The proof comes when the watermark
 * of that sender's ballot covers the slot. test/model/verdict.c checks these rules.
 */
#include "paxos_internal.h"

#include <stdio.h>

static void end(struct paxos *p, struct slot slot, const char *who)
{
	p->contradiction = slot;
	/* `chubby doctor` knows this message by the words in brackets, in all its versions. */
	(void)snprintf(p->trouble, sizeof(p->trouble),
		       "diverged logs (two histories): %s other values for slot %llu and others, "
		       "so acknowledged changes are lost. The cell stops: see \"Diverged logs\" in "
		       "docs/operations.md",
		       who, (unsigned long long)slot.n);
	paxos_move(p, PAXOS_LOST);
	output_note(p, "%s", p->trouble);
}

/* Returns true: this replica takes no part any more. */
static bool report_contradiction(struct paxos *p, struct replica_id with, struct slot slot)
{
	char who[48];

	(void)snprintf(who, sizeof(who), "this replica and replica %u know", (unsigned)with.n);
	p->found_contradiction = true;
	end(p, slot, who);
	return true;
}

/* Returns whether the newest value has changed in RAM. Then this replica takes no part any more,
 * and accuses no other one. */
static bool newest_is_damaged(struct paxos *p)
{
	if (value_is_whole(p->newest.value))
		return false;
	paxos_mark_lost(p, "a value in the memory of this process has changed");
	return true;
}

static bool differs(const struct paxos *p, struct slot slot, const struct value *value)
{
	return p->newest.value != NULL && slot.n == p->newest.slot.n &&
	       !value_equal(p->newest.value, value);
}

bool contradiction_found(struct paxos *p, uint32_t from, struct slot slot,
			 const struct value *value)
{
	return differs(p, slot, value) &&
	       (newest_is_damaged(p) || report_contradiction(p, member_id(p, from), slot));
}

bool contradiction_disputes(struct paxos *p, const struct paxos_message *m)
{
	if (!differs(p, m->slot, m->value))
		return false;
	if (!newest_is_damaged(p))
		p->disputed = (struct paxos_accepted){.slot = m->slot, .ballot = m->ballot};
	return true;
}

bool contradiction_in_watermark(struct paxos *p, uint32_t from, const struct paxos_message *m)
{
	if (p->disputed.slot.n != 0 && m->chosen.n >= p->disputed.slot.n &&
	    ballot_equal(m->ballot, p->disputed.ballot))
		return report_contradiction(p, member_id(p, from), p->disputed.slot);
	return m->checksum != 0 && p->newest.value != NULL && m->chosen.n == p->newest.slot.n &&
	       m->checksum != value_checksum(p->newest.value) &&
	       (newest_is_damaged(p) || report_contradiction(p, member_id(p, from), m->chosen));
}

void paxos_contradict(struct paxos *p, int64_t now_ns, struct replica_id peer, struct slot slot)
{
	p->now_ns = now_ns;
	if (p->role != PAXOS_LOST && !p->storage_failed)
		(void)report_contradiction(p, peer, slot);
}

struct slot paxos_contradiction(const struct paxos *p)
{
	return p->contradiction;
}

bool paxos_found_contradiction(const struct paxos *p)
{
	return p->found_contradiction;
}

void paxos_contradicted(struct paxos *p, int64_t now_ns, struct replica_id witness,
			struct incarnation incarnation, struct slot slot)
{
	uint32_t member = place_find(p, witness);
	char who[64];

	p->now_ns = now_ns;
	/* A disk that was replaced in its member's place tells nothing of this cell. */
	if (slot.n == 0 || p->role == PAXOS_LOST || p->storage_failed || member == MEMBER_NONE ||
	    !incarnation_equal(incarnation, p->places.members[member].incarnation))
		return;
	(void)snprintf(who, sizeof(who), "replica %u found that replicas know",
		       (unsigned)witness.n);
	end(p, slot, who);
}
