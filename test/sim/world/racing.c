#include "world/racing.h"

#include "fleet/fleet.h"
#include "world/unreached.h"

/* One forgotten pipe in this many ends at a proxy, which still acknowledges its data. */
#define PROXY_ONE_IN 4
/* The pause before a challenger tries again to reach a host, or to be served by a paused one. */
#define AGAIN_NS (200 * NS_PER_MS)

static bool has_unacknowledged(const struct world *w, const struct sim_pipe *p)
{
	const struct host *h = &w->hosts[p->host];

	if (p->forgotten && p->id % PROXY_ONE_IN == 0)
		return w->now_ns < sim_app_connected_at(w, p->end.app, 0);
	return p->forgotten || p->to_host_at_ns > w->now_ns || h->state == HOST_DOWN ||
	       (p->process != 0 && p->process != h->process);
}

static struct race_facts facts_of(struct world *w, const struct sim_app *a,
				  const struct sim_pipe *p)
{
	return (struct race_facts){
		.pace = session_pace(a->session),
		.contact = CONTACT_ESTABLISHED,
		.has_link = true,
		.has_unacknowledged = has_unacknowledged(w, p),
		.heard_ns = p->race.heard_ns,
		.sent_ns = p->race.sent_ns,
	};
}

static void step_at(struct world *w, struct sim_pipe *p, int64_t at_ns)
{
	p->race.step_ns = at_ns;
	sim_push(w, &(struct sim_event){.at_ns = at_ns,
					.kind = EVENT_RACE,
					.target = p->end.app,
					.process = p->end.life,
					.number = p->end.link});
}

static int64_t round_trip_ns(struct world *w, const struct sim_pipe *p)
{
	return 2 * (sim_net_arrival(w, p->end.app, p->host) - w->now_ns);
}

static void challenger_close(struct sim_pipe *p)
{
	p->race.challenger = (struct race_facts){0};
	p->race.step_ns = 0;
}

void sim_race_begin(struct world *w, struct sim_app *a, uint64_t link)
{
	struct sim_pipe *p = sim_pipe_of(w, a->index, a->life, link);
	const int64_t now_ns = sim_app_now(w, a);
	struct race_facts incumbent;
	struct race_field field = {.incumbent = &incumbent};
	struct race_actions actions;

	if (p == NULL || w->now_ns < a->connections[p->host].ready_ns)
		return;
	incumbent = facts_of(w, a, p);
	if (p->race.challenger.created_ns != 0)
		field.challenger = &p->race.challenger;
	actions = race_begin(&p->race.state, &field, &incumbent.pace, now_ns);
	if (actions.closes_challenger)
		challenger_close(p);
	if (!actions.opens_challenger)
		return;
	sim_trace(w, "a%u: a new connection races its pipe to r%u", a->index, p->host + 1);
	p->race.challenger = (struct race_facts){.pace = incumbent.pace, .created_ns = now_ns};
	step_at(w, p, w->now_ns + round_trip_ns(w, p));
}

/* Continues a challenger whose handshake has not begun. */
static void dial(struct world *w, struct sim_app *a, struct sim_pipe *p)
{
	const struct race_facts incumbent = facts_of(w, a, p);
	struct race_facts *c = &p->race.challenger;
	const int64_t now_ns = sim_app_now(w, a);
	int64_t at_ns;

	if (race_call_off(&p->race.state, &incumbent)) {
		challenger_close(p);
		return;
	}
	if (c->reached_ns == 0)
		c->reached_ns = now_ns;
	at_ns = race_handshake_at(&p->race.state, &incumbent, c);
	if (now_ns < at_ns) {
		step_at(w, p, time_later(sim_clock_true(&a->clock, at_ns), w->now_ns + 1));
		return;
	}
	c->contact = CONTACT_HANDSHAKE;
	c->connected_ns = now_ns;
	step_at(w, p, sim_fleet_handshake(w, a->index, p->host) + round_trip_ns(w, p));
}

static void greeted(struct world *w, struct sim_app *a, struct sim_pipe *p)
{
	struct race_facts challenger = p->race.challenger;

	challenger.heard_ns = sim_app_now(w, a);
	challenger_close(p);
	if (!race_is_won(&challenger, p->race.heard_ns))
		return;
	session_link_replaced(a->session, challenger.heard_ns, p->end.link);
	sim_app_carry_out(w, a);
}

void sim_race_step(struct world *w, struct sim_app *a, const struct sim_event *e)
{
	struct sim_pipe *p = sim_pipe_of(w, a->index, a->life, e->number);
	bool is_reached;

	if (p == NULL || p->race.step_ns != e->at_ns)
		return;
	is_reached = sim_app_connected_at(w, a->index, sim_reached_at(w, p->host, w->now_ns)) <=
		     w->now_ns;
	if (is_reached && w->hosts[p->host].state == HOST_DOWN)
		challenger_close(p);
	else if (is_reached && p->race.challenger.contact == CONTACT_NONE)
		dial(w, a, p);
	else if (is_reached && w->hosts[p->host].state == HOST_UP)
		greeted(w, a, p);
	else
		step_at(w, p, w->now_ns + AGAIN_NS);
}

void sim_race_sent(struct world *w, struct sim_app *a, uint64_t link)
{
	struct sim_pipe *p = sim_pipe_of(w, a->index, a->life, link);

	if (p != NULL && p->race.sent_ns <= p->race.heard_ns)
		p->race.sent_ns = sim_app_now(w, a);
}

void sim_race_heard(struct world *w, struct sim_app *a, uint64_t link)
{
	struct sim_pipe *p = sim_pipe_of(w, a->index, a->life, link);

	if (p == NULL)
		return;
	p->race.heard_ns = sim_app_now(w, a);
	race_heard(&p->race.state);
	challenger_close(p);
}
