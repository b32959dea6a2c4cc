#include "world/work.h"

#include <string.h>

#include "full.h"

/* What steps cost on a machine that does nothing else; from profiles of real replicas with gRPC. */
#define EVENT_NS (10 * NS_PER_US)
#define REQUEST_NS (25 * NS_PER_US)
#define FIRST_REQUEST_NS (60 * NS_PER_US) /* the first request of a connection */
#define ANSWER_NS (20 * NS_PER_US)
#define MESSAGE_NS (10 * NS_PER_US)
#define ENTRY_NS (4 * NS_PER_US)
#define EFFECT_NS NS_PER_US
#define PROPOSAL_NS (4 * NS_PER_US)
#define SLOWNESS_MAX 5
#define TURN_MAX_NS (100 * NS_PER_MS) /* a quarter of the lease */
/* Connections that are admitted at a time (daemon/net/accept/plain_acceptor.c). */
#define ADMITTED_MAX 32
#define ADMITTED_EVERY_NS (20 * NS_PER_MS) /* while the replica has no time for more */

/* ---- rings ---------------------------------------------------------------------------------- */

static void ring_push(struct sim_ring *r, const struct sim_event *e)
{
	struct sim_ring grown = {.capacity = r->capacity * 2 + 64};

	if (r->count == r->capacity) {
		grown.events = mem_alloc(grown.capacity * sizeof(grown.events[0]));
		for (; grown.count < r->count; grown.count++)
			grown.events[grown.count] =
				r->events[(r->first + grown.count) % r->capacity];
		free(r->events);
		*r = grown;
	}
	r->events[(r->first + r->count++) % r->capacity] = *e;
}

static struct sim_event ring_pop(struct sim_ring *r)
{
	uint32_t first = r->first;

	CHECK(r->count > 0);
	r->first = (first + 1) % r->capacity;
	r->count--;
	return r->events[first];
}

static void ring_release(struct sim_ring *r)
{
	while (r->count > 0) {
		struct sim_event e = ring_pop(r);

		sim_event_release(&e);
	}
	free(r->events);
	*r = (struct sim_ring){0};
}

/* ---- life ----------------------------------------------------------------------------------- */

void sim_work_begin(struct host *h)
{
	struct sim_work *w = &h->work;

	CHECK(w->waiting.count == 0 && w->accept_queue.count == 0);
	w->step = STEP_IDLE;
	w->slowness = 0;
	if (h->world->works)
		w->slowness = 1 + (uint32_t)rng_below(&h->world->work_rng, SLOWNESS_MAX);
	sim_work_resumed(h);
}

void sim_work_end(struct host *h)
{
	ring_release(&h->work.waiting);
	ring_release(&h->work.accept_queue);
	h->work.admitted = 0;
	h->work.accept_queue_since_ns = 0;
}

void sim_work_resumed(struct host *h)
{
	memset(h->work.heartbeats_ns, 0, sizeof(h->work.heartbeats_ns));
	h->work.began_ns = sim_host_now(h);
}

/* ---- what a step costs ---------------------------------------------------------------------- */

static int64_t output_cost(const struct engine_output *out)
{
	int64_t cost_ns = (out->answer_count + out->push_count) * ANSWER_NS +
			  (out->message_count + out->peer_message_count) * MESSAGE_NS +
			  out->proposal_count * PROPOSAL_NS;

	if (out->applied.entry != NULL)
		cost_ns += ENTRY_NS + out->applied.outcome->effect_count * EFFECT_NS;
	return cost_ns;
}

/* Schedules the next step for when this one is over. */
static void again(struct host *h)
{
	struct sim_work *w = &h->work;

	sim_push(h->world,
		 &(struct sim_event){.at_ns = h->world->now_ns + w->cost_ns * (int64_t)w->slowness,
				     .kind = EVENT_WORK,
				     .target = h->index,
				     .process = h->process});
	w->cost_ns = 0;
}

