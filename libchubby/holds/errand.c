/* Runs the blocking steps of recipes in a client's session, under the rules of its holds. */
#include "holds/errand.h"

#include <utlist.h>

#include "api/api.h"
#include "base/check.h"
#include "base/clock.h"
#include "base/units.h"

void errand_begin(struct errand *e, struct errand **list, const char *kind, const char *path)
{
	*e = (struct errand){.list = list};
	recipe_init(&e->recipe, NULL, kind, path);
	DL_APPEND(*list, e);
}

void errand_end(struct errand *e)
{
	DL_DELETE(*e->list, e);
	recipe_release(&e->recipe);
}

void errands_cancel(struct errand *list, bool all)
{
	for (struct errand *e = list; e != NULL; e = e->next) {
		if (all || atomic_load(&e->is_cancelled))
			recipe_cancel(&e->recipe);
	}
}

int64_t errand_deadline(int64_t wait_ms)
{
	if (wait_ms == CHUBBY_WAIT_FOREVER || wait_ms > DURATION_MAX_MS)
		return TIME_NEVER;
	return clock_now_ns() + time_later(time_later(wait_ms, 0) * NS_PER_MS, CLIENT_TRY_NS);
}

void errand_attempt_begin(struct errand *e, struct hold_connection *k, int64_t until_ns,
			  struct attempt *ret_attempt)
{
	e->recipe.cell = k->cell;
	attempt_begin(ret_attempt, &e->recipe, -1);
	ret_attempt->until_ns = until_ns;
	ret_attempt->has_firm_end = true;
}

enum chubby_code errand_pause(struct errand *e, struct chubby_client *c, int64_t pause_ns)
{
	enum chubby_code code;

	pthread_mutex_unlock(&c->mutex);
	code = recipe_sleep(&e->recipe, NULL, 0, clock_now_ns() + pause_ns);
	pthread_mutex_lock(&c->mutex);
	return code == CHUBBY_CANCELLED ? code : CHUBBY_OK;
}

static enum chubby_code errand_try(struct errand *e, struct chubby_client *c, int64_t until_ns,
				   errand_step *step, void *context, struct chubby_error *ret_error)
{
	struct hold_connection *k;
	enum chubby_code code = hold_connection_get(c, &k, ret_error);
	struct attempt a;

	if (code != CHUBBY_OK)
		return code;
	errand_attempt_begin(e, k, until_ns, &a);
	pthread_mutex_unlock(&c->mutex);
	code = attempt_end(&a, step(context, &a), ret_error);
	pthread_mutex_lock(&c->mutex);
	if (code == CHUBBY_UNAVAILABLE && chubby_session_is_refused(k->cell, ret_error))
		code = ret_error->code;
	else if (code == CHUBBY_UNAVAILABLE && clock_now_ns() >= until_ns)
		error_report(ret_error, code, "%s %.100s: %s", e->recipe.kind, e->recipe.path,
			     hold_client_cause(c, "no master answered in time"));
	hold_connection_put(k);
	return code;
}

enum chubby_code errand_run(struct errand *e, struct chubby_client *c, int64_t until_ns,
			    errand_step *step, void *context, struct chubby_error *ret_error)
{
	int64_t backoff_ns = 0;

	while (!atomic_load(&c->is_cancelled) && !atomic_load(&e->is_cancelled)) {
		const enum chubby_code code = errand_try(e, c, until_ns, step, context, ret_error);

		if (code == CHUBBY_OK)
			return code;
		if (code != CHUBBY_CANCELLED && !hold_client_retries(c, code, until_ns))
			return code;
		if (clock_now_ns() + backoff_ns >= until_ns)
			return ret_error->code = CHUBBY_UNAVAILABLE;
		hold_client_warn(c, ret_error, until_ns);
		if (errand_pause(e, c, backoff_ns) == CHUBBY_CANCELLED)
			break;
		backoff_ns = hold_backoff_next(backoff_ns);
	}
	return error_report(ret_error, CHUBBY_CANCELLED, "%s %.100s: the wait was cancelled",
			    e->recipe.kind, e->recipe.path);
}
