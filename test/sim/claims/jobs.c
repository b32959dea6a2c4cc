/* Makes the calls of jobs, and handles their answers. */
#include "claims/claims.h"

#include <stdio.h>
#include <string.h>

#include "apps/cacher.h"
#include "apps/locker.h"
#include "apps/watcher.h"

/* Ordinary apps lock, watch and delete this file. The other paths are ephemeral locks. */
#define PERSISTENT_PATH "/l0"
/* Claims on this path may live longer than any session lease. */
#define LONG_PATH "/vy-long"

static bool one_in(struct world *w, uint32_t count)
{
	return rng_below(&w->claims->rng, count) == 0;
}

static int64_t draw_ns(struct world *w, int64_t least_ms, int64_t most_ms)
{
	return rng_between(&w->claims->rng, least_ms, most_ms) * NS_PER_MS;
}

static bool is_at(const struct claim_job *j, const char *path)
{
	return strcmp(j->name.path + strlen(LOCKER_CELL), path) == 0;
}

static const char *path_draw(struct world *w)
{
	const char *key = sim_keys[rng_below(&w->claims->rng, LOCKER_KEYS)];

	if (one_in(w, 16))
		return LONG_PATH;
	if (one_in(w, 8) || (key[1] == 'k' && !sim_cached_exists(w, CACHED_TOP)))
		return PERSISTENT_PATH;
	return key;
}

static void run_begin(struct world *w, struct claim_job *j)
{
	const struct claim_job *other = &w->claims->jobs[rng_below(&w->claims->rng, CLAIM_JOBS)];

	j->step = MESSAGE_CLAIM;
	j->token = 0;
	if (other->name.run > j->name.run && one_in(w, 3)) {
		j->name.run = other->name.run;
		memcpy(j->name.path, other->name.path, sizeof(j->name.path));
	} else {
		j->name.run = ++w->claims->last_run;
		snprintf(j->name.path, sizeof(j->name.path), LOCKER_CELL "%s", path_draw(w));
	}
	snprintf(j->name.id, sizeof(j->name.id), "%u", j->name.run);
	j->is_shared = one_in(w, 4);
}

/* After the faults, a job releases its remaining claims, so that all waiters are served. */
static bool cleanup_begin(struct world *w, struct claim_job *j)
{
	for (const struct claim_record *r = w->claims->live; r != NULL; r = r->next) {
		if (r->name.job == j->name.job) {
			j->name = r->name;
			j->step = MESSAGE_UNCLAIM;
			return true;
		}
	}
	return false;
}

static struct request request_draw(struct world *w, const struct claim_job *j,
				   enum message_kind kind)
{
	const int64_t longest_ms = is_at(j, LONG_PATH) ? 90000 : one_in(w, 16) ? 15000 : 3000;
	struct request r = {.kind = kind};

	r.claim = (struct wire_claim){.path = bytes_of_text(j->name.path),
				      .id = bytes_of_text(j->name.id),
				      .realm = claim_realm(j->name.job),
				      .life_ns = draw_ns(w, CLAIM_LIFE_MIN_MS, longest_ms),
				      .fencing_token = j->token};
	if (kind != MESSAGE_CLAIM)
		return r;
	r.claim.mode = j->is_shared ? WIRE_LOCK_SHARED : WIRE_LOCK_EXCLUSIVE;
	r.claim.ephemeral = !is_at(j, PERSISTENT_PATH);
	r.claim.try_only = one_in(w, 4);
	if (!r.claim.try_only && !one_in(w, 8))
		r.claim.wait_ns = draw_ns(w, 1, one_in(w, 2) ? 1000 : 20000);
	return r;
}

/* The app abandons its connection after a while, and what it has sent there arrives later. */
static void stall(struct world *w, const struct sim_app *a)
{
	const int64_t until_ns = w->now_ns + draw_ns(w, 500, 5000);

	sim_pipes_app_late(w, a->index, until_ns);
	w->claims->stalled_until_ns = time_later(w->claims->stalled_until_ns, until_ns);
}

static void call(struct world *w, struct claim_job *j, struct sim_app *a)
{
	const int64_t now_ns = sim_app_now(w, a);
	const struct request r = request_draw(w, j, j->step);
	struct session_request asked = {.request = &r, .context = j};

	j->id_is_private = asked.claim_id_is_private = j->step == MESSAGE_CLAIM && one_in(w, 4);
	asked.deadline_ns = now_ns + r.claim.wait_ns +
			    sim_stretched(w, draw_ns(w, 1, one_in(w, 8) ? 30 : 6000));
	if (j->step == MESSAGE_UNCLAIM)
		claim_waive(w, j);
	if (j->step == MESSAGE_CLAIM)
		claim_wanted(w, j);
	if (claim_is_proxied(&j->name) && one_in(w, 3))
		claim_send_later(w, j->name.job, r);
	if (!w->calm && one_in(w, 24))
		stall(w, a);
	sim_trace(w, "job %u at a%u: %s %s, id %s", j->name.job, a->index,
		  message_kind_name(r.kind), j->name.path, j->name.id);
	j->app = a;
	j->app_life = a->life;
	j->sent_ns = w->now_ns;
	j->life_ns = r.claim.life_ns;
	j->wait_ns = r.claim.wait_ns;
	j->place = 0;
	j->call = sim_app_call(w, a, &asked);
	sim_app_carry_out(w, a);
}

