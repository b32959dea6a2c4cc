#include "sim.h"

#include "engine/distance.h"

#define DISTANT_PPM 300000 /* share of the seeds */
/* Each such distance adds the time of a cell in one place. */
#define STRETCH_EVERY_MS 100
/* A longer run cannot be stretched: the clocks of hosts end after an hour. */
#define STRETCHED_RUN_MAX_NS (750 * NS_PER_S)

#define WINDOW_FIRST_BYTES (14 << 10)
#define WINDOW_MAX_BYTES (1 << 20)
#define WINDOW_KEPT_NS (200 * NS_PER_MS)

static void place_at_random(struct sim_distance *d, struct rng *rng)
{
	/* Short distances are more common, and the limit itself is tried often. */
	int64_t most_ns = rng_chance(rng, 400000) ? SIM_DISTANCE_MAX_NS / 3 : SIM_DISTANCE_MAX_NS;

	d->longest_ns = rng_chance(rng, 200000) ? most_ns : rng_between(rng, NS_PER_MS, most_ns);
	d->sites = rng_chance(rng, 700000) ? (uint32_t)rng_between(rng, 2, 3) : MEMBERS_MAX;
	for (uint32_t i = 0; i < d->sites; i++)
		d->to_centre_ns[i] = rng_chance(rng, 600000)
					     ? d->longest_ns / 2
					     : rng_between(rng, 0, d->longest_ns / 2);
}

void sim_distance_draw(struct world *w, uint64_t seed)
{
	const struct sim_options *o = w->options;
	struct sim_distance *d = &w->distance;
	int64_t round_trip_ns;
	struct rng rng;

	rng_init(&rng, seed);
	*d = (struct sim_distance){.sites = 1, .lease_ns = SIM_LEASE_NS};
	if (o->distance_is_given) {
		d->sites = MEMBERS_MAX;
		d->longest_ns = o->distance_ns;
		for (uint32_t i = 0; i < d->sites; i++)
			d->to_centre_ns[i] = o->distance_ns / 2;
	} else if (w->scenario == NULL && o->profile->visitors == 0 &&
		   o->until_ns <= STRETCHED_RUN_MAX_NS && rng_chance(&rng, DISTANT_PPM)) {
		place_at_random(d, &rng);
	}
	round_trip_ns = 2 * (d->longest_ns + o->profile->delay_max_ns);
	if (o->lease_ns != 0)
		d->lease_ns = o->lease_ns;
	else if (round_trip_ns > distance_limit_ns(SIM_LEASE_NS, SIM_HEARTBEAT_NS))
		d->lease_ns = distance_lease_ns(round_trip_ns, SIM_HEARTBEAT_NS);
}

int64_t sim_distance_ns(const struct world *w, uint32_t a, uint32_t b)
{
	const struct sim_distance *d = &w->distance;

	a %= d->sites;
	b %= d->sites;
	return a == b ? 0 : d->to_centre_ns[a] + d->to_centre_ns[b];
}

int64_t sim_line_takes_ns(struct world *w, uint32_t from, uint32_t to, bool is_long,
			  size_t size_bytes)
{
	struct sim_line *l = &w->distance.lines[from][to][is_long];
	const int64_t round_trip_ns = 2 * sim_distance_ns(w, from, to);

	if (l->window_bytes == 0 || w->now_ns - l->free_ns > round_trip_ns + WINDOW_KEPT_NS)
		l->window_bytes = WINDOW_FIRST_BYTES;
	if (l->free_ns < w->now_ns)
		l->free_ns = w->now_ns;
	for (int64_t left = (int64_t)size_bytes; left > 0; left -= WINDOW_FIRST_BYTES) {
		int64_t part = left < WINDOW_FIRST_BYTES ? left : WINDOW_FIRST_BYTES;

		l->free_ns += part * round_trip_ns / l->window_bytes;
		if (part == WINDOW_FIRST_BYTES && l->window_bytes < WINDOW_MAX_BYTES)
			l->window_bytes += part;
	}
	return l->free_ns - w->now_ns;
}

int64_t sim_stretched(const struct world *w, int64_t span_ns)
{
	return span_ns + span_ns / STRETCH_EVERY_MS * (w->distance.longest_ns / NS_PER_MS);
}
