#include "world/rollback.h"

#include <string.h>

#define FIRST_UNIX_MS INT64_C(1700000000000)
#define BEHIND_MS INT64_C(30000)
#define AHEAD_MS INT64_C(86400000)
#define HALF_PPM 500000
/* A survivor that can reach a master learns of its loss within this time. */
#define LEARNS_WITHIN_NS (5 * NS_PER_S)

struct witness {
	struct session_id session; /* the last one of this app that has seen a lost change */
	int64_t cache_until_ns;
	uint64_t questions
		[SESSION_SERVERS_MAX]; /* the last one to each server in the lost history */
	bool is_survivor, has_learned;
};

struct sim_rollback {
	struct world *lost; /* owned; calls of the survivors point into it */
	struct rng rng;
	/* Revisions and epochs above these are certainly lost. */
	uint64_t kept_revision, kept_epoch;
	struct witness apps[SIM_CLIENTS_MAX];
};

static int64_t after(const struct world *w, int64_t least_ms, int64_t most_ms)
{
	return w->now_ns +
	       sim_stretched(w, rng_between(&w->rollback->rng, least_ms, most_ms) * NS_PER_MS);
}

static void run_until(struct world *w, int64_t until_ns)
{
	while (!w->failed && sim_world_step(w, until_ns))
		;
	if (!w->failed)
		w->now_ns = until_ns;
}

static void hosts_stop(struct world *w)
{
	for (uint32_t i = 0; i < w->host_count; i++) {
		if (w->hosts[i].state != HOST_DOWN)
			sim_host_crash(&w->hosts[i]);
		w->hosts[i].process++; /* cancels a start that is scheduled */
	}
}

static void hosts_start(struct world *w)
{
	for (uint32_t i = 0; i < w->host_count; i++) {
		if (w->hosts[i].state == HOST_DOWN)
			sim_host_start(&w->hosts[i]);
	}
}

/* ---- clocks --------------------------------------------------------------------------------- */

void sim_rollback_set_clock(struct host *h)
{
	const struct world *w = h->world;

	h->wall_offset_ms = FIRST_UNIX_MS + w->wall_error_ms +
			    (w->now_ns - sim_host_now(h)) / NS_PER_MS;
}

static void clocks_set(struct world *w, int64_t error_ms)
{
	sim_trace(w, "all wall clocks are wrong by %lld ms", (long long)error_ms);
	w->wall_error_ms = error_ms;
	for (uint32_t i = 0; i < w->host_count; i++)
		sim_rollback_set_clock(&w->hosts[i]);
}

/* Returns the master if it has had all replicas as followers for a second; otherwise NULL. */
static struct host *settled_master(struct world *w)
{
	const int64_t since_ns = w->now_ns - sim_stretched(w, NS_PER_S);

	for (uint32_t i = 0; i < w->host_count; i++) {
		if (w->hosts[i].state != HOST_UP || w->hosts[i].started_ns > since_ns)
			return NULL;
	}
	return w->elected_ns < since_ns ? sim_serving(w) : NULL;
}

static uint32_t starts_since(const struct world *w, int64_t since_ns)
{
	uint32_t count = 0;

	for (uint32_t i = 0; i < w->host_count; i++)
		count += w->hosts[i].started_ns >= since_ns;
	return count;
}

static void clocks_jump(struct world *w)
{
	int64_t restarted_ns = TIME_NEVER;

	for (; !w->failed && sim_apps_may_fail(w); run_until(w, after(w, 50, 200))) {
		struct host *master = settled_master(w);
		const int64_t latest_ms = FIRST_UNIX_MS + w->now_ns / NS_PER_MS + 1000;

		hosts_start(w);
		if (master == NULL)
			continue;
		if (master->revision.n > cell_revision_at(master->cell, latest_ms).n) {
			/* Replicas that restart together may elect before any gossip arrives. */
			if (starts_since(w, restarted_ns) < 2)
				sim_fail(w, "clock: an election has followed clocks that jumped");
			break;
		}
		restarted_ns = w->now_ns;
		clocks_set(w, AHEAD_MS);
		sim_host_restart(master);
	}
	clocks_set(w, 0);
}

/* ---- what the sessions do ------------------------------------------------------------------- */

