#include "fleet/fleet.h"

#include "wire/renewal.h"

/* The holders all start at once, which is not what these runs are about. */
#define STARTED_NS (8 * NS_PER_S)
#define FAULT_NS (35 * NS_PER_S)
#define OUTAGE_NS (7 * NS_PER_S)
#define LONG_OUTAGE_NS (20 * NS_PER_S)
#define GROUP_SIZE 250
/* On their own, the holders of a group ask more than 20,000 times during the long outage. */
#define GROUP_QUESTIONS_MAX 1000
/* A holder needs one for a random replica, and mostly another for the master. */
#define RESTART_HANDSHAKES_PERCENT 220
#define RESTART_QUESTIONS_PERCENT 1650
#define DROPPED_NS (5 * NS_PER_S)
/* One holder in this many loses its connection in the outage, and few others need a handshake. */
#define DROPPED_FORGETS 10
#define DROPPED_HANDSHAKES_PERCENT 20
#define DROPPED_QUESTIONS_PERCENT 1560
#define STALL_NS (4 * NS_PER_S)
#define STARVED_FROM_NS (10 * NS_PER_S)
#define STARVED_UNTIL_NS (40 * NS_PER_S)
#define RECOVERED_NS (85 * NS_PER_S)
#define SAMPLE_EVERY_NS (700 * NS_PER_MS)
/* The transport closes a connection without calls after this time. */
#define IDLE_NS (10 * NS_PER_S)

enum step { STEP_SAMPLE, STEP_FAULT, STEP_STARVE, STEP_STALL, STEP_RECOVERED };

static void plan(struct world *w, enum step step, uint32_t host, int64_t at_ns)
{
	sim_push(w, &(struct sim_event){
			    .at_ns = at_ns, .kind = EVENT_FLEET, .target = host, .number = step});
}

static int64_t fault_at_ns(const struct world *w)
{
	return w->options->profile->fleet == FLEET_STARVED ? STARVED_FROM_NS : FAULT_NS;
}

/* Returns the first app of this one's group, or NULL. */
static struct sim_app *group_of(const struct world *w, const struct sim_app *a)
{
	const uint32_t number = a->index - w->options->clients;

	if (w->options->profile->fleet != FLEET_LATE || a->visitor == NULL ||
	    number >= w->options->profile->visitors / 2)
		return NULL;
	return &w->apps->apps[a->index - number % GROUP_SIZE];
}

void sim_fleet_join(struct world *w, struct sim_app *a)
{
	if (group_of(w, a) != NULL)
		session_share_search(a->session, &group_of(w, a)->search);
}

void sim_fleet_start(struct world *w)
{
	for (uint32_t i = 0; i < w->apps->count; i++) {
		if (group_of(w, &w->apps->apps[i]) != NULL)
			w->apps->apps[i].clock = group_of(w, &w->apps->apps[i])->clock;
	}
	plan(w, STEP_SAMPLE, 0, STARTED_NS);
	plan(w, STEP_FAULT, 0, fault_at_ns(w) + rng_between(&w->fault_rng, 0, 2 * NS_PER_S));
}

/* ---- connections ---------------------------------------------------------------------------- */

static bool is_connected(const struct world *w, const struct sim_app *a, uint32_t host)
{
	const struct sim_connection *c = &a->connections[host];

	return w->hosts[host].state != HOST_DOWN && c->process == w->hosts[host].process &&
	       w->now_ns < c->until_ns;
}

enum contact sim_fleet_contact(const void *app, const char *address)
{
	const struct sim_app *a = app;
	const uint32_t host = (uint32_t)(address[1] - '1');

	if (!is_connected(a->world, a, host))
		return CONTACT_NONE;
	return a->world->now_ns < a->connections[host].ready_ns ? CONTACT_HANDSHAKE
								: CONTACT_ESTABLISHED;
}

int64_t sim_fleet_handshake(struct world *w, uint32_t app, uint32_t host)
{
	struct host *h = &w->hosts[host];

	h->handshakes_until_ns = time_later(h->handshakes_until_ns, w->now_ns);
	if (w->now_ns >= STARTED_NS)
		h->handshakes_until_ns += w->options->profile->handshake_ns;
	if (w->now_ns >= FAULT_NS && session_is_searching(w->apps->apps[app].session))
		w->apps->apps[app].handshakes++;
	return h->handshakes_until_ns;
}

