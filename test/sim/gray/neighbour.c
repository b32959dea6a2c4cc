/* The neighbour: now and then writes up to 16 MB at once. */
#include "gray/gray.h"

#define WRITE_MAX_BYTES 250000
/* The last burst must be over before the run ends. */
#define QUIET_BEFORE_END_NS (30 * NS_PER_S)

static void burst(struct world *w, struct sim_app *a)
{
	static const uint8_t zeros[WRITE_MAX_BYTES];
	struct gray_neighbour *n = &w->gray->neighbour;
	struct rng *rng = &w->gray->rng;
	/* Large bursts cost processor time, so they mostly meet thin links. */
	const bool is_large = rng_chance(rng, w->gray->hosts[0].byte_ns > 0 ? 300000 : 30000);
	const uint32_t count = (uint32_t)rng_between(rng, 2, is_large ? GRAY_BURST_MAX : 5);
	const size_t size_bytes = rng_chance(rng, is_large ? 600000 : 300000)
					  ? WRITE_MAX_BYTES
					  : (size_t)rng_between(rng, 2000, 60000);

	sim_trace(w, "gray: the neighbour writes %u times %zu bytes", count - 1, size_bytes);
	gray_burst_begins(w, (count - 1) * size_bytes);
	n->unanswered = count;
	n->busy_ns = w->now_ns;
	/* The last write empties the file, so that the state stays small. */
	for (uint32_t i = 0; i < count; i++) {
		n->requests[i] = (struct request){
			.kind = MESSAGE_SET_CONTENTS,
			.handle = {n->handle.token, n->handle.size},
			.set_contents.contents = {zeros, i + 1 < count ? size_bytes : 0},
		};
		gray_call(w, a, &n->requests[i], 1);
	}
}

void gray_neighbour_act(struct world *w, struct sim_app *a)
{
	struct gray_neighbour *n = &w->gray->neighbour;

	if (n->handle.size == 0) {
		n->requests[0] = gray_open_request("/ls/sim/v-large", 1);
		n->unanswered = 1;
		gray_call(w, a, &n->requests[0], 1);
	} else if (w->now_ns < w->options->until_ns - sim_stretched(w, QUIET_BEFORE_END_NS)) {
		burst(w, a);
	}
}

void gray_neighbour_done(struct world *w, struct sim_app *a, const struct reply *r)
{
	struct gray_neighbour *n = &w->gray->neighbour;

	n->revision = r->revision;
	if (--n->unanswered == 0)
		gray_act_after(w, a,
			       sim_stretched(w, rng_between(&w->gray->rng, 3, 40) * NS_PER_S));
}