static void check_expiry(struct world *w, const struct sim_app *a)
{
	const struct host *master = sim_serving(w);
	const struct session *s = master != NULL
					  ? cell_session(master->cell, session_identity(a->session))
					  : NULL;

	if (s != NULL && !s->ended)
		sim_fail(w, "rollback: a%u has seen no lost change, but loses its session",
			 a->index);
}

static bool survivor_intercepts(struct world *w, const struct sim_app *a, struct witness *v,
				const struct session_action *action)
{
	if (action->kind == SESSION_NEWS && action->state != SESSION_SAFE &&
	    action->state != SESSION_JEOPARDY)
		v->has_learned = true;
	if (v->has_learned)
		return true;
	/* Only the KeepAlive that attaches names the cell's id. */
	if (action->kind == SESSION_SEND && action->request.cell_id.size == 0)
		sim_fail(w, "rollback: a%u has seen a lost change, but its session continues",
			 a->index);
	return action->kind != SESSION_ASK && action->kind != SESSION_CONNECT &&
	       action->kind != SESSION_DISCONNECT && action->kind != SESSION_SEND &&
	       action->kind != SESSION_RACE;
}

bool sim_rollback_intercepts(struct world *w, struct sim_app *a,
			     const struct session_action *action)
{
	struct sim_rollback *r = w->rollback;
	struct witness *v = &r->apps[a->index];

	if (action->kind == SESSION_CACHE_LEASE && (w == r->lost || v->is_survivor))
		v->cache_until_ns = action->until_ns;
	if (action->kind == SESSION_ASK && w == r->lost)
		v->questions[action->server] = action->question;
	if (v->is_survivor)
		return survivor_intercepts(w, a, v, action);
	if (action->kind == SESSION_NEWS && action->reason == ERROR_SESSION_EXPIRED)
		check_expiry(w, a);
	if (w == r->lost &&
	    ((action->kind == SESSION_DONE && action->reply.revision > r->kept_revision) ||
	     (action->kind == SESSION_SEND && action->request.epoch.n > r->kept_epoch)))
		v->session = session_identity(a->session);
	return false;
}

/* ---- the rollback --------------------------------------------------------------------------- */

/* Runs the second world from the snapshot on. Any slot that is on a disk now may be kept. */
static void lost_history_run(struct sim_rollback *r)
{
	struct world *w = r->lost;
	const int64_t until_ns = after(w, 500, 5000);
	uint64_t kept_slot = 0;

	for (uint32_t i = 0; i < w->host_count; i++) {
		const struct sim_disk *d = &w->hosts[i].disk;

		if (kept_slot < d->newest.n)
			kept_slot = d->newest.n;
		for (uint32_t k = 0; k < d->queued; k++) {
			for (uint32_t n = 0; n < d->queue[k].accepted_count; n++) {
				if (kept_slot < d->queue[k].accepted[n].slot.n)
					kept_slot = d->queue[k].accepted[n].slot.n;
			}
		}
	}
	/* With no further election the new epoch is higher than the lost one, with one it is equal,
	 * and with more it is lower. */
	for (uint64_t elections = rng_below(&r->rng, 4); !w->failed && w->now_ns < until_ns;
	     run_until(w, after(w, 10, 50))) {
		struct host *master = sim_serving(w);

		if (master == NULL || master->applied.n < kept_slot)
			continue;
		if (r->kept_revision == UINT64_MAX) {
			r->kept_revision = master->revision.n;
			r->kept_epoch = cell_meta(master->cell)->epoch.n;
		}
		if (elections > 0) {
			elections--;
			sim_host_restart(master);
		}
	}
}

