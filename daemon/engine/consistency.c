/*
 * Consistency check: compares the states of the replicas.
 *
 * All replicas apply the same log, so after each slot all states have the same digest. A state with
 * another digest is wrong, by a fault of the program or of the machine's memory; and it may be the
 * master's. So replicas tell each other in their gossip which digest their state had after some
 * slot. A replica whose state differs from that of a majority of the voters gives it up, even if it
 * is the master. Without a majority no replica does, and all report it.
 *
 * All replicas have to choose the same slots, without asking each other. So each one takes, from
 * the slots that it applied in the last two seconds, the one whose number can be halved most often.
 * However fast the log grows, all replicas choose the same number at some moment. A replica that
 * applied nothing in that time takes its newest slot.
 *
 * States may also differ because the logs did: lineage.h tells that, and then the cell stops.
 */
#include "engine/lineage.h"
#include "engine_internal.h"

#include <stdio.h>
#include <string.h>

/* Time for which states must differ before status shows it: digests of other replicas may be on
 * their way. */
#define SPLIT_NS (10 * NS_PER_S)

/* Returns how often the slot's number can be halved. */
static uint32_t level_of(struct slot slot)
{
	uint32_t level = 0;

	while (level < CHECKPOINT_LEVELS - 1 && (slot.n >> level & 1) == 0)
		level++;
	return level;
}

static void checkpoint_keep(struct checkpoints *c, struct slot slot, struct digest digest)
{
	c->newest[level_of(slot)] = (struct checkpoint){slot, digest};
}

/* Returns the digest after that slot; NULL: it is not known. */
static const struct checkpoint *checkpoint_at(const struct checkpoints *c, struct slot slot)
{
	const struct checkpoint *newest = &c->newest[level_of(slot)];

	return newest->slot.n == slot.n ? newest : NULL;
}

/* Returns the newest checkpoint below the slot `below`; NULL: there is none. */
static const struct checkpoint *checkpoint_before(const struct checkpoints *c, uint64_t below)
{
	const struct checkpoint *found = NULL;

	for (uint32_t i = 0; i < CHECKPOINT_LEVELS; i++) {
		const struct checkpoint *each = &c->newest[i];

		if (each->slot.n != 0 && each->slot.n < below &&
		    (found == NULL || each->slot.n > found->slot.n))
			found = each;
	}
	return found;
}

/* ---- what this replica tells ---------------------------------------------------------------- */

void consistency_mark(struct engine *e, struct slot slot, const struct value *value)
{
	struct buffer lineage;

	if (cell_meta(e->cell)->format < CELL_FORMAT_LINEAGE)
		return;
	e->bookmark = (struct wire_bookmark){slot, value_checksum(value)};
	buffer_init(&lineage, CELL_LINEAGE_MAX_BYTES);
	lineage_add(cell_meta(e->cell)->lineage, slot, e->bookmark.mark, &lineage);
	cell_set_lineage(e->cell, buffer_view(&lineage));
	buffer_release(&lineage);
}

void consistency_applied(struct engine *e, const struct value *value)
{
	if (e->stateless)
		return;
	if (codec_change_format(value) != 0)
		consistency_mark(e, e->applied, value);
	checkpoint_keep(&e->checkpoints, e->applied, cell_digest(e->cell));
}

struct codec_position consistency_position(const struct engine *e)
{
	struct codec_position position = {0};

	if (!e->stateless && !e->diverged)
		position = lineage_position(cell_meta(e->cell)->lineage, e->applied);
	position.incarnation = engine_incarnation(e);
	return position;
}

/* Returns the checkpoint above `since` whose slot has the highest level. */
static const struct checkpoint *checkpoint_chosen(const struct checkpoints *c, struct slot since)
{
	for (uint32_t i = CHECKPOINT_LEVELS; i > 0; i--) {
		if (c->newest[i - 1].slot.n > since.n)
			return &c->newest[i - 1];
	}
	return NULL;
}

void consistency_tell(struct engine *e, struct codec_gossip *g)
{
	const struct checkpoint *chosen;
	struct slot since = e->told_applied[0];

	if (e->stateless || paxos_role(e->paxos) == PAXOS_LOST || e->applied.n == 0)
		return;
	memmove(e->told_applied, e->told_applied + 1, sizeof(e->told_applied) - sizeof(since));
	e->told_applied[TOLD_APPLIED - 1] = e->applied;
	chosen = checkpoint_chosen(&e->checkpoints, since);
	if (chosen == NULL) {
		checkpoint_keep(&e->checkpoints, e->applied, cell_digest(e->cell));
		chosen = checkpoint_at(&e->checkpoints, e->applied);
	}
	g->position = consistency_position(e);
	g->digest_slot = chosen->slot.n;
	g->digest_high = chosen->digest.high;
	g->digest_low = chosen->digest.low;
}

void consistency_heard(struct engine_peer *p, const struct codec_gossip *g)
{
	if (g->digest_slot != 0)
		checkpoint_keep(&p->checkpoints, (struct slot){g->digest_slot},
				(struct digest){g->digest_high, g->digest_low});
}

