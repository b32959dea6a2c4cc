#include "apps/pruner.h"

#include "wire/codec.h"

static void ask_master(struct world *w, uint64_t question, const struct request *r)
{
	const struct host *master = sim_serving(w);
	struct buffer bytes;

	if (master == NULL)
		return;
	buffer_init(&bytes, WIRE_MESSAGE_MAX_BYTES);
	CHECK(wire_encode_request(r, &bytes) == ERROR_OK);
	/* No app has the life 0, so nobody gets the answer. */
	sim_ask(w, 0, 0, question, master->index, &bytes);
	buffer_release(&bytes);
}

void sim_prune(struct world *w)
{
	const struct request r = {.kind = MESSAGE_PRUNE, .prune.path = bytes_of_text("/ls/sim")};

	ask_master(w, QUESTION_OF_PRUNER, &r);
}

void sim_shorten_history(struct world *w)
{
	const struct request r = {.kind = MESSAGE_SET_HISTORY_LIMITS,
				  .set_history_limits = {.has_holds = true, .limits.holds = 4}};

	ask_master(w, QUESTION_OF_HISTORY_LIMITS, &r);
}

static bool has_open(const struct sim_app *a, uint64_t instance)
{
	for (uint32_t i = 0; i < APP_NODES; i++) {
		if (a->handles[i].state == APP_OPEN && a->handles[i].instance == instance)
			return true;
	}
	return false;
}

void sim_prune_check(struct world *w, const struct outcome *o)
{
	for (uint32_t i = 0; i < o->effect_count; i++) {
		const struct effect *f = &o->effects[i];

		if (f->kind == EFFECT_HOLD_ENDED || f->kind == EFFECT_WAIT_ENDED)
			sim_fail(w, "a lock in use is pruned");
		for (uint32_t k = 0; f->kind == EFFECT_NODE_DELETED && k < w->apps->count; k++) {
			struct sim_app *a = &w->apps->apps[k];

			if (a->session != NULL && has_open(a, f->instance) && sim_app_leased(w, a))
				sim_fail(w, "a%u has a handle on %.*s, which is pruned", a->index,
					 (int)f->path.size, (const char *)f->path.data);
		}
	}
}