int64_t sim_fleet_connected_at(struct world *w, uint32_t app, uint32_t host, int64_t at_ns)
{
	struct host *h = &w->hosts[host];
	struct sim_connection *c;

	if (w->options->profile->handshake_ns == 0 || h->state == HOST_DOWN)
		return at_ns;
	c = &w->apps->apps[app].connections[host];
	if (!is_connected(w, &w->apps->apps[app], host))
		*c = (struct sim_connection){h->process, sim_fleet_handshake(w, app, host), 0};
	at_ns = time_later(at_ns, c->ready_ns);
	c->until_ns = time_later(c->until_ns, at_ns + IDLE_NS);
	return at_ns;
}

void sim_fleet_standby(struct world *w, struct sim_app *a, uint32_t host, int64_t for_ns)
{
	struct sim_connection *c = &a->connections[host];

	if (w->options->profile->handshake_ns == 0 || w->hosts[host].state == HOST_DOWN)
		return;
	(void)sim_fleet_connected_at(w, a->index, host, w->now_ns);
	c->until_ns = time_later(c->until_ns, w->now_ns + for_ns);
}

/* ---- faults --------------------------------------------------------------------------------- */

static void pause_for(struct world *w, struct host *h, int64_t duration_ns)
{
	h->state = HOST_PAUSED;
	sim_push(w, &(struct sim_event){.at_ns = w->now_ns + duration_ns,
					.kind = EVENT_RESUME,
					.target = h->index,
					.process = h->process});
}

static void restart(struct world *w, struct host *h)
{
	const enum sim_fleet kind = w->options->profile->fleet;
	const int64_t down_ns = kind == FLEET_LATE     ? LONG_OUTAGE_NS
				: kind == FLEET_OUTAGE ? OUTAGE_NS
						       : NS_PER_S;

	sim_host_crash(h);
	sim_push(w, &(struct sim_event){.at_ns = w->now_ns + down_ns,
					.kind = EVENT_START,
					.target = h->index,
					.process = h->process});
}

static void starve(struct world *w, struct host *h)
{
	const int64_t waits_ns = rng_between(&w->fault_rng, 400 * NS_PER_MS, 600 * NS_PER_MS);

	if (w->now_ns >= STARVED_UNTIL_NS || h->state != HOST_UP)
		return;
	pause_for(w, h, waits_ns);
	plan(w, STEP_STARVE, h->index, w->now_ns + waits_ns + 100 * NS_PER_MS);
}

/* After the outage, each connection stays silent until TCP retransmits. */
static void drop_packets(struct world *w)
{
	for (uint32_t i = w->options->clients; i < w->apps->count; i++) {
		const int64_t end_ns = w->now_ns + DROPPED_NS;

		w->apps->apps[i].cut_off_until_ns = end_ns;
		sim_pipes_app_late(w, i, end_ns + rng_between(&w->fault_rng, 0, NS_PER_S));
		sim_pipes_app_lags(w, i, end_ns + rng_between(&w->fault_rng, 0, 2 * NS_PER_S));
		if (i % DROPPED_FORGETS == 0)
			sim_pipes_app_forgotten(w, i);
	}
	plan(w, STEP_STALL, 0, w->now_ns + 2 * MASTER_LEASE_DEFAULT_NS);
	plan(w, STEP_RECOVERED, 0, RECOVERED_NS);
}

static void stall(struct world *w)
{
	for (uint32_t i = 0; i < w->host_count; i++) {
		if (w->hosts[i].state == HOST_UP)
			pause_for(w, &w->hosts[i], STALL_NS);
	}
}

static void fault(struct world *w)
{
	const enum sim_fleet kind = w->options->profile->fleet;

	if (kind == FLEET_DROPPED) {
		drop_packets(w);
		return;
	}
	for (uint32_t i = 0; i < w->host_count; i++) {
		struct host *h = &w->hosts[i];

		if (h->state != HOST_UP || (kind == FLEET_FAILOVER && !sim_host_serves(h)))
			continue;
		if (kind == FLEET_STARVED)
			plan(w, STEP_STARVE, i,
			     w->now_ns + rng_between(&w->fault_rng, 0, NS_PER_S));
		else if (kind == FLEET_FAILOVER && rng_chance(&w->fault_rng, 500000))
			pause_for(w, h, 20 * NS_PER_S);
		else
			restart(w, h);
	}
	if (kind == FLEET_STARVED || kind == FLEET_RESTART)
		plan(w, STEP_RECOVERED, 0, RECOVERED_NS);
}