static void survivor_move(struct world *w, struct sim_app *a, struct sim_app *from)
{
	struct witness *v = &w->rollback->apps[a->index];
	uint64_t link;

	if (!from->alive || v->session.n == 0 ||
	    session_identity(from->session).n != v->session.n ||
	    (session_state(from->session) != SESSION_SAFE &&
	     session_state(from->session) != SESSION_JEOPARDY))
		return;
	sim_trace(w, "a%u has seen the lost history", a->index);
	if (a->alive)
		sim_app_end(w, a, true);
	free(a->watcher);
	free(a->cacher);
	a->watcher = NULL;
	a->cacher = NULL;
	memset(a->handles, 0, sizeof(a->handles));
	memset(a->ops, 0, sizeof(a->ops));
	a->session = from->session;
	from->session = NULL;
	a->life++;
	a->alive = v->is_survivor = true;
	a->paused = false;
	a->evicted = v->session; /* its beliefs are wrong until it learns */
	a->tick_at_ns = TIME_NEVER;
	a->cut_off_until_ns = rng_chance(&w->rollback->rng, HALF_PPM) ? after(w, 0, 4000) : 0;
	for (uint32_t i = 0; i < SESSION_SERVERS_MAX; i++)
		session_answer(a->session, sim_app_now(w, a), v->questions[i], false,
			       &(struct reply){.error = ERROR_UNAVAILABLE});
	(void)session_doubts_link(a->session, sim_app_now(w, a), &link);
	session_link_lost(a->session, sim_app_now(w, a), link, NULL);
	sim_app_carry_out(w, a);
}

/* Returns whether the app is a survivor that has not learned of its loss yet. */
static bool survivor_check(struct world *w, struct sim_app *a, int64_t masterless_ns)
{
	struct witness *v = &w->rollback->apps[a->index];
	const int64_t since_ns = w->now_ns - sim_stretched(w, LEARNS_WITHIN_NS);

	if (v->is_survivor && v->has_learned) {
		if (v->cache_until_ns > sim_app_now(w, a))
			sim_fail(w, "rollback: a%u keeps its cache lease", a->index);
		v->is_survivor = false;
		sim_app_vanish(w, a);
	}
	if (v->is_survivor && masterless_ns < since_ns && w->elected_ns < since_ns &&
	    a->cut_off_until_ns < since_ns)
		sim_fail(w, "rollback: a%u does not learn that its session is over", a->index);
	return v->is_survivor;
}

static void new_history_run(struct world *w)
{
	struct sim_rollback *r = w->rollback;
	uint64_t elections = rng_below(&r->rng, 3);
	int64_t masterless_ns = w->now_ns;

	clocks_set(w, rng_chance(&r->rng, HALF_PPM) ? -BEHIND_MS : 0);
	hosts_start(w);
	clocks_set(w, 0);
	for (bool waits = true; waits && !w->failed && w->now_ns < w->options->until_ns;
	     run_until(w, after(w, 10, 50))) {
		struct host *master = sim_serving(w);

		waits = master == NULL;
		if (master == NULL)
			masterless_ns = w->now_ns;
		else if (w->host_count > 1 &&
			 master->revision.n <= sim_checker_head(r->lost->checker))
			sim_fail(w, "rollback: lost tokens are issued again");
		for (uint32_t i = 0; i < w->options->clients; i++)
			waits = survivor_check(w, &w->apps->apps[i], masterless_ns) || waits;
		if (master != NULL && elections > 0 && !w->calm) {
			elections--;
			sim_host_restart(master);
		}
	}
}

void sim_rollback_play(struct world *w, const struct sim_options *options)
{
	struct sim_rollback r = {.lost = mem_zalloc(sizeof(*r.lost)),
				 .kept_revision = UINT64_MAX,
				 .kept_epoch = UINT64_MAX};
	struct sim_options quiet = *options;

	quiet.trace = false;
	rng_init(&r.rng, rng_next(&w->backup_rng));
	sim_world_prepare(r.lost, &quiet, w->seed);
	(void)rng_next(&r.lost->backup_rng);
	w->rollback = r.lost->rollback = &r;
	run_until(w, after(w, 3000, 12000));
	run_until(r.lost, w->now_ns);
	if (!w->failed && sim_apps_may_fail(w)) {
		CHECK(w->trace_hash == r.lost->trace_hash);
		sim_trace(w, "the snapshot of all disks is taken");
		r.lost->stretched.trace = options->trace;
		lost_history_run(&r);
		if (r.lost->failed)
			sim_fail(w, "in the lost history: %s", r.lost->failure);
		sim_trace(w, "all disks are rolled back to this moment");
		hosts_stop(w);
		run_until(w, r.lost->now_ns);
		for (uint32_t i = 0; i < options->clients && !w->failed; i++)
			survivor_move(w, &w->apps->apps[i], &r.lost->apps->apps[i]);
		new_history_run(w);
		clocks_jump(w);
	}
	w->rollback = NULL;
	sim_world_release(r.lost);
	free(r.lost);
}
