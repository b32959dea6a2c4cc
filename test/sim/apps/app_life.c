/*
 * What apps do, and what happens to them: they act now and then, pause, are cut off, vanish, and
 * come back as others.
 */
#include "fleet/fleet.h"
#include "apps/cacher.h"
#include "apps/locker.h"
#include "apps/reaper.h"
#include "capacity/capacity.h"
#include "apps/watcher.h"
#include "gateways/gateways.h"
#include "gray/gray.h"
#include "lines/lines.h"
#include "scenario/scenario.h"
#include "world/restored.h"

#include <stdio.h>
#include <string.h>

#define LEASE_MIN_NS (1500 * NS_PER_MS)
#define LEASE_MAX_NS (4 * NS_PER_S)
#define LONG_LEASE_PPM 200000
#define LONG_LEASE_MAX_NS (10 * NS_PER_S)
#define GRACE_NS (8 * NS_PER_S)
#define THINK_MIN_NS (100 * NS_PER_MS)
#define THINK_MAX_NS (3900 * NS_PER_MS)
/* Some calls have a deadline as long as an answer takes: the answer comes just before, or just too
 * late. */
#define SOON_NS (40 * NS_PER_MS)
/* Share of the acts: it vanishes; twice as often it is paused, or cut off. */
#define FAULT_PPM 12000
/* No app vanishes after the faults stopped; then apps wind down, so that all waiting calls are
 * served. */
#define WIND_DOWN_NS (9 * NS_PER_S)
#define CALM_NS (26 * NS_PER_S)

bool sim_winding_down(const struct world *w)
{
	return w->now_ns > w->options->until_ns - sim_stretched(w, WIND_DOWN_NS);
}

bool sim_apps_may_fail(const struct world *w)
{
	return !w->calm && w->now_ns < w->options->until_ns - sim_stretched(w, CALM_NS);
}

/* ---- life ----------------------------------------------------------------------------------- */

static void act_later(struct world *w, struct sim_app *a, int64_t most_ns)
{
	int64_t wait_ns = sim_stretched(w, rng_between(&w->client_rng, THINK_MIN_NS, most_ns));

	sim_push(w, &(struct sim_event){.at_ns = w->now_ns + wait_ns,
					.kind = EVENT_APP_ACT,
					.target = a->index,
					.process = a->life});
}

/* Tells a visitor which cell the servers belong to: thousands are sessions of a few processes,
 * where the first one asks for all. Each of the other apps asks for itself. */
static void agree(const struct world *w, struct sim_app *a)
{
	const struct cell_genesis cell = sim_cell(w);
	const struct cell_meta meta = {.cell_id_high = cell.cell_id_high,
				       .cell_id_low = cell.cell_id_low};
	uint8_t id[WIRE_CELL_ID_BYTES];

	master_cell_id(&meta, id);
	session_agree(a->session, id);
}

void sim_app_begin(struct world *w, struct sim_app *a)
{
	static const char *const servers[MEMBERS_MAX] = {"r1:1", "r2:1", "r3:1", "r4:1", "r5:1",
							 "r6:1", "r7:1", "r8:1", "r9:1"};
	struct session_config config = {
		.cell = bytes_of_text("sim"),
		.host = bytes_of_text("sim"),
		.command = bytes_of_text(a->command),
		.grace_ns = sim_stretched(w, GRACE_NS),
		.connect_ns = 20 * NS_PER_S,
		.drift_ppm = DRIFT_PPM_DEFAULT,
		.server_count = w->host_count,
		.servers = servers,
	};

	a->life++;
	w->apps->lives++;
	a->alive = true;
	a->paused = a->closing = false;
	a->tick_at_ns = TIME_NEVER;
	a->last_handle = 0;
	a->open_calls = 0;
	memset(a->handles, 0, sizeof(a->handles));
	memset(a->ops, 0, sizeof(a->ops));
	snprintf(a->command, sizeof(a->command), "a%u.%u", a->index, a->life);
	config.pid = a->life;
	config.nonce = sim_reaper_nonce(w, a);
	config.lease_ns = rng_between(&w->client_rng, LEASE_MIN_NS,
				      rng_chance(&w->client_rng, LONG_LEASE_PPM) ? LONG_LEASE_MAX_NS
										 : LEASE_MAX_NS);
	config.lease_ns = sim_stretched(w, config.lease_ns);
	if (a->visitor != NULL)
		sim_visitor_begin(w, a, &config);
	if (sim_is_gray_app(w, a->index)) {
		sim_gray_app_begin(w, a, &config);
	} else if (w->lines != NULL) {
		sim_lines_app_begin(w, a);
	} else if (w->capacity != NULL) {
		sim_capacity_app_begin(w, a, &config);
	} else if (a->gateway == NULL) {
		sim_watcher_begin(w, a);
		sim_cacher_begin(w, a);
		sim_locker_begin(w, a);
	}
	config.seed = rng_next(&w->client_rng);
	sim_scenario_config(w, a, &config);
	a->answered_ns = w->now_ns;
	a->session = session_new(&config, sim_app_now(w, a));
	a->world = w;
	session_observe(a->session, sim_fleet_contact, a);
	sim_fleet_join(w, a);
	if (a->visitor != NULL || w->scenario != NULL)
		agree(w, a);
	if (a->gateway != NULL)
		sim_gateway_begin(w, a);
	sim_app_carry_out(w, a);
	act_later(w, a, NS_PER_S);
}

