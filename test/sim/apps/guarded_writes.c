#include "apps/guarded_writes.h"

#include <string.h>

#define GUARDED_PPM 500000 /* share of an app's actions */

void sim_guard_remember(struct world *w, const struct sim_app *a, uint32_t lock,
			const struct wire_grant *g)
{
	struct known_grant *latest = w->apps->latest_grants[lock];

	if (!w->options->profile->guarded_writes)
		return;
	memmove(latest + 1, latest, (APP_GRANTS_KNOWN - 1) * sizeof(*latest));
	*latest = (struct known_grant){.grant = {{g->revision}, g->index},
				       .token = g->fencing_token,
				       .session = session_identity(a->session),
				       .sequencer_size = g->sequencer.size};
	memcpy(latest->sequencer, g->sequencer.data, g->sequencer.size);
}

static struct app_op *with_sequencer(struct app_op *op, const struct known_grant *g)
{
	if (op == NULL)
		return NULL;
	op->guard = g->grant;
	memcpy(op->sequencer, g->sequencer, g->sequencer_size);
	op->request.guard_sequencer = (struct bytes){op->sequencer, g->sequencer_size};
	return op;
}

struct app_op *sim_guarded_choose(struct world *w, struct sim_app *a)
{
	struct rng *rng = &w->client_rng;
	const struct known_grant *g;
	const struct app_handle *h;
	uint32_t counter, lock, age;

	if (!w->options->profile->guarded_writes || !rng_chance(rng, GUARDED_PPM))
		return NULL;
	counter = APP_LOCKS + (uint32_t)rng_below(rng, APP_COUNTERS);
	lock = (uint32_t)rng_below(rng, APP_LOCKS);
	age = rng_chance(rng, 600000) ? 0 : (uint32_t)rng_below(rng, APP_GRANTS_KNOWN);
	g = &w->apps->latest_grants[lock][age];
	h = &a->handles[counter];
	if (g->token == 0 || h->state != APP_OPEN || h->busy || h->dead)
		return NULL;
	switch (rng_below(rng, h->counter_read ? 5 : 2)) {
	case 0:
		return sim_app_count_if(a, counter, lock, MULTI_GUARD_TOKEN, g->token);
	case 2:
		return sim_app_count_if(a, counter, lock, MULTI_GUARD_HOLDER, g->session.n);
	default:
		return with_sequencer(sim_app_count(a, counter), g);
	}
}

void sim_guarded_check(struct world *w, const struct sim_app *a, const struct app_op *op,
		       const struct reply *r)
{
	struct sim_grant canon;

	if (op->guard.revision.n == 0 || !sim_checker_grant(w->checker, &op->guard, &canon))
		return;
	if (r->error == ERROR_OK && canon.ended != 0 && canon.ended <= r->revision)
		sim_fail(w, "a%u: a guarded %s succeeds at revision %llu, its grant ended at %llu",
			 a->index, op->verb == VERB_GET ? "read" : "write",
			 (unsigned long long)r->revision, (unsigned long long)canon.ended);
	if (r->error == ERROR_SEQUENCER_INVALID && canon.ended == 0)
		sim_fail(w, "a%u: a guarded call is refused, and its grant is held", a->index);
}
