/* Draws the gray faults, and applies them to disks and links. */
#include "gray/gray.h"
#include "members/members.h"

#include <string.h>

#define SYNC_MAX_NS (2 * NS_PER_S)
#define BYTE_MAX_NS 1600 /* 10 Mbit/s, shared by two links */
/* The store's checkpoint adds three syncs to a write now and then. */
#define CHECKPOINT_PPM 20000

void sim_gray_begin(struct world *w)
{
	if (!w->options->profile->gray)
		return;
	w->gray = mem_zalloc(sizeof(*w->gray));
	rng_init(&w->gray->rng, rng_next(&w->fault_rng));
	w->gray->next_episode_ns = sim_stretched(w, 4 * NS_PER_S);
	sim_gray_disrupted(w);
}

/* Returns the bits of all hosts, of the master, or of any subset. */
static uint32_t subset_draw(struct world *w, uint32_t master)
{
	const uint32_t all = (1u << w->host_count) - 1;
	const uint64_t kind = rng_below(&w->gray->rng, 5);

	return kind < 2 ? all : kind == 2 ? 1u << master : (uint32_t)rng_next(&w->gray->rng) & all;
}

/* Draws a value up to `most`, and often the limit itself or a small one. */
static int64_t severity_draw(struct rng *rng, int64_t most)
{
	if (rng_chance(rng, 250000))
		return most;
	return rng_between(rng, most / 20, rng_chance(rng, 500000) ? most / 5 : most);
}

/* Lets a minority, which often includes the master, lose large messages. */
static void losses_draw(struct world *w, uint32_t master)
{
	struct rng *rng = &w->gray->rng;

	for (uint32_t n = 0; n < (w->options->replicas - 1) / 2; n++) {
		const uint64_t index = rng_chance(rng, 600000) ? master
							       : rng_below(rng, w->host_count);
		struct gray_host *f = &w->gray->hosts[index];
		const size_t limit_bytes = rng_chance(rng, 500000) ? 1500 : 9000;
		const uint64_t directions = 1 + rng_below(rng, 3);

		f->sends_bytes = (directions & 1) != 0 ? limit_bytes : 0;
		f->takes_bytes = (directions & 2) != 0 ? limit_bytes : 0;
		f->loss_ppm = rng_chance(rng, 800000) ? 1000000 : 300000;
	}
}

static void episode_end(struct world *w)
{
	struct sim_gray *g = w->gray;

	memcpy(g->before, g->hosts, sizeof(g->before));
	memset(g->hosts, 0, sizeof(g->hosts));
	g->behind = 0;
	g->episode_revision = g->neighbour.revision;
	g->episode_ns = w->now_ns;
	g->stepped_down = 0;
}

static void episode_draw(struct world *w, uint32_t master)
{
	struct sim_gray *g = w->gray;
	struct rng *rng = &g->rng;
	const uint32_t slow = rng_chance(rng, 550000) ? subset_draw(w, master) : 0;
	const uint32_t thin = rng_chance(rng, 450000) ? subset_draw(w, master) : 0;
	const int64_t sync_ns = severity_draw(rng, SYNC_MAX_NS);
	const int64_t byte_ns = severity_draw(rng, BYTE_MAX_NS);

	episode_end(w);
	g->next_episode_ns = w->now_ns + sim_stretched(w, rng_between(rng, 25, 70) * NS_PER_S);
	if (rng_chance(rng, 250000))
		losses_draw(w, master);
	else if (rng_chance(rng, 150000) && w->distance.longest_ns == 0 && w->host_count > 2)
		g->hosts[master].delay_ns = rng_between(rng, 110, 140) * NS_PER_MS;
	for (uint32_t i = 0; i < w->host_count; i++) {
		struct gray_host *f = &g->hosts[i];

		f->sync_ns = (slow >> i & 1) != 0 ? sync_ns : 0;
		f->byte_ns = (thin >> i & 1) != 0 ? byte_ns : 0;
		sim_trace(
			w,
			"gray: r%u syncs in %lld ms, %lld ns a byte, %lld ms away; loses %u %% of "
			"messages above %zu out, %zu in",
			i + 1, (long long)(f->sync_ns / NS_PER_MS), (long long)f->byte_ns,
			(long long)(f->delay_ns / NS_PER_MS), f->loss_ppm / 10000, f->sends_bytes,
			f->takes_bytes);
	}
}