/* ---- events --------------------------------------------------------------------------------- */

static void wake(struct host *h)
{
	if (h->work.step != STEP_IDLE)
		return;
	h->work.step = STEP_EVENTS;
	h->work.progressed = false;
	again(h);
}

/* Returns whether the event opens a connection. A question comes by a connection of its own, as
 * does the first message of a session's stream. */
static bool opens_connection(const struct host *h, const struct sim_event *e)
{
	const struct sim_packet *packet = e->payload;
	const struct sim_pipe *pipe;

	if (e->kind != EVENT_PACKET_TO_HOST)
		return false;
	pipe = packet->question == 0 ? sim_pipe_find(h->world, packet->pipe) : NULL;
	return packet->question != 0 || (pipe != NULL && pipe->process == 0);
}

/* Admits connections from the accept queue. A client that has hung up meanwhile is skipped; while
 * the replica has no time, hardly any client is admitted. */
static void admit(struct host *h)
{
	struct sim_work *w = &h->work;
	struct engine_time at = sim_host_time(h);
	bool has_time = engine_accepts_clients(h->engine, at);

	while (w->accept_queue.count > 0 && w->admitted < ADMITTED_MAX &&
	       (has_time || at.now_ns - w->admitted_ns >= ADMITTED_EVERY_NS)) {
		struct sim_event e = ring_pop(&w->accept_queue);
		const struct sim_packet *packet = e.payload;

		if (packet->question == 0 && sim_pipe_find(h->world, packet->pipe) == NULL) {
			sim_event_release(&e);
			continue;
		}
		ring_push(&w->waiting, &e);
		w->admitted++;
		w->admitted_ns = at.now_ns;
	}
	if (w->accept_queue.count == 0)
		w->accept_queue_since_ns = 0;
	else if (w->accept_queue_since_ns == 0)
		w->accept_queue_since_ns = at.now_ns;
}

bool sim_work_takes(struct host *h, struct sim_event *e)
{
	struct sim_work *w = &h->work;

	switch (e->kind) {
	case EVENT_DISK:
	case EVENT_SAVED:
	case EVENT_STOP:
		return false; /* not the process's own work */
	case EVENT_TICK:
		if (e->at_ns == h->tick_at_ns)
			h->tick_at_ns = TIME_NEVER;
		wake(h);
		return true;
	default:
		break;
	}
	if (e->kind == EVENT_PACKET_TO_HOST)
		e->number = opens_connection(h, e);
	ring_push(e->kind == EVENT_PACKET_TO_HOST && e->number != 0 ? &w->accept_queue
								    : &w->waiting,
		  e);
	e->payload = NULL;
	admit(h);
	wake(h);
	return true;
}

void sim_work_drain(struct host *h)
{
	const struct engine_output *out;

	while (!h->world->failed && (out = engine_answers(h->engine, sim_host_time(h))) != NULL) {
		h->work.cost_ns += output_cost(out);
		sim_host_carry_out(h, out);
	}
	wake(h);
}

/* ---- a turn --------------------------------------------------------------------------------- */

static void event_take(struct host *h)
{
	struct sim_work *w = &h->work;
	struct sim_event e = ring_pop(&w->waiting);

	w->cost_ns += e.kind != EVENT_PACKET_TO_HOST ? EVENT_NS
		      : e.number == 0                ? REQUEST_NS
						     : FIRST_REQUEST_NS;
	if (e.kind == EVENT_PACKET_TO_HOST && e.number != 0)
		w->admitted--;
	admit(h);
	sim_host_handle(h, &e);
	sim_event_release(&e);
}

static void timers_fire(struct host *h)
{
	struct engine_time at = sim_host_time(h);
	bool fires = turn_timers_may_fire(&h->work.turn, at.now_ns);

	engine_set_backlog(h->engine, h->work.turn.behind_since_ns, h->work.accept_queue_since_ns);
	if (!fires || at.now_ns < engine_next_tick(h->engine, at))
		return;
	engine_tick(h->engine, at);
	sim_work_drain(h);
}

