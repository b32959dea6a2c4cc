/* Apps: do what libchubby's thread does around the session core, with simulated time and pipes. */
#include "apps/cacher.h"
#include "apps/guarded_writes.h"
#include "apps/locker.h"
#include "capacity/capacity.h"
#include "apps/watcher.h"
#include "claims/claims.h"
#include "lines/lines.h"
#include "fleet/fleet.h"
#include "gateways/gateways.h"
#include "gray/gray.h"
#include "scenario/scenario.h"
#include "world/racing.h"
#include "world/rollback.h"

#include <string.h>

#include "wire/codec.h"

#define ARENA_MAX_BYTES ((size_t)16 << 20)

int64_t sim_app_now(const struct world *w, const struct sim_app *a)
{
	return sim_clock_local(&a->clock, w->now_ns);
}

bool sim_app_leased(const struct world *w, const struct sim_app *a)
{
	return a->alive && !a->closing && a->session != NULL &&
	       session_state(a->session) == SESSION_SAFE &&
	       session_identity(a->session).n != a->evicted.n &&
	       session_lease_end(a->session) > sim_app_now(w, a);
}

uint64_t sim_app_call(struct world *w, struct sim_app *a, const struct session_request *r)
{
	a->open_calls++;
	return session_call(a->session, sim_app_now(w, a), r);
}

/* ---- what the session decides --------------------------------------------------------------- */

static uint32_t server_index(const struct sim_app *a, uint32_t server)
{
	return (uint32_t)(session_server(a->session, server)[1] - '1');
}

static void ask(struct world *w, struct sim_app *a, const struct session_action *action)
{
	struct buffer bytes;

	sim_fleet_asked(w, a, server_index(a, action->server));
	buffer_init(&bytes, WIRE_MESSAGE_MAX_BYTES);
	if (wire_encode_request(&action->request, &bytes) != ERROR_OK)
		sim_fail(w, "a%u: a question cannot be encoded", a->index);
	else
		sim_ask(w, a->index, a->life, action->question, server_index(a, action->server),
			&bytes);
	buffer_release(&bytes);
}

static void send(struct world *w, struct sim_app *a, const struct session_action *action)
{
	struct request r = action->request;
	struct buffer bytes;

	sim_watcher_name_held(a, &r);
	sim_locker_sends(w, a, &r);
	sim_lines_app_sent(w, a, &r);
	sim_order_sent(a, &r);
	buffer_init(&bytes, WIRE_MESSAGE_MAX_BYTES);
	if (wire_encode_client_envelope(action->call_id, &r, &bytes) != ERROR_OK)
		sim_fail(w, "a%u: a request cannot be encoded", a->index);
	else
		sim_pipe_to_host(w, a->index, a->life, action->link, &bytes);
	buffer_release(&bytes);
}

static void done(struct world *w, struct sim_app *a, struct app_op *op, const struct reply *r)
{
	if (!op->used) {
		sim_fail(w, "a%u: a call is completed twice", a->index);
		return;
	}
	sim_hash(w, a->index, (uint64_t)op->verb << 32 | (uint64_t)r->error, r->revision);
	op->used = false;
	w->apps->answered++;
	if (r->error == ERROR_OK)
		sim_check_reply(w, a, op, r);
	sim_guarded_check(w, a, op, r);
	sim_history_replied(w, a, op, r);
	sim_scenario_answered(w, a, op, r);
	sim_app_done(w, a, op, r);
}

static void session_changed(struct world *w, struct sim_app *a, const struct session_action *action)
{
	sim_hash(w, a->index, (uint64_t)action->state, (uint64_t)action->reason);
	sim_trace(w, "a%u: session %llu is now in state %d, because of %s", a->index,
		  (unsigned long long)session_identity(a->session).n, (int)action->state,
		  error_name(action->reason));
	sim_fleet_news(w, a, action->state);
	if (action->state == SESSION_EXPIRED)
		w->apps->expired++;
	if (action->state == SESSION_EXPIRED && a->visitor != NULL)
		sim_fail(w, "a%u: a visitor loses its session because of %s", a->index,
			 error_name(action->reason));
}

