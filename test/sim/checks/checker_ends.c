/*
 * Checks the end of a hold. Only its own session releases it. A release does not start a
 * lock-delay, and an expiry or a revocation starts the one that the holder had.
 * apps/reaper.c checks reported deaths.
 */
#include "checks/checker_model.h"

static int64_t delay_of_holder(const struct model_lock *l, struct grant grant)
{
	for (uint32_t i = 0; i < l->held; i++) {
		if (l->holders[i].grant.revision.n == grant.revision.n &&
		    l->holders[i].grant.index == grant.index)
			return l->holders[i].delay_ns;
	}
	return 0;
}

static bool begins_delay(const struct outcome *o, uint64_t instance, int64_t least_ns)
{
	for (uint32_t i = 0; i < o->effect_count; i++) {
		const struct effect *f = &o->effects[i];

		if (f->kind == EFFECT_LOCK_DELAY_BEGAN && f->instance == instance &&
		    f->delay_ns >= least_ns)
			return true;
	}
	return false;
}

static void end_check(struct world *w, const struct model_lock *l, const struct entry *e,
		      const struct outcome *o, const struct effect *f, enum hold_end end)
{
	const int64_t delay_ns = delay_of_holder(l, f->grant);
	const unsigned long long instance = l->instance;

	if (e->kind == ENTRY_RELEASE && f->session.n != e->session.n)
		sim_fail(w, "lock %llu is released by a session that does not hold it", instance);
	/* One batch may end the holds of several sessions, for different reasons. */
	if ((end == HOLD_RELEASED || end == HOLD_SESSION_CLOSED) && e->kind != ENTRY_CONTINUE &&
	    begins_delay(o, instance, 0))
		sim_fail(w, "lock %llu is released, and a lock-delay begins", instance);
	if ((end == HOLD_REVOKED || end == HOLD_SESSION_ENDED || end == HOLD_SESSION_EXPIRED) &&
	    delay_ns > 0 && !begins_delay(o, instance, delay_ns))
		sim_fail(w, "lock %llu is lost, and its lock-delay does not begin", instance);
}

void model_ends_check(struct world *w, struct model *m, const struct cell *c, const struct entry *e,
		      const struct outcome *o)
{
	for (uint32_t i = 0; i < o->effect_count; i++) {
		const struct effect *f = &o->effects[i];
		const struct model_lock *l = model_lock_find(m, f->instance);

		if (f->kind == EFFECT_HOLD_ENDED && l != NULL)
			end_check(w, l, e, o, f, model_hold_end(c, e, o, f));
	}
}