/* Gives one output; returns false if the turn is over. */
static bool output_give(struct host *h)
{
	struct engine_time at = sim_host_time(h);
	struct sim_work *w = &h->work;
	const struct engine_output *out;

	if (w->progressed && !turn_more_outputs(&w->turn, at.now_ns) && engine_pause(h->engine, at))
		return false;
	out = engine_output(h->engine, at);
	if (out == NULL) {
		/* All outputs that were put off have left by now. */
		sim_check_step(h);
		return false;
	}
	w->progressed = true;
	w->cost_ns += output_cost(out);
	sim_host_carry_out(h, out);
	return true;
}

/* Checks the length of a turn: a replica that does one thing for longer reads no message meanwhile,
 * and may lose its lease. */
static void turn_length_check(struct host *h)
{
	int64_t now_ns = sim_host_now(h), began_ns = h->work.began_ns;

	if (now_ns - began_ns > TURN_MAX_NS)
		sim_fail_bound(h->world, "r%u: a turn of its loop took %lld ms", h->id.n,
			       (long long)((now_ns - began_ns) / NS_PER_MS));
}

static void turn_end(struct host *h)
{
	struct sim_work *w = &h->work;
	struct engine_time at = sim_host_time(h);

	turn_length_check(h);
	w->step = STEP_IDLE;
	admit(h);
	if (w->waiting.count > 0 || engine_next_tick(h->engine, at) <= at.now_ns) {
		w->cost_ns += EVENT_NS;
		wake(h);
	}
	sim_host_idle(h);
}

void sim_work_step(struct host *h)
{
	struct sim_work *w = &h->work;
	uint32_t process = h->process;

	switch (w->step) {
	case STEP_IDLE:
		return;
	case STEP_EVENTS:
		if (!w->progressed) {
			w->began_ns = sim_host_now(h);
			turn_begin(&w->turn, w->began_ns);
		}
		if (w->waiting.count > 0 &&
		    (!w->progressed || turn_more_events(&w->turn, sim_host_now(h)))) {
			w->progressed = true;
			event_take(h);
			break;
		}
		w->step = STEP_TIMERS;
		timers_fire(h);
		break;
	case STEP_TIMERS:
		w->step = STEP_OUTPUTS;
		w->progressed = false;
		turn_begin_outputs(&w->turn, sim_host_now(h));
		break;
	case STEP_OUTPUTS:
		if (!output_give(h)) {
			turn_end(h);
			return;
		}
		break;
	}
	if (h->state == HOST_UP && h->process == process)
		again(h);
}

/* ---- heartbeats ----------------------------------------------------------------------------- */

/* Checks that a lease is renewed by a heartbeat which three more follow in time, whatever clients
 * do. */
void sim_work_sent(struct host *h, const struct paxos_message *m)
{
	struct sim_work *w = &h->work;
	int64_t now_ns = sim_host_now(h);

	if (w->slowness == 0 || m->kind != PAXOS_HEARTBEAT ||
	    w->heartbeats_ns[SIM_HEARTBEATS - 1] == now_ns)
		return;
	if (!ballot_equal(m->ballot, w->heartbeats_ballot))
		sim_work_resumed(h);
	w->heartbeats_ballot = m->ballot;
	memmove(&w->heartbeats_ns[0], &w->heartbeats_ns[1],
		(SIM_HEARTBEATS - 1) * sizeof(w->heartbeats_ns[0]));
	w->heartbeats_ns[SIM_HEARTBEATS - 1] = now_ns;
	if (w->heartbeats_ns[0] != 0 && now_ns - w->heartbeats_ns[0] > m->lease_ns)
		sim_fail_bound(h->world, "r%u leads, and its last %d heartbeats took %lld ms",
			       h->id.n, SIM_HEARTBEATS,
			       (long long)((now_ns - w->heartbeats_ns[0]) / NS_PER_MS));
}