static void tick_schedule(struct world *w, struct sim_app *a, int64_t local_ns)
{
	int64_t at_ns = sim_clock_true(&a->clock, local_ns);

	if (at_ns < w->now_ns)
		at_ns = w->now_ns;
	if (at_ns >= a->tick_at_ns)
		return;
	a->tick_at_ns = at_ns;
	sim_push(w, &(struct sim_event){.at_ns = at_ns,
					.kind = EVENT_APP_TICK,
					.target = a->index,
					.process = a->life});
}

void sim_app_transport(struct world *w, struct sim_app *a, const struct session_action *action)
{
	if (action->kind == SESSION_ASK)
		ask(w, a, action);
	else if (action->kind == SESSION_CONNECT)
		sim_pipe_open(w, a->index, a->life, action->link, server_index(a, action->server));
	else if (action->kind == SESSION_DISCONNECT)
		sim_pipe_close(w, a->index, a->life, action->link, false);
	else if (action->kind == SESSION_RACE)
		sim_race_begin(w, a, action->link);
	else
		send(w, a, action);
	if (action->kind != SESSION_SEND)
		return;
	sim_race_sent(w, a, action->link);
	sim_claims_sent(w, a, &action->request);
}

static void standby(struct world *w, struct sim_app *a, const struct session_action *action)
{
	sim_fleet_standby(w, a, server_index(a, action->server),
			  action->until_ns - sim_app_now(w, a));
}

/* Carries out the session's actions, and returns its next tick. */
static int64_t actions_carry_out(struct world *w, struct sim_app *a)
{
	uint32_t count;
	const struct session_action *actions = session_actions(a->session, &count);

	for (uint32_t i = 0; i < count && !w->failed; i++) {
		const struct session_action *action = &actions[i];

		if (w->rollback != NULL && sim_rollback_intercepts(w, a, action))
			continue;
		switch (action->kind) {
		case SESSION_ASK:
		case SESSION_CONNECT:
		case SESSION_DISCONNECT:
		case SESSION_RACE:
		case SESSION_SEND:
			sim_app_transport(w, a, action);
			break;
		case SESSION_STANDBY:
			standby(w, a, action);
			break;
		case SESSION_DONE:
			a->answered_ns = w->now_ns;
			a->open_calls--;
			if (a->visitor != NULL)
				sim_visitor_done(w, a, &action->reply);
			else if (w->lines != NULL)
				sim_lines_app_done(w, a, &action->reply);
			else if (w->capacity != NULL)
				sim_capacity_app_done(w, a, &action->reply);
			else if (sim_is_gray_app(w, a->index))
				sim_gray_app_done(w, a, &action->reply);
			else if (!sim_watcher_done(w, a, action->context, &action->reply) &&
				 !sim_locker_done(w, a, action->context, &action->reply) &&
				 !sim_claims_done(w, a, action->context, &action->reply) &&
				 !sim_cacher_done(w, a, action->context, &action->reply))
				done(w, a, action->context, &action->reply);
			break;
		case SESSION_NEWS:
			session_changed(w, a, action);
			break;
		case SESSION_EVENTS:
			sim_watcher_told(w, a, action);
			sim_locker_told(w, a, &action->reply);
			break;
		case SESSION_VISITS_OVER:
			CHECK_UNREACHABLE("only a gateway renews guests");
		case SESSION_CACHE_DROP:
		case SESSION_CACHE_LEASE:
			sim_copies_told(w, a, action);
			break;
		}
	}
	session_actions_done(a->session);
	return session_next_tick(a->session);
}

