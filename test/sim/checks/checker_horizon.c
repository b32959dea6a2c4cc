/*
 * Each replica asks for one horizon after another (daemon/engine/horizon.c). A horizon must cover
 * every slot that a serving master had applied, and so may have acknowledged, at the time of
 * asking.
 */
#include "sim.h"

/* For so long after a boot, a master may still echo the former clock, which can by chance resemble
 * the new one. The rule assumes that a real machine takes longer to boot. */
#define BOOT_NS (3 * NS_PER_S)

/* Returns whether the rule's assumptions hold: leases are safe, and disks keep their writes. */
static bool is_promised(const struct host *h)
{
	const struct sim_profile *p = h->world->options->profile;
	const int64_t booted_ns = h->horizon.booted_ns;

	if (p->leases_void || p->rolls_all_back || h->world->undetectable > 0)
		return false;
	return booted_ns == 0 || h->world->now_ns - booted_ns > BOOT_NS + p->slow_max_ns;
}

void sim_check_horizon(struct host *h)
{
	struct sim_horizon *asked = &h->horizon;
	struct world *w = h->world;
	struct slot horizon;

	if (h->state != HOST_UP || !is_promised(h))
		return;
	if (sim_host_serves(h) && h->applied.n > w->served_slot.n)
		w->served_slot = h->applied;
	if (asked->since_ns != 0 && asked->process == h->process) {
		if (!engine_horizon(h->engine, asked->since_ns, sim_host_now(h), &horizon))
			return;
		if (horizon.n < asked->owed.n)
			sim_fail(w, "stale backup: r%u has the horizon %llu, %llu was acknowledged",
				 h->id.n, (unsigned long long)horizon.n,
				 (unsigned long long)asked->owed.n);
	}
	asked->process = h->process;
	asked->since_ns = sim_host_now(h);
	asked->owed = w->served_slot;
}
