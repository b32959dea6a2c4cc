/* Derives from the gray faults what the cell must achieve, and checks elections and traffic. */
#include "gray/gray.h"
#include "members/members.h"

#include <string.h>

/* Writes and transfers of an episode may finish this long after its end. */
#define AFTERMATH_NS (12 * NS_PER_S)
/* The manual's bound for a failover. A checkpoint may add three syncs. */
#define FAILOVER_NS (2 * NS_PER_S)
#define FAILOVER_SYNCS (12 + 3)
/* A command waits for an open slot, and then for its own, each behind another write. */
#define COMMIT_NS (500 * NS_PER_MS)
#define COMMIT_SYNCS (4 + 2 * 3)
/* Large values that may be ahead of a command, in so many windows. */
#define AHEAD_BYTES ((int64_t)3 << 19)
#define AHEAD_WINDOWS 4
/* Time in which a master that cannot commit, or is too distant, must step down. */
#define STALLED_NS (4 * NS_PER_S)
#define DISTANT_NS (8 * NS_PER_S)
/* Time after its election in which a master wins a rival back. */
#define RIVAL_NS (35 * NS_PER_S)

static bool is_aftermath(const struct world *w)
{
	return w->now_ns - w->gray->episode_ns < sim_stretched(w, AFTERMATH_NS);
}

/* Returns the faults of a host, with those that have ended only just now. */
static struct gray_host faults_of(const struct world *w, uint32_t index)
{
	const struct gray_host *before = &w->gray->before[index];
	struct gray_host f = w->gray->hosts[index];

	if (is_aftermath(w)) {
		f.sync_ns = time_later(f.sync_ns, before->sync_ns);
		f.byte_ns = time_later(f.byte_ns, before->byte_ns);
		f.delay_ns = time_later(f.delay_ns, before->delay_ns);
		f.loss_ppm += before->loss_ppm;
	}
	return f;
}

/* Returns whether the host has promised a higher ballot, as a rival in the last election, or
 * waits after a restart for the end of a lease that it may have granted. */
static bool refuses_master(const struct host *h)
{
	return ballot_less(paxos_ballot(h->paxos), paxos_durable(h->paxos)->promised) ||
	       h->world->now_ns - h->started_ns < h->world->distance.lease_ns;
}

static struct gray_worst worst_faults(const struct world *w)
{
	struct gray_worst worst = {0};
	uint32_t fast = 0;

	for (uint32_t i = 0; i < w->host_count; i++) {
		const struct gray_host f = faults_of(w, i);
		const struct host *h = &w->hosts[i];

		worst.sync_ns = time_later(worst.sync_ns, f.sync_ns);
		worst.byte_ns = time_later(worst.byte_ns, f.byte_ns);
		worst.delay_ns = time_later(worst.delay_ns, f.delay_ns);
		worst.lossy += f.loss_ppm > 0;
		fast += f.sync_ns == 0 && f.loss_ppm == 0 && h->state == HOST_UP &&
			engine_takes_part(h->engine) && !refuses_master(h);
	}
	/* A slow minority must not slow commits down. */
	worst.quorum_sync_ns = fast > w->host_count / 2 ? 0 : worst.sync_ns;
	worst.delay_ns += w->distance.longest_ns;
	return worst;
}

/* Returns how long the neighbour's values may delay a command, or the recovery of open slots. */
static int64_t burst_bound_ns(const struct world *w, const struct gray_worst *worst)
{
	if (w->now_ns - w->gray->neighbour.busy_ns > NS_PER_S)
		return 0;
	return AHEAD_BYTES * worst->byte_ns +
	       AHEAD_WINDOWS * (2 * worst->quorum_sync_ns + 10 * worst->delay_ns);
}

int64_t gray_commit_bound_ns(const struct world *w)
{
	const struct gray_worst worst = worst_faults(w);
	const int64_t commit_ns = COMMIT_NS + COMMIT_SYNCS * worst.quorum_sync_ns +
				  12 * worst.delay_ns + burst_bound_ns(w, &worst);

	/* Each further master that stalls waits twice as long. What a host lost in the previous
	 * episode is sent again only after a timeout. */
	for (uint32_t i = 0; i < w->host_count; i++) {
		if ((faults_of(w, i).loss_ppm > 0 && sim_host_leased(&w->hosts[i])) ||
		    (is_aftermath(w) && w->gray->before[i].loss_ppm > 0))
			return commit_ns + worst.lossy * sim_stretched(w, STALLED_NS) +
			       COMMIT_SYNCS * worst.sync_ns;
	}
	return commit_ns;
}

static void outage_extend(struct world *w)
{
	const struct gray_worst worst = worst_faults(w);
	/* A replica that loses large messages may be a candidate that has to give up. */
	const int64_t attempts = 1 + worst.lossy;

	w->gray->payload_bytes = 0;
	w->gray->disrupted_ns = w->now_ns;
	w->gray->outage_until_ns = time_later(
		w->gray->outage_until_ns,
		w->now_ns + attempts * (FAILOVER_NS + FAILOVER_SYNCS * worst.sync_ns +
					40 * worst.delay_ns + 2 * burst_bound_ns(w, &worst)));
	sim_trace(w, "gray: the outage may last until %lld ms",
		  (long long)(w->gray->outage_until_ns / NS_PER_MS));
}