void sim_app_carry_out(struct world *w, struct sim_app *a)
{
	const int64_t tick_ns = a->gateway != NULL ? sim_gateway_run(w, a)
						   : actions_carry_out(w, a);
	const char *trouble = session_invariants(a->session);

	if (trouble != NULL)
		sim_fail(w, "a%u session: %s", a->index, trouble);
	tick_schedule(w, a, tick_ns);
}

/* ---- events --------------------------------------------------------------------------------- */

static void on_message(struct world *w, struct sim_app *a, const struct sim_packet *p)
{
	const char *trouble = NULL;
	struct reply r = {0};
	uint64_t call_id = 0;
	struct arena arena;

	sim_race_heard(w, a, p->pipe);
	sim_copies_report(w, a);
	arena_init(&arena, ARENA_MAX_BYTES);
	if (wire_decode_server_envelope((struct bytes){p->data, p->size}, &arena, &call_id, &r,
					&trouble) != ERROR_OK)
		sim_fail(w, "a%u: an answer does not survive its encoding: %s", a->index,
			 trouble == NULL ? "" : trouble);
	else
		session_message(a->session, sim_app_now(w, a), p->pipe, call_id, &r);
	sim_app_carry_out(w, a);
	arena_release(&arena);
}

static void on_answer(struct world *w, struct sim_app *a, const struct sim_packet *p)
{
	const char *trouble = NULL;
	struct reply r = {0};
	struct arena arena;

	arena_init(&arena, ARENA_MAX_BYTES);
	if (p->answered && wire_decode_reply(MESSAGE_FIND_MASTER, (struct bytes){p->data, p->size},
					     &arena, &r, &trouble) != ERROR_OK)
		sim_fail(w, "a%u: an answer does not survive its encoding", a->index);
	session_answer(a->session, sim_app_now(w, a), p->question, p->answered, &r);
	sim_app_carry_out(w, a);
	arena_release(&arena);
}

static void app_event(struct world *w, struct sim_app *a, struct sim_event *e)
{
	const struct sim_packet *p = e->payload;

	switch (e->kind) {
	case EVENT_PACKET_TO_APP:
		on_message(w, a, p);
		break;
	case EVENT_PIPE_LOST:
		session_link_lost(a->session, sim_app_now(w, a), p->pipe, NULL);
		sim_app_carry_out(w, a);
		break;
	case EVENT_RACE:
		sim_race_step(w, a, e);
		break;
	case EVENT_ANSWER:
		on_answer(w, a, p);
		break;
	case EVENT_APP_TICK:
		/* Ignores the tick if an earlier one was scheduled since. */
		if (e->at_ns != a->tick_at_ns)
			break;
		a->tick_at_ns = TIME_NEVER;
		if (a->gateway == NULL)
			session_tick(a->session, sim_app_now(w, a));
		sim_app_carry_out(w, a);
		break;
	case EVENT_APP_ACT:
		sim_app_act(w, a);
		break;
	case EVENT_WATCHER_ACT:
		sim_watcher_event(w, a, e);
		break;
	case EVENT_CACHER_ACT:
		sim_cacher_event(w, a, e);
		break;
	case EVENT_LOCKER_ACT:
		sim_locker_event(w, a, e);
		break;
	case EVENT_BYTES_TO_GATEWAY:
		sim_gateway_received(w, a, p);
		sim_app_carry_out(w, a);
		break;
	default:
		CHECK_UNREACHABLE("an event that is not an app's");
	}
}

static void backlog_push(struct sim_app *a, struct sim_event *e)
{
	if (a->backlog_count == a->backlog_capacity) {
		a->backlog_capacity = a->backlog_capacity * 2 + 16;
		a->backlog = mem_realloc_array(a->backlog, a->backlog_capacity,
					       sizeof(*a->backlog));
	}
	a->backlog[a->backlog_count++] = *e;
	e->payload = NULL;
}