void sim_app_backlog_drop(struct sim_app *a)
{
	for (uint32_t i = 0; i < a->backlog_count; i++)
		sim_event_release(&a->backlog[i]);
	a->backlog_count = 0;
}

static void start_later(struct world *w, struct sim_app *a)
{
	sim_push(w, &(struct sim_event){.at_ns = w->now_ns + rng_between(&w->client_rng, NS_PER_MS,
									 3 * NS_PER_S),
					.kind = EVENT_APP_START,
					.target = a->index,
					.process = a->life});
}

void sim_app_end(struct world *w, struct sim_app *a, bool silently)
{
	struct sim_pipe *p, *next;

	HASH_ITER(hh, w->apps->pipes.table, p, next) {
		if (p->end.app == a->index && p->end.life == a->life)
			sim_pipe_close(w, a->index, a->life, p->end.link, silently);
	}
	session_free(a->session);
	a->session = NULL;
	a->alive = false;
	if (a->gateway != NULL)
		sim_gateway_end(w, a, silently);
	sim_app_backlog_drop(a);
}

void sim_app_vanish(struct world *w, struct sim_app *a)
{
	sim_app_end(w, a, rng_chance(&w->client_rng, 500000));
	start_later(w, a);
}

int64_t sim_app_pause(struct world *w, struct sim_app *a)
{
	int64_t most_ns = rng_chance(&w->client_rng, 500000) ? 500 * NS_PER_MS : 8 * NS_PER_S;
	int64_t until_ns = w->now_ns + rng_between(&w->client_rng, NS_PER_MS, most_ns);

	sim_trace(w, "a%u is paused", a->index);
	a->paused = true;
	sim_push(w, &(struct sim_event){.at_ns = until_ns,
					.kind = EVENT_APP_RESUME,
					.target = a->index,
					.process = a->life});
	return until_ns;
}

/* ---- acting --------------------------------------------------------------------------------- */

/* Returns one of several reports. It draws no random number, since the cell never acts on it. */
static struct hold_report report_of(uint64_t n)
{
	return (struct hold_report){.lost = n % 2 == 0,
				    .has_exit_status = n % 3 == 0,
				    .exit_status = n % 3 == 0 ? n % 7 : 0};
}

static void close_session(struct world *w, struct sim_app *a)
{
	int64_t now_ns = sim_app_now(w, a);

	sim_trace(w, "a%u closes its session", a->index);
	a->closing = true;
	session_set_report(a->session, report_of(session_identity(a->session).n));
	session_close(a->session, now_ns, now_ns + sim_stretched(w, NS_PER_S));
	sim_app_carry_out(w, a);
}

/* Ends a process that hears that its session is over, as most do; it is started again. */
static bool life_over(struct world *w, struct sim_app *a)
{
	enum session_state s = session_state(a->session);

	if (s != SESSION_EXPIRED && s != SESSION_CLOSED)
		return false;
	for (uint32_t i = 0; i < APP_OPS_MAX; i++)
		if (a->ops[i].used)
			sim_fail(w, "a%u: a call outlives its session", a->index);
	sim_app_end(w, a, false);
	start_later(w, a);
	return true;
}

static void give_up_a_wait(struct world *w, struct sim_app *a)
{
	uint32_t node = (uint32_t)rng_below(&w->client_rng, APP_LOCKS);
	struct app_handle *h = &a->handles[node];

	if (!h->acquires || !h->busy || h->state != APP_OPEN)
		return;
	session_poison(a->session, sim_app_now(w, a), h->number.n);
	sim_app_carry_out(w, a);
}

