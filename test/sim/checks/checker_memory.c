/*
 * Disks that went back in time: which replicas must notice it, and when none can.
 *
 * A replica whose disk took back what it had acknowledged may not take part again while any replica
 * is up that could tell. In one case none can: all that had heard of the lost writes are down, and
 * those that are up started later and never heard of them. Acknowledged commands may then be gone
 * for good, and nothing can be checked from there on: the loss is counted, and the run ends.
 */
#include "sim.h"

static void heard_note(struct sim_memory *memory, const struct paxos_message *m)
{
	if (ballot_less(memory->heard_promised, m->ballot))
		memory->heard_promised = m->ballot;
	if ((m->kind == PAXOS_ACCEPTED || m->kind == PAXOS_ACCEPT) &&
	    memory->heard_newest.n < m->slot.n)
		memory->heard_newest = m->slot;
}

/* An acceptance counts only if it arrives, and a promise only if the election is still open. */
void sim_memory_delivered(struct host *h, const struct host *receiver,
			  const struct paxos_message *m)
{
	if (m->kind == PAXOS_ACCEPTED ||
	    (m->kind == PAXOS_PROMISE && paxos_role(receiver->paxos) == PAXOS_CANDIDATE))
		heard_note(&h->memory, m);
}

/* Returns how much of the granted lease its master can still count on. A master that has
 * moved on to another ballot ignores the grant. */
static int64_t grant_left_ns(struct world *w, const struct paxos_message *m)
{
	for (uint32_t i = 0; i < w->host_count; i++) {
		struct host *master = &w->hosts[i];

		if (replica_equal(master->id, m->ballot.replica) && master->state != HOST_DOWN &&
		    ballot_equal(paxos_ballot(master->paxos), m->ballot) &&
		    sim_host_now(master) >= (int64_t)m->sequence)
			return (int64_t)m->sequence + m->lease_ns - sim_host_now(master);
	}
	return 0;
}

/* A replica that restarts waits for as long as its disk says, which must cover its grants. */
static void restart_wait_check(struct host *h, const struct paxos_message *m)
{
	const int64_t now_ns = sim_host_now(h), stored_ns = h->disk.durable.longest_lease_ns;

	if (m->kind != PAXOS_HEARTBEAT_ACK && m->kind != PAXOS_ACCEPTED)
		return;
	if (m->lease_ns > stored_ns && grant_left_ns(h->world, m) > stored_ns + m->lease_ns / 8)
		sim_fail(h->world, "r%u grants %lld ms, and would wait %lld ms after a restart",
			 h->id.n, (long long)(m->lease_ns / NS_PER_MS),
			 (long long)(stored_ns / NS_PER_MS));
	if (h->world->options->profile->fleet == FLEET_NONE)
		return;
	/* A grant runs from the arrival of the accept, whose answer then waits for the disk. */
	const int64_t left_ns = m->kind == PAXOS_ACCEPTED ? grant_left_ns(h->world, m)
							  : m->lease_ns;

	h->granted_until_ns = time_later(h->granted_until_ns, now_ns + left_ns);
	if (h->granted_until_ns - now_ns > stored_ns + 10 * NS_PER_MS)
		sim_fail(h->world, "r%u has lowered its restart wait below a grant", h->id.n);
}

void sim_memory_sent(struct host *h, const struct paxos_message *m)
{
	bool accepts = m->kind == PAXOS_ACCEPTED || m->kind == PAXOS_ACCEPT;

	restart_wait_check(h, m);
	if (!accepts && m->kind != PAXOS_PROMISE && m->kind != PAXOS_HEARTBEAT &&
	    m->kind != PAXOS_HEARTBEAT_ACK)
		return;
	if (m->kind != PAXOS_ACCEPTED && m->kind != PAXOS_PROMISE)
		heard_note(&h->memory, m);
	/* Nobody hears an answer to a master that has crashed, so nobody relies on it. */
	if (m->kind == PAXOS_ACCEPTED && sim_host(h->world, m->ballot.replica)->state == HOST_DOWN)
		return;
	if (ballot_less(h->memory.sent_promised, m->ballot))
		h->memory.sent_promised = m->ballot;
	if (accepts && h->memory.sent_newest.n < m->slot.n)
		h->memory.sent_newest = m->slot;
}