static void resume(struct world *w, struct sim_app *a)
{
	struct sim_event *events = a->backlog;
	uint32_t count = a->backlog_count;

	sim_trace(w, "a%u goes on, %u events late", a->index, count);
	a->paused = false;
	a->backlog = NULL;
	a->backlog_count = a->backlog_capacity = 0;
	for (uint32_t i = 0; i < count; i++) {
		if (!w->failed && a->alive && !a->paused)
			app_event(w, a, &events[i]);
		else if (a->alive && a->paused)
			backlog_push(a, &events[i]);
		sim_event_release(&events[i]);
	}
	free(events);
}

void sim_app_event(struct world *w, struct sim_event *e)
{
	struct sim_app *a = &w->apps->apps[e->target];
	const struct sim_packet *p = e->payload; /* NULL: a timer's */
	uint32_t life = p != NULL ? p->life : e->process;

	if (life != a->life)
		return;
	if (e->kind == EVENT_APP_START) {
		if (!a->alive)
			sim_app_begin(w, a);
		return;
	}
	if (!a->alive)
		return;
	if (e->kind == EVENT_APP_RESUME) {
		if (a->paused)
			resume(w, a);
		return;
	}
	if (a->paused)
		backlog_push(a, e);
	else
		app_event(w, a, e);
}

/* ---- all of them ---------------------------------------------------------------------------- */

static uint32_t count_with_gateways(const struct world *w)
{
	return w->apps->count + w->options->profile->gateways;
}

void sim_apps_start(struct world *w)
{
	w->apps = mem_zalloc(sizeof(*w->apps));
	w->apps->history = sim_history_new(w);
	w->apps->changes = sim_changes_new();
	w->apps->versions = sim_versions_new();
	w->apps->numbers = sim_numbers_new();
	if (w->options->profile->lockers)
		w->apps->lockers = mem_zalloc(sizeof(*w->apps->lockers));
	w->apps->count = w->options->clients + sim_visitors_draw(w);
	w->apps->apps = mem_zalloc(count_with_gateways(w) * sizeof(w->apps->apps[0]));
	for (uint32_t i = 0; i < count_with_gateways(w); i++) {
		struct sim_app *a = &w->apps->apps[i];
		int32_t bound = w->options->profile->drift_ppm;

		a->index = i;
		a->clock.base_local_ns = rng_between(&w->client_rng, NS_PER_S, 1000 * NS_PER_S);
		sim_clock_change_rate(&a->clock, w->now_ns,
				      (int32_t)rng_between(&w->client_rng, -bound, bound));
		/* A scenario says itself which app starts when. */
		if (w->scenario != NULL)
			continue;
		/* Thousands that come for the first time are no less work than thousands that
		 * return. */
		sim_push(w, &(struct sim_event){.at_ns = rng_between(&w->client_rng, 0,
								     i < w->options->clients
									     ? NS_PER_S
									     : 4 * NS_PER_S),
						.kind = EVENT_APP_START,
						.target = i});
	}
	sim_visitors_start(w);
	sim_gateways_start(w);
}

void sim_apps_calm(struct world *w)
{
	for (uint32_t i = 0; i < w->options->clients; i++) {
		struct sim_app *a = &w->apps->apps[i];

		a->cut_off_until_ns = 0;
		if (a->alive && a->paused)
			resume(w, a);
	}
}

void sim_apps_release(struct world *w)
{
	if (w->apps == NULL)
		return;
	for (uint32_t i = 0; i < count_with_gateways(w); i++) {
		struct sim_app *a = &w->apps->apps[i];

		free(a->visitor);
		free(a->watcher);
		free(a->cacher);
		session_free(a->session);
		sim_app_backlog_drop(a);
		free(a->backlog);
	}
	sim_gateways_release(w);
	sim_pipes_release(w);
	sim_history_free(w->apps->history);
	sim_changes_free(w->apps->changes);
	sim_versions_free(w->apps->versions);
	sim_numbers_free(w->apps->numbers);
	for (uint32_t i = 0; i < w->apps->late_count; i++)
		free(w->apps->late[i].bytes);
	free(w->apps->lockers);
	free(w->apps->apps);
	free(w->apps);
}