static void disturb(struct world *w, struct claim_job *j)
{
	struct sim_app *a = j->app;

	if (!a->alive || a->life != j->app_life) {
		j->app = NULL;
		j->done_ns = w->now_ns;
		j->step = j->id_is_private ? 0 : j->step;
	} else if (!a->paused && (w->calm ? j->step != MESSAGE_UNCLAIM : one_in(w, 400))) {
		session_cancel(a->session, sim_app_now(w, a), j->call);
		sim_app_carry_out(w, a);
	} else if (!w->calm && is_at(j, sim_keys[LOCKER_REVOKED_KEY]) && one_in(w, 100)) {
		sim_operator_revoke(w, j->name.path);
	} else if (!w->calm && claim_is_supervised(&j->name) && one_in(w, 50)) {
		claim_send_now(w, j->name.job, request_draw(w, j, MESSAGE_UNCLAIM));
	}
}

void claim_job_act(struct world *w, struct claim_job *j)
{
	struct sim_app *a = &w->apps->apps[rng_below(&w->claims->rng, w->options->clients)];

	if (j->app != NULL) {
		disturb(w, j);
		return;
	}
	if (a->index % CLAIM_PRINCIPALS != j->name.job % CLAIM_PRINCIPALS || !a->alive ||
	    a->paused || a->closing)
		return;
	if (w->calm ? !cleanup_begin(w, j) : w->now_ns < j->next_ns)
		return;
	if (j->step == 0)
		run_begin(w, j);
	call(w, j, a);
}

static void granted(struct world *w, struct claim_job *j, const struct sim_app *a,
		    const struct reply *r)
{
	int64_t until_ns = j->sent_ns + j->life_ns;

	if (r->claim.left_ns > 0)
		until_ns = time_later(until_ns,
				      sim_clock_true(&a->clock,
						     sim_app_now(w, a) + r->claim.left_ns));
	claim_promise(w, j, &r->claim.grant, until_ns);
	w->apps->granted += j->step == MESSAGE_CLAIM;
	j->token = r->claim.grant.fencing_token;
	j->step = one_in(w, 4) ? 0 : one_in(w, 2) ? MESSAGE_EXTEND : MESSAGE_UNCLAIM;
	/* Some steps race with the expiry, or come long after it. */
	if (j->step != 0 && !is_at(j, LONG_PATH) && one_in(w, 2))
		j->next_ns = until_ns + draw_ns(w, -150, one_in(w, 3) ? 4000 : 50);
}

static void released(struct world *w, struct claim_job *j)
{
	claim_released(w, j);
	j->step = !claim_is_proxied(&j->name) && one_in(w, 2) ? MESSAGE_CLAIM : 0;
	j->token = 0;
}

static bool is_expected(const struct claim_job *j, enum error e)
{
	if (e == ERROR_LOCK_LOST)
		return j->step == MESSAGE_EXTEND;
	if (e == ERROR_BUSY || e == ERROR_DEADLINE_EXCEEDED)
		return j->step == MESSAGE_CLAIM;
	return e == ERROR_OK || e == ERROR_CANCELLED || e == ERROR_UNAVAILABLE ||
	       e == ERROR_OUTCOME_UNKNOWN || e == ERROR_SESSION_EXPIRED ||
	       e == ERROR_RESOURCE_EXHAUSTED;
}

bool sim_claims_done(struct world *w, struct sim_app *a, void *context, const struct reply *r)
{
	struct claim_job *j = NULL;

	for (uint32_t i = 0; w->claims != NULL && i < CLAIM_JOBS; i++)
		j = context == &w->claims->jobs[i] ? context : j;
	if (j == NULL)
		return false;
	sim_hash(w, j->name.job, j->name.run, (uint64_t)r->error);
	sim_trace(w, "job %u: %s", j->name.job, error_name(r->error));
	if (j->app != a)
		sim_fail(w, "job %u: a call is completed twice", j->name.job);
	if (!is_expected(j, r->error))
		sim_fail(w, "job %u: %s of %s ends with %s", j->name.job,
			 message_kind_name(j->step), j->name.path, error_name(r->error));
	j->app = NULL;
	j->done_ns = w->now_ns;
	j->next_ns = w->now_ns + draw_ns(w, 0, 1000);
	if (j->step == MESSAGE_UNCLAIM && r->error == ERROR_OK)
		released(w, j);
	else if (j->step == MESSAGE_UNCLAIM)
		return true;
	else if (r->error == ERROR_OK && (r->claim.grant.present || j->step == MESSAGE_EXTEND))
		granted(w, j, a, r);
	else if (j->id_is_private)
		j->step = 0;
	else if (one_in(w, 3))
		j->step = one_in(w, 4) ? 0 : MESSAGE_UNCLAIM;
	/* With long pauses between runs, only the master's periodic entries log the claim clock. */
	if (j->step == 0 && w->seed % 4 != 1)
		j->next_ns += draw_ns(w, 0, 40000);
	return true;
}