/* ---- checks --------------------------------------------------------------------------------- */

static void check_leases(struct world *w)
{
	for (uint32_t i = w->options->clients; i < w->apps->count && !w->failed; i++) {
		const struct sim_app *a = &w->apps->apps[i];
		const int64_t left_ns = session_lease_end(a->session) - sim_app_now(w, a);

		if (left_ns < MASTER_LEASE_DEFAULT_NS / 4 * 3)
			sim_fail_bound(w, "a%u holds a lock with only %lld ms of its lease left", i,
				       (long long)(left_ns / NS_PER_MS));
	}
	if (w->now_ns + SAMPLE_EVERY_NS < fault_at_ns(w))
		plan(w, STEP_SAMPLE, 0, w->now_ns + SAMPLE_EVERY_NS);
}

static void check_recovered(struct world *w)
{
	for (uint32_t i = 0; i < w->host_count; i++) {
		const struct host *h = &w->hosts[i];

		if (sim_host_serves(h) && paxos_lease_ns(h->paxos) > w->distance.lease_ns)
			sim_fail_bound(w, "r%u still has a lease of %lld ms", h->id.n,
				       (long long)(paxos_lease_ns(h->paxos) / NS_PER_MS));
	}
}

static void check_costs(struct world *w, uint32_t handshakes_percent, uint32_t questions_percent)
{
	uint32_t handshakes = 0, questions = 0;

	for (uint32_t i = 0; i < w->apps->count; i++) {
		handshakes += w->apps->apps[i].handshakes;
		questions += w->apps->apps[i].questions;
	}
	if (handshakes * 100 > w->apps->count * handshakes_percent)
		sim_fail_bound(w, "%u clients needed %u handshakes to return", w->apps->count,
			       handshakes);
	else if (questions * 100 > w->apps->count * questions_percent)
		sim_fail_bound(w, "%u clients needed %u questions to return", w->apps->count,
			       questions);
}

/* Jitter may shorten a pause to a third of the least one; a quarter allows for clock drift. */
void sim_fleet_asked(struct world *w, struct sim_app *a, uint32_t host)
{
	const int64_t least_ns = renewal_return_within_ns(w->apps->count) / 10;
	const int64_t pause_ns = w->now_ns - a->asked_ns[host];
	struct sim_app *group = group_of(w, a);

	a->questions += w->now_ns >= FAULT_NS;
	if (w->options->profile->fleet != FLEET_LATE || a->visitor == NULL ||
	    w->hosts[host].state != HOST_DOWN || w->calm)
		return;
	a->asked_ns[host] = w->now_ns;
	if (group != NULL && ++group->group_questions > GROUP_QUESTIONS_MAX)
		sim_fail_bound(w, "the group of a%u asks more than %d times", group->index,
			       GROUP_QUESTIONS_MAX);
	if (group == NULL && pause_ns < least_ns / 4)
		sim_fail_bound(w, "a%u asks a replica again after %lld ms", a->index,
			       (long long)(pause_ns / NS_PER_MS));
}

void sim_fleet_news(struct world *w, const struct sim_app *a, enum session_state state)
{
	const enum sim_fleet kind = w->options->profile->fleet;

	if (state == SESSION_JEOPARDY && a->visitor != NULL && kind != FLEET_NONE &&
	    kind != FLEET_RESTART && kind != FLEET_LATE)
		sim_fail(w, "a%u: the lease of a healthy holder runs out", a->index);
}

void sim_fleet_event(struct world *w, const struct sim_event *e)
{
	if (w->calm && e->number != STEP_RECOVERED)
		return;
	switch ((enum step)e->number) {
	case STEP_SAMPLE:
		check_leases(w);
		break;
	case STEP_FAULT:
		fault(w);
		break;
	case STEP_STARVE:
		starve(w, &w->hosts[e->target]);
		break;
	case STEP_STALL:
		stall(w);
		break;
	case STEP_RECOVERED:
		if (w->options->profile->fleet == FLEET_RESTART)
			check_costs(w, RESTART_HANDSHAKES_PERCENT, RESTART_QUESTIONS_PERCENT);
		else if (w->options->profile->fleet == FLEET_DROPPED)
			check_costs(w, DROPPED_HANDSHAKES_PERCENT, DROPPED_QUESTIONS_PERCENT);
		else
			check_recovered(w);
		break;
	}
}