/* Ends a call that changes something: it may still take effect. */
static void give_up_a_call(struct world *w, struct sim_app *a)
{
	const struct app_op *op = &a->ops[rng_below(&w->client_rng, APP_OPS_MAX)];

	if (!op->used || op->verb == VERB_CLOSE)
		return;
	sim_trace(w, "a%u: gives up verb %d on %c%u", a->index, (int)op->verb,
		  sim_node_letter(op->node), sim_node_index(op->node));
	session_cancel(a->session, sim_app_now(w, a), op->call);
	sim_app_carry_out(w, a);
}

/* Returns how many of such calls, in a million, have a deadline. */
static uint32_t patience_ppm(const struct world *w, const struct app_op *op)
{
	if (op->verb == VERB_ACQUIRE)
		return 300000;
	if (op->verb == VERB_CLOSE || w->options->profile->multi_ppm == 0)
		return 0;
	return op->verb == VERB_MULTI || op->verb == VERB_RELEASE ? 200000 : 50000;
}

static void call(struct world *w, struct sim_app *a)
{
	struct app_op *op = sim_app_choose(w, a);
	struct session_request r = {.context = op, .deadline_ns = TIME_NEVER};

	if (op == NULL)
		return;
	sim_trace(w, "a%u: verb %d on %c%u, %u parts", a->index, (int)op->verb,
		  sim_node_letter(op->node), sim_node_index(op->node),
		  op->verb == VERB_MULTI ? op->request.multi.count : 1);
	op->floor = w->apps->floor;
	op->asked_ns = w->now_ns;
	if (op->request.kind == MESSAGE_RELEASE || op->request.kind == MESSAGE_CLOSE)
		op->request.report = report_of((uint64_t)w->now_ns / NS_PER_MS);
	r.request = &op->request;
	r.handle_number = op->verb == VERB_MULTI ? 0 : a->handles[op->node].number.n;
	if (rng_chance(&w->client_rng, patience_ppm(w, op)))
		r.deadline_ns = sim_app_now(w, a) +
				rng_between(&w->client_rng, NS_PER_MS,
					    op->verb == VERB_ACQUIRE
						    ? 4 * NS_PER_S
						    : SOON_NS + 4 * w->distance.longest_ns);
	op->call = sim_app_call(w, a, &r);
	sim_app_carry_out(w, a);
}

void sim_app_cut_off(struct world *w, struct sim_app *a)
{
	sim_trace(w, "a%u is cut off", a->index);
	a->cut_off_until_ns = w->now_ns +
			      rng_between(&w->client_rng, 100 * NS_PER_MS, 7 * NS_PER_S);
	sim_pipes_app_cut_off(w, a->index);
}

void sim_app_act(struct world *w, struct sim_app *a)
{
	struct rng *rng = &w->client_rng;
	bool faults = sim_apps_may_fail(w) && w->options->profile->loss_ppm > 0;

	if (a->visitor != NULL) {
		sim_visitor_act(w, a);
		return;
	}
	if (sim_is_gray_app(w, a->index)) {
		sim_gray_app_act(w, a);
		return;
	}
	if (w->lines != NULL) {
		sim_lines_app_act(w, a);
		return;
	}
	if (w->capacity != NULL) {
		sim_capacity_app_act(w, a);
		return;
	}
	if (a->gateway != NULL) {
		sim_gateway_act(w, a);
		if (a->alive)
			act_later(w, a, NS_PER_S);
		return;
	}
	if (w->scenario != NULL && !sim_winding_down(w))
		return;
	if (life_over(w, a))
		return;
	if (faults && rng_chance(rng, FAULT_PPM)) {
		sim_trace(w, "a%u vanishes", a->index);
		sim_app_vanish(w, a);
		return;
	}
	if (faults && rng_chance(rng, 2 * FAULT_PPM)) {
		(void)sim_app_pause(w, a);
	} else if (faults && rng_chance(rng, 2 * FAULT_PPM)) {
		sim_app_cut_off(w, a);
	} else if (faults && rng_chance(rng, FAULT_PPM)) {
		close_session(w, a);
	} else if (!a->closing && !sim_is_locker(w, a)) {
		if (rng_chance(rng, 60000))
			give_up_a_wait(w, a);
		if (w->options->profile->multi_ppm > 0 && rng_chance(rng, 20000))
			give_up_a_call(w, a);
		call(w, a);
	}
	if (a->alive)
		act_later(w, a, sim_winding_down(w) ? 300 * NS_PER_MS : THINK_MAX_NS);
}
