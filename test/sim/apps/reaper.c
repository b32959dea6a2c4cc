#include "apps/reaper.h"

#include "wire/codec.h"
#include "world/restored.h"

#define DEATHS_MAX 512
#define HOLDS_MAX 1024
#define CRASH_PPM 40000
#define FALSE_REPORT_PPM 30000
#define REPORT_FOR_NS (3 * NS_PER_S)

struct death {
	struct session_id session;
	uint64_t nonce;
	uint32_t app;
	int64_t at_ns;
	bool skips_delay, has_ended;
};

struct known_hold {
	uint64_t instance;
	struct session_id session;
	struct handle_id handle;
	int64_t delay_ns;
};

struct sim_reaper {
	struct rng rng;
	uint32_t death_count, hold_count;
	struct death deaths[DEATHS_MAX];
	struct known_hold holds[HOLDS_MAX]; /* as they were before the current entry */
};

void sim_reaper_begin(struct world *w)
{
	if (!w->options->profile->reaper)
		return;
	w->reaper = mem_zalloc(sizeof(*w->reaper));
	rng_init(&w->reaper->rng, rng_next(&w->client_rng));
}

uint64_t sim_reaper_nonce(const struct world *w, const struct sim_app *a)
{
	return w->options->profile->reaper && a->life % 2 == 1 ? a->life : 0;
}

/* ---- reports -------------------------------------------------------------------------------- */

enum flaw { NO_FLAW, OTHER_PRINCIPAL, OTHER_NONCE, OTHER_CELL, NO_CELL };

static void report(struct world *w, const struct death *d, enum flaw flaw)
{
	const struct cell_genesis cell = sim_cell(w);
	const struct cell_meta meta = {.cell_id_high = cell.cell_id_high,
				       .cell_id_low = cell.cell_id_low + (flaw == OTHER_CELL)};
	const uint32_t app = (d->app + (flaw == OTHER_PRINCIPAL)) % w->options->clients;
	uint8_t id[WIRE_CELL_ID_BYTES];
	const struct request r = {.kind = MESSAGE_REPORT_DEATH,
				  .cell_id = {id, flaw == NO_CELL ? 0 : sizeof(id)},
				  .report_death = {.session = d->session,
						   .skip_lock_delay = d->skips_delay,
						   .nonce = d->nonce + (flaw == OTHER_NONCE)}};
	const uint32_t host = (uint32_t)rng_below(&w->reaper->rng, w->host_count);
	struct buffer bytes;

	if (flaw == OTHER_PRINCIPAL && app == d->app)
		return;
	master_cell_id(&meta, id);
	buffer_init(&bytes, WIRE_MESSAGE_MAX_BYTES);
	CHECK(wire_encode_request(&r, &bytes) == ERROR_OK);
	/* Two reapers may report at once. No app has the life 0, so no app gets the answer. */
	for (int64_t i = rng_between(&w->reaper->rng, 1, 2); i > 0; i--)
		sim_ask(w, app, 0, QUESTION_OF_REAPER, host, &bytes);
	buffer_release(&bytes);
}

static void disturb(struct world *w, struct sim_app *a)
{
	struct sim_reaper *k = w->reaper;
	const struct death d = {.session = session_identity(a->session),
				.nonce = sim_reaper_nonce(w, a),
				.app = a->index,
				.at_ns = w->now_ns,
				.skips_delay = rng_chance(&k->rng, 500000)};

	if (rng_chance(&k->rng, FALSE_REPORT_PPM)) {
		report(w, &d, (enum flaw)rng_between(&k->rng, OTHER_PRINCIPAL, NO_CELL));
	} else if (k->death_count < DEATHS_MAX && rng_chance(&k->rng, CRASH_PPM)) {
		sim_trace(w, "a%u crashes, and is reported", a->index);
		k->deaths[k->death_count++] = d;
		sim_app_vanish(w, a);
	}
}

