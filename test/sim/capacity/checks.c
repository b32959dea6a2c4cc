/* Changes the capacity, and checks F2 to F5 of capacity.h. */
#include "capacity/capacity.h"

#define STEP_BYTES (CELL_CAPACITY_MIN_BYTES / 8)
#define BORROWED_MAX_BYTES 16384
#define OVERHEAD_MAX_BYTES 8192 /* of one request, beside its contents */

void sim_capacity_begin(struct world *w)
{
	if (w->options->profile->fills)
		w->capacity = mem_zalloc(sizeof(*w->capacity) +
					 w->options->clients * sizeof(w->capacity->apps[0]));
}

void sim_capacity_probe(struct world *w)
{
	struct sim_capacity *k = w->capacity;

	if (k == NULL)
		return;
	if (w->now_ns >= k->next_change_ns && !sim_winding_down(w)) {
		k->capacity_bytes = (uint64_t)rng_between(&w->client_rng, 12, 20) * STEP_BYTES;
		k->next_change_ns = w->now_ns + rng_between(&w->client_rng, 1, 8) * NS_PER_S;
		if (capacity_has_crash_loop(w))
			k->next_change_ns = TIME_NEVER;
	}
	for (uint32_t i = 0; i < w->host_count; i++) {
		if (sim_host_serves(&w->hosts[i]))
			master_set_capacity(engine_master(w->hosts[i].engine), k->capacity_bytes);
	}
}

static uint64_t reserve_used_percent(const struct cell_space *s)
{
	if (s->capacity_bytes == 0 || s->usage_bytes <= s->reserve_from_bytes)
		return 0;
	return (s->usage_bytes - s->reserve_from_bytes) * 100 / s->reserve_bytes;
}

/* Follows the multis of the writer, which change only persistent nodes. */
static void borrowing_check(struct world *w, const struct entry *e, const struct cell_space *now)
{
	struct sim_capacity *k = w->capacity;

	if (now->usage_bytes <= now->capacity_bytes)
		k->borrowed_bytes = 0;
	if (e->kind != ENTRY_MULTI || now->usage_bytes <= now->capacity_bytes)
		return;
	if (e->session.n != k->borrower || now->node_bytes < k->last.node_bytes)
		k->borrowed_bytes = 0;
	else
		k->borrowed_bytes += now->node_bytes - k->last.node_bytes;
	k->borrower = e->session.n;
	if (now->node_bytes > k->last.node_bytes && reserve_used_percent(now) > 50)
		sim_fail(w, "F5: the writer's files take more than half of the reserve");
	if (k->borrowed_bytes > BORROWED_MAX_BYTES)
		sim_fail(w, "F5: one session has added %llu bytes to a full cell",
			 (unsigned long long)k->borrowed_bytes);
}

static void growth_check(struct world *w, const struct cell_space *now)
{
	const struct sim_capacity *k = w->capacity;

	if (now->usage_bytes > now->reserve_from_bytes + now->reserve_bytes ||
	    now->usage_bytes > k->highest_bytes + k->highest_bytes / CELL_RESERVE_DIVISOR)
		sim_fail(w, "F2: a usage of %llu bytes is beyond the reserve",
			 (unsigned long long)now->usage_bytes);
	if (now->capacity_bytes < k->last.capacity_bytes &&
	    reserve_used_percent(now) + 1 < reserve_used_percent(&k->last))
		sim_fail(w, "F2: a lower capacity renews the reserve");
	if (now->node_bytes >= k->last.node_bytes + CAPACITY_LARGE_BYTES &&
	    now->usage_bytes > now->capacity_bytes)
		sim_fail(w, "F3: large contents are stored beyond the capacity");
}

void sim_capacity_applied(struct world *w, const struct cell *c, const struct entry *e,
			  const struct outcome *o)
{
	struct sim_capacity *k = w->capacity;
	struct cell_space now;

	if (k == NULL)
		return;
	now = cell_space(c);
	if (now.capacity_bytes > k->highest_bytes)
		k->highest_bytes = now.capacity_bytes;
	if (now.capacity_bytes != 0) {
		growth_check(w, &now);
		borrowing_check(w, e, &now);
	}
	if (o->result.error == ERROR_STORAGE_FULL && !o->repeated) {
		k->refusals++;
		if (o->effect_count > 0 || now.node_bytes != k->last.node_bytes ||
		    now.session_bytes != k->last.session_bytes)
			sim_fail(w, "F4: a refused entry changes the cell");
		if (now.usage_bytes + CAPACITY_LARGE_BYTES + OVERHEAD_MAX_BYTES <=
		    now.capacity_bytes)
			sim_fail(w, "F4: an entry is refused although it fits");
	}
	k->last = now;
}
