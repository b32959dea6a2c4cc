/*
 * Checks the revision with which an epoch begins. No single clock raises it. And it follows the
 * clocks, so that a cell whose disks all went back would give no token again.
 */
#include "sim.h"

/* A host whose work takes time reads its clock later than the world's time says. */
#define SLACK_MS 1000

void sim_wall_clock_note(struct host *h)
{
	int64_t now_ms = sim_host_time(h).wall_unix_ms;

	if (h->wall_latest_ms < now_ms)
		h->wall_latest_ms = now_ms;
	if (h->world->wall_earliest_ms == 0 || now_ms < h->world->wall_earliest_ms)
		h->world->wall_earliest_ms = now_ms;
}

/* Returns the highest revision that an epoch may skip to at that time, and the least that it must
 * reach: 2^19 for each second of the clock, from the middle of its first revision on. */
static uint64_t revision_of(const struct cell_meta *m, int64_t unix_ms)
{
	return (m->first_revision.n + ((uint64_t)unix_ms << 20) / 1000) / 2;
}

void sim_check_epoch_clock(struct host *h, const struct entry *e)
{
	const struct cell_meta *m = cell_meta(h->cell);
	struct world *w = h->world;
	uint32_t reached = 0;

	if (e->kind != ENTRY_EPOCH || m->format < CELL_FORMAT_CLOCK)
		return;
	for (uint32_t i = 0; i < w->host_count; i++) {
		if (w->hosts[i].state != HOST_DOWN)
			sim_wall_clock_note(&w->hosts[i]);
		reached += m->revision.n <= revision_of(m, w->hosts[i].wall_latest_ms + SLACK_MS);
	}
	if (m->revision.n > h->revision.n + 1 && reached < 2)
		sim_fail(w, "clock: one clock alone raised the revision to %llu",
			 (unsigned long long)m->revision.n);
	/* Changes of members may leave one voter, and an old cell may propose before it
	 * upgrades. */
	if (!w->changes && !w->options->old_cell && w->host_count > 1 &&
	    m->revision.n < revision_of(m, w->wall_earliest_ms - SLACK_MS))
		sim_fail(w, "clock: an epoch begins at revision %llu, below the clocks",
			 (unsigned long long)m->revision.n);
}