/* ---- what follows from it ------------------------------------------------------------------- */

void consistency_compare_history(struct engine *e, int64_t now_ns, const struct engine_peer *p,
				 const struct codec_position *position)
{
	struct slot slot = lineage_contradiction(cell_meta(e->cell)->lineage, e->applied, position);
	const struct engine_member *m = member_list_find(&e->member_list, p->replica);

	/* A disk that was removed or replaced tells nothing of this cell. */
	if (slot.n != 0 && engine_memory_is_good(e) && m != NULL &&
	    incarnation_equal(m->incarnation, position->incarnation))
		paxos_contradict(e->paxos, now_ns, p->replica, slot);
}

static const struct checkpoints *checkpoints_of(const struct engine *e, struct replica_id replica)
{
	if (replica_equal(replica, e->config.self))
		return &e->checkpoints;
	for (uint32_t i = 0; i < e->peer_count; i++) {
		if (replica_equal(e->peers[i].replica, replica))
			return &e->peers[i].checkpoints;
	}
	return NULL;
}

/* Counts the voters that had this state. */
static uint32_t votes_for(const struct engine *e, const struct checkpoint *c)
{
	const struct paxos_membership *now = &e->member_list.history.now;
	uint32_t votes = 0;

	for (uint32_t i = 0; i < now->count; i++) {
		const struct checkpoints *of = checkpoints_of(e, now->members[i].replica);
		const struct checkpoint *same = of != NULL ? checkpoint_at(of, c->slot) : NULL;

		votes += now->members[i].voting && same != NULL &&
			 digest_equal(same->digest, c->digest);
	}
	return votes;
}

static uint32_t majority_of(const struct engine *e)
{
	return membership_voters(&e->member_list.history.now) / 2 + 1;
}

static void state_is_wrong(struct engine *e, struct slot slot)
{
	e->diverged = e->outvoted = true;
	engine_note(
		e, ENGINE_ERROR,
		"the state of this replica differs from that of a majority behind slot %llu: it "
		"stops serving, and gives its state up",
		(unsigned long long)slot.n);
}

/* A voter whose state differs from this one's, after a slot for which no majority agrees. */
struct difference {
	struct replica_id with;
	struct slot slot;
};

/* Compares the states at that checkpoint of this replica. Returns true if a majority had the same
 * state. */
static bool checkpoint_compare(struct engine *e, const struct checkpoint *own,
			       struct difference *difference)
{
	if (votes_for(e, own) >= majority_of(e))
		return true;
	for (uint32_t i = 0; i < e->peer_count; i++) {
		const struct engine_peer *p = &e->peers[i];
		const struct checkpoint *other = checkpoint_at(&p->checkpoints, own->slot);

		if (other == NULL || digest_equal(other->digest, own->digest))
			continue;
		if (votes_for(e, other) >= majority_of(e)) {
			state_is_wrong(e, own->slot);
			return true;
		}
		if (difference->with.n == 0)
			*difference = (struct difference){p->replica, own->slot};
	}
	return false;
}

static void split_update(struct engine *e, int64_t now_ns, const struct difference *d)
{
	if (d->with.n == 0) {
		e->split_since_ns = 0;
		e->split[0] = '\0';
		return;
	}
	if (e->split_since_ns == 0)
		e->split_since_ns = now_ns;
	if (e->split[0] != '\0' || now_ns - e->split_since_ns < SPLIT_NS)
		return;
	(void)snprintf(e->split, sizeof(e->split),
		       "its state differs from that of replica %u, and no majority tells which is "
		       "right: start the replicas that are down",
		       d->with.n);
	engine_note(e, ENGINE_ERROR, "slot %llu: %s", (unsigned long long)d->slot.n, e->split);
}

void consistency_check(struct engine *e, int64_t now_ns)
{
	const struct checkpoint *own = NULL;
	struct difference difference = {0};

	/* With two histories no state is wrong: the operator needs each of them. */
	if (e->diverged || e->stateless || e->storage_failed ||
	    paxos_contradiction(e->paxos).n != 0)
		return;
	/* The loop goes from the newest slot down to the first one for which a majority agrees:
	 * that one settles all slots before it. */
	do {
		own = checkpoint_before(&e->checkpoints, own == NULL ? UINT64_MAX : own->slot.n);
	} while (own != NULL && !checkpoint_compare(e, own, &difference));
	split_update(e, now_ns, &difference);
}

bool consistency_is_known(const struct engine *e)
{
	const struct paxos_membership *now = &e->member_list.history.now;
	uint32_t silent = 0;

	for (uint32_t i = 0; i < now->count; i++) {
		for (uint32_t k = 0; k < e->peer_count; k++)
			silent += now->members[i].voting &&
				  replica_equal(e->peers[k].replica, now->members[i].replica) &&
				  e->peers[k].told && e->peers[k].gossip.digest_slot == 0;
	}
	return membership_voters(now) - silent >= majority_of(e);
}