bool gray_all_participate(const struct world *w)
{
	for (uint32_t i = 0; i < w->host_count; i++) {
		const struct host *h = &w->hosts[i];

		if (h->state != HOST_UP || h->resigned || !engine_takes_part(h->engine))
			return false;
	}
	return true;
}

/* Kills or stops a replica, mostly the master, if a quorum that can write remains. */
static void kill_one(struct world *w, uint32_t master)
{
	struct sim_gray *g = w->gray;
	struct host *h =
		&w->hosts[rng_chance(&g->rng, 800000) ? master : rng_below(&g->rng, w->host_count)];
	uint32_t sound = 0;

	g->next_kill_ns = w->now_ns + sim_stretched(w, rng_between(&g->rng, 5, 120) * NS_PER_S);
	for (uint32_t i = 0; i < w->host_count; i++)
		sound += i != h->index && g->hosts[i].loss_ppm == 0;
	if (sound <= w->host_count / 2)
		return;
	if (rng_chance(&g->rng, 300000))
		sim_host_resign(h);
	else
		sim_fault_stopped(w, h);
}

void sim_gray_probe(struct world *w)
{
	struct sim_gray *g = w->gray;
	const bool is_checked = w->options->profile->bystander;
	const struct host *master;

	if (g == NULL)
		return;
	if (is_checked)
		gray_check(w);
	master = sim_serving(w);
	/* A new fault waits for the end of the outage, or the bounds would never apply. */
	if (w->calm || master == NULL ||
	    (is_checked && (w->now_ns < g->outage_until_ns + NS_PER_S || !gray_all_participate(w))))
		return;
	if (w->now_ns >= g->next_episode_ns)
		episode_draw(w, master->index);
	else if (is_checked && g->episode_ns != 0 && w->now_ns >= g->next_kill_ns)
		kill_one(w, master->index);
}

void sim_gray_calm(struct world *w)
{
	if (w->gray != NULL)
		episode_end(w);
}

int64_t sim_gray_write_ns(struct host *h, bool has_promise)
{
	struct sim_gray *g = h->world->gray;
	const int64_t sync_ns = g != NULL ? g->hosts[h->index].sync_ns : 0;

	if (sync_ns == 0)
		return 0;
	return rng_between(&g->rng, sync_ns - sync_ns / 5, sync_ns) *
	       (1 + has_promise + (rng_chance(&g->rng, CHECKPOINT_PPM) ? 3 : 0));
}

static bool is_lost(struct rng *rng, const struct gray_host *f, size_t limit_bytes,
		    size_t size_bytes)
{
	return limit_bytes != 0 && size_bytes > limit_bytes && rng_chance(rng, f->loss_ppm);
}

int64_t sim_gray_transmit(struct host *from, struct host *to, bool is_bulk, size_t size_bytes)
{
	struct sim_gray *g = from->world->gray;

	if (g == NULL)
		return 0;

	const struct gray_host *a = &g->hosts[from->index], *b = &g->hosts[to->index];

	if (is_lost(&g->rng, a, a->sends_bytes, size_bytes) ||
	    is_lost(&g->rng, b, b->takes_bytes, size_bytes))
		return -1;
	if (size_bytes > PAXOS_BULK_BYTES)
		g->received_bytes[to->index] += size_bytes;
	return sim_net_queue(from, to, is_bulk, size_bytes, time_later(a->byte_ns, b->byte_ns)) +
	       time_later(a->delay_ns, b->delay_ns);
}