void sim_memory_ended(struct host *h)
{
	/* Keeps what the first crash showed, until the lost writes are found to be there again. */
	if (h->rolled_back)
		return;
	h->memory.ended_ns = h->world->now_ns;
	h->memory.ended_promised = h->disk.durable.promised;
	h->memory.ended_newest = h->disk.newest;
	if (ballot_less(h->memory.sent_promised, h->memory.ended_promised))
		h->memory.ended_promised = h->memory.sent_promised;
	if (h->memory.sent_newest.n < h->memory.ended_newest.n)
		h->memory.ended_newest = h->memory.sent_newest;
	uint64_t gap = h->memory.ended_newest.n;
	while (gap > h->disk.trimmed.n && h->disk.log[gap].value != NULL)
		gap--;
	h->memory.ended_from.n = gap > h->disk.trimmed.n ? gap + 1 : 0;
}

void sim_memory_found(struct host *h, const struct paxos_recovered *found)
{
	h->memory.started_ns = h->world->now_ns;
	free(h->memory.found.tail);
	h->memory.found = *found;
	if (h->memory.found.durable.chosen.n < found->applied.n)
		h->memory.found.durable.chosen = found->applied;
}

/* Returns whether this life began with all that was seen. */
static bool found_holds(const struct paxos_recovered *found, const struct paxos_seen *seen)
{
	uint64_t next = seen->from.n;

	if (ballot_less(found->durable.promised, seen->promised))
		return false;
	if (next <= found->durable.chosen.n)
		next = found->durable.chosen.n + 1;
	for (uint32_t i = 0; i < found->tail_count && next <= seen->through.n; i++)
		if (found->tail[i].slot.n == next &&
		    !ballot_less(found->tail[i].ballot, seen->accepted))
			next++;
	return next > seen->through.n;
}

/* Returns whether this life began with all that the former one can have acknowledged: its promise,
 * and its newest slots either as chosen or as accepted in the ballot of that promise. Answers
 * may arrive after the crash, so only now is it known which of them were heard. */
static bool nothing_is_lost(const struct host *h)
{
	const struct paxos_seen all = {.promised = h->memory.ended_promised,
				       .accepted = h->memory.ended_promised,
				       .from = h->memory.ended_from,
				       .through = h->memory.ended_newest};
	struct paxos_seen heard = all;

	if (ballot_less(h->memory.heard_promised, heard.promised))
		heard.promised = heard.accepted = h->memory.heard_promised;
	if (h->memory.heard_newest.n < heard.through.n)
		heard.through = h->memory.heard_newest;
	if (heard.through.n < heard.from.n)
		heard.from = heard.through;
	return found_holds(&h->memory.found, &all) || found_holds(&h->memory.found, &heard);
}

static bool could_tell(const struct host *other, const struct host *h)
{
	if (other == h || other->state != HOST_UP || other->storage_failed ||
	    paxos_role(other->paxos) == PAXOS_LOST)
		return false;
	/* A replica that was up at that time has heard of it, or should have. */
	if (other->memory.started_ns <= h->memory.ended_ns)
		return true;

	const struct paxos_durable *knows = paxos_durable(other->paxos);
	for (uint32_t i = 0; i < knows->seen_count; i++)
		if (replica_equal(knows->seen[i].replica, h->id) &&
		    !found_holds(&h->memory.found, &knows->seen[i]))
			return true;
	return false;
}

void sim_check_memory(struct host *h)
{
	struct world *w = h->world;
	enum paxos_role role = paxos_role(h->paxos);

	if (!h->rolled_back || role == PAXOS_LOST || role == PAXOS_UNVETTED || w->undetectable > 0)
		return;
	if (nothing_is_lost(h)) {
		/* The disk forgot only which slots are chosen. Or an earlier life learned it all
		 * again and made it durable, before it was told. */
		h->rolled_back = false;
		return;
	}
	if (paxos_memory(h->paxos) == PAXOS_MEMORY_UNSURE) {
		/* All others told it whatever it may have promised or accepted. */
		h->rolled_back = false;
		return;
	}
	if (!ballot_less(h->memory.found.durable.promised, h->memory.ended_promised) &&
	    h->memory.found.memory == PAXOS_MEMORY_DOUBTFUL) {
		/* Others told it again whatever it may have accepted in that ballot. */
		h->rolled_back = false;
		return;
	}
	for (uint32_t i = 0; i < w->host_count; i++)
		if (could_tell(&w->hosts[i], h)) {
			sim_fail(
				w,
				"r%u takes part with a disk that went back in time: r%u could tell",
				h->id.n, w->hosts[i].id.n);
			return;
		}
	sim_trace(w, "r%u takes part with a disk that went back in time; no replica could tell",
		  h->id.n);
	w->undetectable++;
}
