/* Commands of a scenario that make replicas slow: `congest` and `starve`. */
#include "scenario/scenario.h"

/* A queue grows by one second in so many. A sudden delay would simply end the master's lease. */
#define GROWTH_DIVISOR 12
#define RUNS_NS (50 * NS_PER_MS)

bool sim_scenario_slow(struct sim_scenario *s, struct words *t, struct sim_slowness *ret_slowness)
{
	struct sim_slowness f = {.since_ns = s->world->now_ns};

	f.follows_master = words_next_is(t, "role");
	if ((!f.follows_master && !words_hosts(s, t, &f.hosts)) || !words_time(t, &f.delay_ns))
		return false;
	*ret_slowness = f;
	return true;
}

static bool is_affected(const struct sim_slowness *f, const struct host *h)
{
	if (f->follows_master)
		return h->state != HOST_DOWN && paxos_role(h->paxos) == PAXOS_MASTER;
	return (f->hosts >> h->index & 1) != 0;
}

int64_t sim_scenario_congestion_ns(const struct host *from, const struct host *to)
{
	const struct world *w = from->world;
	const struct sim_slowness *f = &w->net.congested;
	const int64_t since_ns = time_later(f->since_ns, f->follows_master ? w->elected_ns : 0);

	if (!is_affected(f, from) && !is_affected(f, to))
		return 0;
	return time_earlier(f->delay_ns, (w->now_ns - since_ns) / GROWTH_DIVISOR);
}

void sim_scenario_starve(struct world *w)
{
	const struct sim_slowness *f = &w->net.starved;

	for (uint32_t i = 0; i < w->host_count; i++) {
		struct host *h = &w->hosts[i];

		if (h->state != HOST_UP || !is_affected(f, h) ||
		    w->now_ns - h->resumed_ns < RUNS_NS)
			continue;
		h->state = HOST_PAUSED;
		sim_push(w, &(struct sim_event){.at_ns = w->now_ns + f->delay_ns,
						.kind = EVENT_RESUME,
						.target = i,
						.process = h->process});
	}
}