void sim_reaper_probe(struct world *w)
{
	struct sim_reaper *k = w->reaper;
	struct sim_app *a;

	if (k == NULL)
		return;
	a = &w->apps->apps[rng_below(&k->rng, w->options->clients)];
	if (sim_apps_may_fail(w) && sim_app_leased(w, a) && !a->paused)
		disturb(w, a);
	for (uint32_t i = 0; i < k->death_count; i++) {
		if (w->now_ns < k->deaths[i].at_ns + REPORT_FOR_NS)
			report(w, &k->deaths[i], NO_FLAW);
	}
}

/* ---- checks --------------------------------------------------------------------------------- */

static struct death *death_of(struct sim_reaper *k, struct session_id session)
{
	for (uint32_t i = 0; i < k->death_count; i++) {
		if (k->deaths[i].session.n == session.n)
			return &k->deaths[i];
	}
	return NULL;
}

static void holds_remember(struct sim_reaper *k, const struct cell *c)
{
	k->hold_count = 0;
	for (const struct node *n = cell_used_lock_after(c, BYTES_NONE, false); n != NULL;
	     n = cell_used_lock_after(c, n->path, false)) {
		for (uint32_t i = 0; i < n->lock->holder_count; i++) {
			const struct lock_holder *h = lock_holder_at(n->lock, i);

			CHECK(k->hold_count < HOLDS_MAX);
			k->holds[k->hold_count++] = (struct known_hold){n->instance, h->session,
									h->handle,
									h->lock_delay_ns};
		}
	}
}

static void check_delay_kept(struct world *w, const struct cell *c, const struct effect *f)
{
	const struct node *n = cell_node(c, f->instance);
	const int64_t delay_ns = n != NULL && n->lock != NULL ? n->lock->delay_ns : 0;

	for (uint32_t i = 0; i < w->reaper->hold_count; i++) {
		const struct known_hold *h = &w->reaper->holds[i];

		if (h->instance == f->instance && h->session.n == f->session.n &&
		    h->handle.n == f->handle.n && delay_ns < h->delay_ns)
			sim_fail(w, "D2: a report shortens the lock-delay of lock %llu",
				 (unsigned long long)f->instance);
	}
}

void sim_reaper_applied(struct world *w, const struct cell *c, const struct entry *e,
			const struct outcome *o)
{
	const struct death *reported = NULL;

	if (w->reaper == NULL)
		return;
	if (e->kind == ENTRY_SESSION_END && session_end_is_death(e->session_end.reason)) {
		reported = death_of(w->reaper, e->session);
		if (reported == NULL)
			sim_fail(w, "D1: a false report about session %llu is in the log",
				 (unsigned long long)e->session.n);
	}
	for (uint32_t i = 0; i < o->effect_count; i++) {
		const struct effect *f = &o->effects[i];
		struct death *d = death_of(w->reaper, f->session);

		if (f->kind == EFFECT_LOCK_DELAY_BEGAN && reported != NULL && reported->skips_delay)
			sim_fail(w, "D3: a lock-delay begins although the report skips it");
		if (d == NULL)
			continue;
		if (f->kind == EFFECT_SESSION_ENDING || f->kind == EFFECT_SESSION_ENDED)
			d->has_ended = true;
		if (f->kind == EFFECT_HOLD_ENDED && f->error == ERROR_SESSION_EXPIRED &&
		    !d->skips_delay)
			check_delay_kept(w, c, f);
	}
	holds_remember(w->reaper, c);
}

void sim_reaper_replied(struct world *w, struct session_id session, uint64_t nonce,
			const struct reply *r)
{
	const struct death *d = death_of(w->reaper, session);

	if (d != NULL && d->nonce != nonce)
		d = NULL; /* the report is about another process */
	if (r->error == ERROR_SESSION_EXPIRED || r->error == ERROR_NOT_FOUND)
		sim_fail(w, "D4: a repeated report fails with %s", error_name(r->error));
	if (r->error == ERROR_OK && d == NULL && r->report_death.ended)
		sim_fail(w, "D1: a false report ends session %llu", (unsigned long long)session.n);
	if (r->error == ERROR_OK && d != NULL && !d->has_ended)
		sim_fail(w, "D4: a report succeeds, but session %llu has not ended",
			 (unsigned long long)session.n);
}
