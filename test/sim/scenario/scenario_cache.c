/* Commands of a scenario about the cache of an application, and their part of the story. */
#include "apps/cacher.h"
#include "scenario/scenario.h"

static bool words_target(struct words *t, uint32_t *ret_target)
{
	for (uint32_t i = 0; i < CACHED_TARGETS; i++) {
		if (words_next_is(t, sim_cached[i].path)) {
			*ret_target = i;
			return true;
		}
	}
	return false;
}

/* Returns a thread for the call; NULL: the script asks for the impossible. */
static struct cacher_thread *thread_for(struct sim_scenario *s, struct sim_app *a, uint32_t target,
					bool by_handle)
{
	struct cacher_thread *t = sim_cacher_thread(s->world, a, target);

	if (t == NULL)
		sim_scenario_fail(s, "a%u has too many calls under way", a->index);
	else if (by_handle && a->cacher->handles[target].state != APP_OPEN)
		sim_scenario_fail(s, "a%u needs a handle of that node first", a->index);
	return s->world->failed ? NULL : t;
}

/* Handles "a1 get /k/a slow 1s", and "a1 list /k", which gets one name in each answer. */
static bool get(struct sim_scenario *s, struct sim_app *a, struct words *t,
		enum cached_aspect aspect)
{
	struct cacher_read read = {.aspect = aspect,
				   .by_handle = aspect == ASPECT_NAMES,
				   .page = 1};
	struct cacher_thread *thread;

	if (!words_target(t, &read.target) ||
	    (words_next_is(t, "slow") && !words_time(t, &read.slow_ns)))
		return false;
	thread = thread_for(s, a, read.target, read.by_handle);
	if (thread != NULL)
		sim_copies_read(s->world, a, thread, &read);
	return true;
}

/* Handles "a1 multi create /k write /k/a delete /k/b". */
static bool multi(struct sim_scenario *s, struct sim_app *a, struct words *t)
{
	struct cacher_thread *thread = thread_for(s, a, CACHED_TOP, false);
	uint32_t target;

	if (thread == NULL)
		return true;
	(void)sim_cacher_request(a, thread, MESSAGE_MULTI);
	while (t->at < t->count) {
		uint32_t kind = words_next_is(t, "create")   ? MULTI_CREATE
				: words_next_is(t, "write")  ? MULTI_WRITE
				: words_next_is(t, "delete") ? MULTI_DELETE
							     : 0;

		if (kind == 0 || !words_target(t, &target))
			return false;
		sim_cacher_op(thread, kind, target);
	}
	sim_cacher_send(s->world, a, thread);
	return true;
}

static bool handle_call(struct sim_scenario *s, struct sim_app *a, struct words *t,
			enum message_kind kind)
{
	struct cacher_thread *thread;
	uint32_t target;

	if (!words_target(t, &target))
		return false;
	thread = thread_for(s, a, target, kind != MESSAGE_OPEN);
	if (thread != NULL && kind == MESSAGE_OPEN)
		sim_cacher_open(s->world, a, thread, true);
	else if (thread != NULL)
		sim_cacher_change(s->world, a, thread, kind);
	return true;
}

bool sim_scenario_cache_command(struct sim_scenario *s, struct sim_app *a, struct words *t)
{
	if (words_next_is(t, "get"))
		return get(s, a, t, ASPECT_CONTENTS);
	if (words_next_is(t, "list"))
		return get(s, a, t, ASPECT_NAMES);
	if (words_next_is(t, "multi"))
		return multi(s, a, t);
	if (words_next_is(t, "handle"))
		return handle_call(s, a, t, MESSAGE_OPEN);
	if (words_next_is(t, "set"))
		return handle_call(s, a, t, MESSAGE_SET_CONTENTS);
	if (words_next_is(t, "uncache")) {
		sim_cacher_end(s->world, a);
		return true;
	}
	if (!words_next_is(t, "poll") || !words_target(t, &a->cacher->favourite))
		return false;
	sim_cacher_later(s->world, a, CACHER_ACT_STEADY, 0);
	return true;
}

bool sim_scenario_has_copy(const struct world *w, const struct sim_app *a, struct words *t,
			   bool *ret_true)
{
	uint32_t target;

	if (!words_target(t, &target))
		return false;
	*ret_true = a->alive && sim_app_now(w, a) < a->cacher->until_ns &&
		    (a->cacher->copies[target][ASPECT_CONTENTS].present ||
		     a->cacher->copies[target][ASPECT_NAMES].present);
	return true;
}

void sim_scenario_cached(struct world *w, const struct sim_app *a, const struct cacher_thread *t,
			 const struct reply *r)
{
	if (w->scenario == NULL || t->is_untold)
		return;
	sim_scenario_say(w->scenario, "a%u: %s %s: %s%s", a->index,
			 message_kind_name(t->request.kind), sim_cached[t->read.target].path,
			 r == NULL ? "from its cache" : error_name(r->error),
			 r != NULL && r->cachable ? ", cachable" : "");
}