void sim_gray_disrupted(struct world *w)
{
	if (w->gray == NULL)
		return;
	w->gray->stepped_down = 0;
	outage_extend(w);
}

/* Returns whether the host has a fault that a quorum of the others does not share. */
static bool is_worse_than_others(const struct world *w, uint32_t index)
{
	const struct gray_host own = faults_of(w, index);
	/* At the start of an episode the replicas still compare the writes of the previous one. */
	const bool is_new = w->now_ns - w->gray->episode_ns < sim_stretched(w, NS_PER_S);
	uint32_t faster = 0;

	for (uint32_t i = 0; i < w->host_count; i++)
		faster += i != index &&
			  (w->gray->hosts[i].sync_ns < own.sync_ns ||
			   (is_new && w->gray->before[i].sync_ns < w->gray->before[index].sync_ns));
	return own.loss_ppm > 0 || own.delay_ns > 0 || faster > w->host_count / 2;
}

/* Returns whether hosts lose large messages, and a quorum without them needs one that was slow to
 * catch up. The master cannot tell the resulting stall from a fault of its own links. */
static bool has_no_prompt_quorum(const struct world *w)
{
	uint32_t lossy = 0, prompt = 0;

	for (uint32_t i = 0; i < w->host_count; i++) {
		if (w->gray->hosts[i].loss_ppm > 0)
			lossy++;
		else if ((w->gray->behind & 1u << i) == 0)
			prompt++;
	}
	return is_aftermath(w) && lossy > 0 && prompt <= w->host_count / 2;
}

void sim_gray_deposed(struct host *h)
{
	struct world *w = h->world;
	struct sim_gray *g = w->gray;

	if (g == NULL || !w->options->profile->bystander)
		return;
	/* The lease lapses because of the disruption that has just happened. */
	if (w->now_ns <
	    time_earlier(g->outage_until_ns, g->disrupted_ns + 2 * w->distance.lease_ns))
		return;
	/* A new master stands once more if a rival of its election has promised a higher ballot. */
	const bool had_rival = paxos_role(h->paxos) == PAXOS_CANDIDATE &&
			       w->now_ns - w->elected_ns < RIVAL_NS;
	const uint32_t bit = 1u << (had_rival ? MEMBERS_MAX + h->index : h->index);

	if ((is_worse_than_others(w, h->index) || has_no_prompt_quorum(w) || had_rival) &&
	    (g->stepped_down & bit) == 0) {
		g->stepped_down |= bit;
		outage_extend(w);
	} else if (w->now_ns > g->outage_until_ns) {
		sim_fail_bound(w, "gray: r%u steps down although no fault explains it", h->id.n);
	}
}

void gray_burst_begins(struct world *w, uint64_t size_bytes)
{
	struct sim_gray *g = w->gray;

	memset(g->received_bytes, 0, sizeof(g->received_bytes));
	g->payload_bytes = w->now_ns > g->outage_until_ns && gray_all_participate(w) ? size_bytes
										     : 0;
	/* A replica that still catches up with the previous burst receives more. */
	for (uint32_t i = 0; i < w->host_count; i++) {
		if (w->hosts[i].revision.n < g->neighbour.revision)
			g->payload_bytes = 0;
	}
}

static void traffic_check(struct world *w, const struct gray_worst *worst)
{
	struct sim_gray *g = w->gray;
	/* A replica compares one slot with each peer from which it fetches. */
	const uint64_t allowed_bytes = g->payload_bytes * 13 / 10 + 2 * CELL_CONTENTS_MAX_BYTES;

	if (worst->lossy > 0)
		g->payload_bytes = 0;
	for (uint32_t i = 0; g->payload_bytes > 0 && i < w->host_count; i++) {
		if (g->received_bytes[i] > allowed_bytes)
			sim_fail_bound(w, "gray: r%u receives %llu bytes for a burst of %llu",
				       i + 1, (unsigned long long)g->received_bytes[i],
				       (unsigned long long)g->payload_bytes);
	}
}

void gray_check(struct world *w)
{
	struct sim_gray *g = w->gray;
	const struct gray_worst worst = worst_faults(w);
	const struct host *master = sim_serving(w);

	if (g->neighbour.unanswered > 0)
		g->neighbour.busy_ns = w->now_ns;
	for (uint32_t i = 0; w->now_ns - g->episode_ns > NS_PER_S && i < w->host_count; i++) {
		if (w->hosts[i].revision.n < g->episode_revision)
			g->behind |= 1u << i;
	}
	traffic_check(w, &worst);
	gray_bystander_check(w);
	if (master == NULL || g->hosts[master->index].delay_ns == 0 || worst.sync_ns > 0 ||
	    !gray_all_participate(w))
		g->well_placed_ns = w->now_ns;
	else if (w->now_ns - g->well_placed_ns > DISTANT_NS)
		sim_fail_bound(w, "gray: r%u stays master although it is too distant",
			       master->id.n);
}
